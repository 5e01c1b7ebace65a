//! TMF637 `product`: the products that customers own.
//!
//! An inventory reports products through requests or listener events. The resource is stored as sent, and each change is applied to its
//! customers as [playbook events](super::ownership). Orders are not supported.

use super::ids::IdPath;
use super::notifications::ResourceChange;
use super::ownership::{self, NO_OFFERING, customer_of, has_ended, offering_of, product_id};
use super::party::Party;
use super::query::ResourceQuery;
use super::resource_store::{
    LATEST_MAX, PRODUCTS, RESOURCES_PER_HOLDER_MAX, Resource, check_size, is_customer, synthetic_partition_id,
};
use super::{ids, offerings, responses};
use actix_web::{HttpRequest, web};
use engine::inputs::event::check_timestamp;
use node_api::merge_patch::merged;
use node_web::Core;
use node_web::access::caller::Caller;
use node_web::access::rights::Right;
use node_web::error::Problem;
use node_web::personal_rows::{RowWrites, digest};
use node_web::reply::ApiResult;
use node_web::request::Body;
use playbook::Timestamp;
use serde_json::{Map, Value as Json, json};

const COLLECTION: &str = "productInventory/v4/product";
const KIND: &str = "product";
const STATES: [&str; 8] = [
    "created",
    "pendingActive",
    "cancelled",
    "active",
    "pendingTerminate",
    "terminated",
    "suspended",
    "aborted",
];
/// The maximum number of products per listener event.
const BATCH_MAX: usize = 500;

/// The number of event ids kept per product for deduplication. Older duplicates are detected by their time.
const EVENTS_MAX: usize = 8;
/// The number of a customer's products that are searched for one without an id, if the fingerprint lookup fails.
const MATCH_CANDIDATES_MAX: usize = 200;
/// How long a deleted product is remembered, so that a late event does not bring it back.
const TOMBSTONE_TTL_MS: i64 = 30 * 86_400_000;
/// Attributes that may differ between two POSTs of the same product without an id.
const LIFECYCLE_ATTRIBUTES: [&str; 4] = ["status", "terminationDate", "id", "href"];

/// A product change reported by an inventory.
#[derive(Default)]
struct ProductUpdate {
    /// The listener event's id, or `None` for a direct request.
    event_id: Option<String>,
    at: Option<Timestamp>,
    /// The whole product.
    product: Json,
    existing: Option<Resource>,
    is_deletion: bool,
}

/// `POST /tmf-api/productInventory/v4/product`
///
/// # Errors
/// 400 `bad_request`, 422 `unknown_event_type` if the playbook declares no product events, and request and call errors.
pub async fn create(
    request: HttpRequest,
    core: web::Data<Core>,
    body: Body<Map<String, Json>>,
) -> ApiResult<Json> {
    let product = body.read(&core).await?;
    let existing = match product.get("id").and_then(Json::as_str) {
        Some(id) => load_stored(&core, id).await?,
        None => None,
    };
    let product_update = ProductUpdate { product: product.into(), existing, ..ProductUpdate::default() };
    let product = apply_update(&request, &core, product_update).await?;
    Ok(responses::created(&product))
}

/// `PATCH /tmf-api/productInventory/v4/product/{id}`
pub async fn update(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    IdPath(id): IdPath,
    body: Body<Map<String, Json>>,
) -> ApiResult<Json> {
    let patch = body.read(&core).await?;
    let existing = find(&request, &core, &id).await?.filter(Resource::exists);
    let product =
        merged(existing.as_ref().ok_or_else(|| responses::not_found(KIND, &id))?.body.clone(), &patch);
    let product =
        apply_update(&request, &core, ProductUpdate { product, existing, ..ProductUpdate::default() })
            .await?;
    Ok(responses::changed(&product, &patch, caller.has_right(Right::SeeCustomer)))
}

/// `DELETE /tmf-api/productInventory/v4/product/{id}`: terminates and deletes the product.
pub async fn remove(request: HttpRequest, core: web::Data<Core>, IdPath(id): IdPath) -> Result<(), Problem> {
    let existing = find(&request, &core, &id).await?.filter(Resource::exists);
    let product = existing.as_ref().ok_or_else(|| responses::not_found(KIND, &id))?.body.clone();
    apply_update(
        &request,
        &core,
        ProductUpdate { product, existing, is_deletion: true, ..ProductUpdate::default() },
    )
    .await?;
    Ok(())
}

