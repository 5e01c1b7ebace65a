//! Finds the monthly tags that count the same thing, such as the usage of this month and of the last.

use playbook::{Derived, EventChange, Playbook, TagNumber};
use std::collections::{BTreeMap, BTreeSet};

/// Groups the monthly tags by the event types, conditions and formulas of their updates.
pub(super) fn group_tags(playbook: &Playbook) -> Vec<Vec<TagNumber>> {
    let mut inputs_by_tag = BTreeMap::<TagNumber, BTreeSet<_>>::new();
    for (kind, event) in &playbook.events {
        for update in &event.updates {
            if let EventChange::Amount(number, formula) = &update.change
                && playbook
                    .tags
                    .get(number)
                    .is_some_and(|tag| matches!(tag.derived, Some(Derived::Months(_))))
            {
                let condition = update.when.as_ref().map(playbook::Rule::text);
                inputs_by_tag.entry(*number).or_default().insert((kind, condition, formula.text()));
            }
        }
    }
    let mut series = BTreeMap::<_, Vec<TagNumber>>::new();
    for (number, inputs) in inputs_by_tag {
        series.entry(inputs).or_default().push(number);
    }
    series.into_values().collect()
}
