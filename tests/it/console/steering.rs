//! A week's steering, each job in the role that would do it.

use super::agent::start;
use super::browser::Browser;
use crate::harness::{Client, until};
use serde_json::{Value as Json, json};

const PLAYBOOK: &str = r#"
tenant: {zone: UTC, currency: EUR}
kpi: {active: clv}
explore: {start: 0, steady: 0, ramp: 1d}
learning: {enabled: false}
tags:
  - {id: age, type: int, text: age}
  - {id: notices, type: int}
  - {id: postbox, type: string, learn: false}
  - {id: nationality, type: string, learn: false}
events: [{type: notice, updates: [{tag: notices, add: 1}]}]
call_reasons: [{id: cancel, title: Wants to cancel, event: notice}]
context_weights: [{when: "has(c.reason)", offer: stay, first: true}]
channels: {app: {kind: inbound}, desk: {kind: inbound}}
offers:
  - {id: pass, title: Day pass, price: 4.9, value: {clv: 300}, content: {app: {body: Pass}}}
  - {id: games, title: Games, value: {clv: 200, lines: 1}, rules: {eligible: t.age < 50}, content: {app: {body: Play}}}
  - {id: music, title: Music, value: {clv: 100, lines: 1}, content: {app: {body: Listen}}}
  - id: stay
    title: Loyalty discount
    value: {clv: 900, lines: 1}
    rules: {applicable: "has(c.reason) && c.reason == 'cancel'"}
"#;

pub fn sign_in(browser: &Browser, client: &Client, role: &str, path: &str) {
    let token = client.json("POST", "/v1/access/tokens", &json!({"name": role, "role": role})).ok();
    browser.open("/console/sign-in");
    browser.fill("Token", token["token"].as_str().unwrap());
    browser.press("Sign in");
    browser.see("Sign out");
    browser.open(path);
}

fn visit(client: &Client, customer: &str, age: u32) -> Json {
    client.grant(customer);
    client.tag(customer, &json!({"age": age, "postbox": customer, "nationality": format!("n{age}")})).ok();
    client.decide(customer, &json!({"channel": "app"})).ok()
}

