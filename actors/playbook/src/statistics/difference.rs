//! Compares two groups: lift, confidence interval and sequential verdict.

use super::means::Amounts;
use super::sequence::{effective_sample_size, reach};
use super::shares::{Share, difference_interval};
use super::{Interval, Z_95};

/// The false-positive rate over all interim analyses.
pub const ALPHA: f64 = 0.05;
/// The 80 % quantile of the normal distribution.
const Z_80: f64 = 0.841_621_233_572_914_3;
/// The default relative equivalence margin.
pub const SAME_WITHIN: f64 = 0.2;
/// Fewer customers than this estimate their variance too badly to show equivalence.
const SAME_CUSTOMERS_MIN: f64 = 30.0;

crate::word_enum! {
    /// The result of comparing a group with a baseline.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum GroupVerdict {
        Better = "better",
        Worse = "worse",
        /// A difference that matters would have been seen.
        Same = "same",
        /// Not enough data yet.
        TooEarly = "too_early",
    }
}

/// Which way is good: more purchases, or fewer complaints.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Wanted {
    #[default]
    More,
    Less,
}

/// How two groups are compared.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Comparison {
    /// Which way is good.
    pub wanted: Wanted,
    /// The smallest relative difference that matters.
    pub margin: Option<f64>,
    /// By how much the variance grows because customers count more than once (Kish 1965); 1 when none does.
    pub design_effect: f64,
}

impl From<Wanted> for Comparison {
    fn from(wanted: Wanted) -> Self {
        Comparison { wanted, margin: None, design_effect: 1.0 }
    }
}

/// A group's lift over a baseline.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Difference {
    /// As seen, absolute: 0.01 is a percentage point.
    pub lift: f64,
    /// Lift relative to the baseline; `None` if that is zero.
    pub relative: Option<f64>,
    /// The fixed-horizon 95 % confidence interval.
    pub interval: Interval,
    /// The minimum detectable effect at 80 % power.
    pub visible: f64,
    /// Valid under continuous monitoring.
    pub verdict: GroupVerdict,
    /// While it is too early: how many times today's customers give a verdict with 80 % power, if the difference stays as it is.
    pub growth_needed: Option<f64>,
}

/// Compares shares; `None`: one of the groups is empty.
pub fn of_shares(group: Share, other: Share, how: Comparison) -> Option<Difference> {
    if group.all == 0 || other.all == 0 {
        return None;
    }
    let variance = |share: Share| share.rate() * (1.0 - share.rate()) / share.all as f64;
    // Laplace smoothing keeps the variance above zero.
    let together = Share { count: group.count + other.count + 1, all: group.all + other.all + 2 }.rate();
    let customers = effective_sample_size(group.all, other.all);
    let seen = Seen {
        means: [group.rate(), other.rate()],
        interval: difference_interval(group, other),
        // The pooled variance is a floor, since a small group estimates its own poorly.
        error: (variance(group) + variance(other)).max(together * (1.0 - together) / customers).sqrt(),
        customers,
    };
    Some(seen.compare(how))
}

/// Compares amounts for each customer; `None`: one of the groups is empty.
pub fn of_means(group: Amounts, other: Amounts, how: Comparison) -> Option<Difference> {
    if group.customers == 0 || other.customers == 0 {
        return None;
    }
    let customers = effective_sample_size(group.customers, other.customers);
    let own = group.error().hypot(other.error());
    let together = Amounts {
        customers: group.customers + other.customers,
        sum: group.sum + other.sum,
        squares: group.squares + other.squares,
    };
    let lift = group.mean() - other.mean();
    let seen = Seen {
        means: [group.mean(), other.mean()],
        interval: Interval { low: lift - Z_95 * own, high: lift + Z_95 * own },
        error: own.max((together.variance() / customers).sqrt()),
        customers,
    };
    Some(seen.compare(how))
}

/// What was seen of two groups.
struct Seen {
    means: [f64; 2],
    interval: Interval,
    error: f64,
    customers: f64,
}

