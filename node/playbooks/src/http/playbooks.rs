//! Routes that store, activate and show playbooks.

use super::history::audit_version_summary;
use crate::publishing::activation::{Activated, ActivationRequest, Change};
use crate::publishing::approvals::{Approvals, ChangeId, Person, Submission};
use crate::publishing::normalized_aliases;
use crate::review::activation_preflight;
use crate::review::breaks::{Candidate, refuse_lost_protections, report_breakages};
use crate::versions::active_files::{active_id, check_base, keep_trees, uploaded_files};
use crate::versions::catalogue_versions::authored_id;
use crate::versions::destinations::new_addresses;
use crate::versions::new_destinations;
use crate::versions::uploaded_files::UploadedFiles;
use crate::{AcceptedPlaybook, PlaybookError, PlaybookFiles, Playbooks};
use actix_web::{HttpRequest, HttpResponse, rt, web};
use bytes::Bytes;
use node_api::limits::check_optional_name;
use node_api::playbook::{
    ActivateQuery, ChangesAnswer, ChangesQuery, MistakeAnswer, PlaybookAnswer, PlaybookFile,
    PlaybookFilesAnswer, PlaybookSummary, PlaybookUpload, ScheduledAnswer, ScheduledEntry, SentFileAnswer,
    UploadQuery,
};
use node_api::playbook_edit::SUMMARY_BYTES_MAX;
use node_api::time::Time;
use node_api::uses::Breakage;
use node_web::access::caller::Caller;
use node_web::access::rights::Right;
use node_web::admission::{audit_change, audit_dry_run, audit_subject, audit_summary, require};
use node_web::error::Problem;
use node_web::reply::{self, ApiResult};
use node_web::request::{self, Body};
use node_web::{Core, path_parameter};
use playbook::base::day::TimeZone;
use playbook::sources::SourceRows;
use playbook::{Name, Playbook, Timestamp};
use serde::de::IgnoredAny;
use std::collections::{HashMap, HashSet};
use tracing::{info, warn};

path_parameter!(PlaybookPath, "id", "the playbook's id");

/// `POST /v1/playbooks`
///
/// # Errors
/// 422 `invalid_playbook` with all diagnostics, 422 `not_built`, `too_many_scheduled`, `stage_skipped`, `salt_used`, 409 `newer_playbook`,
/// `not_approved`, `loses_protection`, and request, store and cluster errors. The active playbook is unchanged, except after 503 `unconfirmed`, when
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
    check_optional_name("summary", upload.summary.as_deref(), SUMMARY_BYTES_MAX)?;
    if let Some(base_id) = &upload.began_from {
        check_base(&core, base_id).await?;
    }
    let files: PlaybookFiles = upload.files.into_iter().map(|file| (file.name, file.text)).collect();
    let files = keep_trees(&core, files, upload.began_from.as_deref()).await?;
    let uploaded = UploadedFiles { files, base_id: upload.began_from };
    let upload = Upload {
        uploaded,
        summary: upload.summary,
        activate: upload.activate,
        at: upload.at,
        accept_breaks: upload.accept_breaks,
        dry_run: query.dry_run,
    };
    Ok(reply::json(&store(&request, &core, &caller, upload).await?))
}

/// Uploaded files and the requested action. The caller has already been authorised.
pub struct Upload {
    pub uploaded: UploadedFiles,
    pub summary: Option<String>,
    /// Activate it now.
    pub activate: bool,
    /// Activate it at this time.
    pub at: Option<String>,
    /// Activate it even if a protection is lost.
    pub accept_breaks: bool,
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
    // Validate the time before storing anything. Validity does not depend on the zone.
    parse_time(&TimeZone::UTC, upload.at.as_deref())?;
    if upload.dry_run {
        audit_dry_run(request);
        let checked = playbooks.check(upload.uploaded.files).await?;
        let breaks = report_breakages(core, Candidate::Compiled(&checked)).await;
        return Ok(PlaybookAnswer { breaks, ..playbook_response(&checked, false) });
    }
    let base_id = upload.uploaded.base_id.as_deref().map(|id| authored_id(id).to_owned());
    let accepted = playbooks.accept(upload.uploaded).await?;
    let id = &accepted.playbook.id;
    let mut response = playbook_response(&accepted, true);
    info!(playbook = %id, "stored a playbook");
    response.breaks = report_breakages(core, Candidate::Stored(id)).await;
    audit_new_addresses(request, core, &accepted.playbook);
    audit_change(request, active_id(core).filter(|_| upload.activate), Some(id.to_string()));
    let scheduled_at = future_activation_time(core, &accepted.playbook, upload.at.as_deref())?;

