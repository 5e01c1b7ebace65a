//! The submitters and approvers of playbooks.
//!
//! If the active playbook requires approvals, its successor needs a review by somebody other than the author. The list is one
//! shared document in the store.

use super::editions::written_id;
use super::{PlaybookError, Playbooks};
use node_api::playbook_edit::Rejection;
use node_runtime::store::kv::Document;
use playbook::{Name, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::{HashMap, HashSet};
use storage::Activation;

/// The key of the list.
const KEY: &str = "approvals of playbooks";
/// How many recent submissions are kept. The author of an older playbook is unknown, so it needs one more approval.
const LISTED_MAX: usize = 1_000;

/// Somebody who has shown a token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Person {
    /// The display name.
    pub name: Name,
    /// The token's id.
    pub token: String,
}

impl Person {
    /// A person keeps their identity across tokens.
    fn is(&self, other: &Person) -> bool {
        self.token == other.token || self.name == other.name
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Approval {
    /// Whose it is.
    pub by: Person,
    /// When it was given.
    pub at: Timestamp,
}

/// A playbook submitted for review.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Submission {
    pub id: String,
    /// The first who handed it in with a token; `None`: nobody did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub by: Option<Person>,
    /// All authors of its draft. None of them can approve it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub co_authors: Vec<Person>,
    /// The draft that it is a version of.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub draft: Option<String>,
    /// Everybody else who has approved it.
    #[serde(default)]
    pub approvals: Vec<Approval>,
    /// When it was last submitted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<Timestamp>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub summary: Option<String>,
    /// The playbook that it was made from.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub began_from: Option<String>,
    /// Stands until it is submitted or approved again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rejection: Option<Rejection>,
}

/// What has to be approved, and what was, at one moment.
#[derive(Debug, Default)]
pub struct Approvals {
    /// Approvals required for activation, not counting the author.
    pub needed: usize,
    was_in_force: HashSet<String>,
    handed_in: HashMap<String, Submission>,
}

impl Approvals {
    /// Approvals still missing; zero for a playbook that was active before.
    pub fn missing(&self, id: &str) -> usize {
        if self.was_in_force.contains(id) { 0 } else { self.missing_if_new(id) }
    }

    /// The same for a new playbook that takes over this one's approvals.
    pub fn missing_if_new(&self, id: &str) -> usize {
        if self.needed == 0 {
            return 0;
        }
        let known =
            self.handed_in.get(id).map_or(0, |one| one.approvals.len() + usize::from(one.by.is_some()));
        // Without an author the first who approves it stands for the author.
        (self.needed + 1).saturating_sub(known)
    }

    /// Who handed a playbook in and approved it, as far as that is known.
    pub fn people(&self, id: &str) -> Option<&Submission> {
        self.handed_in.get(id)
    }
}

impl Playbooks {
    /// The approval requirements, given the active playbook and its predecessors.
    pub async fn approvals(
        &self,
        in_force: Option<&str>,
        noted: &[Activation],
    ) -> Result<Approvals, PlaybookError> {
        let in_force = in_force.map(written_id);
        let mut was_in_force: HashSet<String> = noted.iter().map(|one| one.playbook_id.clone()).collect();
        was_in_force.extend(in_force.map(str::to_owned));
        let handed_in: Vec<Submission> = Document::new(&*self.store, KEY).get_or_default().await?;
        Ok(Approvals {
            needed: match in_force {
                Some(in_force) => self.approvals_needed(in_force, noted).await?,
                None => 0,
            },
            was_in_force,
            handed_in: handed_in.into_iter().map(|one| (one.id.clone(), one)).collect(),
        })
    }

    /// Records that a playbook was submitted. Its first author stays its author.
    pub async fn note_submission(&self, new: &Submission) -> Result<(), PlaybookError> {
        self.update_submission(&new.id, &|playbook| {
            let before = playbook.clone();
            let is_approver = |author: &Person| before.approvals.iter().any(|one| one.by.is(author));
            playbook.by = before.by.clone().or_else(|| new.by.clone().filter(|author| !is_approver(author)));
            playbook.summary = new.summary.clone().or_else(|| before.summary.clone());
            (playbook.at, playbook.began_from, playbook.rejection) = (new.at, new.began_from.clone(), None);
            playbook.draft.clone_from(&new.draft);
            playbook
                .co_authors
                .extend(new.co_authors.iter().filter(|one| !before.co_authors.contains(one)).cloned());
            Ok(*playbook != before)
        })
        .await
    }

