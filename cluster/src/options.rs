//! How a node takes part in the cluster.

use crate::id::{ClusterId, Epoch, NodeId, ShardCount};
use crate::lease::LeaseTerms;
use crate::placement::policy::Policy;

/// Options of a node that shares its shards with nobody.
#[derive(Clone, Debug)]
pub struct ClusterOptions {
    /// This node's name.
    pub node: NodeId,
    /// Into how many shards the keys are cut, when the cluster is born: 16,384 by default. Later it is what it was at
    /// birth.
    pub shard_count: ShardCount,
}

/// Options of a member of a cluster.
#[derive(Clone, Debug)]
pub struct MemberOptions {
    /// This node's name.
    pub node: NodeId,
    /// Into how many shards the keys are cut, when the cluster is born here.
    pub shard_count: ShardCount,
    /// The cluster whose customers this node's store has: it lets itself in by no other, and when it is born here it is called
    /// so.
    pub cluster: ClusterId,
    /// The epoch of every shard when the cluster is born here: above all epochs under which its keyspace was ever served.
    pub first_epoch: Epoch,
    /// Where other members reach this node, `HOST:PORT`.
    pub address: String,
    /// What fails together with this node: a rack, a data centre. May be empty.
    pub zone: String,
    /// Whom to ask to be let in. Without any, a node with an empty directory is the first of a new cluster.
    pub join: Vec<String>,
    /// Sixty-four bits that nobody else has: the name of a new directory.
    pub random: u64,
    /// How long things take.
    pub timings: Timings,
    /// How shards are spread and moved.
    pub policy: Policy,
    /// Rules left out on purpose. None, outside of tests that show what each is for.
    pub flaws: Flaws,
}

/// How long things take. The same on all nodes.
///
/// From the death of a node to new owners: [`Timings::lease_ms`] and margin after its last renewal; when it led, an
/// election of 1 to 2 times [`Timings::election_ticks`] comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timings {
    /// How often the clock is looked at, milliseconds: 50.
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
    /// How often an unanswered request to be let in and an unheard confirmation are repeated, milliseconds: 300.
    pub retry_ms: u64,
    /// How long something asked for may take, milliseconds: 5,000.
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
    /// The terms of leases.
    pub fn lease_terms(&self) -> LeaseTerms {
        LeaseTerms { lease_ms: self.lease_ms, margin_ms: self.margin_ms }
    }
}

/// Rules of fencing that can be left out, so that a simulator can show that it notices.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Flaws {
    /// The leader declares members lost as soon as they miss a renewal.
    pub no_wait_for_leases: bool,
    /// A new leader counts nobody as heard at its election.
    pub no_wait_of_new_leaders: bool,
    /// The leader grants leases without asking a majority whether it still leads.
    pub grants_without_majority: bool,
}
