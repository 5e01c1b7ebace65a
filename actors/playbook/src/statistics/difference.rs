//! Compares two groups: lift, confidence interval and verdict.

use super::means::AmountStats;
use super::sequence::{effective_sample_size, half_width};
use super::shares::{Share, difference_interval};
use super::{Interval, Z_95};

/// The false-positive rate over all interim analyses.
pub const ALPHA: f64 = 0.05;
/// The part of [`ALPHA`] that an open period spends. Its final test gets the rest.
const INTERIM_ALPHA: f64 = 0.01;
/// The 98 % quantile of the normal distribution: a two-sided test at the remaining 4 %.
const Z_FINAL: f64 = 2.053_748_910_631_823;
/// The 80 % quantile of the normal distribution.
const Z_80: f64 = 0.841_621_233_572_914_3;
/// The default relative equivalence margin.
pub const DEFAULT_EQUIVALENCE_MARGIN: f64 = 0.2;
/// With fewer customers, the variance estimate is too poor to show equivalence.
const EQUIVALENCE_CUSTOMERS_MIN: f64 = 30.0;

crate::string_enum! {
    /// The result of comparing a group with a baseline.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum GroupVerdict {
        Better = "better",
        Worse = "worse",
        /// The groups are equivalent: a relevant difference would have been detected.
        Same = "same",
        /// Not enough data yet.
        TooEarly = "too_early",
    }
}

/// The direction in which a metric improves, such as more purchases or fewer complaints.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum DesiredDirection {
    #[default]
    More,
    Less,
}

/// The test behind a verdict.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Analysis {
    /// A confidence sequence, for results without a fixed end.
    #[default]
    Sequential,
    /// A stricter confidence sequence, for a period whose final test is still to come.
    Interim,
    /// The single test of a period that accepts no more events.
    Final,
}

impl Analysis {
    /// The standard errors that a verdict needs, at this effective sample size.
    fn critical_value(self, customers: f64) -> f64 {
        match self {
            Analysis::Sequential => half_width(customers, ALPHA),
            Analysis::Interim => half_width(customers, INTERIM_ALPHA),
            Analysis::Final => Z_FINAL,
        }
    }
}

/// How two groups are compared.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Comparison {
    pub direction: DesiredDirection,
    pub analysis: Analysis,
    /// The smallest relative difference that matters.
    pub margin: Option<f64>,
    /// By how much the variance grows because customers count more than once (Kish 1965); 1 when none does.
    pub design_effect: f64,
    /// The typical amount of a customer who has any. It is needed where gains and losses cancel in the sums; otherwise it follows from them.
    pub typical_amount: Option<f64>,
}

impl From<DesiredDirection> for Comparison {
    fn from(direction: DesiredDirection) -> Self {
        Comparison {
            direction,
            analysis: Analysis::Sequential,
            margin: None,
            design_effect: 1.0,
            typical_amount: None,
        }
    }
}

/// A group's lift over a baseline.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Difference {
    /// The observed absolute difference: 0.01 is one percentage point.
    pub lift: f64,
    /// Lift relative to the baseline; `None` if that is zero.
    pub relative: Option<f64>,
    /// The fixed-horizon 95 % confidence interval; in a final analysis, the verdict's.
    pub interval: Interval,
    /// The interval that excludes zero exactly if the verdict is `Better` or `Worse`.
    pub verdict_interval: Interval,
    /// The minimum detectable effect at 80 % power.
    pub detectable_effect: f64,
    pub verdict: GroupVerdict,
    /// For `TooEarly`: the factor by which the sample must grow for a verdict at 80 % power, if the difference stays the same.
    pub growth_needed: Option<f64>,
}

/// Compares two proportions; `None` if either group is empty.
pub fn compare_shares(group: Share, other: Share, options: Comparison) -> Option<Difference> {
    if group.total == 0 || other.total == 0 {
        return None;
    }
    let variance = |share: Share| share.rate() * (1.0 - share.rate()) / share.total as f64;
    // Laplace smoothing keeps the variance above zero.
    let pooled = Share { count: group.count + other.count + 1, total: group.total + other.total + 2 }.rate();
    let customers = effective_sample_size(group.total, other.total);
    let observed = ObservedDifference {
        means: [group.rate(), other.rate()],
        interval: difference_interval(group, other),
        // The pooled variance is a floor, since a small group estimates its own poorly.
        standard_error: (variance(group) + variance(other)).max(pooled * (1.0 - pooled) / customers).sqrt(),
        customers,
        variance_per_lift: (1.0 - 2.0 * pooled).max(0.0) / other.total as f64,
    };
    Some(observed.compare(options))
}

