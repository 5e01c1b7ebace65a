//! Data quality of a customer's tags: present, stale or out of range. Consent is not considered.

use crate::state::{Customer, is_stale};
use playbook::{Playbook, TagNumber, Timestamp};

/// A declared tag that a customer has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TagQuality {
    pub number: TagNumber,
    /// Older than its `max_age`: counts as missing.
    pub is_stale: bool,
    /// Outside the declared range: the value was set by an event or journey, or before the range was declared.
    pub is_out_of_range: bool,
}

impl Customer {
    /// One entry per declared tag that the customer has. Call [`Customer::refresh`] first.
    pub fn tag_quality(&self, playbook: &Playbook, now: Timestamp) -> Vec<TagQuality> {
        let mut qualities = Vec::with_capacity(self.tags.len());
        self.tags.for_each(|entry| {
            let Some(tag) = playbook.tags.get(&entry.number) else { return };
            qualities.push(TagQuality {
                number: entry.number,
                is_stale: is_stale(tag.age_max_ms, entry.as_of, now),
                is_out_of_range: tag.range().is_some_and(|range| !range.contains(&entry.value)),
            });
        });
        qualities
    }
}
