//! What is drawn from a seed: how large, how fast, how unlucky.

use cluster::options::{DisabledSafetyRules, Timings};
use cluster::placement::policy::Policy;
use tests::rng::Rng;

/// Microseconds in a millisecond: the world's clock counts in microseconds.
pub const MS: u64 = 1_000;

/// One run's parameters.
#[derive(Clone, Debug)]
pub struct Scenario {
    pub seed: u64,
    pub node_count: usize,
    pub shard_count: u32,
    pub timings: Timings,
    pub caller_count: usize,
    pub key_count: u64,
    /// Callers that read every customer once all has healed.
    pub reader_count: usize,
    /// A caller's longest pause between operations.
    pub pause_max_ms: u64,
    /// Operations that request a contact, or report one as failed, percent.
    pub contact_percent: u64,
    pub failure_percent: u64,
    /// The units left of a stock that all contacts take from.
    pub stock: Option<u64>,
    /// When faults end and everything heals, milliseconds.
    pub faults_end_ms: u64,
    /// Between two faults, milliseconds on average.
    pub fault_every_ms: u64,
    /// How far clocks run from true, per mille.
    pub drift_per_mille: u64,
    /// Messages between nodes that get lost, or come twice, percent.
    pub loss_percent: u64,
    pub double_percent: u64,
    /// The slowest message between nodes, milliseconds.
    pub delay_max_ms: u64,
    /// Messages to the store that take very long, and how long, milliseconds.
    pub straggler_percent: u64,
    pub straggler_max_ms: u64,
    /// How long a process waits for the store, by its own clock.
    pub store_timeout_ms: u64,
    /// Whether a request to the store is sent again after a tenth of that time.
    pub hedges: bool,
    /// While a node's writes are slow: how many are delayed, and the longest delay.
    pub slow_write_percent: u64,
    pub slow_write_max_ms: u64,
    /// Processes that keep no customer in memory after a turn, percent.
    pub passivated_percent: u64,
    /// Handovers under way at once.
    pub handovers_max: usize,
    /// Which faults may happen.
    pub faults: Faults,
    /// The nodes' zones, repeated as needed.
    pub zones: &'static [&'static str],
    /// The version that the cluster is finalised at, and that its members support.
    pub cluster_version: u16,
    /// Whether nodes report their health, and faults include lasting cuts of one link or from the store.
    pub reports_health: bool,
    /// The longest that a node takes to load a playbook, at its start or after a publication. 0: nothing is published.
    pub load_max_ms: u64,
    /// Whether nodes rejoin without an operator.
    pub auto_rejoin: bool,
}

/// Which faults may happen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Faults {
    All,
    None,
    /// Crashes without a return before the end.
    CrashesOfThree,
    /// All nodes' writes of customers are slow.
    SlowWrites,
    /// Near the end a node loses its lease for good. It still gets calls, and its last writes are slow.
    SlowFormerOwner,
}

/// Rules left out on purpose.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Defects {
    /// Of the members' own code.
    pub flaws: DisabledSafetyRules,
    /// Replies leave without a look at the lease.
    pub no_lease_check: bool,
    /// Writes and their effects do, replies don't.
    pub no_lease_check_of_messages: bool,
    /// What a former owner left is shown without being made one's own.
    pub no_write_back: bool,
    /// After a write has timed out, what is loaded is shown without being rewritten.
    pub no_rewrite_after_timeout: bool,
    /// A dead span hides rows even if its own write was superseded.
    pub superseded_spans_count: bool,
    /// Marks are readings of the node's wall clock instead of epoch and sequence.
    pub marks_by_clock: bool,
    /// A node acts on its wall clock, however wrong that is.
    pub no_clock_comparison: bool,
}

impl Scenario {
    /// The run that a seed names.
    pub fn from_seed(seed: u64) -> Scenario {
        let mut rng = Rng::from_seed(seed ^ 0x5ca1_ab1e);
        let tick_ms = rng.within(20, 50);
        let renew_ms = rng.within(150, 300);
        let lease_ms = renew_ms * rng.within(3, 5);
        let delay_max_ms = rng.within(2, 40);
        let election_ms = (lease_ms * rng.within(20, 70) / 100).max(4 * delay_max_ms);
        let election_ticks = (election_ms / tick_ms).max(5) as usize;
        let calm = rng.percent(30);
        Scenario {
            seed,
            node_count: rng.within(3, 6) as usize,
            shard_count: 1 << rng.within(2, 4),
            timings: Timings {
                tick_ms,
                election_ticks,
                lease_ms,
                margin_ms: lease_ms / 10,
                renew_ms,
                renew_retry_ms: renew_ms,
                retry_ms: rng.within(50, 200),
                request_timeout_ms: 3_000,
            },
            caller_count: rng.within(3, 8) as usize,
            key_count: rng.within(4, 12),
            reader_count: 2,
            pause_max_ms: 120,
            contact_percent: 15,
            failure_percent: 5,
            stock: None,
            faults_end_ms: rng.within(8_000, 14_000),
            fault_every_ms: rng.within(500, 1_500),
            drift_per_mille: rng.below(40),
            loss_percent: if calm { 0 } else { rng.below(6) },
            double_percent: rng.below(6),
            delay_max_ms,
            straggler_percent: rng.below(12),
            straggler_max_ms: rng.within(100, 4_000),
            store_timeout_ms: 500,
            hedges: false,
            slow_write_percent: 80,
            slow_write_max_ms: 1_500,
            passivated_percent: rng.below(60),
            handovers_max: 6,
            faults: Faults::All,
            zones: &[""],
            auto_rejoin: false,
            cluster_version: 1,
            reports_health: false,
            load_max_ms: 0,
        }
    }

