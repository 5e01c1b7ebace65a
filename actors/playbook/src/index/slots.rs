//! Maps each tag to the predicates and features that read it, with one look-up per customer tag.
//!
//! A decision looks up hundreds of scattered tags, so entries are kept small.

use crate::{Tag, TagNumber};
use std::collections::HashMap;
use std::ops::Range;

/// What offers read, by tag number.
#[derive(Debug, Default)]
pub struct TagSlots {
    slots: Vec<TagSlot>,
    /// By tag number: older values count as missing. Empty where no tag that offers read has such an age.
    ages_max_ms: Vec<Option<i64>>,
}

/// What offers read of a tag.
#[derive(Clone, Debug, Default)]
pub struct TagSlot {
    /// Groups of predicates over it: these numbers.
    pub groups: Range<u32>,
    /// Features over it: these numbers.
    pub features: Range<u32>,
}

impl TagSlot {
    #[inline]
    fn is_empty(&self) -> bool {
        self.groups.is_empty() && self.features.is_empty()
    }
}

impl TagSlots {
    /// What offers read of a tag, if any does.
    #[inline]
    pub fn of(&self, tag: TagNumber) -> Option<&TagSlot> {
        self.slots.get(tag.0 as usize).filter(|slot| !slot.is_empty())
    }

    /// How old a value of a tag may be; `None`: as old as it likes.
    #[inline]
    pub fn age_max_ms(&self, tag: TagNumber) -> Option<i64> {
        self.ages_max_ms.get(tag.0 as usize).copied().flatten()
    }

    /// Notes that a group of predicates is about a tag. Groups of one tag come one after the other.
    pub fn add_group(&mut self, tag: TagNumber, group: u32) {
        append(&mut self.slot_mut(tag).groups, group);
    }

    /// Notes that a feature is about a tag. Features of one tag come one after the other.
    pub fn add_feature(&mut self, tag: TagNumber, feature: u32) {
        append(&mut self.slot_mut(tag).features, feature);
    }

    /// Copies from the declared tags how old values may be.
    pub fn learn_ages(&mut self, tags: &HashMap<TagNumber, Tag>) {
        for tag in tags.values().filter(|tag| tag.age_max_ms.is_some()) {
            if self.of(tag.number).is_some() {
                self.ages_max_ms.resize(self.slots.len(), None);
                self.ages_max_ms[tag.number.0 as usize] = tag.age_max_ms;
            }
        }
    }

    /// Bytes on the heap.
    pub fn bytes(&self) -> usize {
        self.slots.len() * size_of::<TagSlot>() + self.ages_max_ms.len() * size_of::<Option<i64>>()
    }

    fn slot_mut(&mut self, tag: TagNumber) -> &mut TagSlot {
        let place = tag.0 as usize;
        if place >= self.slots.len() {
            self.slots.resize(place + 1, TagSlot::default());
        }
        &mut self.slots[place]
    }
}

fn append(numbers: &mut Range<u32>, number: u32) {
    if numbers.start == numbers.end {
        *numbers = number..number;
    }
    assert_eq!(numbers.end, number, "numbers of one tag follow each other");
    numbers.end += 1;
}
