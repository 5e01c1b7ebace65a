//! Trees as the libraries describe them, and their translation into the playbook's.
//!
//! A library splits on the number in a column. That number depends on how the tag was encoded ([`Encoding`]), so each split is translated
//! by determining where the library would send each tag value.

use playbook::models::{LEVELS_MAX, ModelTreeNode};
use std::collections::HashMap;

/// Maximum splits, leaves and listed categories across all trees. More would exceed the playbook size limit.
pub const NODES_MAX: usize = 1_000_000;
/// Maximum categories examined while translating splits.
const STEPS_MAX: usize = 100_000_000;

pub const DAMAGED: &str = "one of its trees is damaged; save the model again";

/// A node of a tree. The first is the root.
#[derive(Debug)]
pub enum Node {
    Leaf(f64),
    /// A split, with the indices of its left and right child.
    Split(Split, [u32; 2]),
}

#[derive(Debug)]
pub struct Split {
    pub feature: u32,
    pub test: Test,
    pub missing_left: bool,
    pub zero_missing: bool,
}

/// The condition for taking the left branch.
#[derive(Debug)]
pub enum Test {
    AtMost(f64),
    /// Sorted category codes.
    InSet(Box<[u32]>),
}

impl Split {
    fn goes_left(&self, code: u32) -> bool {
        match &self.test {
            _ if code == 0 && self.zero_missing => self.missing_left,
            Test::AtMost(threshold) => f64::from(code) <= *threshold,
            Test::InSet(codes) => codes.binary_search(&code).is_ok(),
        }
    }
}

/// How a column of the training data was made from a tag.
#[derive(Clone, Debug, PartialEq)]
pub enum Encoding {
    /// The tag's numeric value.
    Number,
    /// 1 where the tag has this value, else 0; also where it is missing, as pandas and scikit-learn encode it.
    OneHot(String),
    /// 1 for true and 0 for false.
    Boolean,
    /// 1 where the tag is missing, else 0. Holds an arbitrary valid value, which is used to test for the tag's presence.
    IsMissing(String),
    /// The index of the tag's value in this list. Any other value counts as missing.
    Categories(Vec<String>),
}

/// A model feature bound to a tag.
#[derive(Clone, Debug)]
pub struct Feature {
    pub name: String,
    pub tag: String,
    pub encoding: Encoding,
}

impl Feature {
    /// The feature's input in playbook syntax: `TAG` or `TAG=VALUE`.
    pub fn input(&self) -> String {
        match &self.encoding {
            Encoding::Number | Encoding::Boolean => self.tag.clone(),
            Encoding::OneHot(value) | Encoding::IsMissing(value) => format!("{}={value}", self.tag),
            Encoding::Categories(values) => {
                format!("{}={}", self.tag, values.first().map_or("", String::as_str))
            }
        }
    }
}

/// Translates the trees of one model.
pub struct Translator<'a> {
    features: &'a [Feature],
    /// Whether the default direction for a missing one-hot column was learned from data. In XGBoost it is arbitrary.
    has_learned_missing: bool,
    /// The input of each feature, then those of categories.
    pub inputs: Vec<String>,
    /// The index in `inputs` of each category, by feature and code.
    category_inputs: HashMap<(u32, u32), u32>,
    node_count: usize,
    total_depth: usize,
    steps: usize,
}

impl<'a> Translator<'a> {
    pub fn new(features: &'a [Feature], has_learned_missing: bool) -> Self {
        let inputs = features.iter().map(Feature::input).collect();
        Translator {
            features,
            has_learned_missing,
            inputs,
            category_inputs: HashMap::new(),
            node_count: 0,
            total_depth: 0,
            steps: 0,
        }
    }

