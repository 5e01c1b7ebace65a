//! Advice in the review of a change: the compiler's warnings about the changed items, and caps that a stricter one overrides.

use super::inputs::placement_label;
use crate::formatting::{capitalize, format_duration, id_label};
use crate::ui::{self, Tone};
use compiler::compile::duration_ms;
use maud::{Html, html};
use node_api::causes::by_cause;
use node_api::playbook::MistakeAnswer;
use node_api::playbook_edit::ItemChange;
use playbook::Playbook;
use playbook::base::timestamp::DAY_MS;
use playbook::contact_rules::{Cap, CapSubject, CapWindow};
use serde_json::Value as Json;
use std::collections::BTreeSet;

/// Nearly all that a cap counts is marketing, so this condition narrows none.
const IS_MARKETING: &str = "c.purpose == 'marketing'";

/// Lists the warnings that concern a changed item. One that repeats for several texts appears once, with their channels.
pub(super) fn warnings(diagnostics: &[MistakeAnswer], changes: &[ItemChange]) -> Html {
    let changed =
        BTreeSet::from_iter(changes.iter().map(|change| format!("{}/{}", change.section, change.id)));
    let relevant =
        diagnostics.iter().filter(|warning| warning.item.as_ref().is_some_and(|item| changed.contains(item)));

    let mut entries: Vec<(String, BTreeSet<String>)> = Vec::new();
    for (warning, others) in by_cause(relevant) {
        // Only for display: a sentence without this label is shown whole.
        let in_text = warning.what.split_once(", content of ").and_then(|(_, rest)| rest.split_once(": "));
        let problem = in_text.map_or(&*warning.what, |(_, problem)| problem);
        let text = format!("{}{others}. {}.", capitalize(problem), capitalize(&warning.fix));

        let channel = in_text.map(|(key, _)| placement_label(key));
        match entries.iter_mut().find(|(other, _)| *other == text) {
            Some((_, channels)) => channels.extend(channel),
            None => entries.push((text, BTreeSet::from_iter(channel))),
        }
    }

    html! {
        @if !entries.is_empty() {
            (ui::notice(Tone::Info, html! {
                strong { "Worth a look" }
                ul { @for (text, channels) in &entries {
                    li { @if !channels.is_empty() { (Vec::from_iter(channels.iter().cloned()).join(", ")) ": " } (text) }
                } }
            }))
        }
    }
}

/// Warns of each new or changed cap that customers can't reach, because an unchanged one stops them first.
pub(super) fn stricter_caps(playbook: &Playbook, items: &[ItemChange]) -> Html {
    let changes = || items.iter().filter(|change| change.section == "caps");
    let unchanged = || playbook.caps.iter().filter(|cap| changes().all(|change| *change.id != *cap.id));
    let overridden = changes().filter_map(|change| {
        Some((change, unchanged().find(|cap| change.after.iter().any(|item| overrides(cap, item)))?))
    });
    html! {
        @for (change, cap) in overridden {
            (ui::notice(Tone::Warn, html! {
                strong { "A stricter cap overrides “" bdi { (id_label(&change.id)) } "”. " }
                "“" bdi { (id_label(&cap.id)) } "” allows at most " (cap.limit) " "
                @match cap.window {
                    CapWindow::Calendar(unit) => { "per " (unit.as_str()) }
                    CapWindow::Rolling { length_ms } => { "in " (format_duration(length_ms / 1_000)) }
                    CapWindow::Lifetime => "in all",
                }
                ", and still applies. Raise or remove it if the new limit should count."
            }))
        }
    }
}

/// Whether `cap` counts all that the cap `item` counts, and allows fewer contacts in the window of `item`.
fn overrides(cap: &Cap, item: &Json) -> bool {
    let is_per_customer =
        cap.subject == CapSubject::Customer && matches!(item["subject"].as_str(), None | Some("customer"));
    let counts_alike = item["counts"].is_null() || item["counts"] == "reserved";
    let covers = conditions(cap.matches.public_text())
        .is_subset(&conditions(item["match"].as_str().unwrap_or("true")));
    let length_ms = match cap.window {
        CapWindow::Calendar(unit) => calendar_ms(unit.as_str()),
        CapWindow::Rolling { length_ms } => Some(length_ms),
        CapWindow::Lifetime => None,
    };
    let window = &item["window"];
    let item_ms =
        window["rolling"].as_str().map_or_else(|| calendar_ms(window["calendar"].as_str()?), duration_ms);
    let (Some(length_ms), Some(item_ms), Some(limit)) = (length_ms, item_ms, item["limit"].as_u64()) else {
        return false;
    };
    let allowed =
        u64::from(cap.limit).saturating_mul(item_ms.unsigned_abs().div_ceil(length_ms.unsigned_abs().max(1)));
    is_per_customer && counts_alike && covers && (allowed < limit || allowed == limit && length_ms > item_ms)
}

/// The conditions that a rule requires together. A rule with alternatives or groups counts as one.
fn conditions(rule: &str) -> BTreeSet<String> {
    let parts =
        if rule.contains("||") || rule.contains("!(") { vec![rule] } else { rule.split("&&").collect() };
    let parts = parts.into_iter().map(|part| part.trim().replace('"', "'"));
    parts.filter(|part| part != "true" && part != IS_MARKETING).collect()
}

fn calendar_ms(unit: &str) -> Option<i64> {
    let days =
        [("day", 1), ("week", 7), ("month", 30), ("quarter", 91)].into_iter().find(|(name, _)| *name == unit);
    days.map(|(_, days)| days * DAY_MS)
}
