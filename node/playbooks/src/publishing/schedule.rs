//! Scheduled activations.
//!
//! The schedule is a document in the store, and the owner of the first shard activates what is due. All nodes compile a playbook
//! a few minutes early, so that they switch together. A failed activation stays in the list with its error.
//!
//! A playbook is scheduled with the active one as its base. If it lacks a later change, such as a corrected price, it is not
//! activated. Scheduling it again confirms it.

use crate::files::difference::{UndoCriterion, undone_changes};
use crate::publishing::activation::{ActivationRequest, Change};
use crate::publishing::approvals::ChangeId;
use crate::versions::build_features::check_build;
use crate::versions::catalogue_versions::authored_id;
use crate::{PlaybookError, Playbooks, run_blocking};
use node_runtime::jobs;
use node_runtime::routing::{NodeState, Router};
use node_runtime::store::kv::Document;
use node_web::error::Problem;
use playbook::base::timestamp::MINUTE_MS;
use playbook::base::version::ClusterVersion;
use playbook::{Name, Timestamp};
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use tracing::{error, info, warn};

/// The store key of the schedule.
pub(crate) const KEY: &str = "scheduled playbooks";
/// The name of the job that activates playbooks. Every node compiles them; the owner of this key activates them.
pub(crate) const JOB: &str = "playbook_schedule";
const SCHEDULED_MAX: usize = 64;
/// How long before its activation a playbook is compiled. The largest take seconds.
const PRECOMPILE_LEAD_MS: i64 = 5 * MINUTE_MS;

/// An entry in the activation schedule.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScheduledPlaybook {
    pub id: String,
    /// The planned activation time.
    pub at: Timestamp,
    /// The error, if the activation failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// The active playbook when it was scheduled, or the one that the schedule has activated since.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub base: Option<String>,
    /// The draft that produced this version. Its edits are applied to whichever playbook is active when it is due.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub draft: Option<String>,
    /// Who has scheduled it. Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub by: Option<Name>,
    /// Without this, a version that was active is a rollback. Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_submitted: bool,
}

impl ScheduledPlaybook {
    /// `was_active` tells whether its version is or was active.
    pub fn change(&self, was_active: bool) -> Change<'_> {
        if was_active && !self.is_submitted && self.draft.is_none() {
            Change::Rollback { replaces: None }
        } else {
            Change::Submitted(ChangeId { version: &self.id, draft: self.draft.as_deref() })
        }
    }
}

impl Playbooks {
    /// The scheduled activations, earliest first.
    pub async fn scheduled(&self) -> Result<Vec<ScheduledPlaybook>, PlaybookError> {
        Ok(self.schedule_document().get_or_default().await?)
    }

    /// Schedules a stored playbook's activation, replacing any earlier entry for it.
    pub async fn schedule(
        &self,
        id: &str,
        request: &ActivationRequest<'_>,
        at: Timestamp,
        node: &NodeState,
    ) -> Result<(), PlaybookError> {
        let id = authored_id(id);
        let base = self.last_committed(node.ownership()).await?;
        check_build(&*self.by_id(id).await?)?;
        let submitted = match request.change {
            Change::Submitted(change) => Some(change),
            Change::Rollback { .. } => None,
        };
        // Approvals that the earlier entry has lost must not return with the new one.
        if let Some(change) = submitted {
            self.renew_submission(change, node.ownership()).await?;
        }

        let has_origin = ClusterVersion::V7.is_active();
        let entry = ScheduledPlaybook {
            id: id.to_owned(),
            at,
            error: None,
            base,
            draft: submitted.and_then(|change| change.draft).map(str::to_owned),
            by: request.by.clone().filter(|_| has_origin),
            is_submitted: submitted.is_some() && has_origin,
        };
        let change = |list: &mut Vec<ScheduledPlaybook>| {
            list.retain(|entry| entry.id != id);
            if list.len() >= SCHEDULED_MAX {
                return Err(PlaybookError::TooManyScheduled(SCHEDULED_MAX));
            }
            list.push(entry.clone());
            list.sort_by_key(|entry| entry.at);
            Ok(())
        };
        self.schedule_document().try_update(change).await
    }

    /// Cancels a scheduled activation. Returns false if there was none.
    pub async fn unschedule(&self, id: &str) -> Result<bool, PlaybookError> {
        let change = |list: &mut Vec<ScheduledPlaybook>| {
            let count = list.len();
            list.retain(|entry| entry.id != id);
            list.len() < count
        };
        Ok(self.schedule_document().update(change).await?)
    }

