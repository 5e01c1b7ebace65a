//! The strategy and its what-if, on a playbook whose figures can be worked out by hand.

use super::browser::Browser;
use crate::harness::Client;
use crate::harness::wait::until;
use node::NodeOptions;
use node::harness::{Site, TestCluster, test_options};
use playbook::Timestamp;
use serde_json::{Value as Json, json};
use std::time::Duration;

/// Premium has an expected CLV of 10 and Line of 8. In contracts Premium has no value, since nobody has `lines`.
const PLAYBOOK: &str = r#"
tenant: {zone: UTC, currency: EUR}
kpi: {active: clv} # the goal of the year
tags: [{id: age, type: int}, {id: lines, type: int}]
channels: {app: {kind: inbound}}
offers:
  - {id: premium, title: Premium, group: upsell, prior: {default: 0.1}, value: {clv: "100", contracts: t.lines}, content: {app: {body: A}}}
  - id: line
    title: "<script>Line"
    group: growth
    prior: {default: 0.2}
    value: {clv: "40", contracts: "1"}
    rules: {eligible: t.age < 30}
    content: {app: {body: B}}
explore: {start: 0.5, steady: 0.5, ramp: 1d}
learning: {enabled: false}
"#;

/// Two thirds of the customers are young. Each has had one decision, and accepted Line if that came first.
fn start(customers: u32) -> (Client, TestCluster, Site) {
    let options = NodeOptions { shard_count: 4, ..test_options() };
    let site =
        Site::new(Timestamp::parse("2031-02-10T12:00:00Z").expect("a time"), options).with_playbook(PLAYBOOK);
    let cluster = site.start(1);
    let client = Client::new(&format!("http://{}", cluster.nodes[0].address()));
    until("the node is ready", || (client.get("/readyz").status == 200).then_some(()));
    let mut accepted = 0;
    for number in 0..customers {
        let customer = format!("c-{number}");
        client.grant(&customer);
        client.tag(&customer, &json!({"age": if number % 3 == 0 { 50 } else { 20 }})).ok();
        let decision = client.decide(&customer, &json!({"channel": "app"})).ok();
        if decision["items"][0]["offer"] == "line" {
            let response =
                json!({"decision_id": decision["decision_id"], "offer": "line", "response": "accepted"});
            client.respond(&customer, &response).ok();
            accepted += 1;
        }
    }
    site.clock.advance(Duration::from_secs(5 * 86_400));
    until("the log is read", || {
        let total = client.get("/v1/kpis").ok()["total"].take();
        (total["decisions"] == customers && total["accepted"] == accepted).then_some(())
    });
    (client, cluster, site)
}

fn item(client: &Client, path: &str) -> Json {
    client.get(&format!("/v1/playbooks/active/items/{path}")).ok()["item"].take()
}

#[test]
#[ignore = "long"]
fn a_strategist_switches_the_kpi_and_sees_what_would_change_before_publishing() {
    tests::needs!("browser");
    let (client, _cluster, _site) = start(360);
    let browser = Browser::start(client.server());
    browser.open("/console/settings");
    browser.press("Strategy");
    browser.fill("Growth", "100");
    browser.check_page("strategy");
    browser.press("Review");
    browser.press("See what would change");
    browser.see("360 logged decisions");
    browser.see("Better");
    browser.screenshot("what-if-lever");

    browser.press("Go back");
    assert_eq!(browser.value("Growth"), "100");
    browser.choose("KPI", "Contracts");
    browser.choose("Another offer", "<script>Line");
    browser.fill("Its boost", "5,5");
    browser.choose("Learning objective", "Incremental value");
    browser.press("Review");
    assert!(browser.error_at("Incremental value").contains("learning"));
    browser.choose("Learning objective", "Expected value");
    browser.press("Review");
    browser.press("See what would change");
    browser.see("360 logged decisions");
    for figure in
        ["Contracts per 1,000 decisions 133", "5,333 −46.7 % Now 10,000", "Underserved customers 120"]
    {
        browser.see(figure);
    }
    browser.see("<script>Line");
    browser.check_page("what-if");
    assert_eq!(item(&client, "kpi/kpi")["active"], "clv");

    browser.tick("I accept that customers lose what is marked above");
    browser.press("Publish");
    browser.see("Switch the KPI to Contracts");
    assert_eq!((browser.value("Growth"), browser.value("<script>Line")), ("100".into(), "5.5".into()));
    client.grant("new");
    client.tag("new", &json!({"age": 20})).ok();
    let first = client.decide("new", &json!({"channel": "app"})).ok()["items"][0].take();
    assert_eq!((&first["offer"], first["value"].as_f64()), (&json!("line"), Some(1.0)));
    assert!(first["priority"].as_f64().is_some_and(|it| (it - 0.2 * 2.0 * 1.055).abs() < 1e-6), "{first}");
    let active = client.get("/v1/playbooks/active").ok()["id"].take();
    let files =
        client.get(&format!("/v1/playbooks/{}/files", active.as_str().expect("an id"))).ok().to_string();
    assert!(files.contains("kpi: {active: contracts} # the goal of the year"), "{files}");
}

