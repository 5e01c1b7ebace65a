//! The sample's tags, at one byte for each customer: numbers in quantile bins, and other values in a bin each.

use learning::binary_features::{BinaryFeature, CUSTOMERS_MIN, TagTest, derive_binned_features, value_of};
use learning::history::HistoryFeature;
use playbook::affinity::{feature_strength, tag_as_f64};
use playbook::{TagNumber, TagValue};

const COLUMNS_MAX: usize = 1_024;
const QUANTILE_BINS: usize = 32;
/// Bin 0 is for a missing tag, and bin 1 for a value that passes no test.
const FIRST_TEST_BIN: usize = 2;
/// The log-likelihood by which a threshold must beat a line, since it is the best of many.
const THRESHOLD_PENALTY: f64 = 1.0;

pub(super) struct Column {
    pub tag: TagNumber,
    /// Ascending thresholds, or values.
    tests: Vec<TagTest>,
    line: Option<Line>,
    /// The customers in each bin.
    pub counts: Vec<f64>,
}

/// A standardised number.
struct Line {
    center: f64,
    scale: f64,
    /// Its mean in each bin.
    strengths: Vec<f64>,
}

/// The way in which a tag enters a regression.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Shape {
    Line,
    /// The test of this bin.
    Test(usize),
}

impl Column {
    /// The columns that suit these customers, still without counts.
    pub fn derive(customers: &[&[(TagNumber, TagValue)]]) -> Vec<Column> {
        let inputs = Vec::from_iter(customers.iter().map(|tags| (None, *tags)));
        let features = derive_binned_features(&inputs, COLUMNS_MAX * QUANTILE_BINS, QUANTILE_BINS);

        let column = |features: &[BinaryFeature]| {
            let tests = features.iter().filter_map(|feature| match feature {
                BinaryFeature::Tag(_, test) if *test != TagTest::Known => Some(test.clone()),
                _ => None,
            });
            let tests = Vec::from_iter(tests.take(usize::from(u8::MAX) - FIRST_TEST_BIN));
            let tag = features[0].tag().filter(|_| !tests.is_empty())?;

            let mut column =
                Column { tag, counts: vec![0.0; FIRST_TEST_BIN + tests.len()], tests, line: None };
            if column.is_number() && column.tests.len() > 1 {
                column.line =
                    column.fit_line(&Vec::from_iter(customers.iter().filter_map(|tags| value_of(tags, tag))));
            }
            Some(column)
        };
        features.chunk_by(|a, b| a.tag() == b.tag()).filter_map(column).take(COLUMNS_MAX).collect()
    }

    /// Counts a customer, and returns the bin.
    pub fn add(&mut self, tags: &[(TagNumber, TagValue)]) -> u8 {
        let bin = value_of(tags, self.tag).map_or(0, |value| self.bin_of(value));
        self.counts[bin] += 1.0;
        bin as u8
    }

    pub fn strength(&self, shape: Shape, bin: usize) -> f64 {
        match shape {
            Shape::Line => self.line.as_ref().map_or(0.0, |line| line.strengths[bin]),
            Shape::Test(first) => f64::from(bin == first || bin > first && self.is_number()),
        }
    }

    pub fn feature(&self, shape: Shape) -> HistoryFeature {
        match (shape, &self.line) {
            (Shape::Test(bin), _) => HistoryFeature::Tag(self.tag, self.tests[bin - FIRST_TEST_BIN].clone()),
            (Shape::Line, Some(line)) => {
                HistoryFeature::Number { tag: self.tag, center: line.center, scale: line.scale }
            }
            (Shape::Line, None) => unreachable!("only a column with a line offers it"),
        }
    }

    /// Turns values by bin into their sums over the customers who pass each bin's test.
    pub fn sums_by_test(&self, by_bin: &[f64]) -> Vec<f64> {
        let mut sums = by_bin.to_vec();
        if self.is_number() {
            (1..sums.len() - 1).rev().for_each(|bin| sums[bin] += sums[bin + 1]);
        }
        sums
    }

    /// The shape that promises the most log-likelihood, by the score test on a fit's gradient and curvature in each bin.
    pub fn best_shape(&self, gradient: &[f64], curvature: &[f64]) -> Option<(f64, Shape)> {
        let totals = [gradient, curvature].map(|values| values.iter().sum());
        let line = self.line.as_ref().map(|line| {
            let moment = |values: &[f64], power| {
                values.iter().zip(&line.strengths).map(|(value, x)| value * x.powi(power)).sum()
            };
            (
                score_test(totals, [moment(gradient, 1), moment(curvature, 1), moment(curvature, 2)]),
                Shape::Line,
            )
        });

        let customers: f64 = self.counts.iter().sum();
        let [gradient, curvature, counts] =
            [gradient, curvature, &self.counts].map(|values| self.sums_by_test(values));
        let penalty = if line.is_some() { THRESHOLD_PENALTY } else { 0.0 };
        let tests = (FIRST_TEST_BIN..counts.len())
            .filter(|bin| counts[*bin].min(customers - counts[*bin]) >= CUSTOMERS_MIN as f64)
            .map(|bin| {
                (
                    score_test(totals, [gradient[bin], curvature[bin], curvature[bin]]) - penalty,
                    Shape::Test(bin),
                )
            });
        tests.chain(line).max_by(|a, b| a.0.total_cmp(&b.0))
    }

    fn is_number(&self) -> bool {
        matches!(self.tests[0], TagTest::AtLeast(_))
    }

    fn bin_of(&self, value: &TagValue) -> usize {
        if self.is_number() {
            1 + self.tests.partition_point(|test| test.matches(value))
        } else {
            self.tests.iter().position(|test| test.matches(value)).map_or(1, |ix| FIRST_TEST_BIN + ix)
        }
    }

    fn fit_line(&self, values: &[&TagValue]) -> Option<Line> {
        let numbers = || values.iter().filter_map(|value| tag_as_f64(value));
        let center = numbers().sum::<f64>() / values.len() as f64;
        let scale =
            (numbers().map(|number| (number - center).powi(2)).sum::<f64>() / values.len() as f64).sqrt();

        let mut sums = vec![(0.0, 0); self.counts.len()];
        for value in values {
            let (sum, count) = &mut sums[self.bin_of(value)];
            *sum += feature_strength(value, center, scale, 0.0)?;
            *count += 1;
        }
        let strengths = sums.into_iter().map(|(sum, count)| sum / f64::from(count.max(1))).collect();
        (scale.is_normal() && values.len() >= CUSTOMERS_MIN).then_some(Line { center, scale, strengths })
    }
}

/// The log-likelihood that a new input `x` promises, from the sums of gradient `g` and curvature `h`: `[g, h]` and `[g x, h x, h x x]`.
pub(super) fn score_test([gradient, curvature]: [f64; 2], [score, first, second]: [f64; 3]) -> f64 {
    let mean = first / curvature;
    (score - mean * gradient).powi(2) / (second - mean * first + 0.1) / 2.0
}
