//! An agent talks with a customer.

use super::browser::Browser;
use crate::harness::{Client, Gateway, Home, Node, until};
use serde_json::{Value as Json, json};

const PLAYBOOK: &str = r#"
tenant: {zone: Europe/Berlin, currency: EUR}
aliases: [{kind: phone, country: DE}]
explore: {start: 0, steady: 0, ramp: 1d}
tags:
  - {id: first_name, type: string}
  - {id: age, type: int, text: age}
  - {id: plan, type: string}
  - {id: monthly_charges, type: number}
  - {id: contract_end_at, type: time}
  - {id: open_complaints, type: int}
caps: [{id: shown, match: "c.purpose == 'marketing'", subject: customer, limit: 9, window: {rolling: 7d}, counts: shown}]
suppress: [{on: rejected, count: 1, scope: offer, then: forever}, {on: accepted, count: 1, scope: offer, then: 30d}]
orders: [{id: add-product, to: crm, done_when: taken, data: {product: c.offer}}]
offers:
  - {id: tv, title: TV pack, price: 9.9, value: {clv: 300}, content: {desk: {script: Fifty channels}, sms: {text: TV}}}
  - {id: data, title: Data boost, price: 4.9, order: add-product, value: {clv: 200}}
  - {id: music, title: Music, value: {clv: 100}}
  - {id: senior, title: Senior plan, value: {clv: 900}, rules: {eligible: "t.age >= 65"}}
channels:
  sms: {kind: webhook, url: "GATEWAYsms"}
  crm: {kind: webhook, url: "GATEWAYcrm"}
  desk: {kind: inbound}
"#;

/// A node with one playbook file, in which `GATEWAY` stands for the gateway's address.
pub fn start(playbook: &str) -> (Node, Client, Gateway) {
    let home = Home::new();
    let gateway = Gateway::new();
    let dir = home.path().join("own-playbook");
    std::fs::create_dir(&dir).unwrap();
    std::fs::write(dir.join("all.yaml"), playbook.replace("GATEWAY", &gateway.url(""))).unwrap();
    let node = home.with_playbook(dir).start();
    let client = Client::new(node.server());
    (node, client, gateway)
}

fn offers_of(list: &Json) -> Vec<&str> {
    list.as_array().unwrap().iter().map(|item| item["offer"].as_str().unwrap()).collect()
}

#[test]
fn an_agent_finds_a_caller_and_records_responses_an_opt_out_and_data_requests() {
    tests::needs!("browser");
    let (_node, client, gateway) = start(PLAYBOOK);
    client.grant("ann");
    let name = "Ann <script>alert(1)</script>";
    let tags = json!({"first_name": name, "age": 40, "plan": "Smart M", "monthly_charges": 29.9,
                      "contract_end_at": "2100-03-01T12:00:00Z", "open_complaints": 2});
    client.tag("ann", &tags).ok();
    client.json("PUT", "/v1/customers/ann/aliases/%2B491701234567", &json!({})).ok();
    let browser = Browser::start(client.server());
    let search = |typed: &str| {
        browser.fill("Phone number, e-mail address or customer ID", typed);
        browser.press("Search");
    };
    browser.open("/console/customers");
    search("0170 1234568");
    browser.see("No customer found");
    browser.screenshot("customer-not-found");
    search("0170 1234567");
    for words in [name, "Smart M", "EUR 29.90", "1 Mar 2100", "Open complaints", "Fifty channels"] {
        browser.see(words);
    }
    browser.check_page("customer");

    browser.press("Show the whole decision");
    browser.see("Of 4 offers, each stage removed");
    browser.check_page("customer-decision");

    browser.fill("Offer that the customer asks for", "senior");
    browser.press("Explain");
    browser.see("Required: Age is at least 65. Age is 40");

    assert!(!browser.text().contains("0 of 9 used"));
    browser.press_in("Best offer", "Decline");
    browser.press("Record rejection");
    browser.see("Choose a reason");
    browser.choose("Reason", "Too expensive");
    browser.screenshot("customer-decline");
    browser.press("Record rejection");
    browser.see("The rejection is recorded");
    assert_eq!(offers_of(&client.view("ann")["contacts"]), ["tv"], "the other offers use no cap");

    browser.press_in("Best offer", "Accept");
    browser.see("EUR 4.90");
    browser.screenshot("customer-order");
    assert_eq!(client.view("ann")["orders"], json!([]), "nothing is ordered before the confirmation");
    let twice = "const form = document.querySelector('form.dialog'), body = new URLSearchParams(new FormData(form));
        return Promise.all([1, 2].map(() => fetch(form.action, {method: 'POST', body}).then(answer => answer.status)))";
    assert_eq!(browser.run(twice), json!([200, 200]));
    browser.press("Place order");
    browser.see("2 of 9 used");
    let view = client.view("ann");
    assert_eq!((offers_of(&view["answers"]), offers_of(&view["orders"])), (vec!["tv", "data"], vec!["data"]));
    until("the order arrives", || (gateway.received().len() == 1).then_some(()));

    browser.press("Ask in a week");
    browser.press_in("Pinned and suppressed", "Remove");
    browser.see("The override is removed");
    assert_eq!(client.view("ann")["overrides"], json!([]));

    let marketing = || client.get("/v1/customers/ann/consents").ok()["permitted"]["marketing"].take();
    browser.press_in("SMS", "Opt out");
    browser.see("Some channels");
    assert_eq!(marketing(), json!({"any": true, "desk": true, "sms": false}));
    browser.press_in("Marketing", "Opt out of all");
    browser.see("Nothing to offer");
    assert_eq!(marketing(), json!({"any": false, "desk": false, "sms": false}));

    assert!(browser.download("Download data").contains("Consents and opt-outs, oldest first"));
    let data: Json = serde_json::from_str(&browser.download("As JSON")).unwrap();
    assert_eq!(data["view"]["tags"]["first_name"]["value"], name);
    assert!(data["facts"].to_string().contains("too expensive"), "{}", data["facts"]);

    browser.press("Request erasure");
    browser.press("Request erasure");
    browser.see("Erasure requested");
    browser.screenshot("customer-erasure");
    assert_eq!(client.get("/v1/erasure-requests").ok()["requests"][0]["customer"], "ann");
    browser.go("Customers");
    browser.screenshot("customers");
    browser.press("ann");
    browser.press("Erase now");
    browser.press("Erase for good");
    browser.see("No open erasure requests");
    assert_eq!(client.view("ann")["revision"], 0);
}

