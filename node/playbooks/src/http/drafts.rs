//! Named drafts over HTTP.

use super::edits::{ItemPath, SectionPath};
use super::playbooks::{
    after_activation, approvals, audit_new_addresses, future_activation_time, publisher,
    require_import_rights,
};
use crate::files::edits::check_sections;
use crate::publishing::activation::{ActivationRequest, Change};
use crate::publishing::approvals::{Approvals, Person};
use crate::publishing::named_drafts::Draft;
use crate::review::breaks::{Candidate, refuse_lost_protections, report_breakages};
use crate::versions::active_files::{active_id, load_files, rebase};
use crate::versions::catalogue_versions::authored_id;
use crate::versions::new_destinations;
use crate::versions::uploaded_files::UploadedFiles;
use crate::{Playbooks, ScheduledPlaybook};
use actix_web::{HttpRequest, rt, web};
use node_api::draft::{DraftAnswer, DraftEdit, DraftResolution, DraftState, DraftsAnswer, PublishQuery};
use node_api::limits::{check_name, check_optional_name};
use node_api::playbook_edit::{EDITS_MAX, ItemEdit, SUMMARY_BYTES_MAX};
use node_api::time::Time;
use node_web::access::caller::Caller;
use node_web::access::rights::Right;
use node_web::admission::{audit_change, audit_summary};
use node_web::error::Problem;
use node_web::reply::{self, ApiResult};
use node_web::request::Body;
use node_web::{Core, path_parameter};

path_parameter!(DraftPath, "id", "the draft's id");

/// Bounded because listing drafts reads them all.
const DRAFTS_MAX: usize = 200;
/// Maximum JSON size of a draft's edits, enough for a few designed e-mails with their translations.
const EDITS_BYTES_MAX: usize = 1 << 20;
/// Maximum attempts to merge edits when the draft is saved concurrently.
const ATTEMPTS_MAX: usize = 5;

/// Another request changed the draft after it was read.
struct ConcurrentChange;

impl From<ConcurrentChange> for Problem {
    fn from(_: ConcurrentChange) -> Problem {
        Problem::conflict("draft_conflict", "somebody has just changed this draft; review it again")
    }
}

/// `GET /v1/drafts`
pub async fn list(core: web::Data<Core>) -> ApiResult<DraftsAnswer> {
    let playbooks = core.state::<Playbooks>();
    let mut drafts = playbooks.drafts().await?;
    let context = DraftContext::read(&core).await?;
    drafts.sort_by_key(|draft| std::cmp::Reverse(draft.updated_at));
    Ok(reply::json(&DraftsAnswer {
        drafts: drafts.into_iter().map(|draft| context.to_response(draft)).collect(),
    }))
}

/// `GET /v1/drafts/{id}`
pub async fn show(core: web::Data<Core>, caller: Caller, DraftPath(id): DraftPath) -> ApiResult<DraftAnswer> {
    let draft = core.state::<Playbooks>().draft(&id).await?;
    let context = DraftContext::read(&core).await?;
    let conflicts = core.state::<Playbooks>().conflicts(&draft, &context.active).await?;
    let breaks = if conflicts.is_empty() && caller.has_right(Right::Report) {
        report_breakages(&core, Candidate::Draft(&draft)).await
    } else {
        Vec::new()
    };
    Ok(reply::json(&DraftAnswer { conflicts, breaks, ..context.to_response(draft) }))
}

/// `POST /v1/drafts/{id}/edits`
pub async fn edit(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    DraftPath(id): DraftPath,
    body: Body<DraftEdit>,
) -> ApiResult<DraftAnswer> {
    let DraftEdit { name, edits, began_from: base_id } = body.read(&core).await?;
    check_optional_name("name", name.as_deref(), SUMMARY_BYTES_MAX)?;
    check_optional_name("began_from", base_id.as_deref(), SUMMARY_BYTES_MAX)?;
    let mut attempts = 1;
    loop {
        let mut draft = with_edits(&core, &caller, &id, &edits, base_id.as_deref()).await?;
        draft.name = name.clone().unwrap_or(draft.name);
        match Box::pin(rebuild(&request, &core, &caller, draft)).await? {
            Err(ConcurrentChange) if attempts < ATTEMPTS_MAX => attempts += 1,
            saved => return Ok(reply::json(&saved?)),
        }
    }
}