    /// Gives the authors and approvals of a draft's version to the one that the same edits made of `base`.
    pub(crate) async fn carry_over(&self, from: &str, to: &str, base: &str) -> Result<(), PlaybookError> {
        let all: Vec<Submission> = Document::new(&*self.store, KEY).get_or_default().await?;
        let Some(known) = all.into_iter().find(|one| one.id == from && from != to) else { return Ok(()) };
        self.update_submission(to, &|playbook| {
            *playbook = Submission { id: to.to_owned(), began_from: Some(base.to_owned()), ..known.clone() };
            Ok(true)
        })
        .await
    }

    /// Rejects a stored playbook, which loses its approvals and its place in the schedule.
    pub async fn reject(&self, id: &str, rejection: &Rejection) -> Result<(), PlaybookError> {
        let id = written_id(id);
        self.row(id).await?;
        self.unschedule(id).await?;
        self.update_submission(id, &|playbook| {
            (playbook.approvals, playbook.rejection) = (Vec::new(), Some(rejection.clone()));
            Ok(true)
        })
        .await
    }

    /// Notes that somebody approves a stored playbook. Doing it again changes nothing.
    pub async fn approve(&self, id: &str, person: &Person) -> Result<(), PlaybookError> {
        let id = written_id(id);
        self.by_id(id).await?;
        let at = (self.clock)();
        self.update_submission(id, &|playbook| {
            if playbook.by.iter().chain(&playbook.co_authors).any(|author| author.is(person)) {
                return Err(PlaybookError::OwnPlaybook(person.name.to_string()));
            }
            let is_new = !playbook.approvals.iter().any(|one| one.by.is(person));
            if is_new {
                playbook.approvals.push(Approval { by: person.clone(), at });
                playbook.rejection = None;
            }
            Ok(is_new)
        })
        .await
    }

    /// Going back to an earlier playbook lifts nothing: what was asked for before still counts, until a playbook that is new asks for
    /// something else.
    async fn approvals_needed(&self, in_force: &str, noted: &[Activation]) -> Result<usize, PlaybookError> {
        let mut ids: Vec<&str> = noted.iter().map(|one| one.playbook_id.as_str()).collect();
        if ids.last() != Some(&in_force) {
            ids.push(in_force);
        }
        let (mut needed, mut seen) = (0, HashSet::new());
        while let Some(id) = ids.pop() {
            if seen.insert(id) {
                needed = needed.max(self.approvals_required_by(id).await?);
            }
            if !ids.contains(&id) {
                break;
            }
        }
        Ok(needed)
    }

    /// The requirement also holds on a node that can't compile the playbook.
    async fn approvals_required_by(&self, id: &str) -> Result<usize, PlaybookError> {
        if let Some(playbook) = self.by_id_if_readable(id).await? {
            return Ok(playbook.approvals);
        }
        let count = self.with_source(id, |source| source.approvals.map_or(0, |count| count.value)).await?;
        usize::try_from(count).map_err(|error| PlaybookError::Unreadable(format!("approvals: {error}")))
    }

    /// `change` says whether it changed anything; it may be asked several times.
    async fn update_submission(
        &self,
        id: &str,
        change: &(dyn Fn(&mut Submission) -> Result<bool, PlaybookError> + Sync),
    ) -> Result<(), PlaybookError> {
        let edit = |list: &mut Vec<Submission>| {
            let known = list.iter().find(|one| one.id == id).cloned();
            let mut playbook =
                known.unwrap_or_else(|| Submission { id: id.to_owned(), ..Submission::default() });
            if change(&mut playbook)? {
                list.retain(|one| one.id != id);
                list.push(playbook);
                list.drain(..list.len().saturating_sub(LISTED_MAX));
            }
            Ok(())
        };
        Document::new(&*self.store, KEY).try_update(edit).await
    }
}

/// How many people are waited for, as in a sentence.
pub fn who_has_to(missing: usize) -> String {
    match missing {
        1 => "somebody else approves it".to_owned(),
        count => format!("{count} other people approve it"),
    }
}

/// As much of a playbook's id as people type.
pub fn beginning(id: &str) -> String {
    id.chars().take(12).collect()
}
