//! Request bodies that `/docs` fills in. In this order, they work on a node with the starter playbook.

use serde_json::{Value as Json, json};

/// The customer of all examples.
pub const CUSTOMER: &str = "ann";

/// The example for an operation's JSON body.
pub fn request_body(operation: &str) -> Option<Json> {
    Some(match operation {
        "putConsents" => json!([
            {"purpose": "marketing", "channel": "any", "state": "granted"},
            {"purpose": "profiling", "channel": "any", "state": "granted"},
        ]),
        "patchTags" => json!({"source": "crm", "set": {"age": 34}}),
        "postEvents" => json!({
            "specversion": "1.0", "id": "order-1001", "source": "shop", "type": "purchase", "subject": CUSTOMER,
            "data": {"amount": 9.9},
        }),
        "decide" | "lookAhead" => json!({"channel": "desk"}),
        "postResponse" => {
            json!({"decision_id": "PASTE THE DECISION_ID", "offer": "weekend-pass", "response": "accepted"})
        }
        _ => return None,
    })
}
