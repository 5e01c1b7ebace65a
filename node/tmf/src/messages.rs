//! TMF681 `communicationMessage`: messages sent to customers by Rapport or by other tools.
//!
//! An external message is recorded as a contact for each receiver, so it counts against caps and can suppress Rapport's marketing.
//! Rapport's own messages are rendered from their contacts and change state through receipts. This API cannot send messages.

use super::ids::IdPath;
use super::notifications::ResourceChange;
use super::party::Party;
use super::query::ResourceQuery;
use super::reported_message::{
    MessagePart, contact_id, fingerprints, holder_for_address, record_contact, sent_at, split_by_holder,
};
use super::resource_store::{
    LATEST_MAX, MESSAGES, RESOURCES_PER_HOLDER_MAX, Resource, check_size, is_customer,
};
use super::{ids, responses};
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
const REQUIRED_ATTRIBUTES: [&str; 4] = ["content", "messageType", "receiver", "sender"];
const STATES: [&str; 5] = ["initial", "inProgress", "completed", "cancelled", "failed"];
/// The maximum number of contacts listed per customer.
const CONTACTS_PER_CUSTOMER_MAX: usize = 500;
/// The id prefix of contacts made by other tools.
const EXTERNAL_PREFIX: &str = "x-";

/// `POST /tmf-api/communicationManagement/v4/communicationMessage`: records a message that another tool has sent or will send. Repeated
/// reports count once, whatever their state.
///
/// # Errors
/// 400 `bad_request` for a missing attribute, or an error from updating a customer.
pub async fn create(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    body: Body<Map<String, Json>>,
) -> ApiResult<Json> {
    let mut message = body.read(&core).await?;
    if let Some(name) = REQUIRED_ATTRIBUTES.iter().find(|name| message.get(**name).is_none_or(Json::is_null))
    {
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
    let (fingerprint, untimed_fingerprint) = fingerprints(&message, (core.clock)());
    let name = contact_id(&message, &fingerprint);
    let parts = split_by_holder(&core, &message, &name).await?;
    let stored = find_duplicate(&core, &message, &parts, &name, untimed_fingerprint).await?;
    let Some(first) = stored.first().filter(|first| first.exists()) else {
        let change = MessageChange {
            name: &name,
            fingerprint: Some(&fingerprint),
            stored: &stored,
            parts,
            is_new_state: false,
        };
        return Ok(responses::created(&change.apply(&request, &core, &caller, message).await?));
    };
    if is_final(&first.body) && !is_final(&message) {
        // Ignore a stale report.
        message = first.body.clone();
    }
    let is_new_state = first.body["state"] != message["state"];
    let change = MessageChange::from_stored(&stored, is_new_state);
    Ok(responses::created(&change.apply(&request, &core, &caller, message).await?))
}

/// Loads an earlier report of the same message: by its assigned id, by its name, or by its fingerprint without a send time.
async fn find_duplicate(
    core: &Core,
    message: &Json,
    parts: &[MessagePart],
    name: &str,
    untimed_fingerprint: Option<String>,
) -> Result<Vec<Resource>, Problem> {
    if let Some(id) = message["id"].as_str().filter(|id| id.contains(EXTERNAL_PREFIX)) {
        let stored = load(core, id).await?;
        if stored.first().is_some_and(Resource::exists) {
            return Ok(stored);
        }
    }
    let id = |name: &str| message_id(parts.iter().map(|part| &part.holder), name);
    let stored = load(core, &id(name)).await?;
    let Some(untimed_fingerprint) = untimed_fingerprint.filter(|_| stored.is_empty()) else {
        return Ok(stored);
    };
    let stored = load(core, &id(&contact_id(message, &untimed_fingerprint))).await?;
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
    responses::single_or_not_found(find(&request, &core, &id).await?.as_ref(), &query, (KIND, &id))
}

/// `GET /tmf-api/communicationManagement/v4/communicationMessage`: a customer's messages from all senders, or the latest external messages.
pub async fn list(
    request: HttpRequest,
    core: web::Data<Core>,
    mut query: ResourceQuery,
) -> ApiResult<[Json]> {
    let mut messages = Vec::new();
    if !query.filter_values("id").is_empty() {
        for id in query.filter_values("id") {
            messages.extend(find(&request, &core, id).await?);
        }
    } else if let Some(parties) = query.take_parties(&["receiver.party.id", "receiver.id"])? {
        for customer in &parties {
            messages.extend(list_for_customer(&request, &core, customer).await?);
        }
    } else if let Some(addresses) = query.take_parties(&["receiver.phoneNumber", "receiver.email"])? {
        for address in &addresses {
            messages.extend(
                list_for_customer(&request, &core, &holder_for_address(&core, address.as_str()).await?)
                    .await?,
            );
        }
    } else {
        for first in MESSAGES.latest(&core, LATEST_MAX).await? {
            messages.extend(join_parts(&request, &with_other_parts(&core, first).await?));
        }
    }
    Ok(responses::list(&request, &query, messages))
}

/// `PATCH /tmf-api/communicationManagement/v4/communicationMessage/{id}`: a receipt, or a change of another tool's message.
///
/// # Errors
/// 404 `unknown_resource`, or 409 `read_only` for a change to anything but the state of a message that Rapport sent.
pub async fn update(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    IdPath(id): IdPath,
    body: Body<Map<String, Json>>,
) -> ApiResult<Json> {
    let patch = body.read(&core).await?;
    if patch.get("state").is_some_and(|state| !STATES.iter().any(|valid| state == valid)) {
        return Err(Problem::bad_request(
            "bad_request",
            format!("state must be one of {}", STATES.join(", ")),
        ));
    }
    let stored = load(&core, &id).await?;
    let after = if let Some(before) = join_parts(&request, &stored) {
        let after = merged(before, &patch);
        let mut change = MessageChange::from_stored(&stored, patch.contains_key("state"));
        check_size(&after)?;
        if patch.contains_key("receiver") {
            change.parts = split_by_holder(&core, &after, change.name).await?;
        }
        change.apply(&request, &core, &caller, after).await?
    } else {
        let (Some(before), Some((customer, contact_id))) =
            (find(&request, &core, &id).await?, ids::split_resource_id(&id))
        else {
            return Err(responses::not_found(KIND, &id));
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
    Ok(responses::changed(&after, &patch, caller.has_right(Right::SeeCustomer)))
}

/// `DELETE /tmf-api/communicationManagement/v4/communicationMessage/{id}`: removes an external message from lists. A past contact still
/// counts, and a scheduled one is cancelled.
///
/// # Errors
/// 404 `unknown_resource`, or 409 `read_only` for a contact without a stored message.
pub async fn remove(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    IdPath(id): IdPath,
) -> Result<(), Problem> {
    let stored = load(&core, &id).await?;
    let Some(message) = join_parts(&request, &stored) else {
        find(&request, &core, &id).await?.ok_or_else(|| responses::not_found(KIND, &id))?;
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
            report_state_if_known(&core, &caller, &part.holder, &part.name, &json!("cancelled")).await?;
        }
        // The tombstone keeps the remaining contact from being listed instead of the message.
        let deleted = Resource::new(part.holder.clone(), &part.name, part.at_ms, Json::Null);
        MESSAGES.stage(&core, &mut writes, deleted, Some(part));
    }
    MESSAGES.commit(&core, writes).await?;
    let customers: Vec<CustomerId> = stored.into_iter().map(|part| part.holder).collect();
    ResourceChange { collection: COLLECTION, customers: &customers, before: Some(&message), after: None }
        .notify(&core)
        .await;
    Ok(())
}

/// The creation or update of an external message.
struct MessageChange<'a> {
    name: &'a str,
    /// `None` for a message that an earlier release stored.
    fingerprint: Option<&'a str>,
    stored: &'a [Resource],
    parts: Vec<MessagePart>,
    /// Whether the contacts get a receipt.
    is_new_state: bool,
}

impl<'a> MessageChange<'a> {
    /// A change of a stored message that keeps its receivers.
    fn from_stored(stored: &'a [Resource], is_new_state: bool) -> Self {
        let part = |resource: &Resource| MessagePart {
            holder: resource.holder.clone(),
            receivers: resource.body["receiver"].as_array().cloned().unwrap_or_default(),
        };
        let name = &*stored[0].name;
        let fingerprint = stored[0].fingerprint.as_deref();
        MessageChange { name, fingerprint, stored, parts: stored.iter().map(part).collect(), is_new_state }
    }

    /// Brings the receivers' contacts up to date, stores the message, and returns it.
    async fn apply(
        self,
        request: &HttpRequest,
        core: &Core,
        caller: &Caller,
        message: Json,
    ) -> Result<Json, Problem> {
        let stored_part =
            |holder: &CustomerId| self.stored.iter().find(|resource| resource.holder == *holder);
        let fingerprint = self
            .fingerprint
            .filter(|candidate| counts_as_contact(&message) && contact_id(&message, candidate) == self.name);
        for MessagePart { holder, .. } in self.parts.iter().filter(|part| is_customer(&part.holder)) {
            if let Some(fingerprint) = fingerprint
                .filter(|_| stored_part(holder).is_none_or(|resource| !counts_as_contact(&resource.body)))
            {
                record_contact(core, &message, fingerprint, holder).await?;
            }
            if self.is_new_state {
                report_state_if_known(core, caller, holder, self.name, &message["state"]).await?;
            }
        }
        let after = self.resources(&message, (core.clock)().ms());
        let mut writes = writes_after(core, self.stored);
        for removed in
            self.stored.iter().filter(|resource| after.iter().all(|part| part.holder != resource.holder))
        {
            MESSAGES.stage_removal(&mut writes, removed);
        }
        for part in &after {
            MESSAGES.stage(core, &mut writes, part.clone(), stored_part(&part.holder));
        }
        MESSAGES.commit(core, writes).await?;
        let mut before = join_parts(request, self.stored);
        let message = join_parts(request, &after).unwrap_or_default();
        let customers: Vec<CustomerId> = after.into_iter().map(|part| part.holder).collect();
        if let Some(before) = before.as_mut().filter(|_| customers.iter().any(is_customer)) {
            // State changes of a contact are notified through its facts.
            before["state"] = message["state"].clone();
        }
        ResourceChange {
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
        let id_contains_holder =
            self.parts.len() == 1 && message_id([&self.parts[0].holder], self.name) != self.name;
        let is_common = |name: &str| !["id", "href", "receiver"].contains(&name);
        let common = message.as_object().into_iter().flatten().filter(|(name, _)| is_common(name));
        let common: Json = common.map(|(name, value)| (name.clone(), value.clone())).collect();
        let resource = |(part, MessagePart { holder, receivers }): (usize, &MessagePart)| {
            let mut body = common.clone();
            body["receiver"] = json!(receivers);
            let index = (!id_contains_holder).then(|| digest(self.name));
            let fingerprint = self.fingerprint.map(str::to_owned);
            Resource { part, index, fingerprint, ..Resource::new(holder.clone(), self.name, at_ms, body) }
        };
        self.parts.iter().enumerate().map(resource).collect()
    }
}

/// Adds a message that an earlier release stored for these customers.
pub async fn stage_legacy(
    core: &Core,
    writes: &mut RowWrites<'_>,
    old: Resource,
    customers: Vec<CustomerId>,
) -> Result<(), Problem> {
    writes.expires_at_ms = writes_after(core, &[]).expires_at_ms;
    let resources = if old.exists() {
        let parts = match split_by_holder(core, &old.body, &old.name).await {
            Err(problem) if problem.is_transient() || problem.status().is_server_error() => {
                return Err(problem);
            }
            // Earlier releases accepted receivers that are now invalid.
            parts => parts.unwrap_or_else(|_| {
                let receivers = old.body["receiver"].as_array().cloned().unwrap_or_default();
                vec![MessagePart { holder: old.holder.clone(), receivers }]
            }),
        };
        MessageChange { name: &old.name, fingerprint: None, stored: &[], parts, is_new_state: false }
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
    let mut writes = RowWrites::new(core, stored.iter().map(|resource| resource.version).max().unwrap_or(0));
    writes.expires_at_ms = Some((core.clock)().ms() + i64::from(core.options.contact_rows_days) * 86_400_000);
    writes
}

/// Whether the message counts as a contact. A deleted, cancelled or failed one does not.
fn counts_as_contact(message: &Json) -> bool {
    !message.is_null() && !matches!(message["state"].as_str(), Some("cancelled" | "failed"))
}

fn is_final(message: &Json) -> bool {
    matches!(message["state"].as_str(), Some("completed" | "cancelled" | "failed"))
}

/// Records the receipt that corresponds to a message state, if any.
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

/// Like [`report_state`], but ignores an unknown contact: the message may never have been sent, or may no longer count against any cap.
async fn report_state_if_known(
    core: &Core,
    caller: &Caller,
    customer: &CustomerId,
    contact_id: &str,
    state: &Json,
) -> Result<(), Problem> {
    match report_state(core, caller, customer, contact_id, state).await {
        Err(problem) if problem.code() == "unknown_contact" => Ok(()),
        result => result,
    }
}

/// The id of a message: that of its first customer's contact, if it has one.
fn message_id<'a>(holders: impl IntoIterator<Item = &'a CustomerId>, name: &str) -> String {
    let customer =
        holders.into_iter().find(|holder| is_customer(holder)).filter(|_| name.starts_with(EXTERNAL_PREFIX));
    customer.map_or_else(|| name.to_owned(), |customer| ids::resource_id(customer, name))
}

/// Loads the parts of an external message. For a deleted message, returns only the part that the id refers to.
async fn load(core: &Core, id: &str) -> Result<Vec<Resource>, Problem> {
    let Some((customer, name)) = ids::split_resource_id(id) else { return MESSAGES.find(core, id, id).await };
    match MESSAGES.first(core, &Party::resolve(core, &customer).await?.ids, name).await? {
        Some(part) => with_other_parts(core, part).await,
        None => Ok(Vec::new()),
    }
}

async fn with_other_parts(core: &Core, part: Resource) -> Result<Vec<Resource>, Problem> {
    let all =
        if part.index.is_some() { MESSAGES.find(core, &part.name, &part.name).await? } else { Vec::new() };
    Ok(if all.is_empty() { vec![part] } else { all })
}

/// Reassembles a message from its parts. Returns `None` if there are none or the message was deleted.
fn join_parts(request: &HttpRequest, parts: &[Resource]) -> Option<Json> {
    let first = parts.first().filter(|first| first.exists())?;
    let mut message = first.body.clone();
    let id = message_id(parts.iter().map(|part| &part.holder), &first.name);
    message["receiver"] =
        parts.iter().filter_map(|part| part.body["receiver"].as_array()).flatten().cloned().collect();
    (message["href"], message["id"]) = (json!(ids::href(request, COLLECTION, &id)), json!(id));
    Some(message)
}

async fn find(request: &HttpRequest, core: &Core, id: &str) -> Result<Option<Json>, Problem> {
    let stored = load(core, id).await?;
    let Some((customer, name)) = ids::split_resource_id(id).filter(|_| stored.is_empty()) else {
        return Ok(join_parts(request, &stored));
    };
    let contacts = load_contacts(core, &Party::resolve(core, &customer).await?).await?;
    Ok(contacts
        .iter()
        .find(|contact| contact.contact_id == name)
        .map(|contact| message_from_contact(request, &customer, contact)))
}

/// Lists all messages to a customer, newest first. External messages appear as reported, but with this customer as the only receiver.
async fn list_for_customer(
    request: &HttpRequest,
    core: &Core,
    customer: &CustomerId,
) -> Result<Vec<Json>, Problem> {
    let party = Party::resolve(core, customer).await?;
    let stored = MESSAGES.list_for_holders(core, &party.ids, RESOURCES_PER_HOLDER_MAX).await?;
    let mut messages = Vec::new();
    for contact in load_contacts(core, &party).await? {
        if stored.iter().all(|resource| resource.name != contact.contact_id) {
            messages.push((contact.at.0.ms(), message_from_contact(request, customer, &contact)));
        }
    }
    for resource in &stored {
        let at_ms = sent_at(&resource.body).map_or(resource.at_ms, |at| at.ms());
        messages.extend(join_parts(request, std::slice::from_ref(resource)).map(|message| (at_ms, message)));
    }
    messages.sort_by_key(|(at_ms, _)| -at_ms);
    Ok(messages.into_iter().map(|(_, message)| message).collect())
}

/// The latest outbound contacts.
async fn load_contacts(core: &Core, party: &Party) -> Result<Vec<ContactAnswer>, Problem> {
    let page = storage::Page { rows_max: CONTACTS_PER_CUSTOMER_MAX, ..first_page() };
    let rows = CustomerRows::from_view(&party.view).contacts(&*core.store, &page).await?.rows;
    let mut contacts = Vec::with_capacity(rows.len());
    for row in &rows {
        contacts.extend(
            partial::skip_unreadable(contact_response(core, row))?.filter(|contact| !contact.is_inbound()),
        );
    }
    Ok(contacts)
}

fn message_from_contact(request: &HttpRequest, customer: &CustomerId, contact: &ContactAnswer) -> Json {
    let id = ids::resource_id(customer, &contact.contact_id);
    let is_ours = !contact.contact_id.starts_with(EXTERNAL_PREFIX);
    let content = contact.text.as_ref().or(contact.title.as_ref()).unwrap_or(&contact.offer);
    let mut characteristics = vec![
        json!({"name": "productOfferingId", "value": contact.offer}),
        json!({"name": "purpose", "value": contact.purpose}),
    ];
    characteristics
        .extend(contact.answer.iter().map(|response| json!({"name": "answer", "value": response})));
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
