//! TMF681 `communicationMessage`: what was sent to customers, by whomever.
//!
//! A message that another tool posts is a contact of each receiver: it counts in caps and keeps our own marketing away. The resource of a
//! message of ours is its contact; it moves on by receipts. Leaves out sending: nobody can have a message sent here.

use super::ids::IdPath;
use super::news::ResourceNews;
use super::party::Party;
use super::query::ResourceQuery;
use super::reported_message::{Part, contact_id, fingerprints, holder_at, note_contact, parts, sent_at};
use super::resource_store::{LATEST_MAX, MESSAGES, OF_HOLDER_MAX, Resource, check_size, is_customer};
use super::{answers, ids};
use actix_web::{HttpRequest, web};
use node_api::customer::ContactAnswer;
use node_api::merge_patch::merged;
use node_api::response::{ResponseReport, ResponseWord};
use node_customers::decisions::record_response;
use node_customers::history::contact_response;
use node_facts::hubs::message_state;
use node_runtime::store::partial;
use node_web::Core;
use node_web::access::caller::Caller;
use node_web::access::rights::Right;
use node_web::customer_rows::{CustomerRows, first_page};
use node_web::error::Problem;
use node_web::personal_rows::{RowWrites, digest};
use node_web::reply::ApiResult;
use node_web::request::Body;
use playbook::base::customer_id::CustomerId;
use serde_json::{Map, Value as Json, json};

const COLLECTION: &str = "communicationManagement/v4/communicationMessage";
const KIND: &str = "communicationMessage";
/// Attributes that a message needs.
const NEEDED: [&str; 4] = ["content", "messageType", "receiver", "sender"];
const STATES: [&str; 5] = ["initial", "inProgress", "completed", "cancelled", "failed"];
/// Contacts of one customer that a list has at most.
const OF_CUSTOMER_MAX: usize = 500;
/// What the ids of other tools' contacts begin with.
const EXTERNAL: &str = "x-";

/// `POST /tmf-api/communicationManagement/v4/communicationMessage`: another tool has sent a message, or will.
///
/// # Errors
/// 400 `bad_request` for what is missing, those of the request and the calls, and a refusal of a customer's. Sent again, the same message
/// counts once, in whatever state.
pub async fn create(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    body: Body<Map<String, Json>>,
) -> ApiResult<Json> {
    let mut message = body.read(&core).await?;
    if let Some(name) = NEEDED.iter().find(|name| message.get(**name).is_none_or(Json::is_null)) {
        return Err(Problem::bad_request("bad_request", format!("{name} is missing")));
    }
    for name in ["content", "messageType"] {
        if !message[name].is_string() {
            return Err(Problem::bad_request("bad_request", format!("{name} must be a text")));
        }
    }
    check_size(&message)?;
    message.entry("state").or_insert_with(|| json!("completed"));
    message.entry("@type").or_insert_with(|| json!("CommunicationMessage"));
    let mut message = Json::Object(message);
    let (fingerprint, untimed) = fingerprints(&message, (core.clock)());
    let name = contact_id(&message, &fingerprint);
    let parts = parts(&core, &message, &name).await?;
    let stored = repeated(&core, &message, &parts, &name, untimed).await?;
    let Some(first) = stored.first().filter(|first| first.exists()) else {
        let change = Change {
            name: &name,
            fingerprint: Some(&fingerprint),
            stored: &stored,
            parts,
            is_new_state: false,
        };
        return Ok(answers::created(&change.apply(&request, &core, &caller, message).await?));
    };
    if is_final(&first.body) && !is_final(&message) {
        // The report is late.
        message = first.body.clone();
    }
    let is_new_state = first.body["state"] != message["state"];
    let change = Change::of(&stored, is_new_state);
    Ok(answers::created(&change.apply(&request, &core, &caller, message).await?))
}