    let is_change = scheduled_at.is_some() || active_id(core).as_deref() != Some(&**id);
    if is_change {
        let by = caller.token().map(|token| Person::from_token(token));
        let at = Some((core.clock)());
        let submission = Submission {
            id: id.to_string(),
            by,
            at,
            summary: upload.summary,
            base_id,
            ..Submission::default()
        };
        playbooks.record_submission(&submission, core.node.ownership()).await?;
    }
    if upload.activate || scheduled_at.is_some() {
        if !upload.accept_breaks {
            refuse_lost_protections(&response.breaks)?;
        }
        require_import_rights(caller, core, &accepted.playbook)?;
        new_destinations::require_rights(caller, core, &accepted.playbook)?;
    }

    let order = ActivationOrder { id: id.to_string(), kind: OrderKind::Upload, by: publisher(caller) };
    if let Some(at) = scheduled_at {
        playbooks.schedule(id, &order.to_request(), at, &core.node).await?;
        response.scheduled = others_scheduled(core, id).await;
    } else if upload.activate {
        let (id, ActivationReport { preflight, scheduled, late_members, .. }) =
            activate_playbook(core, order).await?;
        return Ok(PlaybookAnswer { id, active: true, preflight, scheduled, late_members, ..response });
    }
    let approvals_missing = if is_change { approvals(core).await?.missing(ChangeId::upload(id)) } else { 0 };
    Ok(PlaybookAnswer { scheduled_at: scheduled_at.map(Time), approvals_missing, ..response })
}

pub(super) fn publisher(caller: &Caller) -> Option<Name> {
    caller.token().map(|token| Person::from_token(token).name)
}

/// Records in the audit log the destinations that a playbook adds to the active one's.
pub(super) fn audit_new_addresses(request: &HttpRequest, core: &Core, playbook: &Playbook) {
    let active = core.node.playbook().map(|active| active.playbook);
    if let Some(addresses) = new_addresses(playbook, active.as_deref()) {
        audit_subject(request, addresses);
    }
}

/// Refuses a caller who adds or changes a source, but may not import its rows. Any publisher may add a source of events.
pub(super) fn require_import_rights(caller: &Caller, core: &Core, next: &Playbook) -> Result<(), Problem> {
    let active = core.node.playbook().map(|active| active.playbook);
    let active = active.as_deref();
    let topics =
        next.sources.iter().filter(|source| !active.is_some_and(|active| active.sources.contains(source)));
    let folders =
        next.folders.iter().filter(|source| !active.is_some_and(|active| active.folders.contains(source)));

    for reading in topics.map(|source| &source.reading).chain(folders.map(|source| &source.reading)) {
        match reading.rows {
            SourceRows::Events => {}
            SourceRows::Consents => require(caller, Right::LoadConsents)?,
            SourceRows::Tags | SourceRows::Aliases | SourceRows::Purchases => require(caller, Right::Ingest)?,
        }
    }
    Ok(())
}

/// The time at which a playbook is to be activated; `None`: now.
pub(super) fn future_activation_time(
    core: &Core,
    playbook: &Playbook,
    at: Option<&str>,
) -> Result<Option<Timestamp>, Problem> {
    Ok(parse_time(&playbook.tenant.zone, at)?.filter(|at| *at > (core.clock)()))
}

