//! TMF680 `queryProductRecommendation`: decision requests.
//!
//! The resource is the decision: its id points into the customer's log, which also holds the request. A request without a
//! customer gets the decision for an unknown one, and reserves nothing. These clients report responses as events.

use super::ids::IdPath;
use super::query::ResourceQuery;
use super::recommended_item::recommended_items;
use super::resource_store::{RECOMMENDATIONS, Resource, check_size, is_customer, nobody};
use super::{ids, responses};
use actix_web::{HttpRequest, rt, web};
use engine::decision::Decision;
use engine::decision::log::LoggedDecision;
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
/// Where the question stands in the decision's context, and so in its log.
const QUESTION: &str = "tmf";
/// What the answer says, whatever the question said of it.
const ANSWERED: [&str; 5] = ["id", "href", "state", "validFor", "recommendationItem"];
/// Always included, because clients expect them.
const LISTS: [&str; 3] = ["category", "productOrderItem", "shoppingCartItem"];
/// Decisions of one customer that a list has at most.
const OF_CUSTOMER_MAX: usize = 100;
/// Customers whose latest decisions a list has that names none.
const LATEST_MAX: usize = 100;
/// How long a recommendation stays in that list, and one for nobody is kept.
const KEPT_MS: i64 = 7 * 86_400_000;

/// `POST /tmf-api/recommendationManagement/v4/queryProductRecommendation`
///
/// # Errors
/// 400 `bad_request` for a party without an id, those of the request, the call, and a refusal of the customer's.
pub async fn create(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    body: Body<Map<String, Json>>,
) -> ApiResult<Json> {
    let mut asked = body.read(&core).await?;
    asked.retain(|name, value| !ANSWERED.contains(&name.as_str()) && !value.is_null());
    let customer = ids::parse_party(asked.get("relatedParty"), "relatedParty")?;
    if customer.is_none() && asked.get("relatedParty").is_some_and(|party| *party != json!([])) {
        let detail =
            "relatedParty.id is missing: send the customer's id, or no relatedParty for an unknown visitor";
        return Err(Problem::bad_request("bad_request", detail));
    }
    let question = question(&core, &asked)?;
    require_channel(&caller, &question.channel)?;
    let Some(customer) = customer else {
        return about_nobody(&request, &core, &asked, question).await;
    };
    let taken = request_decision(&core, &customer, question).await?;
    let resource = resource(&request, &core, &customer, &taken.decision, &asked);
    note_latest(&core, &taken.customer, &taken.decision.decision_id);
    Ok(responses::created(&resource))
}

/// `GET /tmf-api/recommendationManagement/v4/queryProductRecommendation/{id}`
pub async fn show(
    request: HttpRequest,
    core: web::Data<Core>,
    query: ResourceQuery,
    IdPath(id): IdPath,
) -> ApiResult<Json> {
    match find(&request, &core, &id).await? {
        Some(resource) => Ok(responses::single(&resource, &query)),
        None => Err(responses::not_found("queryProductRecommendation", &id)),
    }
}

/// `GET /tmf-api/recommendationManagement/v4/queryProductRecommendation`: those of a customer, or the latest.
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
            found.extend(of_customer(&request, &core, customer).await?);
        }
    } else {
        for (holder, name) in RECOMMENDATIONS.latest_names(&core, LATEST_MAX).await? {
            let id = if is_customer(&holder) { ids::resource_id(&holder, &name) } else { name };
            found.extend(find(&request, &core, &id).await?);
        }
    }
    Ok(responses::list(&request, &query, found))
}

async fn about_nobody(
    request: &HttpRequest,
    core: &Core,
    asked: &Map<String, Json>,
    question: DecisionRequest,
) -> ApiResult<Json> {
    let name = node_web::access::token::new_id().map_err(|error| Problem::internal("internal", error))?;
    let visitor = CustomerId::new(&format!("nobody-{name}"))
        .ok_or_else(|| Problem::internal("internal", "a bad id"))?;
    let (_, _, looked) = dry_run_in_turn(core, &visitor, question).await?;
    let mut resource = resource(request, core, &visitor, &looked.decision, asked);
    // Nobody remembers it, so it has no customer's log to lead to.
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
        Resource::new(nobody(&id), &id, (core.clock)().ms(), resource.clone()),
        None,
    );
    RECOMMENDATIONS.commit(core, writes).await?;
    Ok(responses::created(&resource))
}

/// The decision stands in its customer's log; the list only has to know where.
fn note_latest(core: &web::Data<Core>, customer: &CustomerId, decision_id: &str) {
    let (core, customer, decision_id) = (core.clone(), customer.clone(), decision_id.to_owned());
    // No decision waits for this, and a list that lacks one is all that can come of a failure.
    rt::spawn(async move {
        let mut writes = expiring_writes(&core);
        RECOMMENDATIONS.stage_listing(&core, &mut writes, &customer, &decision_id);
        let _ = RECOMMENDATIONS.commit(&core, writes).await;
    });
}

