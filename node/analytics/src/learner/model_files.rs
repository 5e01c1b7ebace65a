//! Converts externally trained models into playbook files.
//!
//! Rejects a model whose predictions can't be reproduced exactly. The playbook compiler checks whether it may read its tags.

mod lightgbm;
mod xgboost;
mod features;
mod trees;
mod check;

pub use check::{CHECKED_ROWS_MAX, check};
pub(crate) use features::GivenFeatures;

use playbook::{Playbook, Timestamp};
use serde_json::Value as Json;
use std::collections::BTreeSet;
use trees::{Encoding, Feature, Node, Translator};

/// Features of a model, and categories of a feature.
const FEATURES_MAX: usize = 100_000;

/// What a model's file does not show.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ReadOptions {
    /// XGBoost was trained on sparse data, where a zero is a missing value.
    pub zero_is_missing: bool,
    /// Whether XGBoost predicts with its best iteration; `None`: as the interface that saved the file does.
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
    /// What was assumed.
    notes: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Library {
    LightGbm,
    XgBoost,
}

/// What a file says about the names of categories, each list in the order of their codes.
#[derive(Debug)]
enum Categories {
    /// Nothing, although the codes may stand for other values.
    Unknown,
    /// For each feature: empty if it has none, `None` if they can't be read.
    ByFeature(Vec<Option<Vec<String>>>),
    /// A list for some features, in their order; and the places of the features that the model treats as categorical.
    Unplaced { lists: Vec<Vec<String>>, categorical: BTreeSet<usize> },
}

/// A model in terms of a playbook's tags.
#[derive(Debug)]
pub struct TranslatedModel {
    features: Vec<Feature>,
    inputs: Vec<String>,
    base: f64,
    sigmoid: Option<f64>,
    bits: u8,
    /// As a playbook writes them.
    trees: Vec<String>,
    /// What was assumed.
    pub notes: Vec<String>,
}

/// Where a model goes in a playbook.
#[derive(Clone, Copy, Debug)]
pub struct ModelPlace<'a> {
    /// The tag that has its answer.
    pub tag: &'a str,
    /// What that is in plain words, where the model's file has to declare it.
    pub declared_as: Option<&'a str>,
    /// The offer whose propensity it is.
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
            model.notes.push("a LightGBM file shows how zeros count and which trees predict; these options are for XGBoost".to_owned());
        }
        Ok(model)
    }

    /// Binds its features to the playbook's tags, and translates its trees.
    ///
    /// # Errors
    /// Features that are no tag, given ones that are no feature, and trees that are damaged or too large.
    pub fn translate(self, playbook: &Playbook, given: &GivenFeatures) -> Result<TranslatedModel, String> {
        let features = features::bind(&self, playbook, given)?;
        let mut translator = Translator::new(&features, self.library == Library::LightGbm);
        let trees = self.trees.iter().map(|tree| translator.tree(tree)).collect::<Result<_, _>>()?;
        let bits = if self.library == Library::LightGbm { 64 } else { 32 };
        let TrainedModel { base, sigmoid, notes, .. } = self;
        Ok(TranslatedModel { inputs: translator.inputs, features, base, sigmoid, bits, trees, notes })
    }
}

impl TranslatedModel {
    /// What each feature reads: `TAG` or `TAG=VALUE`.
    pub fn reads(&self) -> Vec<String> {
        let read = |feature: &Feature| match feature.encoding {
            Encoding::Categories(_) | Encoding::IsMissing(_) => feature.tag.clone(),
            _ => feature.input(),
        };
        self.features.iter().map(read).collect()
    }

    /// The file of the playbook.
    pub fn yaml(&self, place: ModelPlace<'_>, since: Timestamp) -> String {
        let tag = Json::from(place.tag);
        let mut lines = vec!["# Written by `rapport learning import`.".to_owned()];
        lines.extend(
            place
                .declared_as
                .map(|text| format!("tags: [{{id: {tag}, type: number, text: {}}}]", Json::from(text))),
        );
        lines.push(format!("models:\n  - id: {tag}\n    since: \"{since}\""));
        lines.extend(place.offer.map(|offer| format!("    for: {}", Json::from(offer))));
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
