//! Chilean numbers, whose MSISDNs release 0.2 stored with the calling code twice.

use super::features::{publish_channel, publish_file};
use crate::harness::Client;
use serde_json::json;

const PLAYBOOK: &str = "
aliases: [{kind: phone, country: CL}]
tags: [{id: chile_batch, type: int}]
blocklists: [{id: chile-dnd, kind: phone, channels: [chile]}]
";

pub fn publish(client: &Client) {
    let channel = json!({"kind": "file", "path": "chile.ndjson", "to": {"alias": "phone"}});
    publish_channel(client, "chile", &channel).ok();
    publish_file(client, "chile.yaml", PLAYBOOK).ok();
}

/// Stores a batch of four MSISDNs: an id, an alias, an entry of a register, and the sender of a STOP.
pub fn store(client: &Client, batch: u8) {
    let [id, alias, listed, stopped] = numbers("", batch);
    client.tag(&id, &json!({"chile_batch": batch})).ok();
    client.json("PUT", &format!("/v1/customers/{id}/aliases/{alias}"), &json!({})).ok();
    client.json("POST", "/v1/blocklists/chile-dnd", &json!({"add": [listed]})).ok();
    let stop = json!({"address": stopped, "reply_id": "r", "channel": "chile", "text": "STOP"});
    client.json("POST", "/v1/replies", &stop).ok();
}

/// Looks a batch up with this prefix before each number. Release 0.2 finds it only without one.
pub fn assert_found(client: &Client, prefix: &str, batch: u8) {
    let [id, alias, listed, stopped] = numbers(prefix, batch);
    for id in [id, alias] {
        assert_eq!(client.value(&id, "chile_batch"), batch, "{id}");
    }
    for (list, address) in [("chile-dnd", listed), ("suppression", stopped)] {
        let path = format!("/v1/blocklists/{list}/lookup");
        assert_eq!(
            client.json("POST", &path, &json!({"address": address})).ok()["listed"],
            true,
            "{address}"
        );
    }
}

/// Checks the batches below `count` in both spellings, and that a new one is stored in the right form.
pub fn assert_upgraded(client: &Client, count: u8) {
    store(client, count);
    for batch in 0..=count {
        assert_found(client, "", batch);
        assert_found(client, "+", batch);
    }
    let [id, ..] = numbers("+", count);
    assert_eq!(client.view(&id)["customer"], id);
}

fn numbers(prefix: &str, batch: u8) -> [String; 4] {
    [0, 1, 2, 3].map(|index| format!("{prefix}569876500{batch}{index}"))
}
