//! Dry runs under the active playbook and under a draft.

use super::{Json, RawClient, json, start_with};

const PLAYBOOK: &str = r#"
tenant: {zone: UTC, currency: EUR}
kpi: {active: clv}
tags: [{id: age, type: int}]
offers:
  - {id: data-xl, value: {clv: "240"}, prior: {default: 0.03}}
  - {id: senior, value: {clv: "900"}, prior: {default: 0.1}, rules: {eligible: "t.age >= 65"}}
explore: {start: 0, steady: 0, ramp: 60d}
"#;

fn prepare(client: &RawClient) {
    let granted = |purpose: &str| json!({"purpose": purpose, "channel": "any", "state": "granted"});
    let consents = json!([granted("marketing"), granted("profiling")]);
    assert_eq!(client.json("PUT", "/v1/customers/ann/consents", &consents).status, 200);
    let age = json!({"source": "crm", "set": {"age": 50}});
    assert_eq!(client.json("PATCH", "/v1/customers/ann/tags", &age).status, 200);
    let line = json!({"line": "mobile"});
    assert_eq!(client.json("PUT", "/v1/customers/ann/aliases/ann-2", &line).status, 200);
}

/// What is stored of the customer, and which playbooks there are.
fn stored_state(client: &RawClient) -> [Json; 4] {
    let export = client.get("/v1/customers/ann/export").json();
    let revision = export["view"]["revision"].clone();
    [revision, export["state"].clone(), export["decisions"].clone(), client.get("/v1/playbooks").json()]
}

#[test]
fn dry_run_shows_the_decision_and_accepts_no_response() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with(dir.path(), PLAYBOOK);
    prepare(&client);
    let before = stored_state(&client);
    let decide = |request: Json| client.json("POST", "/v1/customers/ann-2/decisions", &request);
    let request = json!({"channel": "sms", "direction": "outbound", "request_id": "r1"});
    let mut look = request.clone();
    look["look"] = json!(true);
    let looked = decide(look).json();
    assert_eq!(
        (&looked["items"][0]["offer"], &looked["line"]),
        (&json!("data-xl"), &json!("mobile")),
        "{looked}"
    );
    assert_eq!((&looked["items"][0]["contact_id"], &looked["lineage"]), (&Json::Null, &Json::Null));
    let id = looked["decision_id"].as_str().unwrap();
    assert!(id.starts_with("look-"), "{id}");

    let response = json!({"decision_id": id, "offer": "data-xl", "response": "accepted"});
    let refused = client.json("POST", "/v1/customers/ann/responses", &response);
    assert_eq!((refused.status, &refused.json()["code"]), (422, &json!("only_looked")));
    let explained = client.get(&format!("/v1/customers/ann/decisions/{id}"));
    assert_eq!(explained.json()["code"], "only_looked");
    assert_eq!(stored_state(&client), before);

    let decided = decide(request).json();
    assert!(decided["items"][0]["contact_id"].is_string(), "{decided}");
    assert_eq!(decided["lineage"], Json::Null);
    node.stop().unwrap();
}

#[test]
fn draft_can_be_previewed_and_explained_for_one_customer() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with(dir.path(), PLAYBOOK);
    prepare(&client);
    let before = stored_state(&client);
    let preview = |request: Json| client.json("POST", "/v1/customers/ann-2/looks", &request);
    let by = |text: &str, offer: &str| {
        preview(json!({"channel": "app", "offer": offer, "files": [{"name": "all.yaml", "text": text}]}))
    };
    let active = preview(json!({"channel": "app"})).json();
    assert_eq!(active["items"][0]["offer"], "data-xl", "{active}");
    let fates: Vec<&Json> =
        active["candidates"].as_array().unwrap().iter().map(|candidate| &candidate["code"]).collect();
    assert_eq!(fates, ["shown", "not_eligible"]);

    let draft = by(&PLAYBOOK.replace(">= 65", ">= 45"), "senior").json();
    assert_eq!(
        (&draft["items"][0]["offer"], &draft["line"]),
        (&json!("senior"), &json!("mobile")),
        "{draft}"
    );
    assert_eq!(draft["candidates"][0]["rank"], 1);
    assert_eq!(draft["replay_matches"], true);
    assert!(draft["decision_id"].as_str().unwrap().starts_with("look-"));
    assert_ne!(draft["playbook"], active["playbook"]);
    let stricter = by(&PLAYBOOK.replace(">= 65", ">= 70"), "senior").json();
    assert_eq!(stricter["candidates"][0]["needed"], "t.age >= 70", "{stricter}");

    let refused = |text: &str, offer: &str, code: &str| assert_eq!(by(text, offer).json()["code"], code);
    refused(PLAYBOOK, "nonsense", "unknown_offer");
    refused(&PLAYBOOK.replace("t.age", "t.agge"), "senior", "invalid_playbook");
    assert_eq!(stored_state(&client), before);
    node.stop().unwrap();
}