fn expiring_writes(core: &Core) -> RowWrites<'_> {
    let mut writes = RowWrites::new(core, 0);
    writes.expires_at_ms = Some((core.clock)().ms() + KEPT_MS);
    writes
}

async fn find(request: &HttpRequest, core: &Core, id: &str) -> Result<Option<Json>, Problem> {
    let Some((customer, decision_id)) = ids::split_resource_id(id) else {
        return Ok(RECOMMENDATIONS.first(core, &[nobody(id)], id).await?.map(|kept| kept.body));
    };
    let (_, view) = load_view(core, &customer).await?;
    match find_decision(core, &CustomerRows::from_view(&view), decision_id).await {
        Ok((_, logged)) => Ok(Some(of_log(request, core, &customer, &logged))),
        Err(problem) if problem.status().is_client_error() && !problem.is_transient() => Ok(None),
        Err(problem) => Err(problem),
    }
}

async fn of_customer(
    request: &HttpRequest,
    core: &Core,
    customer: &CustomerId,
) -> Result<Vec<Json>, Problem> {
    let (_, view) = load_view(core, customer).await?;
    let page = storage::Page { rows_max: OF_CUSTOMER_MAX, ..first_page() };
    let rows = CustomerRows::from_view(&view).decisions(&*core.store, &page).await?.rows;
    Ok(read_decisions(core, &rows)
        .await?
        .iter()
        .map(|logged| of_log(request, core, customer, logged))
        .collect())
}

fn of_log(request: &HttpRequest, core: &Core, customer: &CustomerId, logged: &LoggedDecision) -> Json {
    let asked = match logged.request.context.at(QUESTION).map(value::to_json) {
        Some(Json::Object(asked)) => asked,
        _ => Map::new(),
    };
    resource(request, core, customer, &logged.decision, &asked)
}

/// The question in our words.
fn question(core: &Core, asked: &Map<String, Json>) -> Result<DecisionRequest, Problem> {
    let playbook = core.node.require_playbook()?.playbook;
    let first = |list: &str, attribute: &str| -> Option<Name> {
        Some(asked.get(list)?.get(0)?.get(attribute)?.as_str()?.into())
    };
    let inbound = || {
        let mut channels = playbook.channels.iter();
        channels
            .find(|(_, channel)| channel.inbound_only && !channel.orders_only)
            .map(|(name, _)| name.clone())
    };
    let channel = first("channel", "id").or_else(|| first("channel", "name")).or_else(inbound);
    let mut context = BTreeMap::from([(QUESTION.to_owned(), value_of(&Json::Object(asked.clone()))?)]);
    if let Some(place) = asked.get("place").and_then(|place| place.get("id")) {
        context.insert("place".to_owned(), value_of(place)?);
    }
    let question = DecisionQuestion {
        channel: channel.unwrap_or_else(|| "app".into()),
        context: Some(context.into()),
        ..DecisionQuestion::default()
    };
    let categories: Vec<&str> = asked
        .get("category")
        .and_then(Json::as_array)
        .into_iter()
        .flatten()
        .filter_map(|category| category["id"].as_str().or(category["name"].as_str()))
        .collect();
    let is_of_category = |offer: &&playbook::offer::Offer| {
        categories.iter().any(|id| *id == &*offer.family || *id == &*offer.group)
    };
    let offers: Vec<Name> =
        playbook.offers.iter().filter(is_of_category).map(|offer| offer.id.clone()).collect();
    let about = (!categories.is_empty()).then_some(OfferFilter::Offers(offers));
    Ok(DecisionRequest { offer_filter: about, ..question.into_request()? })
}

fn value_of(json: &Json) -> Result<Value, Problem> {
    Ok(strict::read::<EventData>(json.to_string().as_bytes())?.0)
}

fn resource(
    request: &HttpRequest,
    core: &Core,
    customer: &CustomerId,
    decision: &Decision,
    asked: &Map<String, Json>,
) -> Json {
    let answer = with_titles(
        core,
        TagMask::from_request(request, core).mask_decision(DecisionAnswer::new(customer, decision)),
    );
    let id = ids::resource_id(customer, &answer.decision_id);
    let mut resource = asked.clone();
    resource.insert("href".into(), json!(ids::href(request, COLLECTION, &id)));
    resource.insert("id".into(), json!(id));
    resource.insert("state".into(), json!("done"));
    let lifetime = json!({"startDateTime": Time(decision.at), "endDateTime": Time(decision.expires_at)});
    resource.insert("validFor".into(), lifetime);
    for (name, made) in [
        ("relatedParty", ids::reference(customer)),
        ("channel", json!([{"id": answer.channel, "name": answer.channel}])),
        ("@type", json!("QueryProductRecommendation")),
    ]
    .into_iter()
    .chain(LISTS.map(|name| (name, json!([]))))
    {
        resource.entry(name).or_insert(made);
    }
    resource.insert("recommendationItem".into(), recommended_items(request, core, &answer).into());
    Json::Object(resource)
}
