//! TMF629 `customer`: a customer's tags, as characteristics.
//!
//! The id is the customer's here too. Name and party stay as their client sent them; tags are the customer's own, and what the playbook
//! has no tag for is passed over. Leaves out accounts and credit.

use super::ids::IdPath;
use super::news::ResourceNews;
use super::party::Party;
use super::query::ResourceQuery;
use super::resource_store::{CUSTOMERS, Resource, check_size};
use super::{answers, ids};
use actix_web::{HttpRequest, web};
use engine::command::tags::TagPatch;
use node_api::customer::CustomerAnswer;
use node_api::event::EventData;
use node_api::merge_patch::merged;
use node_api::strict;
use node_customers::customers::patch_customer_tags;
use node_customers::identity::erase_customer;
use node_web::Core;
use node_web::access::caller::Caller;
use node_web::access::rights::Right;
use node_web::error::Problem;
use node_web::masks::TagMask;
use node_web::personal_rows::digest;
use node_web::reply::ApiResult;
use node_web::request::Body;
use playbook::Value;
use playbook::base::customer_id::CustomerId;
use serde_json::{Map, Value as Json, json};

const COLLECTION: &str = "customerManagement/v4/customer";
const KIND: &str = "customer";
/// A customer has one such resource.
pub const NAME: &str = KIND;
const TAGS: &str = "characteristic";
/// Written beside the tags.
const SOURCE: &str = "tmf629";
/// Customers of a list that names none.
const LATEST_MAX: usize = 100;

/// `POST /tmf-api/customerManagement/v4/customer`. Without an `id`, the party's id is the customer's. A known customer is replaced.
///
/// # Errors
/// 400 `bad_request`, `bad_customer_id`, those of the request and the call, and a refusal of the customer's.
pub async fn create(
    request: HttpRequest,
    core: web::Data<Core>,
    body: Body<Map<String, Json>>,
) -> ApiResult<Json> {
    let mut body = body.read(&core).await?;
    if body.get("name").and_then(Json::as_str).is_none_or(str::is_empty) {
        return Err(Problem::bad_request("bad_request", "name is missing: a text"));
    }
    let Some(party) = ids::party(body.get("engagedParty"), "engagedParty")? else {
        return Err(Problem::bad_request(
            "bad_request",
            "engagedParty.id is missing: it identifies the customer",
        ));
    };
    let customer = ids::party(Some(&Json::Object(body.clone())), KIND)?.unwrap_or(party);
    check_size(&body)?;
    let party = Party::of(&core, &customer).await?;
    let known = CUSTOMERS.first(&core, &party.ids, NAME).await?;
    note_characteristics(&core, &customer, &body).await?;
    body.insert("id".into(), json!(customer.as_str()));
    body.insert("href".into(), json!(ids::href(&request, COLLECTION, customer.as_str())));
    body.entry("@type").or_insert_with(|| json!("Customer"));
    let body = Json::Object(body);
    keep(&core, &party, body.clone(), known.as_ref()).await?;
    let news = ResourceNews {
        collection: COLLECTION,
        customers: &[party.holder()],
        before: None,
        after: Some(&body),
    };
    news.notify_as(&core, if known.is_some() { "AttributeValueChange" } else { "Create" }).await;
    Ok(answers::created(&body))
}

/// `GET /tmf-api/customerManagement/v4/customer/{id}`
pub async fn show(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    query: ResourceQuery,
    IdPath(id): IdPath,
) -> ApiResult<Json> {
    answers::single_or_not_found(find(&request, &core, &caller, &id).await?.as_ref(), &query, (KIND, &id))
}

/// `GET /tmf-api/customerManagement/v4/customer`: those that a query names, or those that were changed last from here.
pub async fn list(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    mut query: ResourceQuery,
) -> ApiResult<[Json]> {
    let mut named = query.wanted("id").to_vec();
    if named.is_empty() {
        let mut stored = Vec::new();
        match query.take_parties(&["engagedParty.id"])? {
            Some(parties) => {
                for party in &parties {
                    stored.extend(CUSTOMERS.find(&core, party.as_str(), NAME).await?);
                    named.push(party.as_str().to_owned());
                }
            }
            None => stored = CUSTOMERS.latest(&core, LATEST_MAX).await?,
        }
        named.extend(stored.iter().filter_map(|one| one.body["id"].as_str()).map(str::to_owned));
    }
    let mut customers = Vec::new();
    for id in named {
        customers.extend(find(&request, &core, &caller, &id).await?);
    }
    Ok(answers::list(&request, &query, customers))
}

/// `PATCH /tmf-api/customerManagement/v4/customer/{id}`. Tags that are not named stay as they are; null unsets one.
///
/// # Errors
/// 404 `unknown_resource`, those of the request and the call, and a refusal of the customer's.
pub async fn update(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    IdPath(id): IdPath,
    body: Body<Map<String, Json>>,
) -> ApiResult<Json> {
    let patch = body.read(&core).await?;
    let (party, known) = load(&core, &id).await?.ok_or_else(|| answers::not_found(KIND, &id))?;
    let kept = known.as_ref().map_or_else(|| of_nothing(&request, &id), |known| known.body.clone());
    let after = merged(kept.clone(), &patch);
    check_size(&after)?;
    note_characteristics(&core, &party.view.customer, &patch).await?;
    keep(&core, &party, after.clone(), known.as_ref()).await?;
    ResourceNews {
        collection: COLLECTION,
        customers: &[party.holder()],
        before: Some(&kept),
        after: Some(&after),
    }
    .notify(&core)
    .await;
    match caller.has_right(Right::SeeCustomer) {
        true => {
            let current = find(&request, &core, &caller, &id).await?.unwrap_or(after);
            Ok(answers::changed(&current, &patch, true))
        }
        false => Ok(answers::changed(&after, &patch, false)),
    }
}

