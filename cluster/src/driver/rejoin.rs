//! Automatic rejoining: a node that lost its disk or was removed joins as a new member under its old name.
//!
//! It follows the manual procedure: remove the lost member, wait until it is no longer a voter, and join with an empty log. Each step needs
//! a committed entry, so a minority cannot replace a member. The new member has a new Raft id, so the old one's votes are never cast twice.

use super::Driver;
use crate::command::{Admission, Command, OperatorRequest};
use crate::id::DiskId;
use crate::membership::Phase;
use crate::raft::DiskError;
use crate::state::{Refusal, State};
use crate::view::JoinState;
use tracing::{info, warn};

/// The number of lease periods that a node waits for its predecessor to be removed. A dead member is declared lost after one.
const WAIT_LEASES_MAX: u64 = 30;

#[derive(Default)]
pub(super) struct RejoinState {
    /// A process that is removed while running must not rejoin, or nodes could never be decommissioned.
    has_been_member: bool,
    waiting_since_ms: Option<u64>,
    must_reset: bool,
}

impl Driver {
    /// Without seed nodes, a reset directory would bootstrap a second cluster.
    pub(super) fn may_rejoin(&self) -> bool {
        self.options.auto_rejoin && !self.options.join.is_empty() && !self.rejoin.has_been_member
    }

    /// Returns whether the node keeps requesting admission after this refusal.
    pub(super) fn rejoins_after(&mut self, refusal: &Refusal) -> bool {
        match refusal {
            _ if !self.may_rejoin() => false,
            Refusal::Removed { .. } => {
                self.rejoin.must_reset = true;
                true
            }
            Refusal::NodeIdInUse { .. } | Refusal::WipedDisk { .. } => {
                let since_ms = *self.rejoin.waiting_since_ms.get_or_insert_with(|| {
                    info!("waiting for the cluster to remove the former member of this name");
                    self.now_ms
                });
                self.now_ms < since_ms + WAIT_LEASES_MAX * self.options.timings.lease_ms
            }
            _ => false,
        }
    }

    /// Gives the directory of a removed member a new identity. Its log is discarded when the node is admitted.
    pub(super) fn reset_if_removed(&mut self) -> Result<(), DiskError> {
        self.rejoin.has_been_member |= self.join_state == JoinState::Member;
        if !std::mem::take(&mut self.rejoin.must_reset) || !self.may_rejoin() {
            return Ok(());
        }
        warn!("this node was removed from the cluster, and joins as a new member");
        self.identity.disk = DiskId(self.identity.disk.0.wrapping_add(self.options.random));
        // Replies to the old identity are ignored from now on.
        self.identity.incarnation.0 += 1;
        self.identity.cluster_record = None;
        self.replica = None;
        self.identity.save(&mut *self.disk)
    }

    /// On the leader: proposes to remove the lost member that has a new node's name. Returns whether its removal is in progress.
    pub(super) fn remove_predecessor(&mut self, admission: &Admission) -> bool {
        let may_join = admission.cluster.is_none()
            && admission.store_cluster == self.state.cluster
            && admission.release.check_compatible(&self.state.finalized).is_ok();
        let existing = self.state.members.get(&admission.node);
        if may_join && existing.is_some_and(|old| old.disk != admission.disk && old.phase == Phase::Lost) {
            // Bound to this version, so that it fails if the member returns first.
            let request = OperatorRequest::Remove { node: admission.node.clone() };
            let seen_version = Some(self.state.version);
            let removal = Command::Operator { request, seen_version };
            return State::clone(&self.state).apply(&removal).is_ok() && self.propose(&removal).is_some();
        }
        self.is_leaving_voter(&admission.node)
    }
}
