//! TMF680 `queryProductRecommendation`: decision requests.
//!
//! The resource is the decision: its id points into the customer's log, which also holds the request. A request without a
//! customer gets the decision for an unknown one, and reserves nothing. These clients report responses as events.

use super::ids::IdPath;
use super::query::ResourceQuery;
use super::recommended_item::recommended_items;
use super::resource_store::{RECOMMENDATIONS, Resource, check_size, is_customer, synthetic_partition_id};
use super::{ids, responses};
use actix_web::{HttpRequest, rt, web};
use engine::decision::Decision;
use engine::effects::logged_decision::LoggedDecision;
use node_api::decision::{DecisionAnswer, DecisionQuestion};
use node_api::event::EventData;
use node_api::time::Time;
use node_api::{strict, value};
use node_customers::decisions::{find_decision, request_decision, with_titles};
use node_customers::dry_runs::dry_run_in_turn;
use node_delivery::content::read_decisions;
use node_web::Core;
use node_web::access::caller::Caller;
use node_web::admission::require_channel;
use node_web::customer::load_view;
use node_web::customer_rows::{CustomerRows, first_page};
use node_web::error::Problem;
use node_web::masks::TagMask;
use node_web::personal_rows::RowWrites;
use node_web::reply::ApiResult;
use node_web::request::Body;
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::{DecisionRequest, OfferFilter};
use playbook::{Name, Value};
use serde_json::{Map, Value as Json, json};
use std::collections::BTreeMap;

const COLLECTION: &str = "recommendationManagement/v4/queryProductRecommendation";
/// The key of the TMF request in the decision's context, and therefore in the decision log.
const CONTEXT_KEY: &str = "tmf";
/// Attributes that the response sets, and that are dropped from the request.
const RESPONSE_ATTRIBUTES: [&str; 5] = ["id", "href", "state", "validFor", "recommendationItem"];
/// Always included, because clients expect them.
const LIST_ATTRIBUTES: [&str; 3] = ["category", "productOrderItem", "shoppingCartItem"];
/// The maximum number of decisions listed per customer.
const DECISIONS_PER_CUSTOMER_MAX: usize = 100;
/// The maximum length of a list that is not filtered by customer.
const LATEST_MAX: usize = 100;
/// The retention of anonymous recommendations and of entries in the list of latest recommendations.
const RETENTION_MS: i64 = 7 * 86_400_000;

/// `POST /tmf-api/recommendationManagement/v4/queryProductRecommendation`
///
/// # Errors
/// 400 `bad_request` for a party without an id, or an error from the decision.
pub async fn create(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    body: Body<Map<String, Json>>,
) -> ApiResult<Json> {
    let mut attributes = body.read(&core).await?;
    attributes.retain(|name, value| !RESPONSE_ATTRIBUTES.contains(&name.as_str()) && !value.is_null());
    let customer = ids::parse_party(attributes.get("relatedParty"), "relatedParty")?;
    if customer.is_none() && attributes.get("relatedParty").is_some_and(|party| *party != json!([])) {
        let detail =
            "relatedParty.id is missing: send the customer's id, or no relatedParty for an unknown visitor";
        return Err(Problem::bad_request("bad_request", detail));
    }
    let decision_request = to_decision_request(&core, &attributes)?;
    require_channel(&caller, &decision_request.channel)?;
    let Some(customer) = customer else {
        return recommend_for_visitor(&request, &core, &attributes, decision_request).await;
    };
    let outcome = request_decision(&core, &customer, decision_request).await?;
    let resource = render_resource(&request, &core, &customer, &outcome.decision, &attributes);
    add_to_latest(&core, &outcome.customer, &outcome.decision.decision_id);
    Ok(responses::created(&resource))
}

/// `GET /tmf-api/recommendationManagement/v4/queryProductRecommendation/{id}`
pub async fn show(
    request: HttpRequest,
    core: web::Data<Core>,
    query: ResourceQuery,
    IdPath(id): IdPath,
) -> ApiResult<Json> {
    let resource = find(&request, &core, &id).await?;
    responses::single_or_not_found(resource.as_ref(), &query, ("queryProductRecommendation", &id))
}