/// `GET /tmf-api/productInventory/v4/product/{id}`
pub async fn show(
    request: HttpRequest,
    core: web::Data<Core>,
    query: ResourceQuery,
    IdPath(id): IdPath,
) -> ApiResult<Json> {
    let existing = find(&request, &core, &id).await?.filter(Resource::exists);
    responses::single_or_not_found(existing.as_ref().map(|existing| &existing.body), &query, (KIND, &id))
}

/// `GET /tmf-api/productInventory/v4/product`: a customer's products, or the most recently reported ones.
pub async fn list(
    request: HttpRequest,
    core: web::Data<Core>,
    mut query: ResourceQuery,
) -> ApiResult<[Json]> {
    let mut resources = Vec::new();
    if !query.filter_values("id").is_empty() {
        for id in query.filter_values("id") {
            resources.extend(find(&request, &core, id).await?);
        }
    } else if let Some(parties) = query.take_parties(&["relatedParty.id"])? {
        for customer in &parties {
            resources
                .extend(list_for_customer(&request, &core, &Party::resolve(&core, customer).await?).await?);
        }
    } else {
        resources = PRODUCTS.latest(&core, LATEST_MAX).await?;
    }
    let products = resources.into_iter().filter(Resource::exists).map(|resource| resource.body).collect();
    Ok(responses::list(&request, &query, products))
}

/// `POST /tmf-api/productInventory/v4/listener/{event}`. Duplicate and stale events are ignored.
///
/// # Errors
/// 404 `unknown_resource` for an unknown event type, and the errors of [`create`].
pub async fn listen(
    request: HttpRequest,
    core: web::Data<Core>,
    IdPath(kind): IdPath,
    body: Body<Map<String, Json>>,
) -> ApiResult<Json> {
    let is_deletion = match kind.as_str() {
        "productCreateEvent"
        | "productAttributeValueChangeEvent"
        | "productStateChangeEvent"
        | "productBatchEvent" => false,
        "productDeleteEvent" => true,
        _ => return Err(responses::not_found("listener", &kind)),
    };
    let notification = body.read(&core).await?;
    let (event_id, at) = responses::parse_event(&notification)?;
    let products = match notification.get("event").and_then(|event| event.get("product")) {
        Some(Json::Array(products)) if products.len() <= BATCH_MAX => products.clone(),
        Some(product @ Json::Object(_)) => vec![product.clone()],
        _ => {
            let detail = format!("event.product is missing: a product, or a list of at most {BATCH_MAX}");
            return Err(Problem::bad_request("bad_request", detail));
        }
    };
    for (index, product) in products.into_iter().enumerate() {
        let Json::Object(reported) = product else {
            return Err(Problem::bad_request(
                "bad_request",
                format!("event.product[{index}] is not a product"),
            ));
        };
        let existing = match reported.get("id").and_then(Json::as_str) {
            Some(id) => find(&request, &core, id).await?,
            None => None,
        };
        let before = existing.as_ref().filter(|existing| existing.exists());
        let mut product = merged(before.map_or_else(|| json!({}), |before| before.body.clone()), &reported);
        if let Some(id) = reported.get("id") {
            product["id"] = id.clone();
        }
        let product_update = ProductUpdate {
            event_id: Some(format!("{event_id}-{index}")),
            at,
            product,
            existing,
            is_deletion,
        };
        apply_update(&request, &core, product_update).await?;
    }
    Ok(responses::acknowledge(&event_id))
}