/// Compares per-customer means; `None` if either group is empty.
pub fn compare_means(group: AmountStats, other: AmountStats, options: Comparison) -> Option<Difference> {
    if group.customers == 0 || other.customers == 0 {
        return None;
    }
    let customers = effective_sample_size(group.customers, other.customers);
    let unpooled_error = group.standard_error().hypot(other.standard_error());
    let pooled = group.plus(other);
    let lift = group.mean() - other.mean();
    let typical_amount = options.typical_amount.unwrap_or(pooled.typical_amount());
    let typical_amount = if typical_amount.is_finite() { typical_amount } else { 0.0 };
    // The pooled variance is a floor: a small group without a large amount would look certain.
    let standard_error = unpooled_error.max((pooled.variance() / customers).sqrt());
    let observed = ObservedDifference {
        means: [group.mean(), other.mean()],
        interval: Interval { low: lift - Z_95 * standard_error, high: lift + Z_95 * standard_error },
        standard_error,
        customers,
        variance_per_lift: (typical_amount - 2.0 * pooled.mean().abs()).max(0.0) / other.customers as f64,
    };
    Some(observed.compare(options))
}

/// The [`Difference::detectable_effect`] that groups of these sizes will have at a baseline rate; `None` if either is empty.
pub fn planned_detectable_effect(rate: f64, sizes: [u64; 2]) -> Option<f64> {
    let [group, other] = sizes.map(|total| Share { count: (rate * total as f64).round() as u64, total });
    Some(compare_shares(group, other, DesiredDirection::More.into())?.detectable_effect)
}

/// The summary statistics of two groups.
struct ObservedDifference {
    means: [f64; 2],
    interval: Interval,
    standard_error: f64,
    customers: f64,
    /// How much the squared standard error grows with a lift that comes from more customers having the outcome.
    variance_per_lift: f64,
}

impl ObservedDifference {
    fn compare(&self, options: Comparison) -> Difference {
        let [mean, baseline] = self.means;
        let lift = mean - baseline;
        let widening = options.design_effect.sqrt();
        let error = self.standard_error * widening;
        let customers = self.customers / options.design_effect;
        let bound = options.analysis.critical_value(customers) * error;
        let verdict_interval = Interval { low: lift - bound, high: lift + bound };
        let widened = |end: f64| end + (end - lift) * (widening - 1.0);
        let interval = match options.analysis {
            Analysis::Final => verdict_interval,
            _ => Interval { low: widened(self.interval.low), high: widened(self.interval.high) },
        };
        let detectable_effect_at = |growth: f64| {
            (options.analysis.critical_value(customers * growth) + Z_80) * error / growth.sqrt()
        };
        let detectable_effect = detectable_effect_at(1.0);
        let tolerated = options.margin.unwrap_or(DEFAULT_EQUIVALENCE_MARGIN) * baseline.abs();
        let is_same = match options.margin {
            // The whole confidence sequence lies within the margin.
            Some(_) => lift.abs() + bound < tolerated && customers >= EQUIVALENCE_CUSTOMERS_MIN,
            None => {
                -detectable_effect <= interval.low
                    && interval.high <= detectable_effect
                    && 0.0 < detectable_effect
                    && detectable_effect <= tolerated
            }
        };
        let verdict = if lift.abs() > bound {
            if (lift > 0.0) == (options.direction == DesiredDirection::More) {
                GroupVerdict::Better
            } else {
                GroupVerdict::Worse
            }
        } else if is_same {
            GroupVerdict::Same
        } else {
            GroupVerdict::TooEarly
        };
        // The nearer of the two verdicts: a difference from zero, or a distance from the margin.
        let can_be_same = options.margin.is_some() || lift == 0.0;
        let target_effect = if can_be_same { lift.abs().max(tolerated - lift.abs()) } else { lift.abs() };
        // The bound widens so slowly that a few rounds reach the fixed point.
        let refine_growth =
            |growth: f64, _| (growth * (detectable_effect_at(growth) / target_effect).powi(2)).max(1.0);
        let growth_needed = (verdict == GroupVerdict::TooEarly && target_effect > 0.0)
            .then(|| (0..8).fold(1.0, refine_growth));
        let relative = (baseline != 0.0).then(|| lift / baseline);
        let detectable_effect = match options.direction {
            DesiredDirection::More => self.detectable_increase(detectable_effect),
            DesiredDirection::Less => detectable_effect,
        };
        Difference { lift, relative, interval, verdict_interval, detectable_effect, verdict, growth_needed }
    }