/// Adds edits made against version `base_id` to a stored or new draft, rebased onto the active playbook. Stores nothing.
pub(super) async fn with_edits(
    core: &Core,
    caller: &Caller,
    id: &str,
    edits: &[ItemEdit],
    base_id: Option<&str>,
) -> Result<Draft, Problem> {
    check_sections(edits)?;
    core.node.require_playbook()?;
    let active = active_id(core).unwrap_or_default();
    let drafts = core.state::<Playbooks>().drafts().await?;
    let is_full = drafts.len() >= DRAFTS_MAX;
    let mut draft = match drafts.into_iter().find(|draft| draft.id == id) {
        Some(draft) => core.state::<Playbooks>().convert_edits(draft).await?,
        None if is_full => {
            return Err(Problem::bad_request(
                "bad_request",
                format!("{DRAFTS_MAX} drafts exist; publish or discard one"),
            ));
        }
        None => Draft {
            name: id.to_owned(),
            id: id.to_owned(),
            base: active.clone(),
            version: String::new(),
            edits: Vec::new(),
            authors: Vec::new(),
            updated_at: (core.clock)(),
            is_submitted: false,
        },
    };
    draft.edits = core.state::<Playbooks>().rebased_edits(&draft, &active, None).await?;
    draft.base.clone_from(&active);
    let current = core.state::<Playbooks>().draft_files(&draft, &active).await?;
    let is_in_draft = |edit: &ItemEdit| {
        draft.edits.iter().any(|existing| existing.section == edit.section && existing.id == edit.id)
    };
    let conflict = |detail: String| {
        if edits.iter().any(is_in_draft) {
            Problem::conflict("draft_conflict", detail)
        } else {
            Problem::conflict("newer_playbook", detail)
        }
    };
    let edits = match base_id {
        Some(base) => match rebase(core, edits, base, current).await? {
            Err(_) if is_own_correction(core, caller, &draft, base).await? => {
                rebase(core, edits, base, load_files(core, &active).await?).await?.map_err(conflict)?
            }
            merged => merged.map_err(conflict)?,
        },
        None => edits.to_vec(),
    };
    edits.into_iter().try_for_each(|edit| draft.add(edit))?;
    let bytes = serde_json::to_vec(&draft.edits).map_or(0, |json| json.len());
    if draft.edits.len() > EDITS_MAX || bytes > EDITS_BYTES_MAX {
        let detail =
            format!("a draft holds {EDITS_MAX} items and {EDITS_BYTES_MAX} bytes; start another draft");
        return Err(Problem::bad_request("bad_request", detail));
    }
    Ok(draft)
}

/// Whether a draft's only author starts again from a published version. Such edits replace the earlier ones instead of conflicting.
async fn is_own_correction(
    core: &Core,
    caller: &Caller,
    draft: &Draft,
    base_id: &str,
) -> Result<bool, Problem> {
    let is_only_author = draft.authors.iter().all(|author| *author.name == *caller.name());
    Ok(is_only_author
        && core
            .store
            .activations()
            .await?
            .iter()
            .any(|activation| activation.playbook_id == authored_id(base_id)))
}

/// `DELETE /v1/drafts/{id}/items/{section}/{item}`
pub async fn remove_item(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    DraftPath(id): DraftPath,
    section: Result<SectionPath, Problem>,
    item: Result<ItemPath, Problem>,
) -> ApiResult<DraftAnswer> {
    let mut draft = core.state::<Playbooks>().draft(&id).await?;
    let section = section?.0;
    let item = item?.0;
    draft.edits.retain(|edit| edit.section != section || edit.id != item);
    if draft.edits.is_empty() {
        return Err(Problem::bad_request(
            "bad_request",
            "this is the draft's only change; discard the draft instead",
        ));
    }
    // Keep the draft's base, so that conflicts can be removed one at a time.
    let saved = Box::pin(rebuild(&request, &core, &caller, draft)).await??;
    Ok(reply::json(&saved))
}

