//! Merges and unmerges customers.
//!
//! A merge opens on the survivor, freezes the other customer, absorbs its state, redirects its id, and seals. An unmerge
//! releases, restores and closes. A frozen customer serves no calls: the first caller completes the merge, or aborts it if that
//! is still possible ([`settle`]). So two states are never served at once, and a crashed coordinator blocks nothing.

use super::{
    EntryRouter, IdentityChange, check_linkable, identity_reply, run_customer_step, run_step,
    unexpected_reply,
};
use crate::serving::call::CallResponse;
use crate::serving::error::TurnError;
use engine::turn::Reply;
use playbook::base::command_error::CommandError;
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::{
    IdentityRedirect, IdentityReply, IdentityStep, MergeRef, UnfinishedMerge, UnfinishedStage,
};
use playbook::base::value::Name;
use std::sync::Arc;

/// Maximum number of conflicting merges to settle first.
const CONFLICTS_MAX: usize = 4;

/// The result of a merge or an unmerge.
#[derive(Debug)]
pub struct MergeOutcome {
    /// The last step's response, with the survivor's id and revision.
    pub response: CallResponse,
    /// The customer that was absorbed or split off.
    pub from: CustomerId,
    /// False if the change had already been applied.
    pub applied: bool,
}

/// Merges the profile of `from` into `customer` and makes its id an alias. Idempotent per `merge_id`.
///
/// # Errors
/// Inner: `unknown_customer`, `same_customer`, `merge_undone`, `merge_id_taken`, `merge_interrupted`, `too_many_merges`,
/// `too_many_aliases`, `customer_too_large`, `erasure_begun`, `placeholder_id`. Outer: a turn failed; retrying completes the merge.
pub async fn merge<E: EntryRouter>(
    router: &E,
    customer: &CustomerId,
    from: &CustomerId,
    merge_id: Name,
) -> IdentityChange<MergeOutcome, E::Error> {
    if let Err(refusal) = check_linkable([customer, from]) {
        return Ok(Err(refusal));
    }
    let source = run_customer_step(router, from, IdentityStep::CheckExists).await?;
    if source.reply == Reply::Identity(IdentityReply::NotFound) {
        return Ok(Err(unknown_customer()));
    }
    run_merge(router, customer, IdentityStep::OpenMerge { merge_id, from: source.customer }).await
}

/// Runs a merge, starting with `open_step`.
pub(super) async fn run_merge<E: EntryRouter>(
    router: &E,
    customer: &CustomerId,
    open_step: IdentityStep,
) -> IdentityChange<MergeOutcome, E::Error> {
    let (response, reply) = match identity_reply(run_customer_step(router, customer, open_step).await?)? {
        Ok(identity_reply) => identity_reply,
        Err(refusal) => return Ok(Err(refusal)),
    };
    let IdentityReply::Merge(merge, stage) = reply else { return Err(unexpected_reply().into()) };
    let outcome = |response, applied| Ok(Ok(MergeOutcome { response, from: merge.from.clone(), applied }));
    match stage {
        None => outcome(response, false),
        Some(UnfinishedStage::Open) => match freeze(router, &merge).await? {
            Ok(frozen_state) => match absorb_and_seal(router, &merge, frozen_state).await? {
                Ok(response) => outcome(response, true),
                Err(refusal) => Ok(Err(refusal)),
            },
            Err(refusal) => {
                abort(router, &merge).await?;
                Ok(Err(refusal))
            }
        },
        Some(stage) => {
            let is_undone = stage == UnfinishedStage::Released;
            settle(router, UnfinishedMerge { merge: merge.clone(), stage }).await?;
            if is_undone { Ok(Err(interrupted())) } else { outcome(response, true) }
        }
    }
}

/// Undoes a merge. Both customers keep the refusals and counts of the merged profile.
///
/// # Errors
/// Inner: `unknown_merge`. Outer: a turn failed; retrying completes the unmerge.
pub async fn unmerge<E: EntryRouter>(
    router: &E,
    customer: &CustomerId,
    merge_id: Name,
) -> IdentityChange<MergeOutcome, E::Error> {
    let find = || run_customer_step(router, customer, IdentityStep::FindMerge { merge_id: merge_id.clone() });
    let mut response = find().await?;
    if let Reply::Identity(IdentityReply::Merge(merge, Some(stage))) = &response.reply {
        let unfinished = UnfinishedMerge { merge: merge.clone(), stage: stage.clone() };
        settle(router, unfinished).await?;
        response = find().await?;
    }
    match &response.reply {
        Reply::Identity(IdentityReply::Merge(merge, None)) => {
            let from = merge.from.clone();
            let response = split(router, merge).await?;
            Ok(Ok(MergeOutcome { response, from, applied: true }))
        }
        Reply::Identity(IdentityReply::Done) => {
            let from = response.customer.clone();
            Ok(Ok(MergeOutcome { response, from, applied: false }))
        }
        Reply::Identity(IdentityReply::NotFound) => Ok(Err(CommandError {
            code: "unknown_merge",
            detail:
                "this customer has no such merge; if it is nested in a later merge, undo that merge first"
                    .to_owned(),
        })),
        _ => Err(unexpected_reply().into()),
    }
}

