//! From an empty node to the results of a recipe, on a node whose clock the test sets.

use super::browser::Browser;
use crate::harness::{Client, until};
use node::NodeOptions;
use node::harness::{Site, test_options};
use playbook::Timestamp;
use serde_json::{Value as Json, json};
use std::time::Duration;

const CUSTOMERS: usize = 80;

#[test]
fn abandoned_cart_shows_its_buyers_against_the_control_group_in_the_list_and_on_its_page() {
    tests::needs!("browser");
    let options = NodeOptions { shard_count: 4, ..test_options() };
    let site = Site::new(Timestamp::parse("2031-02-10T10:00:00Z").unwrap(), options);
    let cluster = site.start(1);
    let client = Client::new(&format!("http://{}", cluster.nodes[0].address()));
    until("the node lacks only a playbook", || {
        client.get("/readyz").to_string().contains("no playbook").then_some(())
    });
    let browser = Browser::start(client.server());
    publish_the_starter(&client, &browser);
    add_the_recipe(&browser);

    let customers = Vec::from_iter((0..CUSTOMERS).map(|number| format!("c-{number}")));
    for (number, customer) in customers.iter().enumerate() {
        client.grant(customer);
        client.tag(customer, &json!({"phone": format!("+4917055501{number:02}")})).ok();
        send(&client, customer, "cart.updated", &json!({"cart": "c", "product": "tablet"}));
    }
    site.clock.advance(Duration::from_secs(3 * 3_600));
    cluster.settle().unwrap();

    // Of those who were reminded, all but every fourth buy. One of the others buys anyway.
    let (reminded, control): (Vec<_>, Vec<_>) =
        customers.iter().partition(|customer| !client.contacts(customer).is_empty());
    let buyers = &reminded[reminded.len() / 4..];
    for customer in buyers.iter().chain(&control[..1]) {
        let purchase = json!({"cart": "c", "product": "tablet", "category": "device", "amount": 200});
        send(&client, customer, "purchase.completed", &purchase);
        send(&client, customer, "purchase", &json!({"amount": 200}));
    }
    cluster.catch_up().unwrap();
    let reached = format!("{} of {}", buyers.len(), reminded.len());
    let reached_anyway = format!("1 of {}", control.len());

    browser.go("Journeys");
    browser.see(&format!("{reached} Purchased · control {reached_anyway}"));
    browser.check_page("goal-journeys");

    browser.press("Abandoned cart");
    browser.see(&format!("Goal: Purchased Full report Customers {reached}"));
    browser.see(&format!("Control group {reached_anyway}"));
    browser.see("Better");
    let page = browser.text();
    assert!(["Clicked", "Accepted", "Not measured"].iter().all(|words| !page.contains(words)), "{page}");
    browser.check_page("goal-journey");

    browser.press("Full report");
    browser.see(&reached);
    browser.check_page("goal-report");

    let revenue = 200 * (buyers.len() + 1);
    browser.go("Home");
    browser.see(&format!("Revenue EUR {},{:03}", revenue / 1_000, revenue % 1_000));
    browser.check_page("goal-home");

    // Another goal applies to what has been counted.
    browser.open("/console/journeys/id/abandoned-cart/edit");
    browser.choose("Main goal", "Purchase");
    browser.press("Review");
    browser.press("Publish");
    browser.see(&format!("Goal: Purchase Full report Customers {reached}"));
    browser.see("It counts until 12 Mar 2031");
    browser.screenshot("goal-journey-outcome");
}

fn publish_the_starter(client: &Client, browser: &Browser) {
    browser.open("/console/setup");
    browser.press("Start with a playbook");
    browser.fill("Company name", "Alpine Mobile");
    browser.choose("Country", "Germany");
    browser.fill("Time zone", "Europe/Berlin");
    browser.fill("Currency", "EUR");
    browser.press("Publish the starter playbook");
    until("the node is ready", || (client.get("/readyz").status == 200).then_some(()));
}

fn add_the_recipe(browser: &Browser) {
    browser.go("Journeys");
    browser.press("New journey");
    browser.click("a[href$='/abandoned-cart']");
    browser.press("Review");
    browser.press("Publish");
    browser.see("Published: Add recipe Abandoned cart");

    browser.open("/console/journeys/id/abandoned-cart/edit");
    browser.fill("Control group size", "30");
    browser.screenshot("goal-journey-editor");
    browser.press("Review");
    browser.press("Publish");
    browser.see("Published: Change journey");
}

fn send(client: &Client, customer: &str, kind: &str, data: &Json) {
    let event = json!({"specversion": "1.0", "id": kind, "source": "/shop", "type": kind, "subject": customer, "data": data});
    assert_eq!(client.send_event(&event).accepted, 1);
}
