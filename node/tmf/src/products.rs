//! TMF637 `product`: what customers own.
//!
//! An inventory reports products by requests, or by events to the listeners. The resource stays as the inventory sent it, and each change
//! reaches its customers as [events of the playbook](super::ownership). Leaves out orders.

use super::ids::IdPath;
use super::notifications::ResourceChange;
use super::ownership::{self, NO_OFFERING, customer_of, has_ended, offering_of};
use super::party::Party;
use super::query::ResourceQuery;
use super::resource_store::{LATEST_MAX, OF_HOLDER_MAX, PRODUCTS, Resource, check_size, is_customer, nobody};
use super::{ids, offerings, responses};
use actix_web::{HttpRequest, web};
use engine::command::tags::check_timestamp;
use node_api::merge_patch::merged;
use node_web::Core;
use node_web::access::caller::Caller;
use node_web::access::rights::Right;
use node_web::error::Problem;
use node_web::personal_rows::{RowWrites, digest};
use node_web::reply::ApiResult;
use node_web::request::Body;
use playbook::Timestamp;
use playbook::base::customer_id::CustomerId;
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
/// Products of one event of a listener.
const BATCH_MAX: usize = 500;

/// Events of one product that are recognised when they come again. Older ones are recognised by their time.
const EVENTS_MAX: usize = 8;
/// Products of a customer among which one without an id is looked for, when its digest does not find it.
const IDENTIFIED_MAX: usize = 200;
/// How long a deleted product is remembered, so that a late event does not bring it back.
const DELETED_MS: i64 = 30 * 86_400_000;
/// What may differ between two POSTs of one product that has no id.
const LIFECYCLE: [&str; 4] = ["status", "terminationDate", "id", "href"];

/// What an inventory says of a product.
#[derive(Default)]
struct ProductNews {
    /// The listener's event; `None`: a request.
    event_id: Option<String>,
    at: Option<Timestamp>,
    /// The whole product.
    product: Json,
    known: Option<Resource>,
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
    let known = match product.get("id").and_then(Json::as_str) {
        Some(id) => stored(&core, id).await?,
        None => None,
    };
    let news = ProductNews { product: product.into(), known, ..ProductNews::default() };
    let product = note(&request, &core, news).await?;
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
    let known = find(&request, &core, &id).await?.filter(Resource::exists);
    let product = merged(known.as_ref().ok_or_else(|| responses::not_found(KIND, &id))?.body.clone(), &patch);
    let product = note(&request, &core, ProductNews { product, known, ..ProductNews::default() }).await?;
    Ok(responses::changed(&product, &patch, caller.has_right(Right::SeeCustomer)))
}

/// `DELETE /tmf-api/productInventory/v4/product/{id}`: the customer has it no longer.
pub async fn remove(request: HttpRequest, core: web::Data<Core>, IdPath(id): IdPath) -> Result<(), Problem> {
    let known = find(&request, &core, &id).await?.filter(Resource::exists);
    let product = known.as_ref().ok_or_else(|| responses::not_found(KIND, &id))?.body.clone();
    note(&request, &core, ProductNews { product, known, is_deletion: true, ..ProductNews::default() })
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
    let known = find(&request, &core, &id).await?.filter(Resource::exists);
    responses::single_or_not_found(known.as_ref().map(|known| &known.body), &query, (KIND, &id))
}

/// `GET /tmf-api/productInventory/v4/product`: a customer's products, or the most recently reported ones.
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
    } else if let Some(parties) = query.take_parties(&["relatedParty.id"])? {
        for customer in &parties {
            found.extend(of_customer(&request, &core, &Party::resolve(&core, customer).await?).await?);
        }
    } else {
        found = PRODUCTS.latest(&core, LATEST_MAX).await?;
    }
    let products = found.into_iter().filter(Resource::exists).map(|one| one.body).collect();
    Ok(responses::list(&request, &query, products))
}

/// `POST /tmf-api/productInventory/v4/listener/{event}`: the same again, or late, changes nothing more.
///
/// # Errors
/// 404 `unknown_resource` for another event, and those of [`create`].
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
    let received = body.read(&core).await?;
    let (event_id, at) = responses::parse_event(&received)?;
    let products = match received.get("event").and_then(|event| event.get("product")) {
        Some(Json::Array(several)) if several.len() <= BATCH_MAX => several.clone(),
        Some(one @ Json::Object(_)) => vec![one.clone()],
        _ => {
            let detail = format!("event.product is missing: a product, or a list of at most {BATCH_MAX}");
            return Err(Problem::bad_request("bad_request", detail));
        }
    };
    for (place, product) in products.into_iter().enumerate() {
        let Json::Object(reported) = product else {
            return Err(Problem::bad_request(
                "bad_request",
                format!("event.product[{place}] is not a product"),
            ));
        };
        let known = match reported.get("id").and_then(Json::as_str) {
            Some(id) => find(&request, &core, id).await?,
            None => None,
        };
        let before = known.as_ref().filter(|known| known.exists());
        let mut product = merged(before.map_or_else(|| json!({}), |before| before.body.clone()), &reported);
        if let Some(id) = reported.get("id") {
            product["id"] = id.clone();
        }
        let news =
            ProductNews { event_id: Some(format!("{event_id}-{place}")), at, product, known, is_deletion };
        note(&request, &core, news).await?;
    }
    Ok(responses::acknowledge(&event_id))
}

