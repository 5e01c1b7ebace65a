//! TMF629 `customer`: a customer's tags, as characteristics.
//!
//! The id is the customer's here too. Name and party stay as their client sent them; tags are the customer's own, and what the playbook
//! has no tag for is passed over. Leaves out accounts and credit.

use super::news::ResourceNews;
use super::query::ResourceQuery;
use super::resource_store::{CUSTOMERS, KeptResource};
use super::{answers, ids};
use actix_web::{HttpRequest, HttpResponse, web};
use actors::Value;
use actors::base::customer_id::CustomerId;
use actors::command::tags::TagPatch;
use node_api::customer::CustomerAnswer;
use node_api::event::EventData;
use node_api::merge_patch::merged;
use node_api::strict;
use node_customers::customers::patch_customer_tags;
use node_customers::identity::erase_customer;
use node_web::access::caller::Caller;
use node_web::access::rights::Right;
use node_web::customer::load_view;
use node_web::error::Problem;
use node_web::masks::TagMask;
use node_web::{Core, request};
use serde_json::{Map, Value as Json, json};

const COLLECTION: &str = "customerManagement/v4/customer";
const KIND: &str = "customer";
const TAGS: &str = "characteristic";
/// Written beside the tags.
const SOURCE: &str = "tmf629";
/// Customers of a list that names none.
const LATEST_MAX: usize = 100;

/// `POST /tmf-api/customerManagement/v4/customer`. The party's id becomes the customer's, unless somebody else has it.
///
/// # Errors
/// 400 `bad_request`, `bad_customer_id`, those of the request and the call, and a refusal of the customer's.
pub async fn create(
    request: HttpRequest,
    core: web::Data<Core>,
    payload: web::Payload,
) -> Result<HttpResponse, Problem> {
    let mut body: Map<String, Json> = request::read_object(&request, payload, &core).await?;
    if body.get("name").and_then(Json::as_str).is_none_or(str::is_empty) {
        return Err(Problem::bad("bad_request", "name is missing: a text"));
    }
    let Some(party) = ids::party(body.get("engagedParty"), "engagedParty")? else {
        return Err(Problem::bad("bad_request", "engagedParty.id is missing: whom this customer is"));
    };
    let told = ids::party(Some(&Json::Object(body.clone())), KIND)?.unwrap_or(party);
    let is_same = |kept: &KeptResource| kept.body["name"] == body["name"];
    let (customer, is_known) = match CUSTOMERS.find(&core, told.as_str()).await? {
        Some(other) if !is_same(&other) => (another(&told)?, false),
        kept => (told, kept.is_some()),
    };
    note_characteristics(&core, &customer, &body).await?;
    body.insert("id".into(), json!(customer.as_str()));
    body.insert("href".into(), json!(ids::href(&request, COLLECTION, customer.as_str())));
    body.entry("@type").or_insert_with(|| json!("Customer"));
    let body = Json::Object(body);
    keep(&core, &customer, body.clone()).await?;
    let news =
        ResourceNews { collection: COLLECTION, customers: &[customer], before: None, after: Some(&body) };
    news.tell_as(&core, if is_known { "AttributeValueChange" } else { "Create" }).await;
    Ok(answers::created(&body))
}

/// `GET /tmf-api/customerManagement/v4/customer/{id}`
///
/// # Errors
/// 404 `unknown_resource`, those of the call and the store.
pub async fn show(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
) -> Result<HttpResponse, Problem> {
    let query = ResourceQuery::read(request.query_string())?;
    let id = ids::of_path(&request)?;
    answers::found(find(&request, &core, &caller, &id).await?.as_ref(), &query, (KIND, &id))
}

