//! Named drafts over HTTP.

use super::playbooks::{active_id, after_activation, approvals, later, note_addresses, person};
use crate::approvals::Approvals;
use crate::breaks::{Candidate, report_breakages};
use crate::editions::authored_id;
use crate::edits::{check_sections, files_of, locate_problem, rebase};
use crate::named_drafts::Draft;
use crate::sent_files::SentFiles;
use crate::{Playbooks, ScheduledPlaybook};
use actix_web::{HttpRequest, rt, web};
use node_api::draft::{DraftAnswer, DraftEdit, DraftState, DraftsAnswer, PublishQuery};
use node_api::limits::check_optional_name;
use node_api::playbook_edit::{EDITS_MAX, ItemEdit, Rejection, SUMMARY_BYTES_MAX};
use node_api::time::Time;
use node_web::access::caller::Caller;
use node_web::access::rights::Right;
use node_web::admission::{audit_change, audit_summary};
use node_web::error::Problem;
use node_web::reply::{self, ApiResult};
use node_web::request::Body;
use node_web::{Core, path_parameter};

path_parameter!(DraftPath, "id", "the draft's id");
path_parameter!(SectionPath, "section", "the section");
path_parameter!(ItemPath, "item", "the item's id");

/// Drafts at once. Their list reads them all.
const DRAFTS_MAX: usize = 200;
/// The edits of one draft, as JSON: room for a few designed e-mails with their translations.
const EDITS_BYTES_MAX: usize = 1 << 20;
/// How often edits are merged again because somebody else saved the draft at that moment.
const TRIES_MAX: usize = 5;
const CHANGED_MEANWHILE: &str = "somebody has just changed this draft; review it again";

/// `GET /v1/drafts`
pub async fn list(core: web::Data<Core>) -> ApiResult<DraftsAnswer> {
    let playbooks = core.state::<Playbooks>();
    let (mut drafts, status) = (playbooks.drafts().await?, Status::read(&core).await?);
    drafts.sort_by_key(|draft| std::cmp::Reverse(draft.updated_at));
    Ok(reply::json(&DraftsAnswer { drafts: drafts.into_iter().map(|draft| status.answer(draft)).collect() }))
}

/// `GET /v1/drafts/{id}`
pub async fn show(core: web::Data<Core>, caller: Caller, DraftPath(id): DraftPath) -> ApiResult<DraftAnswer> {
    let (draft, status) = (core.state::<Playbooks>().draft(&id).await?, Status::read(&core).await?);
    let conflicts = core.state::<Playbooks>().conflicts(&draft, &status.active).await?;
    let breaks = match conflicts.is_empty() && caller.has_right(Right::Report) {
        true => report_breakages(&core, Candidate::Draft(&draft)).await,
        false => Vec::new(),
    };
    Ok(reply::json(&DraftAnswer { conflicts, breaks, ..status.answer(draft) }))
}

/// `POST /v1/drafts/{id}/edits`
pub async fn edit(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    DraftPath(id): DraftPath,
    body: Body<DraftEdit>,
) -> ApiResult<DraftAnswer> {
    let DraftEdit { name, edits, began_from } = body.read(&core).await?;
    check_optional_name("name", name.as_deref(), SUMMARY_BYTES_MAX)?;
    check_optional_name("began_from", began_from.as_deref(), SUMMARY_BYTES_MAX)?;
    let mut tries = 1;
    loop {
        let mut draft = with_edits(&core, &caller, &id, &edits, began_from.as_deref()).await?;
        draft.name = name.clone().unwrap_or(draft.name);
        let base = draft.base.clone();
        match Box::pin(rebuild(&request, &core, &caller, draft, base)).await {
            Err(problem) if problem.to_document().detail == CHANGED_MEANWHILE && tries < TRIES_MAX => {
                tries += 1
            }
            saved => return saved,
        }
    }
}

