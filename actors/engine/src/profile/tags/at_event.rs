//! The tags as the rules and formulas of an event read them.

use crate::profile::computed::FormulaInputs;
use crate::state::Customer;
use playbook::base::day::Day;
use playbook::{Derived, Playbook, TagKind, TagNumber, TagValue, Timestamp};
use std::cell::OnceCell;

/// The current tags, except that a sum with `per` is that of the event's period. A late event therefore meets the limit of its own day.
/// Formula tags are evaluated when they are first read, so they follow the preceding updates.
pub(crate) struct TagsAtEvent<'a> {
    customer: &'a Customer,
    playbook: &'a Playbook,
    now: Timestamp,
    /// The time that formula tags read.
    clock: Timestamp,
    /// The derived tags that had another value at the event's time. Empty if the event is not late.
    past_values: Vec<(TagNumber, Option<TagValue>)>,
    /// By position among the computed tags.
    formulas: OnceCell<Vec<OnceCell<Option<TagValue>>>>,
}

impl<'a> TagsAtEvent<'a> {
    pub fn new(customer: &'a Customer, playbook: &'a Playbook, at: Timestamp, now: Timestamp) -> Self {
        let mut past_values = Vec::new();
        if at != now && !playbook.period_tags.is_empty() {
            let local_now = customer.local_now(playbook, now);
            for tag in playbook.period_tags.iter().filter_map(|number| playbook.tags.get(number)) {
                let value = customer.derivations.period_sum(tag, at, &local_now).map(|sum| match tag.kind {
                    TagKind::Int => TagValue::Int(sum.round() as i64),
                    _ => TagValue::Number(sum),
                });
                past_values.push((tag.number, value));
            }
        }
        TagsAtEvent { customer, playbook, now, clock: now, past_values, formulas: OnceCell::new() }
    }

    /// Formula tags read this time instead of the present.
    pub fn with_clock(self, clock: Timestamp) -> Self {
        TagsAtEvent { clock, formulas: OnceCell::new(), ..self }
    }

    /// Windows begin where they did at the clock's time, and a sum of days ends with its day. Windows keep their later events.
    pub fn with_past_windows(mut self) -> Self {
        let mut local_now = self.customer.local_now(self.playbook, self.now);
        for tag in self.customer.derivations.tags().filter_map(|number| self.playbook.tags.get(&number)) {
            local_now.now = match &tag.derived {
                Some(Derived::Days(_)) => {
                    let zone = &local_now.calendar.zone;
                    Day::from_timestamp(self.clock, zone).plus(1).start(zone).min(self.now)
                }
                Some(derived) if derived.is_sliding() => self.clock,
                _ => continue,
            };
            let value = self.customer.derived_value(tag, self.playbook, &local_now);
            self.past_values.push((tag.number, value.map(|(value, _)| value)));
        }
        TagsAtEvent { formulas: OnceCell::new(), ..self }
    }

    pub fn get(&self, tag: TagNumber) -> Option<&TagValue> {
        let TagsAtEvent { customer, playbook, clock, .. } = *self;
        if let Some(position) = playbook.computed.position(tag)
            && let computed = &playbook.computed.all()[position]
            && computed.computation.is_on_demand()
        {
            let values = self.formulas.get_or_init(|| vec![OnceCell::new(); playbook.computed.all().len()]);
            let inputs = FormulaInputs { customer, playbook, clock, read: &|input| self.get(input) };
            let value = values[position].get_or_init(|| inputs.evaluate(computed));
            return value.as_ref().filter(|_| customer.may_write_tag(tag, playbook, self.now));
        }

        let current = customer.fresh_tag(tag, playbook, self.now);
        match self.past_values.iter().find(|(number, _)| *number == tag) {
            // A window may have been emptied since, but a tag that may not be read now stays hidden.
            Some((_, value)) if current.is_some() || self.has_emptied(tag) => value.as_ref(),
            _ => current,
        }
    }

    fn has_emptied(&self, tag: TagNumber) -> bool {
        self.clock != self.now && self.customer.tags.get(tag).is_none()
    }
}
