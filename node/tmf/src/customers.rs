//! TMF629 `customer`: a customer's tags, as characteristics.
//!
//! The resource id is the customer id. Name and party are stored as sent. Characteristics that the playbook declares as tags go to the
//! customer's state, and the others have no effect. Accounts and credit are not supported.

use super::ids::IdPath;
use super::notifications::ResourceChange;
use super::party::Party;
use super::query::ResourceQuery;
use super::resource_store::{CUSTOMERS, Resource, check_size};
use super::{ids, responses};
use actix_web::{HttpRequest, web};
use engine::profile::tags::TagPatch;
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
/// The resource name is fixed, since each customer has only one.
pub const NAME: &str = KIND;
const TAGS: &str = "characteristic";
/// The source recorded with the tags.
const SOURCE: &str = "tmf629";
/// The maximum length of a list that is not filtered by customer.
const LATEST_MAX: usize = 100;

/// `POST /tmf-api/customerManagement/v4/customer`. Without an `id`, the party's id is the customer's. A known customer is replaced.
///
/// # Errors
/// 400 `bad_request` or `bad_customer_id`, or an error from updating the customer.
pub async fn create(
    request: HttpRequest,
    core: web::Data<Core>,
    body: Body<Map<String, Json>>,
) -> ApiResult<Json> {
    let mut body = body.read(&core).await?;
    if body.get("name").and_then(Json::as_str).is_none_or(str::is_empty) {
        return Err(Problem::bad_request("bad_request", "name is missing: a text"));
    }
    let Some(party) = ids::parse_party(body.get("engagedParty"), "engagedParty")? else {
        return Err(Problem::bad_request(
            "bad_request",
            "engagedParty.id is missing: it identifies the customer",
        ));
    };
    let customer = ids::parse_party(Some(&Json::Object(body.clone())), KIND)?.unwrap_or(party);
    check_size(&body)?;
    let party = Party::resolve(&core, &customer).await?;
    let existing = CUSTOMERS.first(&core, &party.ids, NAME).await?;
    apply_characteristics(&core, &customer, &body).await?;
    body.insert("id".into(), json!(customer.as_str()));
    body.insert("href".into(), json!(ids::href(&request, COLLECTION, customer.as_str())));
    body.entry("@type").or_insert_with(|| json!("Customer"));
    let body = Json::Object(body);
    store_resource(&core, &party, body.clone(), existing.as_ref()).await?;
    let change = ResourceChange {
        collection: COLLECTION,
        customers: &[party.holder()],
        before: None,
        after: Some(&body),
    };
    change.notify_as(&core, if existing.is_some() { "AttributeValueChange" } else { "Create" }).await;
    Ok(responses::created(&body))
}

/// `GET /tmf-api/customerManagement/v4/customer/{id}`
pub async fn show(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    query: ResourceQuery,
    IdPath(id): IdPath,
) -> ApiResult<Json> {
    responses::single_or_not_found(find(&request, &core, &caller, &id).await?.as_ref(), &query, (KIND, &id))
}

/// `GET /tmf-api/customerManagement/v4/customer`: the requested customers, or those most recently changed through this API.
pub async fn list(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    mut query: ResourceQuery,
) -> ApiResult<[Json]> {
    let mut customer_ids = query.filter_values("id").to_vec();
    if customer_ids.is_empty() {
        let mut stored = Vec::new();
        match query.take_parties(&["engagedParty.id"])? {
            Some(parties) => {
                for party in &parties {
                    stored.extend(CUSTOMERS.find(&core, party.as_str(), NAME).await?);
                    customer_ids.push(party.as_str().to_owned());
                }
            }
            None => stored = CUSTOMERS.latest(&core, LATEST_MAX).await?,
        }
        customer_ids
            .extend(stored.iter().filter_map(|resource| resource.body["id"].as_str()).map(str::to_owned));
    }
    let mut customers = Vec::new();
    for id in customer_ids {
        customers.extend(find(&request, &core, &caller, &id).await?);
    }
    Ok(responses::list(&request, &query, customers))
}

/// `PATCH /tmf-api/customerManagement/v4/customer/{id}`. Omitted tags are unchanged, and null unsets a tag.
///
/// # Errors
/// 404 `unknown_resource`, or an error from updating the customer.
pub async fn update(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    IdPath(id): IdPath,
    body: Body<Map<String, Json>>,
) -> ApiResult<Json> {
    let patch = body.read(&core).await?;
    let (party, existing) = load(&core, &id).await?.ok_or_else(|| responses::not_found(KIND, &id))?;
    let before =
        existing.as_ref().map_or_else(|| default_resource(&request, &id), |existing| existing.body.clone());
    let after = merged(before.clone(), &patch);
    check_size(&after)?;
    apply_characteristics(&core, &party.view.customer, &patch).await?;
    store_resource(&core, &party, after.clone(), existing.as_ref()).await?;
    ResourceChange {
        collection: COLLECTION,
        customers: &[party.holder()],
        before: Some(&before),
        after: Some(&after),
    }
    .notify(&core)
    .await;
    if caller.has_right(Right::SeeCustomer) {
        let current = find(&request, &core, &caller, &id).await?.unwrap_or(after);
        Ok(responses::changed(&current, &patch, true))
    } else {
        Ok(responses::changed(&after, &patch, false))
    }
}

