//! The affinities of all offers as a sparse matrix, stored by row (offer to features) and as postings (feature to offers).
//!
//! A *feature* is a curve over a tag, a test of a tag or a purchase, and is shared between offers. It has one strength per customer, and
//! an offer's term is weight times strength. The rows here hold exact weights. Postings and [`super::rows`] hold quantised ones, so their
//! sums must allow for the rounding error.

use super::quantised::{BitSplit, PackedTerms};
use super::rows::{ROW_FEATURES, quantise, step_size};
use super::slots::TagSlots;
use crate::affinity::{PROBABILITY_MIN, Term, feature_strength, logit, tag_as_f64};
use crate::base::sort::SharedSort;
use crate::{Affinity, Name, RuleInputs, TagNumber, TagValue};
use std::collections::HashMap;
use std::ops::Range;

/// Twice the relative error of rounding to 24 bits, which covers the rounding of every step.
const F32_ROUNDING_ERROR: f64 = 1.2e-7;
/// Error bound for the reduced-precision logarithms of factors.
const SLACK_MIN: f64 = 3e-4;

/// All affinities of a playbook.
#[derive(Debug, Default)]
pub struct AffinityIndex {
    /// Indexed by feature number.
    pub features: Box<[Feature]>,
    /// Each feature's index in `distinct`. Many tags share a curve, so these two arrays stay in the cache where `features` would not.
    distinct_of: Box<[u32]>,
    /// One representative feature per distinct transform.
    distinct: Box<[Feature]>,
    /// The feature of each product whose purchase has a weight.
    products: HashMap<Name, u32>,
    /// By offer: where its terms start in `row_features` and `row_weights`. A last entry marks the end.
    row_starts: Box<[u32]>,
    row_features: Box<[u32]>,
    row_weights: Box<[f64]>,
    /// Per feature: the offers that use it, in playbook order.
    pub postings: PostingLists,
    /// By offer: the error bound of its quantised log-odds and logarithms.
    pub slack: Box<[f32]>,
}

/// Concatenated lists of indices with quantised weights.
#[derive(Debug, Default)]
pub struct PostingLists {
    /// The bit layout of the entries.
    pub split: BitSplit,
    starts: Box<[u32]>,
    steps: Box<[f32]>,
    words: Box<[u32]>,
}

impl PostingLists {
    /// Quantises concatenated lists, given their start offsets. Indices are below `count`.
    fn new(count: usize, starts: Vec<u32>, terms: &[(u32, f64)]) -> PostingLists {
        let split = BitSplit::for_count(count);
        let mut words = Vec::with_capacity(terms.len());
        let steps = starts.windows(2).map(|range| {
            let list = &terms[range[0] as usize..range[1] as usize];
            let step = split.step(list.iter().fold(0.0, |largest, (_, weight)| weight.abs().max(largest)));
            words.extend(list.iter().map(|(number, weight)| split.pack(*number, *weight, step)));
            step
        });
        let steps = steps.collect();
        PostingLists { split, starts: starts.into(), steps, words: words.into() }
    }

    #[inline]
    pub fn list(&self, ix: u32) -> PackedTerms<'_> {
        PackedTerms { words: &self.words[self.range(ix)], step: self.steps[ix as usize] }
    }

    /// Adds `strength` times each weight of a list to the sum at its index.
    #[inline]
    pub fn add_to(&self, ix: u32, strength: f32, sums: &mut [f32]) {
        let PackedTerms { words, step } = self.list(ix);
        let strength = strength * step;
        for word in words {
            sums[self.split.index(*word) as usize] += self.split.steps(*word) * strength;
        }
    }

    #[inline]
    fn range(&self, ix: u32) -> Range<usize> {
        self.starts[ix as usize] as usize..self.starts[ix as usize + 1] as usize
    }

    /// A weight after quantisation.
    fn quantised_weight(&self, ix: u32, position: usize) -> f64 {
        f64::from(self.split.steps(self.words[position])) * f64::from(self.steps[ix as usize])
    }
}

/// A transformed tag value, or a purchase, that offers assign a weight to.
#[derive(Clone, Debug, PartialEq)]
pub struct Feature {
    /// `None` for a purchase.
    pub tag: Option<TagNumber>,
    transform: FeatureTransform,
}

#[derive(Clone, Debug, PartialEq)]
enum FeatureTransform {
    Curve { center: f64, scale: f64, mean_logit: f64 },
    Odds { mean_logit: f64 },
    Equals(TagValue),
    AtLeast(f64),
    Bought(Name),
}

