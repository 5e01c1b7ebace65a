//! A node's external dependencies: clocks, the store and the peer network.

use crate::clock;
use crate::embedding::Embedding;
use crate::peer::in_process::InProcessNetwork;
use actors::serving::options::{Clock, Uptime};
use cluster::Epoch;
use cluster::clock::MemberClock;
use cluster::options::Timings;
use playbook::Timestamp;
use std::sync::Arc;
use std::sync::atomic::AtomicI64;
use storage::{EmbeddedOptions, Store};

/// A node's dependencies. Tests replace them to run whole nodes in one process.
#[derive(Clone)]
pub struct Environment {
    /// The wall clock, for caps, schedules, timers and expiry.
    pub clock: Clock,
    /// The sum of the jumps of `clock`. A member stops serving when it changes, until it has compared its clock again.
    pub clock_jumps_ms: Arc<AtomicI64>,
    /// The monotonic clock of leases.
    pub uptime: Uptime,
    /// The durations of leases and elections, which must be the same on all members.
    pub timings: Timings,
    /// The store; `None`: the one that the options name. Nodes that share one and have a peer address form a cluster.
    pub store: Option<Arc<dyn Store>>,
    /// The settings of an embedded store that the node's options do not cover.
    pub embedded: EmbeddedOptions,
    /// The epoch at which a new cluster on `store` starts: higher than any that has written to it.
    pub first_epoch: Epoch,
    /// The peer network; `None`: TCP.
    pub network: Option<InProcessNetwork>,
    /// What the program that embeds the node supplies while it runs.
    pub embedding: Embedding,
}

impl Environment {
    /// The system's clocks, the configured store, and TCP.
    pub fn system() -> Environment {
        let (clock, clock_jumps_ms) = clock::wall_with_jumps();
        Environment {
            clock,
            clock_jumps_ms,
            uptime: clock::uptime(),
            timings: timings(),
            store: None,
            embedded: EmbeddedOptions::default(),
            first_epoch: Epoch(1),
            network: None,
            embedding: Embedding::default(),
        }
    }

    /// Replaces `clock` with one that the cluster corrects, and returns what the member needs for that.
    pub fn compare_clock_in_cluster(&mut self) -> Arc<MemberClock> {
        let wall = Arc::clone(&self.clock);
        let jumps_ms = Arc::clone(&self.clock_jumps_ms);
        let member_clock = Arc::new(MemberClock::new(Arc::new(move || wall().ms()), jumps_ms));

        let corrected = Arc::clone(&member_clock);
        self.clock = Arc::new(move || Timestamp::from_ms(corrected.now_ms()));
        member_clock
    }
}

/// Only the binary that tests build takes another lease than that of production.
fn timings() -> Timings {
    #[cfg(feature = "test-util")]
    if std::env::var("RAPPORT_TEST_LEASE").is_ok_and(|lease| lease == "patient") {
        return patient_timings();
    }
    Timings::default()
}

/// Timings under which a member that is starved of CPU keeps its shards.
#[cfg(feature = "test-util")]
pub fn patient_timings() -> Timings {
    Timings { lease_ms: 20_000, ..Timings::default() }
}
