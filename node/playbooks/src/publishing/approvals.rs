//! The changes that wait to be published, with their authors and approvals.
//!
//! A version's id is only its content, which two changes can share. So a submission also names its draft and the version that it would
//! replace, and publishing it removes it. The list is one shared document in the store.

use crate::versions::catalogue_versions::authored_id;
use crate::{PlaybookError, Playbooks};
use node_api::playbook_edit::Rejection;
use node_runtime::store::kv::Document;
use node_web::access::token::LoadedToken;
use node_web::error::Problem;
use playbook::base::version::ClusterVersion;
use playbook::{Name, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::HashSet;
use storage::Activation;

/// The store key of the list of submissions.
const KEY: &str = "approvals of playbooks";
/// How many recent submissions are kept. The author of an older playbook is unknown, so it needs one more approval.
const SUBMISSIONS_MAX: usize = 1_000;

/// An authenticated user.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Person {
    /// The display name.
    pub name: Name,
    /// The token's id.
    pub token: String,
}

impl Person {
    pub fn from_token(token: &LoadedToken) -> Person {
        Person { name: token.stored.name.clone(), token: token.stored.id.clone() }
    }

    /// A person keeps their identity across tokens.
    pub fn is_same_person(&self, other: &Person) -> bool {
        self.token == other.token || self.name == other.name
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Approval {
    pub by: Person,
    pub at: Timestamp,
}

/// A change that was submitted for review.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Submission {
    pub id: String,
    /// The first authenticated submitter, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub by: Option<Person>,
    /// All authors of its draft. None of them can approve it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub co_authors: Vec<Person>,
    /// The draft that produced this version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub draft: Option<String>,
    /// Approvals by people other than the authors.
    #[serde(default)]
    pub approvals: Vec<Approval>,
    /// When it was last submitted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<Timestamp>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub summary: Option<String>,
    /// The id of the base playbook.
    #[serde(rename = "began_from", default, skip_serializing_if = "Option::is_none")]
    pub base_id: Option<String>,
    /// Cleared by the next submission or approval.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rejection: Option<Rejection>,
    /// The version that was active when it was last submitted or approved. Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub against: Option<String>,
}

/// Identifies a change among those that wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ChangeId<'a> {
    pub version: &'a str,
    /// `None` for a version that was uploaded or edited without a draft.
    pub draft: Option<&'a str>,
}

impl<'a> ChangeId<'a> {
    pub fn upload(version: &'a str) -> Self {
        ChangeId { version, draft: None }
    }
}

impl Submission {
    pub fn change(&self) -> ChangeId<'_> {
        ChangeId { version: &self.id, draft: self.draft.as_deref() }
    }
}

/// A snapshot of the required and granted approvals.
#[derive(Debug, Default)]
pub struct Approvals {
    /// Approvals required for activation, not counting the author.
    pub needed: usize,
    /// Empty before the first playbook.
    active: String,
    ever_active: HashSet<String>,
    /// Oldest first.
    submissions: Vec<Submission>,
}

/// The approvals that the playbook requires, not counting the author.
#[derive(Clone, Copy, Debug, Default)]
struct Required {
    playbooks: usize,
    campaigns: usize,
}

impl Approvals {
    /// The approvals that a change still needs.
    pub fn missing(&self, change: ChangeId<'_>) -> usize {
        // Earlier releases can't tell a new change to an earlier version from that version's own.
        if self.needed == 0 || !ClusterVersion::V7.is_active() && self.was_active(change.version) {
            return 0;
        }
        let participants = self
            .submission(change)
            .map_or(0, |submission| submission.approvals.len() + usize::from(submission.by.is_some()));
        // If the author is unknown, the first approver counts as the author.
        (self.needed + 1).saturating_sub(participants)
    }

    /// A waiting change's authors and approvers, if they are still on record.
    pub fn submission(&self, change: ChangeId<'_>) -> Option<&Submission> {
        self.waiting().find(|submission| submission.change() == change)
    }