fn parse_time(zone: &TimeZone, at: Option<&str>) -> Result<Option<Timestamp>, Problem> {
    let parse = |text: &str| {
        Timestamp::parse_in(text, zone).ok_or_else(|| {
            Problem::bad_request(
                "bad_request",
                format!("at is {text:?}; send a time such as 2027-01-01T00:00 or 2027-01-01T00:00:00Z"),
            )
        })
    };
    at.map(parse).transpose()
}

/// `POST /v1/playbooks/{id}/activate`
///
/// # Errors
/// 404 `unknown_playbook`, 409 `newer_playbook`, `not_approved` or `loses_protection`, 422 `stage_skipped` or `salt_used`, and other errors as for [`post`].
pub async fn activate(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<ActivateQuery>,
    caller: Caller,
    PlaybookPath(id): PlaybookPath,
) -> ApiResult<PlaybookSummary> {
    let playbook = core.state::<Playbooks>().by_id(&id).await?;
    audit_new_addresses(&request, &core, &playbook);
    require_import_rights(&caller, &core, &playbook)?;
    audit_version_summary(&request, &core, &id).await;
    let scheduled_at = future_activation_time(&core, &playbook, query.at.as_deref())?;
    let order = ActivationOrder::from_query(&core, &id, &query, publisher(&caller)).await?;
    let breaks = report_breakages(&core, Candidate::Stored(&id)).await;
    if !matches!(order.kind, OrderKind::Rollback { .. }) {
        new_destinations::require_rights(&caller, &core, &playbook)?;
        if !query.accept_breaks {
            refuse_lost_protections(&breaks)?;
        }
    }

    let (id, activated) = match scheduled_at {
        Some(at) => {
            core.state::<Playbooks>().schedule(&id, &order.to_request(), at, &core.node).await?;
            let scheduled = others_scheduled(&core, &id).await;
            (id, ActivationReport { scheduled, ..ActivationReport::default() })
        }
        None => {
            let before = active_id(&core);
            let (id, activated) = activate_playbook(&core, order).await?;
            audit_change(&request, before, Some(id.clone()));
            (id, activated)
        }
    };
    playbook_summary(&core, &id, ActivationReport { breaks, ..activated }).await
}

/// An [`ActivationRequest`] that can outlive its HTTP request.
struct ActivationOrder {
    id: String,
    kind: OrderKind,
    by: Option<Name>,
}

enum OrderKind {
    Rollback {
        replaces: Option<String>,
    },
    Upload,
    /// The present version of the draft with this id.
    Draft(String),
}

impl ActivationOrder {
    async fn from_query(
        core: &Core,
        id: &str,
        query: &ActivateQuery,
        by: Option<Name>,
    ) -> Result<ActivationOrder, PlaybookError> {
        let playbooks = core.state::<Playbooks>();
        let id = authored_id(id).to_owned();
        let kind = if query.submitted {
            OrderKind::Upload
        } else if playbooks.was_active(&id, core.node.ownership()).await? {
            OrderKind::Rollback {
                replaces: query.replaces.as_deref().map(|seen| authored_id(seen).to_owned()),
            }
        } else if approvals(core).await?.submission(ChangeId::upload(&id)).is_some() {
            OrderKind::Upload
        } else {
            let draft = playbooks.drafts().await?.into_iter().find(|draft| draft.version == id);
            draft.map_or(OrderKind::Upload, |draft| OrderKind::Draft(draft.id))
        };
        Ok(ActivationOrder { id, kind, by })
    }

    fn to_request(&self) -> ActivationRequest<'_> {
        let change = match &self.kind {
            OrderKind::Rollback { replaces } => Change::Rollback { replaces: replaces.as_deref() },
            OrderKind::Upload => Change::Submitted(ChangeId::upload(&self.id)),
            OrderKind::Draft(draft) => Change::Submitted(ChangeId { version: &self.id, draft: Some(draft) }),
        };
        ActivationRequest { change, by: self.by.clone(), scheduled: None }
    }
}

/// The results of an activation that are reported to the caller.
#[derive(Default)]
pub struct ActivationReport {
    /// The id of the preflight that the activation started.
    pub preflight: Option<String>,
    /// Other playbooks that are scheduled.
    pub scheduled: Vec<ScheduledEntry>,
    /// The campaigns and journeys that it breaks.
    pub breaks: Vec<Breakage>,
    pub late_members: Vec<String>,
}

