//! Parses the text format of LightGBM's `save_model`: a header and a block for each tree, in lines of `key=value`.

use super::trees::{DAMAGED, NODES_MAX, Node, Split, Test, too_deep, too_large};
use super::{Categories, FEATURES_MAX, Library, TrainedModel, too_many_features};
use playbook::models::LEVELS_MAX;
use serde_json::Value as Json;
use std::str::FromStr;

/// Maximum length of the line that lists the categories of all columns.
const CATEGORIES_BYTES_MAX: usize = 2 << 20;

pub fn read(text: &str) -> Result<TrainedModel, String> {
    let (text, tail) = text.split_once("\nend of trees").ok_or("it is truncated; copy the whole file")?;
    let mut blocks = text.split("\nTree=");
    let header = blocks.next().unwrap_or_default();
    let sigmoid = match value(header, "objective") {
        "regression" | "regression_l1" | "huber" | "fair" | "quantile" | "mape" => None,
        "cross_entropy" => Some(1.0),
        other => {
            let slope = other.strip_prefix("binary sigmoid:").and_then(|slope| slope.parse().ok());
            Some(slope.ok_or_else(|| {
                format!("it has the objective {other:.60}; train it as binary or regression")
            })?)
        }
    };
    if header.lines().any(|line| line == "average_output") {
        return Err("it is a random forest; train it with boosting gbdt".to_owned());
    }
    if value(header, "feature_names").split_whitespace().count() > FEATURES_MAX {
        return Err(too_many_features());
    }
    if blocks.clone().count() > LEVELS_MAX {
        return Err(too_deep());
    }
    let mut budget = NODES_MAX;
    Ok(TrainedModel {
        library: Library::LightGbm,
        features: list(header, "feature_names"),
        categories: categories(header, tail)?,
        base: 0.0,
        sigmoid,
        trees: blocks.map(|block| parse_tree(block, &mut budget)).collect::<Result<_, _>>()?,
        notes: Vec::new(),
    })
}

/// The Python package appends the categories of pandas' columns, without saying which columns they are.
fn categories(header: &str, tail: &str) -> Result<Categories, String> {
    let line = tail.lines().find_map(|line| line.strip_prefix("pandas_categorical:")).unwrap_or("null");
    if line.len() > CATEGORIES_BYTES_MAX {
        return Err(format!(
            "its categories take more than {CATEGORIES_BYTES_MAX} bytes; group the rare ones"
        ));
    }
    let lists: Option<Vec<Vec<Json>>> = serde_json::from_str(line)
        .map_err(|_| "its line pandas_categorical is damaged; save the model again")?;
    let name = |value: Json| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let lists = lists.into_iter().flatten().map(|values| values.into_iter().map(name).collect()).collect();
    // A numeric feature has a range in brackets. A constant feature has `none`, so the parameters are checked too.
    let infos = value(header, "feature_infos").split_whitespace().take(FEATURES_MAX).enumerate();
    let by_values =
        infos.filter(|(_, info)| !info.starts_with('[') && *info != "none").map(|(index, _)| index);
    let categorical_parameter = tail
        .lines()
        .find_map(|line| line.trim_end().strip_prefix("[categorical_feature: ")?.strip_suffix(']'));
    let by_parameter = categorical_parameter
        .unwrap_or_default()
        .split(',')
        .take(FEATURES_MAX)
        .filter_map(|index| index.parse::<usize>().ok());
    Ok(Categories::Unassigned { lists, categorical: by_values.chain(by_parameter).collect() })
}

/// Parses a tree into its splits, followed by its leaves. `budget` is the model's remaining allowance of nodes and categories.
fn parse_tree(block: &str, budget: &mut usize) -> Result<Vec<Node>, String> {
    if value(block, "is_linear") == "1" {
        return Err("its leaves are linear; train it without linear_tree".to_owned());
    }
    let [leaves, thresholds] = ["leaf_value", "threshold"].map(|key| list::<f64>(block, key));
    let [features, kinds, bounds, bits] =
        ["split_feature", "decision_type", "cat_boundaries", "cat_threshold"]
            .map(|key| list::<u32>(block, key));
    let [left, right] = ["left_child", "right_child"].map(|key| list::<i32>(block, key));
    let splits = leaves.len().checked_sub(1).ok_or(DAMAGED)?;
    let mut consume =
        |count: usize| budget.checked_sub(count).map(|remaining| *budget = remaining).ok_or_else(too_large);
    consume(splits + leaves.len())?;
    if [thresholds.len(), features.len(), kinds.len(), left.len(), right.len()]
        .iter()
        .any(|count| *count != splits)
    {
        return Err(DAMAGED.to_owned());
    }
    // Leaves are numbered from -1 downwards.
    let node_index = |child: i32| u32::try_from(child).unwrap_or_else(|_| splits as u32 + !child as u32);
    let mut nodes = Vec::with_capacity(splits + leaves.len());
    for index in 0..splits {
        let feature = features[index];
        let threshold = thresholds[index];
        let kind = kinds[index];
        let split = if kind & 1 == 1 {
            // The threshold is the index of a bitset. Values outside the set, including missing ones, go right.
            let range = bounds.get(threshold as usize..).and_then(|bounds| bounds.first_chunk::<2>());
            let words = range.and_then(|[from, to]| bits.get(*from as usize..*to as usize)).ok_or(DAMAGED)?;
            consume(words.iter().map(|word| word.count_ones().max(1) as usize).sum())?;
            let codes = (0..32 * words.len() as u32)
                .filter(|code| words[*code as usize / 32] >> (code % 32) & 1 == 1);
            Split { feature, test: Test::InSet(codes.collect()), missing_left: false, zero_missing: false }
        } else {
            // Two bits hold the missing type: none (missing values count as zero), zero, or NaN.
            let missing = kind >> 2 & 3;
            let missing_left = if missing == 0 { 0.0 <= threshold } else { kind & 2 != 0 };
            Split { feature, test: Test::AtMost(threshold), missing_left, zero_missing: missing == 1 }
        };
        nodes.push(Node::Split(split, [node_index(left[index]), node_index(right[index])]));
    }
    nodes.extend(leaves.into_iter().map(Node::Leaf));
    Ok(nodes)
}

fn value<'a>(block: &'a str, key: &str) -> &'a str {
    block.lines().find_map(|line| line.strip_prefix(key)?.strip_prefix('=')).unwrap_or_default().trim()
}

/// Stops at the first unparsable item. A caller that needs it reports a damaged tree.
fn list<T: FromStr>(block: &str, key: &str) -> Vec<T> {
    value(block, key).split_whitespace().take(NODES_MAX).map_while(|token| token.parse().ok()).collect()
}
