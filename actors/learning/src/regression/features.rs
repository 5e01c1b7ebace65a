//! The candidates for feature selection: every tag, and the channel, with its values sorted into bins.

use super::{Linear, Row};
use crate::binary_features::{BinaryFeature, Known, TagTest, common_values, side_min, steps, survey};
use playbook::affinity::{logit, number};
use playbook::base::sort::SharedSort;
use playbook::{TagNumber, TagValue};
use std::cmp::Reverse;

/// Rows times tags at most, a byte each. Beyond that, the tags that the fewest customers have are left out.
const CELLS_MAX: usize = 100_000_000;
/// Bins of a tag at most. Of more values, the most common get one of their own.
pub(super) const BINS_MAX: usize = 64;
/// The bin of a missing tag.
const MISSING: usize = 0;
/// The bin of the lowest numbers, or of rare values. The bin of each test follows.
const FIRST: usize = 1;

/// A tag, or the channel.
pub(super) struct Feature {
    /// `None`: the channel.
    pub tag: Option<TagNumber>,
    /// Ascending thresholds, or values.
    tests: Vec<BinaryFeature>,
    /// By row: its bin.
    pub bins: Vec<u8>,
    /// By bin: how many rows it has.
    counts: Vec<usize>,
    /// By bin: the normal score of its rank. Empty unless the tag is a number with three bins or more.
    pub trend: Vec<f64>,
    /// Ranges of bins that may differ from all others.
    pub splits: Vec<(usize, usize)>,
}

/// The features that vary among the rows: the channel first, then by tag.
pub(super) fn features_of(rows: &[Row<'_>]) -> Vec<Feature> {
    let known: Vec<Known<'_>> = rows.iter().map(|row| row.known).collect();
    let mut seen = survey(&known);
    let count_min = side_min(seen.customers);
    seen.values.retain(|(_, values)| values.len() >= count_min);
    seen.values.shared_sort_by_key(|(_, values)| Reverse(values.len()));
    seen.values.truncate(CELLS_MAX / rows.len());
    seen.values.shared_sort_by_key(|(tag, _)| *tag);
    let most_common = |mut counted: Vec<(usize, BinaryFeature)>| -> Vec<BinaryFeature> {
        counted.retain(|(count, _)| *count >= count_min);
        counted.shared_sort_by_key(|(count, _)| Reverse(*count));
        counted.into_iter().take(BINS_MAX - FIRST - 1).map(|(_, test)| test).collect()
    };
    let mut features = vec![Feature::new(None, most_common(seen.channels), rows.len())];
    for (tag, values) in seen.values {
        let numbers: Vec<f64> = values.iter().filter_map(|value| number(value)).collect();
        let tests = if numbers.is_empty() {
            let is = |(count, value)| (count, BinaryFeature::Tag(tag, TagTest::Is(value)));
            most_common(common_values(&values).into_iter().map(is).collect())
        } else {
            steps(numbers)
                .into_iter()
                .map(|(_, step)| BinaryFeature::Tag(tag, TagTest::AtLeast(step)))
                .collect()
        };
        features.push(Feature::new(Some(tag), tests, rows.len()));
    }
    for (row, (channel, tags)) in known.into_iter().enumerate() {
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
    features.iter_mut().for_each(Feature::describe_bins);
    features.retain(|feature| feature.used_bins() > 1);
    features
}

impl Feature {
    fn new(tag: Option<TagNumber>, tests: Vec<BinaryFeature>, rows: usize) -> Feature {
        Feature { tag, tests, bins: vec![0; rows], counts: Vec::new(), trend: Vec::new(), splits: Vec::new() }
    }

    /// How many bins it has.
    pub fn size(&self) -> usize {
        FIRST + 1 + self.tests.len()
    }

    /// How many of them have rows.
    pub fn used_bins(&self) -> usize {
        self.counts.iter().filter(|count| **count > 0).count()
    }

    /// How a stored model asks for the bins.
    pub fn traits(&self) -> impl Iterator<Item = BinaryFeature> + '_ {
        self.tag
            .map(|tag| BinaryFeature::Tag(tag, TagTest::Known))
            .into_iter()
            .chain(self.tests.iter().cloned())
    }

    /// Appends an effect, given by bin, as weights of [`Feature::traits`]. A bin that no row had gets the average, which is zero.
    pub fn append_weights(&self, effect: &[f64], to: &mut Linear) {
        let value = |bin: usize| effect.get(bin).filter(|_| self.counts[bin] > 0).copied().unwrap_or(0.0);
        let rare = if self.tag.is_some() { FIRST } else { MISSING };
        to.start += value(MISSING);
        to.weights.extend(self.tag.map(|_| value(FIRST) - value(MISSING)));
        let below = |bin: usize| if self.is_number() { bin - 1 } else { rare };
        to.weights.extend((FIRST + 1..self.size()).map(|bin| value(bin) - value(below(bin))));
    }

    /// Merges neighbouring bins of a number that has a trend, which halves its traits.
    pub fn coarsen(&mut self) {
        self.tests = self.tests.iter().skip(1).step_by(2).cloned().collect();
        self.bins.iter_mut().for_each(|bin| *bin = bin.div_ceil(2));
        self.describe_bins();
    }

    fn is_number(&self) -> bool {
        matches!(self.tests.first(), Some(BinaryFeature::Tag(_, TagTest::AtLeast(_))))
    }

    fn bin_of(&self, value: &TagValue) -> usize {
        let holds = |test: &BinaryFeature| matches!(test, BinaryFeature::Tag(_, test) if test.holds(value));
        match self.is_number() {
            true => FIRST + self.tests.partition_point(holds),
            false => self.tests.iter().position(holds).map_or(FIRST, |place| FIRST + 1 + place),
        }
    }

    fn describe_bins(&mut self) {
        let size = self.size();
        self.counts = vec![0; size];
        self.bins.iter().for_each(|bin| self.counts[usize::from(*bin)] += 1);
        let used = (0..size).filter(|bin| self.counts[*bin] > 0);
        let end = |bin: usize| if self.is_number() && bin > MISSING { size } else { bin + 1 };
        // The lowest bin of a number, and the first of only two, would repeat another split.
        let repeated = usize::from(self.is_number() || self.used_bins() == 2);
        self.splits = used.skip(repeated).map(|bin| (bin, end(bin))).collect();
        self.trend.clear();
        if self.is_number() && self.tests.len() > 1 {
            let (known, mut below) = ((self.bins.len() - self.counts[MISSING]) as f64, 0.0);
            self.trend.push(0.0);
            for count in &self.counts[FIRST..] {
                self.trend.push(logit((below + *count as f64 / 2.0 + 0.5) / (known + 1.0)) / 1.6);
                below += *count as f64;
            }
        }
    }
}
