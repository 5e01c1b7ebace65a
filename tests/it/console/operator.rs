//! An operator on duty, who finds out why events are rejected, pauses sending, and sees who changed what.

use super::browser::Browser;
use super::sample::Sample;
use serde_json::json;

#[test]
fn an_operator_finds_rejected_events_and_pauses_sending() {
    tests::needs!("browser");
    let Sample { node, client, gateway: _gateway } = Sample::start();
    let browser = Browser::start(node.server());
    let wrong = json!({"specversion": "1.0", "id": "=w-1", "source": "/shop", "type": "shop.unheard.of", "subject": "c-1"});
    assert_eq!(client.send_event(&wrong).rejected, 1);
    browser.open("/console/operations");
    browser.see("are healthy");
    browser.press("Live events");
    browser.see("shop.unheard.of");
    browser.see("Declare the type under");
    browser.screenshot("events");
    let csv = client.get("/console/operations/events?csv=events");
    assert!(String::from_utf8_lossy(&csv.body).contains("shop.unheard.of,'=w-1,"), "{csv}");
    browser.fill("Customer id", "c-2");
    browser.press("Apply");
    browser.see("No events in the last hour");

    browser.press("Pause sending");
    browser.choose("What to pause", "Sending by SMS");
    browser.fill("Reason", " ");
    browser.press("Pause sending");
    assert_eq!(browser.error_at("Reason"), "This field is required.");
    assert_eq!(browser.value("What to pause"), "channel:sms");
    browser.check_page("pause-error");
    browser.fill("Reason", "the texts are wrong <b>");
    browser.press("Pause sending");
    browser.see("Sending by SMS is paused");
    browser.see("the texts are wrong <b>");
    assert_eq!(client.get("/v1/holds").ok()["holds"][0]["hold"], "channel:sms");
    browser.check_page("operations");

    browser.press("Resume");
    browser.see("Sending has resumed");
    assert_eq!(client.get("/v1/holds").ok()["holds"], json!([]));
}

#[test]
fn counts_do_not_displace_recent_changes() {
    let node = crate::harness::Home::new().start();
    let client = node.client();
    assert!(client.json("POST", "/v1/holds", &json!({"scope": "all", "reason": "a drill"})).status < 300);
    for _ in 0..12 {
        client.json("POST", "/v1/reach", &json!({}));
    }
    let operations = |query: &str| {
        let page = client.get(&format!("/v1/audit{query}")).ok();
        Vec::from_iter(page["entries"].as_array().expect("a list").iter().map(|entry| entry["what"].clone()))
    };
    assert_eq!(operations("?limit=10"), vec![json!("countReach"); 10]);
    assert_eq!(operations("?limit=1&changes=true"), [json!("holdSending")]);
    let page = String::from_utf8(client.get("/console/operations?csv=changes").body).expect("text");
    assert!(page.lines().nth(1).is_some_and(|newest| newest.starts_with("Paused sending,")), "{page}");
}
