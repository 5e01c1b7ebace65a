//! The incremental (uplift) model: how much a contact changes a customer's value. It is a sum of weighted [`rules`].

pub mod rules;

pub use rules::{Pools, Rules};

use crate::tiers::TierFault;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::{TagNumber, TagValue};
use serde::{Deserialize, Serialize};

/// Minimum number of treated trials, and of untreated ones, for a model.
pub const TRIALS_MIN: u64 = 200;
/// Minimum number of trials with an outcome.
pub const OUTCOMES_MIN: u64 = 50;
/// Standard errors on each side of a 95 % confidence interval.
pub const Z_95: f64 = 1.96;

/// A matured trial: whether the customer got the offer was randomised.
#[derive(Clone, Debug, PartialEq)]
pub struct TrialExample {
    /// A hash of the customer's id.
    pub customer: u64,
    /// The time of the decision.
    pub at: Timestamp,
    pub channel: Name,
    /// The offer's group, family and id.
    pub pools: [Name; 3],
    /// The tags that models may use, sorted by number.
    pub tags: Vec<(TagNumber, TagValue)>,
    /// Propensity times value at the time of the decision.
    pub expected: f64,
    /// The probability of treatment, above 0 and below 1.
    pub probability: f64,
    /// Whether the customer got the offer.
    pub is_treated: bool,
    /// The cost of the contact, whether or not it was made.
    pub cost: f64,
    /// The net worth of the subsequent outcomes, excluding `cost`.
    pub worth: f64,
    /// Whether an outcome with a worth followed.
    pub has_outcome: bool,
    /// Its sampling weight.
    pub weight: f64,
}

/// A mean per trial, in the tenant's currency.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Estimate {
    pub mean: f64,
    /// Its standard error.
    pub error: f64,
}

/// A trained uplift model, with its evaluation on held-out customers.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct EffectModel {
    /// The effect of an offer on a customer.
    pub rules: Rules,
    /// The effect on customers who have not consented to profiling.
    pub without_tags: Rules,
    /// The tags that were candidates, sorted.
    pub examined: Vec<TagNumber>,
    /// The training time.
    pub learned_at: Timestamp,
    /// The number of treated trials.
    pub treated: u64,
    /// The number of untreated trials.
    pub untreated: u64,
    /// The number of trials that were followed by an outcome.
    pub with_outcome: u64,
    /// The effect of contacting everybody, less the cost.
    pub average: Estimate,
    /// The gain from withholding contacts as the model advises, over contacting everybody.
    pub gain: Estimate,
    /// The area between the Qini curve and that of a random order.
    pub qini: Estimate,
    /// Whether the model passes its check and may be used in decisions.
    #[serde(rename = "leads")]
    pub passes_check: bool,
}

impl EffectModel {
    /// Whether there are [`TRIALS_MIN`] of both kinds, and [`OUTCOMES_MIN`].
    pub fn has_enough_trials(&self) -> bool {
        self.treated.min(self.untreated) >= TRIALS_MIN && self.with_outcome >= OUTCOMES_MIN
    }

    /// Whether this model fails a check that `other` has passed on more trials.
    pub fn lacks_evidence_of(&self, other: &EffectModel) -> bool {
        !self.passes_check
            && other.passes_check
            && self.treated + self.untreated < other.treated + other.untreated
    }

    /// Why the model can't be used, or `None` if it can.
    pub fn fault(&self) -> Option<TierFault> {
        (!self.passes_check)
            .then(|| if self.gain.is_negative() { TierFault::Drifting } else { TierFault::Missing })
    }

    /// Validates a model that was read from the store.
    pub fn is_valid(&self) -> bool {
        self.rules.is_valid() && self.without_tags.is_valid()
    }
}

impl Estimate {
    pub fn weighted_mean(values: &[f64], weights: &[f64]) -> Estimate {
        let total = weights.iter().sum::<f64>();
        let pairs = || values.iter().zip(weights);
        let mean = pairs().map(|(value, weight)| value * weight).sum::<f64>() / total;
        let squares: f64 = pairs().map(|(value, weight)| (weight * (value - mean)).powi(2)).sum();
        Estimate { mean, error: squares.sqrt() / total }
    }

    /// The 95 % confidence interval.
    pub fn interval(self) -> [f64; 2] {
        [self.mean - Z_95 * self.error, self.mean + Z_95 * self.error]
    }

    pub fn is_negative(self) -> bool {
        self.interval()[1] < 0.0
    }
}
