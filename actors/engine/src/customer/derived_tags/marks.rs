//! Tombstones, which keep a late event from undoing a newer removal.
//!
//! They are kept for the maximum event lateness. Above [`MARKS_MAX`] of a kind, the oldest is evicted.

use playbook::TagNumber;
use playbook::base::limits::LATE_MAX_MS;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Maximum tombstones per customer, for tags and for products each: about 5 KB at worst.
pub const MARKS_MAX: usize = 512;

/// When tags were last removed or reset, and when product ownership last changed.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Marks {
    tags: BTreeMap<TagNumber, Timestamp>,
    products: BTreeMap<Name, Timestamp>,
}

impl Marks {
    /// Whether `at` precedes the tag's removal or reset.
    pub fn outdate(&self, tag: TagNumber, at: Timestamp) -> bool {
        self.tags.get(&tag).is_some_and(|begun_at| at < *begun_at)
    }

    /// When the tag was last removed or reset.
    pub fn begun_at(&self, tag: TagNumber) -> Option<Timestamp> {
        self.tags.get(&tag).copied()
    }

    /// Invalidates inputs before `at`. Returns whether the tombstone advanced.
    pub fn begin(&mut self, tag: TagNumber, at: Timestamp) -> bool {
        if self.tags.get(&tag).is_some_and(|begun_at| *begun_at >= at) {
            return false;
        }
        self.tags.insert(tag, at);
        drop_oldest(&mut self.tags);
        true
    }

    /// Removes the tombstone once the tag has a value that is at least as new.
    pub fn settle(&mut self, tag: TagNumber) {
        self.tags.remove(&tag);
    }

    /// Records a change of ownership. Returns `false` if a newer one is known.
    pub fn record_product(&mut self, product: &Name, at: Timestamp) -> bool {
        if self.products.get(product).is_some_and(|known_at| *known_at > at) {
            return false;
        }
        self.products.insert(Name::clone(product), at);
        drop_oldest(&mut self.products);
        true
    }

    pub fn absorb(&mut self, other: &Marks) {
        for (tag, at) in &other.tags {
            self.begin(*tag, *at);
        }
        for (product, at) in &other.products {
            self.record_product(product, *at);
        }
    }

    /// Drops tombstones older than the maximum event lateness.
    pub fn forget_old(&mut self, now: Timestamp) {
        let recent = |at: &Timestamp| now.since_ms(*at) <= LATE_MAX_MS;
        self.tags.retain(|_, at| recent(at));
        self.products.retain(|_, at| recent(at));
    }
}

fn drop_oldest<K: Ord + Clone>(marks: &mut BTreeMap<K, Timestamp>) {
    if marks.len() > MARKS_MAX
        && let Some(oldest) = marks.iter().min_by_key(|(_, at)| **at).map(|(key, _)| key.clone())
    {
        marks.remove(&oldest);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn marks_are_bounded_in_number_and_in_time() {
        let mut marks = Marks::default();
        let at = |n: i64| Timestamp::from_ms(n);
        for n in 0..(MARKS_MAX as i64 + 10) {
            marks.begin(TagNumber(n as u32), at(n));
            marks.record_product(&format!("p{n}").into(), at(n));
        }
        assert_eq!((marks.tags.len(), marks.products.len()), (MARKS_MAX, MARKS_MAX));
        assert!(!marks.outdate(TagNumber(9), at(0)), "the oldest went first");
        assert!(marks.outdate(TagNumber(10), at(9)));
        marks.forget_old(at(LATE_MAX_MS + 100));
        assert!(!marks.outdate(TagNumber(99), at(98)));
        assert!(marks.outdate(TagNumber(100), at(99)));
    }
}
