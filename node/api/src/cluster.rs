//! The cluster as one node sees it, for operators.
//!
//! Every response names the responding node and the version of the agreed state. A later change request may pass that version, and is
//! rejected if the state has changed since.

use crate::enums::{EnumStr, PhaseWord, SicknessWord, StandingWord};
use crate::time::Time;
use cluster::placement::Placement;
use cluster::placement::planner::{Plan, PlannedMove};
use cluster::view::{Handover, JoinState, MemberStatus, Status};
use cluster::{NodeId, ShardId};
use playbook::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub use cluster::membership::voter_count;

/// The cluster's replicated state, as one node sees it.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct AgreedAnswer {
    /// The cluster's id.
    pub cluster: String,
    /// `joining`, `member` or `refused`.
    #[schemars(with = "StandingWord")]
    pub standing: EnumStr,
    /// The version of the agreed state.
    pub state_version: u64,
    /// The Raft leader, if known.
    pub leader: Option<String>,
    /// Raft's term.
    pub term: u64,
    /// Raft log entries that this node has applied.
    pub applied: u64,
    /// Whether rebalancing is frozen.
    pub frozen: bool,
    /// The playbook that all nodes must activate.
    pub agreed_playbook: Option<String>,
    /// The members, including those that have left.
    pub members: Vec<MemberAnswer>,
    /// Shard moves in progress.
    pub handovers: Vec<HandoverAnswer>,
    /// Paused shards.
    pub paused: Vec<u32>,
    /// How many members vote.
    pub voters: usize,
    /// How many voters are up, as seen by this node.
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
    pub phase: EnumStr,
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
    /// Whether the member is down: declared lost, or unresponsive while there is no leader. `phase` is the last agreed phase.
    pub down: bool,
    /// When the member went down; null if it is up, or was already down when this node started.
    pub down_since: Option<Time>,
    /// The error of this node's connection to the member; null if it is connected, or no connection is needed.
    pub unreached: Option<String>,
    /// The version of its time zone database; null until this node has connected to it.
    pub time_zones: Option<String>,
    /// Null unless the member is running, and is evicted or can't serve.
    pub health: Option<MemberHealthAnswer>,
}

/// Why a member is evicted or can't serve.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct MemberHealthAnswer {
    /// `clock`, `store`, `link`, `playbook` or `lease`.
    #[schemars(with = "SicknessWord")]
    pub reason: EnumStr,
    /// For `link`: the member at its other end.
    pub peer: Option<String>,
    /// Whether the cluster has agreed to move its shards to other members.
    pub evicted: bool,
    /// Whether it is evicted, but the leader no longer sees the fault.
    pub recovering: bool,
    /// The cause, its effect and the remedy, for operators.
    pub warning: String,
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
    /// The owner until the move completes.
    pub from: String,
    /// Its next owner.
    pub to: String,
    /// The epoch of the owner.
    pub epoch: u64,
}

/// The planned shard moves, in one node's view.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "PlanAnswer2")]
pub struct MovePlanAnswer {
    /// The node that computed the plan.
    pub node: String,
    /// The version of the agreed state on which the plan is based.
    pub state_version: u64,
    /// The moves, in their order.
    pub moves: Vec<MoveAnswer>,
    /// The reasons that other shards do not move.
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
    /// The responding node.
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
    /// The version of the agreed state that includes the change.
    pub state_version: u64,
    /// After a removal: the node's files, which erasures no longer reach.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

/// The precondition and target of a cluster change.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "SeenQuery")]
pub struct ClusterChangeQuery {
    /// Reject the change unless the agreed state still has this version.
    pub seen: Option<u64>,
    /// For a move: the shard's new owner.
    pub to: Option<String>,
}

/// Options for a move plan.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "PlanQuery")]
pub struct MovePlanQuery {
    /// Plan the moves as if this node were drained.
    pub drain: Option<String>,
}

/// A filter for the shard list.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ShardsQuery {
    /// Only the shards that this node owns.
    pub node: Option<String>,
}

/// The same moment on a node's two clocks.
#[derive(Clone, Copy, Debug)]
pub struct Clocks {
    /// The monotonic clock used for cluster timing, in milliseconds.
    pub uptime_ms: u64,
    /// The wall clock.
    pub now: Timestamp,
}

impl Clocks {
    fn time_of(self, uptime_ms: u64) -> Time {
        let ago_ms = i64::try_from(self.uptime_ms.saturating_sub(uptime_ms)).unwrap_or(i64::MAX);
        Time(Timestamp::from_ms(self.now.ms().saturating_sub(ago_ms)))
    }
}

