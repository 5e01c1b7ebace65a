//! TMF681 `communicationMessage`: what was sent to customers, by whomever.
//!
//! A message that another tool posts is a contact of each receiver: it counts in caps and keeps our own marketing away. The resource of a
//! message of ours is its contact; it moves on by receipts. Leaves out sending: nobody can have a message sent here.

use super::news::ResourceNews;
use super::query::ResourceQuery;
use super::reported_message::{note_contacts, receivers, sent_at};
use super::resource_store::{KeptResource, MESSAGES};
use super::{answers, ids};
use actix_web::http::StatusCode;
use actix_web::{HttpRequest, HttpResponse, web};
use actors::base::customer_id::CustomerId;
use node_api::customer::ContactAnswer;
use node_api::merge_patch::merged;
use node_api::response::{ResponseReport, ResponseWord};
use node_customers::decisions::record_response;
use node_customers::history::contact_answer;
use node_facts::hubs::message_state;
use node_web::access::caller::Caller;
use node_web::access::rights::Right;
use node_web::customer::load_view;
use node_web::customer_rows::{CustomerRows, first_page};
use node_web::error::Problem;
use node_web::{Core, request};
use serde_json::{Map, Value as Json, json};

const COLLECTION: &str = "communicationManagement/v4/communicationMessage";
const KIND: &str = "communicationMessage";
/// Attributes that a message needs.
const NEEDED: [&str; 4] = ["content", "messageType", "receiver", "sender"];
/// Messages of one customer that a list has at most.
const OF_CUSTOMER_MAX: usize = 500;

/// `POST /tmf-api/communicationManagement/v4/communicationMessage`: another tool has sent a message, or will.
///
/// # Errors
/// 400 `bad_request` for what is missing, those of the request and the calls, and a refusal of a customer's. Sent again, the same message
/// counts once.
pub async fn create(
    request: HttpRequest,
    core: web::Data<Core>,
    payload: web::Payload,
) -> Result<HttpResponse, Problem> {
    let mut message: Map<String, Json> = request::read_object(&request, payload, &core).await?;
    if let Some(name) = NEEDED.iter().find(|name| message.get(**name).is_none_or(Json::is_null)) {
        return Err(Problem::bad("bad_request", format!("{name} is missing")));
    }
    for name in ["content", "messageType"] {
        if !message[name].is_string() {
            return Err(Problem::bad("bad_request", format!("{name} must be a text")));
        }
    }
    let receivers = receivers(&message)?;
    // What never left is no contact.
    let has_left = !matches!(message.get("state").and_then(Json::as_str), Some("cancelled" | "failed"));
    let id = match receivers.first().filter(|_| has_left) {
        Some(first) => ids::of_customer(first, &note_contacts(&core, &message, &receivers).await?),
        None => ids::fresh("m")?,
    };
    message.insert("href".into(), json!(ids::href(&request, COLLECTION, &id)));
    message.insert("id".into(), json!(id));
    message.entry("state").or_insert_with(|| json!("completed"));
    message.entry("@type").or_insert_with(|| json!("CommunicationMessage"));
    let message = Json::Object(message);
    let before = MESSAGES.find(&core, &id).await?.map(|kept| kept.body).filter(|body| !body.is_null());
    MESSAGES.put(&core, &id, &receivers, message.clone()).await?;
    ResourceNews {
        collection: COLLECTION,
        customers: &receivers,
        before: before.as_ref(),
        after: Some(&message),
    }
    .tell(&core)
    .await;
    Ok(answers::created(&message))
}

/// `GET /tmf-api/communicationManagement/v4/communicationMessage/{id}`
///
/// # Errors
/// 404 `unknown_resource`, those of the call and the store.
pub async fn show(request: HttpRequest, core: web::Data<Core>) -> Result<HttpResponse, Problem> {
    let query = ResourceQuery::read(request.query_string())?;
    let id = ids::of_path(&request)?;
    answers::found(find(&request, &core, &id).await?.as_ref(), &query, (KIND, &id))
}