/// What is stored of a message that was reported before: under the id that it was given, under its name, or without its time.
async fn repeated(
    core: &Core,
    message: &Json,
    parts: &[Part],
    name: &str,
    untimed: Option<String>,
) -> Result<Vec<Resource>, Problem> {
    if let Some(id) = message["id"].as_str().filter(|id| id.contains(EXTERNAL)) {
        let stored = load(core, id).await?;
        if stored.first().is_some_and(Resource::exists) {
            return Ok(stored);
        }
    }
    let id = |name: &str| id_of(parts.iter().map(|part| &part.holder), name);
    let stored = load(core, &id(name)).await?;
    let Some(untimed) = untimed.filter(|_| stored.is_empty()) else { return Ok(stored) };
    let stored = load(core, &id(&contact_id(message, &untimed))).await?;
    let is_same = |first: &Resource| match sent_at(&first.body) {
        Some(at) => Some(at) == sent_at(message),
        None => first.exists() && !is_final(&first.body),
    };
    Ok(if stored.first().is_some_and(is_same) { stored } else { Vec::new() })
}

/// `GET /tmf-api/communicationManagement/v4/communicationMessage/{id}`
pub async fn show(
    request: HttpRequest,
    core: web::Data<Core>,
    query: ResourceQuery,
    IdPath(id): IdPath,
) -> ApiResult<Json> {
    answers::single_or_not_found(find(&request, &core, &id).await?.as_ref(), &query, (KIND, &id))
}

/// `GET /tmf-api/communicationManagement/v4/communicationMessage`: those of a customer, by whomever; or the latest of other tools.
pub async fn list(
    request: HttpRequest,
    core: web::Data<Core>,
    mut query: ResourceQuery,
) -> ApiResult<[Json]> {
    let mut found = Vec::new();
    if !query.wanted("id").is_empty() {
        for id in query.wanted("id") {
            found.extend(find(&request, &core, id).await?);
        }
    } else if let Some(parties) = query.take_parties(&["receiver.party.id", "receiver.id"])? {
        for customer in &parties {
            found.extend(of_customer(&request, &core, customer).await?);
        }
    } else if let Some(addresses) = query.take_parties(&["receiver.phoneNumber", "receiver.email"])? {
        for address in &addresses {
            found.extend(of_customer(&request, &core, &holder_at(&core, address.as_str()).await?).await?);
        }
    } else {
        for first in MESSAGES.latest(&core, LATEST_MAX).await? {
            found.extend(joined(&request, &with_other_parts(&core, first).await?));
        }
    }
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
    IdPath(id): IdPath,
    body: Body<Map<String, Json>>,
) -> ApiResult<Json> {
    let patch = body.read(&core).await?;
    if patch.get("state").is_some_and(|state| !STATES.iter().any(|known| state == known)) {
        return Err(Problem::bad_request(
            "bad_request",
            format!("state must be one of {}", STATES.join(", ")),
        ));
    }
    let stored = load(&core, &id).await?;
    let after = if let Some(before) = joined(&request, &stored) {
        let (after, mut change) = (merged(before, &patch), Change::of(&stored, patch.contains_key("state")));
        check_size(&after)?;
        if patch.contains_key("receiver") {
            change.parts = parts(&core, &after, change.name).await?;
        }
        change.apply(&request, &core, &caller, after).await?
    } else {
        let (Some(before), Some((customer, contact_id))) =
            (find(&request, &core, &id).await?, ids::owner(&id))
        else {
            return Err(answers::not_found(KIND, &id));
        };
        if let Some(name) = patch.keys().find(|name| *name != "state") {
            let detail = format!("{name} can't be changed: only the state of a recorded contact can change");
            return Err(Problem::conflict("read_only", detail));
        }
        let after = merged(before, &patch);
        if patch.contains_key("state") {
            report_state(&core, &caller, &customer, contact_id, &after["state"]).await?;
        }
        after
    };
    Ok(answers::changed(&after, &patch, caller.has_right(Right::SeeCustomer)))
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
    IdPath(id): IdPath,
) -> Result<(), Problem> {
    let stored = load(&core, &id).await?;
    let Some(message) = joined(&request, &stored) else {
        find(&request, &core, &id).await?.ok_or_else(|| answers::not_found(KIND, &id))?;
        let detail =
            "the contact has happened and counts; it ends with its retention, or when the customer is erased";
        return Err(Problem::conflict("read_only", detail));
    };
    let mut writes = writes_after(&core, &stored);
    for part in &stored {
        if !is_customer(&part.holder) {
            MESSAGES.stage_removal(&mut writes, part);
            continue;
        }
        if sent_at(&message).is_some_and(|at| at > (core.clock)()) {
            report_if_contact(&core, &caller, &part.holder, &part.name, &json!("cancelled")).await?;
        }
        // Its contact is still there, and is not to be listed in its place.
        let deleted = Resource::new(part.holder.clone(), &part.name, part.at_ms, Json::Null);
        MESSAGES.stage(&core, &mut writes, deleted, Some(part));
    }
    MESSAGES.commit(&core, writes).await?;
    let customers: Vec<CustomerId> = stored.into_iter().map(|part| part.holder).collect();
    ResourceNews { collection: COLLECTION, customers: &customers, before: Some(&message), after: None }
        .notify(&core)
        .await;
    Ok(())
}

