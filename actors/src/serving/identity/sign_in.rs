//! The identity rules for ids that SDKs report.
//!
//! * A placeholder joins nobody.
//! * A sign-in links an anonymous id to a customer. It never merges two known customers.
//! * An anonymous id stays with the first customer who signed in with it.
//! * Beyond [`ANONYMOUS_IDS_MAX`](engine::customer::ANONYMOUS_IDS_MAX) the oldest anonymous id is dropped, never the sign-in.
//! * Only [`link_previous_id`] merges known customers.

use super::alias::{link, unlink};
use super::merge::take_in;
use super::{Entries, IdentityChange, add_alias, check_joinable, merge, step_of_customer, unexpected_reply};
use engine::command::Reply;
use playbook::base::command_error::CommandError;
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::{IdKind, IdentityReply, IdentityStep};
use playbook::base::value::Name;

/// Makes an anonymous id an id of a customer, with all that its visitor did. Repeated, it does nothing more.
///
/// # Errors
/// Inner: `alias_is_customer` for the id of a known customer, `alias_taken` for another customer's alias, and those of [`merge()`].
/// Outer: those of the turns; the same call again completes what was begun.
pub async fn sign_in<E: Entries>(
    entries: &E,
    customer: &CustomerId,
    anonymous_id: &CustomerId,
    merge_id: Name,
) -> IdentityChange<(), E::Error> {
    if let Err(refusal) = check_joinable([customer, anonymous_id]) {
        return Ok(Err(refusal));
    }
    let customer = name(entries, customer, IdKind::Known).await?.0;
    if holder(entries, anonymous_id).await?.is_none() {
        let listed = IdentityStep::NoteAnonymousId(anonymous_id.clone());
        match link(entries, &customer, anonymous_id, listed).await? {
            Ok(_) => return drop_surplus_ids(entries, &customer).await.map(Ok),
            // The visitor's first call came in between.
            Err(refusal) if refusal.code == "alias_is_customer" => {}
            Err(refusal) => return Ok(Err(refusal)),
        }
    }
    let (holder, kind) = name(entries, anonymous_id, IdKind::Anonymous).await?;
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
    match take_in(entries, &customer, IdentityStep::OpenSignIn { merge_id, from: holder }).await? {
        Ok(_) => drop_surplus_ids(entries, &customer).await.map(Ok),
        Err(refusal) => Ok(Err(refusal)),
    }
}

/// Makes a previous id an id of a customer, and merges a known customer who has it. For trusted callers.
pub async fn link_previous_id<E: Entries>(
    entries: &E,
    customer: &CustomerId,
    previous: &CustomerId,
    merge_id: Name,
) -> IdentityChange<(), E::Error> {
    if let Err(refusal) = check_joinable([customer, previous]) {
        return Ok(Err(refusal));
    }
    if customer != previous && holder(entries, previous).await?.is_none() {
        match add_alias(entries, customer, previous, None).await? {
            // Without room for a permanent alias it is kept as an anonymous id.
            Err(refusal) if matches!(refusal.code, "alias_is_customer" | "too_many_aliases") => {}
            added => return Ok(added.map(drop)),
        }
    }
    match sign_in(entries, customer, previous, Name::clone(&merge_id)).await? {
        Err(refusal) if refusal.code == "alias_is_customer" => {
            Ok(merge(entries, customer, previous, merge_id).await?.map(drop))
        }
        linked => Ok(linked),
    }
}

/// The customer whom an id stands for; `None` if it was never seen.
async fn holder<E: Entries>(entries: &E, id: &CustomerId) -> Result<Option<CustomerId>, E::Error> {
    let answer = step_of_customer(entries, id, IdentityStep::Who).await?;
    Ok((answer.reply != Reply::Identity(IdentityReply::NotListed)).then_some(answer.customer))
}

/// Names a customer by an id of this kind. Returns the customer's own id and kind.
async fn name<E: Entries>(
    entries: &E,
    id: &CustomerId,
    kind: IdKind,
) -> Result<(CustomerId, IdKind), E::Error> {
    let answer = step_of_customer(entries, id, IdentityStep::Named(kind)).await?;
    match answer.reply {
        Reply::Identity(IdentityReply::Kind(kind)) => Ok((answer.customer, kind)),
        _ => Err(unexpected_reply().into()),
    }
}

/// What an interrupted call leaves over is dropped by the next sign-in with a new id.
async fn drop_surplus_ids<E: Entries>(entries: &E, customer: &CustomerId) -> Result<(), E::Error> {
    let answer = step_of_customer(entries, customer, IdentityStep::RetireSurplusIds).await?;
    let Reply::Identity(IdentityReply::Linked(surplus)) = answer.reply else {
        return Err(unexpected_reply().into());
    };
    for link in surplus {
        unlink(entries, &answer.customer, &link.alias, link.pointer).await?;
    }
    Ok(())
}
