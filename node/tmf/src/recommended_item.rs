//! Renders a decision's offers as TMF680 items. The standard has no fields for reasons or scores, so they become product characteristics,
//! which every client can read.

use super::{ids, offerings};
use actix_web::HttpRequest;
use node_api::decision::{DecisionAnswer, ItemAnswer};
use node_web::Core;
use serde_json::{Value as Json, json};

/// The offers of a decision, best first.
pub fn recommended_items(request: &HttpRequest, core: &Core, response: &DecisionAnswer) -> Vec<Json> {
    let active = core.node.playbook();
    let currency = active.as_ref().map_or("EUR", |active| &*active.playbook.tenant.currency);
    response.items.iter().map(|item| recommended_item(request, currency, response, item)).collect()
}

fn recommended_item(
    request: &HttpRequest,
    currency: &str,
    response: &DecisionAnswer,
    item: &ItemAnswer,
) -> Json {
    let title = item.title.as_ref().unwrap_or(&item.offer);
    let offering = json!({
        "id": item.offer,
        "href": ids::href(request, offerings::COLLECTION, &item.offer),
        "name": title,
        "@referredType": "ProductOffering",
    });
    let reasons: Vec<&str> = item.reasons.iter().map(|reason| reason.text.as_str()).collect();
    let characteristics = [
        ("score", "number", json!(item.priority)),
        ("conversionProbability", "number", json!(item.propensity)),
        ("value", "number", json!(item.value)),
        ("explanation", "array", json!(reasons)),
        ("selection", "string", json!(response.arm)),
        ("kind", "string", json!(item.kind)),
        ("action", "string", json!(item.action)),
        ("script", "string", json!(item.script)),
        ("content", "object", item.content.clone()),
        ("contactId", "string", json!(item.contact_id)),
    ];
    let characteristics = characteristics.into_iter().filter(|(.., value)| !value.is_null());
    let characteristics: Vec<Json> = characteristics
        .map(|(name, kind, value)| json!({"name": name, "valueType": kind, "value": value}))
        .collect();
    let mut product = json!({
        "@type": "Product",
        "name": title,
        "isBundle": false,
        "productOffering": offering,
        "productCharacteristic": characteristics,
    });
    if let Some(price) = item.price {
        product["productPrice"] = json!([offerings::product_price(price, currency)]);
    }
    json!({
        "id": item.rank.to_string(),
        "priority": item.rank,
        "product": product,
        "productOffering": offering,
        "@type": "RecommendationItem",
    })
}
