//! Tombstones, which keep a late event from undoing a newer removal.
//!
//! They are kept for the maximum event lateness. Above [`TOMBSTONES_MAX`] of a kind, the oldest is evicted.

use playbook::base::limits::LATE_MAX_MS;
use playbook::{Name, TagNumber, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Maximum tombstones per customer, for tags and for products each: about 5 KB at worst.
pub const TOMBSTONES_MAX: usize = 512;

/// When tags were last removed or reset, and when product ownership last changed.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Tombstones {
    tags: BTreeMap<TagNumber, Timestamp>,
    products: BTreeMap<Name, Timestamp>,
}

impl Tombstones {
    /// Whether `at` precedes the tag's removal or reset.
    pub fn supersedes(&self, tag: TagNumber, at: Timestamp) -> bool {
        self.tags.get(&tag).is_some_and(|reset_at| at < *reset_at)
    }

    /// When the tag was last removed or reset.
    pub fn reset_at(&self, tag: TagNumber) -> Option<Timestamp> {
        self.tags.get(&tag).copied()
    }

    /// Invalidates inputs before `at`. Returns whether the tombstone advanced.
    pub fn record_reset(&mut self, tag: TagNumber, at: Timestamp) -> bool {
        if self.tags.get(&tag).is_some_and(|reset_at| *reset_at >= at) {
            return false;
        }
        self.tags.insert(tag, at);
        drop_oldest(&mut self.tags);
        true
    }

    /// Removes the tombstone once the tag has a value that is at least as new.
    pub fn remove(&mut self, tag: TagNumber) {
        self.tags.remove(&tag);
    }

    /// When each product's ownership last changed. From cluster version 3 on, `OwnershipTimes` records it instead.
    pub fn products(&self) -> &BTreeMap<Name, Timestamp> {
        &self.products
    }

    /// Records a change of ownership. Returns `false` if a newer one is known.
    pub fn record_product(&mut self, product: &Name, at: Timestamp) -> bool {
        if self.products.get(product).is_some_and(|changed_at| *changed_at > at) {
            return false;
        }
        self.products.insert(Name::clone(product), at);
        drop_oldest(&mut self.products);
        true
    }

    pub fn absorb(&mut self, other: &Tombstones) {
        for (tag, at) in &other.tags {
            self.record_reset(*tag, *at);
        }
        for (product, at) in &other.products {
            self.record_product(product, *at);
        }
    }

    /// Drops tombstones older than the maximum event lateness.
    pub fn remove_expired(&mut self, now: Timestamp) {
        let is_recent = |at: &Timestamp| now.since_ms(*at) <= LATE_MAX_MS;
        self.tags.retain(|_, at| is_recent(at));
        self.products.retain(|_, at| is_recent(at));
    }
}

fn drop_oldest<K: Ord + Clone>(tombstones: &mut BTreeMap<K, Timestamp>) {
    if tombstones.len() > TOMBSTONES_MAX
        && let Some(oldest) = tombstones.iter().min_by_key(|(_, at)| **at).map(|(key, _)| key.clone())
    {
        tombstones.remove(&oldest);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tombstones_are_bounded_in_number_and_age() {
        let mut tombstones = Tombstones::default();
        let at = |n: i64| Timestamp::from_ms(n);
        for n in 0..(TOMBSTONES_MAX as i64 + 10) {
            tombstones.record_reset(TagNumber(n as u32), at(n));
            tombstones.record_product(&format!("p{n}").into(), at(n));
        }
        assert_eq!((tombstones.tags.len(), tombstones.products.len()), (TOMBSTONES_MAX, TOMBSTONES_MAX));
        assert!(!tombstones.supersedes(TagNumber(9), at(0)), "the oldest is evicted first");
        assert!(tombstones.supersedes(TagNumber(10), at(9)));
        tombstones.remove_expired(at(LATE_MAX_MS + 100));
        assert!(!tombstones.supersedes(TagNumber(99), at(98)));
        assert!(tombstones.supersedes(TagNumber(100), at(99)));
    }
}
