//! TMF637 `product`: what customers own.
//!
//! An inventory tells of products by requests, or by events to the listeners. Each is an event of the playbook, [`EVENT`](super::product_event::EVENT), which says what a
//! customer then owns and which tags move. The resource stays as the inventory sent it. Leaves out orders.

use super::news::ResourceNews;
use super::product_event::{customer_of, event, hear};
use super::query::ResourceQuery;
use super::resource_store::{KeptResource, PRODUCTS};
use super::{answers, ids, offerings};
use actix_web::{HttpRequest, HttpResponse, web};
use actors::Timestamp;
use actors::base::customer_id::CustomerId;
use node_api::merge_patch::merged;
use node_web::access::caller::Caller;
use node_web::access::rights::Right;
use node_web::customer::load_view;
use node_web::error::Problem;
use node_web::{Core, request};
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

/// What an inventory says of a product.
struct ProductNews {
    /// The same event again has the same.
    event_id: String,
    at: Option<Timestamp>,
    product: Map<String, Json>,
    is_deletion: bool,
}

/// `POST /tmf-api/productInventory/v4/product`
///
/// # Errors
/// 400 `bad_request`, 422 `unknown_event_type` when the playbook does not hear of products, those of the request and the call.
pub async fn create(
    request: HttpRequest,
    core: web::Data<Core>,
    payload: web::Payload,
) -> Result<HttpResponse, Problem> {
    let product: Map<String, Json> = request::read_object(&request, payload, &core).await?;
    let news = ProductNews { event_id: ids::fresh("e")?, at: None, product, is_deletion: false };
    let product = note(&request, &core, news).await?;
    Ok(answers::created(&product))
}

/// `PATCH /tmf-api/productInventory/v4/product/{id}`
///
/// # Errors
/// 404 `unknown_resource`, and those of [`create`].
pub async fn update(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    payload: web::Payload,
) -> Result<HttpResponse, Problem> {
    let id = ids::of_path(&request)?;
    let patch: Map<String, Json> = request::read_object(&request, payload, &core).await?;
    let Some(before) = find(&request, &core, &id).await? else { return Err(answers::missing(KIND, &id)) };
    let Json::Object(product) = merged(before, &patch) else {
        return Err(answers::missing(KIND, &id));
    };
    let news = ProductNews { event_id: ids::fresh("e")?, at: None, product, is_deletion: false };
    let product = note(&request, &core, news).await?;
    Ok(answers::changed(&product, &patch, caller.may(Right::SeeCustomer)))
}

/// `DELETE /tmf-api/productInventory/v4/product/{id}`: the customer has it no longer.
///
/// # Errors
/// 404 `unknown_resource`, and those of [`create`].
pub async fn remove(request: HttpRequest, core: web::Data<Core>) -> Result<HttpResponse, Problem> {
    let id = ids::of_path(&request)?;
    let Some(Json::Object(product)) = find(&request, &core, &id).await? else {
        return Err(answers::missing(KIND, &id));
    };
    let news = ProductNews { event_id: ids::fresh("e")?, at: None, product, is_deletion: true };
    note(&request, &core, news).await?;
    Ok(HttpResponse::NoContent().finish())
}

/// `GET /tmf-api/productInventory/v4/product/{id}`
///
/// # Errors
/// 404 `unknown_resource`, those of the call and the store.
pub async fn show(request: HttpRequest, core: web::Data<Core>) -> Result<HttpResponse, Problem> {
    let query = ResourceQuery::read(request.query_string())?;
    let id = ids::of_path(&request)?;
    answers::found(find(&request, &core, &id).await?.as_ref(), &query, (KIND, &id))
}

/// `GET /tmf-api/productInventory/v4/product`: those of a customer, or those that were told of last.
///
/// # Errors
/// Those of the query, the call and the store.
pub async fn list(request: HttpRequest, core: web::Data<Core>) -> Result<HttpResponse, Problem> {
    let query = ResourceQuery::read(request.query_string())?;
    let products = match (query.wanted("id"), query.wanted("relatedParty.id")) {
        ([id, ..], _) => find(&request, &core, id).await?.into_iter().collect(),
        (_, [customer, ..]) => match CustomerId::new(customer) {
            Some(customer) => of_customer(&request, &core, &customer).await?,
            None => Vec::new(),
        },
        _ => PRODUCTS.all(&core).await?.into_iter().map(|kept| kept.body).collect(),
    };
    Ok(answers::list(&request, &query, products))
}

