//! Hubs of the APIs whose changes are no facts.

use super::{CUSTOMERS, MESSAGES, OFFERINGS, PRODUCTS, create, refused, start};
use crate::harness::{Client, Gateway, Reply, until};
use serde_json::{Value as Json, json};

fn subscribe(client: &Client, collection: &str, gateway: &Gateway, query: &str) -> Reply {
    let hub = format!("{}/hub", collection.rsplit_once('/').unwrap().0);
    client.json("POST", &hub, &json!({"callback": gateway.url("events"), "query": query}))
}

/// The notifications about a kind of resource, once there are so many.
fn received(gateway: &Gateway, kind: &str, count: usize) -> Vec<Json> {
    until(&format!("{count} notifications about {kind}"), || {
        let all = gateway.received().into_iter().map(|posted| posted.body);
        Some(all.filter(|notification| notification["event"][kind].is_object()).collect::<Vec<_>>())
            .filter(|all| all.len() >= count)
    })
}

#[test]
fn an_unavailable_hub_catches_up_in_order_even_after_a_kill() {
    let (home, node) = start();
    let client = node.client();
    let mut gateway = Gateway::new();
    gateway.stop();
    let all = ["Create", "AttributeValueChange", "StateChange", "Delete"];
    let message = json!({"content": "a", "messageType": "SMS", "sender": {}, "receiver": []});
    let cases = [
        (OFFERINGS, json!({"name": "a"}), "lifecycleStatus", &all[..]),
        (PRODUCTS, json!({"status": "active"}), "status", &all),
        (MESSAGES, message, "state", &all),
        // An erasure also takes what waits.
        (CUSTOMERS, json!({"name": "a", "engagedParty": {"id": "ann"}}), "status", &all[3..]),
    ];
    let made = cases.map(|(collection, body, state, expected)| {
        assert_eq!(subscribe(client, collection, &gateway, "").status, 201);
        let id = create(client, collection, &body)["id"].clone();
        let path = format!("{collection}/{}", id.as_str().unwrap());
        for patch in [json!({"name": "b"}), json!({"name": "b"}), json!({(state): "cancelled"})] {
            client.json("PATCH", &path, &patch).ok();
        }
        assert_eq!(client.send("DELETE", &path, &[], b"").status, 204);
        (collection.rsplit('/').next().unwrap(), id, expected)
    });
    node.kill();
    gateway.start();
    let _node = home.start();
    for (kind, id, expected) in made {
        for (notification, change) in received(&gateway, kind, expected.len()).iter().zip(expected) {
            assert_eq!(
                notification["eventType"],
                format!("{}{}{change}Event", kind[..1].to_uppercase(), &kind[1..])
            );
            assert_eq!(notification["event"][kind]["id"], id);
            assert_eq!(
                notification["event"][kind]["name"].is_string(),
                kind == "productOffering",
                "{notification}"
            );
        }
    }
}

#[test]
fn a_hub_receives_its_subscribed_events_including_our_own_messages() {
    let (_home, node) = start();
    let client = node.client();
    let gateway = Gateway::new();
    refused(&subscribe(client, CUSTOMERS, &gateway, "eventType=CustomerJoy"), 400, "bad_request");
    assert_eq!(
        subscribe(client, CUSTOMERS, &gateway, "eventType=CustomerAttributeValueChangeEvent").status,
        201
    );
    assert_eq!(subscribe(client, MESSAGES, &gateway, "").status, 201);
    create(client, CUSTOMERS, &json!({"name": "a", "engagedParty": {"id": "ann"}}));
    client
        .json(
            "PATCH",
            &format!("{CUSTOMERS}/ann"),
            &json!({"characteristic": [{"name": "age", "value": 30}]}),
        )
        .ok();
    assert_eq!(received(&gateway, "customer", 1)[0]["eventType"], "CustomerAttributeValueChangeEvent");

    client.grant("ann");
    let decided = client.decide("ann", &json!({"channel": "sms", "direction": "outbound", "limit": 1})).ok();
    let id = format!("ann.{}", decided["items"][0]["contact_id"].as_str().unwrap());
    client.json("PATCH", &format!("{MESSAGES}/{id}"), &json!({"state": "completed"})).ok();
    for (notification, state) in
        received(&gateway, "communicationMessage", 2).iter().zip(["inProgress", "completed"])
    {
        let message = &notification["event"]["communicationMessage"];
        assert_eq!((&message["id"], &message["state"]), (&json!(id), &json!(state)));
    }
}
