//! From an empty node to the first decision, with the pages alone.

use super::browser::Browser;
use crate::harness::{Client, Gateway, Home, until};
use serde_json::json;

/// The pages of the menu, and some below them, answer without an error.
fn check_no_page_is_red(client: &Client, browser: &Browser) {
    let menu = browser.run("return [...document.querySelectorAll('nav a.item')].map(link => link.pathname)");
    let menu: Vec<String> = serde_json::from_value(menu).expect("paths");
    assert!(menu.len() > 10, "{menu:?}");
    let more = [
        "settings/versions",
        "settings/contact-policy",
        "settings/attributes",
        "settings/events",
        "settings/outcomes",
        "settings/channels",
        "settings/partners",
        "settings/tokens",
        "settings/tokens/new",
        "settings/new/caps",
        "operations/events",
        "operations/messages",
        "reports/learning",
        "offers/new",
    ];
    for path in menu.into_iter().chain(more.map(|path| format!("/console/{path}"))) {
        let reply = client.get(&path);
        assert!(
            reply.status == 200 && !String::from_utf8_lossy(&reply.body).contains("notice bad"),
            "{path}: {reply}"
        );
    }
}

#[test]
#[ignore = "needs browser, --long"]
fn an_empty_node_leads_to_its_first_decision() {
    let home = Home::new().without_playbook();
    let gateway = Gateway::new();
    let node = home.spawn().until_listening();
    node.until_not_ready(&["no playbook"]);
    let client = node.client();
    let browser = Browser::start(node.server());
    browser.open("/");
    browser.see("0 of 4 steps done");
    browser.check_page("first-run");
    check_no_page_is_red(client, &browser);

    browser.go("Offers");
    browser.press("Get started");
    browser.press("Start with a playbook");
    browser.fill("Time zone", "Berlin");
    browser.fill("Currency", "chf");
    browser.press("Publish the starter playbook");
    assert!(browser.error_at("Time zone").contains("Europe/Berlin"));
    browser.fill("Time zone", "Europe/Zurich");
    browser.check_page("first-run-playbook");
    browser.press("Publish the starter playbook");
    browser.see("1 of 4 steps done");
    until("the node to be ready", || (client.get("/readyz").status == 200).then_some(()));
    check_no_page_is_red(client, &browser);

    browser.press("Add a channel");
    browser.press("Webhook");
    browser.fill("Name", "SMS");
    browser.fill("Webhook URL", "gateway");
    browser.press("Review");
    browser.error_at("Webhook URL");
    browser.fill("Webhook URL", &gateway.url("sms"));
    browser.check_page("first-run-channel");
    browser.press("Review");
    browser.screenshot("first-run-review");
    browser.press("Publish");
    browser.see("2 of 4 steps done");
    let playbook = client.get("/v1/playbooks/active").ok()["document"].take();
    assert_eq!(playbook["channels"]["sms"]["url"], gateway.url("sms"));
    assert_eq!([&playbook["tenant"]["zone"], &playbook["tenant"]["currency"]], ["Europe/Zurich", "CHF"]);

    browser.press("Add customers");
    let file = home.path().join("customers.csv");
    std::fs::write(&file, "customer;age\nc-1;40\nc-2;old\n").expect("written");
    browser.upload("CSV file", &file);
    browser.press("Upload");
    browser.press("Import");
    browser.see("1 row applied, 0 unchanged, 1 rejected");
    assert_eq!(client.value("c-1", "age"), 40);
    browser.press("Setup");
    browser.press("Add customers");
    browser.fill("Phone number", "+254 712 345679");
    browser.fill("Customer ID", "c-1");
    browser.choose("Contract", "Postpaid");
    browser.fill("Data used in 30 days (MB)", "12000");
    browser.tick("Has consented to marketing and profiling");
    browser.press("Add customer");
    assert!(browser.error_at("Customer ID").contains("exists already"));
    browser.check_page("first-run-customers");
    let id = "<script>ann";
    browser.fill("Customer ID", id);
    browser.press("Add customer");
    browser.see("Customer <script>ann is added");
    assert_eq!(client.value("%3Cscript%3Eann", "usage_mb_30d").as_f64(), Some(12_000.0));
    assert_eq!(client.get("/v1/customers/%2B254712345679/matches").ok()["customers"], json!([id]));

    browser.fill("Customer ID", "nobody");
    browser.press("Decide");
    assert!(browser.error_at("Customer ID").contains("No customer"));
    browser.fill("Customer ID", id);
    browser.press("Decide");
    browser.see("Estimated chance of acceptance");
    browser.check_page("first-run-decision");
    let decisions = client.decisions("%3Cscript%3Eann");
    assert_eq!((decisions.len(), &decisions[0]["channel"]), (1, &json!("desk")));
    // One decision in ten explores.
    browser.see(if decisions[0]["items"][0]["offer"] == "more-data" {
        "10 GB extra"
    } else {
        "Weekend pass"
    });

    until("the decision to be counted", || {
        (client.get("/v1/kpis").ok()["total"]["decisions"] == 1).then_some(())
    });
    browser.press("Setup");
    browser.see("4 of 4 steps done");
    browser.screenshot("first-run-done");
    browser.go("Home");
    assert!(!browser.text().contains("steps done"));
}
