//! Carries the values of an `int` tag over when a playbook declares it as a `number`.
//!
//! The value is copied, so that a rollback still finds it. Whatever removes the copy must remove the original too.

use crate::profile::ProfileMut;
use playbook::{Name, Playbook, Tag, TagValue, Timestamp};

impl ProfileMut<'_> {
    /// Copies each `int` value and aggregation state that is newer than its tag's own. Idempotent.
    pub(crate) fn widen_tags(&mut self, playbook: &Playbook) {
        for (&from, &to) in &playbook.widened_tags {
            let is_derived = playbook.tags.get(&to).is_some_and(|tag| tag.derived.is_some());
            if is_derived
                && let Some(at) = self.derivations.newest(from)
                && self.derivations.newest(to) < Some(at)
                && !self.derivations.tombstones.supersedes(to, at)
            {
                self.derivations_mut().copy_state(from, to);
            }
            if let Some(entry) = self.tags.get(from)
                && let TagValue::Int(int) = entry.value
                && self.tags.transient_entry(from).is_none()
                && self.tags.get(to).is_none_or(|current| current.as_of < entry.as_of)
                && !self.derivations.tombstones.supersedes(to, entry.as_of)
            {
                let as_of = entry.as_of;
                let source = Name::clone(self.tags.source(entry));
                self.tags_mut().put(to, TagValue::Number(int as f64), as_of, &source);
            }
        }
    }

    /// Removes the value that the tag had as an `int`.
    pub(crate) fn remove_int_value(&mut self, tag: &Tag) {
        if let Some(number) = tag.int_number {
            self.derivations_mut().remove(number);
            self.tags_mut().remove(number, Timestamp::MAX);
        }
    }
}
