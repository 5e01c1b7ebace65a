//! Says what has been done about each item since it was found.

use crate::results::changes::{Changes, Publication, related_items};
use crate::results::item::Item;
use node_api::attention::{AttentionItem, WORSE};
use node_web::Core;
use node_web::access::caller::Caller;
use node_web::error::Problem;
use playbook::base::day::Day;
use playbook::base::hold::HoldScope;
use playbook::base::timestamp::DAY_MS;
use playbook::base::version::ClusterVersion;
use playbook::{Playbook, Timestamp};

/// A publication may have caused an item that was found up to so much later.
const CAUSE_WITHIN_MS: i64 = 21 * DAY_MS;

/// Drops the losses of stopped offers, and adds titles and actions to the other items.
pub(super) async fn add(core: &Core, items: &mut Vec<AttentionItem>) -> Result<(), Problem> {
    let is_stopped = |item: &AttentionItem| {
        item.named_offer().is_some_and(|offer| core.node.holds().stop_of(offer).is_some())
    };
    items.retain(|item| item.reason != WORSE || !is_stopped(item));

    let Some(active) = core.node.playbook().filter(|_| !items.is_empty() && ClusterVersion::V7.is_active())
    else {
        return Ok(());
    };
    let changes = Changes::read(&*core.store).await?;
    for item in items {
        let offer = item.named_offer().and_then(|id| active.playbook.offer(id));
        item.offer_title =
            offer.filter(|offer| *offer.title != *offer.id).map(|offer| offer.title.to_string());
        item.action = latest_action(core, &active.playbook, &changes, item);
    }
    Ok(())
}

fn latest_action(
    core: &Core,
    playbook: &Playbook,
    changes: &Changes,
    item: &AttentionItem,
) -> Option<String> {
    let since = item.since?.0;
    let subject = match &*item.kind {
        "offer" => Item::Offer(&item.id),
        "journey" => Item::Journey(&item.id),
        _ => Item::Campaign(&item.id),
    };
    let mut related = related_items(subject, playbook);
    related.extend(item.offer.as_deref().map(Item::Offer));

    let suspects = Vec::from_iter(
        changes
            .publications
            .iter()
            .filter(|earlier| (0..CAUSE_WITHIN_MS).contains(&since.since_ms(earlier.at))),
    );
    let responds = |publication: &&Publication| {
        related.iter().any(|item| publication.edits(*item))
            || suspects.iter().any(|suspect| publication.edits_the_same_as(suspect))
    };
    let publications =
        changes.publications.iter().filter(responds).map(|publication| {
            (publication.at, "published", publication.by.clone(), publication.description())
        });

    let holds = core.node.holds();
    let pauses = holds.iter().filter(|hold| Item::held_by(hold).is_some_and(|held| related.contains(&held)));
    let pauses = pauses.map(|hold| {
        let verb = if hold.scope == HoldScope::Stop { "stopped" } else { "paused" };
        (hold.at, verb, Some(hold.by.to_string()), hold.reason.to_string())
    });

    let (at, verb, by, reason) = publications.chain(pauses).filter(|action| action.0 > since).max()?;
    Some(describe(playbook, verb, at, by.as_deref(), &reason))
}

/// Such as `published on 2026-03-02 by Ada (Undo the boost)`.
pub(super) fn describe(
    playbook: &Playbook,
    verb: &str,
    at: Timestamp,
    by: Option<&str>,
    reason: &str,
) -> String {
    let by = by.filter(|name| *name != Caller::Anonymous.name()).map(|name| format!(" by {name}"));
    format!(
        "{verb} on {}{} ({reason})",
        Day::from_timestamp(at, &playbook.tenant.zone),
        by.unwrap_or_default()
    )
}
