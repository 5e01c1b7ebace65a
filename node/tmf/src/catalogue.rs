//! TMF620 `productOffering`, `productOfferingPrice`, `productSpecification` and `category`: reads, changes and event listeners.
//!
//! For validation, see [`node_playbooks::catalogue::change`]; for rendering, [`super::offerings`].

use super::ids::IdPath;
use super::notifications::ResourceChange;
use super::offerings::{CatalogueView, collection};
use super::query::ResourceQuery;
use super::{ids, responses};
use actix_web::{HttpRequest, web};
use node_facts::hubs::CHANGES;
use node_playbooks::Playbooks;
use node_playbooks::catalogue::change::{CatalogueChange, ChangeContext, ChangeRefusal, ResourceEdit};
use node_playbooks::catalogue::resource::{ResourceKind, parse_id};
use node_playbooks::http::playbooks;
use node_web::admission::audit_change;
use node_web::error::Problem;
use node_web::reply::{self, ApiResult};
use node_web::request::Body;
use node_web::{Core, path_parameter};
use playbook::Name;
use serde_json::{Map, Value as Json};

path_parameter!(KindPath, "kind", "the kind of resource");

/// Up to this many offers, a change is active on this node before the response. Above it, changes are activated in batches.
const SYNC_ACTIVATION_OFFERS_MAX: usize = 500;

/// `GET /tmf-api/productCatalogManagement/v4/{kind}`
pub async fn list(
    request: HttpRequest,
    core: web::Data<Core>,
    query: ResourceQuery,
    KindPath(kind): KindPath,
) -> ApiResult<[Json]> {
    let view = CatalogueView::load(&request, &core, parse_kind(&kind)?).await?;
    let ((page, total), query) = core.blocking_pool.run(move || (view.page(&query), query)).await?;
    Ok(responses::page(&request, &query, &page, total))
}

/// `GET /tmf-api/productCatalogManagement/v4/{kind}/{id}`
pub async fn show(
    request: HttpRequest,
    core: web::Data<Core>,
    query: ResourceQuery,
    KindPath(kind): KindPath,
    id: Result<IdPath, Problem>,
) -> ApiResult<Json> {
    let kind = parse_kind(&kind)?;
    let id = id?.0;
    let view = CatalogueView::load(&request, &core, kind).await?;
    responses::single_or_not_found(view.find(&id).as_ref(), &query, (kind.as_str(), &id))
}

/// `POST /tmf-api/productCatalogManagement/v4/{kind}`. A body with an id replaces the existing resource, so the call is idempotent.
pub async fn create(
    request: HttpRequest,
    core: web::Data<Core>,
    KindPath(kind): KindPath,
    body: Body<Map<String, Json>>,
) -> ApiResult<Json> {
    let kind = parse_kind(&kind)?;
    let attributes = body.read(&core).await?;
    let id = parse_body_id(&attributes)?.map_or_else(|| ids::generate("c").map(Name::from), Ok)?;
    let change = CatalogueChange { kind, id, edit: ResourceEdit::Replace(attributes), event: None };
    Ok(responses::created(&apply_change(&request, &core, change).await?))
}

/// `PATCH /tmf-api/productCatalogManagement/v4/{kind}/{id}`
pub async fn update(
    request: HttpRequest,
    core: web::Data<Core>,
    KindPath(kind): KindPath,
    id: Result<IdPath, Problem>,
    body: Body<Map<String, Json>>,
) -> ApiResult<Json> {
    let kind = parse_kind(&kind)?;
    let id = id?.0.into();
    let edit = ResourceEdit::Merge(body.read(&core).await?);
    Ok(reply::json(&apply_change(&request, &core, CatalogueChange { kind, id, edit, event: None }).await?))
}

/// `DELETE /tmf-api/productCatalogManagement/v4/{kind}/{id}`
pub async fn remove(
    request: HttpRequest,
    core: web::Data<Core>,
    KindPath(kind): KindPath,
    id: Result<IdPath, Problem>,
) -> Result<(), Problem> {
    let kind = parse_kind(&kind)?;
    let id = id?.0.into();
    apply_change(&request, &core, CatalogueChange { kind, id, edit: ResourceEdit::Delete, event: None })
        .await?;
    Ok(())
}

