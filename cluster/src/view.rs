//! One node's view of the cluster at a point in time.

use crate::command::{Command, OperatorRequest};
use crate::id::{ClusterId, DiskId, Epoch, Incarnation, NodeId, PeerId, ShardCount, ShardId};
use crate::membership::{Member, Membership, Phase};
use crate::placement::Placement;
use crate::placement::planner::{Plan, PlannerInput, plan};
use crate::placement::policy::Policy;
use crate::release::Release;
use crate::state::{Refusal, State};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Whether a node belongs to the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Standing {
    /// It has asked to be let in, or has to catch up first.
    Joining,
    /// It is a member, and this start of it is known.
    Member,
    /// It was not let in: an operator has to do something.
    Refused(Refusal),
    /// It has stopped for the given reason and owns nothing. The process must exit.
    Over(String),
}

/// One node's view.
#[derive(Clone, Debug)]
pub struct View {
    /// Whose view this is.
    pub of: NodeId,
    /// Whether that node belongs to the cluster.
    pub standing: Standing,
    /// The replicated state, as applied locally.
    pub state: Arc<State>,
    /// The applied index.
    pub applied: u64,
    /// Raft's term.
    pub term: u64,
    /// Who leads; `None` when the node knows of nobody.
    pub leader: Option<NodeId>,
    /// The time since each member's last renewal; empty except on the leader.
    pub silent_ms: BTreeMap<NodeId, u64>,
    pub reach: Reach,
}

/// The members that a node considers down, and whether a quorum remains.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reach {
    /// Members that are lost or do not answer.
    pub down: BTreeMap<NodeId, Down>,
    /// How many voters are not down, the node itself counted if it votes.
    pub voters_answering: usize,
    /// Whether the node knows of a leader.
    pub is_led: bool,
    /// Whether somebody leads, or enough voters answer to elect somebody.
    pub has_majority: bool,
}

/// A member that is down.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Down {
    /// Since when, on the clock of the node whose view it is; `None`: since before that node was started.
    pub since_ms: Option<u64>,
}

impl View {
    /// The view of a standalone node with a fixed placement.
    pub fn alone(node: NodeId, placement: Placement) -> View {
        let mut members = Membership::default();
        let peer = members.next_peer();
        let member = Member {
            peer,
            disk: DiskId(0),
            incarnation: Incarnation(1),
            phase: Phase::Active,
            cordoned: false,
            address: String::new(),
            zone: String::new(),
            release: Release::first(),
        };
        members.insert(node.clone(), member);
        let state = State {
            cluster: ClusterId(0),
            version: 1,
            shaped_at: 1,
            members: Arc::new(members),
            placement: Arc::new(placement),
            voters: [peer].into(),
            frozen: false,
            playbook: None,
            finalized: Release::first(),
        };
        View {
            of: node.clone(),
            standing: Standing::Member,
            state: Arc::new(state),
            applied: 0,
            term: 0,
            leader: Some(node),
            silent_ms: BTreeMap::new(),
            reach: Reach { down: BTreeMap::new(), voters_answering: 1, is_led: true, has_majority: true },
        }
    }

    /// Summarises the view for operators.
    pub fn status(&self) -> Status {
        let State { members, placement, voters, .. } = &*self.state;
        let mut counts: BTreeMap<&NodeId, usize> = BTreeMap::new();
        for (_, owner, _) in placement.owners() {
            *counts.entry(owner).or_default() += 1;
        }
        let (mut incoming, mut outgoing) =
            (BTreeMap::<&NodeId, usize>::new(), BTreeMap::<NodeId, usize>::new());
        for (shard, to) in placement.handovers() {
            *incoming.entry(to).or_default() += 1;
            if let Some(owner) = placement.owner(*shard) {
                *outgoing.entry(owner.node).or_default() += 1;
            }
        }
        let told = |(node, member): (&NodeId, &Member)| MemberStatus {
            node: node.clone(),
            member: member.clone(),
            votes: voters.contains(&member.peer),
            owned_count: counts.get(node).copied().unwrap_or(0),
            incoming_count: incoming.get(node).copied().unwrap_or(0),
            outgoing_count: outgoing.get(node).copied().unwrap_or(0),
            silent_ms: self.silent_ms.get(node).copied(),
            down: self.reach.down.get(node).copied(),
        };
        Status {
            view_of: self.of.clone(),
            standing: self.standing.clone(),
            leader: self.leader.clone(),
            term: self.term,
            applied: self.applied,
            version: self.state.version,
            cluster: self.state.cluster,
            shard_count: placement.shard_count(),
            frozen: self.state.frozen,
            playbook: self.state.playbook.clone(),
            members: members.iter().map(told).collect(),
            handovers: self.handovers(),
            paused: placement.paused().clone(),
            voters_count: voters.len(),
            voters_answering: self.reach.voters_answering,
            has_majority: self.reach.has_majority,
        }
    }

