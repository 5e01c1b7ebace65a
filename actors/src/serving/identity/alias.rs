//! Adds and removes aliases.
//!
//! To add: list the alias on the customer, point its entry at the customer, confirm it. To remove: mark it on the customer, clear
//! its entry, unlist it. Invariant: the list includes every entry that points to the customer.

use super::{
    Entries, IdentityChange, check_joinable, identity_reply, step, step_of_customer, unexpected_reply,
};
use crate::serving::call::Answer;
use engine::command::Reply;
use playbook::base::command_error::CommandError;
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::{IdentityReply, IdentityStep, Pointer, Via};
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;

/// What a change of an alias did.
#[derive(Debug)]
pub struct Aliased {
    /// The last answer, with the customer's id and revision.
    pub answer: Answer,
    /// False when there was nothing to do.
    pub applied: bool,
}

/// Makes `alias` another id of a customer. Repeated, it does nothing more, but for another line.
///
/// # Errors
/// Inner: `alias_is_customer`, `alias_taken`, `too_many_aliases`, `alias_is_the_customer`, `erasure_begun`,
/// `alias_removed`, `placeholder_id`. Outer: those of the turns; the same call again completes what was begun.
pub async fn add_alias<E: Entries>(
    entries: &E,
    customer: &CustomerId,
    alias: &CustomerId,
    line: Option<Name>,
) -> IdentityChange<Aliased, E::Error> {
    link(entries, customer, alias, IdentityStep::NoteAlias { alias: alias.clone(), line }).await
}

/// Makes an alias, beginning with the step that lists it.
pub(super) async fn link<E: Entries>(
    entries: &E,
    customer: &CustomerId,
    alias: &CustomerId,
    listed: IdentityStep,
) -> IdentityChange<Aliased, E::Error> {
    if let Err(refusal) = check_joinable([customer, alias]) {
        return Ok(Err(refusal));
    }
    let (answer, reply) = match identity_reply(step_of_customer(entries, customer, listed).await?)? {
        Ok(identity_reply) => identity_reply,
        Err(refusal) => return Ok(Err(refusal)),
    };
    let IdentityReply::Noted(pointer) = reply else { return Err(unexpected_reply().into()) };
    let customer = answer.customer;
    let via = Via { alias: alias.clone(), proof: pointer.proof };
    let became = step(entries, alias, IdentityStep::BecomeAlias(pointer)).await?;
    match became.reply {
        Reply::Identity(IdentityReply::Done) => {}
        Reply::Refused(refusal) => {
            step_of_customer(entries, &customer, IdentityStep::ForgetAlias(via)).await?;
            return Ok(Err(refusal));
        }
        _ => return Err(unexpected_reply().into()),
    }
    let confirmed = step_of_customer(entries, &customer, IdentityStep::ConfirmAlias(via)).await?;
    match confirmed.reply {
        Reply::Identity(IdentityReply::Done) => Ok(Ok(Aliased { answer: confirmed, applied: true })),
        // Somebody removed it in between. If its entry was set after that, the first call by it clears the entry.
        Reply::Identity(IdentityReply::NotListed) => Ok(Err(CommandError::new(
            "alias_removed",
            "the alias was removed while it was being added; add it again if it is still wanted",
        ))),
        _ => Err(unexpected_reply().into()),
    }
}

/// Ends an alias; its id is nobody's afterwards. Does nothing when the customer has no such alias.
///
/// # Errors
/// Those of the turns; the same call again completes what was begun.
pub async fn remove_alias<E: Entries>(
    entries: &E,
    customer: &CustomerId,
    alias: &CustomerId,
) -> IdentityChange<Aliased, E::Error> {
    end_alias(entries, customer, alias, None).await
}

/// Ends an id that belongs to somebody else since `at`: the next call by it is a new customer's, and no message to it is sent any
/// more. Does nothing when the customer has no such id, or has it only since a later moment.
///
/// # Errors
/// Inner: `alias_is_the_customer`, `alias_leads_on`. Outer: as [`remove_alias`].
pub async fn retire_alias<E: Entries>(
    entries: &E,
    customer: &CustomerId,
    alias: &CustomerId,
    at: Timestamp,
) -> IdentityChange<Aliased, E::Error> {
    end_alias(entries, customer, alias, Some(at)).await
}

async fn end_alias<E: Entries>(
    entries: &E,
    customer: &CustomerId,
    alias: &CustomerId,
    given_on_at: Option<Timestamp>,
) -> IdentityChange<Aliased, E::Error> {
    let retire = IdentityStep::RetireAlias { alias: alias.clone(), given_on_at };
    let (answer, reply) = match identity_reply(step_of_customer(entries, customer, retire).await?)? {
        Ok(identity_reply) => identity_reply,
        Err(refusal) => return Ok(Err(refusal)),
    };
    let IdentityReply::Noted(pointer) = reply else { return Ok(Ok(Aliased { answer, applied: false })) };
    let answer = unlink(entries, &answer.customer, alias, pointer).await?;
    Ok(Ok(Aliased { answer, applied: true }))
}

/// Empties the entry of a link, and then drops it from the customer's list.
pub(super) async fn unlink<E: Entries>(
    entries: &E,
    customer: &CustomerId,
    alias: &CustomerId,
    pointer: Pointer,
) -> Result<Answer, E::Error> {
    let via = Via { alias: alias.clone(), proof: pointer.proof };
    let ended = step(entries, alias, IdentityStep::EndAlias(pointer)).await?;
    if !matches!(ended.reply, Reply::Erased(_) | Reply::Identity(IdentityReply::Done)) {
        return Err(unexpected_reply().into());
    }
    step_of_customer(entries, customer, IdentityStep::ForgetAlias(via)).await
}
