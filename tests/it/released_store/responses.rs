//! What a node answers about everything it has stored, and what of it stays the same on any later day.

use crate::harness::Client;
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;

/// Questions about all customers together.
const ABOUT_ALL: [&str; 4] = ["/v1/playbooks", "/v1/playbooks/active", "/v1/plans", "/v1/learning"];

/// A question and its answer.
pub struct RecordedResponse {
    pub path: String,
    pub body: Json,
}

/// Asks everything there is to ask. A customer's export holds the view, the contacts and the ledger of plans.
pub fn fetch_all(client: &Client) -> Vec<RecordedResponse> {
    let ask = |path: &str| RecordedResponse { path: path.to_owned(), body: client.get(path).ok() };
    let mut answers: Vec<RecordedResponse> = ABOUT_ALL.into_iter().map(ask).collect();
    for customer in customers(client) {
        let export = ask(&format!("/v1/customers/{customer}/export"));
        for decision in export.body["decisions"].as_array().expect("a list") {
            let id = decision["decision_id"].as_str().expect("an id");
            answers.push(ask(&format!("/v1/customers/{customer}/decisions/{id}")));
        }
        answers.push(export);
    }
    answers
}

/// Everybody's id, whatever order the store has them in.
fn customers(client: &Client) -> BTreeSet<String> {
    let page = client.get("/v1/customers?limit=1000").ok();
    assert_eq!(page["next_cursor"], Json::Null, "a released store is small");
    let customers = page["customers"].as_array().expect("a list");
    customers.iter().map(|customer| customer.as_str().expect("an id").to_owned()).collect()
}

impl RecordedResponse {
    /// Whose export it is.
    pub fn exported(&self) -> Option<&str> {
        self.path.strip_prefix("/v1/customers/")?.strip_suffix("/export")
    }

    /// What no day changes: rows and explanations. A reserved contact expires, and of what the customer is now, windows pass and timers
    /// fire: that is compared by a clock that stands at the time of the making.
    pub fn stable_fields(&self) -> Json {
        let mut body = self.body.clone();
        if self.exported().is_some() {
            let body = body.as_object_mut().expect("an object");
            for key in ["exported_at", "view", "state"] {
                assert!(body.remove(key).is_some(), "{key}");
            }
            for contact in body["contacts"].as_array_mut().expect("a list") {
                contact["state"] = json!(null);

                // A response window that was open in the store closes on some later day.
                if contact["answer"] == "ignored" {
                    contact["answer"] = json!(null);
                }
            }
        }
        body
    }
}

/// One line for each.
pub fn to_lines(responses: &[RecordedResponse]) -> String {
    responses.iter().map(|RecordedResponse { path, body }| format!("{path} {body}\n")).collect()
}

/// The inverse of [`to_lines`].
pub fn parse(text: &str) -> Vec<RecordedResponse> {
    let answer = |line: &str| {
        let (path, body) = line.split_once(' ').expect("a path and an answer");
        RecordedResponse { path: path.to_owned(), body: serde_json::from_str(body).expect("JSON") }
    };
    text.lines().map(answer).collect()
}