    /// What the planner would do about this view.
    pub fn plan(&self, policy: &Policy) -> (u64, Plan) {
        let State { members, placement, frozen, version, .. } = &*self.state;
        (*version, plan(PlannerInput { members, placement, frozen: *frozen, policy }))
    }

    /// Previews the plan that would follow a request.
    pub fn plan_after(&self, ask: &OperatorRequest, policy: &Policy) -> Result<(u64, Plan), Refusal> {
        let mut state = State::clone(&self.state);
        state.apply(&Command::Operator { request: ask.clone(), seen_version: None })?;
        let (_, plan) = View { state: Arc::new(state), ..self.clone() }.plan(policy);
        Ok((self.state.version, plan))
    }

    fn handovers(&self) -> Vec<Handover> {
        let placement = &self.state.placement;
        let told = |(shard, to): (&ShardId, &NodeId)| {
            let owner = placement.owner(*shard)?;
            Some(Handover { shard: *shard, from: owner.node, epoch: owner.epoch, to: to.clone() })
        };
        placement.handovers().iter().filter_map(told).collect()
    }
}

/// The cluster status for operators, as seen by one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Status {
    /// Whose view this is.
    pub view_of: NodeId,
    /// Whether that node belongs to the cluster.
    pub standing: Standing,
    /// Who leads, if the node knows.
    pub leader: Option<NodeId>,
    /// Raft's term.
    pub term: u64,
    /// The applied index.
    pub applied: u64,
    /// The version of the state: what a later request may be bound to.
    pub version: u64,
    pub cluster: ClusterId,
    pub shard_count: ShardCount,
    /// Whether non-essential moves are suspended.
    pub frozen: bool,
    /// The id of the active playbook.
    pub playbook: Option<String>,
    /// The members, those that left included, by name.
    pub members: Vec<MemberStatus>,
    /// Shards on their way.
    pub handovers: Vec<Handover>,
    /// Shards that stay where they are.
    pub paused: BTreeSet<ShardId>,
    /// How many members vote.
    pub voters_count: usize,
    /// How many of them are not down, in this view.
    pub voters_answering: usize,
    /// Whether a quorum is available, in this view.
    pub has_majority: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberStatus {
    pub node: NodeId,
    /// What was agreed about it.
    pub member: Member,
    pub votes: bool,
    /// How many shards it owns.
    pub owned_count: usize,
    /// How many are on their way to it.
    pub incoming_count: usize,
    /// How many are on their way from it.
    pub outgoing_count: usize,
    /// The time since its last renewal; `None` except on the leader.
    pub silent_ms: Option<u64>,
    /// Whether it is down, and since when.
    pub down: Option<Down>,
}

/// A shard on its way.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Handover {
    pub shard: ShardId,
    /// Its owner until the handover is agreed.
    pub from: NodeId,
    /// The epoch of that owner.
    pub epoch: Epoch,
    /// Its next owner.
    pub to: NodeId,
}

impl Status {
    pub fn member(&self, node: &NodeId) -> Option<&MemberStatus> {
        self.members.iter().find(|member| member.node == *node)
    }

    pub fn by_peer(&self, peer: PeerId) -> Option<&MemberStatus> {
        self.members.iter().find(|member| member.member.peer == peer)
    }
}
