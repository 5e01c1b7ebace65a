//! Routes that store, activate, list and show playbooks.

use crate::Playbooks;
use crate::approvals::{Approval, Approvals, Person, Submission};
use crate::breaks::{Candidate, report_breakages};
use crate::destinations::new_addresses;
use crate::editions::authored_id;
use crate::lineage::Changes;
use crate::sent_files::SentFiles;
use crate::spelling_links;
use crate::{AcceptedPlaybook, PlaybookError, PlaybookFiles, activation_preflight};
use actix_web::{HttpRequest, HttpResponse, rt, web};
use bytes::Bytes;
use node_api::limits::check_name;
use node_api::playbook::{
    ActivateQuery, ActivationEntry, ApprovalEntry, ChangesAnswer, ChangesQuery, MistakeAnswer,
    PlaybookAnswer, PlaybookEntry, PlaybookFile, PlaybookFilesAnswer, PlaybookSummary, PlaybookUpload,
    PlaybooksAnswer, ScheduledAnswer, ScheduledEntry, SentFileAnswer, UploadQuery,
};
use node_api::playbook_edit::Rejection;
use node_api::proposal::RefusalBody;
use node_api::time::Time;
use node_api::uses::Breakage;
use node_web::access::caller::Caller;
use node_web::access::rights::Right;
use node_web::access::token::LoadedToken;
use node_web::admission::{audit_change, audit_dry_run, audit_subject, audit_summary, require};
use node_web::error::Problem;
use node_web::reply::{self, ApiResult};
use node_web::request::{self, Body};
use node_web::{Core, path_parameter};
use playbook::base::day::TimeZone;
use playbook::{Playbook, Timestamp};
use serde::de::IgnoredAny;
use std::collections::{HashMap, HashSet};
use tracing::{info, warn};

path_parameter!(PlaybookPath, "id", "the playbook's id");

/// `POST /v1/playbooks`
///
/// # Errors
/// 422 `invalid_playbook` with all diagnostics, 422 `not_built`, `too_many_scheduled`, `stage_skipped`, 409 `newer_playbook`,
/// `not_approved`, and request, store and cluster errors. The active playbook is unchanged, except after 503 `unconfirmed`, when
/// the outcome is unknown. The new one may have been stored.
pub async fn post(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<UploadQuery>,
    caller: Caller,
    body: Body<PlaybookUpload>,
) -> ApiResult<PlaybookAnswer> {
    let query = *query;
    let read = move |body: &Bytes| read_upload(body, query);
    let upload = body.read_playbook(&core, read).await?;
    if !query.dry_run && (upload.activate || upload.at.is_some()) {
        require(&caller, Right::Publish)?;
    }
    if let Some(began_from) = &upload.began_from {
        check_base(&core, began_from).await?;
    }
    let files: PlaybookFiles = upload.files.into_iter().map(|file| (file.name, file.text)).collect();
    let sent = SentFiles { files, began_from: upload.began_from };
    let upload =
        Upload { sent, summary: None, activate: upload.activate, at: upload.at, dry_run: query.dry_run };
    Ok(reply::json(&store(&request, &core, &caller, upload).await?))
}

/// Files, and what to do with them. The caller's right to do so was checked.
pub struct Upload {
    pub sent: SentFiles,
    pub summary: Option<String>,
    /// Activate it now.
    pub activate: bool,
    /// Activate it at this time.
    pub at: Option<String>,
    /// Only validate it.
    pub dry_run: bool,
}

