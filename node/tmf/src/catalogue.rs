//! TMF620 `productOffering`, `productOfferingPrice`, `productSpecification` and `category`: reads, changes and event listeners.
//!
//! For validation, see [`node_playbooks::catalogue::change`]; for rendering, [`super::offerings`].

use super::ids::IdPath;
use super::news::ResourceNews;
use super::offerings::{CatalogueView, collection};
use super::query::ResourceQuery;
use super::{answers, ids};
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
const AT_ONCE_OFFERS_MAX: usize = 500;

/// `GET /tmf-api/productCatalogManagement/v4/{kind}`
pub async fn list(
    request: HttpRequest,
    core: web::Data<Core>,
    query: ResourceQuery,
    KindPath(kind): KindPath,
) -> ApiResult<[Json]> {
    let view = CatalogueView::load(&request, &core, kind_of(&kind)?).await?;
    let ((page, total), query) = core.blocking_pool.run(move || (view.page(&query), query)).await?;
    Ok(answers::page(&request, &query, &page, total))
}

/// `GET /tmf-api/productCatalogManagement/v4/{kind}/{id}`
pub async fn show(
    request: HttpRequest,
    core: web::Data<Core>,
    query: ResourceQuery,
    KindPath(kind): KindPath,
    id: Result<IdPath, Problem>,
) -> ApiResult<Json> {
    let (kind, id) = (kind_of(&kind)?, id?.0);
    let view = CatalogueView::load(&request, &core, kind).await?;
    answers::found(view.find(&id).as_ref(), &query, (kind.as_str(), &id))
}

/// `POST /tmf-api/productCatalogManagement/v4/{kind}`. With an id it takes the place of the resource that has it, so it can be repeated.
pub async fn create(
    request: HttpRequest,
    core: web::Data<Core>,
    KindPath(kind): KindPath,
    body: Body<Map<String, Json>>,
) -> ApiResult<Json> {
    let kind = kind_of(&kind)?;
    let said = body.read(&core).await?;
    let id = id_in(&said)?.map_or_else(|| ids::fresh("c").map(Name::from), Ok)?;
    let change = CatalogueChange { kind, id, edit: ResourceEdit::Replace(said), event: None };
    Ok(answers::created(&make(&request, &core, change).await?))
}

/// `PATCH /tmf-api/productCatalogManagement/v4/{kind}/{id}`
pub async fn update(
    request: HttpRequest,
    core: web::Data<Core>,
    KindPath(kind): KindPath,
    id: Result<IdPath, Problem>,
    body: Body<Map<String, Json>>,
) -> ApiResult<Json> {
    let (kind, id) = (kind_of(&kind)?, id?.0.into());
    let edit = ResourceEdit::Merge(body.read(&core).await?);
    Ok(reply::json(&make(&request, &core, CatalogueChange { kind, id, edit, event: None }).await?))
}

/// `DELETE /tmf-api/productCatalogManagement/v4/{kind}/{id}`
pub async fn remove(
    request: HttpRequest,
    core: web::Data<Core>,
    KindPath(kind): KindPath,
    id: Result<IdPath, Problem>,
) -> Result<(), Problem> {
    let (kind, id) = (kind_of(&kind)?, id?.0.into());
    make(&request, &core, CatalogueChange { kind, id, edit: ResourceEdit::Delete, event: None }).await?;
    Ok(())
}

/// `POST /tmf-api/productCatalogManagement/v4/listener/{event}`: the same again, or late, changes nothing.
///
/// # Errors
/// 404 `unknown_resource` for another event, 422 `time_in_future`, and those of [`create`].
pub async fn listen(
    request: HttpRequest,
    core: web::Data<Core>,
    IdPath(name): IdPath,
    body: Body<Map<String, Json>>,
) -> ApiResult<Json> {
    let read = |what: &'static str| {
        Some((ResourceKind::parse(name.strip_suffix("Event")?.strip_suffix(what)?)?, what))
    };
    let Some((kind, what)) = CHANGES.into_iter().find_map(read) else {
        return Err(answers::missing("listener", &name));
    };
    let received = body.read(&core).await?;
    let (event_id, at, said) = answers::event_about(&received, kind.as_str(), (core.clock)())?;
    let Some(id) = id_in(&said)? else {
        return Err(Problem::bad_request("bad_request", format!("event.{}.id is missing", kind.as_str())));
    };
    let edit = match what {
        "Create" => ResourceEdit::Replace(said),
        "Delete" => ResourceEdit::Delete,
        _ => ResourceEdit::Merge(said),
    };
    make(&request, &core, CatalogueChange { kind, id, edit, event: Some((event_id.clone(), at)) }).await?;
    Ok(answers::received(&event_id))
}

/// Under which the catalogue is changed now.
pub(super) async fn terms(core: &Core) -> Result<ChangeContext, Problem> {
    Ok(ChangeContext {
        now: (core.clock)(),
        playbook: core.node.require_playbook()?.playbook,
        needs_approval: playbooks::approvals(core).await?.needed > 0,
    })
}

/// Applies a change, notifies the hubs, and returns the resulting resource.
async fn make(request: &HttpRequest, core: &Core, change: CatalogueChange) -> Result<Json, Problem> {
    let (kind, id, terms) = (change.kind, Name::clone(&change.id), terms(core).await?);
    let is_small =
        terms.playbook.offers.len() + terms.playbook.catalogue_offers.rejected.len() <= AT_ONCE_OFFERS_MAX;
    let outcome = core.state::<Playbooks>().catalogue().apply_changes(vec![change], terms).await?.remove(0);
    if is_small {
        // The change is stored. After a failure the catalogue job applies it, and the offering shows as pending.
        let _ = core.state::<Playbooks>().apply_catalogue(&core.node).await;
    }
    let view = CatalogueView::load(request, core, kind).await?;
    let standing = view.find(&id);
    let made = outcome.map_err(|refusal| match refusal {
        ChangeRefusal::NotFound if standing.is_some() => refuse(kind, &id, &ChangeRefusal::OwnedByPlaybook),
        refusal => refuse(kind, &id, &refusal),
    })?;
    let [before, after] = [made.before, made.after].map(|one| one.map(|resource| view.addressed(resource)));
    let (before, after) = (before.as_ref(), after.as_ref());
    audit_change(request, before.map(|_| id.to_string()), after.map(|_| id.to_string()));
    ResourceNews { collection: &collection(kind), customers: &[], before, after }.notify(core).await;
    Ok(standing.or_else(|| after.cloned()).unwrap_or_default())
}

fn refuse(kind: ResourceKind, id: &str, refusal: &ChangeRefusal) -> Problem {
    let detail = format!("{} {id}: {refusal}", kind.as_str());
    match refusal {
        ChangeRefusal::Invalid(_) => Problem::bad_request("bad_request", detail),
        ChangeRefusal::NotFound => answers::missing(kind.as_str(), id),
        ChangeRefusal::OwnedByPlaybook => Problem::conflict("read_only", detail),
        ChangeRefusal::NeedsApproval => Problem::conflict("not_approved", detail),
    }
}

fn kind_of(word: &str) -> Result<ResourceKind, Problem> {
    ResourceKind::parse(word).ok_or_else(|| {
        let known = ResourceKind::ALL.map(ResourceKind::as_str).join(", ");
        Problem::not_found("not_found", format!("the catalogue has no {word}; it has {known} and importJob"))
    })
}

fn id_in(said: &Map<String, Json>) -> Result<Option<Name>, Problem> {
    Ok(parse_id(said.get("id")).map_err(|why| Problem::bad_request("bad_request", why))?.map(Name::from))
}
