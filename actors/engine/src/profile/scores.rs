//! Tags computed by imported models. They are evaluated in each turn and never stored, so a new model applies to all customers at
//! once.

use crate::profile::ProfileMut;
use crate::state::{Customer, Section};
use playbook::models::ImportedModel;
use playbook::{Playbook, TagValue, Timestamp};

impl ProfileMut<'_> {
    /// Re-evaluates all models after a tag change, and records which scores changed.
    pub(crate) fn rescore(&mut self, playbook: &Playbook, now: Timestamp) {
        for model in &playbook.models {
            if self.score(model, playbook, now) {
                self.record_tag_change(model.tag, playbook);
            }
        }
    }

    /// Evaluates a model. Returns whether its tag changed.
    pub(crate) fn score(&mut self, model: &ImportedModel, playbook: &Playbook, now: Timestamp) -> bool {
        let value = |customer: &Customer| customer.tags.get(model.tag).map(|entry| entry.value.clone());
        let before = value(self);
        let score = model.predict(|tag| self.fresh_tag(tag, playbook, now));
        match score.filter(|_| self.may_write_tag(model.tag, playbook, now)) {
            Some(score) => {
                Section::transient_mut(self.tags_mut()).set_transient(
                    model.tag,
                    TagValue::Number(score),
                    now,
                );
            }
            None => Section::transient_mut(self.tags_mut()).clear_transient(model.tag),
        }
        value(self) != before
    }
}