/// Applies an update unless it is a duplicate or stale. Returns the product.
async fn apply_update(
    request: &HttpRequest,
    core: &Core,
    product_update: ProductUpdate,
) -> Result<Json, Problem> {
    let ProductUpdate { event_id, mut at, mut product, mut existing, is_deletion } = product_update;
    let now = (core.clock)();
    if is_deletion {
        product["status"] = json!("terminated");
    }
    if !product["status"].as_str().is_some_and(|status| STATES.contains(&status.trim())) {
        let detail = format!("status must be one of {}", STATES.join(", "));
        return Err(Problem::bad_request("bad_request", detail));
    }
    check_size(&product)?;
    check_timestamp("eventTime", at.unwrap_or(now).max(now), now)?;

    let owner = resolve_owner(core, &product, existing.as_ref()).await?;
    let mut fingerprint = existing.as_ref().and_then(|existing| existing.fingerprint.clone());
    let id = match (&existing, product["id"].as_str(), &owner) {
        (Some(existing), ..) => existing.name.clone(),
        (None, Some(id), _) => id.to_owned(),
        (None, None, Some(owner)) => {
            let (id, digest);
            (id, digest, existing) = identify(core, owner, &product).await?;
            fingerprint = Some(digest);
            id
        }
        (None, None, None) => ids::generate("p")?,
    };

    // The product remembers its latest events, to recognise a duplicate.
    let mut events = existing.as_ref().map(|existing| existing.events.clone()).unwrap_or_default();
    let event = event_id.as_deref().map(|id| digest(id)[..16].to_owned());
    if event.as_ref().is_some_and(|event| events.contains(event)) {
        return Ok(product);
    }
    events.extend(event);
    events.drain(..events.len().saturating_sub(EVENTS_MAX));

    if let Some(newer) = &existing
        && at.is_some_and(|at| at.ms() < newer.at_ms)
    {
        if !newer.is_partial || !newer.exists() || is_deletion {
            return Ok(product);
        }
        // A status change arrived before this older event, which identifies the owner.
        (product["status"], at) = (newer.body["status"].clone(), Some(Timestamp::from_ms(newer.at_ms)));
    }
    if let Some(existing) = &existing
        && owner.as_ref().is_none_or(|owner| !owner.ids.contains(&existing.holder))
        && ["none", existing.holder.as_str()].iter().any(|id| product["billingAccount"] == json!({"id": id}))
    {
        // The account was filled in for the previous owner.
        product["billingAccount"] = Json::Null;
    }

    fill_defaults(request, &mut product, &id, owner.as_ref());
    let holder = match (&owner, &existing) {
        (Some(owner), Some(existing)) if owner.ids.contains(&existing.holder) => existing.holder.clone(),
        (Some(owner), _) => owner.holder(),
        (None, _) => synthetic_partition_id(&id),
    };
    let at_ms = at.unwrap_or(now).ms().max(existing.as_ref().map_or(i64::MIN, |existing| existing.at_ms));
    let is_partial =
        event_id.is_some() && owner.is_none() && existing.as_ref().is_none_or(|existing| existing.is_partial);
    let body = if is_deletion { Json::Null } else { product.clone() };
    let index = Some(digest(&id));
    let after =
        Resource { index, fingerprint, events, is_partial, ..Resource::new(holder, &id, at_ms, body) };

    let mut writes = RowWrites::new(core, existing.as_ref().map_or(0, |existing| existing.version));
    writes.expires_at_ms = is_deletion.then_some(now.ms() + TOMBSTONE_TTL_MS);
    let event_id = event_id.map_or_else(|| ids::generate("e"), Ok)?;
    Box::pin(ownership::apply_change(
        core,
        writes,
        (existing.as_ref(), &after),
        (owner.as_ref(), &product),
        &event_id,
    ))
    .await?;

    let before = existing.as_ref().filter(|existing| existing.exists()).map(|existing| &existing.body);
    let (before, reported) = if is_deletion { (Some(&product), None) } else { (before, Some(&product)) };
    ResourceChange { collection: COLLECTION, customers: &[after.holder], before, after: reported }
        .notify(core)
        .await;
    Ok(product)
}

/// Resolves a product's owner. The holder is unchanged as long as the product refers to the same party.
async fn resolve_owner(
    core: &Core,
    product: &Json,
    existing: Option<&Resource>,
) -> Result<Option<Party>, Problem> {
    let Some(party_id) = customer_of(product)? else { return Ok(None) };
    let is_same = |existing: &&Resource| {
        customer_of(&existing.body).is_ok_and(|before| before.as_ref() == Some(&party_id))
    };
    let holder =
        existing.filter(is_same).map(|existing| &existing.holder).filter(|holder| is_customer(holder));
    Party::resolve(core, holder.unwrap_or(&party_id)).await.map(Some)
}

