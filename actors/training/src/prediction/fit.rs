//! Fits the trees of a prediction, and translates them into a playbook's.
//!
//! A rate has logistic loss. An amount has Tweedie loss with the power 1.5, which suits many zeros and a long tail.

use super::quality::amount_cap;
use super::{Example, Tags, rounded};
use crate::boosting::{Residual, TreeParams, grow};
use learning::binary_features::{
    BinaryFeature, TagTest, active_features_of, derive_binned_features, value_of,
};
use learning::boosting::{FEATURE_SET_MAX, FeatureSet, Tree};
use playbook::affinity::logit;
use playbook::base::sort::SharedSort;
use playbook::experiments::Measure;
use playbook::models::{ModelInput, ModelTree, ModelTreeNode};
use playbook::predictions::{DECILES, Target, TrainedModel, to_score};
use playbook::{Name, Playbook, TagKind, TagNumber, TagValue, Timestamp};
use std::collections::BTreeMap;
use xxhash_rust::xxh3::xxh3_64;

const TREES: usize = 100;
/// Shallow trees suit few customers and smooth effects, and deep ones suit habits. The held-out period chooses.
/// `child_weight_min` is in examples of average curvature here, or a rare outcome would allow no split.
pub const SHAPES: [TreeParams; 3] = [
    TreeParams { depth: 1, learning_rate: 0.08, ridge: 2.0, child_weight_min: 60.0, gain_min: 0.0 },
    TreeParams { depth: 2, learning_rate: 0.08, ridge: 2.0, child_weight_min: 60.0, gain_min: 0.0 },
    TreeParams { depth: 4, learning_rate: 0.08, ridge: 2.0, child_weight_min: 30.0, gain_min: 2.0 },
];
/// More inputs than this would each have too few thresholds.
const INPUTS_MAX: usize = 16;
const BINS_MAX: usize = 48;
/// Each tree is grown on half of the examples (Friedman 2002), and on this many at most.
const TREE_EXAMPLES_MAX: usize = 25_000;
/// The examples from which thresholds and importance are estimated.
const ESTIMATE_EXAMPLES: usize = 4_096;

/// A model, with its inputs and trees as a playbook writes them.
#[derive(Debug)]
pub struct Trees {
    pub model: TrainedModel,
    pub input_texts: Vec<String>,
    pub tree_texts: Vec<String>,
}

struct Boosted {
    features: Vec<BinaryFeature>,
    base: f64,
    trees: Vec<Tree>,
    /// The largest first.
    importance: Vec<(TagNumber, f64)>,
}

/// The inputs that matter most in a fit with few thresholds, sorted.
pub fn screen(examples: &[&Example], inputs: &[TagNumber], measure: Measure) -> Vec<TagNumber> {
    let boosted = (inputs.len() > INPUTS_MAX).then(|| boost(examples, inputs, SHAPES[2], measure));
    let Some(Some(Boosted { importance, .. })) = boosted else { return inputs.to_vec() };

    let mut chosen = Vec::from_iter(importance.into_iter().map(|(tag, _)| tag).take(INPUTS_MAX));
    chosen.sort_unstable();
    chosen
}

/// `None` if no input varies.
pub fn fit(
    examples: &[&Example],
    inputs: &[TagNumber],
    shape: TreeParams,
    target: &Target,
    playbook: &Playbook,
) -> Option<Trees> {
    let boosted = boost(examples, inputs, shape, target.measure)?;
    let mut translator = Translator { features: &boosted.features, playbook, inputs: Vec::new() };
    let tree_texts = Vec::from_iter(boosted.trees.iter().map(|tree| translator.subtree(tree, 0)));
    let input_texts = Vec::from_iter(translator.inputs.iter().map(|input| input_text(input, playbook)));

    let trees =
        tree_texts.iter().map(|text| ModelTree::parse(text, input_texts.len()).expect("a whole tree"));
    let named =
        |(tag, share): &(TagNumber, f64)| (Name::clone(&playbook.tags[tag].id), (share * 1e3).round() / 1e3);
    let model = TrainedModel {
        target: target.clone(),
        until: Timestamp::MIN,
        fingerprint: TrainedModel::fingerprint_of(input_texts.iter().chain(&tree_texts).map(String::as_str)),
        trees: trees.collect(),
        inputs: translator.inputs,
        typical: Vec::new(),
        base: rounded(boosted.base, 6),
        cuts: Vec::new(),
        importance: boosted.importance.iter().map(named).collect(),
        check: None,
    };
    Some(Trees { model, input_texts, tree_texts })
}

