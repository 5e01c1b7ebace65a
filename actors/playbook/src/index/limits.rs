//! A range index: finds the offers whose upper or lower bound a number violates.
//!
//! Bounds are sorted, so the violated ones are a prefix of each list. The number line is split into intervals, each with a
//! precomputed set of the offers that fail throughout it. A look-up adds that set, then checks the few bounds inside the
//! interval.

use super::bits::Bits;

/// Limits that a number must not break.
#[derive(Debug, Default)]
pub struct Limits {
    /// Upper bounds, ascending.
    below: LimitSide,
    /// Lower bounds, negated so that they are upper bounds of the negated number.
    above: LimitSide,
    /// Where stretches begin, ascending. The first one has no beginning.
    edges: Box<[f64]>,
    stretches: Box<[Stretch]>,
}

/// Limits that a number must not exceed, smallest first.
#[derive(Debug, Default)]
struct LimitSide {
    limits: Box<[f64]>,
    offers: Box<[u32]>,
}

/// The precomputed result for the interval between two edges.
#[derive(Debug)]
struct Stretch {
    /// Offers that all of them fail.
    fail: Bits,
    /// So many limits of each side are those of `fail`.
    below: u32,
    above: u32,
}

impl LimitSide {
    fn of(mut list: Vec<(f64, u32)>) -> LimitSide {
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

    /// Inserts the offers whose limits the number exceeds, skipping the first `known`. Few remain, so a linear scan beats a
    /// search.
    fn insert_from(&self, known: usize, number: f64, fail: &mut Bits) {
        let rest = self.limits[known..].iter().zip(&self.offers[known..]);
        rest.take_while(|(limit, _)| **limit < number).for_each(|(_, offer)| fail.insert(*offer));
    }
}

impl Limits {
    /// Builds the index from upper bounds and negated lower bounds.
    pub fn of(below: Vec<(f64, u32)>, above: Vec<(f64, u32)>, offers: usize) -> Limits {
        let (below, above) = (LimitSide::of(below), LimitSide::of(above));
        // The set of a stretch costs as much to add as about this many single offers, and as much memory as this step allows:
        // some 20 bytes a limit.
        let step = (offers.div_ceil(64) * 2 / 5).max(64);
        let mut numbers: Vec<f64> =
            below.limits.iter().copied().chain(above.limits.iter().map(|limit| -limit)).collect();
        numbers.sort_unstable_by(f64::total_cmp);
        let mut edges: Vec<f64> = numbers.iter().skip(step).step_by(step).copied().collect();
        edges.dedup();
        let mut stretches = Vec::with_capacity(edges.len() + 1);
        if !edges.is_empty() {
            let ends = edges.iter().copied().chain([f64::INFINITY]);
            let begins = [f64::NEG_INFINITY].into_iter().chain(edges.iter().copied());
            for (from, to) in begins.zip(ends) {
                let (under, over) =
                    (below.exceeded(from), above.limits.partition_point(|limit| *limit <= -to));
                let mut fail = Bits::none(offers);
                below.insert(under, &mut fail);
                above.insert(over, &mut fail);
                stretches.push(Stretch { fail, below: under as u32, above: over as u32 });
            }
        }
        Limits { below, above, edges: edges.into(), stretches: stretches.into() }
    }

    #[inline]
    pub fn is_empty(&self) -> bool {
        self.below.limits.is_empty() && self.above.limits.is_empty()
    }

    /// Adds the offers whose limit the number breaks. What is no number breaks none.
    pub fn add_failing(&self, number: f64, fail: &mut Bits) {
        let (mut below, mut above) = (0, 0);
        let place = self.edges.partition_point(|edge| *edge <= number);
        if let Some(stretch) = self.stretches.get(place).filter(|_| !number.is_nan()) {
            fail.add(&stretch.fail);
            (below, above) = (stretch.below as usize, stretch.above as usize);
        }
        self.below.insert_from(below, number, fail);
        self.above.insert_from(above, -number, fail);
    }

    /// Adds all offers that have a limit.
    pub fn add_all(&self, set: &mut Bits) {
        for side in [&self.below, &self.above] {
            side.insert(side.offers.len(), set);
        }
    }

    /// Bytes on the heap.
    pub fn bytes(&self) -> usize {
        let set = self.stretches.first().map_or(0, |stretch| stretch.fail.words().len() * 8);
        (self.below.limits.len() + self.above.limits.len()) * 12
            + self.stretches.len() * (set + size_of::<Stretch>() + 8)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// Few different numbers, so that limits meet each other, edges and the number asked about.
    fn numbers() -> impl Strategy<Value = f64> {
        prop_oneof![(-40..40i32).prop_map(|n| f64::from(n) / 2.0), Just(0.0), Just(-0.0), Just(1e12)]
    }

    proptest! {
        #[test]
        fn a_number_fails_exactly_the_limits_that_it_breaks(
            below in prop::collection::vec(numbers(), 0..300),
            above in prop::collection::vec(numbers(), 0..300),
            asked in prop::collection::vec(numbers(), 1..8)
        ) {
            let offers = below.len() + above.len();
            let low: Vec<(f64, u32)> = below.iter().copied().zip(0..).collect();
            let high: Vec<(f64, u32)> = above.iter().map(|limit| -limit).zip(below.len() as u32..).collect();
            let limits = Limits::of(low, high, offers);
            prop_assert_eq!(limits.is_empty(), offers == 0);
            prop_assert_eq!(limits.stretches.is_empty(), offers <= 64);
            for number in asked.into_iter().chain([f64::INFINITY, f64::NEG_INFINITY, f64::NAN]) {
                let mut fail = Bits::none(offers);
                limits.add_failing(number, &mut fail);
                let too_large = below.iter().map(|limit| number > *limit);
                let too_small = above.iter().map(|limit| number < *limit);
                let broken = too_large.chain(too_small).enumerate().filter(|(_, breaks)| *breaks);
                let expected: Vec<u32> = broken.map(|(offer, _)| offer as u32).collect();
                prop_assert_eq!(fail.iter().collect::<Vec<_>>(), expected, "{}", number);
            }
        }
    }
}
