//! A visitor uses the demo while its history plays, and its customers go on living, also after a restart.

use super::{Demo, READY, active_channel};
use crate::harness::Client;
use crate::harness::wait::{Deadline, until};
use serde_json::{Value as Json, json};
use std::fs;
use std::net::TcpListener;
use std::path::Path;
use std::thread::sleep;
use std::time::Duration;

/// Leaves the processor to the demo.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
const ERASED: &str = "c-000003";

/// Resumes the finished demo of 200 customers below `home`.
pub fn check_resumption(home: &Path) {
    let deadline = Deadline::after_s(280);
    let demo = Demo::start(home, &[], deadline);
    assert!(demo.output.contains("200 customers with seed 7, whose customers go on"), "{}", demo.output);

    erase(&demo.client);
    publish_offer(&demo.client);
    launch_and_wait(&demo.client, "first", "accepted");
    let url = active_channel(&demo.client, "sms")["url"].take();
    drop(demo);

    // Another program has taken the gateway's port.
    let _taken = TcpListener::bind(url.as_str().unwrap().split('/').nth(2).unwrap());
    let log = home.join("events");
    let demo = Demo::start(home, &["--acknowledged", log.to_str().unwrap()], deadline);
    launch_and_wait(&demo.client, "second", "delivered");
    until("usage", || fs::read_to_string(&log).ok().filter(|events| events.contains("data.used")));
    assert_eq!(read_saved(home)["contracts"]["3"], "erased");
}

#[test]
#[ignore = "long"]
fn a_visitor_does_not_disturb_the_history_of_the_demo() {
    let home = tempfile::tempdir().unwrap();
    let deadline = Deadline::after_s(1_200);
    let mut demo = Demo::spawn(home.path(), &["--customers", "200", "--days", "4", "--offers", "100"]);
    let address = format!("{}/console", demo.client.server());
    demo.wait_for(&address, deadline);
    demo.client.grant("ann");

    demo.wait_for("Playing day 2 of 4", deadline);
    let withdrawal = json!([{"purpose": "profiling", "channel": "any", "state": "withdrawn"}]);
    demo.client.json("PUT", "/v1/customers/c-000002/consents", &withdrawal).ok();
    erase(&demo.client);
    // A call that was in flight may have created the customer again.
    demo.wait_for("Playing day 3 of 4", deadline);
    erase(&demo.client);

    publish_offer(&demo.client);
    let slow = json!({"run": "slow", "channel": "email", "rate": 1});
    demo.client.json("POST", "/v1/campaigns", &slow).ok();
    demo.client.json("POST", "/v1/holds", &json!({"scope": "all", "reason": "a visitor"})).ok();

    while !demo.has_printed(READY) {
        for customer in ["ann", "c-000001"] {
            demo.client.decide(customer, &json!({"channel": "desk"})).ok();
        }
        deadline.pause("the history");
        sleep(POLL_INTERVAL);
    }

    let positions =
        [&address, "Playing day 1 of 4", "Simulated 200", READY].map(|text| demo.output.find(text));
    assert!(positions[0].is_some() && positions.is_sorted(), "{}", demo.output);
    assert_eq!(demo.client.view(ERASED)["revision"], 0);
    assert_eq!(read_saved(home.path())["contracts"]["3"], "erased");
    assert!(!demo.output.contains("warning:"), "{}", demo.output);

    assert_eq!(demo.client.get("/v1/holds").ok()["holds"][0]["reason"], "a visitor");
    demo.client.send("DELETE", "/v1/holds/all", &[], b"").ok();
    launch_and_wait(&demo.client, "first", "accepted");
}

#[test]
#[ignore = "long"]
fn a_restarted_demo_says_why_its_customers_cannot_live() {
    let home = tempfile::tempdir().unwrap();
    let home = home.path();
    let deadline = Deadline::after_s(280);
    Demo::spawn(home, &["--customers", "200", "--offers", "100"]).wait_for("Playing day 1 of 90", deadline);

    let demo = Demo::start(home, &[], deadline);
    assert!(demo.output.contains("its history was interrupted"), "{}", demo.output);
    assert!(active_channel(&demo.client, "sms")["path"].is_string());
    drop(demo);

    fs::remove_file(home.join("data/demo.json")).unwrap();
    Demo::spawn(home, &["--exit"]).wait_for("made by an older demo", deadline);
}

fn erase(client: &Client) {
    client.send("DELETE", &format!("/v1/customers/{ERASED}"), &[], b"").ok();
}

fn read_saved(home: &Path) -> Json {
    serde_json::from_slice(&fs::read(home.join("data/demo.json")).unwrap()).unwrap()
}

/// Its purpose is exempt from caps, which a short history has used up.
pub fn publish_offer(client: &Client) {
    let offer = json!({
        "title": "Voicemail", "purpose": "service", "price": 1, "order": "add-subscription", "value": {"clv": 4},
        "channels": ["sms"], "content": {"sms": {"text": "Reply YES for voicemail."}},
    });
    let edit = json!({"section": "offers", "id": "voicemail", "action": "create", "item": offer});
    client.json("POST", "/v1/playbooks/edits", &json!({"edits": [edit], "activate": true})).ok();
}

/// Launches a campaign for that offer, and waits until a customer has responded in this way.
pub fn launch_and_wait(client: &Client, run: &str, response: &str) {
    let campaign = json!({"run": run, "channel": "sms", "purpose": "service", "offers": ["voicemail"]});
    client.json("POST", "/v1/campaigns", &campaign).ok();

    until(response, || {
        sleep(POLL_INTERVAL);
        let count = client.get(&format!("/v1/campaigns/{run}")).ok()["messages"][response].as_u64();
        count.filter(|count| *count > 0)
    });
}
