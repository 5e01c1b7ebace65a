//! Values that tags refused since the node started.
//!
//! They are stored nowhere: whoever sent them was told, and mends them. The count shows whose data are bad.

use parking_lot::Mutex;
use playbook::TagNumber;
use std::collections::HashMap;

/// How many values each tag refused. No more tags than the playbook declares.
#[derive(Debug, Default)]
pub struct RefusedValues(Mutex<HashMap<TagNumber, u64>>);

impl RefusedValues {
    /// Counts more of them.
    pub fn note(&self, tag: TagNumber, count: u64) {
        *self.0.lock().entry(tag).or_default() += count;
    }

    pub fn counts(&self) -> HashMap<TagNumber, u64> {
        self.0.lock().clone()
    }
}
