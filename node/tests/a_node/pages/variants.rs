//! One example of each variant of an enum that nodes send to each other, so that no list has to be kept.

use serde::de::DeserializeOwned;
use serde_json::{Value as Json, json};

/// Values for all fields that the variants have.
fn fields() -> Json {
    json!({
        "node": "n2", "to": "n3", "address": "10.0.0.2:7080", "phase": "Lost", "release": "X", "needed": "Y",
        "shard": 99, "count": 64, "theirs": 8, "ours": 7, "seen": 40, "version": 41, "epoch": 3,
        "what": "the node's calls in flight", "retry_after_ms": 1000, "detail": "connection refused",
    })
}

/// In the order of their declaration, without those that wrap another enum.
pub fn each<T: DeserializeOwned>(wrappers: &[&str]) -> Vec<T> {
    let names = names::<T>().into_iter().filter(|name| !wrappers.contains(&&**name));
    names
        .map(|name| example(&name).unwrap_or_else(|| panic!("{name} has a field without an example")))
        .collect()
}

/// serde's error for an unknown variant lists all variants.
fn names<T: DeserializeOwned>() -> Vec<String> {
    let refused = serde_json::from_value::<T>(json!("?")).err().unwrap().to_string();
    refused.split('`').skip(1).step_by(2).skip(1).map(str::to_owned).collect()
}

fn example<T: DeserializeOwned>(name: &str) -> Option<T> {
    let shapes = [json!(name), json!({name: fields()}), json!({name: "…"})];
    shapes.into_iter().find_map(|shape| serde_json::from_value(shape).ok())
}