    /// The change that waits with this content: the upload, or else the latest draft.
    pub fn submission_of_version(&self, id: &str) -> Option<&Submission> {
        self.submission(ChangeId::upload(id))
            .or_else(|| self.waiting().find(|submission| submission.id == id))
    }

    /// Whether the version is or was active.
    pub fn was_active(&self, id: &str) -> bool {
        self.ever_active.contains(id)
    }

    /// What an earlier release has recorded of a version that it published.
    pub(super) fn published_submission(&self, id: &str) -> Option<&Submission> {
        self.submissions.iter().find(|submission| submission.id == id && self.is_published(submission))
    }

    /// The latest first.
    fn waiting(&self) -> impl Iterator<Item = &Submission> {
        self.submissions.iter().rev().filter(|submission| !self.is_published(submission))
    }

    fn is_published(&self, submission: &Submission) -> bool {
        submission.against.is_none() && self.was_active(&submission.id)
    }

    /// A draft is merged with later publications, but a whole version would revert them, which no approver has seen.
    fn is_outdated(&self, submission: &Submission) -> bool {
        submission.draft.is_none() && submission.against.as_ref().is_some_and(|seen| *seen != self.active)
    }
}

impl Playbooks {
    /// The approval requirements, given the active playbook and its predecessors.
    pub async fn approvals(
        &self,
        active_id: Option<&str>,
        activations: &[Activation],
    ) -> Result<Approvals, PlaybookError> {
        let active_id = active_id.map(authored_id);
        let activated = activations.iter().map(|activation| activation.playbook_id.as_str());
        let mut approvals = Approvals {
            needed: match active_id {
                Some(active_id) => self.approvals_needed(active_id, activations).await?.playbooks,
                None => 0,
            },
            active: active_id.unwrap_or_default().to_owned(),
            ever_active: activated.chain(active_id).map(str::to_owned).collect(),
            submissions: self.submissions_document().get_or_default().await?,
        };
        if active_id.is_some() {
            Box::pin(self.void_outdated_approvals(&mut approvals)).await?;
        }
        Ok(approvals)
    }

    /// A scheduled version keeps its approvals while it overwrites nothing that was published outside the schedule.
    async fn void_outdated_approvals(&self, approvals: &mut Approvals) -> Result<(), PlaybookError> {
        let is_at_stake =
            |submission: &Submission| approvals.is_outdated(submission) && !submission.approvals.is_empty();
        let positions = Vec::from_iter(
            (0..approvals.submissions.len()).filter(|ix| is_at_stake(&approvals.submissions[*ix])),
        );
        let scheduled = if positions.is_empty() { Vec::new() } else { self.scheduled().await? };

        for ix in positions {
            let submission = &mut approvals.submissions[ix];
            match scheduled.iter().find(|entry| entry.id == submission.id && entry.draft.is_none()) {
                Some(entry) if self.overwritten_by(entry, &approvals.active).await?.is_empty() => {
                    submission.against = Some(approvals.active.clone());
                }
                _ => submission.approvals.clear(),
            }
        }
        Ok(())
    }

    /// Like [`Playbooks::approvals`], under the last committed playbook.
    pub(crate) async fn committed_approvals(
        &self,
        cluster: &cluster::Handle,
    ) -> Result<Approvals, PlaybookError> {
        let active = self.last_committed(cluster).await?;
        self.approvals(active.as_deref(), &self.store.activations().await?).await
    }

    /// The approvals that a campaign needs under the active playbook.
    pub async fn campaign_approvals(&self, active_id: &str) -> Result<usize, PlaybookError> {
        Ok(self.approvals_needed(authored_id(active_id), &self.store.activations().await?).await?.campaigns)
    }

    /// Records that a change was submitted. Its first author stays its author.
    pub async fn record_submission(
        &self,
        new: &Submission,
        cluster: &cluster::Handle,
    ) -> Result<(), PlaybookError> {
        self.update_submissions(std::slice::from_ref(new), cluster, &|submission| {
            let before = submission.clone();
            let is_approver =
                |author: &Person| before.approvals.iter().any(|approval| approval.by.is_same_person(author));
            submission.by =
                before.by.clone().or_else(|| new.by.clone().filter(|author| !is_approver(author)));
            submission.summary = new.summary.clone().or_else(|| before.summary.clone());
            (submission.at, submission.base_id, submission.rejection) = (new.at, new.base_id.clone(), None);
            submission
                .co_authors
                .extend(new.co_authors.iter().filter(|author| !before.co_authors.contains(author)).cloned());
            Ok(())
        })
        .await
    }

