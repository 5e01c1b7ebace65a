//! The hubs of all TM Forum APIs, for operators: list them, and remove one.

use crate::hubs::{self, Hub};
use actix_web::{HttpRequest, web};
use node_api::feed::{HubAnswer, HubsAnswer};
use node_api::time::Time;
use node_web::admission::audit_subject;
use node_web::error::Problem;
use node_web::reply::{self, ApiResult};
use node_web::{Core, path_parameter};

path_parameter!(HubPath, "id", "the hub's id");

/// `GET /v1/hubs`
pub async fn list(core: web::Data<Core>) -> ApiResult<HubsAnswer> {
    let hubs = hubs::all(&*core.store).await?.into_iter().map(|hub| hub_response(&core, hub)).collect();
    Ok(reply::json(&HubsAnswer { hubs }))
}

/// `DELETE /v1/hubs/{id}`
pub async fn remove(
    request: HttpRequest,
    core: web::Data<Core>,
    HubPath(id): HubPath,
) -> ApiResult<HubAnswer> {
    let Some(hub) = hubs::remove(&*core.store, None, &id).await? else {
        return Err(Problem::not_found(
            "unknown_hub",
            format!("there is no hub {id}; GET /v1/hubs lists them"),
        ));
    };
    audit_subject(&request, format!("hub to {}", hub.address()));
    Ok(reply::json(&hub_response(&core, hub)))
}

fn hub_response(core: &Core, hub: Hub) -> HubAnswer {
    let effective = hub.with_endpoint(core);
    HubAnswer {
        callback: effective.as_ref().unwrap_or(&hub).address(),
        allowed: effective.is_some(),
        since: hub.since.map(Time),
        id: hub.id,
        api: hub.api,
        event_types: hub.event_types,
    }
}
