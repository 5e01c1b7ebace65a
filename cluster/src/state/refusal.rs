//! The reasons for refusing a request, with remedies.

use crate::id::{ClusterId, NodeId, ShardId};
use crate::membership::Phase;
use serde::{Deserialize, Serialize};

/// A rejected request. It had no effect, except that [`Refusal::Unconfirmed`] may have been applied. Messages include the remedy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Refusal {
    /// A running member with another data directory has this name.
    #[error(
        "{node} is a running member with another data directory; start this node with another --node-id, or with the \
         member's own --data-dir"
    )]
    #[serde(rename = "UsedId")]
    NodeIdInUse { node: NodeId },
    /// A member returned without its Raft state.
    #[error(
        "{node} is a lost member that had a different data directory, so its Raft log is gone. Remove the \
         member with `rapport node remove {node}`, then start this node again with --join"
    )]
    WipedDisk { node: NodeId },
    /// The directory belongs to a member that was removed.
    #[error(
        "{node} was removed from the cluster; to join again, empty its data directory (customers are in the \
         shared store) and start it with --join"
    )]
    Removed { node: NodeId },
    /// A later incarnation of the node has been admitted.
    #[error("{node} has been started again since; stop this process")]
    #[serde(rename = "OldStart")]
    StaleIncarnation { node: NodeId },
    /// The directory belongs to another cluster.
    #[error(
        "this data directory belongs to cluster {theirs}, the nodes of --join to {ours}; check --join, or use an empty --data-dir"
    )]
    WrongCluster {
        /// The node's cluster.
        theirs: ClusterId,
        /// The cluster that it tried to join.
        ours: ClusterId,
    },
    /// The node's store has another cluster's customers.
    #[error(
        "this node's keyspace belongs to cluster {theirs}, but its data directory or the nodes of --join \
         belong to cluster {ours}; give it the --keyspace and --scylla of that cluster, or check --join \
         and use an empty --data-dir"
    )]
    OtherCluster {
        /// The cluster that owns the node's store.
        theirs: ClusterId,
        /// The cluster that it tried to join.
        ours: ClusterId,
    },
    /// The node speaks another protocol.
    #[error(
        "this node speaks protocol {theirs}, the cluster {ours}; install the cluster's version of rapport on it"
    )]
    Protocol {
        /// The node's protocol version.
        theirs: u16,
        /// The cluster's protocol version.
        ours: u16,
    },
    /// The node cannot read what the cluster writes.
    #[error("release {release} is too old: the upgrade to {needed} has been finalised; install {needed}")]
    ReleaseTooOld { release: String, needed: String },
    /// The node cannot write what the cluster reads.
    #[error(
        "release {release} is too new: first install the minor release that follows {needed}, and run \
         `rapport cluster finalize`; or stop all nodes, and run `rapport store migrate`"
    )]
    ReleaseTooNew { release: String, needed: String },
    /// A member prevents finalising.
    #[error("{node} has not been upgraded; start it with release {needed}, or `rapport node remove {node}`")]
    NotUpgraded { node: NodeId, needed: String },
    /// Another member is at the same address.
    #[error(
        "{address} is the address of {node}; start this node with another --peer, or another peer_address"
    )]
    #[serde(rename = "UsedAddress")]
    AddressInUse {
        address: String,
        /// The member that has the address.
        node: NodeId,
    },
    /// The member limit has been reached.
    #[error(
        "the cluster has reached its member limit; `rapport node remove` members that are permanently lost"
    )]
    TooManyMembers,
    /// There is no such member.
    #[error("{node} is not a member; `rapport node list` shows the members")]
    NotMember { node: NodeId },
    /// The member is not running.
    #[error("{node} is {phase}, not running", phase = .phase.as_str())]
    NotUp { node: NodeId, phase: Phase },
    /// Removing this member would leave no quorum.
    #[error(
        "{node} is the last voter: without it there is no quorum. Start two more nodes with --join first"
    )]
    LastVoter { node: NodeId },
    /// The member still owns shards.
    #[error("{node} is {phase} and owns {count} shards; `rapport node drain {node}` first, or wait until a lost node's are taken over",
        phase = .phase.as_str())]
    OwnsShards { node: NodeId, count: usize, phase: Phase },
    /// No other member accepts shards.
    #[error(
        "no other member accepts shards, so {node} has to keep them; `rapport node uncordon` one, or start \
         another node with --join"
    )]
    #[serde(rename = "NobodyElse")]
    NoOtherEligibleMember { node: NodeId },
    /// The member accepts no shards.
    #[error("{node} accepts no shards (it is not active, or cordoned, or evicted); see `rapport node list`")]
    #[serde(rename = "TakesNone")]
    NotAcceptingShards { node: NodeId },
    /// There is no such shard.
    #[error("there is no shard {shard}: they are numbered 0 to {last}", last = .count - 1)]
    NoSuchShard {
        /// The requested shard.
        shard: ShardId,
        /// The number of shards.
        count: u32,
    },
    /// The shard is already being handed over to another node.
    #[error("shard {shard} is moving to {to}; try again when the move is complete")]
    #[serde(rename = "OnItsWay")]
    HandoverInProgress { shard: ShardId, to: NodeId },
    /// The shard is paused.
    #[error("shard {shard} is paused; `rapport shard unpause {shard}` first")]
    Paused { shard: ShardId },
    /// The cluster is frozen.
    #[error("the cluster is frozen; `rapport cluster thaw` first")]
    Frozen,
    /// The shard has reached the highest epoch that a store can represent.
    #[error("shard {shard} has run out of epochs; export the store into a new cluster")]
    EpochsUsedUp { shard: ShardId },
    /// The cluster has changed since the version that the request was based on.
    #[error(
        "the cluster has changed since (version {seen} then, {version} now); check again with `rapport \
         cluster plan`, then repeat"
    )]
    Outdated {
        /// The version that was seen.
        seen: u64,
        /// The current version.
        version: u64,
    },
    /// The playbook id is invalid.
    #[error("a playbook's id has 1 to 128 bytes; `rapport playbook list` shows them")]
    #[serde(rename = "NoPlaybookId")]
    InvalidPlaybookId,
    /// This node knows no leader.
    #[error(
        "this node knows no leader; wait a few seconds. If this persists, most voters are down: see \
         `rapport cluster status`"
    )]
    NoLeader,
    /// No reply arrived before the timeout.
    #[error(
        "timed out: the change may or may not be applied; check `rapport cluster status` before you retry"
    )]
    Unconfirmed,
    /// Too many requests are pending.
    #[error("too many concurrent requests; wait and retry")]
    Overloaded,
    /// The node is standalone.
    #[error(
        "this node is standalone and has no cluster; to form one, start it with --store scylla and --peer"
    )]
    #[serde(rename = "Alone")]
    Standalone,
    /// The node is stopping.
    #[error("this node is stopping; use another node")]
    Stopping,
}