    /// Stores a waiting change as it stands now, without the approvals that it has lost.
    pub(super) async fn renew_submission(
        &self,
        change: ChangeId<'_>,
        cluster: &cluster::Handle,
    ) -> Result<(), PlaybookError> {
        let current = self.committed_approvals(cluster).await?.submission(change).cloned();
        self.update_submissions(current.as_slice(), cluster, &|_| Ok(())).await
    }

    /// Forgets waiting changes, once they are published or discarded.
    pub(crate) async fn remove_submissions(
        &self,
        cluster: &cluster::Handle,
        is_selected: impl Fn(ChangeId<'_>) -> bool + Sync,
    ) -> Result<(), PlaybookError> {
        let approvals = self.committed_approvals(cluster).await?;
        let remove = |list: &mut Vec<Submission>| {
            list.retain(|submission| approvals.is_published(submission) || !is_selected(submission.change()));
        };
        Ok(self.submissions_document().update(remove).await?)
    }

    /// The changes that a reviewer means by a version's id. `draft` names one of them, or the upload if it is empty.
    pub(crate) async fn reviewed_changes(
        &self,
        id: &str,
        draft: Option<&str>,
        cluster: &cluster::Handle,
    ) -> Result<Vec<Submission>, PlaybookError> {
        let id = authored_id(id);
        self.load_row(id).await?;
        let conflict = |detail: &str| Err(Problem::conflict("draft_conflict", detail.to_owned()).into());
        if let Some(name) = draft.filter(|name| !name.is_empty()) {
            let draft = self.draft(name).await?;
            if draft.version != id {
                return conflict("somebody has just changed this draft; review it again");
            }
            return Ok(vec![draft.submission()]);
        }

        let mut drafts = self.drafts().await?;
        drafts.retain(|other| draft.is_none() && other.version == id && other.base != id);
        let mut changes = Vec::from_iter(drafts.iter().map(|draft| draft.submission()));
        let mut bases = HashSet::<&str>::from_iter(drafts.iter().map(|draft| &*draft.base));

        let approvals = self.committed_approvals(cluster).await?;
        let upload = approvals.submission(ChangeId::upload(id));
        if upload.is_some() || changes.is_empty() {
            changes.push(
                upload.cloned().unwrap_or_else(|| Submission { id: id.to_owned(), ..Submission::default() }),
            );
            bases.insert(&approvals.active);
        }
        if bases.len() > 1 {
            return conflict(
                "different changes lead to this version; decide on its page in the console, or name its `draft`",
            );
        }
        Ok(changes)
    }

    /// Rejects [reviewed changes](Playbooks::reviewed_changes), clearing their approvals and cancelling any scheduled activation.
    pub async fn reject(
        &self,
        changes: &[Submission],
        rejection: &Rejection,
        cluster: &cluster::Handle,
    ) -> Result<(), PlaybookError> {
        for change in changes {
            self.unschedule(&change.id).await?;
        }
        self.update_submissions(changes, cluster, &|submission| {
            (submission.approvals, submission.rejection) = (Vec::new(), Some(rejection.clone()));
            Ok(())
        })
        .await
    }

    /// Records an approval of [reviewed changes](Playbooks::reviewed_changes). Idempotent.
    pub async fn approve(
        &self,
        changes: &[Submission],
        person: &Person,
        cluster: &cluster::Handle,
    ) -> Result<(), PlaybookError> {
        let at = (self.clock)();
        self.update_submissions(changes, cluster, &|submission| {
            if submission.by.iter().chain(&submission.co_authors).any(|author| author.is_same_person(person))
            {
                return Err(PlaybookError::SelfApproval(person.name.to_string()));
            }
            if !submission.approvals.iter().any(|approval| approval.by.is_same_person(person)) {
                submission.approvals.push(Approval { by: person.clone(), at });
                submission.rejection = None;
            }
            Ok(())
        })
        .await
    }

    /// A rollback never lowers the requirement: the earlier one applies until a new playbook sets another.
    async fn approvals_needed(
        &self,
        active_id: &str,
        activations: &[Activation],
    ) -> Result<Required, PlaybookError> {
        let mut ids: Vec<&str> =
            activations.iter().map(|activation| activation.playbook_id.as_str()).collect();
        if ids.last() != Some(&active_id) {
            ids.push(active_id);
        }
        let mut needed = Required::default();
        let mut seen = HashSet::new();
        while let Some(id) = ids.pop() {
            if seen.insert(id) {
                let Required { playbooks, campaigns } = self.approvals_required_by(id).await?;
                needed.playbooks = needed.playbooks.max(playbooks);
                needed.campaigns = needed.campaigns.max(campaigns);
            }
            if !ids.contains(&id) {
                break;
            }
        }
        Ok(needed)
    }

    /// The requirement also holds on a node that can't compile the playbook.
    async fn approvals_required_by(&self, id: &str) -> Result<Required, PlaybookError> {
        if let Some(playbook) = self.by_id_if_readable(id).await? {
            return Ok(Required { playbooks: playbook.approvals, campaigns: playbook.campaign_approvals });
        }
        let counts = self.with_source(id, |source| [source.approvals, source.campaign_approvals]).await?;
        let [playbooks, campaigns] = counts.map(|count| {
            usize::try_from(count.map_or(0, |count| count.value))
                .map_err(|error| PlaybookError::Unreadable(format!("approvals: {error}")))
        });
        Ok(Required { playbooks: playbooks?, campaigns: campaigns? })
    }

    /// Edits the stored submission of each change, or the given one if that is missing or of another change. `edit` may run several times.
    async fn update_submissions(
        &self,
        changes: &[Submission],
        cluster: &cluster::Handle,
        edit: &(dyn Fn(&mut Submission) -> Result<(), PlaybookError> + Sync),
    ) -> Result<(), PlaybookError> {
        let approvals = self.committed_approvals(cluster).await?;
        let is_same_change = |stored: &Submission, new: &Submission| match stored.draft {
            Some(_) => stored.base_id == new.base_id,
            // The snapshot knows whether the schedule keeps it current.
            None => [Some(stored), approvals.submission(new.change())]
                .into_iter()
                .flatten()
                .any(|submission| !approvals.is_outdated(submission)),
        };

        // To earlier releases it is a rollback, and a second submission would hide who published that version.
        let can_wait = |new: &&Submission| ClusterVersion::V7.is_active() || !approvals.was_active(&new.id);

        let update = |list: &mut Vec<Submission>| {
            for new in changes.iter().filter(can_wait) {
                let is_stored =
                    |stored: &Submission| stored.change() == new.change() && !approvals.is_published(stored);
                let stored = list.iter().position(is_stored).map(|ix| list.remove(ix));
                let mut submission =
                    stored.filter(|stored| is_same_change(stored, new)).unwrap_or_else(|| new.clone());
                submission.against = ClusterVersion::V7.is_active().then(|| approvals.active.clone());
                edit(&mut submission)?;
                list.push(submission);
            }
            list.drain(..list.len().saturating_sub(SUBMISSIONS_MAX));
            Ok(())
        };
        self.submissions_document().try_update(update).await
    }

    fn submissions_document(&self) -> Document<'_, Vec<Submission>> {
        Document::new(&*self.store, KEY)
    }
}

/// Describes the missing approvals as a clause for a message.
pub fn describe_missing_approvals(missing: usize) -> String {
    match missing {
        1 => "somebody else approves it".to_owned(),
        count => format!("{count} other people approve it"),
    }
}

/// The prefix of a playbook id that is shown to users.
pub fn short_id(id: &str) -> String {
    id.chars().take(12).collect()
}