/// Validates a playbook, stores it with its author, and activates or schedules it.
pub async fn store(
    request: &HttpRequest,
    core: &web::Data<Core>,
    caller: &Caller,
    upload: Upload,
) -> Result<PlaybookAnswer, Problem> {
    let playbooks = core.state::<Playbooks>();
    audit_summary(request, upload.summary.as_deref());
    // An invalid time must leave nothing stored. Whether it is valid does not depend on the zone.
    check_time(&TimeZone::UTC, upload.at.as_deref())?;
    if upload.dry_run {
        audit_dry_run(request);
        let checked = playbooks.check(upload.sent.files).await?;
        let breaks = report_breakages(core, Candidate::Compiled(&checked)).await;
        return Ok(PlaybookAnswer { breaks, ..playbook_answer(&checked, false, false) });
    }
    let began_from = upload.sent.began_from.as_deref().map(|id| authored_id(id).to_owned());
    let accepted = playbooks.accept(upload.sent).await?;
    let (id, mut answer) = (&accepted.playbook.id, playbook_answer(&accepted, true, false));
    info!(playbook = %id, "stored a playbook");
    answer.breaks = report_breakages(core, Candidate::Stored(id)).await;
    let (by, at) = (caller.token().map(|token| person(token)), Some((core.clock)()));
    let submission = Submission {
        id: id.to_string(),
        by,
        at,
        summary: upload.summary,
        base_id: began_from,
        ..Submission::default()
    };
    playbooks.record_submission(&submission).await?;
    note_addresses(request, core, &accepted.playbook);
    audit_change(request, active_id(core).filter(|_| upload.activate), Some(id.to_string()));
    let later = later(core, &accepted.playbook, upload.at.as_deref())?;
    if let Some(at) = later {
        playbooks.schedule(id, None, at, &core.node).await?;
        answer.scheduled = others_scheduled(core, id).await;
    } else if upload.activate {
        let Activated { preflight, scheduled, .. } = activate_playbook(core, id).await?;
        return Ok(PlaybookAnswer { active: true, preflight, scheduled, ..answer });
    }
    let approvals_missing = approvals(core).await?.missing(id);
    Ok(PlaybookAnswer { scheduled_at: later.map(Time), approvals_missing, ..answer })
}

/// Has the audit record where a playbook sends data that the active one does not.
pub(super) fn note_addresses(request: &HttpRequest, core: &Core, playbook: &Playbook) {
    let active = core.node.playbook().map(|active| active.playbook);
    if let Some(addresses) = new_addresses(playbook, active.as_deref()) {
        audit_subject(request, addresses);
    }
}

async fn note_version(request: &HttpRequest, core: &Core, id: &str) -> Result<(), PlaybookError> {
    let all = core.state::<Playbooks>().approvals(None, &[]).await?;
    audit_summary(request, all.submission(authored_id(id)).and_then(|version| version.summary.as_deref()));
    Ok(())
}

/// Rejects a draft without a known base, since what it would revert can't be determined.
pub(crate) async fn check_base(core: &Core, began_from: &str) -> Result<(), Problem> {
    match core.state::<Playbooks>().by_id(authored_id(began_from)).await {
        Err(PlaybookError::Unknown(_)) => {
            let detail = "began_from names no stored playbook; `rapport playbook list` shows their ids";
            Err(Problem::bad_request("bad_request", detail))
        }
        known => Ok(known.map(drop)?),
    }
}

/// The time at which a playbook is to be activated; `None`: now.
pub(super) fn later(
    core: &Core,
    playbook: &Playbook,
    at: Option<&str>,
) -> Result<Option<Timestamp>, Problem> {
    Ok(check_time(&playbook.tenant.zone, at)?.filter(|at| *at > (core.clock)()))
}

fn check_time(zone: &TimeZone, at: Option<&str>) -> Result<Option<Timestamp>, Problem> {
    let read = |text: &str| {
        Timestamp::parse_in(text, zone).ok_or_else(|| {
            Problem::bad_request(
                "bad_request",
                format!("at is {text:?}; send a time such as 2027-01-01T00:00 or 2027-01-01T00:00:00Z"),
            )
        })
    };
    at.map(read).transpose()
}

/// `POST /v1/playbooks/{id}/activate`
///
/// # Errors
/// 404 `unknown_playbook`, 409 `newer_playbook`, `not_approved`, 422 `stage_skipped`, those of the store and the cluster, as [`post`].
pub async fn activate(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<ActivateQuery>,
    PlaybookPath(id): PlaybookPath,
) -> ApiResult<PlaybookSummary> {
    note_addresses(&request, &core, &*core.state::<Playbooks>().by_id(&id).await?);
    note_version(&request, &core, &id).await?;
    let later = match &query.at {
        None => None,
        Some(at) => later(&core, &*core.state::<Playbooks>().by_id(&id).await?, Some(at))?,
    };
    let breaks = report_breakages(&core, Candidate::Stored(&id)).await;
    let activated = match later {
        Some(at) => {
            core.state::<Playbooks>().schedule(&id, None, at, &core.node).await?;
            Activated { scheduled: others_scheduled(&core, &id).await, ..Activated::default() }
        }
        None => {
            let before = active_id(&core);
            let activated = activate_playbook(&core, &id).await?;
            audit_change(&request, before, Some(id.clone()));
            activated
        }
    };
    playbook_summary(&core, &id, Activated { breaks, ..activated }).await
}

