//! Playbooks that come into force at a set time.
//!
//! The list is a document in the store. One node activates what is due: the owner of the first shard. All nodes compile a playbook
//! some minutes before, so that they go by it at the same moment. One that can't be activated stays in the list and says why.

use super::compiling::check_build;
use super::editions::written_id;
use super::{PlaybookError, Playbooks};
use actors::Timestamp;
use actors::base::timestamp::MINUTE_MS;
use node_runtime::jobs;
use node_runtime::routing::NodeState;
use node_runtime::store::kv::Document;
use serde::{Deserialize, Serialize};
use tracing::{error, info, warn};

/// The key of the list.
pub(crate) const KEY: &str = "scheduled playbooks";
/// The name of the job that activates playbooks. Every node compiles them; the owner of this key activates them.
pub(crate) const JOB: &str = "playbook_schedule";
/// Playbooks in the list at most.
const SCHEDULED_MAX: usize = 64;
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
    /// [`PlaybookError::Store`].
    pub async fn scheduled(&self) -> Result<Vec<ScheduledPlaybook>, PlaybookError> {
        Ok(self.schedule_document().get_or_default().await?)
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
            Ok(())
        };
        self.schedule_document().try_update(change).await
    }

    /// Calls a playbook off; false when it was not in the list.
    ///
    /// # Errors
    /// Those of the store.
    pub async fn unschedule(&self, id: &str) -> Result<bool, PlaybookError> {
        let change = |list: &mut Vec<ScheduledPlaybook>| {
            let count = list.len();
            list.retain(|one| one.id != id);
            list.len() < count
        };
        Ok(self.schedule_document().update(change).await?)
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
            if !jobs::is_owner(JOB, node.ownership()) {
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
                    let mark_failed = |list: &mut Vec<ScheduledPlaybook>| {
                        list.iter_mut()
                            .filter(|one| **one == due)
                            .for_each(|one| one.error = Some(why.to_string()));
                    };
                    self.schedule_document().update(mark_failed).await?;
                }
            }
        }
        Ok(())
    }

    fn schedule_document(&self) -> Document<'_, Vec<ScheduledPlaybook>> {
        Document::new(&*self.store, KEY)
    }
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
