//! A range index: finds the offers whose upper or lower bound a number violates.
//!
//! Bounds are sorted, so the violated ones are a prefix of each list. The number line is split into intervals, each with a
//! precomputed set of the offers that fail throughout it. A look-up adds that set, then checks the few bounds inside the
//! interval.

use super::bits::Bits;

/// The upper and lower bounds that offers place on one numeric tag.
#[derive(Debug, Default)]
pub struct RangeIndex {
    /// Upper bounds, ascending.
    upper: LimitSide,
    /// Lower bounds, negated so that they are upper bounds of the negated number.
    lower: LimitSide,
    /// The start of each interval but the first, which is unbounded. Ascending.
    edges: Box<[f64]>,
    intervals: Box<[Interval]>,
}

/// Limits that a number must not exceed, smallest first.
#[derive(Debug, Default)]
struct LimitSide {
    limits: Box<[f64]>,
    offers: Box<[u32]>,
}

/// The precomputed result for the interval between two edges.
#[derive(Debug)]
struct Interval {
    /// The offers that fail for every number in the interval.
    fail: Bits,
    /// The number of bounds on each side that `fail` already covers.
    upper: u32,
    lower: u32,
}

impl LimitSide {
    fn new(mut list: Vec<(f64, u32)>) -> LimitSide {
        list.sort_unstable_by(|(a, x), (b, y)| a.total_cmp(b).then(x.cmp(y)));
        LimitSide {
            limits: list.iter().map(|(limit, _)| *limit).collect(),
            offers: list.iter().map(|(_, offer)| *offer).collect(),
        }
    }

    /// How many limits the number exceeds.
    fn exceeded(&self, number: f64) -> usize {
        self.limits.partition_point(|limit| *limit < number)
    }

    fn insert(&self, exceeded: usize, fail: &mut Bits) {
        self.offers[..exceeded].iter().for_each(|offer| fail.insert(*offer));
    }

    /// Inserts the offers whose limits the number exceeds, starting at index `start`. Few remain, so a linear scan beats a search.
    fn insert_from(&self, start: usize, number: f64, fail: &mut Bits) {
        let rest = self.limits[start..].iter().zip(&self.offers[start..]);
        rest.take_while(|(limit, _)| **limit < number).for_each(|(_, offer)| fail.insert(*offer));
    }
}

impl RangeIndex {
    /// Builds the index from upper bounds and negated lower bounds.
    pub fn new(upper: Vec<(f64, u32)>, lower: Vec<(f64, u32)>, offers: usize) -> RangeIndex {
        let upper = LimitSide::new(upper);
        let lower = LimitSide::new(lower);
        // Adding an interval's set costs about as much as inserting this many offers. With this step, the sets take about 20 bytes per
        // limit.
        let step = (offers.div_ceil(64) * 2 / 5).max(64);
        let mut numbers: Vec<f64> =
            upper.limits.iter().copied().chain(lower.limits.iter().map(|limit| -limit)).collect();
        numbers.sort_unstable_by(f64::total_cmp);
        let mut edges: Vec<f64> = numbers.iter().skip(step).step_by(step).copied().collect();
        edges.dedup();
        let mut intervals = Vec::with_capacity(edges.len() + 1);
        if !edges.is_empty() {
            let ends = edges.iter().copied().chain([f64::INFINITY]);
            let starts = [f64::NEG_INFINITY].into_iter().chain(edges.iter().copied());
            for (from, to) in starts.zip(ends) {
                let upper_count = upper.exceeded(from);
                let lower_count = lower.limits.partition_point(|limit| *limit <= -to);
                let mut fail = Bits::empty(offers);
                upper.insert(upper_count, &mut fail);
                lower.insert(lower_count, &mut fail);
                intervals.push(Interval { fail, upper: upper_count as u32, lower: lower_count as u32 });
            }
        }
        RangeIndex { upper, lower, edges: edges.into(), intervals: intervals.into() }
    }

    #[inline]
    pub fn is_empty(&self) -> bool {
        self.upper.limits.is_empty() && self.lower.limits.is_empty()
    }

    /// Adds the offers whose limit the number violates. NaN violates none.
    #[inline(always)]
    pub fn add_failing(&self, number: f64, fail: &mut Bits) {
        let mut upper = 0;
        let mut lower = 0;
        let interval_ix = self.edges.partition_point(|edge| *edge <= number);
        if let Some(interval) = self.intervals.get(interval_ix).filter(|_| !number.is_nan()) {
            fail.union_with(&interval.fail);
            (upper, lower) = (interval.upper as usize, interval.lower as usize);
        }
        self.upper.insert_from(upper, number, fail);
        self.lower.insert_from(lower, -number, fail);
    }

    /// Adds all offers that have a limit.
    pub fn add_all(&self, set: &mut Bits) {
        for side in [&self.upper, &self.lower] {
            side.insert(side.offers.len(), set);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// Uses few distinct numbers, so that limits, interval edges and queries often coincide.
    fn numbers() -> impl Strategy<Value = f64> {
        prop_oneof![(-40..40i32).prop_map(|n| f64::from(n) / 2.0), Just(0.0), Just(-0.0), Just(1e12)]
    }

    proptest! {
        #[test]
        fn a_number_fails_exactly_the_limits_that_it_breaks(
            upper_bounds in prop::collection::vec(numbers(), 0..300),
            lower_bounds in prop::collection::vec(numbers(), 0..300),
            queries in prop::collection::vec(numbers(), 1..8)
        ) {
            let offers = upper_bounds.len() + lower_bounds.len();
            let upper: Vec<(f64, u32)> = upper_bounds.iter().copied().zip(0..).collect();
            let lower: Vec<(f64, u32)> = lower_bounds.iter().map(|limit| -limit).zip(upper_bounds.len() as u32..).collect();
            let index = RangeIndex::new(upper, lower, offers);
            prop_assert_eq!(index.is_empty(), offers == 0);
            prop_assert_eq!(index.intervals.is_empty(), offers <= 64);
            for number in queries.into_iter().chain([f64::INFINITY, f64::NEG_INFINITY, f64::NAN]) {
                let mut fail = Bits::empty(offers);
                index.add_failing(number, &mut fail);
                let too_large = upper_bounds.iter().map(|limit| number > *limit);
                let too_small = lower_bounds.iter().map(|limit| number < *limit);
                let violated = too_large.chain(too_small).enumerate().filter(|(_, is_violated)| *is_violated);
                let expected: Vec<u32> = violated.map(|(offer, _)| offer as u32).collect();
                prop_assert_eq!(fail.iter().collect::<Vec<_>>(), expected, "{}", number);
            }
        }
    }
}