/// Finds or assigns the id of a product submitted without one. Also returns its fingerprint and stored resource.
async fn identify(
    core: &Core,
    owner: &Party,
    product: &Json,
) -> Result<(String, String, Option<Resource>), Problem> {
    let is_compared = |name: &str| !LIFECYCLE_ATTRIBUTES.contains(&name) && name != "relatedParty";
    let identifying_attributes =
        || product.as_object().into_iter().flatten().filter(|(name, _)| is_compared(name));
    let fingerprint = ids::fingerprint(identifying_attributes());
    let offering = offering_of(product).unwrap_or(KIND);
    let mut id = product_id(&owner.holder(), &format!("{offering}-{}", &fingerprint[..16]));
    let mut existing = load_stored(core, &id).await?;
    if existing.as_ref().is_some_and(|existing| existing.exists() && !owner.ids.contains(&existing.holder)) {
        // The earlier product with this fingerprint has moved to another customer.
        (id, existing) = (product_id(&owner.holder(), &ids::generate(offering)?), None);
    }
    if existing.is_none() {
        // The product may be stored under another of the customer's ids, or by an earlier release. A termination may also have fewer
        // attributes than the original.
        let legacy_id = customer_of(product)?.map(|party_id| product_id(&party_id, offering));
        let is_match = |candidate: &Resource| {
            let allows_partial_match = match candidate.fingerprint {
                Some(_) => has_ended(product) && !has_ended(&candidate.body),
                None => legacy_id.as_ref() == Some(&candidate.name),
            };
            candidate.fingerprint.as_ref() == Some(&fingerprint)
                || allows_partial_match
                    && identifying_attributes().all(|(name, value)| candidate.body[name] == *value)
        };
        existing = PRODUCTS
            .list_for_holders(core, &owner.ids, MATCH_CANDIDATES_MAX)
            .await?
            .into_iter()
            .find(is_match);
    }
    let (id, stored_fingerprint) = existing
        .as_ref()
        .map_or((id, None), |existing| (existing.name.clone(), existing.fingerprint.clone()));
    Ok((id, stored_fingerprint.unwrap_or(fingerprint), existing))
}

/// Adds the attributes that every product has.
fn fill_defaults(request: &HttpRequest, product: &mut Json, id: &str, owner: Option<&Party>) {
    product["href"] = json!(ids::href(request, COLLECTION, id));
    product["id"] = json!(id);
    let account = owner.map_or("none", |owner| owner.ids[0].as_str());
    for (name, default_value) in [
        ("billingAccount", json!({"id": account})),
        ("productCharacteristic", json!([])),
        ("productPrice", json!([])),
        ("relatedParty", json!([])),
        ("productOffering", json!({"id": NO_OFFERING})),
        ("@type", json!("Product")),
    ] {
        if product[name].is_null() {
            product[name] = default_value;
        }
    }
}

async fn load_stored(core: &Core, id: &str) -> Result<Option<Resource>, Problem> {
    Ok(PRODUCTS.find(core, id, id).await?.into_iter().next())
}

/// A product, which may have been deleted. `CUSTOMER.OFFERING` also stands for a product of that offering that came without an id.
async fn find(request: &HttpRequest, core: &Core, id: &str) -> Result<Option<Resource>, Problem> {
    let existing = load_stored(core, id).await?;
    let Some((customer, _)) =
        ids::split_resource_id(id).filter(|_| !existing.as_ref().is_some_and(Resource::exists))
    else {
        return Ok(existing);
    };
    let is_match = |candidate: &Resource| {
        (candidate.version == 0 || candidate.fingerprint.is_some())
            && !has_ended(&candidate.body)
            && offering_of(&candidate.body).is_some_and(|offering| product_id(&customer, offering) == id)
    };
    let products = list_for_customer(request, core, &Party::resolve(core, &customer).await?).await?;
    Ok(products.into_iter().find(is_match).or(existing))
}

/// Lists a customer's reported products, plus a generated one for each other offering that the customer owns.
async fn list_for_customer(
    request: &HttpRequest,
    core: &Core,
    party: &Party,
) -> Result<Vec<Resource>, Problem> {
    let customer = &party.holder();
    let view = &party.view;
    let mut products = PRODUCTS.list_for_holders(core, &party.ids, RESOURCES_PER_HOLDER_MAX).await?;
    let active = core.node.playbook();
    let currency = active.as_ref().map_or("EUR", |active| &*active.playbook.tenant.currency);
    for name in &view.products {
        if products
            .iter()
            .any(|existing| offering_of(&existing.body) == Some(&**name) && !has_ended(&existing.body))
        {
            continue;
        }
        let offer = active.as_ref().and_then(|active| active.playbook.offer(name));
        let price =
            offer.and_then(|offer| offer.price).map(|price| offerings::product_price(price, currency));
        let id = product_id(customer, name);
        let body = json!({
            "id": id,
            "href": ids::href(request, COLLECTION, &id),
            "name": offer.map_or(name, |offer| &offer.title),
            "status": "active",
            "productOffering": {"id": name},
            "billingAccount": {"id": customer.as_str()},
            "relatedParty": [ids::reference(customer)],
            "productCharacteristic": [],
            "productPrice": price.into_iter().collect::<Vec<_>>(),
            "@type": "Product",
        });
        products.retain(|existing| existing.name != id);
        products.push(Resource::new(customer.clone(), &id, i64::MIN, body));
    }
    Ok(products)
}
