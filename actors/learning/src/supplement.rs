//! The second part of a table of models: everything but the weights of the `interactions` tier.

use crate::calibration::Calibration;
use crate::central::CentralPolicy;
use crate::challenger::Accuracy;
use crate::drift::Drift;
use crate::forest::Forest;
use crate::history::HistoryTable;
use crate::interactions::Weights;
use crate::pinned_priors::PinnedPrior;
use crate::platt::{ImportedCalibration, Line};
use crate::tiers::Scorer;
use crate::uplift::EffectModel;
use playbook::TagNumber;
use playbook::base::value::Name;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The other models of a table, and the diagnostics of all. Fields are serialised by position: add new ones at the end.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct TableSupplement {
    /// Each channel's additional weights.
    pub touchpoints: BTreeMap<Name, Touchpoint>,
    /// Boosted trees, the fallback for the weights.
    pub forest: Option<Forest>,
    /// The champion/challenger results of the touchpoints and trees.
    #[serde(rename = "standings")]
    pub check_results: TierCheckResults,
    /// The policy that accounts for long-term effects.
    pub central: Option<CentralPolicy>,
    /// Predicted against observed acceptance rates.
    pub calibration: Calibration,
    /// The calibration of each offer that has an imported model.
    #[serde(rename = "calibration_of")]
    pub calibration_by_offer: BTreeMap<Name, Calibration>,
    /// The number of training outcomes of each offer, in table order. Empty in older tables.
    #[serde(rename = "outcomes_of", default)]
    pub outcomes_by_offer: Vec<u32>,
    /// For the model cards.
    #[serde(default)]
    pub report: Report,
    /// When customers' behaviour changed.
    #[serde(default)]
    pub drift: Drift,
    /// The uplift model.
    #[serde(default)]
    pub effects: Option<EffectModel>,
    /// Since `ClusterVersion::V2`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub safeguards: Option<Safeguards>,
    /// Since `ClusterVersion::V3`. Encoded after the other fields, with names.
    #[serde(skip)]
    pub extension: Option<TableExtension>,
}

/// Since `ClusterVersion::V3`. In a table that has it, an offer's weights exclude its family's, and runs of zeros are compressed.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct TableExtension {
    /// The weights that the offers of a family share.
    pub families: BTreeMap<Name, Weights>,
    /// The table of weights from history, which is stored on its own.
    pub history_id: Option<Name>,
    /// That table, once it has been attached.
    #[serde(skip)]
    pub history: Option<Arc<HistoryTable>>,
    /// By channel: the calibration of the history's log-odds.
    pub history_lines: BTreeMap<Name, Line>,
    /// By offer.
    pub imported: BTreeMap<Name, ImportedCalibration>,
}

/// Since `ClusterVersion::V2`: state that protects the models against edits and faulty inputs.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Safeguards {
    /// The impressions and the acceptances that the training examples represent, for comparison with the reports.
    pub weighted_counts: [f64; 2],
    /// By offer.
    pub pinned_priors: BTreeMap<Name, PinnedPrior>,
    /// The tiers whose logged predictions are off by a factor of two; see [`crate::prediction_counts`].
    pub miscalibrated: Vec<Scorer>,
}

/// Training diagnostics. No decision reads them.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Report {
    /// Each selected tag's share of the variance that tags explain, largest first.
    pub importance: Vec<(TagNumber, f64)>,
    /// The tags that were candidates, sorted.
    pub examined: Vec<TagNumber>,
    /// The accuracies of `interactions`, `touchpoint` and `trees`, in this order.
    pub accuracies: [Accuracy; 3],
}

/// A channel's additional log-odds, in thousandths.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Touchpoint {
    #[serde(rename = "start")]
    pub intercept: i32,
    /// One weight per feature.
    pub weights: Vec<i16>,
    /// The number of outcomes in the channel.
    pub outcomes: u64,
}

/// Which tiers predict at least as well as the tier below.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct TierCheckResults {
    /// Touchpoints, compared with the shared weights.
    pub touchpoint: bool,
    /// Trees, compared with priors and affinities.
    pub trees: bool,
    /// The number of outcomes that touchpoints were evaluated on, and the mean log-likelihood gain.
    pub touchpoint_gain: (f64, f64),
    /// The number of outcomes that trees were evaluated on, and the mean log-likelihood gain.
    pub trees_gain: (f64, f64),
}

impl TableSupplement {
    pub fn miscalibrated(&self) -> &[Scorer] {
        self.safeguards.as_ref().map_or(&[], |safeguards| safeguards.miscalibrated.as_slice())
    }

    /// Whether stored tiers are valid for this number of features.
    pub fn is_valid(&self, feature_count: usize) -> bool {
        self.touchpoints.values().all(|touchpoint| touchpoint.weights.len() == feature_count)
            && self
                .extension
                .iter()
                .flat_map(|extension| extension.families.values())
                .all(|(_, weights)| weights.len() == feature_count)
            && self.forest.as_ref().is_none_or(Forest::is_valid)
            && self.central.as_ref().is_none_or(CentralPolicy::is_valid)
            && self.effects.as_ref().is_none_or(EffectModel::is_valid)
    }
}
