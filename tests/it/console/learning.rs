//! A marketer trains a model from past purchases, sees whom an offer suits, and saves these customers as an audience.

use super::agent::start;
use super::browser::Browser;
use crate::harness::Client;
use serde_json::{Value as Json, json};

const PLAYBOOK: &str = r#"
tenant: {zone: UTC, currency: EUR}
purposes: {profiling: {default_basis: legitimate_interest}}
tags: [{id: plan, type: enum, values: [prepaid, postpaid]}]
channels: {app: {kind: inbound}}
offers:
  - {id: film, title: Film <b>pack</b>, value: {clv: 1}, rules: {applicable: "!owns('film')"}}
  - {id: mesh, title: Mesh, value: {clv: 1}, rules: {applicable: "!owns('mesh')"}}
"#;
const CUSTOMERS: usize = 240;

/// Postpaid customers buy `tv`, and prepaid ones `router`. A month later, two in three add `film` and `mesh` respectively.
fn import_history(client: &Client) {
    let mut tags = Vec::new();
    let mut purchases = Vec::new();
    for number in 0..CUSTOMERS {
        let customer = format!("c{number}");
        let (plan, products) = [("postpaid", ["tv", "film"]), ("prepaid", ["router", "mesh"])][number % 2];
        tags.push(json!({"customer": customer, "source": "crm", "set": {"plan": plan}}));

        let count = if number.is_multiple_of(3) { 1 } else { 2 };
        for (months_later, product) in products.into_iter().take(count).enumerate() {
            let at = format!("2025-{:02}-{:02}T12:00:00Z", number % 11 + months_later + 1, number % 28 + 1);
            purchases.push(json!({"customer": customer, "product": product, "at": at}));
        }
    }

    for (kind, rows) in [("tags", tags), ("purchases", purchases)] {
        let lines = String::from_iter(rows.iter().map(|row: &Json| format!("{row}\n")));
        let headers = [("content-type", "application/x-ndjson")];
        let imported = client.send("POST", &format!("/v1/imports/{kind}"), &headers, lines.as_bytes()).ok();
        assert_eq!(imported["rejected_count"], 0, "{imported}");
    }
}

#[test]
#[ignore = "long"]
fn a_model_is_trained_from_history_and_a_micro_segment_is_saved() {
    tests::needs!("browser");
    let (_node, client, _gateway) = start(PLAYBOOK);
    let browser = Browser::start(client.server());
    browser.open("/console/reports/learning");
    browser.see("Nothing yet");
    browser.press("Test on history");
    browser.see("too little history");
    browser.screenshot("learning-empty");

    import_history(&client);
    browser.press("Test on history");
    browser.see("From 400 purchases of 240 customers. Nothing was changed");
    assert_eq!(client.get("/v1/learning").ok()["history"], Json::Null);

    browser.press("Train from history");
    browser.press("Train and use");
    browser.see("On past purchases");
    let test = client.get("/v1/learning").ok()["history"]["held_out"].take();
    let [model, popularity] = ["model", "popularity"].map(|method| test[method]["first"].as_f64().unwrap());
    browser.see(&format!("bought {:.1} times as often as the most popular offer", model / popularity));
    browser.check_page("learning-from-history");

    browser.open("/console/offers/id/film");
    browser.see("These groups buy it more often");
    browser.check_page("offer-suits");
    browser.press("View as audiences");
    browser.check_page("discovery");
    browser.press("Save as audience");
    browser.see("Published: Create audience Likely buyers of Film <b>pack</b>");

    let audience = client.get("/v1/audiences").ok()["audiences"][0]["id"].take();
    let members = client
        .get(&format!("/v1/customers?limit=500&segment=in_audience('{}')", audience.as_str().unwrap()))
        .ok();
    assert_eq!(members["count"], CUSTOMERS / 2);

    browser.go("Audiences");
    browser.press("Discover audiences");
    browser.choose("Look for", "Buyers of Film <b>pack</b>");
    browser.press("Find groups");
    browser.see("View saved audience");
}
