//! The candidates for feature selection: every tag, and the channel, with its values sorted into bins.

use super::{Linear, Row};
use crate::binary_features::{
    BinaryFeature, FeatureInputs, TagTest, active_features_of, common_values, min_support, observed_values,
    quantile_thresholds,
};
use playbook::affinity::{logit, tag_as_f64};
use playbook::base::sort::SharedSort;
use playbook::{TagNumber, TagValue};
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// Rows times tags at most, a byte each. Beyond that, the tags that the fewest customers have are left out.
const CELLS_MAX: usize = 100_000_000;
/// Bins of a tag at most. Of more values, the most common get one of their own.
pub(super) const BINS_MAX: usize = 64;
/// A text that fewer customers have might identify them.
const TEXT_CUSTOMERS_MIN: usize = 20;
/// The bin of a missing tag.
const MISSING: usize = 0;
/// The bin of the lowest numbers, or of rare values. The bin of each test follows.
const FIRST: usize = 1;

/// A tag, or the channel.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Feature {
    /// `None`: the channel.
    pub tag: Option<TagNumber>,
    /// Ascending thresholds, or values.
    tests: Vec<BinaryFeature>,
    /// By row: its bin.
    pub bins: Vec<u8>,
    /// By bin: how many rows it has.
    counts: Vec<f64>,
    /// By bin: the normal score of its rank. Empty unless the tag is a number with three bins or more.
    pub trend: Vec<f64>,
    /// Ranges of bins that may differ from all others.
    pub splits: Vec<(usize, usize)>,
}

