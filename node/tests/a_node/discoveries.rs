//! Audience discovery through the API.

use super::start_with;
use crate::client::RawClient;
use node_api::url::encode;
use serde_json::{Value as Json, json};

const PATH: &str = "/v1/audiences/discoveries";
const PLAYBOOK: &str = r#"
tenant: {zone: UTC, currency: EUR}
kpi: {active: clv}
learning: {enabled: false}
tags:
  - {id: plan, type: enum, values: [prepaid, postpaid]}
  - {id: has_tv, type: bool}
  - {id: ill, type: bool, private: true}
  - {id: origin, type: bool, learn: false}
channels: {app: {kind: inbound}, desk: {kind: inbound}}
offers:
  - {id: tv, value: {clv: "1"}, prior: {default: 0.2}, channels: [app], rules: {eligible: "t.plan == 'postpaid'"}}
  - {id: top-up, value: {clv: "1"}, prior: {default: 0.01}, channels: [app, desk]}
  - {id: dating, learn: false, value: {clv: "1"}, prior: {default: 0.01}, channels: [app]}
  - {id: care, value: {clv: "1"}, prior: {default: 0.01}, channels: [app], rules: {eligible: "t.ill"}}
"#;

/// Of 400 customers who consent to profiling, 100 are postpaid and own fibre, and 70 of those bought TV. Some have given it up. Every
/// feature that may not be used describes the buyers better. Another 40 buyers do not consent.
fn import_customers(client: &RawClient) {
    let mut tags = Vec::new();
    let mut consents = Vec::new();
    let mut purchases = Vec::new();
    for n in 0..440_usize {
        let customer = format!("c{n}");
        let is_buyer = n.is_multiple_of(4) && n < 280 || n >= 400;
        let plan = ["postpaid", "prepaid"][n % 2];
        let set = json!({"plan": plan, "has_tv": is_buyer, "ill": is_buyer, "origin": is_buyer});
        tags.push(json!({"customer": customer, "source": "crm", "set": set}));

        for purpose in if n < 400 { &["marketing", "profiling"][..] } else { &["marketing"] } {
            consents
                .push(json!({"customer": customer, "purpose": purpose, "channel": "any", "state": "granted",
                                 "at": "2025-01-01T00:00:00Z"}));
        }

        let purchase =
            |product| json!({"customer": customer, "product": product, "at": "2025-01-01T00:00:00Z"});
        if n % 4 < 2 {
            purchases.push(purchase("fibre"));
        }
        if is_buyer {
            let mut tv = purchase("tv");
            if n.is_multiple_of(3) {
                tv["ended_at"] = json!("2025-02-01T00:00:00Z");
            }
            purchases.extend([tv, purchase("dating"), purchase("care")]);
        }
    }

    for (kind, rows) in [("tags", tags), ("consents", consents), ("purchases", purchases)] {
        let lines: String = rows.iter().map(|row| row.to_string() + "\n").collect();
        let imported = client.lines(&format!("/v1/imports/{kind}"), &lines).json();
        assert_eq!(imported["rejected_count"], 0, "{imported}");
    }
}

fn number(value: &Json) -> f64 {
    value.as_f64().unwrap()
}

#[test]
fn discovered_groups_are_segments_of_permitted_features() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with(dir.path(), PLAYBOOK);
    import_customers(&client);
    let discover = |request: Json| client.json("POST", PATH, &request).json();

    let buyers = discover(json!({"offer": "tv"}));
    assert_eq!((&buyers["sampled"], &buyers["customers"]), (&json!(400), &json!(200)), "{buyers}");
    assert_eq!(buyers["left_out"], json!(["has_tv"]));
    let [group] = &buyers["groups"].as_array().unwrap()[..] else { panic!("{buyers}") };
    let mut conditions: Vec<&str> = group["description"].as_str().unwrap().split("; ").collect();
    conditions.sort_unstable();
    assert_eq!(conditions, ["owns fibre", "plan: postpaid"]);
    assert_eq!(group["targets"], buyers["targets"]);
    assert_eq!(number(&group["size"]), 2.0 * number(&group["customers"]));
    assert!((number(&group["lift"]) - 200.0 / number(&group["customers"])).abs() < 1e-9, "{group}");
    assert!(number(&group["lift_low"]) < 4.0 && 4.0 < number(&group["lift_high"]), "{group}");

    let count = client
        .get(&format!("/v1/customers?limit=500&segment={}", encode(group["rule"].as_str().unwrap())))
        .json();
    assert_eq!(count["count"], 100, "{count}");

    // Postpaid customers have a propensity of 0.2 in the app unless they own TV, and all others one of 0.01.
    let underserved = discover(json!({"underserved": true}));
    assert_eq!(underserved["groups"][0]["rule"], "has(t.plan) && t.plan == 'prepaid'", "{underserved}");
    assert!((0.03..0.06).contains(&number(&underserved["threshold"])), "{underserved}");
    let at_desk = discover(json!({"underserved": true, "threshold": 0.1, "channel": "desk"}));
    assert_eq!((&at_desk["targets"], &at_desk["groups"]), (&json!(200), &json!([])));
    assert_eq!(discover(json!({"underserved": true, "threshold": 0.005}))["targets"], 0);
    assert_eq!(client.get("/v1/customers/c1/export").json()["decisions"], json!([]));
    node.stop().unwrap();
}

