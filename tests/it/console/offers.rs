//! Offers, caps and approvals, as a marketer uses them.

use super::browser::Browser;
use super::sample::Sample;
use serde_json::{Value as Json, json};

fn item(sample: &Sample, path: &str) -> Json {
    sample.client.get(&format!("/v1/playbooks/active/items/{path}")).ok()["item"].take()
}

#[test]
fn a_marketer_creates_tests_and_publishes_an_offer_without_yaml() {
    tests::needs!("browser");
    let sample = Sample::start();
    let browser = Browser::start(sample.client.server());
    browser.open("/console/offers");
    browser.check_page("offers");
    browser.press("New offer");
    browser.screenshot("offer-new");
    browser.fill("Name", "Weekend 10 GB");
    browser.fill("Price", "4,99");
    browser.choose("Billing period", "Every week");
    browser.fill("Value (CLV)", "5000");
    browser.choose("Attribute 1", "Kind of contract");
    browser.choose("Value 1", "prepaid");
    browser.press("Add condition");
    browser.choose("Attribute 2", "Age");
    browser.choose("Operator 2", "is less than");
    browser.fill("Value 2", "30");
    browser.fill("Control group size", "10");
    browser.tick("SMS");
    browser.fill("SMS text", "10 GB this weekend for just ");
    browser.press("Insert placeholder");
    browser.choose("Placeholder", "Price");
    browser.press("Insert");
    browser.see("About 36 characters · 1 part");
    browser.fill("SMS text (German)", "10 GB am Wochenende für {{ price }} EUR");
    browser.tick("App");
    browser.fill("App title", "Weekend 10 GB");
    browser.fill("App body", "Stream all weekend.");
    browser.fill("App title (German)", "Wochenende 10 GB");
    browser.fill("App body (German)", "Streamen, das ganze Wochenende.");
    browser.see("Streamen, das ganze Wochenende.");
    browser.choose("Message to test", "SMS (German)");
    browser.fill("Send test to", "+491701234567");
    browser.press("Send test message");
    browser.see("Test message sent to +491701234567");
    browser.check_page("offer-editor");
    let received = sample.gateway.received();
    let sent = Vec::from_iter(
        received.iter().map(|message| (&message.body["to"], &message.body["content"]["text"])),
    );
    assert_eq!(sent, [(&json!("+491701234567"), &json!("10 GB am Wochenende für 4,99 EUR"))]);

    browser.press("Review");
    browser.see("New control group");
    assert_eq!(sample.client.get("/v1/playbooks/active/items/offers/weekend-10-gb").status, 404);
    browser.screenshot("offer-review-new");
    browser.press("Publish");
    browser.see("Published: Create offer Weekend 10 GB");
    browser.see("EUR 4.99 a week");
    browser.check_page("offer");
    assert_eq!(item(&sample, "holdouts/weekend-10-gb-control")["share"], 0.1);
    assert_eq!(item(&sample, "offers/weekend-10-gb")["channels"], json!(["sms", "app"]));
    let title_for = |customer: &str, language: &str| {
        let decision_request = json!({"channel": "app", "look": true, "context": {"language": language}});
        let answer = sample.client.decide(customer, &decision_request).ok();
        let found = answer["items"].as_array().unwrap().iter().find(|item| item["offer"] == "weekend-10-gb");
        found.map(|item| item["content"]["title"].clone())
    };
    // The sample's Christmas campaign would keep prepaid customers to itself for a week of the year.
    let removal = json!({"section": "calendar", "id": "xmas", "action": "remove"});
    sample.client.json("POST", "/v1/playbooks/edits", &json!({"edits": [removal], "activate": true})).ok();
    // Odd numbers are prepaid, and up to 11 under 30. The control groups may hold some of them.
    let offered = Vec::from_iter((1..=15).filter(|n| title_for(&format!("c-{n}"), "en").is_some()));
    assert!(offered.len() >= 3 && offered.iter().all(|n| n % 2 == 1 && *n <= 11), "{offered:?}");
    assert_eq!(title_for(&format!("c-{}", offered[0]), "de"), Some(json!("Wochenende 10 GB")));
}