/// `POST /tmf-api/productInventory/v4/listener/{event}`: the same again, or late, changes nothing more.
///
/// # Errors
/// 404 `unknown_resource` for another event, and those of [`create`].
pub async fn listen(
    request: HttpRequest,
    core: web::Data<Core>,
    payload: web::Payload,
) -> Result<HttpResponse, Problem> {
    let kind = ids::of_path(&request)?;
    let is_deletion = match kind.as_str() {
        "productCreateEvent"
        | "productAttributeValueChangeEvent"
        | "productStateChangeEvent"
        | "productBatchEvent" => false,
        "productDeleteEvent" => true,
        _ => return Err(answers::missing("listener", &kind)),
    };
    let heard: Map<String, Json> = request::read_object(&request, payload, &core).await?;
    let (event_id, at) = answers::event_of(&heard)?;
    let products = match heard.get("event").and_then(|event| event.get("product")) {
        Some(Json::Array(several)) if several.len() <= BATCH_MAX => several.clone(),
        Some(one @ Json::Object(_)) => vec![one.clone()],
        _ => {
            let detail = format!("event.product is missing: a product, or a list of at most {BATCH_MAX}");
            return Err(Problem::bad("bad_request", detail));
        }
    };
    for (place, product) in products.into_iter().enumerate() {
        let Json::Object(told) = product else {
            return Err(Problem::bad("bad_request", format!("event.product[{place}] is no product")));
        };
        let known = match told.get("id").and_then(Json::as_str) {
            Some(id) => PRODUCTS.find(&core, id).await?,
            None => None,
        };
        let Json::Object(mut product) = merged(known.map_or_else(|| json!({}), |kept| kept.body), &told)
        else {
            continue;
        };
        product.extend(told.get("id").map(|id| ("id".to_owned(), id.clone())));
        let news = ProductNews { event_id: format!("{event_id}-{place}"), at, product, is_deletion };
        note(&request, &core, news).await?;
    }
    Ok(answers::heard(&event_id))
}

/// Has the customer hear of a product, and keeps it as it was told.
async fn note(request: &HttpRequest, core: &Core, news: ProductNews) -> Result<Json, Problem> {
    let ProductNews { event_id, at, mut product, is_deletion } = news;
    if is_deletion {
        product.insert("status".into(), json!("terminated"));
    }
    let status = product.get("status").and_then(Json::as_str).map(str::trim);
    let Some(status) = status.and_then(|status| STATES.iter().find(|known| **known == status)) else {
        return Err(Problem::bad("bad_request", format!("status must be one of {}", STATES.join(", "))));
    };
    let customer = customer_of(&product)?;
    let offering =
        product.get("productOffering").and_then(|offering| offering.get("id")?.as_str()).map(str::to_owned);
    if let (Some(customer), Some(offering)) = (&customer, &offering) {
        let event = event(event_id, at, offering, status, &product)?;
        hear(core, customer, event).await?;
    }
    let id = match (product.get("id").and_then(Json::as_str), &customer) {
        (Some(id), _) => id.to_owned(),
        (None, Some(customer)) => own_id(customer, offering.as_deref().unwrap_or("product")),
        (None, None) => ids::fresh("p")?,
    };
    product.insert("href".into(), json!(ids::href(request, COLLECTION, &id)));
    product.insert("id".into(), json!(id));
    let account = customer.as_ref().map_or("none", CustomerId::as_str);
    for (name, made) in [
        ("billingAccount", json!({"id": account})),
        ("productCharacteristic", json!([])),
        ("productPrice", json!([])),
        ("relatedParty", json!([])),
        ("productOffering", json!({"id": "none"})),
        ("@type", json!("Product")),
    ] {
        product.entry(name).or_insert(made);
    }
    let product = Json::Object(product);
    let customers: Vec<CustomerId> = customer.into_iter().collect();
    let (known, at) = (PRODUCTS.find(core, &id).await?, at.unwrap_or_else(&*core.clock));
    if known.as_ref().is_some_and(|known| known.at_ms > at.ms()) {
        return Ok(product);
    }
    let (before, after) = if is_deletion {
        PRODUCTS.remove(core, &id).await?;
        (Some(&product), None)
    } else {
        PRODUCTS.put_as_of(at, core, &id, &customers, product.clone()).await?;
        (known.as_ref().map(|known| &known.body), Some(&product))
    };
    ResourceNews { collection: COLLECTION, customers: &customers, before, after }.tell(core).await;
    Ok(product)
}

/// The last point parts customer and product, so a product has none.
fn own_id(customer: &CustomerId, product: &str) -> String {
    ids::of_customer(customer, &product.replace('.', "~"))
}

async fn find(request: &HttpRequest, core: &Core, id: &str) -> Result<Option<Json>, Problem> {
    if let Some(kept) = PRODUCTS.find(core, id).await? {
        return Ok(Some(kept.body));
    }
    let Some((customer, _)) = ids::owner(id) else { return Ok(None) };
    Ok(of_customer(request, core, &customer).await?.into_iter().find(|product| product["id"] == id))
}

/// What the inventory has told of a customer, and what else the customer owns.
async fn of_customer(
    request: &HttpRequest,
    core: &Core,
    customer: &CustomerId,
) -> Result<Vec<Json>, Problem> {
    let (_, view) = load_view(core, customer).await?;
    let is_theirs = |kept: &KeptResource| kept.customers.iter().any(|id| id == customer.as_str());
    let kept = PRODUCTS.all(core).await?.into_iter().filter(is_theirs).map(|kept| kept.body);
    let mut products: Vec<Json> = kept.collect();
    let active = core.node.playbook();
    let currency = active.as_ref().map_or("EUR", |active| &*active.playbook.tenant.currency);
    for name in &view.products {
        if products.iter().any(|known| known["productOffering"]["id"] == **name) {
            continue;
        }
        let offer = active.as_ref().and_then(|active| active.playbook.offer(name));
        let price =
            offer.and_then(|offer| offer.price).map(|price| offerings::product_price(price, currency));
        let id = own_id(customer, name);
        products.push(json!({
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
        }));
    }
    Ok(products)
}