/// Activates a stored playbook in a separate task, so that a client disconnect can't cancel it between steps. Also returns the active id.
async fn activate_playbook(
    core: &web::Data<Core>,
    order: ActivationOrder,
) -> Result<(String, ActivationReport), Problem> {
    let core = core.clone();
    let task = rt::spawn(async move {
        let Activated { id, late_members } =
            core.state::<Playbooks>().activate(&order.id, &core.router, &order.to_request()).await?;
        let preflight = after_activation(&core, &id).await;
        let scheduled = others_scheduled(&core, &id).await;
        Ok::<_, Problem>((id, ActivationReport { preflight, scheduled, breaks: Vec::new(), late_members }))
    });
    let report = task.await.map_err(|error| Problem::internal("internal", error.to_string()))??;
    node_runtime::effects::record();
    Ok(report)
}

/// Waits briefly for the alias scan, then requests a background preflight and returns its id.
pub(super) async fn after_activation(core: &Core, id: &str) -> Option<String> {
    info!(playbook = id, "activated a playbook");
    normalized_aliases::wait_for_scan(core).await;
    activation_preflight::request(core, id).await
}

/// The schedule without this playbook. The caller's change has already been made, so a failure is only logged.
async fn others_scheduled(core: &Core, id: &str) -> Vec<ScheduledEntry> {
    let entries =
        scheduled_entries(core).await.inspect_err(|error| warn!(%error, "could not read the schedule"));
    entries.into_iter().flatten().filter(|entry| entry.id != authored_id(id)).collect()
}

async fn scheduled_entries(core: &Core) -> Result<Vec<ScheduledEntry>, PlaybookError> {
    let playbooks = core.state::<Playbooks>();
    let mut entries = Vec::new();
    let scheduled = playbooks.scheduled().await?;
    if scheduled.is_empty() {
        return Ok(entries);
    }
    let approvals = approvals(core).await?;
    for entry in scheduled {
        let overwrites = match active_id(core) {
            Some(active) => playbooks.overwritten_by(&entry, &active).await?,
            None => Vec::new(),
        };
        let approvals_missing = match entry.change(approvals.was_active(&entry.id)) {
            Change::Submitted(change) => approvals.missing(change),
            Change::Rollback { .. } => 0,
        };
        entries.push(ScheduledEntry {
            id: entry.id,
            at: Time(entry.at),
            error: entry.error,
            approvals_missing,
            overwrites,
        });
    }
    Ok(entries)
}

/// The currently required and granted approvals.
pub async fn approvals(core: &Core) -> Result<Approvals, PlaybookError> {
    let active = active_id(core);
    core.state::<Playbooks>().approvals(active.as_deref(), &core.store.activations().await?).await
}

/// `GET /v1/playbooks/scheduled`
pub async fn scheduled(core: web::Data<Core>) -> ApiResult<ScheduledAnswer> {
    Ok(reply::json(&ScheduledAnswer { scheduled: scheduled_entries(&core).await? }))
}

/// `DELETE /v1/playbooks/scheduled/{id}`
pub async fn unschedule(core: web::Data<Core>, PlaybookPath(id): PlaybookPath) -> ApiResult<ScheduledAnswer> {
    if core.state::<Playbooks>().unschedule(&id).await? {
        scheduled(core).await
    } else {
        Err(Problem::not_found("not_scheduled", format!("playbook {id} is not scheduled")))
    }
}

/// `GET /v1/playbooks/active`
pub async fn active(core: web::Data<Core>) -> ApiResult<PlaybookSummary> {
    let Some(active) = core.node.playbook() else {
        return Err(Problem::not_found("no_playbook", "no playbook is active; post one to /v1/playbooks"));
    };
    playbook_summary(&core, authored_id(&active.playbook.id), ActivationReport::default()).await
}

/// `GET /v1/playbooks/schema`: JSON Schema of a playbook's files.
pub async fn schema() -> HttpResponse {
    HttpResponse::Ok().content_type("application/schema+json").body(node_api::schema::PLAYBOOK)
}

