//! Campaign drafts, a document each. They send nothing, and are checked against the playbook only when they are launched.

use crate::http::{parse_cursor, parse_settings};
use actix_web::{HttpRequest, web};
use node_api::campaign::CampaignBody;
use node_api::campaign_draft::{CampaignDraft, CampaignDrafts};
use node_api::limits;
use node_api::playbook_edit::Rejection;
use node_api::proposal::RefusalBody;
use node_api::time::Time;
use node_runtime::store::kv::Document;
use node_web::access::caller::Caller;
use node_web::admission::audit_summary;
use node_web::error::Problem;
use node_web::reply::{self, ApiResult};
use node_web::request::Body;
use node_web::{Core, path_parameter};
use storage::key_value::all_keys;

path_parameter!(DraftPath, "id", "id");

const PREFIX: &str = "/campaign-drafts/";
/// Bounded because listing drafts reads them all.
const DRAFTS_MAX: usize = 200;
const DRAFT_BYTES_MAX: usize = 64 << 10;
const REASON_BYTES_MAX: usize = 256;

/// `GET /v1/campaign-drafts`
pub async fn list(core: web::Data<Core>) -> ApiResult<CampaignDrafts> {
    let stored = Document::<CampaignDraft>::scan(&*core.store, PREFIX, (core.clock)().ms()).await?;
    let mut drafts = Vec::from_iter(stored.into_iter().map(|(_, draft)| draft));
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
    let author = caller.name().to_owned();
    let updated_at = Time((core.clock)());
    let draft = CampaignDraft { id, campaign, author, updated_at, submitted: false, rejection: None };
    let save = |stored: &mut Option<CampaignDraft>| {
        let saved = match stored.take() {
            None if is_full => {
                return Err(Problem::bad_request(
                    "bad_campaign",
                    format!("there are {DRAFTS_MAX} campaign drafts; discard one first"),
                ));
            }
            Some(existing) if existing.campaign == draft.campaign => existing,
            existing => {
                CampaignDraft { rejection: existing.and_then(|existing| existing.rejection), ..draft.clone() }
            }
        };
        Ok(stored.insert(saved).clone())
    };
    Ok(reply::json(&document(&core, &draft.id).update_option(save).await?))
}

/// `POST /v1/campaign-drafts/{id}/submit`
pub async fn submit(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    DraftPath(id): DraftPath,
) -> ApiResult<CampaignDraft> {
    let author = caller.name();
    let now = Time((core.clock)());
    let submit = |draft: &mut CampaignDraft| {
        (draft.submitted, draft.rejection) = (true, None);
        (draft.author, draft.updated_at) = (author.to_owned(), now);
    };
    change(&request, &core, &id, &submit).await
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
    let reject =
        |draft: &mut CampaignDraft| (draft.submitted, draft.rejection) = (false, Some(rejection.clone()));
    change(&request, &core, &id, &reject).await
}

/// `DELETE /v1/campaign-drafts/{id}`
pub async fn discard(core: web::Data<Core>, DraftPath(id): DraftPath) -> ApiResult<CampaignDrafts> {
    document(&core, &id).delete().await?;
    list(core).await
}

async fn change(
    request: &HttpRequest,
    core: &Core,
    id: &str,
    edit: &(dyn Fn(&mut CampaignDraft) + Sync),
) -> ApiResult<CampaignDraft> {
    let change = |stored: &mut Option<CampaignDraft>| {
        let unknown = || {
            Problem::not_found(
                "unknown_draft",
                format!("there is no campaign draft {id}; it may have been launched or discarded"),
            )
        };
        let draft = stored.as_mut().ok_or_else(unknown)?;
        edit(draft);
        Ok::<_, Problem>(draft.clone())
    };
    let changed = document(core, id).update_option(change).await?;
    audit_summary(request, changed.campaign.title.as_deref());
    Ok(reply::json(&changed))
}

fn document<'a>(core: &'a Core, id: &str) -> Document<'a, CampaignDraft> {
    Document::new(&*core.store, &format!("{PREFIX}{}", node_api::url::encode(id)))
}
