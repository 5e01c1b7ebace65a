//! Ends the wait of a stopped file, once it is forced, replaced or discarded.

use crate::imports::hold::release_hold;
use actix_web::web;
use node_api::import_problems::{FileDecision, StoppedFile};
use node_web::access::caller::Caller;
use node_web::access::rights::Right;
use node_web::admission::require;
use node_web::error::Problem;
use node_web::import_problems::{forget, stopped_files, unreadable_words};
use node_web::{Core, path_parameter};

path_parameter!(ProblemPath, "id", "the id of a stopped file or an unreadable word");

/// Takes these files off the list, and lets marketing to their customers resume.
pub(crate) async fn settle(
    core: &Core,
    is_settled: impl Fn(&StoppedFile) -> bool + Sync,
) -> Result<(), Problem> {
    let files = stopped_files(core).peek_or_default().await?;
    let settled = Vec::from_iter(files.into_iter().filter(is_settled));
    if settled.is_empty() {
        return Ok(());
    }

    // In this order, a failure leaves no hold that the list does not explain.
    for hold in settled.iter().filter_map(|file| file.hold.as_deref()) {
        release_hold(core, hold).await?;
    }
    Ok(forget(core, |file| settled.iter().any(|other| other.id == file.id)).await?)
}

/// `POST /v1/imports/stopped/{id}/release`
pub async fn release(
    core: web::Data<Core>,
    caller: Caller,
    ProblemPath(id): ProblemPath,
) -> Result<(), Problem> {
    if find(&core, &caller, &id).await?.folder.is_none() {
        return Err(Problem::bad_request(
            "bad_request",
            "the node does not have this file; send it again with force",
        ));
    }
    decide(&core, &id, FileDecision::Force).await
}

/// `DELETE /v1/imports/stopped/{id}`: discards a file, or dismisses a word.
pub async fn discard(
    core: web::Data<Core>,
    caller: Caller,
    ProblemPath(id): ProblemPath,
) -> Result<(), Problem> {
    if unreadable_words(&core).get_or_default().await?.iter().any(|word| word.id == id) {
        require(&caller, Right::LoadConsents)?;
        let dismissal = unreadable_words(&core).update(|words| {
            words.iter_mut().filter(|word| word.id == id).for_each(|word| word.is_dismissed = true);
        });
        return Ok(dismissal.await?);
    }

    let folder = find(&core, &caller, &id).await?.folder;
    let is_read = |folder: &str| {
        core.node
            .playbook()
            .is_some_and(|active| active.playbook.folders.iter().any(|source| *source.id == *folder))
    };
    if folder.is_some_and(|folder| is_read(&folder)) {
        decide(&core, &id, FileDecision::Discard).await
    } else {
        settle(&core, |file| file.id == id).await
    }
}

/// Fails unless the caller may import such a file.
async fn find(core: &Core, caller: &Caller, id: &str) -> Result<StoppedFile, Problem> {
    let file = stopped_files(core).get_or_default().await?.into_iter().find(|file| file.id == id);
    let detail = "no file with this id is stopped; `rapport import list` shows those that are";
    let file = file.ok_or_else(|| Problem::not_found("unknown_import", detail))?;

    let right = match &*file.kind {
        "consents" | "blocklist" => Right::LoadConsents,
        "audience" => Right::LoadAudiences,
        _ => Right::Ingest,
    };
    require(caller, right).map(|()| file)
}

async fn decide(core: &Core, id: &str, decision: FileDecision) -> Result<(), Problem> {
    let update = stopped_files(core).update(|files| {
        files.iter_mut().filter(|file| file.id == id).for_each(|file| file.decision = Some(decision));
    });
    Ok(update.await?)
}
