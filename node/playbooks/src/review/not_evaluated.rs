//! Finds the changes that a backtest and a what-if can't evaluate. Both take single decisions for customers as they are stored.

use crate::files::difference::{by_id, changed_items, format_section};
use crate::{AcceptedPlaybook, PlaybookError, Playbooks, run_blocking};
use node_web::Core;
use playbook::base::version::ClusterVersion;
use serde_json::Value as Json;

/// The sections that act before or after a decision.
const SECTIONS: [&str; 13] = [
    "journeys",
    "orders",
    "vouchers",
    "events",
    "lifecycle",
    "fences",
    "channels",
    "preferred_channel",
    "best_hour",
    "blocklists",
    "texts",
    "layouts",
    "replies",
];
/// The same of an offer's keys.
const OFFER_KEYS: [&str; 9] =
    ["accepted_by", "order", "cost", "content", "variants", "on_done", "on_failed", "answer_within", "lasts"];

/// Such as `journeys: win-back` and `accepted_by of offers: bonus`. Empty until `ClusterVersion::V7`, since the result is stored.
pub async fn find(core: &Core, candidate: &AcceptedPlaybook) -> Result<Vec<String>, PlaybookError> {
    let Some(active) = core.node.playbook().filter(|_| ClusterVersion::V7.is_active()) else {
        return Ok(Vec::new());
    };
    let [before, after] = core.state::<Playbooks>().documents_with(&active.playbook.id, candidate).await?;
    run_blocking(move || describe(&before, &after)).await
}

fn describe(before: &Json, after: &Json) -> Vec<String> {
    let sections = SECTIONS.into_iter().filter(|section| before[section] != after[section]);
    let sections =
        sections.map(|section| format_section(section, &changed_items(&before[section], &after[section])));

    let [offers_before, offers_after] = [before, after].map(|document| by_id(&document["offers"]));
    let offer_keys = OFFER_KEYS.into_iter().filter_map(|key| {
        let is_changed = |id: &&str| {
            offers_before.get(id).and_then(|offer| value_of(offer, key)) != value_of(offers_after[id], key)
        };
        let ids = Vec::from_iter(offers_after.keys().copied().filter(is_changed));
        (!ids.is_empty()).then(|| format_section(&format!("{key} of offers"), &ids))
    });
    sections.chain(offer_keys).collect()
}

/// An empty list counts as absent, because an offer's first extra key stores the others as empty.
fn value_of<'a>(offer: &'a Json, key: &str) -> Option<&'a Json> {
    let value = offer.get(key).unwrap_or(&offer["extras"][key]);
    (!value.is_null() && !value.as_array().is_some_and(Vec::is_empty)).then_some(value)
}