impl Seen {
    fn compare(&self, how: Comparison) -> Difference {
        let [mean, other] = self.means;
        let lift = mean - other;
        let widening = how.design_effect.sqrt();
        let (error, customers) = (self.error * widening, self.customers / how.design_effect);
        let widened = |end: f64| end + (end - lift) * (widening - 1.0);
        let interval = Interval { low: widened(self.interval.low), high: widened(self.interval.high) };
        let visible_with = |growth: f64| (reach(customers * growth, ALPHA) + Z_80) * error / growth.sqrt();
        let (bound, visible) = (reach(customers, ALPHA) * error, visible_with(1.0));
        let tolerated = how.margin.unwrap_or(SAME_WITHIN) * other.abs();
        let is_same = match how.margin {
            // The whole confidence sequence lies within the margin.
            Some(_) => lift.abs() + bound < tolerated && customers >= SAME_CUSTOMERS_MIN,
            None => {
                -visible <= interval.low && interval.high <= visible && 0.0 < visible && visible <= tolerated
            }
        };
        let verdict = if lift.abs() > bound {
            if (lift > 0.0) == (how.wanted == Wanted::More) {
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
        let can_be_same = how.margin.is_some() || lift == 0.0;
        let to_show = if can_be_same { lift.abs().max(tolerated - lift.abs()) } else { lift.abs() };
        // The bound widens so slowly that a few rounds reach the fixed point.
        let grown = |growth: f64, _| (growth * (visible_with(growth) / to_show).powi(2)).max(1.0);
        let growth_needed =
            (verdict == GroupVerdict::TooEarly && to_show > 0.0).then(|| (0..8).fold(1.0, grown));
        let relative = (other != 0.0).then(|| lift / other);
        Difference { lift, relative, interval, visible, verdict, growth_needed }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn verdict(group: (u64, u64), other: (u64, u64), wanted: Wanted) -> GroupVerdict {
        let share = |(count, all)| Share { count, all };
        of_shares(share(group), share(other), wanted.into()).expect("two groups").verdict
    }

    #[test]
    fn a_difference_is_reported_only_once_significant() {
        use GroupVerdict::{Better, Same, TooEarly, Worse};
        let check = |group, other, expected| {
            assert_eq!(verdict(group, other, Wanted::More), expected, "{group:?} {other:?}");
        };
        check((1_300, 10_000), (1_000, 10_000), Better);
        check((1_000, 10_000), (1_300, 10_000), Worse);
        check((13, 100), (10, 100), TooEarly);
        check((3, 3), (0, 3), TooEarly);
        check((100_100, 1_000_000), (100_000, 1_000_000), Same);
        check((500, 5_000), (500, 5_000), TooEarly);
        check((0, 10), (0, 10), TooEarly);
        assert_eq!(verdict((1_000, 10_000), (1_300, 10_000), Wanted::Less), Better, "fewer complaints");
        assert_eq!(of_shares(Share::default(), Share { count: 1, all: 2 }, Wanted::More.into()), None);
    }

    #[test]
    fn money_is_compared_by_customer() {
        // A tenth of the customers spend 100; here a fifth do.
        let group = |buyers: u64, customers: u64| Amounts {
            customers,
            sum: buyers as f64 * 100.0,
            squares: buyers as f64 * 10_000.0,
        };
        let more =
            of_means(group(2_000, 10_000), group(1_000, 10_000), Wanted::More.into()).expect("two groups");
        assert!((more.lift - 10.0).abs() < 1e-9 && more.relative == Some(1.0));
        assert_eq!(more.verdict, GroupVerdict::Better);
        assert!(more.interval.low > 9.0 && more.interval.high < 11.0, "{more:?}");
        let few = of_means(group(2, 10), group(1, 10), Wanted::More.into()).expect("two groups");
        assert_eq!(few.verdict, GroupVerdict::TooEarly);
    }
}