    /// Corrects a detectable effect for the variance that the effect itself would add. With rare outcomes and a small control group, that
    /// is most of the variance.
    fn detectable_increase(&self, at_observed_variance: f64) -> f64 {
        let observed = (self.means[0] - self.means[1]).max(0.0);
        if observed >= at_observed_variance {
            return at_observed_variance;
        }
        // Solves effect² = at_observed_variance² + slope * (effect - observed).
        let slope = (at_observed_variance / self.standard_error).powi(2) * self.variance_per_lift;
        slope / 2.0 + (slope * slope / 4.0 + at_observed_variance.powi(2) - slope * observed).sqrt()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn verdict(group: (u64, u64), other: (u64, u64), direction: DesiredDirection) -> GroupVerdict {
        let share = |(count, total)| Share { count, total };
        compare_shares(share(group), share(other), direction.into()).expect("two groups").verdict
    }

    #[test]
    fn a_difference_is_reported_only_once_significant() {
        use GroupVerdict::{Better, Same, TooEarly, Worse};
        let check = |group, other, expected| {
            assert_eq!(verdict(group, other, DesiredDirection::More), expected, "{group:?} {other:?}");
        };
        check((1_300, 10_000), (1_000, 10_000), Better);
        check((1_000, 10_000), (1_300, 10_000), Worse);
        check((13, 100), (10, 100), TooEarly);
        check((3, 3), (0, 3), TooEarly);
        check((100_100, 1_000_000), (100_000, 1_000_000), Same);
        check((500, 5_000), (500, 5_000), TooEarly);
        check((0, 10), (0, 10), TooEarly);
        assert_eq!(
            verdict((1_000, 10_000), (1_300, 10_000), DesiredDirection::Less),
            Better,
            "fewer complaints"
        );
        assert_eq!(
            compare_shares(Share::default(), Share { count: 1, total: 2 }, DesiredDirection::More.into()),
            None
        );
    }

    #[test]
    fn a_final_test_needs_less_evidence_and_keeps_the_variance_floor() {
        let compare = |count, other, analysis| {
            let options = Comparison { analysis, ..DesiredDirection::More.into() };
            compare_shares(Share { count, total: 10_000 }, other, options).expect("two groups")
        };

        // About 2.5 and 3.6 standard errors.
        let control = Share { count: 1_000, total: 10_000 };
        for (count, analysis, expected) in [
            (1_110, Analysis::Final, GroupVerdict::Better),
            (1_110, Analysis::Sequential, GroupVerdict::TooEarly),
            (1_160, Analysis::Sequential, GroupVerdict::Better),
            (1_160, Analysis::Interim, GroupVerdict::TooEarly),
        ] {
            let found = compare(count, control, analysis);
            assert_eq!(found.verdict, expected, "{count} {analysis:?}");
            assert_eq!(found.verdict_interval.low > 0.0, expected == GroupVerdict::Better);
        }

        // A small group without a buyer has no variance of its own.
        let without_buyers = compare(100, Share { count: 0, total: 100 }, Analysis::Final);
        assert_eq!(without_buyers.verdict, GroupVerdict::TooEarly);
        assert_eq!(without_buyers.interval, without_buyers.verdict_interval);
    }

    #[test]
    fn money_is_compared_by_customer() {
        // Each buyer spends 100. A fifth of the group buys, and a tenth of the baseline.
        let group = |buyers: u64, customers: u64| AmountStats {
            customers,
            sum: buyers as f64 * 100.0,
            squares: buyers as f64 * 10_000.0,
        };
        let large_sample =
            compare_means(group(2_000, 10_000), group(1_000, 10_000), DesiredDirection::More.into())
                .expect("two groups");
        assert!((large_sample.lift - 10.0).abs() < 1e-9 && large_sample.relative == Some(1.0));
        assert_eq!(large_sample.verdict, GroupVerdict::Better);
        assert!(large_sample.interval.low > 9.0 && large_sample.interval.high < 11.0, "{large_sample:?}");
        let small_sample =
            compare_means(group(2, 10), group(1, 10), DesiredDirection::More.into()).expect("two groups");
        assert_eq!(small_sample.verdict, GroupVerdict::TooEarly);
    }
}
