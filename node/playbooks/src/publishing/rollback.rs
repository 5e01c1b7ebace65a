//! A rollback cancels every publication that still waits.
//!
//! A publication may wait two minutes for the members, long after its caller has given up. It would then replace the playbook that
//! an operator has just rolled back to. So it notes the number of rollbacks when it begins, and is committed only under the same number.

use crate::{PlaybookError, Playbooks, ScheduledPlaybook};
use cluster::command::OperatorRequest;
use cluster::state::State;
use playbook::Playbook;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::sleep;
use tracing::warn;

const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// What an activation is.
#[derive(Clone, Copy)]
pub(super) enum Intent<'a> {
    /// A return to a playbook that is or was active, at once.
    Rollback,
    Publication {
        /// The rollbacks before it began.
        rollback_count: u64,
        /// The version that was approved or scheduled, which may have older trees than the one that is activated.
        authored: &'a Playbook,
    },
}

impl<'a> Intent<'a> {
    /// The playbook that must be allowed to succeed the active one, for `next` to be activated.
    pub fn checked(self, next: &'a Playbook, active: Option<&str>) -> &'a Playbook {
        match self {
            Intent::Publication { authored, .. } if active != Some(&next.id) => authored,
            _ => next,
        }
    }

    pub fn to_request(self, id: &str) -> OperatorRequest {
        match self {
            Intent::Rollback => OperatorRequest::RollBack { id: id.to_owned() },
            Intent::Publication { .. } => OperatorRequest::SetPlaybook { id: id.to_owned() },
        }
    }
}

impl Playbooks {
    /// Rises with each rollback. A cluster counts them in its state, and a standalone node by itself.
    pub(super) fn rollback_count(&self, state: &State) -> u64 {
        state.rollback_count.unwrap_or(0) + self.own_rollback_count.load(Ordering::Acquire)
    }

    /// Fails if a rollback has followed the start of a publication. One to the same playbook has done its work instead.
    pub(super) fn check_not_cancelled(
        &self,
        id: &str,
        intent: Intent<'_>,
        state: &State,
    ) -> Result<(), PlaybookError> {
        match intent {
            Intent::Publication { rollback_count, .. }
                if self.rollback_count(state) > rollback_count && state.playbook.as_deref() != Some(id) =>
            {
                Err(PlaybookError::RolledBack)
            }
            _ => Ok(()),
        }
    }

    /// Returns once a rollback has cancelled the publication.
    pub(super) async fn cancellation(
        &self,
        id: &str,
        intent: Intent<'_>,
        cluster: &cluster::Handle,
    ) -> PlaybookError {
        loop {
            if let Err(error) = self.check_not_cancelled(id, intent, &cluster.view().state) {
                return error;
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Fails the entries of the schedule that are due. One that is between two attempts would otherwise miss the rollback.
    pub(super) async fn cancel_due_entries(&self, active_id: &str) {
        let now = (self.clock)();
        let is_waiting =
            |entry: &ScheduledPlaybook| entry.at <= now && entry.error.is_none() && entry.id != active_id;
        // The rollback is committed, whatever becomes of this.
        if let Err(error) = self.fail_entries(is_waiting, &PlaybookError::RolledBack).await {
            warn!(%error, "could not cancel the scheduled playbooks that are due");
        }
    }
}
