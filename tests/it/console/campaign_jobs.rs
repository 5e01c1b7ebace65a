//! Work with campaigns beyond a first launch: drafts and approval, changes, comparison, and a customer who got nothing.

use super::agent::start;
use super::browser::Browser;
use crate::harness::{Client, Gateway, Node, until};
use serde_json::{Value as Json, json};

const PLAYBOOK: &str = r#"
tenant: {zone: Europe/Berlin, currency: EUR}
aliases: [{kind: phone, country: DE}]
explore: {start: 0, steady: 0, ramp: 1d}
tags: [{id: age, type: int}]
events: [{type: joined}]
offers: [{id: weekend, title: Weekend 10 GB, value: {clv: 10}, channels: [sms], content: {sms: {text: "Ten GB at {{ t.age }}"}}}]
journeys:
  - id: welcome
    entry: {on: joined, when: "t.age > 25"}
    steps:
      - {id: greet, message: {channel: sms, purpose: marketing, content: {text: Hello}}, then: rest}
      - {id: rest, wait: {for: 7d}, then: remind}
      - {id: remind, message: {channel: sms, purpose: marketing, content: {text: Again}}, then: end}
channels: {sms: {kind: webhook, url: "GATEWAYsms", cost: 0.05}}
"#;

/// The customers `c-21` to `c-32`, each of that age.
fn site() -> (Node, Client, Gateway, Browser) {
    let (node, client, gateway) = start(PLAYBOOK);
    for age in 21..=32 {
        client.grant(&format!("c-{age}"));
        client.tag(&format!("c-{age}"), &json!({"age": age})).ok();
    }
    let browser = Browser::start(client.server());
    browser.open("/console/campaigns");
    (node, client, gateway, browser)
}

fn begin(client: &Client, mut run: Json) {
    (run["channel"], run["offers"]) = (json!("sms"), json!(["weekend"]));
    client.json("POST", "/v1/campaigns", &run).ok();
}

fn show(client: &Client, run: &str) -> Json {
    client.get(&format!("/v1/campaigns/{run}")).ok()
}

fn ended(client: &Client, run: &str) -> Json {
    until("the run ends", || Some(show(client, run)).filter(|run| run["state"] == "ended"))
}

#[test]
#[ignore = "long"]
fn a_marketer_finishes_a_draft_later_tests_and_submits_it_and_a_publisher_approves_it() {
    tests::needs!("browser");
    const NAME: &str = "<i>Spring</i>";
    let (_node, client, gateway, browser) = site();
    browser.go("Settings");
    browser.press("Test recipients");
    browser.fill("Name", "<b>Mia</b>");
    browser.fill("Number or address", "0170 5550123");
    browser.fill("Customer ID", "c-30");
    browser.press("Add recipient");
    browser.see("<b>Mia</b>");
    browser.check_page("test-recipients");
    let [marketer, publisher] = ["marketer", "publisher"].map(|role| {
        client.json("POST", "/v1/access/tokens", &json!({"name": role, "role": role})).ok()["token"].take()
    });
    let sign_in = |token: &Json, menu: &str| {
        browser.open("/console/sign-in");
        browser.fill("Token", token.as_str().unwrap());
        browser.press("Sign in");
        browser.go(menu);
    };
    let next = |steps: usize| (0..steps).for_each(|_| browser.press("Next"));

    sign_in(&marketer, "Campaigns");
    browser.press("New campaign");
    browser.fill("Name", NAME);
    next(1);
    browser.run("history.back()");
    assert_eq!(browser.value("Name"), NAME);
    next(1);
    browser.choose("Offer", "Weekend 10 GB");
    browser.press("Save and close");
    browser.check_page("campaign-drafts");

    sign_in(&marketer, "Campaigns");
    browser.press(NAME);
    next(2);
    browser.fill("Budget", "500");
    next(2);
    browser.choose("Test recipient", "<b>Mia</b>");
    browser.press("Send test message");
    browser.see("Test message sent to +491705550123");
    browser.see("Ten GB at 30");
    assert_eq!(gateway.received()[0].body["content"]["text"], "Ten GB at 30");
    browser.check_page("campaign-review-marketer");
    browser.press("Submit for approval");

    sign_in(&publisher, "Drafts");
    browser.press(NAME);
    browser.check_page("campaign-approval");
    browser.fill("Reason for rejecting", "<b>Too much</b>");
    browser.press("Reject");
    sign_in(&marketer, "Campaigns");
    browser.press(NAME);
    browser.see("Rejected by publisher: <b>Too much</b>");
    next(2);
    browser.fill("Budget", "0,25");
    next(2);
    browser.press("Submit for approval");
    assert_eq!(client.get("/v1/campaigns").ok()["campaigns"], json!([]));

    sign_in(&publisher, "Drafts");
    browser.press(NAME);
    browser.press("Approve and launch");
    let run = ended(&client, "i-spring-i");
    assert_eq!(
        json!([run["offers"], run["budget_amount"], run["counts"]["delivered"]]),
        json!([["weekend"], 0.25, 5])
    );
    assert_eq!(client.get("/v1/campaign-drafts").ok()["drafts"], json!([]));
    browser.run("history.back()");
    browser.see("This draft is closed");
}

