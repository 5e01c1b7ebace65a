//! What a group has more than another, how sure that is, and what may be said of it.

use super::means::Amounts;
use super::sequence::{in_balance, reach};
use super::shares::{Share, difference_interval};
use super::{Interval, Z_95};

/// The share of comparisons without any difference in which a verdict may be wrong, over all looks.
pub const ALPHA: f64 = 0.05;
/// The 80 % quantile of the normal distribution.
const Z_80: f64 = 0.841_621_233_572_914_3;
/// Two groups are called the same when a difference of this part of the rate would have been seen.
const SAME_WITHIN: f64 = 0.2;

/// What may be said of a group against another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GroupVerdict {
    /// It did better.
    Better,
    /// It did worse.
    Worse,
    /// A difference that matters would have been seen.
    Same,
    /// Nobody can tell yet.
    TooEarly,
}

impl GroupVerdict {
    /// The word used in answers.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            GroupVerdict::Better => "better",
            GroupVerdict::Worse => "worse",
            GroupVerdict::Same => "same",
            GroupVerdict::TooEarly => "too_early",
        }
    }
}

/// Which way is good: more purchases, or fewer complaints.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Wanted {
    /// More is better.
    #[default]
    More,
    /// Less is better.
    Less,
}

/// What a group has more than another.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Difference {
    /// As seen, absolute: 0.01 is a percentage point.
    pub lift: f64,
    /// The same as a part of the other's; `None`: the other has nothing.
    pub relative: Option<f64>,
    /// Where the truth is, at 95 % for one look.
    pub interval: Interval,
    /// The smallest difference that would have been found by now in 80 of 100 cases.
    pub visible: f64,
    /// What may be said, however often one looks.
    pub verdict: GroupVerdict,
}

/// Compares shares; `None`: one of the groups is empty.
#[must_use]
pub fn of_shares(group: Share, other: Share, wanted: Wanted) -> Option<Difference> {
    if group.all == 0 || other.all == 0 {
        return None;
    }
    let variance = |share: Share| share.rate() * (1.0 - share.rate()) / share.all as f64;
    // One more of each kind: what has not happened yet may still happen.
    let together = Share { count: group.count + other.count + 1, all: group.all + other.all + 2 }.rate();
    let customers = in_balance(group.all, other.all);
    let seen = Seen {
        means: [group.rate(), other.rate()],
        interval: difference_interval(group, other),
        // Were both alike, a group of few tells its own variance badly.
        error: (variance(group) + variance(other)).max(together * (1.0 - together) / customers).sqrt(),
        customers,
    };
    Some(seen.told(wanted))
}

/// Compares amounts for each customer; `None`: one of the groups is empty.
#[must_use]
pub fn of_means(group: Amounts, other: Amounts, wanted: Wanted) -> Option<Difference> {
    if group.customers == 0 || other.customers == 0 {
        return None;
    }
    let customers = in_balance(group.customers, other.customers);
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
    Some(seen.told(wanted))
}

/// What was seen of two groups.
struct Seen {
    means: [f64; 2],
    interval: Interval,
    error: f64,
    customers: f64,
}

impl Seen {
    fn told(&self, wanted: Wanted) -> Difference {
        let [mean, other] = self.means;
        let lift = mean - other;
        let reach = reach(self.customers, ALPHA);
        let visible = (reach + Z_80) * self.error;
        let is_within = -visible <= self.interval.low && self.interval.high <= visible;
        let verdict = if lift.abs() > reach * self.error {
            if (lift > 0.0) == (wanted == Wanted::More) { GroupVerdict::Better } else { GroupVerdict::Worse }
        } else if is_within && visible > 0.0 && visible <= SAME_WITHIN * other.abs() {
            GroupVerdict::Same
        } else {
            GroupVerdict::TooEarly
        };
        let relative = (other != 0.0).then(|| lift / other);
        Difference { lift, relative, interval: self.interval, visible, verdict }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn verdict(group: (u64, u64), other: (u64, u64), wanted: Wanted) -> GroupVerdict {
        let share = |(count, all)| Share { count, all };
        of_shares(share(group), share(other), wanted).expect("two groups").verdict
    }

    #[test]
    fn a_difference_is_told_when_it_is_sure_and_not_before() {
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
        assert_eq!(of_shares(Share::default(), Share { count: 1, all: 2 }, Wanted::More), None);
    }

    #[test]
    fn money_is_compared_by_customer() {
        // A tenth of the customers spend 100; here a fifth do.
        let group = |buyers: u64, customers: u64| Amounts {
            customers,
            sum: buyers as f64 * 100.0,
            squares: buyers as f64 * 10_000.0,
        };
        let more = of_means(group(2_000, 10_000), group(1_000, 10_000), Wanted::More).expect("two groups");
        assert!((more.lift - 10.0).abs() < 1e-9 && more.relative == Some(1.0));
        assert_eq!(more.verdict, GroupVerdict::Better);
        assert!(more.interval.low > 9.0 && more.interval.high < 11.0, "{more:?}");
        let few = of_means(group(2, 10), group(1, 10), Wanted::More).expect("two groups");
        assert_eq!(few.verdict, GroupVerdict::TooEarly);
    }
}
