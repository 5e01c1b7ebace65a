//! Counts the tag values rejected since the node started, to reveal bad data sources.
//!
//! The values are not stored: the sender gets an error and has to fix them.

use parking_lot::Mutex;
use playbook::TagNumber;
use std::collections::HashMap;

/// The number of rejected values per tag. Bounded by the tags that the playbook declares.
#[derive(Debug, Default)]
pub struct RefusedValues(Mutex<HashMap<TagNumber, u64>>);

impl RefusedValues {
    pub fn record(&self, tag: TagNumber, count: u64) {
        *self.0.lock().entry(tag).or_default() += count;
    }

    pub fn counts(&self) -> HashMap<TagNumber, u64> {
        self.0.lock().clone()
    }
}
