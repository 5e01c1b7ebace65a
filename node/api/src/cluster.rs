//! The cluster as one node sees it, for operators.
//!
//! Every answer says whose view it is and at which version of the agreed state: what is asked for afterwards
//! may name that version, and is refused when something changed in between.

use crate::time::Time;
use crate::words::{PhaseWord, StandingWord, Word};
use cluster::placement::Placement;
use cluster::placement::planner::{Plan, PlannedMove};
use cluster::view::{Handover, MemberStatus, Standing, Status};
use cluster::{NodeId, ShardId};
use playbook::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub use cluster::membership::voter_count;

/// The cluster's replicated state, as one node sees it.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct AgreedAnswer {
    /// The cluster's own name.
    pub cluster: String,
    /// `joining`, `member` or `refused`.
    #[schemars(with = "StandingWord")]
    pub standing: Word,
    /// The version of the agreed state.
    pub state_version: u64,
    /// Who leads, if this node knows.
    pub leader: Option<String>,
    /// Raft's term.
    pub term: u64,
    /// Raft log entries that this node has applied.
    pub applied: u64,
    /// Whether rebalancing is frozen.
    pub frozen: bool,
    /// The playbook that all nodes must activate.
    pub agreed_playbook: Option<String>,
    /// The members, those that left included.
    pub members: Vec<MemberAnswer>,
    /// Shard moves in progress.
    pub handovers: Vec<HandoverAnswer>,
    /// Paused shards.
    pub paused: Vec<u32>,
    /// How many members vote.
    pub voters: usize,
    /// How many of them are not down, as far as this node can tell.
    pub voters_answering: usize,
    /// Whether there is a quorum. Without one no shard gets a new owner.
    pub majority: bool,
}

/// A member.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct MemberAnswer {
    /// Its name.
    pub node: String,
    /// `joining`, `active`, `draining`, `left` or `lost`.
    #[schemars(with = "PhaseWord")]
    pub phase: Word,
    /// Whether it takes no more shards.
    pub cordoned: bool,
    /// Whether it votes.
    pub votes: bool,
    /// How often it has been started.
    pub incarnation: u64,
    /// Where other nodes reach it.
    pub address: String,
    /// Its failure domain.
    pub zone: String,
    /// Shards it owns.
    pub owned_count: usize,
    /// Shards moving to it.
    pub incoming_count: usize,
    /// Shards moving from it.
    pub outgoing_count: usize,
    /// Milliseconds since the leader last had contact with it; null on other nodes.
    pub silent_ms: Option<u64>,
    /// Whether it is down: lost, or not answering while nobody leads. `phase` is what was agreed last.
    pub down: bool,
    /// Since when it is down; null when it is not, and when it was before this node was started.
    pub down_since: Option<Time>,
    /// Why this node has no connection to it; null when it has one, or needs none.
    pub unreached: Option<String>,
    /// The version of its time zones; null before this node has spoken to it.
    pub time_zones: Option<String>,
}

/// The state of an upgrade, as one node sees it.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ClusterVersionAnswer {
    /// The cluster version, which determines the formats that nodes write.
    pub version: u16,
    /// The release that raised it.
    pub release: String,
    /// False while a node supports a newer version. Nodes can then be rolled back.
    pub finalized: bool,
    /// The members, running or not.
    pub nodes: Vec<NodeVersionAnswer>,
}

/// The release that a member was last started with.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct NodeVersionAnswer {
    /// Its name.
    pub node: String,
    /// Such as `0.2.0`.
    pub release: String,
    /// The newest cluster version that it supports.
    pub supported: u16,
}

/// A shard move in progress.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct HandoverAnswer {
    /// The shard.
    pub shard: u32,
    /// Its owner until it has arrived.
    pub from: String,
    /// Its next owner.
    pub to: String,
    /// The epoch of the owner.
    pub epoch: u64,
}

/// What should move, in one node's view.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "PlanAnswer2")]
pub struct MovePlanAnswer {
    /// Whose view it is made of.
    pub node: String,
    /// The version of the agreed state it is made of.
    pub state_version: u64,
    /// The moves, in their order.
    pub moves: Vec<MoveAnswer>,
    /// What keeps other shards where they are.
    pub notes: Vec<String>,
}

/// A move and its reason.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct MoveAnswer {
    /// The shard.
    pub shard: u32,
    /// Its owner.
    pub from: String,
    /// Its next owner.
    pub to: String,
    /// Why the shard should move.
    pub reason: String,
}

/// All shards, in one node's view.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ShardsAnswer {
    /// Whose view it is.
    pub node: String,
    /// The version of the agreed state.
    pub state_version: u64,
    /// The shards, by number.
    pub shards: Vec<ShardAnswer>,
}

/// A shard.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ShardAnswer {
    /// Its number.
    pub shard: u32,
    /// Its owner.
    pub node: String,
    /// The owner's epoch.
    pub epoch: u64,
    /// Its next owner, during a move.
    pub to: Option<String>,
    /// Whether it is paused.
    pub paused: bool,
}

