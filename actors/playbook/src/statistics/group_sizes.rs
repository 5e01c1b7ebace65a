//! Whether groups have the sizes that they were dealt.
//!
//! Where they don't, something lets customers of one group in more easily, and what the groups brought can't be compared. Looked
//! at every day, so the same kind of sequence decides, and it is wrong once in a thousand comparisons.

use super::sequence::reach;

const ALPHA: f64 = 0.001;

/// A group and what it should be.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct GroupSize {
    /// Customers counted.
    pub customers: u64,
    /// For each of them one divided by the chance to be dealt to this group, added up.
    pub inverse_chances: f64,
}

/// How large a group should be, beside another.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct SizeCheck {
    /// How many customers it should have.
    pub expected: f64,
    /// Whether it may have come out as it did by chance.
    pub is_fair: bool,
}

/// Checks a group beside another; `None`: nobody is in one of them, or the chances are not known.
pub fn check(group: GroupSize, other: GroupSize) -> Option<SizeCheck> {
    let chance = |size: GroupSize| {
        let is_known = size.customers > 0 && size.inverse_chances > 0.0;
        is_known.then(|| size.customers as f64 / size.inverse_chances)
    };
    let (own, others) = (chance(group)?, chance(other)?);
    let all = (group.customers + other.customers) as f64;
    let share = own / (own + others);
    let expected = all * share;
    let error = (expected * (1.0 - share)).sqrt();
    let away = (group.customers as f64 - expected).abs();
    Some(SizeCheck { expected, is_fair: away <= reach(all * share * (1.0 - share), ALPHA) * error })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lopsided_deal_is_seen_and_a_fair_one_is_not() {
        let size =
            |customers: u64, chance: f64| GroupSize { customers, inverse_chances: customers as f64 / chance };
        let fair = check(size(1_020, 0.1), size(8_980, 0.9)).expect("two groups");
        assert!(fair.is_fair && (fair.expected - 1_000.0).abs() < 1e-6, "{fair:?}");
        assert!(!check(size(700, 0.1), size(9_300, 0.9)).expect("two groups").is_fair);
        assert!(check(size(3, 0.5), size(9, 0.5)).expect("two groups").is_fair, "few tell nothing");
        assert_eq!(check(size(0, 0.5), size(9, 0.5)), None);
    }
}
