//! Finds the indicators that would look complete and be wrong, and the protections that would read one while it is missing.

use super::tags::PROTECTIONS;
use engine::state::Customer;
use node_api::uses::{Breakage, INDICATOR_INCOMPLETE, ItemUser};
use node_web::{Core, sample};
use playbook::base::day::Day;
use playbook::base::version::ClusterVersion;
use playbook::lawful::is_service;
use playbook::references::Item;
use playbook::{Playbook, Tag, TagNumber, Timestamp};
use std::collections::BTreeSet;
use std::sync::Arc;
use tracing::warn;

/// Reads customers only if an indicator is added or changed.
pub(super) async fn find(
    core: &Core,
    active: &Arc<Playbook>,
    next: &Playbook,
    now: Timestamp,
) -> Vec<Breakage> {
    let mut breakages = Vec::new();
    if !ClusterVersion::V7.is_active() {
        return breakages;
    }
    let mut add = |tag: &Tag, code, text| {
        breakages.push(Breakage {
            loses_protection: true,
            ..ItemUser::new("tag", &tag.id, None).breakage(code, text)
        });
    };

    let mut tags = Vec::from_iter(next.tags.values());
    tags.sort_by_key(|tag| &tag.id);
    let mut stored = None;
    for tag in tags {
        let before = active.tag(&tag.id).map(|tag| unprotected_readers(tag, active, now)).unwrap_or_default();
        if let Some(reader) = unprotected_readers(tag, next, now).difference(&before).next() {
            let text = format!(
                "{} {} reads it, and it is missing until its window is covered; fill it first",
                reader.kind(),
                reader.id
            );
            add(tag, "indicator_missing", text);
        }

        let Some(problem) = describe_gap(tag, active, next, now) else { continue };
        if stored.is_none() {
            stored = Some(tags_with_state(core, active).await);
        }
        let updates = next
            .updates_of(tag.number)
            .filter_map(|(kind, _)| active.events.get(kind))
            .flat_map(|event| &event.updates);
        let mut witnesses = updates.filter_map(|update| update.change.target_tag());
        if witnesses.any(|witness| stored.iter().flatten().all(|stored| stored.contains(&witness))) {
            add(tag, INDICATOR_INCOMPLETE, problem);
        }
    }
    breakages
}

/// Why the tag would lack events, or count some twice, if they already flow.
fn describe_gap(tag: &Tag, active: &Playbook, next: &Playbook, now: Timestamp) -> Option<String> {
    let is_sliding = |tag: &Tag| tag.derived.as_ref().is_some_and(playbook::Derived::is_sliding);
    let since = |tag: &Tag| tag.coverage.map(|coverage| coverage.since);
    let tomorrow = Day::from_timestamp(now, &next.tenant.zone).plus(1);
    let before = active.tag(&tag.id).filter(|before| before.derived.is_some() || before.is_accumulated);

    match (before, tag.coverage) {
        (_, Some(coverage)) if coverage.filled_from.is_some() && coverage.since > now => Some(
            "it has filled_from before its since has come; fill it from all files before that day first"
                .to_owned(),
        ),
        (None, None) if is_sliding(tag) && next.can_be_filled(tag) => Some(format!(
            "its events already flow, so it would lack the earlier ones and look complete; add `since: {tomorrow}`"
        )),
        (None, Some(coverage)) if coverage.since < now => Some(format!(
            "its since has passed, so it would lack the events until now; write `since: {tomorrow}`"
        )),
        (None, Some(coverage)) if coverage.filled_from.is_some() => {
            Some("it has filled_from, and was never filled".to_owned())
        }
        (Some(before), _) => {
            let is_completed = tag.coverage.is_none() && before.is_covered(now, &active.tenant.zone);
            let is_changed = is_sliding(before) && is_sliding(tag) && before.derived != tag.derived
                || since(before) != since(tag) && !is_completed;
            is_changed.then(|| format!("its stored values were counted with another period or since; declare a new tag with `since: {tomorrow}`"))
        }
        _ => None,
    }
}

/// The pauses, caps, quiet hours, exits and service journeys that read the tag while it is missing, also through formulas.
fn unprotected_readers<'a>(tag: &Tag, playbook: &'a Playbook, now: Timestamp) -> BTreeSet<&'a Item> {
    if tag.is_covered(now, &playbook.tenant.zone) {
        return BTreeSet::new();
    }
    let dependents = playbook.computed.all().iter().filter(|computed| computed.inputs.contains(&tag.number));
    let missing = Vec::from_iter(dependents.map(|computed| computed.number).chain([tag.number]));

    let protects = |user: &&Item| match playbook.journeys.get(&user.id).filter(|_| user.section == "journeys")
    {
        Some(journey) => {
            let mut exit_tags =
                journey.exits.iter().filter_map(|exit| exit.when.as_ref()).flat_map(|when| when.reads_tags());
            is_service(&journey.purpose) || exit_tags.any(|read| missing.contains(&read))
        }
        None => PROTECTIONS.contains(&user.section),
    };
    let ids = missing.iter().filter_map(|number| playbook.dictionary.id(*number));
    ids.flat_map(|id| playbook.references.users_of("tags", id)).filter(protects).collect()
}

/// The tags that sampled customers have. An event flows if it updates one of them. `None`: unknown.
async fn tags_with_state(core: &Core, active: &Arc<Playbook>) -> Option<BTreeSet<TagNumber>> {
    let add = |tags: &mut BTreeSet<TagNumber>, customer: &Customer, _| {
        tags.extend(customer.tags.iter().map(|entry| entry.number).chain(customer.derivations.tags()));
    };
    let sampled = sample::fold(core, active, BTreeSet::new(), add).await;
    Some(
        sampled
            .inspect_err(|error| warn!(%error, "could not sample customers, so every event may flow"))
            .ok()?
            .0,
    )
}
