//! The journey commands, through a new version of a journey and its removal.

use crate::harness::{Home, rapport, until};
use serde_json::json;

const BASE: &str = "
tags: [{id: age, type: int}]
events: [{type: joined}]
offers: [{id: a, channels: [app]}]
channels: {app: {kind: inbound}, sms: {kind: file, path: sms.ndjson}}
";
const JOURNEY: &str = "
journeys:
  - id: welcome
    purpose: service
    entry: {on: joined}
    steps:
      - {id: greet, message: {channel: sms, purpose: service, content: {text: Hello}}, then: STEP}
      - {id: STEP, wait: {for: 30d}, then: end}
";

#[test]
fn a_journey_is_migrated_by_a_scan_and_its_commands_work_until_the_last_customer_has_left() {
    let home = Home::new();
    let node = home.start();
    let client = node.client();
    let publish = |more: &str| {
        let files = json!([{"name": "all.yaml", "text": format!("{BASE}{more}")}]);
        client.json("POST", "/v1/playbooks", &json!({"files": files, "activate": true})).ok()
    };
    let journey = |args: &[&str]| {
        rapport(&[&["journey"], args, &["welcome", "--json", "--server", node.server()]].concat())
    };
    let migrate = |args: &[&str]| {
        let result = journey(&[&["migrate"], args].concat()).assert_success().json();
        json!([result["moved"], result["stayed"]])
    };
    let sent = || journey(&["messages"]).assert_success().json()["steps"][0]["messages"]["sent"].take();

    publish(&JOURNEY.replace("STEP", "rest"));
    for number in 0..40 {
        let subject = format!("c{number}");
        client.send_event(
            &json!({"specversion": "1.0", "id": "e", "source": "/crm", "type": "joined", "subject": subject}),
        );
    }
    until("the greetings are counted", || (sent() == 40).then_some(()));

    publish(&JOURNEY.replace("STEP", "pause"));
    assert_eq!(migrate(&[]), json!([0, 40]));
    assert!(journey(&["migrate", "--step", "rest=nap"]).stderr.contains("no step nap"));
    assert_eq!(migrate(&["--step", "rest=pause"]), json!([40, 0]));
    assert_eq!(migrate(&["--step", "rest=pause"]), json!([0, 0]));
    assert!(client.get("/v1/jobs").ok()["scans"].to_string().contains("journey_migration"));

    let removal = publish("");
    assert!(removal.to_string().contains("leaves 40 in it"), "{removal}");
    assert_eq!(journey(&["plan"]).assert_success().json()["places"][0]["count"], 40);
    assert_eq!(sent(), 40);
    client.json("POST", "/v1/holds", &json!({"scope": "journey", "id": "welcome", "reason": "removed"})).ok();

    assert_eq!(migrate(&[]), json!([0, 40]));
    assert_eq!(migrate(&["--step", "pause=end"]), json!([40, 0]));
    for verb in ["plan", "migrate"] {
        assert!(journey(&[verb]).stderr.contains("nobody is in it"));
    }
}