#[test]
#[ignore = "long"]
fn mistyped_price_is_flagged_and_a_submitted_change_is_reviewed() {
    tests::needs!("browser");
    let sample = Sample::start();
    let browser = Browser::start(sample.client.server());
    let before = item(&sample, "offers/data-m");
    browser.open("/console/offers/id/data-m/edit");
    browser.fill("Price", "dear");
    browser.press("Review");
    assert!(browser.error_at("Price").contains("number"));
    browser.screenshot("offer-error");
    browser.fill("Price", "1,99");
    browser.press("Review");
    browser.see("from EUR 19.90 to EUR 1.99");
    browser.see("SMS text (German)");
    browser.check_page("offer-review");
    browser.press("Use the price placeholder in these texts");
    browser.see("5G for {{ price }} a month");
    browser.tick("I have checked the price warnings above");
    browser.press("Submit for review");
    assert_eq!(item(&sample, "offers/data-m"), before);

    // Another offer is archived meanwhile, and stays so.
    browser.open("/console/offers?offers.q=data+s");
    browser.press_in("Data S, 8 GB", "Archive");
    browser.press("Publish");
    browser.see("Archived");
    browser.go("Drafts");
    browser.press("Change offer Data M");
    browser.tick("I have checked the price warnings above");
    browser.press("Publish");
    browser.see("The draft was published");
    let after = item(&sample, "offers/data-m");
    assert_eq!((&after["price"], &after["rules"]), (&json!(1.99), &before["rules"]));
    assert!(!after["content"].to_string().contains("19.90"), "{after}");
    assert!(item(&sample, "offers/data-s")["valid"]["to"].is_string());

    browser.open("/console/settings/versions");
    browser.screenshot("versions");
    browser.press("Uploaded files");
    browser.tick("I have checked the price warnings above");
    browser.press("Roll back to this version");
    assert_eq!(item(&sample, "offers/data-m"), before);
}

#[test]
#[ignore = "long"]
fn a_cap_is_changed_in_the_contact_policy() {
    tests::needs!("browser");
    let sample = Sample::start();
    let browser = Browser::start(sample.client.server());
    browser.open("/console/settings/contact-policy");
    browser.check_page("contact-policy");
    browser.press_in("SMS week", "Edit");
    assert!(!browser.text().contains("c.channel"));
    browser.fill("At most", "3");
    browser.press("Review");
    browser.press("Publish");
    assert_eq!(item(&sample, "caps/sms-week")["limit"], 3);
}

#[test]
fn a_channels_footer_is_edited_in_its_form_and_counts_in_marketing_texts() {
    tests::needs!("browser");
    let sample = Sample::start();
    let browser = Browser::start(sample.client.server());
    browser.open("/console/settings/edit/channels/sms");
    browser.fill("Opt-out notice", "Reply STOP");
    browser.fill("Its translations", "de: Abmelden: STOP");
    browser.press("Review");
    browser.press("Publish");
    browser.see("Published: ");
    let footer = json!({"default": "Reply STOP", "de": "Abmelden: STOP"});
    assert_eq!(item(&sample, "channels/channels")["sms"]["footer"], footer);

    browser.open("/console/offers");
    browser.press("New offer");
    browser.tick("SMS");
    browser.fill("SMS text", &"a".repeat(150));
    browser.see("161 characters · 2 parts, with the opt-out notice");
    browser.fill("SMS text (German)", "Hallo");
    browser.see("20 characters · 1 part, with the opt-out notice");
    browser.press("Category What it is, and which consent it needs");
    browser.choose("Purpose", "Service");
    browser.see("150 characters · 1 part");
}
