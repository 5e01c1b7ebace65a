//! First-position impressions with their point-in-time tags. Joined with responses, they form a training set.

use crate::enums::EnumStr;
use crate::time::Time;
use playbook::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};
use std::collections::BTreeMap;

/// The start position and options for reading impressions.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ShowingsQuery {
    /// The `position` of the previous page, or of a fact. From the oldest fact if omitted.
    pub after: Option<String>,
    /// `true` adds the decisions that withheld an offer from a control group, and the untreated trials of the incremental objective.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub with_control: Option<bool>,
}

/// A page of impressions.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ShowingsPage {
    /// Oldest first.
    pub showings: Vec<ShowingAnswer>,
    /// The position to resume from. More may follow as long as it advances.
    pub position: Option<String>,
    /// For each outcome of the active playbook: how long after a decision it counts, in milliseconds.
    #[serde(default)]
    pub outcome_windows_ms: BTreeMap<Name, i64>,
}

/// The top recommendation of one decision.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ShowingAnswer {
    /// The customer's id.
    pub customer: String,
    /// The decision.
    pub decision_id: String,
    /// The time of the decision.
    pub at: Time,
    /// When the response window closes.
    pub ripe_at: Time,
    /// The channel.
    pub channel: Name,
    /// `inbound` or `outbound`.
    pub direction: EnumStr,
    /// The offer that was presented or withheld.
    pub offer: Name,
    /// Whether the offer was withheld. Then `propensity`, `shown_probability` and `value` are 0.
    #[serde(default)]
    pub control: bool,
    /// The probability that such a customer gets an offer rather than none. Under the incremental objective only trials have one.
    pub treatment_probability: Option<f64>,
    /// The predicted probability of acceptance.
    pub propensity: f64,
    /// The probability with which the offer was ranked first.
    pub shown_probability: f64,
    /// The value of an acceptance, in units of the active KPI.
    pub value: f64,
    /// The tags that may be learned from, as the decision saw them.
    pub features: Map<String, Json>,
}
