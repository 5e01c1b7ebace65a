//! Campaign drafts and their approvals, a document each. They send nothing, and are checked against the playbook only when they are
//! approved or launched.

use crate::approval::{approvals_needed, to_run, version};
use crate::http::{parse_cursor, parse_settings};
use actix_web::{HttpRequest, web};
use node_api::campaign::CampaignBody;
use node_api::campaign_draft::{ApprovalQuery, CampaignDraft, CampaignDrafts, message_draft_id};
use node_api::limits;
use node_api::playbook_edit::Rejection;
use node_api::proposal::RefusalBody;
use node_api::time::Time;
use node_playbooks::publishing::approvals::Person;
use node_playbooks::versions::active_files::try_edits;
use node_playbooks::{Playbooks, as_if_active};
use node_runtime::store::kv::Document;
use node_web::access::caller::Caller;
use node_web::admission::audit_summary;
use node_web::error::Problem;
use node_web::reply::{self, ApiResult};
use node_web::request::Body;
use node_web::{Core, path_parameter};
use serde::{Deserialize, Serialize};
use storage::key_value::all_keys;

path_parameter!(DraftPath, "id", "id");

const PREFIX: &str = "/campaign-drafts/";
/// Bounded because listing drafts reads them all.
const DRAFTS_MAX: usize = 200;
const DRAFT_BYTES_MAX: usize = 64 << 10;
const REASON_BYTES_MAX: usize = 256;

/// For the fields, see [`CampaignDraft`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct StoredDraft {
    pub id: String,
    pub campaign: CampaignBody,
    author: String,
    updated_at: Time,
    submitted: bool,
    rejection: Option<Rejection>,
    /// Empty if the last change was anonymous.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    authors: Vec<Person>,
    /// At most one per person, and none by an author.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    approvals: Vec<Approval>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Approval {
    by: Person,
    /// The [`version`] that was approved.
    version: String,
}

impl StoredDraft {
    /// If the author is unknown, the first approver counts as the author.
    pub fn approvals_missing(&self, needed: usize, version: &str) -> usize {
        let needed = needed + usize::from(needed > 0 && self.authors.is_empty());
        needed.saturating_sub(self.approvers(version).count())
    }

    fn approvers<'a>(&'a self, version: &'a str) -> impl Iterator<Item = &'a Person> {
        self.approvals.iter().filter(move |approval| approval.version == version).map(|approval| &approval.by)
    }

    fn record_author(&mut self, caller: &Caller, now: Time) {
        caller.name().clone_into(&mut self.author);
        self.updated_at = now;
        match caller.token().map(|token| Person::from_token(token)) {
            Some(person) => {
                self.approvals.retain(|approval| !approval.by.is_same_person(&person));
                self.authors.retain(|author| *author != person);
                self.authors.push(person);
            }
            None => self.authors.clear(),
        }
    }

    async fn into_response(self, core: &Core, needed: usize) -> CampaignDraft {
        // No approval holds for a campaign that the playbook can't run.
        let version =
            if self.approvals.is_empty() { None } else { Box::pin(self.current_version(core)).await.ok() };
        let version = version.map(|(version, _)| version).unwrap_or_default();
        let approved_by = self.approvers(&version).map(|person| person.name.clone()).collect();
        let approvals_missing = self.approvals_missing(needed, &version);
        let authors = self.authors.into_iter().map(|person| person.name).collect();
        let StoredDraft { id, campaign, author, updated_at, submitted, rejection, .. } = self;
        CampaignDraft {
            id,
            campaign,
            author,
            updated_at,
            submitted,
            rejection,
            authors,
            approved_by,
            approvals_missing,
        }
    }

    /// The version that a launch would have after its message is published, and the authors of that message.
    async fn current_version(&self, core: &Core) -> Result<(String, Vec<Person>), Problem> {
        let message =
            core.state::<Playbooks>().draft(&message_draft_id(&self.id)).await.map_err(Problem::from);
        let (active, authors) = match message {
            Ok(message) => {
                (as_if_active(core, try_edits(core, &message.edits).await?.playbook), message.authors)
            }
            Err(problem) if problem.code() == "unknown_draft" => (core.node.require_playbook()?, Vec::new()),
            Err(problem) => return Err(problem),
        };
        let run = to_run(&self.campaign, &active, (core.clock)())?;
        Ok((version(&self.campaign, &run.spec, &active.playbook), authors))
    }
}

/// `GET /v1/campaign-drafts`
pub async fn list(core: web::Data<Core>) -> ApiResult<CampaignDrafts> {
    let needed = approvals_needed(&core).await?;
    let mut drafts = Vec::new();
    for draft in load_all(&core).await? {
        drafts.push(draft.into_response(&core, needed).await);
    }
    drafts.sort_by_key(|draft| std::cmp::Reverse(draft.updated_at.0));
    Ok(reply::json(&CampaignDrafts { drafts }))
}