impl Trees {
    /// Sets the cuts between the deciles and the typical inputs.
    pub(super) fn describe(&mut self, customers: &[&Tags]) {
        let model = &mut self.model;
        let sorted = |value: &dyn Fn(&Tags) -> Option<f64>| {
            let mut values = Vec::from_iter(customers.iter().filter_map(|tags| value(tags)));
            values.sort_unstable_by(f64::total_cmp);
            values
        };
        let quantile =
            |values: &[f64], tenths| values.get(values.len() * tenths / DECILES).copied().unwrap_or(0.0);

        let scores = sorted(&|tags| model.score(|tag| value_of(tags, tag)));
        // Rounding must not move the customers at a cut into the lower decile.
        let cut = |tenths| rounded(quantile(&scores, tenths) * (1.0 - 1e-7), 9);
        let median = |input: &ModelInput| {
            quantile(&sorted(&|tags| input.read(value_of(tags, input.tag)?)), DECILES / 2)
        };
        model.typical = model.inputs.iter().map(|input| rounded(median(input), 4)).collect();
        model.cuts = (1..DECILES).map(cut).collect();
    }
}

fn boost(
    examples: &[&Example],
    inputs: &[TagNumber],
    shape: TreeParams,
    measure: Measure,
) -> Option<Boosted> {
    let mut examples = Vec::from_iter(examples.iter().copied().enumerate());
    examples.shared_sort_by_key(|(ix, _)| xxh3_64(&(*ix as u64).to_le_bytes()));
    let examples = Vec::from_iter(examples.into_iter().map(|(_, example)| example));

    let features = features(&examples, inputs);
    if features.is_empty() {
        return None;
    }
    let row = |example: &&Example| active_features_of(&features, "", &example.tags).into_iter().collect();
    let rows: Vec<FeatureSet> = examples.iter().map(row).collect();

    // Amounts are fitted in units of their mean, so that one shape suits every currency.
    let mut labels = Vec::from_iter(examples.iter().map(|example| example.label));
    let cap = amount_cap(&labels);
    let mean = labels.iter().map(|label| label.min(cap)).sum::<f64>() / labels.len() as f64;
    let (start, base) = match measure {
        Measure::Rate => (logit(mean), logit(mean)),
        Measure::Amount => {
            labels.iter_mut().for_each(|label| *label = label.min(cap) / mean);
            (0.0, mean.ln())
        }
    };

    let mut sums = vec![start; rows.len()];
    let mut trees = Vec::new();
    let size = (rows.len() / 2).min(TREE_EXAMPLES_MAX);
    let child_examples = shape.child_weight_min.min(size as f64 / 5.0);
    let curvature = residual(measure, to_score(measure, start), start).curvature;
    let shape = TreeParams { child_weight_min: (child_examples * curvature).max(1.0), ..shape };
    for ix in 0..TREES {
        // Multiples of the golden ratio spread the windows evenly.
        let first = ((ix as f64 * 0.618_034).fract() * rows.len() as f64) as usize;
        let window = || (first..first + size).map(|row| row % rows.len());
        let sample = Vec::from_iter(window().map(|row| rows[row]));
        let residuals = Vec::from_iter(window().map(|row| residual(measure, labels[row], sums[row])));

        let tree = grow(&sample, &residuals, features.len(), shape);
        rows.iter().zip(&mut sums).for_each(|(row, sum)| *sum += tree.predict(row));
        trees.push(tree);
    }

    let importance = importance(&rows[..rows.len().min(ESTIMATE_EXAMPLES)], &trees, &features);
    Some(Boosted { features, base, trees, importance })
}

fn features(examples: &[&Example], inputs: &[TagNumber]) -> Vec<BinaryFeature> {
    let of_inputs = |example: &&Example| {
        Vec::from_iter(example.tags.iter().filter(|(tag, _)| inputs.binary_search(tag).is_ok()).cloned())
    };
    let sample = Vec::from_iter(examples.iter().take(ESTIMATE_EXAMPLES).map(of_inputs));
    let customers = Vec::from_iter(sample.iter().map(|tags| (None, &tags[..])));
    let bins = (FEATURE_SET_MAX / inputs.len().max(1)).clamp(2, BINS_MAX);
    let mut features = derive_binned_features(&customers, FEATURE_SET_MAX, bins);

    // A playbook's trees can test whether a category is known only through one of its values.
    let has_other_test = |features: &[BinaryFeature], tag| {
        features
            .iter()
            .any(|feature| matches!(feature, BinaryFeature::Tag(other, TagTest::Is(_)) if *other == tag))
    };
    let is_number = |tag| {
        let mut values = sample.iter().filter_map(|tags| value_of(tags, tag));
        matches!(values.next(), Some(TagValue::Int(_) | TagValue::Number(_)))
    };
    let all = features.clone();
    features.retain(|feature| match *feature {
        BinaryFeature::Tag(tag, TagTest::Known) => is_number(tag) || has_other_test(&all, tag),
        _ => true,
    });
    features
}

