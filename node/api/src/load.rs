//! The recent load of nodes and shards.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The calls that the members have served in the last minute.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ClusterLoadAnswer {
    /// The responding node.
    pub node: String,
    /// The version of the agreed state that names the owners.
    pub state_version: u64,
    /// The members that reported their load, by name.
    pub nodes: Vec<NodeLoadAnswer>,
    /// The shards that had calls, with the most calls first.
    pub shards: Vec<ShardLoadAnswer>,
    /// The other members. The calls that they served are missing.
    pub missing: Vec<MissingLoadAnswer>,
}

/// What a node has served, also of shards that have moved away since.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct NodeLoadAnswer {
    /// Its name.
    pub node: String,
    /// The time that its counts cover: 50 to 60 seconds, or less after a start.
    pub window_ms: u64,
    /// Calls that reached a turn, including timers and failed turns.
    pub calls: u64,
    /// The sum of their turns' durations, including waits for the store.
    pub turn_ms: f64,
}

/// The load of a shard, on its owner and on former owners.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ShardLoadAnswer {
    /// Its number.
    pub shard: u32,
    /// Its owner.
    pub node: String,
    /// Whether it is paused.
    pub paused: bool,
    /// Calls that reached a turn, including timers and failed turns.
    pub calls: u64,
    /// The sum of their turns' durations, including waits for the store.
    pub turn_ms: f64,
}

/// A member that did not report its load.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct MissingLoadAnswer {
    /// Its name.
    pub node: String,
    /// Why it gave no report.
    pub reason: String,
}