/// `PUT /v1/campaign-drafts/{id}`
pub async fn save(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    DraftPath(id): DraftPath,
    body: Body<CampaignBody>,
) -> ApiResult<CampaignDraft> {
    let campaign = body.read(&core).await?;
    campaign.targeting()?;
    audit_summary(&request, campaign.title.as_deref());
    parse_settings(&campaign, &core.node.require_playbook()?.playbook)?;
    parse_cursor(&campaign)?;
    if serde_json::json!(campaign).to_string().len() > DRAFT_BYTES_MAX {
        return Err(Problem::bad_request(
            "bad_campaign",
            format!("a draft has at most {DRAFT_BYTES_MAX} bytes; shorten its lists"),
        ));
    }
    let is_full = all_keys(&*core.store, PREFIX).await?.len() >= DRAFTS_MAX;
    let updated_at = Time((core.clock)());
    let save = |stored: &mut Option<StoredDraft>| {
        let (rejection, authors) = match stored.as_ref() {
            None if is_full => {
                return Err(Problem::bad_request(
                    "bad_campaign",
                    format!("there are {DRAFTS_MAX} campaign drafts; discard one first"),
                ));
            }
            None => (None, Vec::new()),
            Some(existing) if existing.campaign == campaign => return Ok(existing.clone()),
            Some(existing) => (existing.rejection.clone(), existing.authors.clone()),
        };
        let mut saved = StoredDraft {
            id: id.clone(),
            campaign: campaign.clone(),
            author: String::new(),
            updated_at,
            submitted: false,
            rejection,
            authors,
            approvals: Vec::new(),
        };
        saved.record_author(&caller, updated_at);
        Ok(stored.insert(saved).clone())
    };
    let needed = approvals_needed(&core).await?;
    let saved = document(&core, &id).update_option(save).await?;
    Ok(reply::json(&saved.into_response(&core, needed).await))
}

/// `POST /v1/campaign-drafts/{id}/submit`
pub async fn submit(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    DraftPath(id): DraftPath,
) -> ApiResult<CampaignDraft> {
    let now = Time((core.clock)());
    let submit = |draft: &mut StoredDraft| {
        (draft.submitted, draft.rejection) = (true, None);
        draft.record_author(&caller, now);
        Ok(())
    };
    change(&request, &core, &id, &submit).await
}

/// `POST /v1/campaign-drafts/{id}/approve`. Idempotent.
///
/// # Errors
/// 409 `needs_token`, `own_campaign`, `draft_conflict`, and the errors that launching the campaign would have.
pub async fn approve(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<ApprovalQuery>,
    caller: Caller,
    DraftPath(id): DraftPath,
) -> ApiResult<CampaignDraft> {
    let reviewed = document(&core, &id).get().await?.ok_or_else(|| unknown_draft(&id))?;
    let Some(person) = caller.token().map(|token| Person::from_token(token)) else {
        let detail = "an approval needs a token, so that the approver is known; create one with `rapport access token create`";
        return Err(Problem::conflict("needs_token", detail));
    };
    let (version, message_authors) = Box::pin(reviewed.current_version(&core)).await?;
    let approve = |draft: &mut StoredDraft| {
        let is_author =
            draft.authors.iter().chain(&message_authors).any(|author| author.is_same_person(&person));
        if is_author || *draft.author == *person.name {
            let detail = format!(
                "{} has edited or submitted this campaign; somebody else has to approve it",
                person.name
            );
            return Err(Problem::conflict("own_campaign", detail));
        }
        if draft.campaign != reviewed.campaign || query.version.as_ref().is_some_and(|seen| *seen != version)
        {
            return Err(Problem::conflict(
                "draft_conflict",
                "the campaign has changed since you reviewed it; review it again",
            ));
        }
        draft
            .approvals
            .retain(|approval| approval.version == version && !approval.by.is_same_person(&person));
        draft.approvals.push(Approval { by: person.clone(), version: version.clone() });
        (draft.submitted, draft.rejection) = (true, None);
        Ok(())
    };
    change(&request, &core, &id, &approve).await
}

/// `POST /v1/campaign-drafts/{id}/reject`
pub async fn reject(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    DraftPath(id): DraftPath,
    body: Body<RefusalBody>,
) -> ApiResult<CampaignDraft> {
    let RefusalBody { reason } = body.read(&core).await?;
    limits::check_name("reason", &reason, REASON_BYTES_MAX)?;
    let rejection = Rejection { who: caller.name().into(), reason };
    let reject = |draft: &mut StoredDraft| {
        (draft.submitted, draft.rejection) = (false, Some(rejection.clone()));
        draft.approvals.clear();
        Ok(())
    };
    change(&request, &core, &id, &reject).await
}

/// `DELETE /v1/campaign-drafts/{id}`
pub async fn discard(core: web::Data<Core>, DraftPath(id): DraftPath) -> ApiResult<CampaignDrafts> {
    delete(&core, &id).await?;
    list(core).await
}

pub async fn load_all(core: &Core) -> Result<Vec<StoredDraft>, Problem> {
    let stored = Document::<StoredDraft>::scan(&*core.store, PREFIX, (core.clock)().ms()).await?;
    Ok(stored.into_iter().map(|(_, draft)| draft).collect())
}

pub async fn delete(core: &Core, id: &str) -> Result<(), Problem> {
    document(core, id).delete().await?;
    Ok(())
}

async fn change(
    request: &HttpRequest,
    core: &Core,
    id: &str,
    edit: &(dyn Fn(&mut StoredDraft) -> Result<(), Problem> + Sync),
) -> ApiResult<CampaignDraft> {
    let change = |stored: &mut Option<StoredDraft>| {
        let draft = stored.as_mut().ok_or_else(|| unknown_draft(id))?;
        edit(draft).map(|()| draft.clone())
    };
    let needed = approvals_needed(core).await?;
    let changed = document(core, id).update_option(change).await?;
    audit_summary(request, changed.campaign.title.as_deref());
    Ok(reply::json(&changed.into_response(core, needed).await))
}

fn unknown_draft(id: &str) -> Problem {
    Problem::not_found(
        "unknown_draft",
        format!("there is no campaign draft {id}; it may have been launched or discarded"),
    )
}

fn document<'a>(core: &'a Core, id: &str) -> Document<'a, StoredDraft> {
    Document::new(&*core.store, &format!("{PREFIX}{}", node_api::url::encode(id)))
}
