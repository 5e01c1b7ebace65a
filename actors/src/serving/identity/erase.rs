//! Erases a customer under all of its ids: first the alias entries, then the customer.
//!
//! No id can be added once erasure has started. The id that the caller used is erased last, so that a retry still finds the customer.

use super::{EntryRouter, IdentityChange, call, run_customer_step, run_step, unexpected_reply};
use crate::serving::call::CallResponse;
use crate::serving::error::TurnError;
use engine::turn::{Command, Reply};
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::{AliasTarget, IdentityReply, IdentityStep};
use std::sync::Arc;

/// Maximum rounds of clearing aliases. The list can't grow once erasure has started, so a second round is rare.
const ROUNDS_MAX: usize = 4;

/// Resolves an id and erases its customer with all aliases. The receipt counts everything removed.
///
/// # Errors
/// Inner: `merge_in_progress`. Outer: a turn failed; retrying completes the erasure.
pub async fn erase<E: EntryRouter>(
    router: &E,
    customer: &CustomerId,
) -> IdentityChange<CallResponse, E::Error> {
    let mut response = call(router, customer, Arc::new(Command::Erase)).await?;
    let mut cleared_link_numbers = Vec::new();
    let mut removed = [0; 4];
    let mut caller_alias = None;
    for round in 0.. {
        let links = match &mut response.reply {
            Reply::Erased(receipt) => {
                add_counts(&mut receipt.removed, removed);
                break;
            }
            Reply::Refused(refusal) => return Ok(Err(refusal.clone())),
            Reply::Identity(IdentityReply::LinksToEnd(links)) => std::mem::take(links),
            _ => return Err(unexpected_reply().into()),
        };
        for link in links {
            cleared_link_numbers.push(link.pointer.link_number);
            if link.alias == *customer {
                caller_alias = Some(link.pointer);
            } else {
                add_counts(&mut removed, clear_alias(router, &link.alias, link.pointer).await?);
            }
        }
        if round >= ROUNDS_MAX {
            let detail = "the customer's ids changed during the erasure".to_owned();
            return Err(router.to_error(TurnError::Unavailable(detail)));
        }
        let erase_step = IdentityStep::EraseUnlinked { links: cleared_link_numbers.clone() };
        response = run_customer_step(router, &response.customer, erase_step).await?;
    }
    if let (Some(pointer), Reply::Erased(receipt)) = (caller_alias, &mut response.reply) {
        add_counts(&mut receipt.removed, clear_alias(router, customer, pointer).await?);
    }
    Ok(Ok(response))
}

/// Clears an alias's entry and returns the counts of removed records.
async fn clear_alias<E: EntryRouter>(
    router: &E,
    alias: &CustomerId,
    pointer: AliasTarget,
) -> Result<[u64; 4], E::Error> {
    match run_step(router, alias, IdentityStep::EndAlias(pointer)).await?.reply {
        Reply::Erased(receipt) => Ok(receipt.removed),
        Reply::Identity(IdentityReply::Done) => Ok([0; 4]),
        _ => Err(unexpected_reply().into()),
    }
}

fn add_counts(sum: &mut [u64; 4], counts: [u64; 4]) {
    sum.iter_mut().zip(counts).for_each(|(sum, count)| *sum += count);
}
