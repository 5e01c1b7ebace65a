//! The JSON that XGBoost's `save_model` writes. Its numbers have 32 bits.

use super::{CATEGORIES, TrainedModel, write_tree};
use actors::playbook::models::TreePoint;
use serde::Deserialize;
use serde_json::Value as Json;

/// Features without names that a file may claim.
const FEATURES_MAX: usize = 100_000;

#[derive(Deserialize)]
struct SavedTree {
    left_children: Vec<i64>,
    right_children: Vec<i64>,
    split_indices: Vec<usize>,
    /// Of a leaf: its value.
    split_conditions: Vec<f32>,
    default_left: Vec<Json>,
    #[serde(default)]
    split_type: Vec<u8>,
}

pub fn read(text: &str) -> Result<TrainedModel, String> {
    let unknown =
        |what: &dyn std::fmt::Display| format!("{what}; use save_model of XGBoost's booster gbtree");
    let file: Json = serde_json::from_str(text).map_err(|error| unknown(&error))?;
    let learner = &file["learner"];
    let trees = Vec::<SavedTree>::deserialize(&learner["gradient_booster"]["model"]["trees"]);
    let trees = trees.map_err(|_| unknown(&"its trees can't be read"))?;
    let is_logistic = match learner["objective"]["name"].as_str().unwrap_or_default() {
        "binary:logistic" | "reg:logistic" => true,
        "reg:squarederror" | "reg:absoluteerror" | "reg:pseudohubererror" => false,
        other => {
            return Err(format!(
                "it has the objective {other:.60}; train it as binary:logistic or reg:squarederror"
            ));
        }
    };
    let number = |key: &str| {
        learner["learner_model_param"][key].as_str()?.trim_matches(['[', ']']).parse::<f32>().ok()
    };
    let base = number("base_score").filter(|_| number("num_target").is_none_or(|targets| targets <= 1.0));
    let base = base.ok_or("it does not answer with one number; train a model for each target")?;
    let named = Vec::<String>::deserialize(&learner["feature_names"]).ok().filter(|names| !names.is_empty());
    let count = (number("num_feature").unwrap_or_default() as usize).min(FEATURES_MAX);
    Ok(TrainedModel {
        features: named.unwrap_or_else(|| (0..count).map(|place| format!("f{place}")).collect()),
        base: f64::from(if is_logistic { -(1.0 / base - 1.0).ln() } else { base }),
        sigmoid: is_logistic.then_some(1.0),
        bits: 32,
        trees: trees.iter().map(tree).collect::<Result<_, _>>()?,
    })
}

fn tree(saved: &SavedTree) -> Result<String, String> {
    if saved.split_type.iter().any(|kind| *kind != 0) {
        return Err(CATEGORIES.to_owned());
    }
    write_tree(0, saved.left_children.len(), |at| {
        let at = usize::try_from(at).ok()?;
        let below = [*saved.left_children.get(at)?, *saved.right_children.get(at)?];
        let (number, left) = (*saved.split_conditions.get(at)?, saved.default_left.get(at)?);
        let split = TreePoint::Split {
            input: *saved.split_indices.get(at)?,
            // It goes left below the number, not up to it.
            most: f64::from(number.next_down()),
            missing_left: *left == 1 || *left == true,
            zero_missing: false,
        };
        Some((if below[0] == -1 { TreePoint::Leaf(f64::from(number)) } else { split }, below))
    })
}