/// A new state of another tool's message.
struct Change<'a> {
    name: &'a str,
    /// `None` for a message that an earlier release stored.
    fingerprint: Option<&'a str>,
    stored: &'a [Resource],
    parts: Vec<Part>,
    /// Whether the contacts get a receipt.
    is_new_state: bool,
}

impl<'a> Change<'a> {
    /// A change of a stored message that keeps its receivers.
    fn of(stored: &'a [Resource], is_new_state: bool) -> Self {
        let part = |one: &Resource| Part {
            holder: one.holder.clone(),
            receivers: one.body["receiver"].as_array().cloned().unwrap_or_default(),
        };
        let (name, fingerprint) = (&*stored[0].name, stored[0].fingerprint.as_deref());
        Change { name, fingerprint, stored, parts: stored.iter().map(part).collect(), is_new_state }
    }

    /// Brings the receivers' contacts up to date, stores the message, and returns it.
    async fn apply(
        self,
        request: &HttpRequest,
        core: &Core,
        caller: &Caller,
        message: Json,
    ) -> Result<Json, Problem> {
        let before = |holder: &CustomerId| self.stored.iter().find(|one| one.holder == *holder);
        let fingerprint =
            self.fingerprint.filter(|one| has_left(&message) && contact_id(&message, one) == self.name);
        for Part { holder, .. } in self.parts.iter().filter(|part| is_customer(&part.holder)) {
            if let Some(fingerprint) =
                fingerprint.filter(|_| before(holder).is_none_or(|one| !has_left(&one.body)))
            {
                note_contact(core, &message, fingerprint, holder).await?;
            }
            if self.is_new_state {
                report_if_contact(core, caller, holder, self.name, &message["state"]).await?;
            }
        }
        let (after, mut writes) =
            (self.resources(&message, (core.clock)().ms()), writes_after(core, self.stored));
        for gone in self.stored.iter().filter(|one| after.iter().all(|part| part.holder != one.holder)) {
            MESSAGES.stage_removal(&mut writes, gone);
        }
        for part in &after {
            MESSAGES.stage(core, &mut writes, part.clone(), before(&part.holder));
        }
        MESSAGES.commit(core, writes).await?;
        let (mut before, message) =
            (joined(request, self.stored), joined(request, &after).unwrap_or_default());
        let customers: Vec<CustomerId> = after.into_iter().map(|part| part.holder).collect();
        if let Some(before) = before.as_mut().filter(|_| customers.iter().any(is_customer)) {
            // State changes of a contact are notified through its facts.
            before["state"] = message["state"].clone();
        }
        ResourceNews {
            collection: COLLECTION,
            customers: &customers,
            before: before.as_ref(),
            after: Some(&message),
        }
        .notify(core)
        .await;
        Ok(message)
    }

