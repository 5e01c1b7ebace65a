//! Cluster configuration.

use crate::clock::MemberClock;
use crate::health::Health;
use crate::id::{ClusterId, Epoch, NodeId, ShardCount};
use crate::lease::LeaseConfig;
use crate::placement::policy::Policy;
use crate::release::Release;
use std::sync::Arc;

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
    /// The release that the store is finalised at. A new cluster starts at it, and a leader raises an older cluster to it.
    pub finalized: Release,
    /// This node's advertised peer address, as `HOST:PORT`.
    pub address: String,
    /// The failure domain, such as a rack or data centre. May be empty.
    pub zone: String,
    /// Seed nodes. Without any, a node with an empty directory bootstraps a new cluster.
    pub join: Vec<String>,
    /// Whether a node that was removed or lost its disk joins as a new member, in place of the old one.
    pub auto_rejoin: bool,
    /// What its renewals say until the node first reports its health.
    pub first_health: Health,
    /// A unique random number, used as the id of a new directory.
    pub random: u64,
    /// The wall clock, which the member compares with the others'.
    pub clock: Arc<MemberClock>,
    /// Intervals and timeouts.
    pub timings: Timings,
    /// How shards are spread and moved.
    pub policy: Policy,
    /// Safety rules to disable, for tests only.
    pub disabled_rules: DisabledSafetyRules,
}

/// Intervals and timeouts. Must be the same on all nodes.
///
/// A dead node's shards fail over [`Timings::lease_ms`] plus the margin after its last renewal. If it was the leader, an election of 1 to 2
/// times [`Timings::election_ticks`] comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timings {
    /// The tick interval: 50 ms.
    pub tick_ms: u64,
    /// The minimum election timeout in ticks: 14, randomised up to 28, so 0.7 to 1.4 s. Shorter than a lease, so that owners keep their
    /// shards through a change of leader.
    pub election_ticks: usize,
    /// The lease duration: 2,000 ms.
    pub lease_ms: u64,
    /// The maximum clock drift over one lease: 200 ms, or 10%.
    pub margin_ms: u64,
    /// The renewal interval: 500 ms, so that three renewals in a row may fail.
    pub renew_ms: u64,
    /// The interval after a renewal that was not granted: 150 ms, so that a link that fails for a second costs no lease.
    pub renew_retry_ms: u64,
    /// The retry interval for join requests and confirmations: 300 ms.
    pub retry_ms: u64,
    /// The request timeout: 5,000 ms.
    pub request_timeout_ms: u64,
}

impl Default for Timings {
    fn default() -> Self {
        Timings {
            tick_ms: 50,
            election_ticks: 14,
            lease_ms: 2_000,
            margin_ms: 200,
            renew_ms: 500,
            renew_retry_ms: 150,
            retry_ms: 300,
            request_timeout_ms: 5_000,
        }
    }
}

impl Timings {
    pub fn lease_config(&self) -> LeaseConfig {
        LeaseConfig { lease_ms: self.lease_ms, margin_ms: self.margin_ms }
    }
}

/// Fencing rules that can be disabled, to prove that the simulator detects the violation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DisabledSafetyRules {
    /// The leader declares members lost as soon as they miss a renewal.
    pub no_wait_for_leases: bool,
    /// A new leader does not treat leases as renewed at its election.
    pub no_wait_after_election: bool,
    /// The leader grants leases without confirming its leadership with a quorum.
    pub grants_without_majority: bool,
}