fn residual(measure: Measure, label: f64, sum: f64) -> Residual {
    let score = to_score(measure, sum);
    match measure {
        Measure::Rate => Residual { slope: label - score, curvature: score * (1.0 - score) },
        Measure::Amount => Residual {
            slope: (label - score) / score.sqrt(),
            curvature: (label + score) / (2.0 * score.sqrt()),
        },
    }
}

/// Each tag's share of the mean absolute contribution to a score.
fn importance(rows: &[FeatureSet], trees: &[Tree], features: &[BinaryFeature]) -> Vec<(TagNumber, f64)> {
    let mut totals: BTreeMap<TagNumber, f64> = BTreeMap::new();
    let mut by_feature = vec![0.0; features.len()];
    for row in rows {
        by_feature.fill(0.0);
        for tree in trees {
            tree.contributions(row, |feature, contribution| by_feature[usize::from(feature)] += contribution);
        }

        let mut contributions = by_feature.iter();
        for of_tag in features.chunk_by(|a, b| a.tag() == b.tag()) {
            let sum: f64 = contributions.by_ref().take(of_tag.len()).sum();
            if let Some(tag) = of_tag[0].tag() {
                *totals.entry(tag).or_default() += sum.abs();
            }
        }
    }

    let total = totals.values().sum::<f64>().max(f64::MIN_POSITIVE);
    let mut shares = Vec::from_iter(totals.into_iter().map(|(tag, sum)| (tag, sum / total)));
    shares.shared_sort_by(|a, b| b.1.total_cmp(&a.1));
    shares
}

struct Translator<'a> {
    features: &'a [BinaryFeature],
    playbook: &'a Playbook,
    /// Those that a split has used so far.
    inputs: Vec<ModelInput>,
}

impl Translator<'_> {
    /// Customers without the feature go left in both forms.
    fn subtree(&mut self, tree: &Tree, ix: u16) -> String {
        let node = tree.0[usize::from(ix)];
        let (BinaryFeature::Tag(tag, test), 1..) = (&self.features[usize::from(node.feature)], node.left)
        else {
            return ModelTreeNode::Leaf(rounded(node.value.into(), 4)).to_string();
        };

        let is_int = self.playbook.tags[tag].kind == TagKind::Int;
        let (equals, threshold) = match test {
            TagTest::Known => (self.any_category(*tag), f64::NEG_INFINITY),
            TagTest::Is(value) => (Some(value.clone()), 0.5),
            TagTest::AtLeast(min) => (None, if is_int { min - 0.5 } else { just_below(*min) }),
        };
        let known = self.inputs.iter().position(|input| input.tag == *tag && input.equals == equals);
        let input = known.unwrap_or_else(|| {
            self.inputs.push(ModelInput { tag: *tag, equals });
            self.inputs.len() - 1
        });

        let split = ModelTreeNode::Split { input, threshold, missing_left: true, zero_missing: false };
        format!("{split} {} {}", self.subtree(tree, node.left), self.subtree(tree, node.left + 1))
    }

    fn any_category(&self, tag: TagNumber) -> Option<TagValue> {
        self.features.iter().find_map(|feature| match feature {
            BinaryFeature::Tag(other, TagTest::Is(value)) if *other == tag => Some(value.clone()),
            _ => None,
        })
    }
}

/// A short number that is less, by a few millionths of it.
fn just_below(number: f64) -> f64 {
    rounded(number - number.abs().max(1e-9) * 2e-6, 7)
}

fn input_text(input: &ModelInput, playbook: &Playbook) -> String {
    let id = &playbook.tags[&input.tag].id;
    match &input.equals {
        Some(TagValue::Bool(flag)) => format!("{id}={flag}"),
        Some(TagValue::Text(text)) => format!("{id}={text}"),
        Some(TagValue::Enum(value)) => {
            format!("{id}={}", playbook.dictionary.enum_text(input.tag, *value).map_or("", |text| text))
        }
        _ => id.to_string(),
    }
}
