//! Overrides through HTTP and the CLI: they apply in every channel, appear in the decision, and can be ended.

use crate::harness::{Home, rapport};
use serde_json::json;

#[test]
fn override_applies_in_every_channel_and_can_be_removed() {
    let home = Home::new();
    let node = home.start();
    let client = node.client();
    client.grant("ann");
    client.tag("ann", &json!({"age": 41})).ok();
    let list = client.decide("ann", &json!({"channel": "app"})).ok();
    let offers: Vec<String> = list["items"]
        .as_array()
        .expect("items")
        .iter()
        .map(|item| item["offer"].as_str().expect("an id").to_owned())
        .collect();
    let [first, .., last] = &offers[..] else { panic!("{list}") };
    let say =
        |words: &[&str]| rapport(&[&["customer", "override"], words, &["--server", node.server()]].concat());
    let for_now = ["--by", "desk-7", "--reason", "asked for it", "--until", "2999-01-01T00:00:00Z"];
    assert_eq!(say(&[&["pin", "ann", last], &for_now[..]].concat()).exit_code, 1, "too long a time");
    let soon = client.decide("ann", &json!({"channel": "app"})).ok()["expires_at"]
        .as_str()
        .expect("a time")
        .to_owned();
    let until = ["--by", "desk-7", "--reason", "asked for it", "--until", soon.as_str()];
    say(&[&["pin", "ann", last], &until[..]].concat()).assert_success();
    for channel in ["app", "desk"] {
        let pinned = client.decide("ann", &json!({"channel": channel})).ok();
        assert_eq!(pinned["items"][0]["offer"], json!(last), "{channel}");
        assert_eq!((&pinned["pinned"]["by"], &pinned["pinned"]["action"]), (&json!("desk-7"), &json!("pin")));
        let id = pinned["decision_id"].as_str().expect("an id");
        let explanation = client.get(&format!("/v1/customers/ann/decisions/{id}")).ok();
        assert_eq!(explanation["replay_matches"], json!(true));
    }
    say(&[&["block", "ann", first], &until[..]].concat()).assert_success();
    let blocked = client.decide("ann", &json!({"channel": "app"})).ok();
    let items = blocked["items"].as_array().expect("items");
    assert!(items.iter().all(|item| item["offer"] != json!(first)), "{blocked}");
    assert_eq!(client.view("ann")["overrides"].as_array().map(Vec::len), Some(2));
    let nameless = json!({"offer": first, "action": "block", "reason": "", "by": "x", "expires_at": soon});
    let refused = client.json("PUT", "/v1/customers/ann/overrides", &nameless);
    assert_eq!((refused.status, &refused.json()["code"]), (400, &json!("bad_text")));
    for offer in [first, last] {
        say(&["remove", "ann", offer]).assert_success();
    }
    let after = client.decide("ann", &json!({"channel": "app"})).ok();
    assert_eq!((&after["items"][0]["offer"], &after["pinned"]), (&json!(first), &json!(null)));
}
