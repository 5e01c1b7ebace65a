//! Erasing a customer under all of its ids: the entries of its other ids first, the customer last.
//!
//! Once erasing has begun, nobody can add an id to the customer. The id that the caller named goes last, so that a repeated
//! call still finds the customer.

use super::{Entries, IdentityChange, call, step, step_of_customer, unexpected_reply};
use crate::serving::call::Answer;
use crate::serving::error::TurnError;
use engine::command::{Command, Reply};
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::{IdentityReply, IdentityStep, Pointer};
use std::sync::Arc;

/// Rounds of ending links at most. The list can't grow once the erasure has begun: a second round is rare.
const ROUNDS_MAX: usize = 4;

/// Erases the customer that an id stands for, with its other ids. The receipt counts all that was removed.
///
/// # Errors
/// Inner: `merge_in_progress`. Outer: those of the turns; the same call again completes what was begun.
pub async fn erase<E: Entries>(entries: &E, customer: &CustomerId) -> IdentityChange<Answer, E::Error> {
    let mut answer = call(entries, customer, Arc::new(Command::Erase)).await?;
    let (mut gone, mut removed) = (Vec::new(), [0; 4]);
    let mut named = None;
    for round in 0.. {
        let links = match &mut answer.reply {
            Reply::Erased(receipt) => {
                add(&mut receipt.removed, removed);
                break;
            }
            Reply::Refused(refusal) => return Ok(Err(refusal.clone())),
            Reply::Identity(IdentityReply::Linked(links)) => std::mem::take(links),
            _ => return Err(unexpected_reply().into()),
        };
        for link in links {
            gone.push(link.pointer.proof);
            if link.alias == *customer {
                named = Some(link.pointer);
            } else {
                add(&mut removed, end(entries, &link.alias, link.pointer).await?);
            }
        }
        if round >= ROUNDS_MAX {
            return Err(
                TurnError::Unavailable("the customer's ids changed during the erasure".to_owned()).into()
            );
        }
        let last = IdentityStep::EraseWithout { links: gone.clone() };
        answer = step_of_customer(entries, &answer.customer, last).await?;
    }
    if let (Some(pointer), Reply::Erased(receipt)) = (named, &mut answer.reply) {
        add(&mut receipt.removed, end(entries, customer, pointer).await?);
    }
    Ok(Ok(answer))
}

/// Empties the entry of a link, and counts what was removed.
async fn end<E: Entries>(entries: &E, alias: &CustomerId, pointer: Pointer) -> Result<[u64; 4], E::Error> {
    match step(entries, alias, IdentityStep::EndAlias(pointer)).await?.reply {
        Reply::Erased(receipt) => Ok(receipt.removed),
        Reply::Identity(IdentityReply::Done) => Ok([0; 4]),
        _ => Err(unexpected_reply().into()),
    }
}

fn add(sum: &mut [u64; 4], more: [u64; 4]) {
    sum.iter_mut().zip(more).for_each(|(sum, more)| *sum += more);
}
