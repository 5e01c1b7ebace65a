//! Merges and unmerges customers.
//!
//! A merge opens on the survivor, freezes the other customer, absorbs its state, redirects its id, and seals. An unmerge
//! releases, restores and closes. A frozen customer serves no calls: the first caller completes the merge, or aborts it if that
//! is still possible ([`settle`]). So two states are never served at once, and a crashed coordinator blocks nothing.

use super::{
    Entries, IdentityChange, check_joinable, identity_reply, step, step_of_customer, unexpected_reply,
};
use crate::serving::call::Answer;
use crate::serving::error::TurnError;
use engine::command::Reply;
use playbook::base::command_error::CommandError;
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::{
    Elsewhere, IdentityReply, IdentityStep, MergeRef, Unfinished, UnfinishedStage,
};
use playbook::base::value::Name;
use std::sync::Arc;

/// Maximum number of conflicting merges to settle first.
const SETTLED_MAX: usize = 4;

/// What a merge, or its undoing, did.
#[derive(Debug)]
pub struct MergeOutcome {
    /// The last answer, with the survivor's id and revision.
    pub answer: Answer,
    /// The customer that was absorbed or split off.
    pub from: CustomerId,
    /// False when it had been done before.
    pub applied: bool,
}

/// Makes `from` an id of `customer`, with all that is known of it. Repeated with the same `merge_id`, it does nothing more.
///
/// # Errors
/// Inner: `unknown_customer`, `same_customer`, `merge_undone`, `merge_id_taken`, `merge_interrupted`, `too_many_merges`,
/// `too_many_aliases`, `customer_too_large`, `erasure_begun`, `placeholder_id`. Outer: those of the turns; the same call again completes what
/// was begun.
pub async fn merge<E: Entries>(
    entries: &E,
    customer: &CustomerId,
    from: &CustomerId,
    merge_id: Name,
) -> IdentityChange<MergeOutcome, E::Error> {
    if let Err(refusal) = check_joinable([customer, from]) {
        return Ok(Err(refusal));
    }
    let who = step_of_customer(entries, from, IdentityStep::Who).await?;
    if who.reply == Reply::Identity(IdentityReply::NotListed) {
        return Ok(Err(unknown()));
    }
    take_in(entries, customer, IdentityStep::OpenMerge { merge_id, from: who.customer }).await
}

/// Carries out a merge, beginning with the step that opens it.
pub(super) async fn take_in<E: Entries>(
    entries: &E,
    customer: &CustomerId,
    open: IdentityStep,
) -> IdentityChange<MergeOutcome, E::Error> {
    let (answer, reply) = match identity_reply(step_of_customer(entries, customer, open).await?)? {
        Ok(identity_reply) => identity_reply,
        Err(refusal) => return Ok(Err(refusal)),
    };
    let IdentityReply::Merge(merge, stage) = reply else { return Err(unexpected_reply().into()) };
    let outcome = |answer, applied| Ok(Ok(MergeOutcome { answer, from: merge.from.clone(), applied }));
    match stage {
        None => outcome(answer, false),
        Some(UnfinishedStage::Open) => match freeze(entries, &merge).await? {
            Ok(kept) => match join(entries, &merge, kept).await? {
                Ok(answer) => outcome(answer, true),
                Err(refusal) => Ok(Err(refusal)),
            },
            Err(refusal) => {
                call_off(entries, &merge).await?;
                Ok(Err(refusal))
            }
        },
        Some(stage) => {
            let undone = stage == UnfinishedStage::Released;
            settle(entries, Unfinished { merge: merge.clone(), stage }).await?;
            match undone {
                true => Ok(Err(interrupted())),
                false => outcome(answer, true),
            }
        }
    }
}

/// Undoes a merge: both customers go on, and each refuses and counts all that the two did together.
///
/// # Errors
/// Inner: `unknown_merge`. Outer: those of the turns; the same call again completes what was begun.
pub async fn unmerge<E: Entries>(
    entries: &E,
    customer: &CustomerId,
    merge_id: Name,
) -> IdentityChange<MergeOutcome, E::Error> {
    let find = || step_of_customer(entries, customer, IdentityStep::FindMerge { merge_id: merge_id.clone() });
    let mut answer = find().await?;
    if let Reply::Identity(IdentityReply::Merge(merge, Some(stage))) = &answer.reply {
        let unfinished = Unfinished { merge: merge.clone(), stage: stage.clone() };
        settle(entries, unfinished).await?;
        answer = find().await?;
    }
    match &answer.reply {
        Reply::Identity(IdentityReply::Merge(merge, None)) => {
            let from = merge.from.clone();
            let answer = part(entries, merge).await?;
            Ok(Ok(MergeOutcome { answer, from, applied: true }))
        }
        Reply::Identity(IdentityReply::Done) => {
            let from = answer.customer.clone();
            Ok(Ok(MergeOutcome { answer, from, applied: false }))
        }
        Reply::Identity(IdentityReply::NotListed) => Ok(Err(CommandError {
            code: "unknown_merge",
            detail:
                "this customer has no such merge; one that lies within a later merge is undone after that one"
                    .to_owned(),
        })),
        _ => Err(unexpected_reply().into()),
    }
}