/// `DELETE /tmf-api/customerManagement/v4/customer/{id}`: erases the customer permanently.
pub async fn remove(request: HttpRequest, core: web::Data<Core>, IdPath(id): IdPath) -> Result<(), Problem> {
    let (Some(customer), Some(_)) = (CustomerId::new(&id), load(&core, &id).await?) else {
        return Err(responses::not_found(KIND, &id));
    };
    erase_customer(&core, &customer).await?;
    let deleted = default_resource(&request, &id);
    ResourceChange { collection: COLLECTION, customers: &[], before: Some(&deleted), after: None }
        .notify(&core)
        .await;
    Ok(())
}

/// Returns the key in the party index, if the customer's id differs from its party's.
pub fn party_index_key(customer: &Json) -> Option<String> {
    let party = ids::parse_party(customer.get("engagedParty"), "engagedParty").ok()??;
    (customer["id"] != party.as_str()).then(|| digest(party.as_str()))
}

/// Sets or unsets the characteristics that the playbook declares as tags.
async fn apply_characteristics(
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
    for (index, characteristic) in characteristics.iter().enumerate() {
        let Some(name) = characteristic["name"].as_str() else {
            return Err(Problem::bad_request("bad_request", format!("{TAGS}[{index}].name is missing")));
        };
        let Some(tag) = playbook.tag(name).map(|tag| tag.id.to_string()) else { continue };
        if patch.unset.contains(&tag) || patch.set.iter().any(|(existing, _)| *existing == tag) {
            let detail = format!("{TAGS}[{index}]: {tag} is named twice; keep one");
            return Err(Problem::bad_request("bad_request", detail));
        }
        match strict::read::<EventData>(characteristic["value"].to_string().as_bytes())?.0 {
            Value::Null => patch.unset.push(tag),
            value => patch.set.push((tag, value)),
        }
    }
    if !patch.set.is_empty() || !patch.unset.is_empty() {
        patch_customer_tags(core, customer, patch).await?;
    }
    Ok(())
}

/// Stores the resource without its tags, which are already in the customer's state.
async fn store_resource(
    core: &Core,
    party: &Party,
    mut body: Json,
    existing: Option<&Resource>,
) -> Result<(), Problem> {
    let playbook = core.node.require_playbook()?.playbook;
    if let Some(characteristics) = body.get_mut(TAGS).and_then(Json::as_array_mut) {
        characteristics.retain(|characteristic| {
            characteristic["name"].as_str().is_none_or(|name| playbook.tag(name).is_none())
        });
    }
    let holder = existing.map_or_else(|| party.holder(), |existing| existing.holder.clone());
    let index = party_index_key(&body);
    CUSTOMERS
        .put(core, Resource { index, ..Resource::new(holder, NAME, (core.clock)().ms(), body) }, existing)
        .await
}

/// Loads a customer and its stored resource. Returns `None` for an unknown customer.
async fn load(core: &Core, id: &str) -> Result<Option<(Party, Option<Resource>)>, Problem> {
    let Some(customer) = CustomerId::new(id) else { return Ok(None) };
    let party = Party::resolve(core, &customer).await?;
    let existing = CUSTOMERS.first(core, &party.ids, NAME).await?;
    Ok((existing.is_some() || party.revision > 0).then_some((party, existing)))
}

/// Builds a minimal resource for a customer who has no stored one.
fn default_resource(request: &HttpRequest, id: &str) -> Json {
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
    let Some((party, existing)) = load(core, id).await? else { return Ok(None) };
    let mask = TagMask::new(caller.clone(), core.node.playbook().map(|active| active.playbook));
    let masked = mask.apply(CustomerAnswer::from_view(&party.view, party.revision));
    let mut resource = existing.map_or_else(|| default_resource(request, id), |existing| existing.body);
    (resource["id"], resource["href"]) = (json!(id), json!(ids::href(request, COLLECTION, id)));
    let stored_characteristics: Vec<Json> = resource[TAGS].as_array().cloned().unwrap_or_default();
    let tags = masked.tags.iter().filter(|(_, tag)| tag.hidden != Some(true));
    let tags = tags
        .map(|(name, tag)| json!({"name": name, "valueType": value_type(&tag.value), "value": tag.value}));
    resource[TAGS] = tags.chain(stored_characteristics).collect();
    Ok(Some(resource))
}

fn value_type(value: &Json) -> &'static str {
    match value {
        Json::Number(_) => "number",
        Json::Bool(_) => "boolean",
        Json::Array(_) => "array",
        Json::Object(_) => "object",
        Json::String(_) | Json::Null => "string",
    }
}
