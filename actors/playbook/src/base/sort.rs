//! A stable sort that avoids code bloat.
//!
//! The standard sort is monomorphised for every element type and comparator, at about 10 KB each. This one sorts indices through
//! a `dyn` comparator. Use it for short or rarely sorted lists, and the standard sort in hot loops.

use smallvec::SmallVec;
use std::cmp::Ordering;

type Indices = SmallVec<usize, 32>;

/// Stable sorts with the same results as those of slices.
pub trait SharedSort<T> {
    /// As [`slice::sort_by`].
    fn shared_sort_by(&mut self, compare: impl Fn(&T, &T) -> Ordering);

    /// As [`slice::sort_by_key`].
    fn shared_sort_by_key<K: Ord>(&mut self, key: impl Fn(&T) -> K) {
        self.shared_sort_by(|a, b| key(a).cmp(&key(b)));
    }
}

impl<T> SharedSort<T> for [T] {
    fn shared_sort_by(&mut self, compare: impl Fn(&T, &T) -> Ordering) {
        if let Some(mut order) = sorted_order(self.len(), &|a, b| compare(&self[a], &self[b])) {
            permute(&mut order, &mut |a, b| self.swap(a, b));
        }
    }
}

/// For each position, the index of the element that belongs there; `None` when all are in order.
fn sorted_order(len: usize, compare: &dyn Fn(usize, usize) -> Ordering) -> Option<Indices> {
    if (1..len).all(|ix| compare(ix - 1, ix).is_le()) {
        return None;
    }
    let mut order: Indices = (0..len).collect();
    order.sort_by(|a, b| compare(*a, *b));
    Some(order)
}

/// Moves each element to its position, one cycle of the permutation after another.
fn permute(order: &mut [usize], swap: &mut dyn FnMut(usize, usize)) {
    for start in 0..order.len() {
        let mut at = start;
        loop {
            let from = std::mem::replace(&mut order[at], at);
            if from == start {
                break;
            }
            swap(at, from);
            at = from;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn the_order_is_that_of_the_standard_stable_sort(keys in proptest::collection::vec(0..8u8, 0..100)) {
            let mut actual: Vec<_> = keys.into_iter().enumerate().collect();
            let mut expected = actual.clone();
            actual.shared_sort_by_key(|(_, key)| *key);
            expected.sort_by_key(|(_, key)| *key);
            prop_assert_eq!(actual, expected);
        }
    }
}