#[test]
fn a_new_kpi_needs_a_new_name_and_an_old_tab_switches_nothing_back() {
    tests::needs!("browser");
    let (client, _cluster, _site) = start(3);
    let browser = Browser::start(client.server());
    browser.open("/console/settings/strategy");
    let switch = json!({"section": "kpi", "id": "kpi", "action": "replace", "item": {"active": "contracts"}});
    client
        .json(
            "POST",
            "/v1/playbooks/edits",
            &json!({"edits": [switch], "activate": true, "accept_breaks": true}),
        )
        .ok();

    browser.press("Add a KPI");
    browser.fill("Name of the new KPI", "CLV");
    browser.choose("First offer with a value", "Premium");
    browser.fill("That value", "12,5");
    browser.press("Review");
    browser.see("This KPI exists");
    browser.fill("Name of the new KPI", "margin");
    browser.press("Review");
    browser.see("Add the KPI Margin");
    assert!(!browser.text().contains("Switch the KPI"), "{}", browser.text());

    browser.press("Publish");
    browser.see("Priorities");
    assert_eq!(item(&client, "offers/premium")["value"]["margin"], 12.5);
    assert_eq!(item(&client, "kpi/kpi")["active"], "contracts");
}

#[test]
fn a_what_if_finds_a_known_effect_and_none_where_there_is_none() {
    let (client, _cluster, _site) = start(30);
    let begin = |section: &str, id: &str, item: Json| {
        let edit = json!({"section": section, "id": id, "action": "replace", "item": item});
        client.json("POST", "/v1/what-ifs", &json!({"edits": [edit]}))
    };
    let path = |begun: Json| format!("/v1/what-ifs/{}", begun["what_if"].as_str().expect("an id"));
    let run = |section: &str, item: Json| {
        let path = path(begin(section, section, item).ok());
        until("the what-if ends", || Some(client.get(&path).ok()).filter(|it| it["state"] != "running"))
    };
    let per_thousand = |figure: &Json| {
        ["before", "after"].map(|side| (figure[side].as_f64().expect("a number") * 1e3).round())
    };

    let switched = run("kpi", json!({"active": "contracts"}));
    let sample = &switched["sample"];
    assert_eq!((&sample["customers"], &sample["changed"]), (&json!(30), &json!(30)), "{switched}");
    let shift =
        |offer: Json, before: u32, after: u32| json!({"offer": offer, "before": before, "after": after});
    assert_eq!(
        sample["offers"],
        json!([shift("premium".into(), 30, 0), shift("line".into(), 0, 20), shift(Json::Null, 0, 10)])
    );
    assert_eq!([0, 1].map(|at| per_thousand(&sample["values"][at])), [[0.0, 133.0], [10_000.0, 5_333.0]]);
    assert_eq!(sample["underserved"], json!([{"code": "no_value", "before": 0, "after": 10}]));
    assert_eq!(switched["backtest"]["decisions"], 30);

    // 8 times 1.2 is still less than 10.
    let same = run("context_weights", json!({"entries": [{"when": true, "group": "growth", "weight": 20}]}));
    assert_eq!(
        (&same["sample"]["changed"], &same["sample"]["underserved"]),
        (&json!(0), &json!([])),
        "{same}"
    );
    assert_eq!(per_thousand(&same["sample"]["values"][0]), [10_000.0; 2]);
    assert_eq!(
        (&same["backtest"]["changed"], same["backtest"]["value"]["gain"]["value"].as_f64()),
        (&json!(0), Some(0.0))
    );

    let cancelled = path(begin("learning", "learning", json!({})).ok());
    let state = client.send("DELETE", &cancelled, &[], b"").ok()["state"].take();
    assert!(state != "running" && client.get(&cancelled).ok()["state"] == state);
    assert_eq!(begin("kpi", "other", json!({"active": "clv"})).status, 400);
    assert_eq!(begin("kpi", "kpi", json!({"active": "nps"})).status, 422);
    let expired = client.get("/console/what-ifs/gone");
    assert!(String::from_utf8_lossy(&expired.body).contains("Run the what-if again"), "{expired}");
}
