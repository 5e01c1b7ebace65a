//! One node's view of the cluster at a point in time.

use crate::command::{Command, OperatorRequest};
use crate::health::{Eviction, Sickness};
use crate::id::{ClusterId, DiskId, Epoch, Incarnation, NodeId, ShardCount, ShardId};
use crate::membership::{Member, Membership, Phase};
use crate::placement::Placement;
use crate::placement::planner::{Plan, PlannerInput, plan};
use crate::placement::policy::Policy;
use crate::release::Release;
use crate::state::{Refusal, State};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A node's progress in joining the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum JoinState {
    /// The node is waiting for admission, or catching up.
    Joining,
    /// The node's current incarnation is a member.
    Member,
    /// Admission was refused, and an operator must intervene.
    Refused(Refusal),
    /// The node has stopped for the given reason and owns nothing. The process must exit.
    Stopped(String),
}

/// One node's view.
#[derive(Clone, Debug)]
pub struct View {
    /// The node that has this view.
    pub node: NodeId,
    pub join_state: JoinState,
    /// The replicated state, as applied locally.
    pub state: Arc<State>,
    /// The applied index.
    pub applied: u64,
    /// Raft's term.
    pub term: u64,
    /// The leader, if the node knows one.
    pub leader: Option<NodeId>,
    /// The time since each member's last renewal; empty except on the leader.
    pub silent_ms: BTreeMap<NodeId, u64>,
    pub reachability: Reachability,
}

/// The members that a node considers down, and whether a quorum remains.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reachability {
    /// Members that are lost or unreachable.
    pub down: BTreeMap<NodeId, Down>,
    /// Running members that can't serve, evicted or not, according to the last lease grant.
    pub sick: BTreeMap<NodeId, Sickness>,
    /// The number of voters that are not down, including this node if it is a voter.
    pub reachable_voters: usize,
    /// Whether the node knows of a leader.
    pub has_leader: bool,
    /// Whether there is a leader, or enough reachable voters to elect one.
    pub has_majority: bool,
}

/// A member that is down.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Down {
    /// When the member went down, on the observing node's clock. `None` if that was before the node started.
    pub since_ms: Option<u64>,
}

impl View {
    /// The view of a standalone node with a fixed placement.
    pub fn standalone(node: NodeId, placement: Placement) -> View {
        let mut members = Membership::default();
        let peer = members.next_peer();
        let member = Member {
            peer,
            disk: DiskId(0),
            incarnation: Incarnation(1),
            phase: Phase::Active,
            cordoned: false,
            eviction: Eviction::default(),
            address: String::new(),
            zone: String::new(),
            release: Release::first(),
        };
        members.insert(node.clone(), member);
        let state = State {
            cluster: ClusterId(0),
            version: 1,
            last_reconfigured_version: 1,
            members: Arc::new(members),
            placement: Arc::new(placement),
            voters: [peer].into(),
            frozen: false,
            playbook: None,
            activation: None,
            rollback_count: None,
            finalized: Release::first(),
        };
        View {
            node: node.clone(),
            join_state: JoinState::Member,
            state: Arc::new(state),
            applied: 0,
            term: 0,
            leader: Some(node),
            silent_ms: BTreeMap::new(),
            reachability: Reachability {
                down: BTreeMap::new(),
                sick: BTreeMap::new(),
                reachable_voters: 1,
                has_leader: true,
                has_majority: true,
            },
        }
    }

    /// Whether this node is admitted, but may not own shards yet.
    pub fn is_joining(&self) -> bool {
        self.state.members.get(&self.node).is_some_and(|member| member.phase == Phase::Joining)
    }

    /// The peer that this node was evicted for. It must get no requests meanwhile, since it can't forward them all.
    pub fn cut_off_from(&self) -> Option<&NodeId> {
        self.state.members.get(&self.node)?.eviction.reason.as_ref()?.peer()
    }