/// `GET /tmf-api/recommendationManagement/v4/queryProductRecommendation`: a customer's recommendations, or the latest ones.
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
            resources.extend(list_for_customer(&request, &core, customer).await?);
        }
    } else {
        for (holder, name) in RECOMMENDATIONS.latest_names(&core, LATEST_MAX).await? {
            let id = if is_customer(&holder) { ids::resource_id(&holder, &name) } else { name };
            resources.extend(find(&request, &core, &id).await?);
        }
    }
    Ok(responses::list(&request, &query, resources))
}

async fn recommend_for_visitor(
    request: &HttpRequest,
    core: &Core,
    attributes: &Map<String, Json>,
    decision_request: DecisionRequest,
) -> ApiResult<Json> {
    let name = node_web::access::token::new_id().map_err(|error| Problem::internal("internal", error))?;
    let visitor = CustomerId::new(&format!("nobody-{name}"))
        .ok_or_else(|| Problem::internal("internal", "a bad id"))?;
    let (_, _, preview) = dry_run_in_turn(core, &visitor, decision_request).await?;
    let mut resource = render_resource(request, core, &visitor, &preview.decision, attributes);
    // A dry run is not logged, so the id cannot point into a customer's log.
    let id = name.replacen("t-", "look-", 1);
    resource["href"] = json!(ids::href(request, COLLECTION, &id));
    resource["id"] = json!(id);
    if let Some(attributes) = resource.as_object_mut() {
        attributes.remove("relatedParty");
    }
    check_size(&resource)?;
    let mut writes = expiring_writes(core);
    RECOMMENDATIONS.stage(
        core,
        &mut writes,
        Resource::new(synthetic_partition_id(&id), &id, (core.clock)().ms(), resource.clone()),
        None,
    );
    RECOMMENDATIONS.commit(core, writes).await?;
    Ok(responses::created(&resource))
}

/// Adds a reference to the logged decision to the list of latest recommendations.
fn add_to_latest(core: &web::Data<Core>, customer: &CustomerId, decision_id: &str) {
    let core = core.clone();
    let customer = customer.clone();
    let decision_id = decision_id.to_owned();
    // Best effort, off the decision path: a failure only leaves the entry out of the list.
    rt::spawn(async move {
        let mut writes = expiring_writes(&core);
        RECOMMENDATIONS.stage_latest_entry(&core, &mut writes, &customer, &decision_id);
        let _ = RECOMMENDATIONS.commit(&core, writes).await;
    });
}

fn expiring_writes(core: &Core) -> RowWrites<'_> {
    let mut writes = RowWrites::new(core, 0);
    writes.expires_at_ms = Some((core.clock)().ms() + RETENTION_MS);
    writes
}

async fn find(request: &HttpRequest, core: &Core, id: &str) -> Result<Option<Json>, Problem> {
    let Some((customer, decision_id)) = ids::split_resource_id(id) else {
        return Ok(RECOMMENDATIONS
            .first(core, &[synthetic_partition_id(id)], id)
            .await?
            .map(|stored| stored.body));
    };
    let (_, view) = load_view(core, &customer).await?;
    match find_decision(core, &CustomerRows::from_view(&view), decision_id).await {
        Ok((_, logged)) => Ok(Some(resource_from_log(request, core, &customer, &logged))),
        Err(problem) if problem.status().is_client_error() && !problem.is_transient() => Ok(None),
        Err(problem) => Err(problem),
    }
}

async fn list_for_customer(
    request: &HttpRequest,
    core: &Core,
    customer: &CustomerId,
) -> Result<Vec<Json>, Problem> {
    let (_, view) = load_view(core, customer).await?;
    let page = storage::Page { rows_max: DECISIONS_PER_CUSTOMER_MAX, ..first_page() };
    let rows = CustomerRows::from_view(&view).decisions(&*core.store, &page).await?.rows;
    Ok(read_decisions(core, &rows)
        .await?
        .iter()
        .map(|logged| resource_from_log(request, core, customer, logged))
        .collect())
}