/// `GET /v1/playbooks/{id}`
pub async fn show(core: web::Data<Core>, PlaybookPath(id): PlaybookPath) -> ApiResult<PlaybookSummary> {
    playbook_summary(&core, &id, ActivationReport::default()).await
}

/// `GET /v1/playbooks/{id}/changes`
pub async fn changes(
    core: web::Data<Core>,
    query: web::Query<ChangesQuery>,
    PlaybookPath(id): PlaybookPath,
) -> ApiResult<ChangesAnswer> {
    Ok(reply::json(&core.state::<Playbooks>().changes(&id, query.into_inner().from).await?))
}

/// `GET /v1/playbooks/{id}/files`
pub async fn files(core: web::Data<Core>, PlaybookPath(id): PlaybookPath) -> ApiResult<PlaybookFilesAnswer> {
    let uploaded = uploaded_files(&core, &id).await?;
    let files = uploaded.files.into_iter().map(|(name, text)| SentFileAnswer { name, text }).collect();
    Ok(reply::json(&PlaybookFilesAnswer { id, began_from: uploaded.base_id, files }))
}

async fn playbook_summary(core: &Core, id: &str, activated: ActivationReport) -> ApiResult<PlaybookSummary> {
    let playbook = core.state::<Playbooks>().by_id(id).await?;
    let is_active = active_id(core).is_some_and(|active| active == authored_id(id));
    let ActivationReport { preflight, scheduled, breaks, late_members } = activated;
    let summary = move |source| {
        serde_json::to_vec(&PlaybookSummary {
            preflight,
            scheduled,
            breaks,
            late_members,
            ..PlaybookSummary::new(&playbook, source, is_active)
        })
    };
    Ok(reply::json_bytes(core.state::<Playbooks>().with_source(id, summary).await?))
}

fn playbook_response(accepted: &AcceptedPlaybook, stored: bool) -> PlaybookAnswer {
    PlaybookAnswer {
        id: accepted.playbook.id.to_string(),
        stored,
        active: false,
        scheduled_at: None,
        approvals_missing: 0,
        offers: accepted.playbook.offers.len(),
        tags: accepted.playbook.tags.len(),
        warnings: accepted.warnings.iter().map(MistakeAnswer::from_diagnostic).collect(),
        breaks: Vec::new(),
        preflight: None,
        scheduled: Vec::new(),
        late_members: Vec::new(),
    }
}

/// Parses an upload with files, or a bare playbook as one JSON object. Also returns the playbook's size in bytes.
fn read_upload(body: &[u8], query: UploadQuery) -> Result<(PlaybookUpload, usize), Problem> {
    // Only one key matters here. The full parse detects duplicates.
    let fields: HashMap<String, IgnoredAny> = request::parse_object(body)?;
    if ["files", "activate", "at", "began_from", "accept_breaks"].iter().any(|key| fields.contains_key(*key))
    {
        let upload: PlaybookUpload = request::parse_object(body)?;
        if upload.files.is_empty() {
            return Err(Problem::bad_request("bad_request", "files is empty; a playbook has at least one"));
        }
        let mut names = HashSet::new();
        if let Some(duplicate) = upload.files.iter().position(|file| !names.insert(&file.name)) {
            let detail = format!("files[{duplicate}].name: another file has this name; give it its own");
            return Err(Problem::bad_request("bad_request", detail));
        }
        let bytes = upload.files.iter().map(|file| file.text.len()).sum();
        let activate = upload.activate || query.activate;
        let accept_breaks = upload.accept_breaks || query.accept_breaks;
        return Ok((PlaybookUpload { activate, accept_breaks, ..upload }, bytes));
    }
    let text = String::from_utf8_lossy(body).into_owned();
    let file = PlaybookFile { name: "playbook.json".into(), text };
    let UploadQuery { activate, accept_breaks, .. } = query;
    Ok((
        PlaybookUpload { files: vec![file], activate, accept_breaks, ..PlaybookUpload::default() },
        body.len(),
    ))
}
