//! Imported gradient-boosted trees. Each model's score is exposed as a tag.
//!
//! Models are part of the playbook, so they are approved, published, rolled back and replayed with it. They use the training
//! library's floating-point precision and reproduce its predictions. The node converts that library's files to this form.

use crate::affinity::tag_as_f64;
use crate::base::timestamp::Timestamp;
use crate::base::value::Name;
use crate::dictionary::to_exact_int;
use crate::{Dictionary, Tag, TagKind, TagNumber, TagValue};
use smallvec::SmallVec;
use std::fmt;

/// For splits that treat zero as missing, smaller magnitudes count as zero.
const ZERO_MAX: f64 = 1e-35_f32 as f64;

/// The limit on the total [depth](ModelTree::depth) of all trees of all models, including leaves, since every turn evaluates them.
pub const LEVELS_MAX: usize = 50_000;
/// Testing this many categories costs about as much as one level.
const CATEGORIES_PER_LEVEL: usize = 32;

#[derive(Debug)]
pub struct ImportedModel {
    /// The tag that holds the score.
    pub tag: TagNumber,
    /// The offer whose propensity the score is, if any.
    pub offer: Option<Name>,
    /// When the model was imported.
    pub since: Option<Timestamp>,
    /// The features, by index.
    pub inputs: Vec<ModelInput>,
    pub base: f64,
    /// Scales the sum to log-odds; `None`: the sum is the score.
    pub sigmoid: Option<f64>,
    /// Whether the model computes in `f32`.
    pub uses_f32: bool,
    pub trees: Vec<ModelTree>,
}

/// A numeric feature derived from a tag.
#[derive(Debug)]
pub struct ModelInput {
    pub tag: TagNumber,
    /// One-hot encodes this value. If `None`, the tag's numeric value is used.
    pub equals: Option<TagValue>,
}

/// A tree's nodes in preorder, each with the index of its right child.
#[derive(Debug)]
pub struct ModelTree(Vec<(ModelTreeNode, usize)>);

/// A tree node. Written `0.25`, `3<=78.5:l` or `3|4|7=1:r`.
#[derive(Clone, Debug, PartialEq)]
pub enum ModelTreeNode {
    /// The value added to the model's sum.
    Leaf(f64),
    /// A numeric split.
    Split {
        /// The index of the input to test.
        input: usize,
        /// Values up to this threshold go left.
        threshold: f64,
        /// Where a missing input leads: `l` or `r`.
        missing_left: bool,
        /// Whether zero counts as missing: `z`.
        zero_missing: bool,
    },
    /// A categorical split: leads left if any of these inputs is 1. They are values of one tag.
    AnyOf {
        /// Never empty.
        inputs: Box<[u32]>,
        /// Where a missing tag leads: `l` or `r`.
        missing_left: bool,
    },
}

impl ModelInput {
    /// The input `TAG` or `TAG=VALUE`; `None` if it cannot be made numeric.
    pub fn new(tag: &Tag, value: Option<&str>, dictionary: &Dictionary) -> Option<ModelInput> {
        let equals = match (tag.kind, value) {
            (TagKind::Int | TagKind::Number, None) => None,
            (TagKind::Bool, value) => {
                Some(TagValue::Bool(value.unwrap_or("true").to_lowercase().parse().ok()?))
            }
            (TagKind::Enum, Some(value)) => {
                Some(TagValue::Enum(dictionary.enum_value_ignoring_case(tag.number, value)?))
            }
            (TagKind::Text, Some(value)) => Some(TagValue::Text(value.into())),
            (TagKind::Int, Some(value)) => {
                Some(TagValue::Int(value.parse().ok().or_else(|| to_exact_int(value.parse().ok()?))?))
            }
            (TagKind::Number, Some(value)) => Some(TagValue::Number(value.parse().ok()?)),
            _ => return None,
        };
        Some(ModelInput { tag: tag.number, equals })
    }

    /// The feature for this value of its tag.
    pub fn read(&self, value: &TagValue) -> Option<f64> {
        self.equals.as_ref().map_or_else(|| tag_as_f64(value), |expected| Some(f64::from(value == expected)))
    }
}

impl ImportedModel {
    /// The score; `None` if all inputs are missing.
    pub fn predict<'a>(&self, tag: impl Fn(TagNumber) -> Option<&'a TagValue>) -> Option<f64> {
        let to_precision = |number: f64| if self.uses_f32 { f64::from(number as f32) } else { number };
        let read = |input: &ModelInput| input.read(tag(input.tag)?).map(to_precision);
        let inputs: SmallVec<Option<f64>, 32> = self.inputs.iter().map(read).collect();
        inputs.iter().flatten().next()?;
        let sum = self.trees.iter().fold(self.base, |sum, tree| to_precision(sum + tree.value(&inputs)));
        let score = match self.sigmoid {
            None => sum,
            Some(slope) if self.uses_f32 => f64::from(1.0 / (1.0 + (-(slope * sum) as f32).exp())),
            Some(slope) => 1.0 / (1.0 + (-slope * sum).exp()),
        };
        score.is_finite().then_some(score)
    }
}