/// What the caller of an activation should know.
#[derive(Default)]
pub struct Activated {
    /// The id of the preflight that follows it.
    pub preflight: Option<String>,
    /// Other playbooks that are scheduled.
    pub scheduled: Vec<ScheduledEntry>,
    /// The campaigns and journeys that it breaks.
    pub breaks: Vec<Breakage>,
}

/// Activates a stored playbook in a separate task, so that a client disconnect can't cancel it between steps.
pub async fn activate_playbook(core: &web::Data<Core>, id: &str) -> Result<Activated, Problem> {
    let (core, id) = (core.clone(), id.to_string());
    let change = rt::spawn(async move {
        core.state::<Playbooks>().activate(&id, &core.node, None).await?;
        let preflight = after_activation(&core, &id).await;
        Ok::<_, Problem>(Activated {
            preflight,
            scheduled: others_scheduled(&core, &id).await,
            breaks: Vec::new(),
        })
    });
    change.await.map_err(|error| Problem::internal("internal", error.to_string()))?
}

/// Returns the id of the preflight that follows.
pub(super) async fn after_activation(core: &Core, id: &str) -> Option<String> {
    info!(playbook = id, "activated a playbook");
    spelling_links::settle(core).await;
    activation_preflight::request(core, id).await
}

/// The schedule without this playbook. The change that it is reported with is made, so a failure is only logged.
async fn others_scheduled(core: &Core, id: &str) -> Vec<ScheduledEntry> {
    let entries =
        scheduled_entries(core).await.inspect_err(|error| warn!(%error, "could not read the schedule"));
    entries.into_iter().flatten().filter(|one| one.id != authored_id(id)).collect()
}

async fn scheduled_entries(core: &Core) -> Result<Vec<ScheduledEntry>, PlaybookError> {
    let (playbooks, mut entries) = (core.state::<Playbooks>(), Vec::new());
    let scheduled = playbooks.scheduled().await?;
    if scheduled.is_empty() {
        return Ok(entries);
    }
    let approvals = approvals(core).await?;
    for one in scheduled {
        let overwrites = match active_id(core) {
            Some(active) => playbooks.overwritten_by(&one, &active).await?,
            None => Vec::new(),
        };
        let approvals_missing = approvals.missing(&one.id);
        entries.push(ScheduledEntry {
            id: one.id,
            at: Time(one.at),
            error: one.error,
            approvals_missing,
            overwrites,
        });
    }
    Ok(entries)
}

/// `POST /v1/playbooks/{id}/approve`
pub async fn approve(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    PlaybookPath(id): PlaybookPath,
) -> ApiResult<PlaybooksAnswer> {
    let Some(token) = caller.token() else {
        let detail = "the caller is anonymous: an approval needs a token, which `rapport access token \
            create` creates";
        return Err(Problem::conflict("needs_token", detail));
    };
    note_version(&request, &core, &id).await?;
    core.state::<Playbooks>().approve(&id, &person(token)).await?;
    list(core).await
}

/// `POST /v1/playbooks/{id}/reject`
///
/// # Errors
/// 400 `bad_request` for the active playbook, 404 `unknown_playbook`, those of the request and the store.
pub async fn reject(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    PlaybookPath(id): PlaybookPath,
    body: Body<RefusalBody>,
) -> ApiResult<PlaybooksAnswer> {
    let RefusalBody { reason } = body.read(&core).await?;
    check_name("reason", &reason, 256)?;
    if active_id(&core).as_deref() == Some(authored_id(&id)) {
        return Err(Problem::bad_request(
            "bad_request",
            "this playbook is active; activate an earlier one to undo it",
        ));
    }
    note_version(&request, &core, &id).await?;
    core.state::<Playbooks>().reject(&id, &Rejection { who: caller.name().into(), reason }).await?;
    list(core).await
}

