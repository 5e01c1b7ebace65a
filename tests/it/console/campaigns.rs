//! A marketer schedules, launches and steers campaigns.

use super::agent::start;
use super::browser::Browser;
use crate::harness::until;
use serde_json::json;

const PLAYBOOK: &str = r#"
tenant: {zone: Europe/Berlin, currency: EUR}
explore: {start: 0, steady: 0, ramp: 1d}
tags: [{id: age, type: int, text: age}]
events: [{type: bought}]
outcomes: [{id: purchase, on: bought}]
calendar: [{id: new-year, from: 2100-01-01, to: 2100-01-03}]
offers:
  - {id: weekend, title: Weekend 10 GB, value: {clv: 10}, channels: [sms], content: {sms: {text: Ten GB for you}}}
  - {id: other, title: Other, value: {clv: 900}, content: {sms: {text: Something else}, email: {text: Else}}}
channels:
  sms: {kind: webhook, url: "GATEWAYsms", cost: 0.05}
  email: {kind: webhook, url: "GATEWAYemail"}
"#;

#[test]
#[ignore = "long"]
fn a_campaign_is_scheduled_with_a_budget_launched_as_reviewed_paused_and_resumed() {
    tests::needs!("browser");
    let (_node, client, gateway) = start(PLAYBOOK);
    for age in 21..=50 {
        client.grant(&format!("c-{age}"));
        client.tag(&format!("c-{age}"), &json!({"age": age})).ok();
    }
    let show = |run: &str| client.get(&format!("/v1/campaigns/{run}")).ok();
    let browser = Browser::start(client.server());
    browser.open("/console/campaigns");
    browser.screenshot("campaigns-empty");
    browser.press("New campaign");
    browser.fill("Name", "Friday weekend push");
    browser.choose("Attribute 1", "Age");
    browser.choose("Operator 1", "is more than");
    browser.fill("Value 1", "30");
    browser.screenshot("campaign-audience");
    browser.press("Next");
    browser.choose("Offer", "Weekend 10 GB");
    browser.choose("Channel", "E-mail");
    browser.press("Next");
    browser.see("This offer is not made for e-mail");
    browser.choose("Channel", "SMS");
    browser.screenshot("campaign-offer");
    browser.press("Next");
    browser.fill("Start", "2100-01-01T10:00");
    browser.fill("Budget", "a lot");
    browser.press("Next");
    assert!(browser.error_at("Budget").contains("a lot"));
    browser.fill("Budget", "50");
    browser.check_page("campaign-schedule");
    browser.press("Next");
    browser.choose("Control group of this campaign", "20 %");
    browser.choose("Goal", "Accepted");
    browser.screenshot("campaign-control");
    browser.press("Next");
    let draft = client.get("/v1/campaign-drafts").ok()["drafts"][0]["campaign"].take();
    let recipients = client.json("POST", "/v1/campaign-checks", &draft).ok()["recipients"].as_u64().unwrap();
    assert!((10..20).contains(&recipients), "20 customers, less the control group: {recipients}");
    let cost = format!("EUR 0.{}", recipients * 5);
    for words in ["Age is more than 30", "Friday, 1 January 2100, 10:00", "Ten GB for you", &cost] {
        browser.see(words);
    }
    browser.fill("Send test to", "+491701234567");
    browser.press("Send test message");
    until("the test message arrives", || (gateway.received().len() == 1).then_some(()));
    browser.check_page("campaign-review");

    // A text that changes after the review is not launched unseen.
    let mut offer = client.get("/v1/playbooks/active/items/offers/weekend").ok()["item"].take();
    offer["content"]["sms"]["text"] = json!("Eleven GB for you");
    let edit = json!({"edits": [{"section": "offers", "id": "weekend", "action": "replace", "item": offer}], "activate": true});
    client.json("POST", "/v1/playbooks/edits", &edit).ok();
    browser.press("Schedule campaign");
    browser.see("Nothing was launched");
    browser.see("Eleven GB for you");
    assert_eq!(client.get("/v1/campaigns").ok()["campaigns"], json!([]));

    let twice = "const form = document.querySelector('[value=launch]').form;
        const body = new URLSearchParams(new FormData(form));
        return Promise.all([1, 2].map(() => fetch(form.action, {method: 'POST', body}).then(answer => answer.status)))";
    assert_eq!(browser.run(twice), json!([200, 200]));
    browser.press("Schedule campaign");
    browser.see("The campaign is scheduled");
    browser.screenshot("campaign-scheduled");
    assert_eq!(client.get("/v1/campaigns").ok()["campaigns"].as_array().map(Vec::len), Some(1));
    let run = show("friday-weekend-push");
    assert_eq!(run["outcome"], "accepted");
    assert_eq!(
        json!([
            run["title"],
            run["segment"],
            run["offers"],
            run["channel"],
            run["start"],
            run["budget"],
            run["state"]
        ]),
        json!([
            "Friday weekend push",
            "t.age > 30",
            ["weekend"],
            "sms",
            "2100-01-01T09:00:00Z",
            1000,
            "waiting"
        ])
    );

    // The copy starts at once, for fewer customers, and a hold keeps it from ending before it is paused.
    browser.press("Duplicate");
    browser.fill("Name", "<b>Now</b>");
    browser.fill("Value 1", "40");
    browser.press("Next");
    browser.press("Next");
    browser.press("Next");
    browser.see("Control group of this campaign");
    browser.press("Next");
    client.json("POST", "/v1/holds", &json!({"scope": "channel", "id": "sms", "reason": "test"})).ok();
    browser.press("Launch now");
    browser.see("No results yet");
    assert!(!browser.text().contains("can't be shown"));
    browser.press("Pause");
    browser.see("The campaign is paused");
    assert_eq!(show("b-now-b")["state"], "paused");
    browser.screenshot("campaign-paused");
    let operations = client.get("/console/operations");
    let page = String::from_utf8_lossy(&operations.body);
    let table = page.split_once("Active campaigns").unwrap().1.split_once("</table>").unwrap().0;
    assert!(table.contains("Queued") && !table.contains("Sent"), "{table}");
    browser.press("Resume");
    browser.see("On hold");
    assert_eq!(show("b-now-b")["state"], "waiting");
    client.send("DELETE", "/v1/holds/channel:sms", &[], b"").ok();
    browser.see("Completed");
    browser.see("In the control group");
    browser.check_page("campaign-completed");
    assert_eq!(show("b-now-b")["control_share"], 0.2);
    let counts = show("b-now-b")["counts"].take();
    let sent = counts["delivered"].as_u64().unwrap();
    assert_eq!((&counts["asked"], &counts["reasons"]), (&json!(10), &json!({"holdout": 10 - sent})));
    until("the messages arrive", || (gateway.received().len() as u64 == 1 + sent).then_some(()));
    for message in &gateway.received()[1..] {
        assert!(message.body["customer"].as_str() > Some("c-40"), "{}", message.body);
        assert_eq!(message.body["content"]["text"], "Eleven GB for you");
    }

    browser.go("Campaigns");
    browser.see("<b>Now</b>");
    browser.check_page("campaigns");
    browser.press_in("<b>Now</b>", "Archive");
    browser.see("The campaign is archived");
    assert_eq!(show("b-now-b")["archived"], true);

    browser.open("/console/campaigns/calendar?month=2100-01");
    browser.check_page("campaign-calendar");
    browser.press("Friday weekend push");
    browser.press("Cancel");
    browser.press("Cancel campaign");
    browser.see("The campaign is cancelled");
    assert_eq!(show("friday-weekend-push")["cancelled"], true);
}