/// A hashable identity of a feature, with floats as bits.
#[derive(PartialEq, Eq, Hash)]
enum FeatureKey<'a> {
    Curve(TagNumber, [u64; 3]),
    Odds(TagNumber, u64),
    Number(TagNumber, u8, u64),
    Text(TagNumber, &'a str),
    Bought(&'a str),
}

impl Feature {
    fn from_affinity(affinity: &Affinity) -> Feature {
        let transform = match affinity {
            &Affinity::Number { center, scale, mean_logit, .. } => {
                FeatureTransform::Curve { center, scale, mean_logit }
            }
            &Affinity::Odds { mean_logit, .. } => FeatureTransform::Odds { mean_logit },
            Affinity::Equals { value, .. } => FeatureTransform::Equals(value.clone()),
            Affinity::AtLeast { threshold, .. } => FeatureTransform::AtLeast(*threshold),
            Affinity::Bought { product, .. } => FeatureTransform::Bought(Name::clone(product)),
        };
        Feature { tag: affinity.tag(), transform }
    }

    /// The feature's strength for a value of its tag; `None`: it adds nothing.
    #[inline]
    pub fn strength(&self, value: &TagValue) -> Option<f64> {
        // The value is usually in the CPU cache and the feature is not. The value's type implies the kind of feature, so
        // branching on it first lets the loads of successive features overlap.
        match (tag_as_f64(value), &self.transform) {
            (Some(_), FeatureTransform::Curve { center, scale, mean_logit }) => {
                feature_strength(value, *center, *scale, *mean_logit)
            }
            (Some(probability), FeatureTransform::Odds { mean_logit }) => {
                Some(logit(probability) - mean_logit)
            }
            (Some(number), FeatureTransform::AtLeast(threshold)) => (number >= *threshold).then_some(1.0),
            (_, FeatureTransform::Equals(expected)) => (value == expected).then_some(1.0),
            _ => None,
        }
    }

    /// The feature's strength for a customer.
    #[inline]
    pub fn strength_for(&self, inputs: &impl RuleInputs) -> Option<f64> {
        match &self.transform {
            FeatureTransform::Bought(product) => inputs.has_bought(product).then_some(1.0),
            _ => self.strength(inputs.tag(self.tag?)?),
        }
    }

    /// What explanations attribute its contribution to.
    #[inline]
    pub fn term(&self) -> Term<'_> {
        match (self.tag, &self.transform) {
            (Some(tag), _) => Term::Tag(tag),
            (None, FeatureTransform::Bought(product)) => Term::Purchase(product),
            (None, _) => unreachable!("only a purchase has no tag"),
        }
    }

    fn strength_max(&self) -> f64 {
        match &self.transform {
            FeatureTransform::Curve { mean_logit, .. } => 4.0 + mean_logit.abs(),
            FeatureTransform::Odds { mean_logit } => logit(1.0) + mean_logit.abs(),
            FeatureTransform::Equals(_) | FeatureTransform::AtLeast(_) | FeatureTransform::Bought(_) => 1.0,
        }
    }
}