    /// One resource for each part. The id names a receiver, so it is not stored.
    fn resources(&self, message: &Json, at_ms: i64) -> Vec<Resource> {
        let is_in_id = self.parts.len() == 1 && id_of([&self.parts[0].holder], self.name) != self.name;
        let is_common = |name: &str| !["id", "href", "receiver"].contains(&name);
        let common = message.as_object().into_iter().flatten().filter(|(name, _)| is_common(name));
        let common: Json = common.map(|(name, value)| (name.clone(), value.clone())).collect();
        let resource = |(part, Part { holder, receivers }): (usize, &Part)| {
            let mut body = common.clone();
            body["receiver"] = json!(receivers);
            let (index, fingerprint) =
                ((!is_in_id).then(|| digest(self.name)), self.fingerprint.map(str::to_owned));
            Resource { part, index, fingerprint, ..Resource::new(holder.clone(), self.name, at_ms, body) }
        };
        self.parts.iter().enumerate().map(resource).collect()
    }
}

/// Adds a message that an earlier release stored for these customers.
pub async fn stage_released(
    core: &Core,
    writes: &mut RowWrites<'_>,
    old: Resource,
    customers: Vec<CustomerId>,
) -> Result<(), Problem> {
    writes.expires_at_ms = writes_after(core, &[]).expires_at_ms;
    let resources = if old.exists() {
        let parts = match parts(core, &old.body, &old.name).await {
            Err(problem) if problem.is_transient() || problem.status().is_server_error() => {
                return Err(problem);
            }
            // Earlier releases took receivers that are refused today.
            parts => parts.unwrap_or_else(|_| {
                let receivers = old.body["receiver"].as_array().cloned().unwrap_or_default();
                vec![Part { holder: old.holder.clone(), receivers }]
            }),
        };
        Change { name: &old.name, fingerprint: None, stored: &[], parts, is_new_state: false }
            .resources(&old.body, old.at_ms)
    } else {
        customers.into_iter().map(|holder| Resource { holder, ..old.clone() }).collect()
    };
    for resource in resources {
        MESSAGES.stage(core, writes, resource, None);
    }
    Ok(())
}

/// Messages are kept as long as contacts.
fn writes_after<'a>(core: &'a Core, stored: &[Resource]) -> RowWrites<'a> {
    let mut writes = RowWrites::new(core, stored.iter().map(|one| one.version).max().unwrap_or(0));
    writes.expires_at_ms = Some((core.clock)().ms() + i64::from(core.options.contact_rows_days) * 86_400_000);
    writes
}

/// What never left is no contact.
fn has_left(message: &Json) -> bool {
    !message.is_null() && !matches!(message["state"].as_str(), Some("cancelled" | "failed"))
}

fn is_final(message: &Json) -> bool {
    matches!(message["state"].as_str(), Some("completed" | "cancelled" | "failed"))
}

/// Gives a contact the receipt that a state stands for, if it stands for one.
async fn report_state(
    core: &Core,
    caller: &Caller,
    customer: &CustomerId,
    contact_id: &str,
    state: &Json,
) -> Result<(), Problem> {
    let response = match state.as_str() {
        Some("completed") => ResponseWord::Delivered,
        Some("failed") => ResponseWord::Failed,
        Some("cancelled") => ResponseWord::Cancelled,
        _ => return Ok(()),
    };
    let report = ResponseReport { contact_id: Some(contact_id.to_owned()), ..ResponseReport::new(response) };
    Box::pin(record_response(core, caller, customer, report.into_response()?)).await.map(drop)
}

/// The same for a message that may never have left, or that no cap counts any more.
async fn report_if_contact(
    core: &Core,
    caller: &Caller,
    customer: &CustomerId,
    contact_id: &str,
    state: &Json,
) -> Result<(), Problem> {
    match report_state(core, caller, customer, contact_id, state).await {
        Err(problem) if problem.code() == "unknown_contact" => Ok(()),
        reported => reported,
    }
}

