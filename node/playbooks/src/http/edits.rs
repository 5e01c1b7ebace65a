//! Single items of a playbook over HTTP: reading and changing them.

use super::playbooks::{PlaybookPath, Upload, approvals, store};
use crate::files::edits::{find_item, item_changes};
use crate::files::patch::patch;
use crate::publishing::approvals::ChangeId;
use crate::versions::active_files::{EditedFiles, active_id, edit_files, load_files};
use crate::versions::uploaded_files::UploadedFiles;
use actix_web::{HttpRequest, web};
use node_api::limits::check_optional_name;
use node_api::playbook_edit::{
    CheckQuery, EditAnswer, ItemAnswer, ItemChange, PlaybookEdit, SUMMARY_BYTES_MAX,
};
use node_api::sample::SampleQuery;
use node_web::access::caller::Caller;
use node_web::access::rights::Right;
use node_web::admission::require;
use node_web::error::Problem;
use node_web::reply::{self, ApiResult};
use node_web::request::Body;
use node_web::{Core, path_parameter};

path_parameter!(SectionPath, "section", "the section");
path_parameter!(ItemPath, "item", "the item's id");

/// Maximum attempts to apply edits when another version is activated concurrently.
const ATTEMPTS_MAX: usize = 3;

/// `GET /v1/playbooks/{id}/items/{section}/{item}`
pub async fn show(
    core: web::Data<Core>,
    PlaybookPath(id): PlaybookPath,
    SectionPath(section): SectionPath,
    ItemPath(item): ItemPath,
) -> ApiResult<ItemAnswer> {
    let playbook = active_id(&core).filter(|_| id == "active").unwrap_or(id);
    let files = load_files(&core, &playbook).await?;
    let find = move || match find_item(&files, &section, &item) {
        Some((index, item)) => Ok(ItemAnswer { playbook, file: files[index].0.clone(), item }),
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
    let body = read_body(&core, body).await?;
    Box::pin(edit(request, core, caller, body, EditMode::Store)).await
}

/// `POST /v1/playbooks/edits/check`
pub async fn check(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<CheckQuery>,
    caller: Caller,
    body: Body<PlaybookEdit>,
) -> ApiResult<EditAnswer> {
    let mut body = read_body(&core, body).await?;
    if let Some(draft) = &query.draft {
        let base_id = body.began_from.take();
        body.edits =
            super::drafts::with_edits(&core, &caller, draft, &body.edits, base_id.as_deref()).await?.edits;
    }
    Box::pin(edit(request, core, caller, body, EditMode::DryRun)).await
}

async fn read_body(core: &Core, body: Body<PlaybookEdit>) -> Result<PlaybookEdit, Problem> {
    let body = body.read(core).await?;
    check_optional_name("summary", body.summary.as_deref(), SUMMARY_BYTES_MAX)?;
    check_optional_name("began_from", body.began_from.as_deref(), SUMMARY_BYTES_MAX)?;
    Ok(body)
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum EditMode {
    Store,
    DryRun,
}

async fn edit(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    body: PlaybookEdit,
    mode: EditMode,
) -> ApiResult<EditAnswer> {
    let PlaybookEdit { edits, began_from: base_id, summary, activate, accept_breaks } = body;
    if activate && mode == EditMode::Store {
        require(&caller, Right::Publish)?;
    }
    let mut attempts = 1;
    let (EditedFiles { active, before, after }, mut playbook) = loop {
        let edited = edit_files(&core, &edits, base_id.as_deref()).await?;
        let uploaded = UploadedFiles { files: edited.after.clone(), base_id: Some(edited.active.clone()) };
        // A retry finds its change already applied, and must not store the active playbook as a draft of itself.
        let dry_run = mode == EditMode::DryRun || edited.after == edited.before;
        let upload =
            Upload { uploaded, summary: summary.clone(), activate, at: None, accept_breaks, dry_run };
        match Box::pin(store(&request, &core, &caller, upload)).await {
            Ok(playbook) => break (edited, playbook),
            Err(problem) if problem.code() == "newer_playbook" && attempts < ATTEMPTS_MAX => attempts += 1,
            Err(problem) => return Err(problem),
        }
    };
    playbook.active |= playbook.id == active;
    if mode == EditMode::DryRun {
        let approvals = approvals(&core).await?;
        let missing = approvals.missing(ChangeId::upload(&playbook.id)).min(approvals.needed);
        playbook.approvals_missing = if playbook.active { 0 } else { missing };
    }
    let describe = move || {
        let items = item_changes(&before, &after);
        let patch = patch(&before, &after);
        (EditAnswer { playbook, items, patch, impact: None }, after)
    };
    let (mut response, files) = core.blocking_pool.run(describe).await?;
    if mode == EditMode::DryRun && response.items.iter().any(ItemChange::has_impact) {
        response.impact = super::impact::estimate(&request, &core, files, SampleQuery::default()).await.ok();
    }
    Ok(reply::json(&response))
}
