//! A training example: an impression, the customer's tags at the time, and whether the offer was accepted.

use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::{TagNumber, TagValue};

/// One matured outcome.
#[derive(Clone, Debug, PartialEq)]
pub struct TrainingExample {
    /// A hash of the customer's id.
    pub customer: u64,
    /// The top recommendation.
    pub offer: Name,
    pub family: Name,
    pub group: Name,
    pub channel: Name,
    /// The log-odds by the playbook alone: its prior and affinities.
    pub prior_logit: f64,
    /// What the history adds to them, before its calibration.
    pub history_logit: f64,
    /// Whether the history has purchases of the offer or responses to it.
    pub has_history: bool,
    /// What the live weights added before they had seen the example. Set only beside a history, whose calibration depends on it.
    pub weights_logit: f64,
    /// Whether the playbook's log-odds are the score of an imported model, which is only calibrated.
    pub is_imported: bool,
    /// The tags that models may use, sorted by number.
    pub tags: Vec<(TagNumber, TagValue)>,
    /// The acceptance probability that the decision predicted.
    pub predicted: f64,
    /// The probability with which the offer was shown first.
    pub shown_probability: f64,
    /// The value of an acceptance.
    pub value: f64,
    /// The label.
    pub accepted: bool,
    /// Its sampling weight, scaled so that the examples of one fit average 1.
    pub weight: f64,
    /// The log-odds shift caused by sampling. Regression uses it as an offset, which loses less information than weighting.
    pub oversampling: f64,
    /// When the decision was taken.
    pub at: Timestamp,
}

impl Default for TrainingExample {
    fn default() -> Self {
        TrainingExample {
            customer: 0,
            offer: Name::default(),
            family: Name::default(),
            group: Name::default(),
            channel: Name::default(),
            prior_logit: 0.0,
            history_logit: 0.0,
            has_history: false,
            weights_logit: 0.0,
            is_imported: false,
            tags: Vec::new(),
            predicted: 0.0,
            shown_probability: 0.0,
            value: 0.0,
            accepted: false,
            weight: 1.0,
            oversampling: 0.0,
            at: Timestamp::from_ms(0),
        }
    }
}