/// `GET /tmf-api/customerManagement/v4/customer`: those that a query names, or those that were changed last from here.
///
/// # Errors
/// Those of the query, the call and the store.
pub async fn list(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
) -> Result<HttpResponse, Problem> {
    let query = ResourceQuery::read(request.query_string())?;
    let mut named = query.wanted("id").to_vec();
    if named.is_empty() {
        named = CUSTOMERS.all(&core).await?.into_iter().take(LATEST_MAX).map(|kept| kept.id).collect();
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
    payload: web::Payload,
) -> Result<HttpResponse, Problem> {
    let id = ids::of_path(&request)?;
    let patch: Map<String, Json> = request::read_object(&request, payload, &core).await?;
    let (Some(customer), Some(_)) = (CustomerId::new(&id), find(&request, &core, &caller, &id).await?) else {
        return Err(answers::missing(KIND, &id));
    };
    note_characteristics(&core, &customer, &patch).await?;
    let kept = CUSTOMERS.find(&core, &id).await?.map_or_else(|| of_nothing(&request, &id), |kept| kept.body);
    let after = merged(kept.clone(), &patch);
    keep(&core, &customer, after.clone()).await?;
    ResourceNews { collection: COLLECTION, customers: &[customer], before: Some(&kept), after: Some(&after) }
        .tell(&core)
        .await;
    match caller.may(Right::SeeCustomer) {
        true => {
            let told = find(&request, &core, &caller, &id).await?.unwrap_or(after);
            Ok(answers::changed(&told, &patch, true))
        }
        false => Ok(answers::changed(&after, &patch, false)),
    }
}

/// `DELETE /tmf-api/customerManagement/v4/customer/{id}`: erases the customer, for good.
///
/// # Errors
/// 404 `unknown_resource`, those of the call and the store.
pub async fn remove(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
) -> Result<HttpResponse, Problem> {
    let id = ids::of_path(&request)?;
    let (Some(customer), Some(_)) = (CustomerId::new(&id), find(&request, &core, &caller, &id).await?) else {
        return Err(answers::missing(KIND, &id));
    };
    erase_customer(&core, &customer).await?;
    let gone = of_nothing(&request, &id);
    ResourceNews { collection: COLLECTION, customers: &[customer], before: Some(&gone), after: None }
        .tell(&core)
        .await;
    Ok(HttpResponse::NoContent().finish())
}

/// The id of another customer of the same party.
fn another(party: &CustomerId) -> Result<CustomerId, Problem> {
    CustomerId::new(&ids::fresh(party.as_str())?).ok_or_else(|| {
        Problem::bad("bad_customer_id", "engagedParty.id is too long for a second customer of this party")
    })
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
        Some(_) => return Err(Problem::bad("bad_request", format!("{TAGS} must be a list"))),
    };
    let playbook = core.node.require_playbook()?.playbook;
    let mut patch = TagPatch { source: SOURCE.to_owned(), as_of: None, set: Vec::new(), unset: Vec::new() };
    for (place, one) in characteristics.iter().enumerate() {
        let Some(name) = one["name"].as_str() else {
            return Err(Problem::bad("bad_request", format!("{TAGS}[{place}].name is missing")));
        };
        let Some(tag) = playbook.tag(name).map(|tag| tag.id.to_string()) else { continue };
        if patch.unset.contains(&tag) || patch.set.iter().any(|(known, _)| *known == tag) {
            let detail = format!("{TAGS}[{place}]: {tag} is named twice; keep one");
            return Err(Problem::bad("bad_request", detail));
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
async fn keep(core: &Core, customer: &CustomerId, mut body: Json) -> Result<(), Problem> {
    let playbook = core.node.require_playbook()?.playbook;
    if let Some(characteristics) = body.get_mut(TAGS).and_then(Json::as_array_mut) {
        characteristics.retain(|one| one["name"].as_str().is_none_or(|name| playbook.tag(name).is_none()));
    }
    CUSTOMERS.put(core, customer.as_str(), std::slice::from_ref(customer), body).await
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
    let Some(customer) = CustomerId::new(id) else { return Ok(None) };
    let (origin, view) = load_view(core, &customer).await?;
    let kept = CUSTOMERS.find(core, id).await?.map(|kept| kept.body);
    if kept.is_none() && origin.revision() == 0 {
        return Ok(None);
    }
    let mask = TagMask::of(caller.clone(), core.node.playbook().map(|active| active.playbook));
    let answer = mask.apply(CustomerAnswer::of(&view, origin.revision()));
    let mut resource = kept.unwrap_or_else(|| of_nothing(request, id));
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