/// A stored or new draft on the active playbook, with edits that were made in the version `began_from`. Stores nothing.
pub(super) async fn with_edits(
    core: &Core,
    caller: &Caller,
    id: &str,
    edits: &[ItemEdit],
    began_from: Option<&str>,
) -> Result<Draft, Problem> {
    check_sections(edits)?;
    core.node.require_playbook()?;
    let (active, all) = (active_id(core).unwrap_or_default(), core.state::<Playbooks>().drafts().await?);
    let is_full = all.len() >= DRAFTS_MAX;
    let mut draft = match all.into_iter().find(|draft| draft.id == id) {
        Some(draft) => draft,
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
    let current = core.state::<Playbooks>().draft_files(&draft, &active).await?;
    let is_in_draft =
        |edit: &ItemEdit| draft.edits.iter().any(|own| own.section == edit.section && own.id == edit.id);
    let conflict = |detail: String| match edits.iter().any(is_in_draft) {
        true => Problem::conflict("draft_conflict", detail),
        false => Problem::conflict("newer_playbook", detail),
    };
    let edits = match began_from {
        Some(known) => match rebase(core, edits, known, current).await? {
            Err(_) if is_own_correction(core, caller, &draft, known).await? => {
                rebase(core, edits, known, files_of(core, &active).await?).await?.map_err(conflict)?
            }
            merged => merged.map_err(conflict)?,
        },
        None => edits.to_vec(),
    };
    draft.base = active;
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
    began_from: &str,
) -> Result<bool, Problem> {
    let is_only_author = draft.authors.iter().all(|author| *author.name == *caller.name());
    Ok(is_only_author
        && core.store.activations().await?.iter().any(|one| one.playbook_id == authored_id(began_from)))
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
    let (section, item) = (section?.0, item?.0);
    draft.edits.retain(|edit| edit.section != section || edit.id != item);
    if draft.edits.is_empty() {
        return Err(Problem::bad_request(
            "bad_request",
            "this is the draft's only change; discard the draft instead",
        ));
    }
    // On its own base, so that conflicts can be removed one by one.
    let base = draft.base.clone();
    Box::pin(rebuild(&request, &core, &caller, draft, base)).await
}

/// Stores the version that a changed draft makes of `base`, and then the draft.
async fn rebuild(
    request: &HttpRequest,
    core: &Core,
    caller: &Caller,
    mut draft: Draft,
    base: String,
) -> ApiResult<DraftAnswer> {
    let playbooks = core.state::<Playbooks>();
    audit_summary(request, Some(&draft.name));
    refuse_scheduled(core, &draft).await?;
    let files = playbooks.draft_files(&draft, &base).await?;
    // Edits that change nothing must not store the base as a draft of itself.
    let unchanged = playbooks.sent_files(&base).await?.filter(|sent| sent.files == files);
    let began_from = unchanged.map_or_else(|| Some(base.clone()), |sent| sent.began_from);
    let accepted = match playbooks.accept_draft(SentFiles { files: files.clone(), began_from }).await {
        Ok(accepted) => accepted,
        Err(error) => return Err(locate_problem(core, error.into(), files, &draft.edits).await),
    };
    note_addresses(request, core, &accepted.playbook);
    let known = std::mem::replace(&mut draft.version, accepted.playbook.id.to_string());
    if let Some(author) = caller.token().map(|token| person(token)) {
        draft.authors.retain(|other| other.name != author.name);
        draft.authors.push(author);
    }
    draft.is_submitted &= known == draft.version;
    draft.base = base;
    save(core, Some(known).filter(|id| !id.is_empty()), draft).await
}

async fn save(core: &Core, known: Option<String>, mut draft: Draft) -> ApiResult<DraftAnswer> {
    let playbooks = core.state::<Playbooks>();
    draft.updated_at = (core.clock)();
    if draft.version != draft.base {
        playbooks.record_submission(&draft.submission()).await?;
    }
    if !playbooks.swap_draft(&draft.id, known.as_deref(), Some(&draft)).await? {
        return Err(changed_meanwhile());
    }
    Ok(reply::json(&Status::read(core).await?.answer(draft)))
}

/// `POST /v1/drafts/{id}/submit`
pub async fn submit(
    request: HttpRequest,
    core: web::Data<Core>,
    DraftPath(id): DraftPath,
) -> ApiResult<DraftAnswer> {
    let draft = core.state::<Playbooks>().draft(&id).await?;
    audit_summary(&request, Some(&draft.name));
    save(&core, Some(draft.version.clone()), Draft { is_submitted: true, ..draft }).await
}

/// `DELETE /v1/drafts/{id}`
pub async fn discard(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    DraftPath(id): DraftPath,
) -> ApiResult<DraftsAnswer> {
    let (draft, playbooks) = (core.state::<Playbooks>().draft(&id).await?, core.state::<Playbooks>());
    audit_summary(&request, Some(&draft.name));
    refuse_scheduled(&core, &draft).await?;
    if !playbooks.swap_draft(&draft.id, Some(&draft.version), None).await? {
        return Err(changed_meanwhile());
    }
    // Its version stays stored, and must not keep approvals unless it has another use.
    let is_in_use = draft.version == draft.base
        || active_id(&core).as_ref() == Some(&draft.version)
        || playbooks.scheduled().await?.iter().any(|one| one.id == draft.version)
        || playbooks.drafts().await?.iter().any(|other| other.version == draft.version);
    if !is_in_use {
        let rejection = Rejection { who: caller.name().into(), reason: "The draft was discarded".into() };
        playbooks.reject(&draft.version, &rejection).await?;
    }
    list(core).await
}

/// `POST /v1/drafts/{id}/publish`
pub async fn publish(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<PublishQuery>,
    DraftPath(id): DraftPath,
) -> ApiResult<DraftAnswer> {
    let (draft, playbooks) = (core.state::<Playbooks>().draft(&id).await?, core.state::<Playbooks>());
    audit_summary(&request, Some(&draft.name));
    if query.version.as_ref().is_some_and(|version| *version != draft.version) {
        return Err(changed_meanwhile());
    }
    let (playbook, status) = (playbooks.by_id(&draft.version).await?, Status::read(&core).await?);
    note_addresses(&request, &core, &playbook);
    let breaks = report_breakages(&core, Candidate::Draft(&draft)).await;
    if let Some(at) = later(&core, &playbook, query.at.as_deref())? {
        playbooks.draft_files(&draft, &status.active).await?;
        playbooks.schedule(&draft.version, Some(&draft.id), at, &core.node).await?;
        return Ok(reply::json(&DraftAnswer { breaks, ..Status::read(&core).await?.answer(draft) }));
    }
    // A task of its own, so that a caller who disconnects can't stop it midway.
    let (core, published) = (core.clone(), draft.clone());
    let task = rt::spawn(async move {
        let version = Box::pin(core.state::<Playbooks>().publish_draft(&published, &core.node)).await?;
        after_activation(&core, &version).await;
        Ok::<_, Problem>(version)
    });
    let version = task.await.map_err(|error| Problem::internal("internal", error.to_string()))??;
    audit_change(&request, Some(status.active.clone()), Some(version.clone()));
    Ok(reply::json(&DraftAnswer {
        state: DraftState::Published,
        version,
        scheduled_at: None,
        breaks,
        ..status.answer(draft)
    }))
}

fn changed_meanwhile() -> Problem {
    Problem::conflict("draft_conflict", CHANGED_MEANWHILE)
}

/// Otherwise an author could change what a publisher has scheduled. A schedule that has failed is removed.
async fn refuse_scheduled(core: &Core, draft: &Draft) -> Result<(), Problem> {
    let playbooks = core.state::<Playbooks>();
    match playbooks.scheduled().await?.iter().find(|one| one.draft.as_ref() == Some(&draft.id)) {
        Some(failed) if failed.error.is_some() => Ok(playbooks.unschedule(&failed.id).await.map(drop)?),
        Some(_) => {
            let detail = "the draft is scheduled; a publisher has to cancel that before it can be changed";
            Err(Problem::conflict("draft_conflict", detail))
        }
        None => Ok(()),
    }
}

/// What is known of drafts besides their own records.
struct Status {
    active: String,
    approvals: Approvals,
    scheduled: Vec<ScheduledPlaybook>,
}

impl Status {
    async fn read(core: &Core) -> Result<Status, Problem> {
        let (approvals, scheduled) = (approvals(core).await?, core.state::<Playbooks>().scheduled().await?);
        Ok(Status { active: active_id(core).unwrap_or_default(), approvals, scheduled })
    }

    fn answer(&self, draft: Draft) -> DraftAnswer {
        let people = self.approvals.submission(&draft.version);
        let rejection = people.and_then(|people| people.rejection.clone());
        let schedule = self.scheduled.iter().find(|one| one.draft.as_ref() == Some(&draft.id));
        DraftAnswer {
            state: match () {
                () if schedule.is_some() => DraftState::Scheduled,
                () if rejection.is_some() => DraftState::Rejected,
                () if draft.is_submitted => DraftState::Submitted,
                () => DraftState::Open,
            },
            authors: draft.authors.into_iter().map(|author| author.name).collect(),
            updated_at: Time(draft.updated_at),
            approved_by: people.iter().flat_map(|it| &it.approvals).map(|one| one.by.name.clone()).collect(),
            approvals_missing: match draft.base == self.active {
                true => self.approvals.missing(&draft.version),
                false => self.approvals.missing_if_new(&draft.version),
            },
            rejection,
            scheduled_at: schedule.map(|one| Time(one.at)),
            error: schedule.and_then(|one| one.error.clone()),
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
