//! Routes that list versions and publications, and approve or reject the changes that wait.

use super::playbooks::PlaybookPath;
use crate::publishing::approvals::{Approval, Approvals, ChangeId, Person};
use crate::versions::active_files::active_id;
use crate::versions::catalogue_versions::authored_id;
use crate::{PlaybookError, Playbooks};
use actix_web::{HttpRequest, web};
use node_api::limits::check_name;
use node_api::playbook::{ActivationEntry, PlaybookEntry, PlaybooksAnswer, ReviewQuery};
use node_api::playbook_edit::Rejection;
use node_api::proposal::RefusalBody;
use node_api::time::Time;
use node_web::Core;
use node_web::access::caller::Caller;
use node_web::admission::audit_summary;
use node_web::error::Problem;
use node_web::reply::{self, ApiResult};
use node_web::request::Body;
use playbook::Timestamp;

/// The changes that wait, and those that were published.
struct History {
    active: Option<String>,
    approvals: Approvals,
    /// Oldest first.
    publications: Vec<ActivationEntry>,
}

/// `GET /v1/playbooks`
pub async fn list(core: web::Data<Core>) -> ApiResult<PlaybooksAnswer> {
    let history = History::read(&core).await?;
    let mut stored = core.store.playbooks().await?;
    for draft in core.state::<Playbooks>().drafts().await? {
        if !stored.iter().any(|(id, _)| *id == draft.version) {
            stored.push((draft.version, draft.updated_at.ms()));
        }
    }
    stored.sort_by_key(|(_, stored_at_ms)| *stored_at_ms);

    let playbooks =
        stored.into_iter().map(|(id, at_ms)| history.entry(id, Timestamp::from_ms(at_ms))).collect();
    let History { active, approvals, publications } = history;
    Ok(reply::json(&PlaybooksAnswer {
        active,
        approvals: approvals.needed,
        playbooks,
        activations: publications,
    }))
}

/// `POST /v1/playbooks/{id}/approve`
pub async fn approve(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<ReviewQuery>,
    caller: Caller,
    PlaybookPath(id): PlaybookPath,
) -> ApiResult<PlaybooksAnswer> {
    let Some(token) = caller.token() else {
        let detail = "the caller is anonymous: an approval needs a token, which `rapport access token \
            create` creates";
        return Err(Problem::conflict("needs_token", detail));
    };
    audit_version_summary(&request, &core, &id).await;

    let playbooks = core.state::<Playbooks>();
    let changes = playbooks.reviewed_changes(&id, query.draft.as_deref(), core.node.ownership()).await?;
    playbooks.approve(&changes, &Person::from_token(token), core.node.ownership()).await?;
    list(core).await
}

/// `POST /v1/playbooks/{id}/reject`
///
/// # Errors
/// 400 `bad_request` for the active playbook, 404 `unknown_playbook`, 409 `draft_conflict`, and request and store errors.
pub async fn reject(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<ReviewQuery>,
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
    audit_version_summary(&request, &core, &id).await;

    let playbooks = core.state::<Playbooks>();
    let changes = playbooks.reviewed_changes(&id, query.draft.as_deref(), core.node.ownership()).await?;
    playbooks
        .reject(&changes, &Rejection { who: caller.name().into(), reason }, core.node.ownership())
        .await?;
    list(core).await
}

/// A failure leaves the summary out, so that it can't prevent a rollback.
pub(super) async fn audit_version_summary(request: &HttpRequest, core: &Core, id: &str) {
    if let Ok(history) = History::read(core).await {
        audit_summary(request, history.entry(authored_id(id).to_owned(), Timestamp::MIN).summary.as_deref());
    }
}

impl History {
    async fn read(core: &Core) -> Result<History, PlaybookError> {
        let playbooks = core.state::<Playbooks>();
        let activations = core.store.activations().await?;
        let active = active_id(core);
        Ok(History {
            approvals: playbooks.approvals(active.as_deref(), &activations).await?,
            publications: playbooks.publications(&activations).await?,
            active,
        })
    }

    /// Describes a version by the change that waits with it, or else by its last publication.
    fn entry(&self, id: String, stored_at: Timestamp) -> PlaybookEntry {
        let waiting = self.approvals.submission_of_version(&id);
        let mut entry = PlaybookEntry {
            active: self.active.as_ref() == Some(&id),
            stored_at: Time(stored_at),
            is_waiting: waiting.is_some(),
            approvals_missing: match waiting {
                Some(submission) => self.approvals.missing(submission.change()),
                None if self.approvals.was_active(&id) => 0,
                None => self.approvals.missing(ChangeId::upload(&id)),
            },
            handed_in_by: None,
            approved_by: Vec::new(),
            submitted_at: waiting.and_then(|submission| submission.at).map(Time),
            summary: None,
            began_from: waiting.and_then(|submission| submission.base_id.clone()),
            rejection: waiting.and_then(|submission| submission.rejection.clone()),
            draft: None,
            id,
        };

        let is_own = |publication: &&ActivationEntry| publication.id == entry.id && !publication.is_rollback;
        if let Some(submission) = waiting {
            entry.handed_in_by = submission.by.as_ref().map(|author| author.name.clone());
            entry.approved_by = submission.approvals.iter().map(Approval::to_entry).collect();
            (entry.summary, entry.draft) = (submission.summary.clone(), submission.draft.clone());
        } else if let Some(published) = self.publications.iter().rfind(is_own).cloned() {
            entry.handed_in_by = published.authors.last().cloned();
            (entry.approved_by, entry.summary, entry.draft) =
                (published.approved_by, published.summary, published.draft);
            (entry.submitted_at, entry.began_from) = (published.submitted_at, published.began_from);
        }
        entry
    }
}
