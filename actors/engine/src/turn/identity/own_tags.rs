//! While customers are merged, each keeps the latest value of every tag that is set under their own ids.
//!
//! A nightly file goes on listing both. Without this, an unmerge would leave the survivor with the other's phone number.

use crate::effects::Effects;
use crate::inputs::Turn;
use crate::state::profile::merges::{MergeUndo, SetTag};
use crate::state::profile::tags::TagVector;
use crate::state::{Customer, Section};
use playbook::TagNumber;
use playbook::base::msgpack;
use playbook::base::version::ClusterVersion;

impl Customer {
    /// Adds the turn's set tags to the undo records. `before` has the earlier tags, if the call names a merged customer.
    pub(crate) fn record_own_tags(
        &mut self,
        before: Option<&Section<TagVector>>,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) {
        let writes = std::mem::take(&mut self.set_tags);
        if writes.is_empty() || turn.version < ClusterVersion::V7 {
            return;
        }

        let mut merges = self.identity.merges.clone();
        for merge in &mut merges {
            let undo = &mut merge.undo;
            let (Some(mut merged), Some(mut replaced)) = (undo.merged(&self.id), undo.replaced(&self.id))
            else {
                continue;
            };
            match before.filter(|_| turn.link_number == Some(merge.link_number)) {
                Some(before) => {
                    undo.add_own_tags(&writes);
                    let mut earlier = Customer::new(&self.id);
                    earlier.tags = before.clone();
                    for write in writes.iter().filter(|write| !self.has_same_value(&earlier, write.number)) {
                        if !earlier.has_same_value(&merged, write.number) {
                            replaced.copy_tag_from(&earlier, write.number);
                        }
                        merged.copy_tag_from(self, write.number);
                    }
                }
                None => {
                    for write in &writes {
                        if is_undone(write.number, [&merged, &replaced]) {
                            write.apply_to(&mut replaced.tags);
                        }
                    }
                }
            }
            (undo.merged, undo.replaced) = (merged.encode().into(), replaced.encode().into());
        }

        if merges != self.identity.merges {
            self.identity.merges = merges;
            effects.changed = true;
        }
    }

    /// After an unmerge, takes what was set under this customer's ids meanwhile.
    pub(super) fn restore_own_tags(&mut self, undo: &MergeUndo) {
        undo.own_tags().iter().for_each(|write| write.apply_to(&mut self.tags));
    }
}

/// Whether an undo record covers the tag.
fn is_undone(tag: TagNumber, states: [&Customer; 2]) -> bool {
    states.iter().any(|state| state.tags.get(tag).is_some())
}

impl MergeUndo {
    fn own_tags(&self) -> Vec<SetTag> {
        self.work.as_ref().and_then(|work| msgpack::from_slice(&work.tags).ok()).unwrap_or_default()
    }

    fn add_own_tags(&mut self, writes: &[SetTag]) {
        let mut latest = self.own_tags();
        for write in writes {
            match latest.iter_mut().find(|other| other.number == write.number) {
                Some(other) if other.as_of > write.as_of => {}
                Some(other) => other.clone_from(write),
                None => latest.push(write.clone()),
            }
        }
        if let Some(work) = &mut self.work {
            work.tags = msgpack::to_vec(&latest).into();
        }
    }
}

impl SetTag {
    /// A newer value stays.
    fn apply_to(&self, tags: &mut TagVector) {
        match &self.value {
            Some(value) => _ = tags.write(self.number, value.clone(), self.as_of, &self.source),
            None => _ = tags.remove(self.number, self.as_of),
        }
    }
}