pub(crate) fn active_id(core: &Core) -> Option<String> {
    core.node.playbook().map(|active| authored_id(&active.playbook.id).to_owned())
}

pub(super) fn person(token: &LoadedToken) -> Person {
    Person { name: token.stored.name.clone(), token: token.stored.id.clone() }
}

fn approval_entry(approval: &Approval) -> ApprovalEntry {
    ApprovalEntry { who: approval.by.name.clone(), at: Time(approval.at) }
}

/// What has to be approved now, and what was.
pub async fn approvals(core: &Core) -> Result<Approvals, PlaybookError> {
    let active = active_id(core);
    core.state::<Playbooks>().approvals(active.as_deref(), &core.store.activations().await?).await
}

/// `GET /v1/playbooks`
pub async fn list(core: web::Data<Core>) -> ApiResult<PlaybooksAnswer> {
    let activations = core.store.activations().await?;
    let active = active_id(&core);
    let approvals = core.state::<Playbooks>().approvals(active.as_deref(), &activations).await?;
    let entry = |(id, stored_at_ms): (String, i64)| {
        let people = approvals.submission(&id);
        PlaybookEntry {
            active: active.as_ref() == Some(&id),
            stored_at: Time(Timestamp::from_ms(stored_at_ms)),
            handed_in_by: people.and_then(|people| Some(people.by.as_ref()?.name.clone())),
            approved_by: people
                .map_or_else(Vec::new, |people| people.approvals.iter().map(approval_entry).collect()),
            approvals_missing: approvals.missing(&id),
            submitted_at: people.and_then(|people| people.at).map(Time),
            summary: people.and_then(|people| people.summary.clone()),
            began_from: people.and_then(|people| people.base_id.clone()),
            rejection: people.and_then(|people| people.rejection.clone()),
            draft: people.and_then(|people| people.draft.clone()),
            id,
        }
    };
    let mut stored = core.store.playbooks().await?;
    for draft in core.state::<Playbooks>().drafts().await? {
        if !stored.iter().any(|(id, _)| *id == draft.version) {
            stored.push((draft.version, draft.updated_at.ms()));
        }
    }
    stored.sort_by_key(|(_, stored_at_ms)| *stored_at_ms);
    let playbooks = stored.into_iter().map(entry).collect();
    let activations = activations
        .into_iter()
        .map(|activation| ActivationEntry {
            id: activation.playbook_id,
            at: Time(Timestamp::from_ms(activation.at_ms)),
        })
        .collect();
    Ok(reply::json(&PlaybooksAnswer { active, approvals: approvals.needed, playbooks, activations }))
}

/// `GET /v1/playbooks/scheduled`
pub async fn scheduled(core: web::Data<Core>) -> ApiResult<ScheduledAnswer> {
    Ok(reply::json(&ScheduledAnswer { scheduled: scheduled_entries(&core).await? }))
}

/// `DELETE /v1/playbooks/scheduled/{id}`
pub async fn unschedule(core: web::Data<Core>, PlaybookPath(id): PlaybookPath) -> ApiResult<ScheduledAnswer> {
    match core.state::<Playbooks>().unschedule(&id).await? {
        true => scheduled(core).await,
        false => Err(Problem::not_found("not_scheduled", format!("playbook {id} is not scheduled"))),
    }
}

/// `GET /v1/playbooks/active`
pub async fn active(core: web::Data<Core>) -> ApiResult<PlaybookSummary> {
    let Some(active) = core.node.playbook() else {
        return Err(Problem::not_found("no_playbook", "no playbook is active; post one to /v1/playbooks"));
    };
    playbook_summary(&core, authored_id(&active.playbook.id), Activated::default()).await
}

/// `GET /v1/playbooks/schema`: JSON Schema of a playbook's files.
pub async fn schema() -> HttpResponse {
    HttpResponse::Ok().content_type("application/schema+json").body(node_api::schema::PLAYBOOK)
}