/// A change that the cluster has agreed on.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "AgreedStep")]
pub struct ClusterChangeAnswer {
    /// The version of the state in which it is.
    pub state_version: u64,
}

/// How a change of the cluster is bound to what the caller has seen.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "SeenQuery")]
pub struct ClusterChangeQuery {
    /// Refuse it when the agreed state is no longer this version.
    pub seen: Option<u64>,
    /// For a move: who is to own the shard.
    pub to: Option<String>,
}

/// Which plan is asked for.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "PlanQuery")]
pub struct MovePlanQuery {
    /// What would move if this node were drained.
    pub drain: Option<String>,
}

/// Which shards are asked for.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ShardsQuery {
    /// Only those of this node.
    pub node: Option<String>,
}

/// The same moment on a node's two clocks.
#[derive(Clone, Copy, Debug)]
pub struct Clocks {
    /// The one that never goes back, by which a node sees its cluster, in milliseconds.
    pub uptime_ms: u64,
    /// The one on the wall.
    pub now: Timestamp,
}

impl Clocks {
    fn time_of(self, uptime_ms: u64) -> Time {
        let ago_ms = i64::try_from(self.uptime_ms.saturating_sub(uptime_ms)).unwrap_or(i64::MAX);
        Time(Timestamp::from_ms(self.now.ms().saturating_sub(ago_ms)))
    }
}

impl AgreedAnswer {
    /// What a node knows at a moment.
    pub fn at(clocks: Clocks, status: &Status) -> Self {
        AgreedAnswer {
            cluster: status.cluster.to_string(),
            standing: match status.standing {
                Standing::Joining => "joining",
                Standing::Member => "member",
                Standing::Refused(_) => "refused",
                Standing::Over(_) => "over",
            }
            .into(),
            state_version: status.version,
            leader: status.leader.as_ref().map(NodeId::to_string),
            term: status.term,
            applied: status.applied,
            frozen: status.frozen,
            agreed_playbook: status.playbook.clone(),
            members: status.members.iter().map(|member| MemberAnswer::at(clocks, member)).collect(),
            handovers: status.handovers.iter().map(HandoverAnswer::from).collect(),
            paused: status.paused.iter().map(|shard| shard.0).collect(),
            voters: status.voters_count,
            voters_answering: status.voters_answering,
            majority: status.has_majority,
        }
    }
}

impl MemberAnswer {
    fn at(clocks: Clocks, status: &MemberStatus) -> Self {
        MemberAnswer {
            node: status.node.to_string(),
            phase: status.member.phase.as_str().into(),
            cordoned: status.member.cordoned,
            votes: status.votes,
            incarnation: status.member.incarnation.0,
            address: status.member.address.clone(),
            zone: status.member.zone.clone(),
            owned_count: status.owned_count,
            incoming_count: status.incoming_count,
            outgoing_count: status.outgoing_count,
            silent_ms: status.silent_ms,
            down: status.down.is_some(),
            down_since: status.down.and_then(|down| down.since_ms).map(|since_ms| clocks.time_of(since_ms)),
            unreached: None,
            time_zones: None,
        }
    }
}

impl From<&Handover> for HandoverAnswer {
    fn from(handover: &Handover) -> Self {
        HandoverAnswer {
            shard: handover.shard.0,
            from: handover.from.to_string(),
            to: handover.to.to_string(),
            epoch: handover.epoch.0,
        }
    }
}

impl MovePlanAnswer {
    /// A plan made of the view of `node`.
    pub fn of(node: &NodeId, version: u64, plan: &Plan) -> Self {
        let answer = |one: &PlannedMove| MoveAnswer {
            shard: one.shard.0,
            from: one.from.to_string(),
            to: one.to.to_string(),
            reason: one.reason.to_string(),
        };
        MovePlanAnswer {
            node: node.to_string(),
            state_version: version,
            moves: plan.moves.iter().map(answer).collect(),
            notes: plan.notes.iter().map(ToString::to_string).collect(),
        }
    }
}

impl ShardsAnswer {
    /// The shards in the view of `node`; only those of `owner` when one is given.
    pub fn of(node: &NodeId, version: u64, placement: &Placement, owner: Option<&str>) -> Self {
        let answer = |(shard, owner, epoch): (ShardId, &NodeId, cluster::Epoch)| ShardAnswer {
            shard: shard.0,
            node: owner.to_string(),
            epoch: epoch.0,
            to: placement.handovers().get(&shard).map(NodeId::to_string),
            paused: placement.paused().contains(&shard),
        };
        let wanted =
            |(_, of, _): &(ShardId, &NodeId, cluster::Epoch)| owner.is_none_or(|owner| of.as_str() == owner);
        ShardsAnswer {
            node: node.to_string(),
            state_version: version,
            shards: placement.owners().filter(wanted).map(answer).collect(),
        }
    }
}
