//! The submitters and approvers of playbooks.
//!
//! If the active playbook requires approvals, its successor needs a review by somebody other than the author. The list is one
//! shared document in the store.

use crate::versions::catalogue_versions::authored_id;
use crate::{PlaybookError, Playbooks};
use node_api::playbook_edit::Rejection;
use node_runtime::store::kv::Document;
use node_web::access::token::LoadedToken;
use playbook::{Name, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::{HashMap, HashSet};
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

/// A playbook submitted for review.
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
}

/// A snapshot of the required and granted approvals.
#[derive(Debug, Default)]
pub struct Approvals {
    /// Approvals required for activation, not counting the author.
    pub needed: usize,
    previously_active: HashSet<String>,
    submissions: HashMap<String, Submission>,
}

/// The approvals that the playbook requires, not counting the author.
#[derive(Clone, Copy, Debug, Default)]
struct Required {
    playbooks: usize,
    campaigns: usize,
}

impl Approvals {
    /// Approvals still missing; zero for a playbook that was active before.
    pub fn missing(&self, id: &str) -> usize {
        if self.previously_active.contains(id) { 0 } else { self.missing_if_new(id) }
    }

    /// Approvals still missing for a new playbook that inherits the approvals of `id`.
    pub fn missing_if_new(&self, id: &str) -> usize {
        if self.needed == 0 {
            return 0;
        }
        let participants = self
            .submissions
            .get(id)
            .map_or(0, |submission| submission.approvals.len() + usize::from(submission.by.is_some()));
        // If the author is unknown, the first approver counts as the author.
        (self.needed + 1).saturating_sub(participants)
    }

    /// A playbook's submitter and approvers, if they are still on record.
    pub fn submission(&self, id: &str) -> Option<&Submission> {
        self.submissions.get(id)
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
        let mut previously_active: HashSet<String> =
            activations.iter().map(|activation| activation.playbook_id.clone()).collect();
        previously_active.extend(active_id.map(str::to_owned));
        let submissions: Vec<Submission> = Document::new(&*self.store, KEY).get_or_default().await?;
        Ok(Approvals {
            needed: match active_id {
                Some(active_id) => self.approvals_needed(active_id, activations).await?.playbooks,
                None => 0,
            },
            previously_active,
            submissions: submissions
                .into_iter()
                .map(|submission| (submission.id.clone(), submission))
                .collect(),
        })
    }

    /// The approvals that a campaign needs under the active playbook.
    pub async fn campaign_approvals(&self, active_id: &str) -> Result<usize, PlaybookError> {
        Ok(self.approvals_needed(authored_id(active_id), &self.store.activations().await?).await?.campaigns)
    }

    /// Records that a playbook was submitted. Its first author stays its author.
    pub async fn record_submission(&self, new: &Submission) -> Result<(), PlaybookError> {
        self.update_submission(&new.id, &|submission| {
            let before = submission.clone();
            let is_approver =
                |author: &Person| before.approvals.iter().any(|approval| approval.by.is_same_person(author));
            submission.by =
                before.by.clone().or_else(|| new.by.clone().filter(|author| !is_approver(author)));
            submission.summary = new.summary.clone().or_else(|| before.summary.clone());
            (submission.at, submission.base_id, submission.rejection) = (new.at, new.base_id.clone(), None);
            submission.draft.clone_from(&new.draft);
            submission
                .co_authors
                .extend(new.co_authors.iter().filter(|author| !before.co_authors.contains(author)).cloned());
            Ok(*submission != before)
        })
        .await
    }

    /// Copies the authors and approvals of a draft version to the version that results from rebasing it onto `base`.
    pub(crate) async fn carry_over(&self, from: &str, to: &str, base: &str) -> Result<(), PlaybookError> {
        let submissions: Vec<Submission> = Document::new(&*self.store, KEY).get_or_default().await?;
        let Some(original) = submissions.into_iter().find(|submission| submission.id == from && from != to)
        else {
            return Ok(());
        };
        self.update_submission(to, &|submission| {
            *submission =
                Submission { id: to.to_owned(), base_id: Some(base.to_owned()), ..original.clone() };
            Ok(true)
        })
        .await
    }

    /// Rejects a stored playbook, clearing its approvals and cancelling any scheduled activation.
    pub async fn reject(&self, id: &str, rejection: &Rejection) -> Result<(), PlaybookError> {
        let id = authored_id(id);
        self.load_row(id).await?;
        self.unschedule(id).await?;
        self.update_submission(id, &|submission| {
            (submission.approvals, submission.rejection) = (Vec::new(), Some(rejection.clone()));
            Ok(true)
        })
        .await
    }

    /// Records an approval of a stored playbook. Idempotent.
    pub async fn approve(&self, id: &str, person: &Person) -> Result<(), PlaybookError> {
        let id = authored_id(id);
        self.by_id(id).await?;
        let at = (self.clock)();
        self.update_submission(id, &|submission| {
            if submission.by.iter().chain(&submission.co_authors).any(|author| author.is_same_person(person))
            {
                return Err(PlaybookError::SelfApproval(person.name.to_string()));
            }
            let is_new = !submission.approvals.iter().any(|approval| approval.by.is_same_person(person));
            if is_new {
                submission.approvals.push(Approval { by: person.clone(), at });
                submission.rejection = None;
            }
            Ok(is_new)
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

    /// `change` returns whether it modified the submission, and may be called several times.
    async fn update_submission(
        &self,
        id: &str,
        change: &(dyn Fn(&mut Submission) -> Result<bool, PlaybookError> + Sync),
    ) -> Result<(), PlaybookError> {
        let edit = |list: &mut Vec<Submission>| {
            let existing = list.iter().find(|stored| stored.id == id).cloned();
            let mut submission =
                existing.unwrap_or_else(|| Submission { id: id.to_owned(), ..Submission::default() });
            if change(&mut submission)? {
                list.retain(|stored| stored.id != id);
                list.push(submission);
                list.drain(..list.len().saturating_sub(SUBMISSIONS_MAX));
            }
            Ok(())
        };
        Document::new(&*self.store, KEY).try_update(edit).await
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
