//! Audience discovery: micro-segments in which buyers or underserved customers are frequent.

use crate::limits::FieldError;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The target of a discovery: either `offer` or `underserved`.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DiscoveryRequest {
    /// The target is the customers who own or have bought this offer.
    pub offer: Option<String>,
    /// The target is the customers whose best propensity is below `threshold`, including those who get no offer.
    #[serde(default)]
    pub underserved: bool,
    /// With `underserved`: a probability above 0. Defaults to half of the customers' mean best propensity.
    pub threshold: Option<f64>,
    /// With `underserved`: the channel in which customers are evaluated. Defaults to all.
    pub channel: Option<String>,
    /// With `offer`: the node may reuse its last sample, if that is at most ten minutes old.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub reuse_sample: bool,
}

impl DiscoveryRequest {
    /// # Errors
    /// `bad_request` unless it describes exactly one target.
    pub fn validate(&self) -> Result<(), FieldError> {
        let detail = if self.offer.is_some() == self.underserved {
            "send either an offer, or underserved: true"
        } else if !self.underserved && (self.threshold.is_some() || self.channel.is_some()) {
            "threshold and channel apply only to underserved; omit them"
        } else if self.threshold.is_some_and(|threshold| threshold <= 0.0 || threshold > 1.0) {
            "threshold must be above 0 and at most 1"
        } else {
            return Ok(());
        };
        Err(FieldError::new("bad_request", detail))
    }
}

/// The groups found in a sample of the customers who consent to profiling. Half of the sample finds them, and the other half, the
/// holdout, measures them.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct DiscoveryAnswer {
    /// At most eight, the highest lift first. They may overlap. Together they are significant at the 1 % level.
    pub groups: Vec<DiscoveredGroupAnswer>,
    /// The threshold that was applied; null for an offer.
    pub threshold: Option<f64>,
    /// Customers in the sample.
    pub sampled: u64,
    /// With `underserved`: the customers who were left out besides, because they are in the control group, lack consent, or are paused.
    #[serde(default)]
    pub barred: u64,
    /// The scanned fraction of all customers; null: unknown.
    pub share: Option<f64>,
    /// Customers in the holdout.
    pub customers: u64,
    /// Customers in the holdout who are in the target.
    pub targets: u64,
    /// The tags and products that were left out because they only restate that the offer was bought.
    pub left_out: Vec<String>,
}

/// A micro-segment.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct DiscoveredGroupAnswer {
    /// A segment rule of at most three conditions.
    pub rule: String,
    /// The rule in words.
    pub description: String,
    /// The estimated number of all customers who match the rule and consent to profiling; null if `share` is unknown.
    pub size: Option<u64>,
    /// Customers in the holdout who match the rule.
    pub customers: u64,
    /// How many of them are in the target.
    pub targets: u64,
    /// Their rate of targets, divided by that of the whole holdout.
    pub lift: f64,
    /// The lower end of the lift's 95 % confidence interval.
    pub lift_low: f64,
    /// Its upper end.
    pub lift_high: f64,
}
