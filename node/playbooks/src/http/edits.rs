//! Single items of a playbook over HTTP: reading and changing them.

use super::playbooks::{Upload, active_id, approvals, store};
use crate::edits::{EditedFiles, edit_files, files_of, find_item, item_changes, locate, locate_problem};
use crate::patch::patch;
use crate::sent_files::SentFiles;
use actix_web::{HttpRequest, web};
use node_api::limits::check_optional_name;
use node_api::playbook_edit::{
    CheckQuery, EditAnswer, ItemAnswer, ItemChange, PlaybookEdit, SUMMARY_BYTES_MAX,
};
use node_web::access::caller::Caller;
use node_web::access::rights::Right;
use node_web::admission::require;
use node_web::error::Problem;
use node_web::reply::{self, ApiResult};
use node_web::request::Body;
use node_web::{Core, path_parameter};

path_parameter!(PlaybookPath, "id", "the playbook's id");
path_parameter!(SectionPath, "section", "the section");
path_parameter!(ItemPath, "item", "the item's id");

/// How often edits are applied again because another version was activated meanwhile.
const TRIES_MAX: usize = 3;

/// `GET /v1/playbooks/{id}/items/{section}/{item}`
pub async fn show(
    core: web::Data<Core>,
    PlaybookPath(id): PlaybookPath,
    SectionPath(section): SectionPath,
    ItemPath(item): ItemPath,
) -> ApiResult<ItemAnswer> {
    let playbook = active_id(&core).filter(|_| id == "active").unwrap_or(id);
    let files = files_of(&core, &playbook).await?;
    let find = move || match find_item(&files, &section, &item) {
        Some((at, item)) => Ok(ItemAnswer { playbook, file: files[at].0.clone(), item }),
        None => {
            Err(Problem::not_found("not_found", format!("the playbook's files have no {item} in {section}")))
        }
    };
    Ok(reply::json(&core.blocking_pool.run(find).await??))
}

/// `POST /v1/playbooks/edits`
pub async fn post(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    body: Body<PlaybookEdit>,
) -> ApiResult<EditAnswer> {
    let body = read(&core, body).await?;
    Box::pin(edit(request, core, caller, body, Effect::Store)).await
}

/// `POST /v1/playbooks/edits/check`
pub async fn check(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<CheckQuery>,
    caller: Caller,
    body: Body<PlaybookEdit>,
) -> ApiResult<EditAnswer> {
    let mut body = read(&core, body).await?;
    if let Some(draft) = &query.draft {
        let began_from = body.began_from.take();
        body.edits =
            super::drafts::with_edits(&core, &caller, draft, &body.edits, began_from.as_deref()).await?.edits;
    }
    Box::pin(edit(request, core, caller, body, Effect::DryRun)).await
}

async fn read(core: &Core, body: Body<PlaybookEdit>) -> Result<PlaybookEdit, Problem> {
    let body = body.read(core).await?;
    check_optional_name("summary", body.summary.as_deref(), SUMMARY_BYTES_MAX)?;
    check_optional_name("began_from", body.began_from.as_deref(), SUMMARY_BYTES_MAX)?;
    Ok(body)
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Effect {
    Store,
    DryRun,
}

async fn edit(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    body: PlaybookEdit,
    effect: Effect,
) -> ApiResult<EditAnswer> {
    let PlaybookEdit { edits, began_from, summary, activate } = body;
    if activate && effect == Effect::Store {
        require(&caller, Right::Publish)?;
    }
    let mut tries = 1;
    let (EditedFiles { active, before, after }, mut playbook) = loop {
        let edited = edit_files(&core, &edits, began_from.as_deref()).await?;
        let sent = SentFiles { files: edited.after.clone(), began_from: Some(edited.active.clone()) };
        // A repeated call finds its change made, and must not store the active playbook as a draft of itself.
        let dry_run = effect == Effect::DryRun || edited.after == edited.before;
        let upload = Upload { sent, summary: summary.clone(), activate, at: None, dry_run };
        match Box::pin(store(&request, &core, &caller, upload)).await {
            Ok(playbook) => break (edited, playbook),
            Err(problem) if problem.code() == "newer_playbook" && tries < TRIES_MAX => tries += 1,
            Err(problem) => return Err(locate_problem(&core, problem, edited.after, &edits).await),
        }
    };
    playbook.active |= playbook.id == active;
    if effect == Effect::DryRun {
        let approvals = approvals(&core).await?;
        playbook.approvals_missing = approvals.missing(&playbook.id).min(approvals.needed);
    }
    let describe = move || {
        locate(&mut playbook.warnings, &after, &edits);
        let (items, patch) = (item_changes(&before, &after), patch(&before, &after));
        (EditAnswer { playbook, items, patch, impact: None }, after)
    };
    let (mut answer, files) = core.blocking_pool.run(describe).await?;
    if effect == Effect::DryRun && answer.items.iter().any(ItemChange::has_impact) {
        answer.impact = super::impact::estimate(&request, &core, files).await.ok();
    }
    Ok(reply::json(&answer))
}