/// `GET /v1/playbooks/{id}`
pub async fn show(core: web::Data<Core>, PlaybookPath(id): PlaybookPath) -> ApiResult<PlaybookSummary> {
    playbook_summary(&core, &id, Activated::default()).await
}

/// `GET /v1/playbooks/{id}/changes`
pub async fn changes(
    core: web::Data<Core>,
    query: web::Query<ChangesQuery>,
    PlaybookPath(id): PlaybookPath,
) -> ApiResult<ChangesAnswer> {
    let Changes { from, changed, patch, items } =
        core.state::<Playbooks>().changes(&id, query.into_inner().from).await?;
    Ok(reply::json(&ChangesAnswer { id, from, changed, patch, items }))
}

/// `GET /v1/playbooks/{id}/files`
pub async fn files(core: web::Data<Core>, PlaybookPath(id): PlaybookPath) -> ApiResult<PlaybookFilesAnswer> {
    let sent = sent_files(&core, &id).await?;
    let files = sent.files.into_iter().map(|(name, text)| SentFileAnswer { name, text }).collect();
    Ok(reply::json(&PlaybookFilesAnswer { id, began_from: sent.began_from, files }))
}

pub(crate) async fn sent_files(core: &Core, id: &str) -> Result<SentFiles, Problem> {
    if let Some(sent) = core.state::<Playbooks>().sent_files(id).await? {
        return Ok(sent);
    }
    core.state::<Playbooks>().by_id(id).await?;
    let detail =
        "only the canonical form of this playbook is stored; upload its files again to store them too";
    Err(Problem::not_found("files_not_kept", detail))
}

async fn playbook_summary(core: &Core, id: &str, activated: Activated) -> ApiResult<PlaybookSummary> {
    let playbook = core.state::<Playbooks>().by_id(id).await?;
    let in_force = active_id(core).is_some_and(|active| active == authored_id(id));
    let Activated { preflight, scheduled, breaks } = activated;
    let summary = move |written| {
        serde_json::to_vec(&PlaybookSummary {
            preflight,
            scheduled,
            breaks,
            ..PlaybookSummary::new(&playbook, written, in_force)
        })
    };
    Ok(reply::json_bytes(core.state::<Playbooks>().with_source(id, summary).await?))
}

fn playbook_answer(accepted: &AcceptedPlaybook, stored: bool, active: bool) -> PlaybookAnswer {
    PlaybookAnswer {
        id: accepted.playbook.id.to_string(),
        stored,
        active,
        scheduled_at: None,
        approvals_missing: 0,
        offers: accepted.playbook.offers.len(),
        tags: accepted.playbook.tags.len(),
        warnings: accepted.warnings.iter().map(MistakeAnswer::from_diagnostic).collect(),
        breaks: Vec::new(),
        preflight: None,
        scheduled: Vec::new(),
    }
}

/// An upload with its files, or a bare playbook as one JSON object; and the bytes of the playbook.
fn read_upload(body: &[u8], query: UploadQuery) -> Result<(PlaybookUpload, usize), Problem> {
    // Only one key matters here. The full parse detects duplicates.
    let fields: HashMap<String, IgnoredAny> = request::parse_object(body)?;
    if ["files", "activate", "at", "began_from"].iter().any(|key| fields.contains_key(*key)) {
        let upload: PlaybookUpload = request::parse_object(body)?;
        if upload.files.is_empty() {
            return Err(Problem::bad_request("bad_request", "files is empty; a playbook has at least one"));
        }
        let mut names = HashSet::new();
        if let Some(twice) = upload.files.iter().position(|file| !names.insert(&file.name)) {
            let detail = format!("files[{twice}].name: another file has this name; give it its own");
            return Err(Problem::bad_request("bad_request", detail));
        }
        let bytes = upload.files.iter().map(|file| file.text.len()).sum();
        return Ok((PlaybookUpload { activate: upload.activate || query.activate, ..upload }, bytes));
    }
    let text = String::from_utf8_lossy(body).into_owned();
    let file = PlaybookFile { name: "playbook.json".into(), text };
    Ok((
        PlaybookUpload { files: vec![file], activate: query.activate, at: None, began_from: None },
        body.len(),
    ))
}