/// `POST /v1/drafts/{id}/resolve`
pub async fn resolve(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    DraftPath(id): DraftPath,
    body: Body<DraftResolution>,
) -> ApiResult<DraftAnswer> {
    let DraftResolution { began_from: seen, keep } = body.read(&core).await?;
    check_name("began_from", &seen, SUMMARY_BYTES_MAX)?;
    let playbooks = core.state::<Playbooks>();
    let mut draft = playbooks.draft(&id).await?;
    let active = active_id(&core).unwrap_or_default();
    if authored_id(&seen) != active {
        let detail = "another version has been published meanwhile; look at the conflicts again";
        return Err(Problem::conflict("newer_playbook", detail));
    }
    if let Some(ix) = keep.iter().position(|item| !draft.edits.iter().any(|edit| *item == edit.item_path())) {
        return Err(Problem::bad_request(
            "bad_request",
            format!("keep[{ix}] names no item of the draft; write SECTION/ID"),
        ));
    }

    draft.edits = playbooks.rebased_edits(&draft, &active, Some(keep)).await?;
    draft.base = active;
    Ok(reply::json(&Box::pin(rebuild(&request, &core, &caller, draft)).await??))
}

/// Applies a changed draft to its base, and stores the resulting version and then the draft.
async fn rebuild(
    request: &HttpRequest,
    core: &Core,
    caller: &Caller,
    mut draft: Draft,
) -> Result<Result<DraftAnswer, ConcurrentChange>, Problem> {
    let playbooks = core.state::<Playbooks>();
    audit_summary(request, Some(&draft.name));
    ensure_not_scheduled(core, &draft).await?;
    let files = playbooks.draft_files(&draft, &draft.base).await?;
    // Edits that change nothing must not store the base as a draft of itself.
    let unchanged = playbooks.uploaded_files(&draft.base).await?.filter(|uploaded| uploaded.files == files);
    let base_id = unchanged.map_or_else(|| Some(draft.base.clone()), |uploaded| uploaded.base_id);
    let accepted = playbooks.accept_draft(UploadedFiles { files, base_id }).await?;
    audit_new_addresses(request, core, &accepted.playbook);
    let previous_version = std::mem::replace(&mut draft.version, accepted.playbook.id.to_string());
    if let Some(author) = caller.token().map(|token| Person::from_token(token)) {
        draft.authors.retain(|other| other.name != author.name);
        draft.authors.push(author);
    }
    draft.is_submitted &= previous_version == draft.version;
    save(core, Some(previous_version).filter(|id| !id.is_empty()), draft).await
}

async fn save(
    core: &Core,
    expected_version: Option<String>,
    mut draft: Draft,
) -> Result<Result<DraftAnswer, ConcurrentChange>, Problem> {
    let playbooks = core.state::<Playbooks>();
    draft.updated_at = (core.clock)();
    if draft.version != draft.base {
        playbooks.record_submission(&draft.submission(), core.node.ownership()).await?;
    }
    if !playbooks.swap_draft(&draft.id, expected_version.as_deref(), Some(&draft)).await? {
        return Ok(Err(ConcurrentChange));
    }
    Ok(Ok(DraftContext::read(core).await?.to_response(draft)))
}

/// `POST /v1/drafts/{id}/submit`
pub async fn submit(
    request: HttpRequest,
    core: web::Data<Core>,
    DraftPath(id): DraftPath,
) -> ApiResult<DraftAnswer> {
    let draft = core.state::<Playbooks>().draft(&id).await?;
    audit_summary(&request, Some(&draft.name));
    let saved = save(&core, Some(draft.version.clone()), Draft { is_submitted: true, ..draft }).await??;
    Ok(reply::json(&saved))
}

/// `DELETE /v1/drafts/{id}`
pub async fn discard(
    request: HttpRequest,
    core: web::Data<Core>,
    DraftPath(id): DraftPath,
) -> ApiResult<DraftsAnswer> {
    let draft = core.state::<Playbooks>().draft(&id).await?;
    let playbooks = core.state::<Playbooks>();
    audit_summary(&request, Some(&draft.name));
    ensure_not_scheduled(&core, &draft).await?;
    if !playbooks.remove_draft(&draft, core.node.ownership()).await? {
        return Err(ConcurrentChange.into());
    }
    list(core).await
}

