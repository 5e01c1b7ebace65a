//! The tags as the rules and formulas of an event read them.

use crate::state::Customer;
use playbook::{Playbook, TagKind, TagNumber, TagValue, Timestamp};

/// The current tags, except that a sum with `per` is that of the event's period. A late event therefore meets the limit of its own day.
pub(crate) struct TagsAtEvent<'a> {
    customer: &'a Customer,
    playbook: &'a Playbook,
    now: Timestamp,
    /// Empty if the event is not late.
    period_sums: Vec<(TagNumber, Option<TagValue>)>,
}

impl<'a> TagsAtEvent<'a> {
    pub fn new(customer: &'a Customer, playbook: &'a Playbook, at: Timestamp, now: Timestamp) -> Self {
        let mut period_sums = Vec::new();
        if at != now && !playbook.period_tags.is_empty() {
            let local_now = customer.local_now(playbook, now);
            for tag in playbook.period_tags.iter().filter_map(|number| playbook.tags.get(number)) {
                let value = customer.derivations.period_sum(tag, at, &local_now).map(|sum| match tag.kind {
                    TagKind::Int => TagValue::Int(sum.round() as i64),
                    _ => TagValue::Number(sum),
                });
                period_sums.push((tag.number, value));
            }
        }
        TagsAtEvent { customer, playbook, now, period_sums }
    }

    pub fn get(&self, tag: TagNumber) -> Option<&TagValue> {
        let current = self.customer.fresh_tag(tag, self.playbook, self.now)?;
        match self.period_sums.iter().find(|(number, _)| *number == tag) {
            Some((_, sum)) => sum.as_ref(),
            None => Some(current),
        }
    }
}
