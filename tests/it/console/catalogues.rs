//! From an empty node and the tutorial's three exports to a learned list that can be ordered, and through the second week.

use super::browser::Browser;
use crate::harness::{Client, Home, until};
use serde_json::{Value as Json, json};
use std::fs;
use tests::harness::manual::shell;
use tests::root;

#[test]
#[ignore = "long"]
fn three_exports_become_recommendations_and_their_table_is_maintained() {
    tests::needs!("browser");
    let home = Home::new().without_playbook();
    let node = home.spawn().until_listening();
    node.until_not_ready(&["no playbook"]);
    let tutorial = fs::read_to_string(root().join("docs/tutorials/recommendations.md")).unwrap();
    let script = tutorial.split("```").nth(1).unwrap().trim_start_matches("sh");
    assert!(shell(home.path(), script).status().unwrap().success());

    let browser = Browser::start(node.server());
    browser.open("/");
    browser.press("use your own files");
    for (label, file) in
        [("Customers", "customers.csv"), ("Products", "products.csv"), ("Purchases", "orders.csv")]
    {
        browser.upload(label, &home.path().join(file));
    }
    browser.fill("Time zone", "Europe/Berlin");
    browser.choose("Country", "Germany");
    browser.check_page("setup-files");
    browser.press("Upload");
    browser.see("consent to profiling");
    browser.check_page("setup-files-review");
    browser.press("Publish and import");
    browser.see("The playbook is published");

    let client = node.client();
    until("the model is in use", || {
        (client.get("/v1/learning/history").json()["state"] == "done").then_some(())
    });
    let items = offers(client, "K-4");
    assert_eq!((items.len(), &items[0]["reasons"][0]["text"]), (13, &json!("Because you bought Phone 4")));
    browser.open("/console/customers/K-4");
    browser.see("Cover 4");
    browser.press("Accept");
    browser.press("Place order");
    until("the order", || client.view("K-4")["orders"].get(0).cloned());

    browser.go("Offers");
    browser.press("Product tables");
    browser.check_page("product-tables");
    let table = browser.download("Download table");
    let upload = |text: &str| {
        fs::write(home.path().join("edited.csv"), text).unwrap();
        browser.open("/console/offers/catalogues");
        browser.upload("CSV file", &home.path().join("edited.csv"));
        browser.press("Upload");
    };
    upload(&table);
    browser.see("This file changes nothing");
    upload("SKU,Status\nCover-1,active\nCover-2,parked\n");
    browser.see("in Status, these count as for sale: parked");
    upload(&table.replace("Cover 3,Cover,23.9", "Cover 3,Cover,11.5"));
    browser.see("Prices vanish or halve");
    browser.check_page("product-table-changes");
    browser.tick("I have checked the warnings above");
    browser.press("Save as draft");
    browser.tick("I have checked the price warnings above");
    browser.press("Publish");
    browser.see("Published");
    assert_eq!(client.get("/v1/playbooks/active/items/offers/Cover-3").ok()["item"]["price"], 11.5);

    browser.open("/console/offers/id/Cover-2/edit");
    browser.fill("Price", "21");
    browser.press("Review");
    browser.press("Publish");
    browser.see("Published");

    for (family, button) in [("Cover", "Pause them"), ("Router", "End them")] {
        browser.go("Offers");
        browser.choose("Family", &format!("{family} (5)"));
        browser.press("Filter");
        browser.see("5 offers selected");
        browser.check_page("offers-selection");
        browser.press(button);
        browser.press("Publish");
        browser.see("Published");
        assert!(
            offers(client, "K-8").iter().all(|item| !item["offer"].as_str().unwrap().starts_with(family))
        );
    }
    browser.go("Offers");
    browser.see("Paused");
}

fn offers(client: &Client, customer: &str) -> Vec<Json> {
    client.decide(customer, &json!({"channel": "app", "look": true, "explore": false})).ok()["items"]
        .as_array()
        .unwrap()
        .clone()
}