    /// The run that a seed names, over a store whose replicas seldom agree: many messages take long.
    pub fn with_stragglers(seed: u64) -> Scenario {
        Scenario { straggler_percent: 30, passivated_percent: 60, ..Scenario::from_seed(seed) }
    }

    /// The run that a seed names, with slow writes. For an even seed they time out, so that several of one customer are in doubt.
    /// For an odd one, many calls are under way when their node loses its lease.
    pub fn with_slow_writes(seed: u64) -> Scenario {
        let base =
            Scenario { node_count: 3, straggler_percent: 0, loss_percent: 0, ..Scenario::from_seed(seed) };
        if seed.is_multiple_of(2) {
            return Scenario {
                caller_count: 8,
                key_count: 4,
                // A cached state would hide what the store has lost.
                passivated_percent: 100,
                faults_end_ms: 5_000,
                store_timeout_ms: 50,
                slow_write_percent: 95,
                slow_write_max_ms: 300,
                faults: Faults::SlowWrites,
                ..base
            };
        }

        Scenario {
            caller_count: 64,
            key_count: 240,
            // They would take the customers over before the late writes arrive.
            reader_count: 0,
            pause_max_ms: 700,
            contact_percent: 40,
            failure_percent: 50,
            faults_end_ms: 5_500,
            store_timeout_ms: 3_000,
            slow_write_percent: 100,
            slow_write_max_ms: 2_000,
            faults: Faults::SlowFormerOwner,
            ..base
        }
    }

    /// The run that a seed names, with hedged requests over replicas that seldom agree, or with slow writes.
    pub fn with_hedging(seed: u64) -> Scenario {
        let base = if seed.is_multiple_of(3) {
            Scenario::with_stragglers(seed)
        } else {
            Scenario::with_slow_writes(seed)
        };
        Scenario { hedges: true, ..base }
    }

    /// The run that a seed names, with uneven zones and nodes that rejoin by themselves.
    pub fn with_rejoins(seed: u64) -> Scenario {
        Scenario {
            zones: &["a/1", "a/2", "b/3", "c/4", "a/1", "b/5"],
            auto_rejoin: true,
            ..Scenario::from_seed(seed)
        }
    }

    /// The run that a seed names, long and calm enough for sick nodes to be evicted and reinstated.
    pub fn with_sick_nodes(seed: u64) -> Scenario {
        Scenario {
            cluster_version: 3,
            reports_health: true,
            faults_end_ms: 60_000,
            fault_every_ms: 6_000,
            pause_max_ms: 800,
            ..Scenario::from_seed(seed)
        }
    }

    /// The run that a seed names, with slow starts and late activations.
    pub fn with_slow_loads(seed: u64) -> Scenario {
        Scenario {
            cluster_version: 4,
            load_max_ms: 6_000,
            faults_end_ms: 25_000,
            fault_every_ms: 2_500,
            ..Scenario::with_sick_nodes(seed)
        }
    }

    /// Five nodes with the timings of a real cluster, on a calm network.
    pub fn calm(seed: u64) -> Scenario {
        Scenario {
            seed,
            node_count: 5,
            shard_count: 256,
            timings: Timings::default(),
            caller_count: 4,
            delay_max_ms: 2,
            faults_end_ms: 1_000_000,
            ..Scenario::fifty()
        }
    }

    /// Three nodes with as many shards as a cluster has by default, moved as fast as by default.
    pub fn many_shards() -> Scenario {
        Scenario {
            node_count: 3,
            shard_count: 16_384,
            handovers_max: Policy::default().handovers_max,
            faults_end_ms: 60_000,
            ..Scenario::calm(16)
        }
    }

    /// Fifty nodes; three of them die.
    pub fn fifty() -> Scenario {
        Scenario {
            seed: 50,
            node_count: 50,
            shard_count: 256,
            timings: Timings { tick_ms: 100, election_ticks: 8, renew_ms: 700, ..Timings::default() },
            caller_count: 8,
            key_count: 40,
            reader_count: 2,
            pause_max_ms: 120,
            contact_percent: 15,
            failure_percent: 5,
            stock: None,
            faults_end_ms: 9_000,
            fault_every_ms: 1_000,
            drift_per_mille: 5,
            loss_percent: 0,
            double_percent: 0,
            delay_max_ms: 3,
            straggler_percent: 0,
            straggler_max_ms: 1,
            store_timeout_ms: 500,
            hedges: false,
            slow_write_percent: 80,
            slow_write_max_ms: 1_500,
            passivated_percent: 10,
            handovers_max: 6,
            faults: Faults::CrashesOfThree,
            zones: &[""],
            auto_rejoin: false,
            cluster_version: 1,
            reports_health: false,
            load_max_ms: 0,
        }
    }
}
