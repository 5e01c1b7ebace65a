//! The recent calls and turn time of each shard on one node.
//!
//! These are not metrics: a series per shard would be too many, and one process may run several nodes.

use cluster::ShardId;
use parking_lot::Mutex;
use std::time::Duration;
use tokio::time::Instant;

/// Load expires in steps of this length.
const PERIOD_S: u64 = 10;
/// The periods that are kept, including the current one.
const PERIOD_COUNT: u64 = 6;

/// What one node has served recently.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeLoad {
    /// The time that the counts cover: 50 to 60 seconds, or less after a start.
    pub window: Duration,
    /// The shards that had calls, by number. Includes those that have moved away since.
    pub shards: Vec<ShardLoad>,
}

/// What one node has served of one shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShardLoad {
    pub shard: ShardId,
    /// Calls that reached a turn, including timers and failed turns.
    pub calls: u64,
    /// The sum of their turns' durations, including waits for the store.
    pub turn_time: Duration,
}

/// Counts the load of a node's shards.
pub(crate) struct LoadCounter {
    started_at: Instant,
    shards: Box<[Mutex<[Period; PERIOD_COUNT as usize]>]>,
}

#[derive(Clone, Copy, Default)]
struct Period {
    /// Counted from the node's start.
    number: u64,
    calls: u64,
    turn_time_us: u64,
}

impl LoadCounter {
    pub fn new(shard_count: u32) -> Self {
        LoadCounter {
            started_at: Instant::now(),
            shards: (0..shard_count).map(|_| Mutex::default()).collect(),
        }
    }

    /// Counts a turn that ended at `now`, and the calls that it served.
    pub fn record(&self, shard: ShardId, calls: u64, turn_time: Duration, now: Instant) {
        let number = (now - self.started_at).as_secs() / PERIOD_S;
        let mut periods = self.shards[shard.0 as usize].lock();
        let period = &mut periods[(number % PERIOD_COUNT) as usize];
        if period.number < number {
            *period = Period { number, ..Period::default() };
        }

        period.calls += calls;
        period.turn_time_us += turn_time.as_micros() as u64;
    }

    pub fn recent(&self) -> NodeLoad {
        let uptime = self.started_at.elapsed();
        let first = (uptime.as_secs() / PERIOD_S).saturating_sub(PERIOD_COUNT - 1);

        let mut shards = Vec::new();
        for (shard, periods) in (0..).map(ShardId).zip(&self.shards) {
            let mut load = ShardLoad { shard, calls: 0, turn_time: Duration::ZERO };
            for period in periods.lock().iter().filter(|period| period.number >= first) {
                load.calls += period.calls;
                load.turn_time += Duration::from_micros(period.turn_time_us);
            }
            if load.calls > 0 {
                shards.push(load);
            }
        }
        NodeLoad { window: uptime.saturating_sub(Duration::from_secs(first * PERIOD_S)), shards }
    }
}