/// `POST /v1/drafts/{id}/publish`
pub async fn publish(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<PublishQuery>,
    caller: Caller,
    DraftPath(id): DraftPath,
) -> ApiResult<DraftAnswer> {
    let draft = core.state::<Playbooks>().draft(&id).await?;
    let playbooks = core.state::<Playbooks>();
    audit_summary(&request, Some(&draft.name));
    if query.version.as_ref().is_some_and(|version| *version != draft.version) {
        return Err(ConcurrentChange.into());
    }
    let playbook = playbooks.by_id(&draft.version).await?;
    let context = DraftContext::read(&core).await?;
    audit_new_addresses(&request, &core, &playbook);
    require_import_rights(&caller, &core, &playbook)?;
    // A draft that is behind may only have the address that was active when it began.
    if new_destinations::require_rights(&caller, &core, &playbook).is_err() {
        let merged = playbooks.check(playbooks.draft_files(&draft, &context.active).await?).await?;
        new_destinations::require_rights(&caller, &core, &merged.playbook)?;
    }
    let breaks = report_breakages(&core, Candidate::Draft(&draft)).await;
    if !query.accept_breaks {
        refuse_lost_protections(&breaks)?;
    }
    let by = publisher(&caller);
    if let Some(at) = future_activation_time(&core, &playbook, query.at.as_deref())? {
        playbooks.draft_files(&draft, &context.active).await?;
        let activation = ActivationRequest { change: Change::Submitted(draft.change()), by, scheduled: None };
        playbooks.schedule(&draft.version, &activation, at, &core.node).await?;
        return Ok(reply::json(&DraftAnswer {
            breaks,
            ..DraftContext::read(&core).await?.to_response(draft)
        }));
    }
    // Spawn a task, so that a client disconnect cannot cancel publishing midway.
    let core = core.clone();
    let published = draft.clone();
    let task = rt::spawn(node_runtime::effects::track(async move {
        let result = Box::pin(core.state::<Playbooks>().publish_draft(&published, by, &core.router)).await;
        let version = result.map_err(|error| Problem::from(error).after_effects())?;
        after_activation(&core, &version).await;
        Ok::<_, Problem>(version)
    }));
    let version = task.await.map_err(|error| Problem::internal("internal", error.to_string()))??;
    audit_change(&request, Some(context.active.clone()), Some(version.clone()));
    Ok(reply::json(&DraftAnswer {
        state: DraftState::Published,
        version,
        scheduled_at: None,
        breaks,
        ..context.to_response(draft)
    }))
}

/// Keeps an author from changing a draft that a publisher has scheduled. A failed schedule entry is removed instead.
async fn ensure_not_scheduled(core: &Core, draft: &Draft) -> Result<(), Problem> {
    let playbooks = core.state::<Playbooks>();
    match playbooks.scheduled().await?.iter().find(|scheduled| scheduled.draft.as_ref() == Some(&draft.id)) {
        Some(failed) if failed.error.is_some() => Ok(playbooks.unschedule(&failed.id).await.map(drop)?),
        Some(_) => {
            let detail = "the draft is scheduled; a publisher has to cancel that before it can be changed";
            Err(Problem::conflict("draft_conflict", detail))
        }
        None => Ok(()),
    }
}

/// The state outside a draft's own record that determines its status.
struct DraftContext {
    active: String,
    approvals: Approvals,
    scheduled: Vec<ScheduledPlaybook>,
}

impl DraftContext {
    async fn read(core: &Core) -> Result<DraftContext, Problem> {
        let approvals = approvals(core).await?;
        let scheduled = core.state::<Playbooks>().scheduled().await?;
        Ok(DraftContext { active: active_id(core).unwrap_or_default(), approvals, scheduled })
    }

    fn to_response(&self, draft: Draft) -> DraftAnswer {
        let submission = self.approvals.submission(draft.change());
        let approvals_missing =
            if draft.version == draft.base { 0 } else { self.approvals.missing(draft.change()) };
        let rejection = submission.and_then(|submission| submission.rejection.clone());
        let schedule = self.scheduled.iter().find(|scheduled| scheduled.draft.as_ref() == Some(&draft.id));
        DraftAnswer {
            state: match () {
                () if schedule.is_some() => DraftState::Scheduled,
                () if rejection.is_some() => DraftState::Rejected,
                () if draft.is_submitted => DraftState::Submitted,
                () => DraftState::Open,
            },
            authors: draft.authors.into_iter().map(|author| author.name).collect(),
            updated_at: Time(draft.updated_at),
            approved_by: submission
                .iter()
                .flat_map(|submission| &submission.approvals)
                .map(|approval| approval.by.name.clone())
                .collect(),
            approvals_missing,
            rejection,
            scheduled_at: schedule.map(|scheduled| Time(scheduled.at)),
            error: schedule.and_then(|scheduled| scheduled.error.clone()),
            conflicts: Vec::new(),
            breaks: Vec::new(),
            id: draft.id,
            name: draft.name,
            began_from: draft.base,
            version: draft.version,
            edits: draft.edits,
        }
    }
}
