//! The fourth model tier: one cross-channel policy that chooses an offer or no contact.
//!
//! Lower tiers predict an offer's immediate value. This one adds long-term effects: fatigue, opt-outs and better opportunities
//! later. It is trained on the earlier part of customers' histories and evaluated on the later part. For the decisions it applies
//! to, see `engine::decision::objectives::central`.

use crate::binary_features::BinaryFeature;
use crate::boosting::FeatureSet;
use crate::fitted_q::ActionValues;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::{TagNumber, TagValue};
use serde::{Deserialize, Serialize};

/// Context features are numbered from here, above all tags.
pub const CONTEXT_TAG_BASE: u32 = u32::MAX - 16;
/// The number of tag features, and of context features.
pub const FEATURES_MAX: usize = 48;
/// The action of sending nothing.
pub const NO_CONTACT: usize = 0;

/// An offer that could be sent.
#[derive(Clone, Debug, PartialEq)]
pub struct PolicyOption {
    pub offer: Name,
    pub family: Name,
    /// The immediate value predicted by the lower tiers.
    pub expected: f64,
    /// The expected value after levers and context weights.
    pub priority: f64,
}

/// An outbound decision.
#[derive(Clone, Debug)]
pub struct OutboundDecision {
    pub at: Timestamp,
    pub channel: Name,
    /// The tags and context features at the time, sorted by number.
    pub inputs: Vec<(TagNumber, TagValue)>,
    /// The offers that could be sent, best first.
    pub options: Vec<PolicyOption>,
    /// The offer that was sent, if any.
    pub sent: Option<PolicyOption>,
    /// The probability with which this action was chosen.
    pub probability: f64,
    /// The value of accepting this or other offers until the next decision, in units of the active KPI. Under the incremental objective:
    /// the net worth of that period, less the cost of the contact.
    pub reward: f64,
}

/// A trained policy.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CentralPolicy {
    /// Its input features.
    pub features: Vec<BinaryFeature>,
    pub families: ActionFamilies,
    /// An action's value beyond what the lower tiers predict.
    #[serde(rename = "later")]
    pub long_term: ActionValues,
    /// The training time.
    pub learned_at: Timestamp,
    /// The number of training transitions.
    #[serde(rename = "learned_from")]
    pub training_size: u64,
    /// The number of held-out transitions on which it was evaluated.
    #[serde(rename = "judged")]
    pub evaluated: u64,
    /// The mean held-out gain over the tier below, in units of the active KPI.
    pub gain: f64,
    /// Whether the gain is significant and no constant policy, which always sends one family, is better.
    #[serde(rename = "leads")]
    pub passes_check: bool,
    /// The standard error of `gain`. Earlier policies have none.
    #[serde(default)]
    pub gain_error: Option<f64>,
}

/// The families of the actions from 1 on. The last action stands for all other families.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ActionFamilies(pub Vec<Name>);

impl CentralPolicy {
    /// The index of the option with the highest immediate plus long-term value, or `None` if no contact is best.
    pub fn choose(&self, state: &FeatureSet, options: &[PolicyOption]) -> Option<usize> {
        let long_term = self.long_term.predict(state);
        let values = options
            .iter()
            .map(|option| option.priority + long_term[self.families.action(option)])
            .enumerate();
        let (index, value) = values.rev().max_by(|a, b| a.1.total_cmp(&b.1))?;
        (value >= long_term[NO_CONTACT]).then_some(index)
    }

    /// Validates a policy that was read from the store.
    pub fn is_valid(&self) -> bool {
        self.features.len() <= 2 * FEATURES_MAX
            && self.long_term.is_valid(self.features.len(), self.families.action_count())
    }
}

impl ActionFamilies {
    pub fn action_count(&self) -> usize {
        self.0.len() + 2
    }

    pub fn action(&self, option: &PolicyOption) -> usize {
        1 + self.0.iter().position(|family| *family == option.family).unwrap_or(self.0.len())
    }

    pub fn available_actions(&self, decision: &OutboundDecision) -> u64 {
        decision.options.iter().fold(1 << NO_CONTACT, |mask, option| mask | 1 << self.action(option))
    }
}