/// `GET /tmf-api/communicationManagement/v4/communicationMessage`: those of a customer, by whomever; or the latest of other tools.
///
/// # Errors
/// Those of the query, the call and the store.
pub async fn list(request: HttpRequest, core: web::Data<Core>) -> Result<HttpResponse, Problem> {
    let query = ResourceQuery::read(request.query_string())?;
    let of_party = [query.wanted("receiver.party.id"), query.wanted("receiver.id")].concat();
    let found = match (query.wanted("id"), &of_party[..]) {
        ([id, ..], _) => find(&request, &core, id).await?.into_iter().collect(),
        (_, [customer, ..]) => match CustomerId::new(customer) {
            Some(customer) => of_customer(&request, &core, &customer).await?,
            None => Vec::new(),
        },
        _ => {
            let latest = MESSAGES.all(&core).await?.into_iter().map(|kept| kept.body);
            latest.filter(|message| !message.is_null()).collect()
        }
    };
    Ok(answers::list(&request, &query, found))
}

/// `PATCH /tmf-api/communicationManagement/v4/communicationMessage/{id}`: a receipt, or a change of another tool's message.
///
/// # Errors
/// 404 `unknown_resource`, 409 `read_only` for more than the state of a message of ours, those of the request and the call, and a refusal
/// of the customer's.
pub async fn update(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    payload: web::Payload,
) -> Result<HttpResponse, Problem> {
    let id = ids::of_path(&request)?;
    let patch: Map<String, Json> = request::read_object(&request, payload, &core).await?;
    let Some(mut before) = find(&request, &core, &id).await? else {
        return Err(answers::missing(KIND, &id));
    };
    let kept = MESSAGES.find(&core, &id).await?;
    if let Some(name) = patch.keys().find(|name| kept.is_none() && *name != "state") {
        let detail =
            format!("{name} can't be changed: of a message that is a contact only the state moves on");
        return Err(Problem::new(StatusCode::CONFLICT, "read_only", detail));
    }
    let customers = customers_of(&id, kept.as_ref());
    if let Some(state) = patch.get("state") {
        report_state(&core, &caller, &id, &customers, state).await?;
    }
    let after = merged(before.clone(), &patch);
    if kept.is_some() {
        MESSAGES.put(&core, &id, &customers, after.clone()).await?;
    }
    if ids::owner(&id).is_some() {
        // The state of a contact is told by its facts.
        before["state"] = after["state"].clone();
    }
    ResourceNews {
        collection: COLLECTION,
        customers: &customers,
        before: Some(&before),
        after: Some(&after),
    }
    .tell(&core)
    .await;
    Ok(answers::changed(&after, &patch, caller.may(Right::SeeCustomer)))
}

/// `DELETE /tmf-api/communicationManagement/v4/communicationMessage/{id}`: another tool's message is not listed any more. The contact
/// counts on if it has happened; one that was still to come is cancelled.
///
/// # Errors
/// 404 `unknown_resource`, 409 `read_only` for what is only a contact, those of the store and the call.
pub async fn remove(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
) -> Result<HttpResponse, Problem> {
    let id = ids::of_path(&request)?;
    let Some(message) = find(&request, &core, &id).await? else {
        return Err(answers::missing(KIND, &id));
    };
    let Some(kept) = MESSAGES.find(&core, &id).await? else {
        let detail =
            "the contact has happened and counts; it ends with its retention, or when the customer is erased";
        return Err(Problem::new(StatusCode::CONFLICT, "read_only", detail));
    };
    let customers = customers_of(&id, Some(&kept));
    if sent_at(&message).is_some_and(|at| at > (core.clock)()) {
        report_state(&core, &caller, &id, &customers, &json!("cancelled")).await?;
    }
    match customers.is_empty() {
        true => MESSAGES.remove(&core, &id).await?,
        // Its contact is there still: nothing in its place says that it is not to be told.
        false => MESSAGES.put(&core, &id, &customers, Json::Null).await?,
    }
    ResourceNews { collection: COLLECTION, customers: &customers, before: Some(&message), after: None }
        .tell(&core)
        .await;
    Ok(HttpResponse::NoContent().finish())
}

