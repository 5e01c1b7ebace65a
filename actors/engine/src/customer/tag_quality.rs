//! How good a customer's tags are: which are there, too old to be used, or outside their range.
//!
//! Leaves out whether decisions may use them; that is a matter of consents.

use super::{Customer, is_stale};
use playbook::base::timestamp::Timestamp;
use playbook::{Playbook, TagNumber};

/// A declared tag that a customer has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TagQuality {
    pub number: TagNumber,
    /// Older than its `max_age`: counts as missing.
    pub is_stale: bool,
    /// Outside its range: it came by an event or a journey, or before there was this range.
    pub is_out_of_range: bool,
}

impl Customer {
    /// Each declared tag that the customer has. The customer was brought up to now ([`Customer::refresh`]).
    pub fn tag_quality(&self, playbook: &Playbook, now: Timestamp) -> Vec<TagQuality> {
        let mut all = Vec::with_capacity(self.tags.len());
        self.tags.for_each(|entry| {
            let Some(tag) = playbook.tags.get(&entry.number) else { return };
            all.push(TagQuality {
                number: entry.number,
                is_stale: is_stale(tag.age_max_ms, entry.as_of, now),
                is_out_of_range: tag.range().is_some_and(|range| !range.holds(&entry.value)),
            });
        });
        all
    }
}