/// `DELETE /tmf-api/customerManagement/v4/customer/{id}`: erases the customer, for good.
pub async fn remove(request: HttpRequest, core: web::Data<Core>, IdPath(id): IdPath) -> Result<(), Problem> {
    let (Some(customer), Some(_)) = (CustomerId::new(&id), load(&core, &id).await?) else {
        return Err(answers::not_found(KIND, &id));
    };
    erase_customer(&core, &customer).await?;
    let gone = of_nothing(&request, &id);
    ResourceNews { collection: COLLECTION, customers: &[], before: Some(&gone), after: None }
        .notify(&core)
        .await;
    Ok(())
}

/// The entry of the index by party, for a customer whose id is not its party's.
pub fn index_of(customer: &Json) -> Option<String> {
    let party = ids::party(customer.get("engagedParty"), "engagedParty").ok()??;
    (customer["id"] != party.as_str()).then(|| digest(party.as_str()))
}

/// Sets the tags that the playbook has.
async fn note_characteristics(
    core: &Core,
    customer: &CustomerId,
    body: &Map<String, Json>,
) -> Result<(), Problem> {
    let characteristics = match body.get(TAGS) {
        None | Some(Json::Null) => return Ok(()),
        Some(Json::Array(characteristics)) => characteristics,
        Some(_) => return Err(Problem::bad_request("bad_request", format!("{TAGS} must be a list"))),
    };
    let playbook = core.node.require_playbook()?.playbook;
    let mut patch = TagPatch { source: SOURCE.to_owned(), as_of: None, set: Vec::new(), unset: Vec::new() };
    for (place, one) in characteristics.iter().enumerate() {
        let Some(name) = one["name"].as_str() else {
            return Err(Problem::bad_request("bad_request", format!("{TAGS}[{place}].name is missing")));
        };
        let Some(tag) = playbook.tag(name).map(|tag| tag.id.to_string()) else { continue };
        if patch.unset.contains(&tag) || patch.set.iter().any(|(known, _)| *known == tag) {
            let detail = format!("{TAGS}[{place}]: {tag} is named twice; keep one");
            return Err(Problem::bad_request("bad_request", detail));
        }
        match strict::read::<EventData>(one["value"].to_string().as_bytes())?.0 {
            Value::Null => patch.unset.push(tag),
            value => patch.set.push((tag, value)),
        }
    }
    if !patch.set.is_empty() || !patch.unset.is_empty() {
        patch_customer_tags(core, customer, patch).await?;
    }
    Ok(())
}

/// Tags are the customer's own, so they are not kept a second time.
async fn keep(core: &Core, party: &Party, mut body: Json, known: Option<&Resource>) -> Result<(), Problem> {
    let playbook = core.node.require_playbook()?.playbook;
    if let Some(characteristics) = body.get_mut(TAGS).and_then(Json::as_array_mut) {
        characteristics.retain(|one| one["name"].as_str().is_none_or(|name| playbook.tag(name).is_none()));
    }
    let (holder, index) =
        (known.map_or_else(|| party.holder(), |known| known.holder.clone()), index_of(&body));
    CUSTOMERS
        .put(core, Resource { index, ..Resource::new(holder, NAME, (core.clock)().ms(), body) }, known)
        .await
}

/// A customer and its stored resource; `None`: nothing is known of it.
async fn load(core: &Core, id: &str) -> Result<Option<(Party, Option<Resource>)>, Problem> {
    let Some(customer) = CustomerId::new(id) else { return Ok(None) };
    let party = Party::of(core, &customer).await?;
    let known = CUSTOMERS.first(core, &party.ids, NAME).await?;
    Ok((known.is_some() || party.revision > 0).then_some((party, known)))
}

/// A customer of whom only tags are known.
fn of_nothing(request: &HttpRequest, id: &str) -> Json {
    json!({
        "id": id,
        "href": ids::href(request, COLLECTION, id),
        "name": id,
        "engagedParty": {"id": id, "@referredType": "Individual"},
        "@type": "Customer",
    })
}

async fn find(
    request: &HttpRequest,
    core: &Core,
    caller: &Caller,
    id: &str,
) -> Result<Option<Json>, Problem> {
    let Some((party, known)) = load(core, id).await? else { return Ok(None) };
    let mask = TagMask::new(caller.clone(), core.node.playbook().map(|active| active.playbook));
    let answer = mask.apply(CustomerAnswer::from_view(&party.view, party.revision));
    let mut resource = known.map_or_else(|| of_nothing(request, id), |known| known.body);
    (resource["id"], resource["href"]) = (json!(id), json!(ids::href(request, COLLECTION, id)));
    let others: Vec<Json> = resource[TAGS].as_array().cloned().unwrap_or_default();
    let tags = answer.tags.iter().filter(|(_, tag)| tag.hidden != Some(true));
    let tags =
        tags.map(|(name, tag)| json!({"name": name, "valueType": kind_of(&tag.value), "value": tag.value}));
    resource[TAGS] = tags.chain(others).collect();
    Ok(Some(resource))
}

fn kind_of(value: &Json) -> &'static str {
    match value {
        Json::Number(_) => "number",
        Json::Bool(_) => "boolean",
        Json::Array(_) => "array",
        Json::Object(_) => "object",
        Json::String(_) | Json::Null => "string",
    }
}
