//! What the review of a change counts.

use crate::fixture::{Setup, site};
use crate::{Json, json};

/// Sixty offers have a value only in the active KPI. Every customer owns the dearer of two plans.
fn start() -> (Setup, String) {
    let offers = String::from_iter((0..60).map(|n| format!("  - {{id: o{n}, value: {{clv: 1}}}}\n")));
    let playbook = format!(
        "kpi: {{active: clv}}
tags: [{{id: age, type: int}}, {{id: plan, type: string, owns: true}}]
offers:
{offers}  - {{id: rare, value: {{clv: 1, revenue: 1}}, rules: {{eligible: 't.age < 10'}}}}
  - {{id: large, family: data-plan, replaces: family, price: 30, value: {{clv: 30}}}}
  - {{id: small, family: other-plan, replaces: family, price: 10, value: {{clv: 10}}}}
"
    );
    let setup = Setup::start(site(&playbook), 1);
    let row =
        |age| json!({"customer": format!("c{age}"), "source": "crm", "set": {"age": age, "plan": "large"}});
    setup
        .client()
        .lines("/v1/imports/tags", &Vec::from_iter((0..50).map(|age| row(age).to_string())).join("\n"))
        .ok();
    (setup, playbook)
}

fn files(text: &str) -> Json {
    json!([{"name": "all.yaml", "text": text}])
}

#[test]
fn a_switch_of_the_kpi_counts_every_offer_that_stops_and_asks_before_it_takes_them_all() {
    let (setup, playbook) = start();
    let client = setup.client();
    let switched = files(&playbook.replace("active: clv", "active: revenue"));
    let upload = |options: Json| {
        let mut body = options;
        body["files"] = switched.clone();
        client.json("POST", "/v1/playbooks", &body).json()
    };

    let stored = upload(json!({}));
    let breaks = &stored["breaks"];
    assert_eq!(
        json!([breaks[0]["code"], breaks[1]["code"], breaks[1]["total"]]),
        json!(["no_offers_left", "offer_stops", 62])
    );
    assert!(breaks[0]["text"].as_str().unwrap().contains("about 80 %"), "{breaks}");
    let page = client.get(&format!("/console/approvals/id/{}", stored["id"].as_str().unwrap())).to_string();
    assert!(page.contains("62 like this") && page.contains("accept_breaks"), "{page}");

    assert_eq!(upload(json!({"activate": true}))["code"], "loses_protection");
    assert_eq!(upload(json!({"activate": true, "accept_breaks": true}))["active"], true);
}

#[test]
fn withdrawing_every_offer_needs_no_acknowledgement() {
    let (setup, playbook) = start();
    let ended = playbook.replace(", value: {", ", valid: {to: '2020-01-01'}, value: {");
    setup.client().json("POST", "/v1/playbooks", &json!({"files": files(&ended), "activate": true})).ok();
}

#[test]
fn a_plan_that_joins_a_family_is_lost_to_the_owners_of_a_dearer_one() {
    let (setup, playbook) = start();
    let corrected = files(&playbook.replace("other-plan", "data-plan"));
    let impact = setup.client().json("POST", "/v1/playbooks/impact", &json!({"files": corrected})).ok();
    assert_eq!(impact["offers"], json!([{"offer": "small", "gains": 0, "loses": 50}]));
}
