//! Values that tags refused since the node started.
//!
//! They are stored nowhere: whoever sent them was told, and mends them. The count shows whose data are bad.

use playbook::TagNumber;
use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};

/// How many values each tag refused. No more tags than the playbook declares.
#[derive(Debug, Default)]
pub struct RefusedValues(Mutex<HashMap<TagNumber, u64>>);

impl RefusedValues {
    /// Counts more of them.
    pub fn note(&self, tag: TagNumber, count: u64) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner).entry(tag).or_default() += count;
    }

    pub fn counts(&self) -> HashMap<TagNumber, u64> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}