/// Rolls an unfinished merge forward if the state was or can be absorbed, and back otherwise.
pub(super) async fn settle<E: EntryRouter>(router: &E, unfinished: UnfinishedMerge) -> Result<(), E::Error> {
    let UnfinishedMerge { merge, stage } = unfinished;
    match stage {
        UnfinishedStage::Open => abort(router, &merge).await?,
        UnfinishedStage::Frozen(frozen_state) => {
            absorb_and_seal(router, &merge, frozen_state).await?.ok();
        }
        UnfinishedStage::Absorbed => {
            seal(router, &merge).await?;
        }
        UnfinishedStage::Released => {
            split(router, &merge).await?;
        }
    }
    Ok(())
}

/// Freezes the customer to be absorbed, after settling its unfinished merges.
async fn freeze<E: EntryRouter>(router: &E, merge: &MergeRef) -> IdentityChange<Arc<[u8]>, E::Error> {
    for _ in 0..CONFLICTS_MAX {
        let response = run_step(router, &merge.from, IdentityStep::Freeze(merge.clone())).await?;
        match response.reply {
            Reply::Identity(IdentityReply::Frozen(frozen_state)) => return Ok(Ok(frozen_state)),
            Reply::Refused(refusal) => return Ok(Err(refusal)),
            Reply::Redirect(IdentityRedirect::Unfinished(other)) => settle(router, other).await?,
            _ => return Ok(Err(interrupted())),
        }
    }
    Ok(Err(interrupted()))
}

/// Merges a frozen state into the survivor. If the survivor refuses, the frozen customer is thawed.
async fn absorb_and_seal<E: EntryRouter>(
    router: &E,
    merge: &MergeRef,
    frozen_state: Arc<[u8]>,
) -> IdentityChange<CallResponse, E::Error> {
    let absorb = IdentityStep::Absorb { link_number: merge.link_number, state: frozen_state };
    let refusal = match run_step(router, &merge.into, absorb).await?.reply {
        Reply::Identity(IdentityReply::Done) => return seal(router, merge).await.map(Ok),
        Reply::Refused(refusal) => refusal,
        // The merge was aborted. The survivor may have been merged or erased since, which an open merge would have prevented.
        Reply::Identity(IdentityReply::NotFound) | Reply::Redirect(_) => interrupted(),
        _ => return Err(unexpected_reply().into()),
    };
    abort(router, merge).await?;
    Ok(Err(refusal))
}

async fn seal<E: EntryRouter>(router: &E, merge: &MergeRef) -> Result<CallResponse, E::Error> {
    run_step(router, &merge.from, IdentityStep::Join { link_number: merge.link_number }).await?;
    run_step(router, &merge.into, IdentityStep::SealMerge { link_number: merge.link_number }).await
}

/// Aborts a merge. Thaws the frozen customer only once the survivor can no longer absorb it.
async fn abort<E: EntryRouter>(router: &E, merge: &MergeRef) -> Result<(), E::Error> {
    let response =
        run_step(router, &merge.into, IdentityStep::AbortMerge { link_number: merge.link_number }).await?;
    match response.reply {
        // A survivor that was since merged or erased had no unfinished merge at that time.
        Reply::Identity(IdentityReply::Done) | Reply::Redirect(_) => {
            run_step(router, &merge.from, IdentityStep::Thaw { link_number: merge.link_number }).await?;
        }
        Reply::Identity(IdentityReply::Merge(_, Some(UnfinishedStage::Absorbed))) => {
            seal(router, merge).await?;
        }
        _ => {}
    }
    Ok(())
}

async fn split<E: EntryRouter>(router: &E, merge: &MergeRef) -> Result<CallResponse, E::Error> {
    let link_number = merge.link_number;
    let released = match run_step(router, &merge.into, IdentityStep::Release { link_number }).await?.reply {
        Reply::Identity(IdentityReply::Released(released)) => released,
        _ => {
            let detail = "a concurrent request changed this merge; try again".to_owned();
            return Err(router.to_error(TurnError::Unavailable(detail)));
        }
    };
    let restored = run_step(router, &merge.from, IdentityStep::Restore { link_number, released }).await?;
    if let Reply::Refused(refusal) = restored.reply {
        return Err(TurnError::Corrupt(refusal.detail).into());
    }
    run_step(router, &merge.into, IdentityStep::CloseMerge { link_number }).await
}

fn unknown_customer() -> CommandError {
    CommandError::new("unknown_customer", "the customer to be merged is unknown; to add an id, PUT an alias")
}

fn interrupted() -> CommandError {
    CommandError::new(
        "merge_interrupted",
        "a concurrent identity change interfered; nothing was merged, try again",
    )
}