/// Rolls an unfinished merge forward if the state was or can be absorbed, and back otherwise.
pub(super) async fn settle<E: Entries>(entries: &E, unfinished: Unfinished) -> Result<(), E::Error> {
    let Unfinished { merge, stage } = unfinished;
    match stage {
        UnfinishedStage::Open => call_off(entries, &merge).await?,
        UnfinishedStage::Frozen(kept) => {
            join(entries, &merge, kept).await?.ok();
        }
        UnfinishedStage::Absorbed => {
            seal(entries, &merge).await?;
        }
        UnfinishedStage::Released => {
            part(entries, &merge).await?;
        }
    }
    Ok(())
}

/// Freezes the customer to be absorbed, after settling its unfinished merges.
async fn freeze<E: Entries>(entries: &E, merge: &MergeRef) -> IdentityChange<Arc<[u8]>, E::Error> {
    for _ in 0..SETTLED_MAX {
        let answer = step(entries, &merge.from, IdentityStep::Freeze(merge.clone())).await?;
        match answer.reply {
            Reply::Identity(IdentityReply::Frozen(kept)) => return Ok(Ok(kept)),
            Reply::Refused(refusal) => return Ok(Err(refusal)),
            Reply::Elsewhere(Elsewhere::Unfinished(other)) => settle(entries, other).await?,
            _ => return Ok(Err(interrupted())),
        }
    }
    Ok(Err(interrupted()))
}

/// Has the survivor absorb a frozen state. If it refuses, the frozen customer is thawed.
async fn join<E: Entries>(
    entries: &E,
    merge: &MergeRef,
    kept: Arc<[u8]>,
) -> IdentityChange<Answer, E::Error> {
    let absorb = IdentityStep::Absorb { proof: merge.proof, kept };
    let refusal = match step(entries, &merge.into, absorb).await?.reply {
        Reply::Identity(IdentityReply::Done) => return seal(entries, merge).await.map(Ok),
        Reply::Refused(refusal) => refusal,
        // Called off, and perhaps the survivor was merged or erased since: it can't be while this merge is on its record.
        Reply::Identity(IdentityReply::NotListed) | Reply::Elsewhere(_) => interrupted(),
        _ => return Err(unexpected_reply().into()),
    };
    call_off(entries, merge).await?;
    Ok(Err(refusal))
}

async fn seal<E: Entries>(entries: &E, merge: &MergeRef) -> Result<Answer, E::Error> {
    step(entries, &merge.from, IdentityStep::Join { proof: merge.proof }).await?;
    step(entries, &merge.into, IdentityStep::SealMerge { proof: merge.proof }).await
}

/// Aborts a merge. Thaws the frozen customer only once the survivor can no longer absorb it.
async fn call_off<E: Entries>(entries: &E, merge: &MergeRef) -> Result<(), E::Error> {
    let called_off = step(entries, &merge.into, IdentityStep::CallOff { proof: merge.proof }).await?;
    match called_off.reply {
        // A survivor that was since merged or erased had no unfinished merge at that time.
        Reply::Identity(IdentityReply::Done) | Reply::Elsewhere(_) => {
            step(entries, &merge.from, IdentityStep::Thaw { proof: merge.proof }).await?;
        }
        Reply::Identity(IdentityReply::Merge(_, Some(UnfinishedStage::Absorbed))) => {
            seal(entries, merge).await?;
        }
        _ => {}
    }
    Ok(())
}

async fn part<E: Entries>(entries: &E, merge: &MergeRef) -> Result<Answer, E::Error> {
    let proof = merge.proof;
    let released = match step(entries, &merge.into, IdentityStep::Release { proof }).await?.reply {
        Reply::Identity(IdentityReply::Released(released)) => released,
        _ => {
            return Err(TurnError::Unavailable(
                "a concurrent request changed this merge; try again".to_owned(),
            )
            .into());
        }
    };
    let restored = step(entries, &merge.from, IdentityStep::Restore { proof, released }).await?;
    if let Reply::Refused(refusal) = restored.reply {
        return Err(TurnError::Corrupt(refusal.detail).into());
    }
    step(entries, &merge.into, IdentityStep::CloseMerge { proof }).await
}

fn unknown() -> CommandError {
    CommandError::new("unknown_customer", "the customer to be merged is unknown; to add an id, PUT an alias")
}

fn interrupted() -> CommandError {
    CommandError::new(
        "merge_interrupted",
        "a concurrent identity change interfered; nothing was merged, try again",
    )
}
