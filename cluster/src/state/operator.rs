//! Validates and applies operator requests.

use super::{Refusal, State};
use crate::command::OperatorRequest;
use crate::id::{Epoch, NodeId, ShardId};
use crate::membership::{Member, Phase};
use crate::placement::Pause;
use crate::release::V4;
use std::sync::Arc;

/// A generous limit, since a playbook id is a hash in text form.
const PLAYBOOK_ID_BYTES_MAX: usize = 128;

impl State {
    pub(super) fn apply_request(
        &mut self,
        request: &OperatorRequest,
        seen_version: Option<u64>,
    ) -> Result<bool, Refusal> {
        let valid_versions = self.last_reconfigured_version..=self.version;
        if let Some(seen_version) = seen_version.filter(|seen_version| !valid_versions.contains(seen_version))
        {
            return Err(Refusal::Outdated { seen: seen_version, version: self.version });
        }
        match request {
            OperatorRequest::Drain { node } => self.drain(node),
            OperatorRequest::Undrain { node } => self.undrain(node),
            OperatorRequest::Remove { node } => self.remove(node),
            OperatorRequest::Cordon { node } => self.cordon(node, true),
            OperatorRequest::Uncordon { node } => self.cordon(node, false),
            OperatorRequest::Move { shard, to } => self.move_shard(*shard, to),
            OperatorRequest::Pause { shard } => self.pause(*shard, Pause::On),
            OperatorRequest::Unpause { shard } => self.pause(*shard, Pause::Off),
            OperatorRequest::Freeze => Ok(!std::mem::replace(&mut self.frozen, true)),
            OperatorRequest::Thaw => Ok(std::mem::replace(&mut self.frozen, false)),
            OperatorRequest::SetPlaybook { id } => self.set_playbook(id),
            OperatorRequest::ReadBarrier => Ok(false),
            OperatorRequest::Finalize => self.finalize(),
            OperatorRequest::RollBack { id } => {
                self.set_playbook(id)?;
                *self.rollback_count.get_or_insert(0) += 1;
                Ok(true)
            }
        }
    }

    /// Lost members must be upgraded too, since they may return.
    fn finalize(&mut self) -> Result<bool, Refusal> {
        let members = || self.members.iter().filter(|(_, member)| member.phase != Phase::Left);
        let newest = members().map(|(_, member)| &member.release).max_by_key(|release| release.version);
        let Some(newest) = newest.filter(|newest| newest.version > self.finalized.version) else {
            return Ok(false);
        };
        if let Some((node, _)) = members().find(|(_, member)| member.release.version < newest.version) {
            return Err(Refusal::NotUpgraded { node: node.clone(), needed: newest.name.clone() });
        }
        self.finalized = newest.clone();
        Ok(true)
    }

    fn drain(&mut self, node: &NodeId) -> Result<bool, Refusal> {
        match self.member(node)?.phase {
            Phase::Draining => return Ok(false),
            Phase::Active => {}
            Phase::Joining if self.finalized.version >= V4 => {}
            phase => return Err(Refusal::NotUp { node: node.clone(), phase }),
        }
        if self.frozen {
            return Err(Refusal::Frozen);
        }
        if !self.another_accepts_shards(node) {
            return Err(Refusal::NoOtherEligibleMember { node: node.clone() });
        }
        self.update_member(node, |member| member.phase = Phase::Draining);
        Ok(true)
    }

    fn undrain(&mut self, node: &NodeId) -> Result<bool, Refusal> {
        match self.member(node)?.phase {
            Phase::Active => Ok(false),
            Phase::Draining => {
                self.update_member(node, |member| member.phase = Phase::Active);
                Ok(true)
            }
            phase => Err(Refusal::NotUp { node: node.clone(), phase }),
        }
    }

    fn remove(&mut self, node: &NodeId) -> Result<bool, Refusal> {
        let member = self.member(node)?;
        let peer = member.peer;
        let phase = member.phase;
        if self.voters.len() == 1 && self.voters.contains(&peer) {
            return Err(Refusal::LastVoter { node: node.clone() });
        }
        let count = self.placement.count_owned_by(node);
        if count > 0 {
            return Err(Refusal::OwnsShards { node: node.clone(), count, phase });
        }
        if phase == Phase::Active && !self.another_accepts_shards(node) {
            return Err(Refusal::NoOtherEligibleMember { node: node.clone() });
        }
        self.update_member(node, |member| member.phase = Phase::Left);
        Ok(true)
    }

    fn cordon(&mut self, node: &NodeId, cordoned: bool) -> Result<bool, Refusal> {
        let changed = self.member(node)?.cordoned != cordoned;
        self.update_member(node, |member| member.cordoned = cordoned);
        Ok(changed)
    }

    fn move_shard(&mut self, shard: ShardId, to: &NodeId) -> Result<bool, Refusal> {
        let owner = self.placement.owner(shard).ok_or_else(|| self.no_such_shard(shard))?;
        if !self.member(to)?.accepts_shards() {
            return Err(Refusal::NotAcceptingShards { node: to.clone() });
        }
        if let Some(other) = self.placement.handovers().get(&shard) {
            return if other == to {
                Ok(false)
            } else {
                Err(Refusal::HandoverInProgress { shard, to: other.clone() })
            };
        }
        if owner.node == *to {
            return Ok(false);
        }
        if self.frozen {
            return Err(Refusal::Frozen);
        }
        if self.placement.paused().contains(&shard) {
            return Err(Refusal::Paused { shard });
        }
        if owner.epoch == Epoch::MAX {
            return Err(Refusal::EpochsUsedUp { shard });
        }
        let phase = self.members.get(&owner.node).map_or(Phase::Left, |member| member.phase);
        if !phase.is_up() {
            return Err(Refusal::NotUp { node: owner.node, phase });
        }
        Arc::make_mut(&mut self.placement).begin_handover(shard, to);
        Ok(true)
    }

    fn pause(&mut self, shard: ShardId, pause: Pause) -> Result<bool, Refusal> {
        self.placement.owner(shard).ok_or_else(|| self.no_such_shard(shard))?;
        let changed = self.placement.paused().contains(&shard) != (pause == Pause::On);
        if changed {
            Arc::make_mut(&mut self.placement).set_paused(shard, pause);
        }
        Ok(changed)
    }

    fn set_playbook(&mut self, id: &str) -> Result<bool, Refusal> {
        if !(1..=PLAYBOOK_ID_BYTES_MAX).contains(&id.len()) {
            return Err(Refusal::InvalidPlaybookId);
        }
        let changed = self.playbook.as_deref() != Some(id);
        self.playbook = Some(id.to_owned());
        if changed && self.finalized.version >= V4 {
            *self.activation.get_or_insert(0) += 1;
        }
        Ok(changed)
    }

    /// A member that has not left.
    fn member(&self, node: &NodeId) -> Result<&Member, Refusal> {
        let member = self.members.get(node).filter(|member| member.phase != Phase::Left);
        member.ok_or_else(|| Refusal::NotMember { node: node.clone() })
    }

    pub(super) fn another_accepts_shards(&self, node: &NodeId) -> bool {
        self.members.iter().any(|(other, member)| other != node && member.accepts_shards())
    }

    fn update_member(&mut self, node: &NodeId, update: impl FnOnce(&mut Member)) {
        update(
            Arc::make_mut(&mut self.members)
                .get_mut(node)
                .expect("the caller checked that the member exists"),
        );
    }

    fn no_such_shard(&self, shard: ShardId) -> Refusal {
        Refusal::NoSuchShard { shard, count: self.placement.shard_count().get() }
    }
}