#[test]
#[ignore = "long"]
fn a_message_is_written_in_the_wizard_and_launched_once_its_fault_is_fixed() {
    tests::needs!("browser");
    let (_node, _client, gateway, browser) = site();
    browser.press("New campaign");
    browser.fill("Name", "<i>News</i>");
    browser.press("Next");
    browser.check_page("campaign-content");
    browser.press("Write a message");
    browser.fill("SMS text", "News at {{ t.age }}. Stop: {{ unsubscribe_url }}");
    browser.see("per message");
    browser.check_page("campaign-message");
    (0..3).for_each(|_| browser.press("Next"));
    browser.see("Set the address for links");
    assert!(!browser.text().contains("Launch now"));
    browser.check_page("campaign-blocked");
    browser.press("Edit the message");
    browser.fill("SMS text", "News at {{ t.age }}");
    (0..2).for_each(|_| browser.press("Next"));
    browser.choose("Control group of this campaign", "None");
    browser.press("Next");
    browser.press("Launch now");
    until("the messages arrive", || (gateway.received().len() == 12).then_some(()));
    assert!(gateway.received().iter().any(|message| message.body["content"]["text"] == "News at 30"));
}

#[test]
#[ignore = "long"]
fn a_publisher_moves_a_campaign_and_raises_a_running_and_a_spent_budget() {
    tests::needs!("browser");
    let (_node, client, gateway, browser) = site();
    let later = json!({"run": "later", "start": "2100-01-01T10:00", "every": "3d", "budget": 70, "control_share": 0.025});
    begin(&client, later);
    let mut expected = show(&client, "later");
    browser.go("Campaigns");
    browser.press("later");
    browser.press("Reschedule");
    browser.fill("Start", "2100-01-04T10:00");
    browser.press("Next");
    browser.press("Next");
    browser.check_page("campaign-change");
    browser.press("Schedule campaign");
    browser.see("Monday, 4 January 2100");
    for field in ["start", "next_start", "round_at"] {
        expected[field] = json!("2100-01-04T09:00:00Z");
    }
    expected["title"] = json!("later");
    assert_eq!(show(&client, "later"), expected);

    begin(&client, json!({"run": "weekly", "every": "week", "budget_amount": 1}));
    begin(&client, json!({"run": "small", "budget_amount": 0.2}));
    until("the first round is over", || (show(&client, "weekly")["round"] == 2).then_some(()));
    assert_eq!(ended(&client, "small")["counts"]["delivered"], 4);
    for (run, button) in [("weekly", "Change budget"), ("small", "Raise budget")] {
        browser.go("Campaigns");
        browser.press(run);
        browser.check_page("campaign-with-budget");
        browser.press(button);
        browser.fill("Budget", "5");
        browser.check_page("campaign-budget");
        browser.press("Save budget");
        assert_eq!(show(&client, run)["budget"], 100);
    }
    browser.see("Completed");
    assert_eq!(ended(&client, "small")["counts"]["delivered"], 12);
    until("the messages arrive", || (gateway.received().len() == 24).then_some(()));
}