#[test]
fn a_launch_never_edits_another_run_and_a_link_launches_nothing() {
    let (_node, client, _gateway) = start(PLAYBOOK);
    let create = |budget: u64| {
        let run = json!({"run": "a", "title": "A", "channel": "sms", "start": "2100-01-01T10:00", "every": "7d", "budget": budget});
        client.json("POST", "/v1/campaigns?create_only=true", &run)
    };
    assert_eq!([create(5).status, create(5).status, create(6).status], [200, 200, 409]);
    assert_eq!(client.get("/v1/campaigns/a").ok()["budget"], 5);
    assert_eq!(client.send("POST", "/v1/campaigns/a/archive", &[], b"").status, 400, "it has not ended");

    let page = |path: &str| String::from_utf8_lossy(&client.get(path).body).into_owned();
    let review = |name: &str| {
        client.json("PUT", "/v1/campaign-drafts/d", &json!({"run": name, "channel": "sms"})).ok();
        page("/console/campaigns/new?draft=d&step=4&do=launch")
    };
    assert!(review("a").contains("exists already"));
    assert!(review("b").contains("Launch now"));
    assert_eq!(client.get("/v1/campaigns/b").status, 404);
    let rounds = page("/console/campaigns/calendar?month=2100-02").matches("/campaigns/id/a\"").count();
    assert_eq!(rounds, 4, "the Fridays of February");
}