#[test]
fn the_control_group_is_not_underserved() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) =
        start_with(dir.path(), &format!("{PLAYBOOK}holdouts: [{{id: all, share: 0.3, salt: all}}]"));
    import_customers(&client);
    let held_out = (0..400).filter(|n| playbook::arms::bucket("all", &format!("c{n}")) < 3_000).count();

    let found = client.json("POST", PATH, &json!({"underserved": true, "threshold": 0.005})).json();
    assert_eq!(
        [&found["targets"], &found["barred"], &found["sampled"]],
        [0, held_out, 400 - held_out],
        "{found}"
    );

    let group = &client.json("POST", PATH, &json!({"underserved": true})).json()["groups"][0];
    let rule = encode(group["rule"].as_str().unwrap());
    let members = number(&client.get(&format!("/v1/customers?limit=500&segment={rule}")).json()["count"]);
    assert!((number(&group["size"]) / members - 1.0).abs() < 0.12, "{group} for {members}");
    node.stop().unwrap();
}

#[test]
fn the_console_shows_whom_an_offer_suits_and_who_is_underserved() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with(dir.path(), PLAYBOOK);
    let page = |path: &str| client.get(&format!("/console/{path}")).page_text();
    assert!(page("audiences/discover?find=yes").contains("No customer has consented to profiling"));
    import_customers(&client);

    for (path, expected) in [
        ("offers/id/tv", "Whom it suits"),
        ("audiences/discover/summary?offer=tv", "lan is postpaid"),
        ("audiences/discover/summary?offer=top-up", "too few buyers"),
        ("audiences/discover?offer=tv", "only restate the purchase: has tv"),
        ("audiences/discover?offer=care", "may not be profiled"),
        ("audiences/discover?offer=&find=yes", "Plan is prepaid Customers About"),
    ] {
        let page = page(path);
        assert!(page.contains(expected) && !page.contains("is known"), "{expected}: {page}");
    }
    assert!(!page("offers/id/care").contains("Whom it suits"));
    node.stop().unwrap();
}

#[test]
fn an_invalid_target_is_rejected() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with(dir.path(), PLAYBOOK);
    for (request, code) in [
        (json!({"offer": "dating"}), "not_learnable"),
        (json!({"offer": "care"}), "not_learnable"),
        (json!({"offer": "radio"}), "unknown_offer"),
        (json!({"offer": "tv", "underserved": true}), "bad_request"),
        (json!({"offer": "tv", "channel": "app"}), "bad_request"),
        (json!({"underserved": true, "threshold": 2}), "bad_request"),
        (json!({"underserved": true, "channel": "preferred"}), "unknown_channel"),
    ] {
        assert_eq!(client.json("POST", PATH, &request).json()["code"], code, "{request}");
    }
    node.stop().unwrap();
}

#[test]
fn a_list_named_discoveries_keeps_its_path() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) =
        start_with(dir.path(), &format!("{PLAYBOOK}audiences: [{{id: discoveries, list: true}}]"));

    let reply = client.json("POST", PATH, &json!({"add": [], "remove": []})).json();
    assert!(reply["detail"].as_str().unwrap().starts_with("add and remove are both empty"), "{reply}");
    node.stop().unwrap();
}
