//! Small jobs at the edges of experiments, the desk and uploads, each of which once misled its user.

use super::agent::start;
use super::browser::Browser;
use super::steering::sign_in;
use crate::harness::{Client, Gateway, Home, until};
use serde_json::json;

const PLAYBOOK: &str = r#"
tenant: {zone: UTC, currency: EUR}
purposes: {profiling: {default_basis: legitimate_interest}}
tags: [{id: age, type: int, text: age}]
events: [{type: notice}]
audiences: [{id: adults, title: Adults, match: "t.age >= 18"}]
partners: [{id: beans}]
channels: {app: {kind: inbound}, desk: {kind: inbound}, sms: {kind: webhook, url: "GATEWAYsms"}}
offers:
  - {id: pass, title: Day pass, family: data-plan, value: {clv: 300}, content: {default: {body: The usual words}}}
  - {id: stay, title: Loyalty discount, value: {clv: 1}, content: {default: {body: Stay}}}
experiments:
  - {id: spring, salt: s, overlaps: true, until: 2020-05-01, arms: [{id: a, share: 0.5}, {id: b, share: 0.5, content: {pass: {app: {body: Old}}}}]}
"#;

#[test]
fn a_test_follows_an_ended_one_and_shows_what_it_compares() {
    tests::needs!("browser");
    let (_node, client, _gateway) = start(PLAYBOOK);
    let browser = Browser::start(client.server());
    let form = "/console/experiments/new?offer=pass&channel=app";

    sign_in(&browser, &client, "publisher", form);
    browser.fill("Name", "Весна");
    browser.fill("Body", "Fewer words");
    browser.run("document.querySelector('[name=until]').value = '2020-01-01'");
    browser.press("Review");
    assert!(browser.error_at("Last day").contains("has passed"));
    browser.run("document.querySelector('[name=until]').value = ''");
    browser.press("Review");
    browser.press("Publish");

    browser.see("Too early to tell");
    assert!(browser.current_path().ends_with("/vesna"), "{}", browser.current_path());
    browser.see("The usual words");
    browser.check_page("experiment-with-its-control");
    browser.press("Use this text");
    browser.see("The usual words");
    browser.check_page("review-of-a-winner");

    browser.open(form);
    browser.see("The experiment Vesna still tests this text");
}

#[test]
fn a_call_reason_is_set_up_with_choices_and_its_event_is_seen() {
    tests::needs!("browser");
    let (_node, client, _gateway) = start(PLAYBOOK);
    let browser = Browser::start(client.server());
    client.grant("S-1005");
    client.tag("S-1005", &json!({"age": 30})).ok();

    sign_in(&browser, &client, "publisher", "/console/settings");
    browser.press("Call reasons");
    browser.press("New call reason");
    browser.fill("Name", "Cancel");
    browser.fill("Button", "Wants to cancel");
    browser.choose("A click sends the event", "notice");
    browser.press("Review");
    browser.press("Publish");
    browser.see("Sends the event");
    browser.check_page("call-reasons");

    browser.open("/console/settings/new/context_weights");
    browser.choose("Reason for the call", "Wants to cancel");
    browser.choose("Comes first", "Yes");
    browser.choose("Only the offer", "Loyalty discount");
    browser.press("Review");
    browser.press("Publish");
    browser.see("Published");

    browser.open("/console/offers/id/stay/edit");
    assert_eq!(browser.run("return document.querySelector('[name=replaces]').tagName"), "SELECT");
    let families =
        browser.run("return [...document.querySelector('[name=family]').list.options].map(it => it.value)");
    assert!(families.as_array().unwrap().contains(&json!("data-plan")), "{families}");

    sign_in(&browser, &client, "agent", "/console/customers?id=s-1005");
    browser.press("Wants to cancel");
    browser.see("Best offer Loyalty discount");
    assert!(client.get("/v1/events/last?type=notice").ok()["at"].is_string());

    sign_in(&browser, &client, "admin", "/console/customers/S-1005?reason=cancel&whole=1");
    browser.see("Ahead because");
    client.decide("S-1005", &json!({"channel": "app"})).ok();
    let text = browser.download("Download data");
    assert!(text.contains("title: Day pass") && text.contains(" UTC\n"), "{text}");
    assert!(
        ["propensity", "decision id", "Internal state"].iter().all(|word| !text.contains(word)),
        "{text}"
    );
}

#[test]
fn a_large_upload_a_wizard_and_a_partners_second_offer_say_what_is_true() {
    tests::needs!("browser");
    let (_node, client, _gateway) = start(PLAYBOOK);
    let browser = Browser::start(client.server());
    client.grant("ann");
    client.tag("ann", &json!({"age": 30})).ok();

    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("large.csv");
    std::fs::write(&file, "customer,age\n".to_owned() + &"ann,30\n".repeat(1_300_000)).unwrap();
    browser.open("/console/import");
    browser.upload("CSV file", &file);
    browser.press("Upload");
    browser.see("A form takes up to 8 MB");

    browser.open("/console/campaigns/new");
    browser.choose("Audience", "Adults");
    browser.see("No further conditions");

    let stop = json!({"scope": "offer", "id": "pass", "stop": true, "reason": "Checking"});
    client.json("POST", "/v1/holds", &stop).ok();
    browser.open("/console/offers/id/pass");
    browser.see("Stopped in every channel");
    assert!(!browser.text().contains("by anybody"));

    browser.open("/console/campaigns/new");
    browser.fill("Name", "Spring");
    browser.press("Next");
    browser.choose("Offer", "Day pass");
    browser.choose("Channel", "SMS");
    for _ in 0..3 {
        browser.press("Next");
    }
    browser.see("paused under Operations");

    let token = client.json("POST", "/v1/access/tokens", &json!({"name": "b", "role": "partner:beans"})).ok();
    browser.open("/console/sign-in");
    browser.fill("Token", token["token"].as_str().unwrap());
    browser.press("Sign in");
    for _ in 0..2 {
        browser.open("/console/offers/new");
        browser.fill("Name", "Coffee");
        browser.tick("App");
        browser.fill("App body", "A cup");
        browser.press("Send proposal");
        browser.see("Your proposal was sent");
    }
    until("both proposals wait", || {
        (client.get("/v1/proposals/beans/offers").ok()["offers"].as_array()?.len() == 2).then_some(())
    });
}

#[test]
fn operations_calls_no_gateway_healthy_that_was_down_before_a_restart() {
    let mut gateway = Gateway::new();
    let home = Home::new();
    let dir = home.path().join("own-playbook");
    std::fs::create_dir(&dir).unwrap();
    std::fs::write(dir.join("all.yaml"), PLAYBOOK.replace("GATEWAY", &gateway.url(""))).unwrap();
    let home = home.with_playbook(dir);
    let page = |client: &Client, path: &str| String::from_utf8(client.get(path).body).unwrap();

    gateway.stop();
    let node = home.start();
    (0..40).for_each(|number| node.client().grant(&format!("c{number}")));
    node.client()
        .json("POST", "/v1/campaigns", &json!({"run": "a", "channel": "sms", "offers": ["pass"]}))
        .ok();
    until("messages wait for the gateway, and not for their expiry", || {
        page(node.client(), "/console/operations/messages")
            .contains("As soon as the gateway takes it")
            .then_some(())
    });
    node.terminate();

    let node = home.start();
    let operations = page(node.client(), "/console/operations");
    assert!(!operations.contains("gateways are healthy"), "{operations}");
}