/// The features that vary among the rows: the channel first, then by tag.
pub(super) fn features_of(rows: &[Row<'_>]) -> Vec<Feature> {
    let mut features = candidates(rows, &|_| false);
    assign_bins(&mut features.iter_mut().collect::<Vec<_>>(), rows, 1.0);
    features.retain(|feature| feature.used_bins() > 1);
    features
}

/// The channel and each common tag, with bins that suit these rows.
pub(super) fn candidates(rows: &[Row<'_>], is_skipped: &dyn Fn(TagNumber) -> bool) -> Vec<Feature> {
    let known: Vec<FeatureInputs<'_>> = rows.iter().map(|row| row.inputs).collect();
    let mut seen = observed_values(&known);
    let count_min = min_support(seen.customers);
    seen.values.retain(|(tag, values)| values.len() >= count_min && !is_skipped(*tag));
    seen.values.shared_sort_by_key(|(_, values)| Reverse(values.len()));
    seen.values.truncate(CELLS_MAX / rows.len());
    seen.values.shared_sort_by_key(|(tag, _)| *tag);
    let most_common = |mut counted: Vec<(usize, BinaryFeature)>| -> Vec<BinaryFeature> {
        counted.retain(|(count, _)| *count >= count_min);
        counted.shared_sort_by_key(|(count, _)| Reverse(*count));
        counted.into_iter().take(BINS_MAX - FIRST - 1).map(|(_, test)| test).collect()
    };
    let mut features = vec![Feature::new(None, most_common(seen.channels))];
    for (tag, values) in seen.values {
        let numbers: Vec<f64> = values.iter().filter_map(|value| tag_as_f64(value)).collect();
        let tests = if numbers.is_empty() {
            let is = |(count, value)| (count, BinaryFeature::Tag(tag, TagTest::Is(value)));
            most_common(common_values(&values).into_iter().map(is).collect())
        } else {
            quantile_thresholds(numbers)
                .into_iter()
                .map(|(_, step)| BinaryFeature::Tag(tag, TagTest::AtLeast(step)))
                .collect()
        };
        features.push(Feature::new(Some(tag), tests));
    }
    features
}

/// Sorts the rows into the bins. Their counts are added to the share `kept` of the earlier counts.
pub(super) fn assign_bins(features: &mut [&mut Feature], rows: &[Row<'_>], kept: f64) {
    features.iter_mut().for_each(|feature| feature.bins = vec![0; rows.len()]);
    for (row, (channel, tags)) in rows.iter().map(|row| row.inputs).enumerate() {
        let is_it =
            |test: &BinaryFeature| matches!(test, BinaryFeature::Channel(name) if Some(name) == channel);
        let place = features[0].tests.iter().position(is_it);
        features[0].bins[row] = place.map_or(MISSING, |place| FIRST + 1 + place) as u8;
        let mut rest = features[1..].iter_mut().peekable();
        for (tag, value) in tags {
            while rest.next_if(|feature| feature.tag < Some(*tag)).is_some() {}
            if let Some(feature) = rest.next_if(|feature| feature.tag == Some(*tag)) {
                feature.bins[row] = feature.bin_of(value) as u8;
            }
        }
    }
    features.iter_mut().for_each(|feature| feature.describe_bins(kept));
}

/// Whether sums may keep a feature: it has no text, or one that enough of these customers share.
pub(crate) fn is_anonymous(feature: &BinaryFeature, rows: &[Row<'_>]) -> bool {
    let mut customers = BTreeSet::new();
    let mut matching = rows
        .iter()
        .filter(|row| !active_features_of(std::slice::from_ref(feature), "", row.inputs.1).is_empty());
    !matches!(feature, BinaryFeature::Tag(_, TagTest::Is(TagValue::Text(_))))
        || matching.any(|row| customers.insert(row.customer) && customers.len() >= TEXT_CUSTOMERS_MIN)
}

impl Feature {
    fn new(tag: Option<TagNumber>, tests: Vec<BinaryFeature>) -> Feature {
        Feature { tag, tests, bins: Vec::new(), counts: Vec::new(), trend: Vec::new(), splits: Vec::new() }
    }

    pub fn drop_rare_text(&mut self, rows: &[Row<'_>]) {
        self.tests.retain(|test| is_anonymous(test, rows));
    }

    /// Gives the new values of a categorical feature a bin, while there is room.
    pub fn add_values(&mut self, newer: Feature) {
        for test in newer.tests {
            if !self.is_number() && self.size() < BINS_MAX && !self.tests.contains(&test) {
                self.tests.push(test);
            }
        }
    }

    /// Whether it is a number whose values are spread over its bins.
    pub fn is_settled(&self) -> bool {
        self.is_number() && self.crowded_bin().is_none()
    }

    /// Whether most values of a number are in one bin, and most of the newer thresholds would divide that.
    pub fn is_outdated_by(&self, newer: &Feature) -> bool {
        let divides = |test: &&BinaryFeature| match test {
            BinaryFeature::Tag(_, TagTest::AtLeast(threshold)) => {
                Some(self.bin_of(&TagValue::Number(*threshold))) == self.crowded_bin()
                    && !self.tests.contains(test)
            }
            _ => false,
        };
        2 * newer.tests.iter().filter(divides).count() > newer.tests.len()
    }

    fn crowded_bin(&self) -> Option<usize> {
        let known: f64 = self.counts[FIRST..].iter().sum();
        (FIRST..self.counts.len()).find(|bin| self.counts[*bin] > known / 2.0)
    }

    /// How many bins it has.
    pub fn size(&self) -> usize {
        FIRST + 1 + self.tests.len()
    }

    /// How many of them have rows.
    pub fn used_bins(&self) -> usize {
        self.counts.iter().filter(|count| **count > 0.0).count()
    }

    /// The binary features that encode the bins in a stored model.
    pub fn features(&self) -> impl Iterator<Item = BinaryFeature> + '_ {
        self.tag
            .map(|tag| BinaryFeature::Tag(tag, TagTest::Known))
            .into_iter()
            .chain(self.tests.iter().cloned())
    }

    /// Appends an effect, given by bin, as weights of [`Feature::features`]. A bin that no row had gets the average, which is zero.
    pub fn append_weights(&self, effect: &[f64], to: &mut Linear) {
        let value = |bin: usize| effect.get(bin).filter(|_| self.counts[bin] > 0.0).copied().unwrap_or(0.0);
        let rare = if self.tag.is_some() { FIRST } else { MISSING };
        to.intercept += value(MISSING);
        to.weights.extend(self.tag.map(|_| value(FIRST) - value(MISSING)));
        let below = |bin: usize| if self.is_number() { bin - 1 } else { rare };
        to.weights.extend((FIRST + 1..self.size()).map(|bin| value(bin) - value(below(bin))));
    }

    /// Merges neighbouring bins of a number that has a trend, which halves its features.
    pub fn coarsen(&mut self) {
        self.tests = self.tests.iter().skip(1).step_by(2).cloned().collect();
        self.bins.iter_mut().for_each(|bin| *bin = bin.div_ceil(2));
        self.describe_bins(0.0);
    }

    fn is_number(&self) -> bool {
        matches!(self.tests.first(), Some(BinaryFeature::Tag(_, TagTest::AtLeast(_))))
    }

    fn bin_of(&self, value: &TagValue) -> usize {
        let holds = |test: &BinaryFeature| matches!(test, BinaryFeature::Tag(_, test) if test.matches(value));
        match tag_as_f64(value) {
            // Counting has no branches to mispredict, unlike a binary search.
            Some(number) => {
                let threshold = |test: &BinaryFeature| match test {
                    BinaryFeature::Tag(_, TagTest::AtLeast(threshold)) => *threshold,
                    _ => f64::NAN,
                };
                FIRST + self.tests.iter().map(|test| usize::from(number >= threshold(test))).sum::<usize>()
            }
            None => self.tests.iter().position(holds).map_or(FIRST, |place| FIRST + 1 + place),
        }
    }

    fn describe_bins(&mut self, kept: f64) {
        let size = self.size();
        self.counts.resize(size, 0.0);
        self.counts.iter_mut().for_each(|count| *count *= kept);
        self.bins.iter().for_each(|bin| self.counts[usize::from(*bin)] += 1.0);
        let used = (0..size).filter(|bin| self.counts[*bin] > 0.0);
        let end = |bin: usize| if self.is_number() && bin > MISSING { size } else { bin + 1 };
        // The lowest bin of a number, and the first of only two, would repeat another split.
        let repeated = usize::from(self.is_number() || self.used_bins() == 2);
        self.splits = used.skip(repeated).map(|bin| (bin, end(bin))).collect();
        self.trend.clear();
        if self.is_number() && self.tests.len() > 1 {
            let (known, mut below) = (self.counts[FIRST..].iter().sum::<f64>(), 0.0);
            self.trend.push(0.0);
            for count in &self.counts[FIRST..] {
                self.trend.push(logit((below + count / 2.0 + 0.5) / (known + 1.0)) / 1.6);
                below += count;
            }
        }
    }
}