impl<'a> FeatureKey<'a> {
    fn from_affinity(affinity: &'a Affinity) -> FeatureKey<'a> {
        match affinity {
            Affinity::Number { tag, center, scale, mean_logit, .. } => {
                FeatureKey::Curve(*tag, [center, scale, mean_logit].map(|number| number.to_bits()))
            }
            Affinity::Odds { tag, mean_logit, .. } => FeatureKey::Odds(*tag, mean_logit.to_bits()),
            Affinity::AtLeast { tag, threshold, .. } => FeatureKey::Number(*tag, 5, threshold.to_bits()),
            Affinity::Bought { product, .. } => FeatureKey::Bought(product),
            Affinity::Equals { tag, value, .. } => match value {
                TagValue::Int(int) => FeatureKey::Number(*tag, 0, *int as u64),
                TagValue::Number(number) => FeatureKey::Number(*tag, 1, number.to_bits()),
                TagValue::Bool(bool) => FeatureKey::Number(*tag, 2, u64::from(*bool)),
                TagValue::Enum(value) => FeatureKey::Number(*tag, 3, u64::from(*value)),
                TagValue::Time(at) => FeatureKey::Number(*tag, 4, at.ms() as u64),
                TagValue::Text(text) => FeatureKey::Text(*tag, text),
            },
        }
    }
}

impl AffinityIndex {
    /// Indexes the affinities of each offer, and registers each tag's features in `slots`.
    pub fn new(offers: &[Vec<Affinity>], slots: &mut TagSlots) -> AffinityIndex {
        let mut numbers: HashMap<FeatureKey<'_>, u32> = HashMap::new();
        let mut features: Vec<Feature> = Vec::new();
        let mut starts = Vec::with_capacity(offers.len() + 1);
        let mut terms = Vec::with_capacity(offers.iter().map(Vec::len).sum());
        starts.push(0);
        for affinities in offers {
            for affinity in affinities {
                let number = *numbers.entry(FeatureKey::from_affinity(affinity)).or_insert_with(|| {
                    features.push(Feature::from_affinity(affinity));
                    features.len() as u32 - 1
                });
                terms.push((number, affinity.weight()));
            }
            starts.push(terms.len() as u32);
        }
        drop(numbers);
        let features = renumber_by_tag(&features, &mut terms);

        let mut products = HashMap::new();
        for (feature, number) in features.iter().zip(0..) {
            match feature.term() {
                Term::Tag(tag) => slots.add_feature(tag, number),
                Term::Purchase(product) => drop(products.insert(product.into(), number)),
                Term::Named(_) => {}
            }
        }

        let (posting_starts, transposed) = transpose(&starts, &terms, features.len());
        let postings = PostingLists::new(offers.len(), posting_starts, &transposed);
        let slack = slack(&features, &starts, &postings, &terms);
        let (distinct_of, distinct) = distinct(&features);
        AffinityIndex {
            features: features.into(),
            distinct_of,
            distinct,
            products,
            row_starts: starts.into(),
            row_features: terms.iter().map(|(feature, _)| *feature).collect(),
            row_weights: terms.iter().map(|(_, weight)| *weight).collect(),
            postings,
            slack,
        }
    }

    /// For a caller that evaluates the features itself.
    pub fn without_slots(offers: &[Vec<Affinity>]) -> AffinityIndex {
        AffinityIndex::new(offers, &mut TagSlots::default())
    }

    /// [`Feature::strength`] of a feature by its number.
    #[inline]
    pub fn strength(&self, feature: u32, value: &TagValue) -> Option<f64> {
        self.distinct[*self.transform_number(feature) as usize].strength(value)
    }

    /// What [`AffinityIndex::strength`] reads first, for a caller that prefetches it.
    #[inline]
    pub fn transform_number(&self, feature: u32) -> &u32 {
        &self.distinct_of[feature as usize]
    }

    /// Whether any offer has a weight for a purchase.
    #[inline]
    pub fn reads_purchases(&self) -> bool {
        !self.products.is_empty()
    }

    /// The feature for the purchase of a product.
    #[inline]
    pub fn purchase_feature(&self, product: &str) -> Option<u32> {
        self.products.get(product).copied()
    }

    /// An offer's features with their exact weights, in declaration order.
    #[inline]
    pub fn exact_row(&self, offer: u32) -> impl Iterator<Item = (u32, f64)> {
        let (features, weights) = self.exact_columns(offer);
        features.iter().copied().zip(weights.iter().copied())
    }

    /// The features and the weights of [`AffinityIndex::exact_row`].
    #[inline]
    pub fn exact_columns(&self, offer: u32) -> (&[u32], &[f64]) {
        let range = self.row_starts[offer as usize] as usize..self.row_starts[offer as usize + 1] as usize;
        (&self.row_features[range.clone()], &self.row_weights[range])
    }

