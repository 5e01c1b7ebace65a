//! The candidates for feature selection: every tag, and the channel, with its values sorted into bins.

use super::{Linear, Row};
use learning::binary_features::{
    BinaryFeature, CUSTOMERS_MIN, FeatureInputs, TagTest, active_features_of, common_values, min_support,
    observed_values, quantile_thresholds,
};
use playbook::affinity::{logit, tag_as_f64};
use playbook::base::sort::SharedSort;
use playbook::{TagNumber, TagValue};
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// Maximum rows times tags, at a byte each. Beyond that, the rarest tags are dropped.
const CELLS_MAX: usize = 100_000_000;
/// Maximum bins per tag. With more values, only the most common get their own bin.
pub(super) const BINS_MAX: usize = 64;
/// The bin of a missing tag.
const MISSING_BIN: usize = 0;
/// The bin of the lowest numbers, or of rare values. The bin of each test follows.
const FIRST_BIN: usize = 1;

/// A tag, or the channel.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Feature {
    /// `None` for the channel.
    pub tag: Option<TagNumber>,
    /// Ascending thresholds, or values.
    tests: Vec<BinaryFeature>,
    /// The bin of each row.
    pub bins: Vec<u8>,
    /// The number of rows in each bin.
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
    let inputs: Vec<FeatureInputs<'_>> = rows.iter().map(|row| row.inputs).collect();
    let mut observed = observed_values(&inputs);
    let count_min = min_support(observed.customers);
    observed.values.retain(|(tag, values)| values.len() >= count_min && !is_skipped(*tag));
    observed.values.shared_sort_by_key(|(_, values)| Reverse(values.len()));
    observed.values.truncate(CELLS_MAX / rows.len());
    observed.values.shared_sort_by_key(|(tag, _)| *tag);
    let most_common = |mut counted: Vec<(usize, BinaryFeature)>| -> Vec<BinaryFeature> {
        counted.retain(|(count, _)| *count >= count_min);
        counted.shared_sort_by_key(|(count, _)| Reverse(*count));
        counted.into_iter().take(BINS_MAX - FIRST_BIN - 1).map(|(_, test)| test).collect()
    };
    let mut features = vec![Feature::new(None, most_common(observed.channels))];
    for (tag, values) in observed.values {
        if !is_anonymous(&BinaryFeature::Tag(tag, TagTest::Known), rows) {
            continue;
        }

        let numbers: Vec<f64> = values.iter().filter_map(|value| tag_as_f64(value)).collect();
        let mut tests = if numbers.is_empty() {
            let equality_test = |(count, value)| (count, BinaryFeature::Tag(tag, TagTest::Is(value)));
            most_common(common_values(&values).into_iter().map(equality_test).collect())
        } else {
            quantile_thresholds(numbers)
                .into_iter()
                .map(|(_, threshold)| BinaryFeature::Tag(tag, TagTest::AtLeast(threshold)))
                .collect()
        };
        tests.retain(|test| is_anonymous(test, rows));
        features.push(Feature::new(Some(tag), tests));
    }
    features
}