    /// Translates a tree into playbook syntax.
    pub fn translate_tree(&mut self, nodes: &[Node]) -> Result<String, String> {
        let mut text = String::new();
        let mut stack = vec![(0, 1)];
        let mut visited = 0;
        let mut max_depth = 0;
        while let Some((index, depth)) = stack.pop() {
            visited += 1;
            let node = match nodes.get(index as usize).filter(|_| visited <= nodes.len()).ok_or(DAMAGED)? {
                Node::Leaf(value) if value.is_finite() => ModelTreeNode::Leaf(*value),
                Node::Leaf(_) => return Err(DAMAGED.to_owned()),
                Node::Split(split, [left, right]) => {
                    let (node, is_swapped) = self.translate_split(split)?;
                    stack.extend(
                        if is_swapped { [left, right] } else { [right, left] }
                            .map(|index| (*index, depth + 1)),
                    );
                    node
                }
            };
            max_depth = max_depth.max(depth);
            self.node_count += if let ModelTreeNode::AnyOf { inputs, .. } = &node { inputs.len() } else { 1 };
            if self.node_count > NODES_MAX || self.steps > STEPS_MAX {
                return Err(too_large());
            }
            if self.total_depth + max_depth > LEVELS_MAX {
                return Err(too_deep());
            }
            text += if text.is_empty() { "" } else { " " };
            text += &node.to_string();
        }
        self.total_depth += max_depth;
        Ok(text)
    }

    /// Returns the translated node, and whether its children are swapped.
    fn translate_split(&mut self, split: &Split) -> Result<(ModelTreeNode, bool), String> {
        let &Split { feature, missing_left, zero_missing, .. } = split;
        let input = feature as usize;
        let features = self.features;
        let binary = |zero_left: bool, one_left: bool, missing_left: bool| {
            let threshold = if zero_left == one_left { f64::INFINITY } else { 0.5 };
            let missing_left = missing_left == zero_left;
            (ModelTreeNode::Split { input, threshold, missing_left, zero_missing: false }, !zero_left)
        };
        let zero_left = split.goes_left(0);
        let one_left = split.goes_left(1);
        // The codes that lead to one side; all other values lead to the other.
        let (codes, are_left): (Vec<u32>, bool) =
            match (&features.get(input).ok_or(DAMAGED)?.encoding, &split.test) {
                (Encoding::Number, &Test::AtMost(threshold)) => {
                    return Ok((
                        ModelTreeNode::Split { input, threshold, missing_left, zero_missing },
                        false,
                    ));
                }
                (Encoding::OneHot(_), _) if !self.has_learned_missing => {
                    return Ok(binary(zero_left, one_left, zero_left));
                }
                (Encoding::OneHot(_) | Encoding::Boolean, _) => {
                    return Ok(binary(zero_left, one_left, missing_left));
                }
                (Encoding::IsMissing(_), _) => return Ok(binary(zero_left, zero_left, one_left)),
                (Encoding::Number, Test::InSet(codes)) => {
                    let zero = zero_left.then_some(0);
                    (zero.into_iter().chain(codes.iter().copied().filter(|code| *code > 0)).collect(), true)
                }
                (Encoding::Categories(values), _) => {
                    self.steps += values.len();
                    let codes =
                        (0..values.len() as u32).filter(|code| split.goes_left(*code) != missing_left);
                    (codes.collect(), !missing_left)
                }
            };
        if codes.is_empty() {
            return Ok(binary(!are_left, !are_left, missing_left));
        }
        let inputs = codes.into_iter().map(|code| self.category_input(feature, code)).collect();
        Ok((ModelTreeNode::AnyOf { inputs, missing_left: missing_left == are_left }, !are_left))
    }

    fn category_input(&mut self, feature: u32, code: u32) -> u32 {
        let Feature { tag, encoding, .. } = &self.features[feature as usize];
        let value = match encoding {
            Encoding::Categories(_) if code == 0 => return feature,
            Encoding::Categories(values) => &values[code as usize],
            _ => &code.to_string(),
        };
        *self.category_inputs.entry((feature, code)).or_insert_with(|| {
            self.inputs.push(format!("{tag}={value}"));
            self.inputs.len() as u32 - 1
        })
    }
}

pub fn too_large() -> String {
    format!(
        "its trees have more than {NODES_MAX} splits, leaves and categories; train fewer or smaller trees"
    )
}

pub fn too_deep() -> String {
    format!("the depths of its trees add up to more than {LEVELS_MAX}; train fewer or shallower trees")
}
