//! Tags computed by models and formulas. They are evaluated in each turn and never stored, so a new model or formula applies to all
//! customers at once.

use crate::profile::ProfileMut;
use crate::profile::event::to_tag_value;
use crate::state::{Customer, Section};
use playbook::affinity::tag_as_f64;
use playbook::computed::{Computation, ComputedTag};
use playbook::{EventType, Playbook, RuleInputs, TagNumber, TagValue, Timestamp};

impl ProfileMut<'_> {
    /// Evaluates all models and formulas. The tags that change with time must be refreshed.
    pub(crate) fn compute_all(&mut self, playbook: &Playbook, now: Timestamp) {
        for tag in playbook.computed.all() {
            self.compute(tag, playbook, now);
            Section::transient_mut(self.tags_mut()).has_computed_tags = true;
        }
    }

    /// Evaluates them again after a tag change, if this turn needs them all, and records which scores changed.
    pub(crate) fn rescore(&mut self, playbook: &Playbook, now: Timestamp) {
        if playbook.computed.all().is_empty() || playbook.models.is_empty() && !self.tags.has_computed_tags {
            return;
        }
        for tag in playbook.computed.all() {
            // The readers of a formula have been notified of its inputs.
            if self.compute(tag, playbook, now) && matches!(tag.computation, Computation::Model(_)) {
                self.record_tag_change(tag.number, playbook);
            }
        }
    }

    /// Evaluates the formulas that are read after the updates of such an event.
    pub(super) fn compute_for_event(&mut self, event_type: &EventType, playbook: &Playbook, now: Timestamp) {
        for position in &event_type.formulas {
            self.compute(&playbook.computed.all()[*position], playbook, now);
        }
    }

    /// Returns whether the tag changed.
    fn compute(&mut self, tag: &ComputedTag, playbook: &Playbook, now: Timestamp) -> bool {
        let read = |input| self.fresh_tag(input, playbook, now);
        let value = FormulaInputs { customer: self, playbook, clock: now, read: &read }.evaluate(tag);
        let value = value.filter(|_| self.may_write_tag(tag.number, playbook, now));

        let current = |customer: &Customer| customer.tags.get(tag.number).map(|entry| entry.value.clone());
        let before = current(self);
        let tags = Section::transient_mut(self.tags_mut());
        match value {
            Some(value) => tags.set_transient(tag.number, value, now),
            None => {
                tags.clear_transient(tag.number);
                // A value from before the tag had a formula must not show through.
                if tag.computation.is_on_demand() && tags.get(tag.number).is_some() {
                    self.tags_mut().remove(tag.number, Timestamp::MAX);
                }
            }
        }
        current(self) != before
    }
}

/// What a computed tag reads.
pub(super) struct FormulaInputs<'a, 'r> {
    pub customer: &'a Customer,
    pub playbook: &'a Playbook,
    pub clock: Timestamp,
    pub read: &'r dyn Fn(TagNumber) -> Option<&'a TagValue>,
}

impl FormulaInputs<'_, '_> {
    pub fn evaluate(&self, tag: &ComputedTag) -> Option<TagValue> {
        let FormulaInputs { playbook, read, .. } = *self;
        match &tag.computation {
            Computation::Formula(formula) => {
                to_tag_value(formula.scalar(self)?, playbook.tags.get(&tag.number)?, playbook)
            }
            Computation::Model(ix) => playbook.models[*ix].predict(read).map(TagValue::Number),
            Computation::Score(ix) => playbook.predictions[*ix].score(read).map(TagValue::Number),
            Computation::Decile(ix) => {
                let prediction = &playbook.predictions[*ix];
                prediction.decile(tag_as_f64(read(prediction.tag)?)?).map(TagValue::Int)
            }
        }
    }
}

impl RuleInputs for FormulaInputs<'_, '_> {
    fn tag(&self, tag: TagNumber) -> Option<&TagValue> {
        (self.read)(tag)
    }

    fn zone(&self) -> Option<jiff::tz::TimeZone> {
        Some(self.customer.zone(self.playbook, self.clock))
    }

    fn now(&self) -> Timestamp {
        self.clock
    }
}
