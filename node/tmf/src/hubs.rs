//! The `hub` resource of each API: subscriptions to notifications. Facts are sent in order and retried until acknowledged,
//! without blocking decisions ([`node_facts::hubs`]).

use super::ids::{self, IdPath};
use actix_web::{HttpRequest, web};
use node_facts::hubs;
use node_facts::hubs::{HUBS_MAX, Hub};
use node_playbooks::versions::new_destinations;
use node_web::access::caller::Caller;
use node_web::admission::audit_subject;
use node_web::error::Problem;
use node_web::reply::{self, ApiResult};
use node_web::request::Body;
use node_web::{Core, path_parameter};
use serde_json::{Map, Value as Json, json};

path_parameter!(ApiPath, "api", "the API");

/// `POST /tmf-api/{api}/v4/hub`
///
/// # Errors
/// 400 `bad_request`, 403 `host_not_allowed` or `forbidden`, 409 `too_many_hubs`, or 404 `unknown_resource` for an unknown API.
pub async fn create(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    ApiPath(api): ApiPath,
    body: Body<Map<String, Json>>,
) -> ApiResult<Json> {
    let body = body.read(&core).await?;
    let supported = hubs::event_types(&api);
    if supported.is_empty() {
        return Err(super::responses::not_found("API", &api));
    }
    let callback = ids::require_url(&body, "callback")?;
    let query = body.get("query").and_then(Json::as_str).filter(|query| !query.trim().is_empty());
    let hub = Hub {
        id: ids::generate("h")?,
        slot: 0,
        api: api.clone(),
        event_types: parse_event_types(query, supported)?,
        callback: callback.to_owned(),
        origin: ids::origin(&request),
        since: None,
    };
    audit_subject(&request, format!("hub {} to {}", hub.id, hub.address()));
    core.require_allowed_host(callback)?;
    let registered = hubs::all(&*core.store).await?;
    new_destinations::require_rights_for_hub(
        &caller,
        &core,
        callback,
        registered.iter().map(|hub| &*hub.callback),
    )?;
    let Some(hub) = hubs::add(&*core.store, hub, (core.clock)()).await? else {
        let detail = format!("there are {HUBS_MAX} hubs already; delete one that nobody needs");
        return Err(Problem::conflict("too_many_hubs", detail));
    };
    let mut resource = json!({"id": hub.id, "callback": hub.callback});
    if let Some(query) = query {
        resource["query"] = json!(query);
    }
    let href = ids::href(&request, &format!("{api}/v4/hub"), &hub.id);
    Ok(super::responses::created_with_location(&resource, Some(&href)))
}

/// `DELETE /tmf-api/{api}/v4/hub/{id}`
pub async fn remove(
    request: HttpRequest,
    core: web::Data<Core>,
    ApiPath(api): ApiPath,
    IdPath(id): IdPath,
) -> Result<(), Problem> {
    let hub = hubs::remove(&*core.store, Some(&api), &id).await?;
    let hub = hub.ok_or_else(|| super::responses::not_found("hub", &id))?;
    audit_subject(&request, format!("hub to {}", hub.address()));
    Ok(())
}

/// `GET /tmf-api/{api}/v4/hub`
///
/// # Errors
/// 404 `unknown_resource` for an unknown API.
pub async fn list(core: web::Data<Core>, ApiPath(api): ApiPath) -> ApiResult<Vec<Json>> {
    if hubs::event_types(&api).is_empty() {
        return Err(super::responses::not_found("API", &api));
    }
    let api_hubs = hubs::all(&*core.store).await?.into_iter().filter(|hub| hub.api == api);
    let resource = |hub: Hub| json!({"id": hub.id, "callback": hub.address(), "query": format!("eventType={}", hub.event_types.join(","))});
    Ok(reply::json(&api_hubs.map(resource).collect::<Vec<_>>()))
}

/// Parses the event types in a query. Other conditions are rejected, because they would be silently ignored.
fn parse_event_types(query: Option<&str>, supported: Vec<String>) -> Result<Vec<String>, Problem> {
    let Some(query) = query else { return Ok(supported) };
    let tokens = query.split(|ch: char| !ch.is_alphanumeric());
    let requested = tokens.filter(|token| !["", "eventType"].contains(token));
    let selected: Option<Vec<String>> = requested
        .map(|token| supported.iter().find(|name| name.eq_ignore_ascii_case(token)).cloned())
        .collect();
    selected.filter(|selected| !selected.is_empty()).ok_or_else(|| {
        Problem::bad_request(
            "bad_request",
            format!("query must be eventType= and some of {}", supported.join(",")),
        )
    })
}
