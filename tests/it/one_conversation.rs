//! Cross-channel consistency with real processes: the desk and the app show the offer that a campaign presented by SMS.

use crate::harness::{Client, Gateway, Home, event, rapport, until};
use crate::outbound::{customer_ids, grant_all, playbook};
use serde_json::{Value as Json, json};
use std::path::{Path, PathBuf};

/// Two offers. After an event, the smaller one fits the customer better.
fn write_playbook(gateway: &Gateway, price: &str, dir: &Path) -> PathBuf {
    let file =
        playbook(&gateway.url("sms"), "{kind: inbound}\n  desk: {kind: inbound}", dir).join("all.yaml");
    let mut text = std::fs::read_to_string(&file).unwrap();
    let more = format!(
        "    price: {price}\n    rules: {{suitable: \"!has(t.heard)\"}}\n    value: {{clv: \"240\"}}"
    );
    for (from, to) in [
        ("    value: {clv: \"240\"}", &*more),
        ("    channels: [push, sms]\n", ""),
        (
            "offers:\n",
            "offers:\n  - {id: less-data, purpose: marketing, value: {clv: 10}, content: {sms: {text: Less}}}\n",
        ),
    ] {
        assert!(text.contains(from), "{from}");
        text = text.replace(from, to);
    }
    std::fs::write(&file, text).unwrap();
    file.parent().unwrap().to_owned()
}

fn first_at(client: &Client, customer: &str, channel: &str) -> (Json, Json) {
    let decision = client.decide(customer, &json!({"channel": channel})).ok();
    (decision["items"][0].clone(), decision["lineage"].clone())
}

#[test]
fn an_offer_presented_by_a_campaign_stays_first_at_the_desk_and_in_the_app() {
    let gateway = Gateway::new();
    let home = Home::new();
    let dir = write_playbook(&gateway, "9.9", home.path());
    let home = home.with_playbook(dir);
    let node = home.start();
    let customers = customer_ids(6);
    grant_all(&node, &customers);
    let run = ["campaign", "run", "--run", "spring", "--channel", "sms", "--server", node.server()];
    let progress = home.path().join("spring.json");
    rapport(&[&run[..], &["--progress", progress.to_str().unwrap()]].concat()).assert_success();
    for customer in &customers {
        until("the text to be sent", || {
            (node.client().view(customer)["contacts"][0]["state"] == "sent").then_some(())
        });
        assert_eq!(node.client().send_event(&event(&format!("e-{customer}"), customer, 1)).accepted, 1);
    }
    let dearer = write_playbook(&gateway, "12.9", &home.path().join("dearer"));
    rapport(&["playbook", "apply", dearer.to_str().unwrap(), "--no-preflight", "--server", node.server()])
        .assert_success();
    node.kill();
    let node = home.without_playbook().start();
    for customer in &customers {
        for channel in ["desk", "push"] {
            let (item, lineage) = first_at(node.client(), customer, channel);
            assert_eq!((&item["offer"], &item["price"]), (&json!("more-data"), &json!(9.9)), "{channel}");
            assert_eq!(lineage["told"]["channel"], "sms", "{channel}: {lineage}");
        }
    }
    let no = json!({"reply_id": "r1", "channel": "sms", "text": "no"});
    assert_eq!(node.client().json("POST", "/v1/customers/c000/replies", &no).ok()["applied"], true);
    let (item, lineage) = first_at(node.client(), "c000", "desk");
    assert_eq!((&item["offer"], &lineage), (&json!("less-data"), &Json::Null));
}