#[test]
#[ignore = "long"]
fn a_marketer_compares_campaigns_and_reads_and_pauses_a_journey() {
    tests::needs!("browser");
    let (_node, client, gateway, browser) = site();
    begin(&client, json!({"run": "young", "title": "<b>Young</b>", "segment": "t.age <= 25"}));
    until("the messages arrive", || (gateway.received().len() == 5).then_some(()));
    for message in gateway.received() {
        let response = json!({"contact_id": message.body["contact_id"], "response": "accepted"});
        client.respond(message.body["customer"].as_str().unwrap(), &response).ok();
    }
    begin(&client, json!({"run": "older", "title": "Older", "segment": "t.age > 25"}));
    client.json("POST", "/v1/campaigns", &json!({"run": "enter", "journey": "welcome"})).ok();
    until("all is counted", || {
        let reached = client.get("/v1/journeys/welcome/messages").ok()["reached"].take();
        let counts = json!([
            show(&client, "young")["messages"]["accepted"],
            show(&client, "older")["messages"]["sent"],
            reached
        ]);
        (counts == json!([5, 7, {"greet": 7, "rest": 7}])).then_some(())
    });
    browser.go("Campaigns");
    browser.press_in("<b>Young</b>", "Compare");
    browser.choose("Second campaign", "Older");
    browser.press("Show");
    for words in ["<b>Young</b> is accepted more often", "Sent 5 7", "Accepted 5 –", "Cost EUR 0.25 EUR 0.35"]
    {
        browser.see(words);
    }
    browser.check_page("campaigns-compared");

    browser.go("Journeys");
    browser.press("Welcome");
    browser.see("7 reached this step");
    browser.see("0 reached this step");
    browser.press("Pause");
    browser.fill("Reason", "<b>Wrong text</b>");
    browser.press("Pause sending");
    browser.see("<b>Wrong text</b>. It sends nothing");
    assert_eq!(client.get("/v1/holds").ok()["holds"][0]["hold"], "journey:welcome");
    browser.check_page("journey-paused");
    browser.press("Resume");
    assert_eq!(client.get("/v1/holds").ok()["holds"], json!([]));
    assert_eq!(browser.current_path(), "/console/journeys/id/welcome");
}

#[test]
fn the_page_of_a_campaign_explains_why_a_customer_did_not_get_its_message() {
    tests::needs!("browser");
    let (_node, client, _gateway, browser) = site();
    client.json("PUT", "/v1/customers/c-30/aliases/%2B491705550123", &json!({})).ok();
    let stop = json!([{"purpose": "marketing", "channel": "any", "state": "withdrawn"}]);
    client.json("PUT", "/v1/customers/c-30/consents", &stop).ok();
    begin(&client, json!({"run": "friday", "title": "Friday SMS", "segment": "t.age > 25"}));
    ended(&client, "friday");
    browser.go("Campaigns");
    browser.press("Friday SMS");
    for (typed, id, reason) in [("0170 5550123", "c-30", "consent"), ("c-21", "c-21", "audience")] {
        browser.fill("Customer ID or phone number", typed);
        browser.press("Explain");
        let answer = client.get(&format!("/v1/customers/{id}/campaigns/friday")).ok();
        let summary = serde_json::from_value::<node_api::delivery::RunExplanation>(answer).unwrap().summary();
        assert!(summary.contains(reason), "{summary}");
        browser.see(&summary);
    }
}
