//! The higher model tiers, as stored with the interaction table.

use crate::calibration::Calibration;
use crate::central::CentralPolicy;
use crate::challenger::Accuracy;
use crate::drift::Drift;
use crate::forest::Forest;
use crate::uplift::EffectModel;
use playbook::TagNumber;
use playbook::base::value::Name;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// What stands above the weights that all channels share.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct UpperTiers {
    /// By channel: what it adds.
    pub touchpoints: BTreeMap<Name, Touchpoint>,
    /// Trees that stand in for the weights.
    pub forest: Option<Forest>,
    /// Which of them are healthy.
    pub standings: UpperStandings,
    /// What messages lead to later.
    pub central: Option<CentralPolicy>,
    /// Predicted against observed acceptance rates.
    pub calibration: Calibration,
    /// The same for each offer that has an imported model.
    pub calibration_of: BTreeMap<Name, Calibration>,
    /// Outcomes that each offer of the table was learned from, in their order. Earlier tables have none.
    #[serde(default)]
    pub outcomes_of: Vec<u32>,
    /// For the model cards.
    #[serde(default)]
    pub report: Report,
    /// When customers' behaviour changed.
    #[serde(default)]
    pub drift: Drift,
    /// What contacts change.
    #[serde(default)]
    pub effects: Option<EffectModel>,
}

/// What training found out about the models. No decision reads it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Report {
    /// Each selected tag's share of the variance that tags explain, largest first.
    pub importance: Vec<(TagNumber, f64)>,
    /// The tags that were candidates, sorted.
    pub examined: Vec<TagNumber>,
    /// Of `interactions`, `touchpoint` and `trees`.
    pub accuracies: [Accuracy; 3],
}

/// What a channel adds to log-odds, in thousandths.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Touchpoint {
    /// For every customer.
    pub start: i32,
    /// By feature.
    pub weights: Vec<i16>,
    /// Outcomes there.
    pub outcomes: u64,
}

/// Which tiers predict at least as well as the tier below.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct UpperStandings {
    /// Touchpoints, compared with the shared weights.
    pub touchpoint: bool,
    /// Trees, compared with priors and affinities.
    pub trees: bool,
    /// The number of outcomes that touchpoints were evaluated on, and the mean log-likelihood gain.
    pub touchpoint_gain: (f64, f64),
    /// The same of trees.
    pub trees_gain: (f64, f64),
}

impl UpperTiers {
    /// Whether stored tiers are valid for this number of features.
    pub fn is_sound(&self, feature_count: usize) -> bool {
        self.touchpoints.values().all(|touchpoint| touchpoint.weights.len() == feature_count)
            && self.forest.as_ref().is_none_or(Forest::is_valid)
            && self.central.as_ref().is_none_or(CentralPolicy::is_valid)
            && self.effects.as_ref().is_none_or(EffectModel::is_valid)
    }
}
