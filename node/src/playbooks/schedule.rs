//! Playbooks that come into force at a set time.
//!
//! The list is a note in the store. One node activates what is due: the owner of the first shard. All nodes compile a playbook
//! some minutes before, so that they go by it at the same moment. One that can't be activated stays in the list and says why.

use super::compiling::check_build;
use super::editions::written_id;
use super::{PlaybookError, Playbooks};
use crate::routing::NodeState;
use actors::Timestamp;
use actors::base::timestamp::MINUTE_MS;
use serde::{Deserialize, Serialize};
use storage::StoreError;
use tracing::{error, info, warn};

/// The note with the list.
const NOTE: &str = "scheduled playbooks";
/// Playbooks in the list at most.
const SCHEDULED_MAX: usize = 64;
/// How often a change is begun anew because somebody else changed the list meanwhile.
const TRIES_MAX: usize = 10;
/// Compiled so long before its time: the largest take seconds.
const PREPARED_MS: i64 = 5 * MINUTE_MS;

/// A playbook and its time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScheduledPlaybook {
    /// The playbook's id.
    pub id: String,
    /// When it is to be activated.
    pub at: Timestamp,
    /// Why it could not be.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

impl Playbooks {
    /// What is to be activated, in the order of time.
    ///
    /// # Errors
    /// [`PlaybookError::Store`], [`PlaybookError::Unreadable`].
    pub async fn scheduled(&self) -> Result<Vec<ScheduledPlaybook>, PlaybookError> {
        read(self.store.note(NOTE).await?.as_deref())
    }

    /// Has a stored playbook activated at a time, instead of the time it had before.
    ///
    /// # Errors
    /// [`PlaybookError::Unknown`], [`PlaybookError::NotBuilt`], [`PlaybookError::TooManyScheduled`], those of the store.
    pub async fn schedule(&self, id: &str, at: Timestamp) -> Result<(), PlaybookError> {
        let id = written_id(id);
        check_build(&*self.by_id(id).await?)?;
        let change = |list: &mut Vec<ScheduledPlaybook>| {
            list.retain(|one| one.id != id);
            if list.len() >= SCHEDULED_MAX {
                return Err(PlaybookError::TooManyScheduled(SCHEDULED_MAX));
            }
            list.push(ScheduledPlaybook { id: id.to_owned(), at, error: None });
            list.sort_by_key(|one| one.at);
            Ok(true)
        };
        self.change_schedule(change).await.map(drop)
    }

    /// Calls a playbook off; false when it was not in the list.
    ///
    /// # Errors
    /// Those of the store.
    pub async fn unschedule(&self, id: &str) -> Result<bool, PlaybookError> {
        let change = |list: &mut Vec<ScheduledPlaybook>| {
            let count = list.len();
            list.retain(|one| one.id != id);
            Ok(list.len() < count)
        };
        self.change_schedule(change).await
    }

    /// Activates what is due, and compiles what soon will be. Asked every second or so; a node that is not to activate only compiles.
    ///
    /// # Errors
    /// Those of the store.
    pub async fn activate_due(&self, node: &NodeState) -> Result<(), PlaybookError> {
        let now = (self.clock)();
        let soon = now.plus_ms(PREPARED_MS);
        for due in self.scheduled().await?.into_iter().filter(|one| one.at <= soon && one.error.is_none()) {
            if due.at > now {
                // Whether it can be compiled is told when it is due.
                let _kept = self.with_catalogue(&due.id).await;
                continue;
            }
            if !node.ownership().works_for_all() {
                continue;
            }
            match self.activate(&due.id, node).await {
                Ok(()) => {
                    info!(playbook = due.id, at = %due.at, "activated a playbook at its time");
                    self.unschedule(&due.id).await?;
                }
                Err(why) if passes(&why) => warn!(playbook = due.id, %why, "a scheduled playbook waits"),
                Err(why) => {
                    error!(playbook = due.id, %why, "a scheduled playbook can't be activated");
                    let note = |list: &mut Vec<ScheduledPlaybook>| {
                        let failed = list.iter_mut().find(|one| **one == due);
                        Ok(failed.map(|one| one.error = Some(why.to_string())).is_some())
                    };
                    self.change_schedule(note).await?;
                }
            }
        }
        Ok(())
    }

    /// Whether `change` changed anything; it may be asked several times.
    async fn change_schedule(
        &self,
        change: impl Fn(&mut Vec<ScheduledPlaybook>) -> Result<bool, PlaybookError>,
    ) -> Result<bool, PlaybookError> {
        for _ in 0..TRIES_MAX {
            let before = self.store.note(NOTE).await?;
            let mut list = read(before.as_deref())?;
            if !change(&mut list)? {
                return Ok(false);
            }
            let after =
                serde_json::to_string(&list).map_err(|error| PlaybookError::Unreadable(error.to_string()))?;
            if self.store.replace_note(NOTE, before.as_deref(), &after).await? {
                return Ok(true);
            }
        }
        Err(StoreError::Unavailable("others keep changing the list of scheduled playbooks".into()).into())
    }
}

fn read(note: Option<&str>) -> Result<Vec<ScheduledPlaybook>, PlaybookError> {
    let list = note.map_or(Ok(Vec::new()), serde_json::from_str);
    list.map_err(|error| PlaybookError::Unreadable(error.to_string()))
}

/// Whether the same may succeed a moment later.
fn passes(why: &PlaybookError) -> bool {
    matches!(
        why,
        PlaybookError::Refused(_)
            | PlaybookError::NotAdmitted
            | PlaybookError::Unsettled(_)
            | PlaybookError::Store(_)
    )
}