/// The id of a message: that of its first customer's contact, if it has one.
fn id_of<'a>(holders: impl IntoIterator<Item = &'a CustomerId>, name: &str) -> String {
    let customer =
        holders.into_iter().find(|holder| is_customer(holder)).filter(|_| name.starts_with(EXTERNAL));
    customer.map_or_else(|| name.to_owned(), |customer| ids::of_customer(customer, name))
}

/// The stored parts of another tool's message. Of a deleted one, only the part that the id names.
async fn load(core: &Core, id: &str) -> Result<Vec<Resource>, Problem> {
    let Some((customer, name)) = ids::owner(id) else { return MESSAGES.find(core, id, id).await };
    match MESSAGES.first(core, &Party::of(core, &customer).await?.ids, name).await? {
        Some(own) => with_other_parts(core, own).await,
        None => Ok(Vec::new()),
    }
}

async fn with_other_parts(core: &Core, own: Resource) -> Result<Vec<Resource>, Problem> {
    let all = if own.index.is_some() { MESSAGES.find(core, &own.name, &own.name).await? } else { Vec::new() };
    Ok(if all.is_empty() { vec![own] } else { all })
}

/// The message that these are parts of; `None`: there is none, or it was deleted.
fn joined(request: &HttpRequest, parts: &[Resource]) -> Option<Json> {
    let first = parts.first().filter(|first| first.exists())?;
    let (mut message, id) = (first.body.clone(), id_of(parts.iter().map(|part| &part.holder), &first.name));
    message["receiver"] =
        parts.iter().filter_map(|part| part.body["receiver"].as_array()).flatten().cloned().collect();
    (message["href"], message["id"]) = (json!(ids::href(request, COLLECTION, &id)), json!(id));
    Some(message)
}

async fn find(request: &HttpRequest, core: &Core, id: &str) -> Result<Option<Json>, Problem> {
    let stored = load(core, id).await?;
    let Some((customer, name)) = ids::owner(id).filter(|_| stored.is_empty()) else {
        return Ok(joined(request, &stored));
    };
    let contacts = contacts_of(core, &Party::of(core, &customer).await?).await?;
    Ok(contacts
        .iter()
        .find(|one| one.contact_id == name)
        .map(|one| of_contact_alone(request, &customer, one)))
}

/// All messages to a customer, newest first. Those of other tools are as they were sent, with this customer as their only receiver.
async fn of_customer(
    request: &HttpRequest,
    core: &Core,
    customer: &CustomerId,
) -> Result<Vec<Json>, Problem> {
    let party = Party::of(core, customer).await?;
    let stored = MESSAGES.of_holders(core, &party.ids, OF_HOLDER_MAX).await?;
    let mut messages = Vec::new();
    for contact in contacts_of(core, &party).await? {
        if stored.iter().all(|one| one.name != contact.contact_id) {
            messages.push((contact.at.0.ms(), of_contact_alone(request, customer, &contact)));
        }
    }
    for one in &stored {
        let at_ms = sent_at(&one.body).map_or(one.at_ms, |at| at.ms());
        messages.extend(joined(request, std::slice::from_ref(one)).map(|message| (at_ms, message)));
    }
    messages.sort_by_key(|(at_ms, _)| -at_ms);
    Ok(messages.into_iter().map(|(_, message)| message).collect())
}

/// The latest outbound contacts.
async fn contacts_of(core: &Core, party: &Party) -> Result<Vec<ContactAnswer>, Problem> {
    let page = storage::Page { rows_max: OF_CUSTOMER_MAX, ..first_page() };
    let rows = CustomerRows::from_view(&party.view).contacts(&*core.store, &page).await?.rows;
    let mut contacts = Vec::with_capacity(rows.len());
    for row in &rows {
        contacts.extend(
            partial::skip_unreadable(contact_response(core, row))?.filter(|contact| !contact.is_inbound()),
        );
    }
    Ok(contacts)
}

fn of_contact_alone(request: &HttpRequest, customer: &CustomerId, contact: &ContactAnswer) -> Json {
    let id = ids::of_customer(customer, &contact.contact_id);
    let is_ours = !contact.contact_id.starts_with(EXTERNAL);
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