    /// Summarises the view for operators.
    pub fn status(&self) -> Status {
        let State { members, placement, voters, .. } = &*self.state;
        let mut counts: BTreeMap<&NodeId, usize> = BTreeMap::new();
        for (_, owner, _) in placement.owners() {
            *counts.entry(owner).or_default() += 1;
        }
        let mut incoming = BTreeMap::<&NodeId, usize>::new();
        let mut outgoing = BTreeMap::<NodeId, usize>::new();
        for (shard, to) in placement.handovers() {
            *incoming.entry(to).or_default() += 1;
            if let Some(owner) = placement.owner(*shard) {
                *outgoing.entry(owner.node).or_default() += 1;
            }
        }
        let member_status = |(node, member): (&NodeId, &Member)| MemberStatus {
            node: node.clone(),
            member: member.clone(),
            is_voter: voters.contains(&member.peer),
            owned_count: counts.get(node).copied().unwrap_or(0),
            incoming_count: incoming.get(node).copied().unwrap_or(0),
            outgoing_count: outgoing.get(node).copied().unwrap_or(0),
            silent_ms: self.silent_ms.get(node).copied(),
            down: self.reachability.down.get(node).copied(),
            sickness: self.reachability.sick.get(node).cloned(),
        };
        Status {
            view_of: self.node.clone(),
            join_state: self.join_state.clone(),
            leader: self.leader.clone(),
            term: self.term,
            applied: self.applied,
            version: self.state.version,
            cluster: self.state.cluster,
            shard_count: placement.shard_count(),
            frozen: self.state.frozen,
            playbook: self.state.playbook.clone(),
            members: members.iter().map(member_status).collect(),
            handovers: self.handovers(),
            paused: placement.paused().clone(),
            voters_count: voters.len(),
            reachable_voters: self.reachability.reachable_voters,
            has_majority: self.reachability.has_majority,
        }
    }

    /// Returns the state version, and the moves that the planner would make.
    pub fn plan(&self, policy: &Policy) -> (u64, Plan) {
        let State { members, placement, frozen, version, .. } = &*self.state;
        (*version, plan(PlannerInput { members, placement, frozen: *frozen, policy }))
    }

    /// Previews the plan that would follow a request.
    pub fn plan_after(&self, request: &OperatorRequest, policy: &Policy) -> Result<(u64, Plan), Refusal> {
        let mut state = State::clone(&self.state);
        state.apply(&Command::Operator { request: request.clone(), seen_version: None })?;
        let (_, plan) = View { state: Arc::new(state), ..self.clone() }.plan(policy);
        Ok((self.state.version, plan))
    }

    fn handovers(&self) -> Vec<Handover> {
        let placement = &self.state.placement;
        let to_handover = |(shard, to): (&ShardId, &NodeId)| {
            let owner = placement.owner(*shard)?;
            Some(Handover { shard: *shard, from: owner.node, epoch: owner.epoch, to: to.clone() })
        };
        placement.handovers().iter().filter_map(to_handover).collect()
    }
}

/// The cluster status for operators, as seen by one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Status {
    /// The node that reports this status.
    pub view_of: NodeId,
    /// The reporting node's membership state.
    pub join_state: JoinState,
    /// The leader, if known.
    pub leader: Option<NodeId>,
    /// Raft's term.
    pub term: u64,
    /// The applied index.
    pub applied: u64,
    /// The state version, on which a later request can be made conditional.
    pub version: u64,
    pub cluster: ClusterId,
    pub shard_count: ShardCount,
    /// Whether non-essential moves are suspended.
    pub frozen: bool,
    /// The id of the active playbook.
    pub playbook: Option<String>,
    /// All members by name, including removed ones.
    pub members: Vec<MemberStatus>,
    /// Handovers in progress.
    pub handovers: Vec<Handover>,
    /// Shards pinned to their owners.
    pub paused: BTreeSet<ShardId>,
    pub voters_count: usize,
    /// The number of voters that this node does not consider down.
    pub reachable_voters: usize,
    /// Whether a quorum is available, in this view.
    pub has_majority: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberStatus {
    pub node: NodeId,
    /// The member's replicated state.
    pub member: Member,
    pub is_voter: bool,
    /// The number of owned shards.
    pub owned_count: usize,
    /// The number of shards being handed over to the member.
    pub incoming_count: usize,
    /// The number of shards that the member is handing over.
    pub outgoing_count: usize,
    /// The time since its last renewal; `None` except on the leader.
    pub silent_ms: Option<u64>,
    /// Set if the member is down.
    pub down: Option<Down>,
    /// The leader's current diagnosis.
    pub sickness: Option<Sickness>,
}

/// A shard handover in progress.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Handover {
    pub shard: ShardId,
    /// The owner until the handover commits.
    pub from: NodeId,
    /// The epoch of that owner.
    pub epoch: Epoch,
    /// The next owner.
    pub to: NodeId,
}

impl Status {
    pub fn member(&self, node: &NodeId) -> Option<&MemberStatus> {
        self.members.iter().find(|member| member.node == *node)
    }
}