impl ModelTree {
    /// Parses whitespace-separated nodes. `inputs` is the model's feature count.
    pub fn parse(text: &str, inputs: usize) -> Result<ModelTree, String> {
        let mut nodes: Vec<(ModelTreeNode, usize)> = Vec::new();
        let mut without_right: Vec<usize> = Vec::new();
        for token in text.split_whitespace() {
            if let Some((ModelTreeNode::Leaf(_), _)) = nodes.last() {
                let split = without_right.pop().ok_or("it continues after its last leaf")?;
                nodes[split].1 = nodes.len();
            }
            let node = ModelTreeNode::parse(token)
                .ok_or_else(|| format!("{token:.40} is neither a leaf nor a split"))?;
            let last_input = match &node {
                ModelTreeNode::Split { input, .. } => Some(*input),
                ModelTreeNode::AnyOf { inputs, .. } => inputs.iter().max().map(|input| *input as usize),
                ModelTreeNode::Leaf(_) => None,
            };
            match last_input {
                Some(input) if input >= inputs => return Err(format!("there is no input {input}")),
                Some(_) => without_right.push(nodes.len()),
                None => {}
            }
            nodes.push((node, 0));
        }
        if without_right.is_empty() && !nodes.is_empty() {
            Ok(ModelTree(nodes))
        } else {
            Err("it lacks a leaf".to_owned())
        }
    }

    /// The number of splits on the longest path to a leaf. A split with many categories counts as several.
    pub fn depth(&self) -> usize {
        let mut depths = vec![0; self.0.len()];
        for (ix, (node, right)) in self.0.iter().enumerate().filter(|(_, (_, right))| *right > 0) {
            let categories = if let ModelTreeNode::AnyOf { inputs, .. } = node { inputs.len() } else { 0 };
            let child_depth = depths[ix] + 1 + categories / CATEGORIES_PER_LEVEL;
            (depths[ix + 1], depths[*right]) = (child_depth, child_depth);
        }
        depths.into_iter().max().unwrap_or_default()
    }

    pub(crate) fn value(&self, inputs: &[Option<f64>]) -> f64 {
        let mut ix = 0;
        loop {
            match self.0[ix] {
                (ModelTreeNode::Leaf(value), _) => return value,
                (ModelTreeNode::Split { input, threshold, missing_left, zero_missing }, right) => {
                    let present = inputs[input].filter(|number| !zero_missing || number.abs() > ZERO_MAX);
                    ix = if present.map_or(missing_left, |number| number <= threshold) {
                        ix + 1
                    } else {
                        right
                    };
                }
                (ModelTreeNode::AnyOf { inputs: ref categories, missing_left }, right) => {
                    let is_left =
                        |input: &u32| inputs[*input as usize].map_or(missing_left, |flag| flag == 1.0);
                    ix = if categories.iter().any(is_left) { ix + 1 } else { right };
                }
            }
        }
    }
}

impl ModelTreeNode {
    fn parse(token: &str) -> Option<ModelTreeNode> {
        let Some((input, rest)) = token.split_once("<=") else {
            if let Some((inputs, side @ ("l" | "r"))) = token.split_once("=1:") {
                let inputs = inputs.split('|').map(|input| input.parse().ok()).collect::<Option<_>>()?;
                return Some(ModelTreeNode::AnyOf { inputs, missing_left: side == "l" });
            }
            return token.parse().ok().filter(|value: &f64| value.is_finite()).map(ModelTreeNode::Leaf);
        };
        let (threshold, missing) =
            rest.split_once(':').filter(|(_, side)| ["l", "r", "lz", "rz"].contains(side))?;
        Some(ModelTreeNode::Split {
            input: input.parse().ok()?,
            threshold: threshold.parse().ok().filter(|threshold: &f64| !threshold.is_nan())?,
            missing_left: missing.starts_with('l'),
            zero_missing: missing.ends_with('z'),
        })
    }
}

impl fmt::Display for ModelTreeNode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            ModelTreeNode::Leaf(value) => write!(f, "{value:?}"),
            ModelTreeNode::Split { input, threshold, missing_left, zero_missing } => {
                let side = if missing_left { "l" } else { "r" };
                let zero = if zero_missing { "z" } else { "" };
                write!(f, "{input}<={threshold:?}:{side}{zero}")
            }
            ModelTreeNode::AnyOf { ref inputs, missing_left } => {
                let inputs: Vec<String> = inputs.iter().map(u32::to_string).collect();
                write!(f, "{}=1:{}", inputs.join("|"), if missing_left { "l" } else { "r" })
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tree_routes_present_missing_and_zero_inputs() {
        let tree = ModelTree::parse("0<=5:l 1<=2:rz 10 20 30", 2).unwrap();
        let check = |inputs: [Option<f64>; 2], expected: f64| assert_eq!(tree.value(&inputs), expected);
        check([Some(5.0), Some(2.0)], 10.0);
        check([None, Some(0.0)], 20.0);
        check([Some(0.0), None], 20.0);
        check([Some(5.1), None], 30.0);
        assert_eq!(tree.depth(), 2);
    }

    #[test]
    fn malformed_trees_are_rejected() {
        let check = |text: &str, expected: &str| assert_eq!(ModelTree::parse(text, 1).unwrap_err(), expected);
        check("", "it lacks a leaf");
        check("0<=1:l 1", "it lacks a leaf");
        check("1 2", "it continues after its last leaf");
        check("1<=1:l 1 2", "there is no input 1");
        check("0|3=1:l 1 2", "there is no input 3");
        check("NaN", "NaN is neither a leaf nor a split");
    }
}