impl AgreedAnswer {
    /// Converts a node's cluster status, using `clocks` to derive wall-clock times.
    pub fn new(clocks: Clocks, status: &Status) -> Self {
        AgreedAnswer {
            cluster: status.cluster.to_string(),
            standing: match status.join_state {
                JoinState::Joining => "joining",
                JoinState::Member => "member",
                JoinState::Refused(_) => "refused",
                JoinState::Stopped(_) => "over",
            }
            .into(),
            state_version: status.version,
            leader: status.leader.as_ref().map(NodeId::to_string),
            term: status.term,
            applied: status.applied,
            frozen: status.frozen,
            agreed_playbook: status.playbook.clone(),
            members: status.members.iter().map(|member| MemberAnswer::new(clocks, status, member)).collect(),
            handovers: status.handovers.iter().map(HandoverAnswer::from).collect(),
            paused: status.paused.iter().map(|shard| shard.0).collect(),
            voters: status.voters_count,
            voters_answering: status.reachable_voters,
            majority: status.has_majority,
        }
    }
}

impl MemberAnswer {
    fn new(clocks: Clocks, cluster: &Status, status: &MemberStatus) -> Self {
        MemberAnswer {
            node: status.node.to_string(),
            phase: status.member.phase.as_str().into(),
            cordoned: status.member.cordoned,
            votes: status.is_voter,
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
            health: MemberHealthAnswer::new(cluster, status),
        }
    }
}

impl MemberHealthAnswer {
    fn new(cluster: &Status, status: &MemberStatus) -> Option<Self> {
        let MemberStatus { node, member, sickness, .. } = status;
        if !member.phase.is_up() {
            return None;
        }
        let reason = sickness.as_ref().or(member.eviction.reason.as_ref())?;
        let evicted = member.eviction.is_active();
        let remedy = reason.remedy();
        let backoff_s = member.eviction.backoff_ms() / 1_000;
        let outlook = format!("It gets shards again once it has been healthy for {backoff_s} s");

        let warning = if sickness.is_none() {
            format!("{node} is evicted (cause: {}). {outlook}", reason.as_str())
        } else if evicted {
            format!("{node} {reason}, and is evicted. {remedy}. {outlook}")
        } else {
            let drain = format!("`rapport node drain {node}`");
            let (obstacle, action) = if cluster.frozen {
                ("the cluster is frozen", "`rapport cluster thaw`")
            } else {
                ("too many members are unhealthy", drain.as_str())
            };
            format!("{node} {reason}, but keeps its shards, because {obstacle}. {remedy}, or run {action}")
        };

        Some(MemberHealthAnswer {
            reason: reason.as_str().into(),
            peer: reason.peer().map(NodeId::to_string),
            evicted,
            recovering: sickness.is_none(),
            warning,
        })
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
    /// Converts a plan that was computed on `node`.
    pub fn new(node: &NodeId, version: u64, plan: &Plan) -> Self {
        let to_move = |planned: &PlannedMove| MoveAnswer {
            shard: planned.shard.0,
            from: planned.from.to_string(),
            to: planned.to.to_string(),
            reason: planned.reason.to_string(),
        };
        MovePlanAnswer {
            node: node.to_string(),
            state_version: version,
            moves: plan.moves.iter().map(to_move).collect(),
            notes: plan.blockers.iter().map(ToString::to_string).collect(),
        }
    }
}

impl ShardsAnswer {
    /// Lists the shards as `node` sees them, optionally only those of `owner`.
    pub fn new(node: &NodeId, version: u64, placement: &Placement, owner: Option<&str>) -> Self {
        let to_shard = |(shard, owner, epoch): (ShardId, &NodeId, cluster::Epoch)| ShardAnswer {
            shard: shard.0,
            node: owner.to_string(),
            epoch: epoch.0,
            to: placement.handovers().get(&shard).map(NodeId::to_string),
            paused: placement.paused().contains(&shard),
        };
        let matches_owner = |(_, shard_owner, _): &(ShardId, &NodeId, cluster::Epoch)| {
            owner.is_none_or(|owner| shard_owner.as_str() == owner)
        };
        ShardsAnswer {
            node: node.to_string(),
            state_version: version,
            shards: placement.owners().filter(matches_owner).map(to_shard).collect(),
        }
    }
}
