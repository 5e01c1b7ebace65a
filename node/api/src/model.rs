//! Model cards, and the upload of externally trained models.

use crate::enums::EnumStr;
use crate::playbook::{ScheduledEntry, SentFileAnswer};
use crate::strict;
use crate::time::Time;
use playbook::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};
use std::collections::BTreeMap;

/// A model that was trained elsewhere.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ModelUpload {
    /// The text of its file: LightGBM's, or XGBoost's JSON.
    pub model: String,
    /// The tag that holds its score, declared automatically where the playbook lacks it; default:
    /// `propensity_OFFER`.
    pub tag: Option<String>,
    /// The offer whose propensity it gives.
    #[serde(rename = "for")]
    pub offer: Option<String>,
    /// For features that are not named like a tag: `TAG` or `TAG=VALUE`.
    #[serde(default, deserialize_with = "features_or_null")]
    pub map: Option<BTreeMap<String, String>>,
    /// Only validate it, and return the file.
    pub dry_run: Option<bool>,
    /// An XGBoost model was trained on a sparse matrix or with `missing=0`, which its file does not show.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub zero_is_missing: Option<bool>,
    /// For an XGBoost model that stopped early: true uses the trees up to its best iteration, false all.
    /// Omitted: true if the scikit-learn interface saved the file, as that interface predicts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub best_iteration: Option<bool>,
    /// For categorical features whose file does not name their categories: the category names in code order, separated by commas.
    #[serde(default, deserialize_with = "features_or_null", skip_serializing_if = "Option::is_none")]
    pub categories: Option<BTreeMap<String, String>>,
    /// A CSV table with a column for each feature or tag, and the column `score`. A model that does not reproduce these scores is refused.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub check: Option<String>,
}

/// A model as part of a playbook.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ImportedModelAnswer {
    /// The model's id, which is that of its tag.
    pub id: String,
    /// The active playbook.
    pub playbook: Name,
    /// Whether the model is part of the active playbook.
    pub active: bool,
    /// The input of each feature.
    pub inputs: Vec<String>,
    /// Its file, for the directory of the playbook.
    pub file: SentFileAnswer,
    /// How many rows of `check` it reproduced.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub checked: Option<usize>,
    /// Assumptions made while importing the model.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
    /// Playbooks that are scheduled to replace the one with this model.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub scheduled: Vec<ScheduledEntry>,
}

/// All models.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ModelsAnswer {
    /// The model tiers from the lowest, then the imported models.
    pub models: Vec<ModelCard>,
}

/// A model card.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct ModelCard {
    /// The name of a model tier, or the tag of an imported model.
    pub id: Name,
    /// Whether it was trained elsewhere.
    pub imported: bool,
    /// A one-sentence description.
    pub does: String,
    /// Whether decisions use it now.
    pub decides: bool,
    /// The tags that it reads.
    pub reads: Vec<Name>,
    /// When the model was trained or imported.
    pub since: Option<Time>,
    /// The number of outcomes on which it was trained; null if unknown.
    pub learned_from: Option<u64>,
    /// The champion/challenger check; null if the model has none.
    pub gate: Option<ModelGate>,
    /// Calibration: predicted and observed acceptance by probability band. The scoring tier's card covers all
    /// offers; an offer's model covers its own.
    pub calibration: Vec<CalibrationAnswer>,
    /// The expected calibration error: the mean of those bands' distances, weighted by their outcomes.
    pub calibration_error: Option<f64>,
    /// The area under the ROC curve, on the later outcomes of `gate`: 0.5 is chance, 1 is perfect.
    pub auc: Option<f64>,
    /// For the incremental model: the area between its Qini curve and that of a random order, in the tenant's currency per customer.
    pub qini: Option<f64>,
    /// How much each tag that it reads matters, the largest first.
    #[serde(default)]
    pub importance: Vec<TagImportance>,
    /// The declared tags that it does not read, by reason.
    #[serde(default)]
    pub left_out: Vec<LeftOutTags>,
    /// When drift was last detected. Earlier examples count for less, and `gate` and `calibration` started over.
    pub changed_at: Option<Time>,
}

/// How much a tag matters to a model.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct TagImportance {
    /// The tag's id.
    pub tag: Name,
    /// Its share of the variance that all tags explain.
    pub share: f64,
}

/// Tags that a model does not read for the same reason.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct LeftOutTags {
    /// `private`, `learn_false`, `purposes`, `time`, `no_data` (too few customers have it, or all have the same value), or `not_selected`
    /// (it explained too little).
    pub reason: EnumStr,
    /// The number of tags.
    pub count: u64,
    /// Their ids, 1,000 at most. Private tags are not named.
    pub tags: Vec<Name>,
}

/// A champion/challenger check: a model against the tier below it, on outcomes from after its training.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ModelGate {
    /// The champion that it is compared with, in addition to the best single offer.
    pub against: EnumStr,
    /// The number of outcomes evaluated.
    pub judged: u64,
    /// The gain per outcome; above 0 is better. It is in log-likelihood, or for the central policy in units of the active KPI.
    pub gain: f64,
    /// Whether it passed.
    pub passed: bool,
    /// The unit of `gain` and `interval`.
    #[serde(default)]
    pub unit: String,
    /// The 95 % confidence interval of `gain`; null: too few outcomes.
    pub interval: Option<[f64; 2]>,
    /// `better` or `worse` if the interval excludes 0, else `undecided`.
    #[serde(default)]
    pub verdict: EnumStr,
    /// The comparison in a sentence.
    #[serde(default)]
    pub summary: String,
    /// The champion's AUC on the same outcomes.
    pub auc_against: Option<f64>,
}

/// Outcomes with a similar predicted probability.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct CalibrationAnswer {
    /// The number of outcomes in the band.
    pub outcomes: u64,
    /// The mean predicted probability.
    pub told: f64,
    /// The share that was accepted.
    pub seen: f64,
}

fn features_or_null<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<BTreeMap<String, String>>, D::Error> {
    #[derive(Deserialize)]
    #[serde(transparent)]
    struct MappedFeatures(#[serde(deserialize_with = "strict::typed_map")] BTreeMap<String, String>);
    Ok(Option::<MappedFeatures>::deserialize(deserializer)?.map(|features| features.0))
}
