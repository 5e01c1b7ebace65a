//! The gallery of recipes.

use super::browser::Browser;
use crate::harness::{Client, Home, Node, until};
use node_playbooks::recipes::compatible;
use serde_json::json;

const FORM_HEADERS: [(&str, &str); 2] =
    [("content-type", "application/x-www-form-urlencoded"), ("cookie", "rapport_form=f")];

/// A node with the starter playbook.
fn start() -> Node {
    Home::new().with_playbook("../playbooks/starter".into()).start()
}

fn send_event(client: &Client, kind: &str, data: &serde_json::Value) {
    let event = json!({"specversion": "1.0", "id": kind, "source": "/bss", "type": kind, "subject": "ann", "data": data});
    client.lines("/v1/events", &event.to_string());
}

fn page(client: &Client, path: &str) -> String {
    let reply = client.send("GET", path, &FORM_HEADERS, b"");
    String::from_utf8_lossy(&reply.body).into_owned()
}

/// Posts a recipe's form, and returns the page of the result.
fn submit(client: &Client, name: &str, fields: &str) -> String {
    let path = format!("/console/journeys/new/{name}");
    let reply = client.send("POST", &path, &FORM_HEADERS, format!("form=f&{fields}").as_bytes());
    if reply.status == 303 {
        page(client, reply.header("location"))
    } else {
        String::from_utf8_lossy(&reply.body).into_owned()
    }
}

#[test]
fn every_recipe_can_be_published_from_the_gallery() {
    let node = start();
    let client = node.client();
    for recipe in compatible() {
        let result = submit(client, recipe.name, "do=publish");
        let (section, id) = recipe.main_item();
        let item = client.get(&format!("/v1/playbooks/active/items/{section}/{id}"));
        assert_eq!(item.status, 200, "{}: {result}", recipe.name);
    }
    assert_eq!(
        page(client, "/console/journeys/new").matches("In your playbook").count(),
        compatible().count()
    );

    let item = |section: &str| {
        client.get(&format!("/v1/playbooks/active/items/{section}/{section}")).ok()["item"].take()
    };
    assert_eq!(item("preferred_channel")["order"], json!(["sms", "email"]));
    assert_eq!(item("context_weights")["entries"].as_array().unwrap().len(), 3);
}

#[test]
fn a_recipes_page_shows_which_events_arrive_and_applies_the_users_amounts() {
    let node = start();
    let client = node.client();
    let statuses = || {
        let html = page(client, "/console/journeys/new/recharge-and-get");
        [">Not received<", ">Received<", ">Rejected<"].map(|status| html.matches(status).count())
    };
    assert_eq!(statuses(), [2, 0, 0]);
    send_event(client, "topup.completed", &json!({}));
    assert_eq!(statuses(), [1, 1, 0]);

    let invalid = submit(client, "top-up-streak", "do=publish&orders.add-streak-bonus.limit.count=1000");
    assert!(invalid.contains("aria-invalid"), "{invalid}");
    submit(
        client,
        "top-up-streak",
        "do=publish&orders.add-streak-bonus.data.gb=2.5&orders.add-streak-bonus.on_done.content.text=Enjoy+it",
    );
    let order = client.get("/v1/playbooks/active/items/orders/add-streak-bonus").ok();
    assert_eq!(order["item"]["data"]["gb"], 2.5);
    assert_eq!(order["item"]["on_done"]["content"]["text"], "Enjoy it");
    send_event(client, "topup.completed", &json!({}));
    assert_eq!(statuses(), [1, 0, 1]);
}

#[test]
#[ignore = "long"]
fn a_marketer_adjusts_and_publishes_a_recipe_that_then_sends() {
    tests::needs!("browser");
    let node = start();
    let client = node.client();
    let browser = Browser::start(client.server());
    send_event(client, "roaming.started", &json!({}));
    browser.open("/console/journeys");
    browser.press("New journey");
    browser.check_page("recipes");
    browser.click("a[href$='/roaming-welcome']");
    browser.see("Not received");
    browser.check_page("recipe");
    browser.fill("Price", "7.50");
    browser.fill("Message: Prices", "Enjoy {{ event.country }}!");
    browser.press("Review");
    browser.screenshot("recipe-review");
    browser.press("Publish");
    browser.see("Published: Add recipe Roaming welcome");
    assert_eq!(client.get("/v1/playbooks/active/items/offers/travel-pass").ok()["item"]["price"], 7.5);

    client.tag("ann", &json!({"phone": "+491705550100"})).ok();
    let data = json!({"trip": "t-1", "country": "Serbia", "price_per_minute": 1, "price_per_mb": 1});
    send_event(client, "roaming.started", &data);
    until("the message", || client.contacts("ann").pop());
    browser.open("/console/customers/ann");
    browser.see("Roaming welcome");
}
