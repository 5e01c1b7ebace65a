//! Trees as the libraries describe them, and their translation into the playbook's.
//!
//! A library splits on the number in a column. What that number is for a customer depends on how the column was made from a tag
//! ([`Encoding`]), so each split is translated by asking where the library would send each value.

use playbook::models::{LEVELS_MAX, ModelTreeNode};
use std::collections::HashMap;

/// Splits, leaves and listed categories of all trees: with more the model's file exceeds what a playbook may hold.
pub const POINTS_MAX: usize = 1_000_000;
/// Categories that are looked at while splits are translated.
const STEPS_MAX: usize = 100_000_000;

pub const DAMAGED: &str = "one of its trees is damaged; save the model again";

/// A node of a tree. The first is the root.
#[derive(Debug)]
pub enum Node {
    Leaf(f64),
    /// With the places of its left and right child.
    Split(Split, [u32; 2]),
}

#[derive(Debug)]
pub struct Split {
    pub feature: u32,
    pub test: Test,
    pub missing_left: bool,
    pub zero_missing: bool,
}

/// Which numbers lead left.
#[derive(Debug)]
pub enum Test {
    AtMost(f64),
    /// Codes of categories, sorted.
    Among(Box<[u32]>),
}

impl Split {
    fn leads_left(&self, code: u32) -> bool {
        match &self.test {
            _ if code == 0 && self.zero_missing => self.missing_left,
            Test::AtMost(most) => f64::from(code) <= *most,
            Test::Among(codes) => codes.binary_search(&code).is_ok(),
        }
    }
}

/// How a column of the training data was made from a tag.
#[derive(Clone, Debug, PartialEq)]
pub enum Encoding {
    /// The tag's number.
    Number,
    /// 1 where the tag has this value, else 0; also where it is missing, as pandas and scikit-learn encode it.
    OneHot(String),
    /// 1 for true and 0 for false.
    Truth,
    /// 1 where the tag is missing, else 0. With any value that the tag can have.
    IsMissing(String),
    /// The place of the tag's value among these. Another value counts as missing.
    Categories(Vec<String>),
}

/// What a feature reads.
#[derive(Clone, Debug)]
pub struct Feature {
    pub name: String,
    pub tag: String,
    pub encoding: Encoding,
}

impl Feature {
    /// The playbook's input for it: `TAG` or `TAG=VALUE`.
    pub fn input(&self) -> String {
        match &self.encoding {
            Encoding::Number | Encoding::Truth => self.tag.clone(),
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
    /// Whether the file's direction for a missing one-hot column was learned from data. XGBoost makes one up.
    knows_missing: bool,
    /// The input of each feature, then those of categories.
    pub inputs: Vec<String>,
    /// The places of the latter, by feature and code.
    places: HashMap<(u32, u32), u32>,
    points: usize,
    levels: usize,
    steps: usize,
}

impl<'a> Translator<'a> {
    pub fn new(features: &'a [Feature], knows_missing: bool) -> Self {
        let inputs = features.iter().map(Feature::input).collect();
        Translator { features, knows_missing, inputs, places: HashMap::new(), points: 0, levels: 0, steps: 0 }
    }

    /// A tree as a playbook writes it.
    pub fn tree(&mut self, nodes: &[Node]) -> Result<String, String> {
        let (mut text, mut next, mut visited, mut deepest) = (String::new(), vec![(0, 1)], 0, 0);
        while let Some((at, depth)) = next.pop() {
            visited += 1;
            let point = match nodes.get(at as usize).filter(|_| visited <= nodes.len()).ok_or(DAMAGED)? {
                Node::Leaf(value) if value.is_finite() => ModelTreeNode::Leaf(*value),
                Node::Leaf(_) => return Err(DAMAGED.to_owned()),
                Node::Split(split, [left, right]) => {
                    let (point, is_swapped) = self.split(split)?;
                    next.extend(
                        if is_swapped { [left, right] } else { [right, left] }.map(|at| (*at, depth + 1)),
                    );
                    point
                }
            };
            deepest = deepest.max(depth);
            self.points += if let ModelTreeNode::AnyOf { inputs, .. } = &point { inputs.len() } else { 1 };
            if self.points > POINTS_MAX || self.steps > STEPS_MAX {
                return Err(too_large());
            }
            if self.levels + deepest > LEVELS_MAX {
                return Err(too_deep());
            }
            text += if text.is_empty() { "" } else { " " };
            text += &point.to_string();
        }
        self.levels += deepest;
        Ok(text)
    }

    /// The point, and whether its left side is the split's right one.
    fn split(&mut self, split: &Split) -> Result<(ModelTreeNode, bool), String> {
        let &Split { feature, missing_left, zero_missing, .. } = split;
        let (input, features) = (feature as usize, self.features);
        let binary = |zero_left: bool, one_left: bool, missing_left: bool| {
            let most = if zero_left == one_left { f64::INFINITY } else { 0.5 };
            let missing_left = missing_left == zero_left;
            (ModelTreeNode::Split { input, threshold: most, missing_left, zero_missing: false }, !zero_left)
        };
        let (zero_left, one_left) = (split.leads_left(0), split.leads_left(1));
        // The codes that lead to one side; all other values lead to the other.
        let (codes, are_left): (Vec<u32>, bool) =
            match (&features.get(input).ok_or(DAMAGED)?.encoding, &split.test) {
                (Encoding::Number, &Test::AtMost(most)) => {
                    return Ok((
                        ModelTreeNode::Split { input, threshold: most, missing_left, zero_missing },
                        false,
                    ));
                }
                (Encoding::OneHot(_), _) if !self.knows_missing => {
                    return Ok(binary(zero_left, one_left, zero_left));
                }
                (Encoding::OneHot(_) | Encoding::Truth, _) => {
                    return Ok(binary(zero_left, one_left, missing_left));
                }
                (Encoding::IsMissing(_), _) => return Ok(binary(zero_left, zero_left, one_left)),
                (Encoding::Number, Test::Among(codes)) => {
                    let zero = Some(0).filter(|_| zero_left);
                    (zero.into_iter().chain(codes.iter().copied().filter(|code| *code > 0)).collect(), true)
                }
                (Encoding::Categories(values), _) => {
                    self.steps += values.len();
                    let codes =
                        (0..values.len() as u32).filter(|code| split.leads_left(*code) != missing_left);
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
        *self.places.entry((feature, code)).or_insert_with(|| {
            self.inputs.push(format!("{tag}={value}"));
            self.inputs.len() as u32 - 1
        })
    }
}

pub fn too_large() -> String {
    format!(
        "its trees have more than {POINTS_MAX} splits, leaves and categories; train fewer or smaller trees"
    )
}

pub fn too_deep() -> String {
    format!("the depths of its trees add up to more than {LEVELS_MAX}; train fewer or shallower trees")
}
