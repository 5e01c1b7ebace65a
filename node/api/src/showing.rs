//! Offers that were shown first, with what was known then: a training set, once it is joined with the responses.

use crate::time::Time;
use crate::words::Word;
use actors::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};

/// Where to read on.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ShowingsQuery {
    /// The `position` of the page before, or of a fact. From the oldest fact when left out.
    pub after: Option<String>,
}

/// Some showings.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ShowingsPage {
    /// Oldest first.
    pub showings: Vec<ShowingAnswer>,
    /// Where to read on. There are more as long as it moves.
    pub position: Option<String>,
}

/// The top recommendation of one decision.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ShowingAnswer {
    /// For whom.
    pub customer: String,
    /// The decision.
    pub decision_id: String,
    /// When it was taken.
    pub at: Time,
    /// When the time to answer is over.
    pub ripe_at: Time,
    /// Where.
    pub channel: Name,
    /// `inbound` or `outbound`.
    pub direction: Word,
    /// What.
    pub offer: Name,
    /// The probability of a yes that was told.
    pub propensity: f64,
    /// With which probability it was put first.
    pub shown_probability: f64,
    /// What a yes was worth, in units of the active KPI.
    pub value: f64,
    /// The tags that may be learned from, as the decision saw them.
    pub features: Map<String, Json>,
}
