//! Keeps the objection of an erased customer, who would otherwise return with the next export, and with marketing allowed.
//!
//! Only keyed hashes are kept: those of the addresses on the refused channels, and those of the customer's ids.

use super::lists::ListState;
use super::{Addresses, SuppressionCause};
use engine::inputs::addresses::ID_PREFIX;
use node_web::Core;
use node_web::customer::load_customer;
use node_web::error::Problem;
use playbook::addresses::SUPPRESSION;
use playbook::base::consent::ANY_CHANNEL;
use playbook::base::customer_id::CustomerId;
use playbook::base::version::ClusterVersion;
use playbook::{Playbook, Timestamp};
use std::collections::BTreeSet;

/// Call it before the customer is erased. The last of the `ids` is the customer's own. Returns whether there was an objection.
pub async fn keep_objection(core: &Core, ids: &[CustomerId]) -> Result<bool, Problem> {
    let (Some(active), Some(id), true) = (core.node.playbook(), ids.last(), ClusterVersion::V7.is_active())
    else {
        return Ok(false);
    };
    let playbook = &active.playbook;
    let customer = match load_customer(core, id).await {
        // An unreadable customer must still be erased.
        Err(problem) if !problem.is_transient() => return Ok(false),
        loaded => loaded?,
    };
    let is_refused = |channel: &str| customer.consents.refuses_channel(channel, playbook);
    let refused = Vec::from_iter(playbook.channels.keys().filter(|channel| is_refused(channel)));
    if refused.is_empty() && !is_refused(ANY_CHANNEL) {
        return Ok(false);
    }

    let addresses = Addresses::from_core(core);
    let enable_lookups = |state: &mut ListState| {
        state.has_objections = true;
        Ok(())
    };
    if !addresses.lists.cached().await?.has_objections() {
        addresses.lists.update(SUPPRESSION, &enable_lookups).await?;
    }

    let current =
        refused.into_iter().filter_map(|channel| customer.address(channel, playbook, (core.clock)()));
    let mut entries = BTreeSet::from_iter(current.map(|address| address.normalized));
    entries.extend(ids.iter().flat_map(|id| id_entries(id, playbook)));
    for entry in entries {
        addresses.suppress(&core.router, &entry, SuppressionCause::Erased).await?;
    }
    Ok(true)
}

/// Lifts the objections from before the time at which a number, or another id, passed to somebody else.
pub async fn lift_objection(core: &Core, id: &CustomerId, at: Timestamp) -> Result<(), Problem> {
    let addresses = Addresses::from_core(core);
    let Some(active) = core.node.playbook() else { return Ok(()) };
    if !addresses.lists.cached().await?.has_objections() {
        return Ok(());
    }

    for entry in id_entries(id, &active.playbook).chain([active.playbook.address_key(id.as_str())]) {
        addresses.lift_cause(&core.router, &entry, SuppressionCause::Erased, at).await?;
    }
    Ok(())
}

/// One for each spelling of the id.
fn id_entries(id: &CustomerId, playbook: &Playbook) -> impl Iterator<Item = String> {
    let spellings = playbook.normal_ids(id.as_str()).into_iter().chain([id.as_str().to_owned()]);
    spellings.map(|spelling| format!("{ID_PREFIX}{spelling}"))
}
