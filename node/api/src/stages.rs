//! The report of the life cycle: the size of each stage by month, and the moves between stages.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The days whose months are reported.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct StagesQuery {
    /// The first day. Default: that of the month five months before the last.
    pub from: Option<String>,
    /// The last day. Default: today.
    pub to: Option<String>,
}

/// The stages of the life cycle over time.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct StagesAnswer {
    /// The first day, in the tenant's zone.
    pub from: String,
    /// The last day.
    pub to: String,
    /// The stages of the active playbook in its order, and then former ones.
    pub stages: Vec<String>,
    /// The months that have a count or a move, oldest first.
    pub months: Vec<StageMonth>,
    /// The moves of all these days, the most frequent first.
    pub flows: Vec<StageFlow>,
}

/// One month of the life cycle.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct StageMonth {
    /// Such as `2026-01`.
    pub month: String,
    /// The day at whose end the stages were last counted; null if they were not.
    pub counted_on: Option<String>,
    /// The customers in each of `stages` on that day; empty without a count.
    pub customers: Vec<u64>,
    /// The month's moves, the most frequent first.
    pub flows: Vec<StageFlow>,
}

/// The moves from one stage to another.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct StageFlow {
    /// The stage that was left.
    pub from: String,
    /// The stage that was entered.
    pub to: String,
    /// A customer counts for each of its moves. Those that were taken back do not count.
    pub moves: u64,
}