/// Applies what is said of a product, unless it is a repeat or late. Returns the product.
async fn note(request: &HttpRequest, core: &Core, news: ProductNews) -> Result<Json, Problem> {
    let ProductNews { event_id, mut at, mut product, mut known, is_deletion } = news;
    let now = (core.clock)();
    if is_deletion {
        product["status"] = json!("terminated");
    }
    if !product["status"].as_str().is_some_and(|status| STATES.contains(&status.trim())) {
        return Err(Problem::bad_request(
            "bad_request",
            format!("status must be one of {}", STATES.join(", ")),
        ));
    }
    check_size(&product)?;
    check_timestamp("eventTime", at.unwrap_or(now).max(now), now)?;
    let owner = owner_of(core, &product, known.as_ref()).await?;
    let mut fingerprint = known.as_ref().and_then(|known| known.fingerprint.clone());
    let id = match (&known, product["id"].as_str(), &owner) {
        (Some(known), ..) => known.name.clone(),
        (None, Some(id), _) => id.to_owned(),
        (None, None, Some(owner)) => {
            let (id, digest);
            (id, digest, known) = identify(core, owner, &product).await?;
            fingerprint = Some(digest);
            id
        }
        (None, None, None) => ids::generate("p")?,
    };
    let mut events = known.as_ref().map(|known| known.events.clone()).unwrap_or_default();
    let event = event_id.as_deref().map(|id| digest(id)[..16].to_owned());
    if event.as_ref().is_some_and(|event| events.contains(event)) {
        return Ok(product);
    }
    events.extend(event);
    events.drain(..events.len().saturating_sub(EVENTS_MAX));
    if let Some(newer) = known.as_ref().filter(|known| at.is_some_and(|at| at.ms() < known.at_ms)) {
        if !newer.is_partial || !newer.exists() || is_deletion {
            return Ok(product);
        }
        // A change of status has overtaken the event that says whose product it is.
        (product["status"], at) = (newer.body["status"].clone(), Some(Timestamp::from_ms(newer.at_ms)));
    }
    if let Some(known) =
        known.as_ref().filter(|known| owner.as_ref().is_none_or(|owner| !owner.ids.contains(&known.holder)))
        && ["none", known.holder.as_str()].iter().any(|id| product["billingAccount"] == json!({"id": id}))
    {
        // The account was filled in for the previous owner.
        product["billingAccount"] = Json::Null;
    }
    fill_in(request, &mut product, &id, owner.as_ref());
    let holder = match (&owner, &known) {
        (Some(owner), Some(known)) if owner.ids.contains(&known.holder) => known.holder.clone(),
        (Some(owner), _) => owner.holder(),
        (None, _) => nobody(&id),
    };
    let at_ms = at.unwrap_or(now).ms().max(known.as_ref().map_or(i64::MIN, |known| known.at_ms));
    let is_partial =
        event_id.is_some() && owner.is_none() && known.as_ref().is_none_or(|known| known.is_partial);
    let body = if is_deletion { Json::Null } else { product.clone() };
    let index = Some(digest(&id));
    let after =
        Resource { index, fingerprint, events, is_partial, ..Resource::new(holder, &id, at_ms, body) };
    let mut writes = RowWrites::new(core, known.as_ref().map_or(0, |known| known.version));
    writes.expires_at_ms = is_deletion.then_some(now.ms() + DELETED_MS);
    let event_id = event_id.map_or_else(|| ids::generate("e"), Ok)?;
    Box::pin(ownership::apply_change(
        core,
        writes,
        (known.as_ref(), &after),
        (owner.as_ref(), &product),
        &event_id,
    ))
    .await?;
    let before = known.as_ref().filter(|known| known.exists()).map(|known| &known.body);
    let (before, reported) = if is_deletion { (Some(&product), None) } else { (before, Some(&product)) };
    ResourceChange { collection: COLLECTION, customers: &[after.holder], before, after: reported }
        .notify(core)
        .await;
    Ok(product)
}

/// Whose a product is. While it names the same party as before, it stays with its holder.
async fn owner_of(core: &Core, product: &Json, known: Option<&Resource>) -> Result<Option<Party>, Problem> {
    let Some(named) = customer_of(product)? else { return Ok(None) };
    let is_same =
        |known: &&Resource| customer_of(&known.body).is_ok_and(|before| before.as_ref() == Some(&named));
    let holder = known.filter(is_same).map(|known| &known.holder).filter(|holder| is_customer(holder));
    Party::resolve(core, holder.unwrap_or(&named)).await.map(Some)
}

