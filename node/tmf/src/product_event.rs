//! What an inventory tells of a product, as an event of the playbook.

use super::ids;
use actix_web::http::StatusCode;
use actors::Timestamp;
use actors::base::customer_id::CustomerId;
use actors::command::event::Event;
use node_api::event::EventData;
use node_api::strict;
use node_ingest::events::apply_each;
use node_ingest::sources::EventFate;
use node_web::Core;
use node_web::error::Problem;
use serde_json::{Map, Value as Json, json};

/// The type of the playbook's event for a product's news.
pub const EVENT: &str = "tmf637.product";

/// Whose a product is: the party that is its customer, else the first.
///
/// # Errors
/// 400 `bad_customer_id`.
pub fn customer_of(product: &Map<String, Json>) -> Result<Option<CustomerId>, Problem> {
    let parties = product.get("relatedParty");
    let is_customer =
        |party: &&Json| party["role"].as_str().is_some_and(|role| role.eq_ignore_ascii_case("customer"));
    let named = parties.and_then(Json::as_array).and_then(|parties| parties.iter().find(is_customer));
    ids::party(named.or(parties), "relatedParty")
}

/// The event: offering, state, first price and end of the first term.
///
/// # Errors
/// 400 `bad_request` for what can't be read.
pub fn event(
    id: String,
    at: Option<Timestamp>,
    offering: &str,
    status: &str,
    product: &Map<String, Json>,
) -> Result<Event, Problem> {
    let price =
        product.get("productPrice").and_then(|prices| prices.get(0)).and_then(|price| price.get("price"));
    let amount = |kind: &str| price?.get(kind)?.get("value")?.as_f64();
    let term =
        product.get("productTerm").and_then(|terms| terms.get(0)).and_then(|term| term.get("validFor"));
    let mut data = json!({"offer": offering, "status": status});
    if let Some(price) = amount("taxIncludedAmount").or_else(|| amount("dutyFreeAmount")) {
        data["price"] = json!(price);
    }
    if let Some(end) = term.and_then(|term| term.get("endDateTime")) {
        data["ends_at"] = end.clone();
    }
    let data = strict::read::<EventData>(data.to_string().as_bytes())?.0;
    Ok(Event { id: id.into(), source: "tmf637".into(), kind: EVENT.into(), at, data })
}

/// Has a customer hear it: now, or before.
///
/// # Errors
/// 422 for an event that is refused, 503 `unavailable` for one that has to come again.
pub async fn hear(core: &Core, customer: &CustomerId, event: Event) -> Result<(), Problem> {
    match apply_each(core, vec![(customer.clone(), event)]).await.into_iter().next() {
        Some(EventFate::Accepted | EventFate::Duplicate) => Ok(()),
        Some(EventFate::Refused(unfit)) => {
            Err(Problem::new(StatusCode::UNPROCESSABLE_ENTITY, unfit.code, unfit.detail))
        }
        Some(EventFate::Later(why)) => {
            let detail = format!("send the same again: {why}");
            Err(Problem::new(StatusCode::SERVICE_UNAVAILABLE, "unavailable", detail))
        }
        None => Ok(()),
    }
}
