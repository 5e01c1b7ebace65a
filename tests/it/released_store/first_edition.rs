//! A store whose active playbook is of edition 1, with a customer inside its journey, imported purchases and a draft.

use super::demo::embedded;
use super::released;
use crate::console::browser::Browser;
use crate::harness::{Client, rapport, until};
use serde_json::{Value as Json, json};
use std::fs;
use std::path::PathBuf;

/// What no conversion can keep.
const UNAVOIDABLE: [&str; 2] = ["few", "music"];

fn store_dir() -> PathBuf {
    released().join("first-edition-0.7.0")
}

fn active_item(client: &Client, path: &str) -> Json {
    client.get(&format!("/v1/playbooks/active/items/{path}")).ok()["item"].take()
}

fn changed_defaults(breaks: &Json) -> Vec<&str> {
    let breaks = breaks.as_array().into_iter().flatten();
    let changed = breaks.filter(|breakage| breakage["code"] == "changed_default");
    let mut ids = Vec::from_iter(changed.map(|breakage| breakage["id"].as_str().unwrap()));
    ids.sort_unstable();
    ids
}

fn assert_refunds_find_their_purchases(client: &Client) {
    let owns = |customer: &str| client.view(customer)["products"].to_string().contains("cinema");
    assert_eq!(["bob", "cid"].map(owns), [true; 2]);

    let refunds =
        "customer,product,at,state\nbob,cinema,2026-11-05,undone\ncid,cinema,2026-11-05 14:30,undone\n";
    let headers = [("content-type", "text/csv")];
    assert_eq!(client.send("POST", "/v1/imports/purchases", &headers, refunds.as_bytes()).ok()["applied"], 2);
    assert_eq!(["bob", "cid"].map(owns), [false; 2]);
}

#[test]
fn an_edit_in_the_console_keeps_the_old_defaults() {
    tests::needs!("browser");
    let home = embedded(&store_dir());
    let node = home.start();
    let client = node.client();
    let before = client.get("/v1/playbooks").ok()["active"].take();

    let browser = Browser::start(client.server());
    browser.open("/console/settings/contact-policy");
    browser.press_in("Few", "Edit");
    browser.fill("At most", "3");
    browser.press("Review");
    browser.see("c.journey is a field of the request's context");
    browser.click("input[name=accept_breaks]");
    browser.press("Publish");
    browser.see("Published");

    let after = client.get("/v1/playbooks").ok()["active"].take();
    let path = format!("/v1/playbooks/{}/changes?from={}", after.as_str().unwrap(), before.as_str().unwrap());
    let items = client.get(&path).ok()["items"].take();
    assert!(matches!(&items.as_array().unwrap()[..], [item] if item["id"] == "few"), "{items}");
    assert_eq!(active_item(client, "orders/book")["recheck"], false);
    assert_eq!(active_item(client, "journeys/welcome")["steps"][2]["arbitrate"], true);

    assert_refunds_find_their_purchases(client);
    client.send_event(
        &json!({"specversion": "1.0", "id": "2", "source": "/t", "type": "ready", "subject": "ann"}),
    );
    until("the journey's message", || {
        fs::read_to_string(home.path().join("data/sms.ndjson")).ok().filter(|sent| sent.contains("Welcome."))
    });
}

#[test]
fn the_old_files_need_acceptance_for_each_default_and_pulled_ones_keep_them() {
    let home = embedded(&store_dir());
    let node = home.start();
    let client = node.client();
    let run = |args: &[&str]| rapport(&[&["playbook"], args, &["--server", client.server()]].concat());
    let check = |dir: &PathBuf| {
        let files = json!([{"name": "playbook.yaml", "text": fs::read_to_string(dir.join("playbook.yaml")).unwrap()}]);
        client.json("POST", "/v1/playbooks?dry_run=true", &json!({"files": files})).ok()["breaks"].take()
    };

    let old_files = store_dir().join("playbook");
    let refused = run(&["apply", old_files.to_str().unwrap()]);
    assert!(refused.exit_code == 1 && refused.stderr.contains("keep refunds"), "{refused:?}");
    assert_eq!(
        changed_defaults(&check(&old_files)),
        [
            "channels.sms.question_gap",
            "few",
            "journeys.welcome.steps.sell.arbitrate",
            "journeys.welcome.steps.sell.on_ignore.from",
            "music",
            "orders.book.recheck",
            "orders.book.release_on_failure",
            "tenant.import_zone",
        ]
    );

    let pulled = home.path().join("pulled");
    run(&["pull", pulled.to_str().unwrap()]).assert_success();
    assert_eq!(changed_defaults(&check(&pulled)), UNAVOIDABLE);
    run(&["apply", pulled.to_str().unwrap(), "--accept-breaks"]).assert_success();
    assert_refunds_find_their_purchases(client);

    // A value that is written is no surprise, but one that is deleted may be.
    let text = fs::read_to_string(pulled.join("playbook.yaml")).unwrap();
    let edited = text.replace("recheck: false", "recheck: true").replace(", release_on_failure: false", "");
    fs::write(pulled.join("playbook.yaml"), edited).unwrap();
    assert_eq!(changed_defaults(&check(&pulled)), ["orders.book.release_on_failure"]);
}

#[test]
fn a_draft_of_the_old_release_keeps_the_defaults_that_it_was_written_with() {
    let home = embedded(&store_dir());
    let node = home.start();
    let client = node.client();

    assert_eq!(changed_defaults(&client.get("/v1/drafts/spring").ok()["breaks"]), UNAVOIDABLE);
    assert_eq!(client.send("POST", "/v1/drafts/spring/publish", &[], b"").json()["code"], "loses_protection");
    client.send("POST", "/v1/drafts/spring/publish?accept_breaks=true", &[], b"").ok();
    assert_eq!(active_item(client, "orders/gift")["recheck"], false);
}