#[test]
fn a_caller_is_found_by_any_spelling_and_a_mistyped_number_creates_nobody() {
    let (_node, client, _gateway) = start(PLAYBOOK);
    for id in ["+491701234567", "491719876543", "bob@example.com"] {
        client.json("PUT", &format!("/v1/customers/{id}/consents"), &crate::harness::client::grants()).ok();
    }
    let found = |typed: &str| client.get(&format!("/v1/customers/{typed}/matches")).ok()["customers"].take();
    for typed in ["0170%201234567", "0049170-1234567", "%2B49%20(0)170%20123%2045%2067", "491701234567"] {
        assert_eq!(found(typed), json!(["+491701234567"]), "{typed}");
    }
    assert_eq!(found("0171%2F9876543").as_array().map(Vec::len), Some(1));
    assert_eq!(found("Bob@Example.COM"), json!(["bob@example.com"]));
    assert_eq!(found("01701234568"), json!([]));

    let page = client.get("/console/frame/%2B491701234567");
    assert!(page.header("content-security-policy").contains("frame-ancestors 'self'"));
    let cookie = page.header("set-cookie").split(';').next().unwrap();
    let headers = [("content-type", "application/x-www-form-urlencoded"), ("cookie", cookie)];
    for place in ["customers", "frame"] {
        let path = format!("/console/{place}/01701234568");
        assert_eq!(client.get(&path).status, 404);
        for action in ["granted", "withdrawn", "pin", "accepted", "request_erasure"] {
            let token = cookie.split_once('=').unwrap().1;
            let form =
                format!("form={token}&once=1&confirmed=1&do={action}&offer=tv&purpose=marketing&channel=any");
            let sent = client.send("POST", &path, &headers, form.as_bytes());
            assert_eq!(
                client.send("GET", sent.header("location"), &headers[1..], b"").status,
                404,
                "{action}"
            );
        }
    }
    assert_eq!(client.send("POST", "/v1/customers/01701234568/erasure-request", &[], b"").status, 404);
    assert_eq!(client.view("01701234568")["revision"], 0);
}

#[test]
fn the_offer_that_an_agent_picks_from_a_list_is_not_compared_with_the_control_group() {
    let more = "events: [{type: bought}]\noutcomes: [{id: purchase, on: bought}]\n\
                holdouts: [{id: universal, share: 0.0001, salt: u}]\n";
    let (_node, client, _gateway) = start(&format!("{PLAYBOOK}{more}"));
    client.grant("ann");
    let decision = client.decide("ann", &json!({"channel": "desk", "offers": ["music"]})).ok();
    assert_eq!(offers_of(&decision["items"]), ["music"]);
    let group = |offer: &str| {
        let groups = client.get(&format!("/v1/reports/offer/{offer}")).ok()["groups"].take();
        Some(groups.as_array()?.iter().find(|group| group["customers"] == 1)?["id"].clone())
    };
    assert_eq!(until("the exposure is counted", || group("music")), "follow_up");
    assert_eq!(until("the exposure is counted", || group("tv")), "optimised");
}