fn customers_of(id: &str, kept: Option<&KeptResource>) -> Vec<CustomerId> {
    match kept {
        Some(kept) => kept.customers.iter().filter_map(|id| CustomerId::new(id)).collect(),
        None => ids::owner(id).map(|(customer, _)| customer).into_iter().collect(),
    }
}

/// Tells the customers' contacts what became of the message.
async fn report_state(
    core: &Core,
    caller: &Caller,
    id: &str,
    customers: &[CustomerId],
    state: &Json,
) -> Result<(), Problem> {
    let response = match state.as_str() {
        Some("initial" | "inProgress") => return Ok(()),
        Some("completed") => ResponseWord::Delivered,
        Some("failed") => ResponseWord::Failed,
        Some("cancelled") => ResponseWord::Cancelled,
        _ => {
            let detail = "state must be initial, inProgress, completed, cancelled or failed";
            return Err(Problem::bad("bad_request", detail));
        }
    };
    let contact_id = ids::owner(id).map(|(_, name)| name.to_owned());
    for customer in customers {
        let report = ResponseReport {
            address: None,
            channel: None,
            permanent: None,
            contact_id: contact_id.clone(),
            decision_id: None,
            offer: None,
            response,
            at: None,
            response_id: None,
            reason: None,
            by: None,
        };
        record_response(core, caller, customer, report.into_response()?).await?;
    }
    Ok(())
}

async fn find(request: &HttpRequest, core: &Core, id: &str) -> Result<Option<Json>, Problem> {
    if let Some(kept) = MESSAGES.find(core, id).await? {
        return Ok(Some(kept.body).filter(|body| !body.is_null()));
    }
    let Some((customer, _)) = ids::owner(id) else { return Ok(None) };
    Ok(of_customer(request, core, &customer).await?.into_iter().find(|message| message["id"] == id))
}

/// All contacts that went to a customer, newest first. Other tools' latest messages are told as they were sent.
async fn of_customer(
    request: &HttpRequest,
    core: &Core,
    customer: &CustomerId,
) -> Result<Vec<Json>, Problem> {
    let (_, view) = load_view(core, customer).await?;
    let page = storage::Page { rows_max: OF_CUSTOMER_MAX, ..first_page() };
    let rows = CustomerRows::of_customer(&view).contacts(&*core.store, &page).await?.rows;
    let kept = MESSAGES.all(core).await?;
    let mut messages = Vec::with_capacity(rows.len());
    for row in &rows {
        let contact = contact_answer(core, row)?;
        let of_contact =
            |kept: &&KeptResource| ids::owner(&kept.id).is_some_and(|(_, name)| name == contact.contact_id);
        match kept.iter().find(of_contact) {
            Some(kept) if kept.body.is_null() => {}
            Some(kept) => messages.push(kept.body.clone()),
            None if contact.is_inbound() => {}
            None => messages.push(of_contact_alone(request, customer, &contact)),
        }
    }
    Ok(messages)
}

fn of_contact_alone(request: &HttpRequest, customer: &CustomerId, contact: &ContactAnswer) -> Json {
    let id = ids::of_customer(customer, &contact.contact_id);
    let is_ours = !contact.contact_id.starts_with("x-");
    let content = contact.text.as_ref().or(contact.title.as_ref()).unwrap_or(&contact.offer);
    let mut characteristics = vec![
        json!({"name": "productOfferingId", "value": contact.offer}),
        json!({"name": "purpose", "value": contact.purpose}),
    ];
    characteristics.extend(contact.answer.iter().map(|answer| json!({"name": "answer", "value": answer})));
    json!({
        "id": id,
        "href": ids::href(request, COLLECTION, &id),
        "content": content,
        "messageType": contact.channel,
        "state": message_state(&contact.state),
        "sendTime": contact.sent_at.unwrap_or(contact.at),
        "sender": {"id": if is_ours { "rapport" } else { "other" }},
        "receiver": [{"id": customer.as_str(), "party": ids::reference(customer)}],
        "characteristic": characteristics,
        "@type": "CommunicationMessage",
    })
}
