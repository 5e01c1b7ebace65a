//! The stored results of the champion/challenger checks.

use playbook::base::value::Name;
use serde::{Deserialize, Serialize};

/// The result of the champion/challenger check.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ChallengerResult {
    /// Whether the model passes the check.
    #[serde(rename = "leads")]
    pub passes_check: bool,
    /// The effective number of outcomes evaluated, after decay.
    #[serde(rename = "judged")]
    pub evaluated: f64,
    /// The log-likelihood gain per outcome over the base tier.
    pub gain: f64,
    /// The mean reward of a top recommendation.
    pub reward: f64,
    /// The best constant offer and its estimated reward; `None`: too few impressions.
    pub constant: Option<(Name, f64)>,
}

impl Default for ChallengerResult {
    fn default() -> Self {
        ChallengerResult { passes_check: true, evaluated: 0.0, gain: 0.0, reward: 0.0, constant: None }
    }
}

/// A tier's predictive accuracy on the evaluated outcomes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Accuracy {
    /// The standard error of its gain; `None`: too few outcomes.
    pub gain_error: Option<f64>,
    /// The area under its ROC curve; `None`: too few acceptances or rejections.
    pub auc: Option<f64>,
    /// The AUC of the tier below.
    pub auc_below: Option<f64>,
}