/// Assigns the rows to bins. Earlier counts are multiplied by `decay` before the new ones are added.
pub(super) fn assign_bins(features: &mut [&mut Feature], rows: &[Row<'_>], decay: f64) {
    features.iter_mut().for_each(|feature| feature.bins = vec![0; rows.len()]);
    for (row, (channel, tags)) in rows.iter().map(|row| row.inputs).enumerate() {
        let is_row_channel =
            |test: &BinaryFeature| matches!(test, BinaryFeature::Channel(name) if Some(name) == channel);
        let index = features[0].tests.iter().position(is_row_channel);
        features[0].bins[row] = index.map_or(MISSING_BIN, |index| FIRST_BIN + 1 + index) as u8;
        let mut rest = features[1..].iter_mut().peekable();
        for (tag, value) in tags {
            while rest.next_if(|feature| feature.tag < Some(*tag)).is_some() {}
            if let Some(feature) = rest.next_if(|feature| feature.tag == Some(*tag)) {
                feature.bins[row] = feature.bin_of(value) as u8;
            }
        }
    }
    features.iter_mut().for_each(|feature| feature.update_bin_stats(decay));
}

/// Whether a feature can be stored without identifying anybody: at least [`CUSTOMERS_MIN`] of these customers have it.
pub(crate) fn is_anonymous(feature: &BinaryFeature, rows: &[Row<'_>]) -> bool {
    let mut customers = BTreeSet::new();
    let mut matching = rows
        .iter()
        .filter(|row| !active_features_of(std::slice::from_ref(feature), "", row.inputs.1).is_empty());
    feature.tag().is_none()
        || matching.any(|row| customers.insert(row.customer) && customers.len() >= CUSTOMERS_MIN)
}

impl Feature {
    fn new(tag: Option<TagNumber>, tests: Vec<BinaryFeature>) -> Feature {
        Feature { tag, tests, bins: Vec::new(), counts: Vec::new(), trend: Vec::new(), splits: Vec::new() }
    }

    /// Gives the new values of a categorical feature a bin, while there is room.
    pub fn add_values(&mut self, newer: Feature) {
        for test in newer.tests {
            if !self.is_number() && self.bin_count() < BINS_MAX && !self.tests.contains(&test) {
                self.tests.push(test);
            }
        }
    }

    /// Whether the feature is numeric and no bin holds most of its values.
    pub fn is_well_binned(&self) -> bool {
        self.is_number() && self.majority_bin().is_none()
    }

    /// Whether the bins need rebuilding: one bin holds most values, and most of `newer`'s thresholds fall inside it.
    pub fn is_outdated_by(&self, newer: &Feature) -> bool {
        let divides = |test: &&BinaryFeature| match test {
            BinaryFeature::Tag(_, TagTest::AtLeast(threshold)) => {
                Some(self.bin_of(&TagValue::Number(*threshold))) == self.majority_bin()
                    && !self.tests.contains(test)
            }
            _ => false,
        };
        2 * newer.tests.iter().filter(divides).count() > newer.tests.len()
    }

    fn majority_bin(&self) -> Option<usize> {
        let non_missing: f64 = self.counts[FIRST_BIN..].iter().sum();
        (FIRST_BIN..self.counts.len()).find(|bin| self.counts[*bin] > non_missing / 2.0)
    }

    pub fn bin_count(&self) -> usize {
        FIRST_BIN + 1 + self.tests.len()
    }

    /// The number of non-empty bins.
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
    pub fn append_weights(&self, effect: &[f64], linear: &mut Linear) {
        let value = |bin: usize| effect.get(bin).filter(|_| self.counts[bin] > 0.0).copied().unwrap_or(0.0);
        let rare = if self.tag.is_some() { FIRST_BIN } else { MISSING_BIN };
        linear.intercept += value(MISSING_BIN);
        linear.weights.extend(self.tag.map(|_| value(FIRST_BIN) - value(MISSING_BIN)));
        let reference_bin = |bin: usize| if self.is_number() { bin - 1 } else { rare };
        linear
            .weights
            .extend((FIRST_BIN + 1..self.bin_count()).map(|bin| value(bin) - value(reference_bin(bin))));
    }

    /// The variance of an effect, given by bin, among the rows.
    pub fn variance(&self, effect: &[f64]) -> f64 {
        let squares: f64 = effect.iter().zip(&self.counts).map(|(value, count)| count * value * value).sum();
        squares / self.counts.iter().sum::<f64>().max(1.0)
    }

    /// Merges neighbouring bins of a number that has a trend, which halves its features.
    pub fn coarsen(&mut self) {
        self.tests = self.tests.iter().skip(1).step_by(2).cloned().collect();
        self.bins.iter_mut().for_each(|bin| *bin = bin.div_ceil(2));
        self.update_bin_stats(0.0);
    }

    fn is_number(&self) -> bool {
        matches!(self.tests.first(), Some(BinaryFeature::Tag(_, TagTest::AtLeast(_))))
    }

    fn bin_of(&self, value: &TagValue) -> usize {
        let is_match =
            |test: &BinaryFeature| matches!(test, BinaryFeature::Tag(_, test) if test.matches(value));
        match tag_as_f64(value) {
            // Counting has no branches to mispredict, unlike a binary search.
            Some(number) => {
                let threshold = |test: &BinaryFeature| match test {
                    BinaryFeature::Tag(_, TagTest::AtLeast(threshold)) => *threshold,
                    _ => f64::NAN,
                };
                FIRST_BIN
                    + self.tests.iter().map(|test| usize::from(number >= threshold(test))).sum::<usize>()
            }
            None => self.tests.iter().position(is_match).map_or(FIRST_BIN, |index| FIRST_BIN + 1 + index),
        }
    }

    fn update_bin_stats(&mut self, decay: f64) {
        let size = self.bin_count();
        self.counts.resize(size, 0.0);
        self.counts.iter_mut().for_each(|count| *count *= decay);
        self.bins.iter().for_each(|bin| self.counts[usize::from(*bin)] += 1.0);
        let used = (0..size).filter(|bin| self.counts[*bin] > 0.0);
        let end = |bin: usize| if self.is_number() && bin > MISSING_BIN { size } else { bin + 1 };
        // The lowest bin of a number, and the first of only two, would repeat another split.
        let repeated = usize::from(self.is_number() || self.used_bins() == 2);
        self.splits = used.skip(repeated).map(|bin| (bin, end(bin))).collect();
        self.trend.clear();
        if self.is_number() && self.tests.len() > 1 {
            let non_missing = self.counts[FIRST_BIN..].iter().sum::<f64>();
            let mut below = 0.0;
            self.trend.push(0.0);
            for count in &self.counts[FIRST_BIN..] {
                self.trend.push(logit((below + count / 2.0 + 0.5) / (non_missing + 1.0)) / 1.6);
                below += count;
            }
        }
    }
}