    /// Reconstructs an offer's declared affinities.
    pub fn offer_affinities(&self, offer: u32) -> impl Iterator<Item = Affinity> {
        self.exact_row(offer).map(|(feature, weight)| {
            let Feature { tag, transform } = self.features[feature as usize].clone();
            let tag = tag.unwrap_or(TagNumber(0));
            match transform {
                FeatureTransform::Curve { center, scale, mean_logit } => {
                    Affinity::Number { tag, weight, center, scale, mean_logit }
                }
                FeatureTransform::Odds { mean_logit } => Affinity::Odds { tag, weight, mean_logit },
                FeatureTransform::Equals(value) => Affinity::Equals { tag, weight, value },
                FeatureTransform::AtLeast(threshold) => Affinity::AtLeast { tag, weight, threshold },
                FeatureTransform::Bought(product) => Affinity::Bought { product, weight },
            }
        })
    }
}

/// Deduplicates features by transform. Returns each feature's index among the representatives, and the representatives.
fn distinct(features: &[Feature]) -> (Box<[u32]>, Box<[Feature]>) {
    let mut indices = HashMap::new();
    let mut distinct = Vec::new();
    let index_of = |feature: &Feature| {
        *indices.entry(format!("{:?}", feature.transform)).or_insert_with(|| {
            distinct.push(feature.clone());
            distinct.len() as u32 - 1
        })
    };
    (features.iter().map(index_of).collect(), distinct.into())
}

/// Renumbers features so that those of one tag are contiguous, and updates `terms`.
fn renumber_by_tag(features: &[Feature], terms: &mut [(u32, f64)]) -> Vec<Feature> {
    let mut order: Vec<u32> = (0..features.len() as u32).collect();
    order.shared_sort_by_key(|number| features[*number as usize].tag);
    let mut new_numbers = vec![0; features.len()];
    for (new, old) in order.iter().enumerate() {
        new_numbers[*old as usize] = new as u32;
    }
    terms.iter_mut().for_each(|(feature, _)| *feature = new_numbers[*feature as usize]);
    order.iter().map(|old| features[*old as usize].clone()).collect()
}

/// Transposes rows into postings. Returns each feature's start offset, and the entries.
fn transpose(row_starts: &[u32], terms: &[(u32, f64)], features: usize) -> (Vec<u32>, Vec<(u32, f64)>) {
    let mut starts = vec![0u32; features + 1];
    for (feature, _) in terms {
        starts[*feature as usize + 1] += 1;
    }
    for feature in 0..features {
        starts[feature + 1] += starts[feature];
    }
    let mut next = starts.clone();
    let mut postings = vec![(0, 0.0); terms.len()];
    for (offer, range) in row_starts.windows(2).enumerate() {
        for (feature, weight) in &terms[range[0] as usize..range[1] as usize] {
            let to = &mut next[*feature as usize];
            postings[*to as usize] = (offer as u32, *weight);
            *to += 1;
        }
    }
    (starts, postings)
}

/// By offer: the worst-case rounding error of its sum, by rows or postings, for any customer and any order of the additions.
fn slack(
    features: &[Feature],
    row_starts: &[u32],
    postings: &PostingLists,
    terms: &[(u32, f64)],
) -> Box<[f32]> {
    // A feature's postings are sorted by offer, so one cursor per feature finds each offer's entry.
    let mut next = postings.starts.to_vec();
    let offer_slack = |range: &[u32]| {
        let row = &terms[range[0] as usize..range[1] as usize];
        let step = step_size(row.iter().map(|(_, weight)| *weight));

        // An upper bound on the magnitude of any prior's log-odds, learned or not.
        let mut magnitude = logit(PROBABILITY_MIN).abs();
        let mut by_rows = 0.0;
        let mut by_postings = 0.0;
        for &(feature, weight) in row {
            let posting = &mut next[feature as usize];
            let in_postings = postings.quantised_weight(feature, *posting as usize);
            *posting += 1;
            let in_rows = if (feature as usize) < ROW_FEATURES {
                f64::from(quantise(weight, step)) * f64::from(step)
            } else {
                in_postings
            };

            let strength = features[feature as usize].strength_max();
            magnitude += weight.abs() * strength;
            by_rows += (weight - in_rows).abs() * strength;
            by_postings += (weight - in_postings).abs() * strength;
        }
        let rounding_error = (row.len() + 4) as f64 * F32_ROUNDING_ERROR * magnitude;
        (SLACK_MIN + rounding_error + f64::max(by_rows, by_postings)) as f32
    };
    row_starts.windows(2).map(offer_slack).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// Uses few distinct tags and numbers, so that offers share features or have nearly equal ones.
    fn affinity() -> impl Strategy<Value = Affinity> {
        let tag = 0..4u32;
        let weight = prop_oneof![Just(0.25), Just(-1.5), -3.0..3.0f64];
        let number = prop_oneof![Just(0.5), Just(2.0), Just(-0.0), Just(0.0)];
        let value = prop_oneof![
            (0..2i64).prop_map(TagValue::Int),
            (0..2u8).prop_map(|n| TagValue::Number(f64::from(n))),
            any::<bool>().prop_map(TagValue::Bool),
            (0..2u16).prop_map(TagValue::Enum),
            Just(TagValue::Text("red".into())),
            Just(TagValue::Text("blue".into())),
        ];
        (tag, weight, number, prop::option::of(value)).prop_map(|(tag, weight, center, value)| {
            let tag = TagNumber(tag);
            match value {
                Some(value) => Affinity::Equals { tag, weight, value },
                None => Affinity::Number { tag, weight, center, scale: 3.0, mean_logit: 0.5 },
            }
        })
    }

    fn debug_string(affinities: &[Affinity]) -> String {
        format!("{affinities:?}")
    }

    /// An offer's sum by rows and by postings, with quantised weights, and exactly.
    fn sums(offer: u32, row: &[(u32, f64)], postings: &PostingLists, strengths: &[f64]) -> [f64; 3] {
        let step = step_size(row.iter().map(|(_, weight)| *weight));
        let by_rows = row.iter().map(|(feature, weight)| {
            f64::from(quantise(*weight, step)) * f64::from(step) * strengths[*feature as usize]
        });
        let by_postings = (0..).zip(strengths).map(|(feature, strength)| {
            let PackedTerms { words, step } = postings.list(feature);
            let found = words.iter().filter(|word| postings.split.index(**word) == offer);
            found.map(|word| f64::from(postings.split.steps(*word)) * f64::from(step) * strength).sum::<f64>()
        });
        let exact = row.iter().map(|(feature, weight)| weight * strengths[*feature as usize]);
        [by_rows.sum(), by_postings.sum(), exact.sum()]
    }

    proptest! {
        /// Whether rows are the coarser form or postings, with 8-bit weights, rounding must not drop a top candidate.
        #[test]
        fn quantised_sums_stay_within_their_error_bound(
            offers in prop::collection::vec(prop::collection::vec((0..3u32, -1000.0..1000.0f64), 0..6), 1..20),
            shares in prop::collection::vec(-1.0..1.0f64, 3),
            offer_count in prop_oneof![Just(32usize), Just(1 << 24)],
        ) {
            let transform = FeatureTransform::Curve { center: 0.0, scale: 1.0, mean_logit: 0.5 };
            let features = [0, 1, 2].map(|tag| Feature { tag: Some(TagNumber(tag)), transform: transform.clone() });
            let strengths: Vec<f64> = shares.iter().map(|share| share * features[0].strength_max()).collect();
            let terms = offers.concat();
            let starts = offers.iter().scan(0, |end, terms| { *end += terms.len() as u32; Some(*end) });
            let starts: Vec<u32> = std::iter::once(0).chain(starts).collect();
            let (posting_starts, postings) = transpose(&starts, &terms, features.len());
            let postings = PostingLists::new(offer_count, posting_starts, &postings);
            let slack = slack(&features, &starts, &postings, &terms);
            for ((offer, slack), row) in (0..).zip(&slack).zip(&offers) {
                let [by_rows, by_postings, exact] = sums(offer, row, &postings, &strengths);
                prop_assert!((by_rows - exact).abs() <= f64::from(*slack), "{by_rows} for {exact}, slack {slack}");
                prop_assert!((by_postings - exact).abs() <= f64::from(*slack), "{by_postings} for {exact}, slack {slack}");
            }
        }

        /// The index holds the only copy of the affinities, so it must return them bit for bit and in order.
        #[test]
        fn offer_affinities_round_trip(
            offers in prop::collection::vec(prop::collection::vec(affinity(), 0..6), 0..20)
        ) {
            let mut slots = TagSlots::default();
            let index = AffinityIndex::new(&offers, &mut slots);
            let mut postings = vec![Vec::new(); index.features.len()];
            for (offer, affinities) in offers.iter().enumerate() {
                let offer = offer as u32;
                let found: Vec<Affinity> = index.offer_affinities(offer).collect();
                prop_assert_eq!(debug_string(&found), debug_string(affinities));
                for (feature, weight) in index.exact_row(offer) {
                    postings[feature as usize].push((offer, weight));
                }
            }
            for (feature, expected) in postings.iter().enumerate() {
                let PackedTerms { words, step } = index.postings.list(feature as u32);
                prop_assert_eq!(words.len(), expected.len());
                for (word, (offer, weight)) in words.iter().zip(expected) {
                    prop_assert_eq!(index.postings.split.index(*word), *offer);
                    prop_assert!((index.postings.split.steps(*word) * step - *weight as f32).abs() <= step);
                }
            }
            let mut descriptions: Vec<String> = index.features.iter().map(|feature| format!("{feature:?}")).collect();
            descriptions.sort();
            descriptions.dedup();
            prop_assert_eq!(descriptions.len(), index.features.len(), "features are deduplicated");
        }
    }
}