fn resource_from_log(
    request: &HttpRequest,
    core: &Core,
    customer: &CustomerId,
    logged: &LoggedDecision,
) -> Json {
    let attributes = match logged.request.context.at(CONTEXT_KEY).map(value::to_json) {
        Some(Json::Object(attributes)) => attributes,
        _ => Map::new(),
    };
    render_resource(request, core, customer, &logged.decision, &attributes)
}

fn to_decision_request(core: &Core, attributes: &Map<String, Json>) -> Result<DecisionRequest, Problem> {
    let playbook = core.node.require_playbook()?.playbook;
    let first = |list: &str, attribute: &str| -> Option<Name> {
        Some(attributes.get(list)?.get(0)?.get(attribute)?.as_str()?.into())
    };
    let first_inbound_channel = || {
        let mut channels = playbook.channels.iter();
        channels
            .find(|(_, channel)| channel.inbound_only && !channel.orders_only)
            .map(|(name, _)| name.clone())
    };
    let channel = first("channel", "id").or_else(|| first("channel", "name")).or_else(first_inbound_channel);
    let mut context =
        BTreeMap::from([(CONTEXT_KEY.to_owned(), to_context_value(&Json::Object(attributes.clone()))?)]);
    if let Some(place) = attributes.get("place").and_then(|place| place.get("id")) {
        context.insert("place".to_owned(), to_context_value(place)?);
    }
    let body = DecisionQuestion {
        channel: channel.unwrap_or_else(|| "app".into()),
        context: Some(context.into()),
        ..DecisionQuestion::default()
    };
    let categories: Vec<&str> = attributes
        .get("category")
        .and_then(Json::as_array)
        .into_iter()
        .flatten()
        .filter_map(|category| category["id"].as_str().or(category["name"].as_str()))
        .collect();
    let is_in_category = |offer: &&playbook::offer::Offer| {
        categories.iter().any(|id| *id == &*offer.family || *id == &*offer.group)
    };
    let offers: Vec<Name> =
        playbook.offers.iter().filter(is_in_category).map(|offer| offer.id.clone()).collect();
    let offer_filter = (!categories.is_empty()).then_some(OfferFilter::Offers(offers));
    Ok(DecisionRequest { offer_filter, ..body.into_request()? })
}

fn to_context_value(json: &Json) -> Result<Value, Problem> {
    Ok(strict::read::<EventData>(json.to_string().as_bytes())?.0)
}

fn render_resource(
    request: &HttpRequest,
    core: &Core,
    customer: &CustomerId,
    decision: &Decision,
    attributes: &Map<String, Json>,
) -> Json {
    let response = with_titles(
        core,
        TagMask::from_request(request, core).mask_decision(DecisionAnswer::new(customer, decision)),
    );
    let id = ids::resource_id(customer, &response.decision_id);
    let mut resource = attributes.clone();
    resource.insert("href".into(), json!(ids::href(request, COLLECTION, &id)));
    resource.insert("id".into(), json!(id));
    resource.insert("state".into(), json!("done"));
    let lifetime = json!({"startDateTime": Time(decision.at), "endDateTime": Time(decision.expires_at)});
    resource.insert("validFor".into(), lifetime);
    for (name, default_value) in [
        ("relatedParty", ids::reference(customer)),
        ("channel", json!([{"id": response.channel, "name": response.channel}])),
        ("@type", json!("QueryProductRecommendation")),
    ]
    .into_iter()
    .chain(LIST_ATTRIBUTES.map(|name| (name, json!([]))))
    {
        resource.entry(name).or_insert(default_value);
    }
    resource.insert("recommendationItem".into(), recommended_items(request, core, &response).into());
    Json::Object(resource)
}
