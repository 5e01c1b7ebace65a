//! Maps each tag to the predicates and features that read it, with one look-up per customer tag.
//!
//! A decision looks up hundreds of scattered tags, so entries are kept small.

use crate::{DeclaredTags, TagNumber};
use std::ops::Range;

/// The predicates and features of each tag, by tag number.
#[derive(Debug, Default)]
pub struct TagSlots {
    slots: Vec<TagSlot>,
    /// Maximum ages by tag number; older values count as missing. Empty if no tag that offers read has one.
    ages_max_ms: Vec<Option<i64>>,
}

/// The predicates and features that read one tag.
#[derive(Clone, Debug, Default)]
pub struct TagSlot {
    /// The indices of the tag's predicate groups.
    pub groups: Range<u32>,
    /// The indices of the tag's features.
    pub features: Range<u32>,
}

impl TagSlot {
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.groups.is_empty() && self.features.is_empty()
    }
}

impl TagSlots {
    /// `None` or an empty slot if no offer reads the tag. Does not read the slot, so that a caller can prefetch it.
    #[inline]
    pub fn get(&self, tag: TagNumber) -> Option<&TagSlot> {
        self.slots.get(tag.0 as usize)
    }

    /// Whether an offer reads any tag with one of these numbers.
    pub fn reads_any(&self, numbers: Range<u32>) -> bool {
        self.slots.iter().take(numbers.end as usize).skip(numbers.start as usize).any(|slot| !slot.is_empty())
    }

    /// The maximum age of the tag's values, if limited.
    #[inline]
    pub fn age_max_ms(&self, tag: TagNumber) -> Option<i64> {
        self.ages_max_ms.get(tag.0 as usize).copied().flatten()
    }

    /// Registers a predicate group. A tag's groups must be numbered consecutively.
    pub fn add_group(&mut self, tag: TagNumber, group: u32) {
        append(&mut self.slot_mut(tag).groups, group);
    }

    /// Registers a feature. A tag's features must be numbered consecutively.
    pub fn add_feature(&mut self, tag: TagNumber, feature: u32) {
        append(&mut self.slot_mut(tag).features, feature);
    }

    /// Copies the maximum ages from the tag declarations.
    pub fn load_max_ages(&mut self, tags: &DeclaredTags) {
        for tag in tags.values().filter(|tag| tag.age_max_ms.is_some()) {
            if self.get(tag.number).is_some_and(|slot| !slot.is_empty()) {
                self.ages_max_ms.resize(self.slots.len(), None);
                self.ages_max_ms[tag.number.0 as usize] = tag.age_max_ms;
            }
        }
    }

    fn slot_mut(&mut self, tag: TagNumber) -> &mut TagSlot {
        let ix = tag.0 as usize;
        if ix >= self.slots.len() {
            self.slots.resize(ix + 1, TagSlot::default());
        }
        &mut self.slots[ix]
    }
}

fn append(numbers: &mut Range<u32>, number: u32) {
    if numbers.start == numbers.end {
        *numbers = number..number;
    }
    assert_eq!(numbers.end, number, "a tag's numbers must be consecutive");
    numbers.end += 1;
}