    /// The changes made since scheduling that the scheduled playbook would overwrite.
    pub async fn overwritten_by(
        &self,
        scheduled: &ScheduledPlaybook,
        active: &str,
    ) -> Result<Vec<String>, PlaybookError> {
        if let Some(draft) = &scheduled.draft {
            return match async { self.conflicts(&self.draft(draft).await?, active).await }.await {
                // This error is reported when the draft is due.
                Err(PlaybookError::Draft(_)) => Ok(Vec::new()),
                conflicts => conflicts,
            };
        }
        let base = match &scheduled.base {
            Some(base) => Some(base.clone()),
            // Earlier releases did not record the base.
            None => {
                let stored_at_ms = self.load_row(&scheduled.id).await?.stored_at_ms;
                let activations = self.store.activations().await?;
                activations
                    .into_iter()
                    .rfind(|activation| activation.at_ms < stored_at_ms)
                    .map(|activation| activation.playbook_id)
            }
        };
        let [base_document, newer, next] = match base {
            _ if scheduled.id == active => return Ok(Vec::new()),
            Some(base) if base == active => return Ok(Vec::new()),
            Some(base) => self.documents([&base, active, &scheduled.id]).await?,
            None => {
                let [newer, next] = self.documents([active, &scheduled.id]).await?;
                [Json::Null, newer, next]
            }
        };
        run_blocking(move || undone_changes(&base_document, &newer, &next, UndoCriterion::Overwritten)).await
    }

    /// Activates the first playbook that is due and returns its id, and precompiles those due soon. Called about once a second. Nodes that
    /// don't own the job only compile.
    pub async fn activate_due(
        &self,
        scheduled: &[ScheduledPlaybook],
        router: &Router,
    ) -> Result<Option<String>, PlaybookError> {
        let now = (self.clock)();
        let soon = now.plus_ms(PRECOMPILE_LEAD_MS);
        for due in scheduled.iter().filter(|entry| entry.at <= soon && entry.error.is_none()).cloned() {
            if due.at > now {
                // Compile errors are reported when the entry is due.
                let _cached = self.with_catalogue(&due.id).await;
                continue;
            }
            // The list may be a minute old.
            if !jobs::is_owner(JOB, router.node().ownership()) || !self.scheduled().await?.contains(&due) {
                continue;
            }
            match self.activate_scheduled(&due, router).await {
                Ok(id) => {
                    info!(playbook = id, at = %due.at, "activated a scheduled playbook");
                    return Ok(Some(id));
                }
                Err(error) if error.is_transient() => {
                    warn!(playbook = due.id, why = %error, "a scheduled activation will be retried");
                }
                Err(error) => {
                    error!(playbook = due.id, why = %error, "a scheduled playbook can't be activated");
                    self.fail_entries(|entry| *entry == due, &error).await?;
                }
            }
        }
        Ok(None)
    }

    /// Activates `due`. Later scheduled playbooks may undo it on purpose, as at the end of a promotion, so it becomes their base unless
    /// they lack an earlier change.
    async fn activate_scheduled(
        &self,
        due: &ScheduledPlaybook,
        router: &Router,
    ) -> Result<String, PlaybookError> {
        if let Some(draft) = &due.draft {
            let draft = self.draft(draft).await?;
            if draft.version != due.id {
                let detail = "the draft was changed after it was scheduled";
                return Err(Problem::conflict("draft_conflict", detail).into());
            }
            return Box::pin(self.publish_draft(&draft, due.by.clone(), router)).await;
        }
        let active = self.last_committed(router.node().ownership()).await?;
        let mut to_rebase = Vec::new();
        for other in self.scheduled().await? {
            match &active {
                Some(active) if other == *due || !self.overwritten_by(&other, active).await?.is_empty() => {}
                _ => to_rebase.push(other),
            }
        }
        let change = due.change(self.was_active(&due.id, router.node().ownership()).await?);
        let request = ActivationRequest { change, by: due.by.clone(), scheduled: Some(due) };
        let id = self.activate(&due.id, router, &request).await?.id;
        let change = |list: &mut Vec<ScheduledPlaybook>| {
            list.retain(|entry| entry.id != due.id);
            list.iter_mut()
                .filter(|entry| to_rebase.contains(entry))
                .for_each(|entry| entry.base = Some(id.clone()));
        };
        self.schedule_document().update(change).await?;
        Ok(id)
    }

    /// Keeps the selected entries in the list with an error, so that they are not tried again.
    pub(super) async fn fail_entries(
        &self,
        is_selected: impl Fn(&ScheduledPlaybook) -> bool + Sync,
        error: &PlaybookError,
    ) -> Result<(), PlaybookError> {
        let mark_failed = |list: &mut Vec<ScheduledPlaybook>| {
            list.iter_mut()
                .filter(|entry| is_selected(entry))
                .for_each(|entry| entry.error = Some(error.to_string()));
        };
        Ok(self.schedule_document().update(mark_failed).await?)
    }

    fn schedule_document(&self) -> Document<'_, Vec<ScheduledPlaybook>> {
        Document::new(&*self.store, KEY)
    }
}

impl PlaybookError {
    /// Whether the same activation may succeed later.
    pub fn is_transient(&self) -> bool {
        matches!(
            self,
            PlaybookError::Refused(_)
                | PlaybookError::MembersLate(_)
                | PlaybookError::NotAdmitted
                | PlaybookError::Unconfirmed(_)
                | PlaybookError::Store(_)
        )
    }
}
