//! Adds and removes aliases.
//!
//! To add: list the alias on the customer, point its entry at the customer, confirm it. To remove: mark it on the customer, clear
//! its entry, unlist it. Invariant: the list includes every entry that points to the customer.

use super::{
    EntryRouter, IdentityChange, check_linkable, identity_reply, run_customer_step, run_step,
    unexpected_reply,
};
use crate::serving::call::CallResponse;
use engine::turn::Reply;
use playbook::base::command_error::CommandError;
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::{AliasRoute, AliasTarget, IdentityReply, IdentityStep};
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;

/// The result of adding or removing an alias.
#[derive(Debug)]
pub struct AliasOutcome {
    /// The last step's response, with the customer's id and revision.
    pub response: CallResponse,
    /// False when there was nothing to do.
    pub applied: bool,
}

/// Adds `alias` to a customer. Idempotent, except that a repeated call can change the alias's line.
///
/// # Errors
/// Inner: `alias_is_customer`, `alias_taken`, `too_many_aliases`, `alias_is_the_customer`, `erasure_begun`,
/// `alias_removed`, `placeholder_id`. Outer: a turn failed; retrying completes the change.
pub async fn add_alias<E: EntryRouter>(
    router: &E,
    customer: &CustomerId,
    alias: &CustomerId,
    line: Option<Name>,
) -> IdentityChange<AliasOutcome, E::Error> {
    link(router, customer, alias, IdentityStep::RecordAlias { alias: alias.clone(), line }).await
}

/// As [`add_alias`], for a source that may be out of date.
///
/// # Errors
/// Also `alias_retired`, if the alias was retired from this customer.
pub async fn import_alias<E: EntryRouter>(
    router: &E,
    customer: &CustomerId,
    alias: &CustomerId,
    line: Option<Name>,
) -> IdentityChange<AliasOutcome, E::Error> {
    link(router, customer, alias, IdentityStep::ImportAlias { alias: alias.clone(), line }).await
}

/// Creates an alias. `list_step` is the first step, which lists it on the customer.
pub(super) async fn link<E: EntryRouter>(
    router: &E,
    customer: &CustomerId,
    alias: &CustomerId,
    list_step: IdentityStep,
) -> IdentityChange<AliasOutcome, E::Error> {
    if let Err(refusal) = check_linkable([customer, alias]) {
        return Ok(Err(refusal));
    }
    let (response, reply) = match identity_reply(run_customer_step(router, customer, list_step).await?)? {
        Ok(identity_reply) => identity_reply,
        Err(refusal) => return Ok(Err(refusal)),
    };
    let IdentityReply::Recorded(pointer) = reply else { return Err(unexpected_reply().into()) };
    let customer = response.customer;
    let via = AliasRoute { alias: alias.clone(), link_number: pointer.link_number };
    let alias_response = run_step(router, alias, IdentityStep::BecomeAlias(pointer.clone())).await?;
    match alias_response.reply {
        Reply::Identity(IdentityReply::Done) => {}
        Reply::Refused(refusal) => {
            run_customer_step(router, &customer, IdentityStep::ForgetAlias(via)).await?;
            return Ok(Err(refusal));
        }
        _ => return Err(unexpected_reply().into()),
    }
    let confirmation = run_customer_step(router, &customer, IdentityStep::ConfirmAlias(via)).await?;
    match confirmation.reply {
        Reply::Identity(IdentityReply::Done) => {
            Ok(Ok(AliasOutcome { response: confirmation, applied: true }))
        }
        // Removed or erased concurrently, perhaps before its entry was written.
        Reply::Identity(IdentityReply::NotFound) => {
            run_step(router, alias, IdentityStep::EndAlias(pointer)).await?;
            Ok(Err(CommandError::new(
                "alias_removed",
                "the alias was removed while it was being added; add it again if it is still wanted",
            )))
        }
        _ => Err(unexpected_reply().into()),
    }
}

/// Removes an alias and frees its id. Does nothing if the customer has no such alias.
///
/// # Errors
/// A turn failed; retrying completes the change.
pub async fn remove_alias<E: EntryRouter>(
    router: &E,
    customer: &CustomerId,
    alias: &CustomerId,
) -> IdentityChange<AliasOutcome, E::Error> {
    end_alias(router, customer, alias, None).await
}

/// Retires an id that was reassigned to another person at `at`. The next call with it creates a new customer, and no more messages are sent
/// to it. Does nothing if the customer lacks the id or acquired it after `at`.
///
/// # Errors
/// Inner: `alias_is_the_customer`, `alias_leads_on`. Outer: as [`remove_alias`].
pub async fn retire_alias<E: EntryRouter>(
    router: &E,
    customer: &CustomerId,
    alias: &CustomerId,
    at: Timestamp,
) -> IdentityChange<AliasOutcome, E::Error> {
    end_alias(router, customer, alias, Some(at)).await
}

async fn end_alias<E: EntryRouter>(
    router: &E,
    customer: &CustomerId,
    alias: &CustomerId,
    reassigned_at: Option<Timestamp>,
) -> IdentityChange<AliasOutcome, E::Error> {
    let retire = IdentityStep::RetireAlias { alias: alias.clone(), reassigned_at };
    let (response, reply) = match identity_reply(run_customer_step(router, customer, retire).await?)? {
        Ok(identity_reply) => identity_reply,
        Err(refusal) => return Ok(Err(refusal)),
    };
    let IdentityReply::Recorded(pointer) = reply else {
        return Ok(Ok(AliasOutcome { response, applied: false }));
    };
    let response = unlink(router, &response.customer, alias, pointer).await?;
    Ok(Ok(AliasOutcome { response, applied: true }))
}

/// Clears an alias's entry, then removes the alias from the customer's list.
pub(super) async fn unlink<E: EntryRouter>(
    router: &E,
    customer: &CustomerId,
    alias: &CustomerId,
    pointer: AliasTarget,
) -> Result<CallResponse, E::Error> {
    let via = AliasRoute { alias: alias.clone(), link_number: pointer.link_number };
    let response = run_step(router, alias, IdentityStep::EndAlias(pointer)).await?;
    if !matches!(response.reply, Reply::Erased(_) | Reply::Identity(IdentityReply::Done)) {
        return Err(unexpected_reply().into());
    }
    run_customer_step(router, customer, IdentityStep::ForgetAlias(via)).await
}