impl Refusal {
    /// The machine-readable error code.
    pub fn kind(&self) -> &'static str {
        match self {
            Refusal::NodeIdInUse { .. } => "used_id",
            Refusal::WipedDisk { .. } => "wiped_disk",
            Refusal::Removed { .. } => "removed",
            Refusal::StaleIncarnation { .. } => "old_start",
            Refusal::WrongCluster { .. } => "wrong_cluster",
            Refusal::OtherCluster { .. } => "other_cluster",
            Refusal::Protocol { .. } => "wrong_protocol",
            Refusal::ReleaseTooOld { .. } => "release_too_old",
            Refusal::ReleaseTooNew { .. } => "release_too_new",
            Refusal::NotUpgraded { .. } => "not_upgraded",
            Refusal::AddressInUse { .. } => "used_address",
            Refusal::TooManyMembers => "too_many_members",
            Refusal::NotMember { .. } => "not_member",
            Refusal::NotUp { .. } => "not_up",
            Refusal::LastVoter { .. } => "last_voter",
            Refusal::OwnsShards { .. } => "owns_shards",
            Refusal::NoOtherEligibleMember { .. } => "nobody_else",
            Refusal::NotAcceptingShards { .. } => "takes_none",
            Refusal::NoSuchShard { .. } => "no_such_shard",
            Refusal::HandoverInProgress { .. } => "on_its_way",
            Refusal::Paused { .. } => "paused",
            Refusal::Frozen => "frozen",
            Refusal::EpochsUsedUp { .. } => "epochs_used_up",
            Refusal::Outdated { .. } => "outdated",
            Refusal::InvalidPlaybookId => "no_playbook_id",
            Refusal::NoLeader => "no_leader",
            Refusal::Unconfirmed => "unconfirmed",
            Refusal::Overloaded => "overloaded",
            Refusal::Standalone => "alone",
            Refusal::Stopping => "stopping",
        }
    }

    /// Whether a retry, here or on another node, can succeed without intervention.
    pub fn retryable(&self) -> bool {
        matches!(
            self,
            Refusal::NoLeader
                | Refusal::Unconfirmed
                | Refusal::Overloaded
                | Refusal::Stopping
                | Refusal::HandoverInProgress { .. }
        )
    }
}