/// `POST /tmf-api/productCatalogManagement/v4/listener/{event}`. Duplicate and stale events are ignored.
///
/// # Errors
/// 404 `unknown_resource` for another event, 422 `time_in_future`, and those of [`create`].
pub async fn listen(
    request: HttpRequest,
    core: web::Data<Core>,
    IdPath(name): IdPath,
    body: Body<Map<String, Json>>,
) -> ApiResult<Json> {
    let parse_name = |action: &'static str| {
        Some((ResourceKind::parse(name.strip_suffix("Event")?.strip_suffix(action)?)?, action))
    };
    let Some((kind, action)) = CHANGES.into_iter().find_map(parse_name) else {
        return Err(responses::not_found("listener", &name));
    };
    let notification = body.read(&core).await?;
    let (event_id, at, attributes) =
        responses::parse_resource_event(&notification, kind.as_str(), (core.clock)())?;
    let Some(id) = parse_body_id(&attributes)? else {
        return Err(Problem::bad_request("bad_request", format!("event.{}.id is missing", kind.as_str())));
    };
    let edit = match action {
        "Create" => ResourceEdit::Replace(attributes),
        "Delete" => ResourceEdit::Delete,
        _ => ResourceEdit::Merge(attributes),
    };
    apply_change(&request, &core, CatalogueChange { kind, id, edit, event: Some((event_id.clone(), at)) })
        .await?;
    Ok(responses::acknowledge(&event_id))
}

/// Loads the time, playbook and approval requirement that apply to a catalogue change.
pub(super) async fn load_change_context(core: &Core) -> Result<ChangeContext, Problem> {
    Ok(ChangeContext {
        now: (core.clock)(),
        playbook: core.node.require_playbook()?.playbook,
        needs_approval: playbooks::approvals(core).await?.needed > 0,
    })
}

/// Applies a change, notifies the hubs, and returns the resulting resource.
async fn apply_change(request: &HttpRequest, core: &Core, change: CatalogueChange) -> Result<Json, Problem> {
    let kind = change.kind;
    let id = Name::clone(&change.id);
    let context = load_change_context(core).await?;
    let is_small = context.playbook.offers.len() + context.playbook.catalogue_offers.rejected.len()
        <= SYNC_ACTIVATION_OFFERS_MAX;
    let outcome = core.state::<Playbooks>().catalogue().apply_changes(vec![change], context).await?.remove(0);
    if is_small {
        // The change is stored. After a failure the catalogue job applies it, and the offering shows as pending.
        let _ = core.state::<Playbooks>().apply_catalogue(&core.node).await;
    }
    let view = CatalogueView::load(request, core, kind).await?;
    let current = view.find(&id);
    let applied = outcome.map_err(|refusal| match refusal {
        ChangeRefusal::NotFound if current.is_some() => {
            refusal_to_problem(kind, &id, &ChangeRefusal::OwnedByPlaybook)
        }
        refusal => refusal_to_problem(kind, &id, &refusal),
    })?;
    let [before, after] =
        [applied.before, applied.after].map(|version| version.map(|resource| view.with_href(resource)));
    let before = before.as_ref();
    let after = after.as_ref();
    audit_change(request, before.map(|_| id.to_string()), after.map(|_| id.to_string()));
    ResourceChange { collection: &collection(kind), customers: &[], before, after }.notify(core).await;
    Ok(current.or_else(|| after.cloned()).unwrap_or_default())
}

fn refusal_to_problem(kind: ResourceKind, id: &str, refusal: &ChangeRefusal) -> Problem {
    let detail = format!("{} {id}: {refusal}", kind.as_str());
    match refusal {
        ChangeRefusal::Invalid(_) => Problem::bad_request("bad_request", detail),
        ChangeRefusal::NotFound => responses::not_found(kind.as_str(), id),
        ChangeRefusal::OwnedByPlaybook => Problem::conflict("read_only", detail),
        ChangeRefusal::NeedsApproval => Problem::conflict("not_approved", detail),
    }
}

fn parse_kind(name: &str) -> Result<ResourceKind, Problem> {
    ResourceKind::parse(name).ok_or_else(|| {
        let valid_kinds = ResourceKind::ALL.map(ResourceKind::as_str).join(", ");
        Problem::not_found(
            "not_found",
            format!("the catalogue has no {name}; it has {valid_kinds} and importJob"),
        )
    })
}

fn parse_body_id(attributes: &Map<String, Json>) -> Result<Option<Name>, Problem> {
    Ok(parse_id(attributes.get("id"))
        .map_err(|error| Problem::bad_request("bad_request", error))?
        .map(Name::from))
}
