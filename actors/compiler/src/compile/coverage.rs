//! Compiles `since` and `filled_from` of tags.

use crate::source::{Source, Tag as RawTag, Text};
use crate::text::DiagnosticSink;
use playbook::base::day::Day;
use playbook::coverage::Coverage;
use playbook::{Playbook, Timestamp};

pub fn apply(source: &Source, playbook: &mut Playbook, diagnostics: &mut DiagnosticSink) {
    for raw in &source.tags {
        let Some(coverage) = coverage(raw, playbook, diagnostics) else { continue };
        let number = playbook.tag_numbers.get(raw.id.value.as_str());
        let Some(tag) = number.and_then(|number| playbook.tags.get_mut(number)) else { continue };

        tag.coverage = Some(coverage);
        if tag.is_accumulated && coverage.filled_from.is_none() {
            tag.age_max_ms = Some(i64::MIN);
        }
        let updates = playbook.events.values_mut().flat_map(|event| &mut event.updates);
        for update in updates.filter(|update| update.change.changed_tag() == Some(tag.number)) {
            update.since = Some(coverage.since);
        }
    }
}

fn coverage(raw: &RawTag, playbook: &Playbook, diagnostics: &mut DiagnosticSink) -> Option<Coverage> {
    let key = raw.since.as_ref().or(raw.filled_from.as_ref())?;
    let tag = playbook.tag(&raw.id.value)?;
    let mut start_of = |date: &Text| -> Option<Timestamp> {
        let day = Day::parse(&date.value).filter(|_| !date.value.contains('T'));
        if day.is_none() {
            diagnostics.error(
                date.at,
                format!("tag {}: {} is not a date", tag.id, date.value),
                "write one such as 2027-03-10",
            );
        }
        Some(day?.start(&playbook.tenant.zone))
    };
    let since = start_of(key)?;
    let filled_from = raw.filled_from.as_ref().and_then(start_of);

    let (problem, fix) = if raw.since.is_none() {
        ("it has filled_from, and no since", "keep the since with which it was filled")
    } else if filled_from.is_some_and(|first| first > since) {
        ("filled_from is after since", "write the first day of the files")
    } else if tag.derived.is_none() && !tag.is_accumulated || !playbook.can_be_filled(tag) {
        (
            "since needs a window, days, a decaying sum or a total whose updates read only their event",
            "leave since out",
        )
    } else {
        return Some(Coverage { since, filled_from });
    };
    diagnostics.error(key.at, format!("tag {}: {problem}", tag.id), fix);
    None
}
