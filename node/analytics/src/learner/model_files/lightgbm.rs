//! The text that LightGBM's `save_model` writes: a head and a block for each tree, in lines of `key=value`.

use super::{CATEGORIES, TrainedModel, write_tree};
use actors::playbook::models::TreePoint;
use std::str::FromStr;

pub fn read(text: &str) -> Result<TrainedModel, String> {
    let (text, _) = text.split_once("\nend of trees").ok_or("it is cut off; copy the whole file")?;
    let mut blocks = text.split("\nTree=");
    let head = blocks.next().unwrap_or_default();
    let sigmoid = match value(head, "objective") {
        "regression" | "regression_l1" | "huber" | "fair" | "quantile" | "mape" => None,
        "cross_entropy" => Some(1.0),
        other => {
            let slope = other.strip_prefix("binary sigmoid:").and_then(|slope| slope.parse().ok());
            Some(slope.ok_or_else(|| {
                format!("it has the objective {other:.60}; train it as binary or regression")
            })?)
        }
    };
    if head.lines().any(|line| line == "average_output") {
        return Err("it is a random forest; train it with boosting gbdt".to_owned());
    }
    let trees = blocks.map(tree).collect::<Result<_, _>>()?;
    Ok(TrainedModel { features: list(head, "feature_names"), base: 0.0, sigmoid, bits: 64, trees })
}

fn tree(block: &str) -> Result<String, String> {
    if value(block, "num_cat") != "0" {
        return Err(CATEGORIES.to_owned());
    }
    if value(block, "is_linear") == "1" {
        return Err("its leaves are linear; train it without linear_tree".to_owned());
    }
    let [leaves, thresholds] = ["leaf_value", "threshold"].map(|key| list::<f64>(block, key));
    let [inputs, kinds] = ["split_feature", "decision_type"].map(|key| list::<usize>(block, key));
    let [left, right] = ["left_child", "right_child"].map(|key| list::<i64>(block, key));
    // Leaves are numbered from -1 downwards.
    write_tree(if leaves.len() == 1 { -1 } else { 0 }, 2 * leaves.len(), |at| {
        let Ok(at) = usize::try_from(at) else {
            return Some((TreePoint::Leaf(*leaves.get(!at as usize)?), [0; 2]));
        };
        let (most, kind) = (*thresholds.get(at)?, kinds.get(at)?);
        // Two bits say what was missing in training: nothing, and a missing value is a zero; zeros; or what is no number.
        let missing = kind >> 2 & 3;
        let missing_left = if missing == 0 { 0.0 <= most } else { kind & 2 != 0 };
        let split =
            TreePoint::Split { input: *inputs.get(at)?, most, missing_left, zero_missing: missing == 1 };
        Some((split, [*left.get(at)?, *right.get(at)?]))
    })
}

fn value<'a>(block: &'a str, key: &str) -> &'a str {
    block.lines().find_map(|line| line.strip_prefix(key)?.strip_prefix('=')).unwrap_or_default().trim()
}

/// Up to the first that can't be read: whoever needs that one finds the tree damaged.
fn list<T: FromStr>(block: &str, key: &str) -> Vec<T> {
    value(block, key).split_whitespace().map_while(|word| word.parse().ok()).collect()
}