#[test]
fn a_team_steers_without_an_engineer() {
    tests::needs!("browser");
    let (_node, client, _gateway) = start(PLAYBOOK);
    let browser = Browser::start(client.server());
    for number in 0..120 {
        visit(&client, &format!("c-{number}"), [20, 70][number % 2]);
    }

    sign_in(&browser, &client, "agent", "/console/customers/c-0");
    assert!(!browser.text().contains("Loyalty discount"));
    browser.press("Wants to cancel");
    browser.see("I can offer you “Loyalty discount”");
    browser.check_page("call-reason");
    browser.open("/console/frame/c-1?reason=cancel");
    browser.see("Loyalty discount");
    assert_eq!(["c-0", "c-1"].map(|customer| client.value(customer, "notices")), [json!(1), Json::Null]);
    let report =
        |reason| client.json("POST", "/v1/customers/c-2/calls", &json!({"reason": reason, "call_id": "7"}));
    assert_eq!(["cancel", "cancel", "other"].map(|reason| report(reason).status), [204, 204, 422]);
    assert_eq!(client.value("c-2", "notices"), 1);

    sign_in(&browser, &client, "marketer", "/console/reports/fairness");
    browser.choose("Compare customers by", "Age");
    browser.press("Compare");
    browser.see("Games");
    browser.check_page("fairness");
    assert!(!browser.text().contains("Day pass"));

    browser.open("/console/offers/id/pass");
    browser.press("Stop");
    browser.fill("Reason", "It costs 49");
    browser.check_page("stop-offer");
    browser.press("Stop the offer");
    browser.see("Resuming needs one of the roles");
    assert_eq!(visit(&client, "during", 20)["items"][0]["offer"], "games");

    sign_in(&browser, &client, "publisher", "/console/offers/id/pass");
    browser.check_page("stopped-offer");
    browser.press("Edit");
    browser.fill("Price", "5.9");
    browser.press("Review");
    browser.press("Publish");
    browser.press("Resume");
    browser.see("The offer has resumed");
    let resumed = until("the offer is back", || {
        let decision = visit(&client, "after", 20);
        decision["items"].as_array()?.iter().find(|item| item["offer"] == "pass").cloned()
    });
    assert_eq!(resumed["price"], 5.9);
    browser.open("/console/reports/fairness");
    browser.see("By Age");
    browser.see("Compared ");
    assert_eq!(browser.value("Compare customers by"), "age");
    let choices = until("the preflight of the publication has found the groups", || {
        Some(client.get("/console/reports/fairness").page_text().to_lowercase())
            .filter(|text| text.contains("nationality"))
    });
    assert!(!choices.contains("postbox"), "{choices}");

    let stop = json!({"scope": "offer", "id": "pass", "stop": true, "reason": "Checking."});
    client.json("POST", "/v1/holds", &stop).ok();
    browser.open("/console/offers/id/pass");
    browser.see(": Checking.");
    assert!(!browser.text().contains("Checking.."));
    client.send("DELETE", "/v1/holds/stop:pass", &[], b"").ok();
    browser.press("Resume");
    browser.see("It had already been resumed");

    for offer in ["pass", "games", "music"] {
        browser.open(&format!("/console/offers/id/{offer}"));
        browser.press("Add variant");
        browser.fill("Name", &format!("Test {offer}"));
        browser.fill("Body", "Shorter");
        browser.press("Review");
        browser.press("Publish");
        browser.see("Too early to tell");
    }
    until("a customer is in all three tests", || {
        (visit(&client, "tested", 20)["experiments"].as_array()?.len() == 3).then_some(())
    });

    browser.open("/console/settings/strategy");
    browser.choose("KPI", "Lines");
    browser.press("Review");
    browser.see("Offer Day pass: stops, because it has no value in the KPI lines");
    browser.check_page("review-of-a-kpi");
    browser.press("See what would change");
    browser.see("Top offer changes");
    browser.see("would no longer come first in any replayed decision");
    browser.check_page("what-if-in-the-review");

    browser.press("Save as draft");
    browser.press("See what would change");
    browser.see("Top offer changes");
    browser.check_page("what-if-in-a-draft");
}

#[test]
#[ignore = "long"]
fn a_marketer_adds_a_kpi_boosts_any_group_and_reads_the_amount_of_an_event() {
    tests::needs!("browser");
    let offer = |number| format!("  - {{id: o{number}, group: g{number:02}, value: {{clv: 1}}}}\n");
    let playbook = PLAYBOOK.replace("events: [", "events: [{type: topup, data: {amount: number}}, ");
    let (_node, client, _gateway) = start(&(playbook + &String::from_iter((0..30).map(offer))));
    let item = |path: &str| client.get(&format!("/v1/playbooks/active/items/{path}")).ok()["item"].take();
    let browser = Browser::start(client.server());

    browser.open("/console/settings/strategy");
    browser.see("Reason is known");
    browser.choose("Another group", "G29");
    browser.press("Show its boost");
    browser.fill("G29", "20");
    browser.press("Add a KPI");
    browser.fill("Name of the new KPI", "margin");
    browser.choose("First offer with a value", "Music");
    browser.fill("That value", "3");
    browser.press("Review");
    browser.press("Publish");
    browser.see("Margin (no value for 33 offers)");
    assert_eq!(item("context_weights/context_weights")["entries"][1]["group"], "g29");

    browser.open("/console/journeys/new");
    browser.press("Blank journey");
    browser.fill("Journey name", "Thanks");
    browser.choose("Entry event", "topup");
    browser.choose("Attribute 1", "The event's amount");
    browser.choose("Operator 1", "is at least");
    browser.fill("Value 1", "20");
    browser.see("The event's amount is at least 20");
    browser.check_page("journey-event-rule");
    browser.press("Add a step after Entry");
    browser.press("Goal");
    browser.press("Review");
    browser.press("Publish");
    browser.see("Published");
    assert_eq!(item("journeys/thanks")["entry"]["when"], "data.amount >= 20");
}
