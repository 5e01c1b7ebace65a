//! Cluster configuration.

use crate::id::{ClusterId, Epoch, NodeId, ShardCount};
use crate::lease::LeaseTerms;
use crate::placement::policy::Policy;
use crate::release::Release;

/// Options of a standalone node.
#[derive(Clone, Debug)]
pub struct ClusterOptions {
    /// This node's name.
    pub node: NodeId,
    /// The number of shards; 16,384 by default. Used only at bootstrap.
    pub shard_count: ShardCount,
}

/// Options of a member of a cluster.
#[derive(Clone, Debug)]
pub struct MemberOptions {
    /// This node's name.
    pub node: NodeId,
    /// The number of shards, if this node bootstraps the cluster.
    pub shard_count: ShardCount,
    /// The cluster that owns this node's store. The node joins or bootstraps no other.
    pub cluster: ClusterId,
    /// The epoch of every shard at bootstrap. Must exceed all epochs ever used in the keyspace.
    pub first_epoch: Epoch,
    /// This node's release.
    pub release: Release,
    /// The release that the cluster is finalised at, if this node bootstraps it.
    pub finalized: Release,
    /// Where other members reach this node, `HOST:PORT`.
    pub address: String,
    /// The failure domain, such as a rack or data centre. May be empty.
    pub zone: String,
    /// Seed nodes. Without any, a node with an empty directory bootstraps a new cluster.
    pub join: Vec<String>,
    /// Whether a node that was removed or lost its disk joins as a new member, in place of the old one.
    pub auto_rejoin: bool,
    /// A unique random number, used as the id of a new directory.
    pub random: u64,
    /// Intervals and timeouts.
    pub timings: Timings,
    /// How shards are spread and moved.
    pub policy: Policy,
    /// Safety rules to disable, for tests only.
    pub flaws: Flaws,
}

/// How long things take. The same on all nodes.
///
/// From the death of a node to new owners: [`Timings::lease_ms`] and margin after its last renewal; when it led, an
/// election of 1 to 2 times [`Timings::election_ticks`] comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timings {
    /// The tick interval: 50 ms.
    pub tick_ms: u64,
    /// Ticks without a leader before an election: 14 to 28, so 0.7 to 1.4 s. Shorter than a lease, so that owners outlive
    /// a change of leader.
    pub election_ticks: usize,
    /// For how long a renewed lease lasts, milliseconds: 2,000.
    pub lease_ms: u64,
    /// By how much clocks may differ over a lease, milliseconds: 200, ten percent.
    pub margin_ms: u64,
    /// How often leases are renewed, milliseconds: 500, so that three in a row may fail.
    pub renew_ms: u64,
    /// The retry interval for join requests and confirmations: 300 ms.
    pub retry_ms: u64,
    /// The request timeout: 5,000 ms.
    pub ask_ms: u64,
}

impl Default for Timings {
    fn default() -> Self {
        Timings {
            tick_ms: 50,
            election_ticks: 14,
            lease_ms: 2_000,
            margin_ms: 200,
            renew_ms: 500,
            retry_ms: 300,
            ask_ms: 5_000,
        }
    }
}

impl Timings {
    pub fn lease_terms(&self) -> LeaseTerms {
        LeaseTerms { lease_ms: self.lease_ms, margin_ms: self.margin_ms }
    }
}

/// Fencing rules that can be disabled, to prove that the simulator detects the violation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Flaws {
    /// The leader declares members lost as soon as they miss a renewal.
    pub no_wait_for_leases: bool,
    /// A new leader does not treat leases as renewed at its election.
    pub no_wait_of_new_leaders: bool,
    /// The leader grants leases without asking a majority whether it still leads.
    pub grants_without_majority: bool,
}
