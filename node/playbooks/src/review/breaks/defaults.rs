//! Finds what would change its meaning although its author wrote nothing new, because the files are those of an earlier edition.

use super::NextVersion;
use crate::files::edition::is_omitted;
use crate::{PlaybookError, Playbooks, run_blocking};
use compiler::edition::{Setting, has_unresolved_price, settings};
use compiler::source::Source;
use node_api::uses::{Breakage, ItemUser};
use playbook::base::case_folding::is_same_name;
use playbook::fields::ORIGIN_FIELDS;
use playbook::{Playbook, Rule};
use std::collections::BTreeSet;
use std::sync::Arc;

pub(super) async fn find(
    playbooks: &Playbooks,
    active: &Playbook,
    next: &NextVersion,
) -> Result<Vec<Breakage>, PlaybookError> {
    let mut breakages = changed_matches(active, &next.playbook);

    let sources = [playbooks.source(&active.id).await?, Arc::clone(&next.source)];
    let compare =
        move || (changed_prices(&sources[0], &sources[1]), moved_settings(&sources[0], &sources[1]));
    let (prices, moved) = run_blocking(compare).await?;
    breakages.extend(prices);
    if moved.is_empty() {
        return Ok(breakages);
    }

    let files = match &next.files {
        Some(files) => Arc::clone(files),
        None => Arc::new(
            playbooks.uploaded_files(&next.playbook.id).await?.map_or_else(Vec::new, |kept| kept.files),
        ),
    };
    let omitted =
        move || Vec::from_iter(moved.iter().filter(|setting| is_omitted(setting, &files)).map(describe));
    breakages.extend(run_blocking(omitted).await?);
    Ok(breakages)
}

/// The settings that go from their old default to the current one.
fn moved_settings(active: &Source, next: &Source) -> Vec<Setting> {
    let is_old = |setting: &Setting| setting.value == setting.old && setting.old != setting.new;
    let old = BTreeSet::from_iter(settings(active).into_iter().filter(is_old).map(|setting| setting.path));
    settings(next)
        .into_iter()
        .filter(|setting| old.contains(&setting.path) && setting.value != setting.old)
        .collect()
}

fn describe(Setting { path, old, new, .. }: &Setting) -> Breakage {
    let text = format!("it is {old}, and would take its default, {new}; write out the value that you want");
    breakage("setting", &path.join("."), text)
}

/// Caps and quiet hours whose `c.journey` or `c.campaign` is a field of the request, and would become the contact's origin.
fn changed_matches(active: &Playbook, next: &Playbook) -> Vec<Breakage> {
    let reads = |rule: &Rule, field: &str| rule.reads_context().iter().any(|path| is_same_name(path, field));
    let before = matches(active);

    let mut breakages = Vec::new();
    for (kind, id, rule) in matches(next) {
        for (name, _) in ORIGIN_FIELDS.iter().filter(|(_, origin)| reads(rule, origin)) {
            if before.iter().any(|(_, old_id, old)| *old_id == id && reads(old, name)) {
                let text = format!(
                    "c.{name} is a field of the request's context, and would be the {name} that sends the message; a field \
                     of your own needs another name"
                );
                breakages.push(breakage(kind, id, text));
            }
        }
    }
    breakages
}

/// The rules of caps and quiet hours, each with the kind and the id of its item.
fn matches(playbook: &Playbook) -> Vec<(&'static str, &str, &Rule)> {
    let caps = playbook.caps.iter().map(|cap| ("cap", &*cap.id, &cap.matches));
    let quiet_hours = playbook.quiet_hours.iter().map(|hours| ("setting", "quiet_hours", &hours.matches));
    caps.chain(quiet_hours).collect()
}

/// Offers whose value reads a `c.price` that only a price plan would set.
fn changed_prices(active: &Source, next: &Source) -> Vec<Breakage> {
    let is_resolved = |id: &str| {
        let index = next.offers.binary_search_by(|offer| offer.id.value.as_str().cmp(id));
        index.is_ok_and(|index| !has_unresolved_price(&next.offers[index]))
    };
    let text =
        "c.price in its value would be the offer's own price, which changes whether and where it is ranked";
    let changed =
        active.offers.iter().filter(|offer| has_unresolved_price(offer) && is_resolved(&offer.id.value));
    changed.map(|offer| breakage("offer", &offer.id.value, text.to_owned())).collect()
}

fn breakage(kind: &'static str, id: &str, text: String) -> Breakage {
    Breakage { loses_protection: true, ..ItemUser::new(kind, id, None).breakage("changed_default", text) }
}
