//! A visitor uses the demo while its history plays, and its customers go on living, also after a restart.

use super::{Demo, READY, active_channel};
use crate::harness::Client;
use crate::harness::wait::{Deadline, until};
use serde_json::{Value as Json, json};
use std::fs;
use std::net::TcpListener;
use std::thread::sleep;
use std::time::Duration;

const ERASED: &str = "/v1/customers/c-000003";

#[test]
fn demo_customers_live_beside_a_visitor_and_resume_after_a_restart() {
    let home = tempfile::tempdir().unwrap();
    let home = home.path();
    let deadline = Deadline::after_s(280);
    let mut demo = Demo::spawn(home, &["--customers", "200", "--days", "1", "--offers", "100"]);
    visit_during_history(&mut demo, deadline);

    publish_offer(&demo.client);
    launch_and_wait(&demo.client, "first", "accepted");
    let url = active_channel(&demo.client, "sms")["url"].take();
    drop(demo);

    // Another program has taken the gateway's port.
    let _taken = TcpListener::bind(url.as_str().unwrap().split('/').nth(2).unwrap());
    let log = home.join("events");
    let demo = Demo::start(home, &["--acknowledged", log.to_str().unwrap()], deadline);
    assert!(
        demo.output.contains("of 200 customers with seed 7, whose customers go on living"),
        "{}",
        demo.output
    );
    launch_and_wait(&demo.client, "second", "delivered");
    until("usage", || fs::read_to_string(&log).ok().filter(|events| events.contains("data.used")));
    assert_eq!(demo.client.get(ERASED).status, 404);
    drop(demo);

    let file = home.join("data/demo.json");
    let mut saved: Json = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    assert_eq!(saved["contracts"]["3"], "erased");
    saved["is_complete"] = false.into();
    fs::write(&file, saved.to_string()).unwrap();
    let demo = Demo::start(home, &[], deadline);
    assert!(demo.output.contains("its history was interrupted"), "{}", demo.output);
    assert!(active_channel(&demo.client, "sms")["path"].is_string());
    drop(demo);

    fs::remove_file(file).unwrap();
    Demo::spawn(home, &["--exit"]).wait_for("made by an older demo", deadline);
}

/// Makes customer calls from the moment that the address is printed until the demo is ready.
fn visit_during_history(demo: &mut Demo, deadline: Deadline) {
    let address = format!("{}/console", demo.client.server());
    demo.wait_for(&address, deadline);

    let withdrawal = json!([{"purpose": "profiling", "channel": "any", "state": "withdrawn"}]);
    demo.client.grant("ann");
    until("a customer's import", || {
        (demo.client.get("/v1/customers/01611000003").status == 200).then_some(())
    });
    demo.client.json("PUT", "/v1/customers/c-000002/consents", &withdrawal).ok();
    while !demo.has_printed(READY) {
        for customer in ["ann", "c-000001"] {
            demo.client.decide(customer, &json!({"channel": "desk"})).ok();
        }
        // The erasure is repeated, because a call that was in flight may create the customer again.
        if demo.client.get(ERASED).status == 200 {
            demo.client.send("DELETE", ERASED, &[], b"").ok();
        }
        deadline.pause("the history");
        sleep(Duration::from_millis(200));
    }

    let positions =
        [&address, "Playing day 1 of 1", "Simulated 200", READY].map(|text| demo.output.find(text));
    assert!(positions[0].is_some() && positions.is_sorted(), "{}", demo.output);
}

/// Its purpose is exempt from quiet hours, so that the test passes at night.
fn publish_offer(client: &Client) {
    let offer = json!({
        "title": "Voicemail", "purpose": "service", "price": 1, "order": "add-subscription", "value": {"clv": 4},
        "channels": ["sms"], "content": {"sms": {"text": "Reply YES for voicemail."}},
    });
    let edit = json!({"section": "offers", "id": "voicemail", "action": "create", "item": offer});
    client.json("POST", "/v1/playbooks/edits", &json!({"edits": [edit], "activate": true})).ok();
}

/// Launches a campaign for that offer, and waits until a customer has responded in this way.
fn launch_and_wait(client: &Client, run: &str, response: &str) {
    let campaign = json!({"run": run, "channel": "sms", "purpose": "service", "offers": ["voicemail"]});
    client.json("POST", "/v1/campaigns", &campaign).ok();

    until(response, || {
        sleep(Duration::from_millis(200));
        let count = client.get(&format!("/v1/campaigns/{run}")).ok()["messages"][response].as_u64();
        count.filter(|count| *count > 0)
    });
}