/// The id of a product that came without one, its fingerprint, and what is stored of it.
async fn identify(
    core: &Core,
    owner: &Party,
    product: &Json,
) -> Result<(String, String, Option<Resource>), Problem> {
    let is_compared = |name: &str| !LIFECYCLE.contains(&name) && name != "relatedParty";
    let said = || product.as_object().into_iter().flatten().filter(|(name, _)| is_compared(name));
    let fingerprint = ids::fingerprint(said());
    let offering = offering_of(product).unwrap_or(KIND);
    let mut id = own_id(&owner.holder(), &format!("{offering}-{}", &fingerprint[..16]));
    let mut known = stored(core, &id).await?;
    if known.as_ref().is_some_and(|known| known.exists() && !owner.ids.contains(&known.holder)) {
        // The first product of this description has gone to somebody else.
        (id, known) = (own_id(&owner.holder(), &ids::generate(offering)?), None);
    }
    if known.is_none() {
        // It may be stored under another of the customer's ids, or by an earlier release. And an ending may say less than the start did.
        let released_id = customer_of(product)?.map(|named| own_id(&named, offering));
        let is_meant = |one: &Resource| {
            let may_say_less = match one.fingerprint {
                Some(_) => has_ended(product) && !has_ended(&one.body),
                None => released_id.as_ref() == Some(&one.name),
            };
            one.fingerprint.as_ref() == Some(&fingerprint)
                || may_say_less && said().all(|(name, value)| one.body[name] == *value)
        };
        known = PRODUCTS.of_holders(core, &owner.ids, IDENTIFIED_MAX).await?.into_iter().find(is_meant);
    }
    let (id, stored) =
        known.as_ref().map_or((id, None), |known| (known.name.clone(), known.fingerprint.clone()));
    Ok((id, stored.unwrap_or(fingerprint), known))
}

/// Adds the attributes that every product has.
fn fill_in(request: &HttpRequest, product: &mut Json, id: &str, owner: Option<&Party>) {
    product["href"] = json!(ids::href(request, COLLECTION, id));
    product["id"] = json!(id);
    let account = owner.map_or("none", |owner| owner.ids[0].as_str());
    for (name, made) in [
        ("billingAccount", json!({"id": account})),
        ("productCharacteristic", json!([])),
        ("productPrice", json!([])),
        ("relatedParty", json!([])),
        ("productOffering", json!({"id": NO_OFFERING})),
        ("@type", json!("Product")),
    ] {
        if product[name].is_null() {
            product[name] = made;
        }
    }
}

/// The last point parts customer and product, so a product has none.
fn own_id(customer: &CustomerId, product: &str) -> String {
    ids::resource_id(customer, &product.replace('.', "~"))
}

async fn stored(core: &Core, id: &str) -> Result<Option<Resource>, Problem> {
    Ok(PRODUCTS.find(core, id, id).await?.into_iter().next())
}

/// A product, which may have been deleted. `CUSTOMER.OFFERING` also stands for a product of that offering that came without an id.
async fn find(request: &HttpRequest, core: &Core, id: &str) -> Result<Option<Resource>, Problem> {
    let known = stored(core, id).await?;
    let Some((customer, _)) =
        ids::split_resource_id(id).filter(|_| !known.as_ref().is_some_and(Resource::exists))
    else {
        return Ok(known);
    };
    let is_meant = |one: &Resource| {
        (one.version == 0 || one.fingerprint.is_some())
            && !has_ended(&one.body)
            && offering_of(&one.body).is_some_and(|offering| own_id(&customer, offering) == id)
    };
    let products = of_customer(request, core, &Party::resolve(core, &customer).await?).await?;
    Ok(products.into_iter().find(is_meant).or(known))
}

/// What the inventory has reported of a customer, and what else the customer owns.
async fn of_customer(request: &HttpRequest, core: &Core, party: &Party) -> Result<Vec<Resource>, Problem> {
    let (customer, view) = (&party.holder(), &party.view);
    let mut products = PRODUCTS.of_holders(core, &party.ids, OF_HOLDER_MAX).await?;
    let active = core.node.playbook();
    let currency = active.as_ref().map_or("EUR", |active| &*active.playbook.tenant.currency);
    for name in &view.products {
        if products.iter().any(|known| offering_of(&known.body) == Some(&**name) && !has_ended(&known.body)) {
            continue;
        }
        let offer = active.as_ref().and_then(|active| active.playbook.offer(name));
        let price =
            offer.and_then(|offer| offer.price).map(|price| offerings::product_price(price, currency));
        let id = own_id(customer, name);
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
        products.retain(|known| known.name != id);
        products.push(Resource::new(customer.clone(), &id, i64::MIN, body));
    }
    Ok(products)
}
