//! Converts externally trained models into playbook files.
//!
//! Rejects a model whose predictions can't be reproduced exactly. The playbook compiler checks whether it may read its tags.

mod lightgbm;
mod xgboost;
mod features;
mod trees;
mod check;

pub use check::{CHECKED_ROWS_MAX, check};
pub(crate) use features::FeatureOverrides;

use playbook::{Playbook, Timestamp};
use serde_json::Value as Json;
use std::collections::BTreeSet;
use trees::{Encoding, Feature, Node, Translator};

/// Maximum features per model, and categories per feature.
const FEATURES_MAX: usize = 100_000;

/// Training settings that a model file does not record.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ReadOptions {
    /// XGBoost was trained on sparse data, where a zero is a missing value.
    pub zero_is_missing: bool,
    /// Whether XGBoost predicts with its best iteration. `None` follows the default of the interface that saved the file.
    pub best_iteration: Option<bool>,
}

/// A model as its file describes it.
#[derive(Debug)]
pub(crate) struct TrainedModel {
    library: Library,
    features: Vec<String>,
    categories: Categories,
    base: f64,
    sigmoid: Option<f64>,
    trees: Vec<Vec<Node>>,
    /// Assumptions made during the import, to report to the user.
    notes: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Library {
    LightGbm,
    XgBoost,
}

/// The category names in a model file. Each list is ordered by code.
#[derive(Debug)]
enum Categories {
    /// The file has no names, although the codes may stand for other values.
    Unknown,
    /// For each feature: empty if it has none, `None` if they can't be read.
    ByFeature(Vec<Option<Vec<String>>>),
    /// Lists in feature order that don't name their features, and the indices of the features that the model treats as categorical.
    Unassigned { lists: Vec<Vec<String>>, categorical: BTreeSet<usize> },
}

/// A model in terms of a playbook's tags.
#[derive(Debug)]
pub struct TranslatedModel {
    features: Vec<Feature>,
    inputs: Vec<String>,
    base: f64,
    sigmoid: Option<f64>,
    bits: u8,
    /// In playbook syntax.
    trees: Vec<String>,
    /// Assumptions made during the import, to report to the user.
    pub notes: Vec<String>,
}

/// The tag and offer that a model provides values for.
#[derive(Clone, Copy, Debug)]
pub struct ModelTarget<'a> {
    /// The tag that holds the model's output.
    pub tag: &'a str,
    /// The tag's description, if the generated file has to declare the tag.
    pub declared_as: Option<&'a str>,
    /// The offer whose propensity the model predicts.
    pub offer: Option<&'a str>,
}

impl TrainedModel {
    /// Reads LightGBM's text or XGBoost's JSON.
    pub fn read(text: &str, options: ReadOptions) -> Result<TrainedModel, String> {
        let mut model = match text.trim_start_matches('\u{feff}').trim_start() {
            text if text.starts_with('{') => xgboost::read(text, options)?,
            text if text.starts_with("tree") => lightgbm::read(text)?,
            _ => return Err("its format is unknown; use save_model of LightGBM or of XGBoost".to_owned()),
        };
        if model.library == Library::LightGbm
            && (options.zero_is_missing || options.best_iteration == Some(true))
        {
            model.notes.push("a LightGBM file already specifies zero handling and the trees to use; these options are for XGBoost".to_owned());
        }
        Ok(model)
    }

    /// Binds its features to the playbook's tags, and translates its trees.
    ///
    /// # Errors
    /// A feature matches no tag, an override matches no feature, or a tree is malformed or too large.
    pub fn translate(
        self,
        playbook: &Playbook,
        overrides: &FeatureOverrides,
    ) -> Result<TranslatedModel, String> {
        let features = features::bind(&self, playbook, overrides)?;
        let mut translator = Translator::new(&features, self.library == Library::LightGbm);
        let trees =
            self.trees.iter().map(|tree| translator.translate_tree(tree)).collect::<Result<_, _>>()?;
        let bits = if self.library == Library::LightGbm { 64 } else { 32 };
        let TrainedModel { base, sigmoid, notes, .. } = self;
        Ok(TranslatedModel { inputs: translator.inputs, features, base, sigmoid, bits, trees, notes })
    }
}

impl TranslatedModel {
    /// The input of each feature: `TAG` or `TAG=VALUE`.
    pub fn feature_inputs(&self) -> Vec<String> {
        let input = |feature: &Feature| match feature.encoding {
            Encoding::Categories(_) | Encoding::IsMissing(_) => feature.tag.clone(),
            _ => feature.input(),
        };
        self.features.iter().map(input).collect()
    }

    /// Renders the model as a playbook file.
    pub fn to_yaml(&self, target: ModelTarget<'_>, since: Timestamp) -> String {
        let tag = Json::from(target.tag);
        let mut lines = vec!["# Written by `rapport learning import`.".to_owned()];
        lines.extend(
            target
                .declared_as
                .map(|text| format!("tags: [{{id: {tag}, type: number, text: {}}}]", Json::from(text))),
        );
        lines.push(format!("models:\n  - id: {tag}\n    since: \"{since}\""));
        lines.extend(target.offer.map(|offer| format!("    for: {}", Json::from(offer))));
        lines.extend(self.sigmoid.map(|slope| format!("    sigmoid: {slope}")));
        lines.push(format!("    bits: {}\n    base: {}", self.bits, self.base));
        for (key, items) in [("inputs", &self.inputs), ("trees", &self.trees)] {
            lines.push(format!("    {key}:"));
            lines.extend(items.iter().map(|item| format!("      - {}", Json::from(&**item))));
        }
        lines.join("\n") + "\n"
    }
}

fn too_many_features() -> String {
    format!("it has more than {FEATURES_MAX} features; train it with fewer")
}
