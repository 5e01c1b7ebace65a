//! The identity rules for ids that SDKs report.
//!
//! * A placeholder id is never linked.
//! * A sign-in links an anonymous id to a customer. It never merges two known customers.
//! * An anonymous id stays with the first customer who signed in with it.
//! * Beyond [`ANONYMOUS_IDS_MAX`](engine::state::ANONYMOUS_IDS_MAX) the oldest anonymous id is dropped, never the sign-in.
//! * Only [`link_previous_id`] merges known customers.

use super::alias::{link, unlink};
use super::merge::run_merge;
use super::{
    EntryRouter, IdentityChange, check_linkable, import_alias, merge, run_customer_step, unexpected_reply,
};
use engine::turn::Reply;
use playbook::base::command_error::CommandError;
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::{IdKind, IdentityReply, IdentityStep};
use playbook::base::value::Name;

/// Links an anonymous id to a customer and merges the visitor's history. Idempotent.
///
/// # Errors
/// Inner: `alias_is_customer` for the id of a known customer, `alias_taken` for another customer's alias, and those of [`merge()`].
/// Outer: a turn failed; retrying completes the change.
pub async fn sign_in<E: EntryRouter>(
    router: &E,
    customer: &CustomerId,
    anonymous_id: &CustomerId,
    merge_id: Name,
) -> IdentityChange<(), E::Error> {
    if let Err(refusal) = check_linkable([customer, anonymous_id]) {
        return Ok(Err(refusal));
    }

    let customer = record_id_kind(router, customer, IdKind::Known).await?.0;
    // An id without a profile has no history to merge, so a link suffices.
    if resolve_id(router, anonymous_id).await?.is_none() {
        let list_step = IdentityStep::RecordAnonymousId(anonymous_id.clone());
        match link(router, &customer, anonymous_id, list_step).await? {
            Ok(_) => return drop_surplus_ids(router, &customer).await.map(Ok),
            // A concurrent first call has created the visitor's profile.
            Err(refusal) if refusal.code == "alias_is_customer" => {}
            Err(refusal) => return Ok(Err(refusal)),
        }
    }

    let (holder, kind) = record_id_kind(router, anonymous_id, IdKind::Anonymous).await?;
    if holder == customer {
        return Ok(Ok(()));
    }
    if holder != *anonymous_id {
        let detail = "the anonymous id belongs to another customer, and stays there".to_owned();
        return Ok(Err(CommandError { code: "alias_taken", detail }));
    }
    // The survivor checks this again on the frozen state. Checking first keeps a known customer from being frozen.
    if kind == IdKind::Known {
        let detail =
            "the anonymous id is a known customer's; a sign-in never merges two customers".to_owned();
        return Ok(Err(CommandError { code: "alias_is_customer", detail }));
    }

    match run_merge(router, &customer, IdentityStep::OpenSignIn { merge_id, from: holder }).await? {
        Ok(_) => drop_surplus_ids(router, &customer).await.map(Ok),
        Err(refusal) => Ok(Err(refusal)),
    }
}

/// Links a previous id to a customer, merging any known customer that has this id. For trusted callers only.
pub async fn link_previous_id<E: EntryRouter>(
    router: &E,
    customer: &CustomerId,
    previous: &CustomerId,
    merge_id: Name,
) -> IdentityChange<(), E::Error> {
    if let Err(refusal) = check_linkable([customer, previous]) {
        return Ok(Err(refusal));
    }

    if customer != previous && resolve_id(router, previous).await?.is_none() {
        match import_alias(router, customer, previous, None).await? {
            // Without room for a permanent alias it is kept as an anonymous id.
            Err(refusal) if matches!(refusal.code, "alias_is_customer" | "too_many_aliases") => {}
            result => return Ok(result.map(drop)),
        }
    }

    match sign_in(router, customer, previous, Name::clone(&merge_id)).await? {
        Err(refusal) if refusal.code == "alias_is_customer" => {
            Ok(merge(router, customer, previous, merge_id).await?.map(drop))
        }
        result => Ok(result),
    }
}

/// Resolves an id to its customer's own id, or `None` if it is unknown.
async fn resolve_id<E: EntryRouter>(router: &E, id: &CustomerId) -> Result<Option<CustomerId>, E::Error> {
    let response = run_customer_step(router, id, IdentityStep::CheckExists).await?;
    Ok((response.reply != Reply::Identity(IdentityReply::NotFound)).then_some(response.customer))
}

/// Records that `id` was used as an id of this kind. Returns the customer's own id and kind.
async fn record_id_kind<E: EntryRouter>(
    router: &E,
    id: &CustomerId,
    kind: IdKind,
) -> Result<(CustomerId, IdKind), E::Error> {
    let response = run_customer_step(router, id, IdentityStep::RecordIdKind(kind)).await?;
    match response.reply {
        Reply::Identity(IdentityReply::Kind(kind)) => Ok((response.customer, kind)),
        _ => Err(unexpected_reply().into()),
    }
}

/// Unlinks anonymous ids beyond the limit. If interrupted, the next sign-in with a new id finishes the work.
async fn drop_surplus_ids<E: EntryRouter>(router: &E, customer: &CustomerId) -> Result<(), E::Error> {
    let response = run_customer_step(router, customer, IdentityStep::RetireSurplusIds).await?;
    let Reply::Identity(IdentityReply::LinksToEnd(surplus)) = response.reply else {
        return Err(unexpected_reply().into());
    };
    for link in surplus {
        unlink(router, &response.customer, &link.alias, link.pointer).await?;
    }
    Ok(())
}
