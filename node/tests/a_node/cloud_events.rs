//! The status codes of `/v1/cloudevents`.

use super::{Json, PLAYBOOK, event, json, start, start_with_playbook};
use crate::client::Reply;
use base64::prelude::{BASE64_STANDARD, Engine};

const SINK: &str = "/v1/cloudevents";
const EVENT: &str = "application/cloudevents+json";
const BATCH: &str = "application/cloudevents-batch+json";

fn status(reply: &Reply) -> (u16, Option<String>) {
    let is_problem = reply.headers.get("content-type").is_some_and(|kind| kind == "application/problem+json");
    assert_eq!(is_problem, reply.status >= 400, "{}", String::from_utf8_lossy(&reply.body));
    assert!(is_problem || reply.body.is_empty(), "a body would be taken for an event");
    (reply.status, is_problem.then(|| reply.json()["code"].as_str().unwrap().to_owned()))
}

#[test]
fn status_code_reflects_the_event_outcome() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_playbook(dir.path());
    let check = |kind: &str, body: &Json, expected: u16, code: Option<&str>| {
        let reply = client.send("POST", SINK, &[("content-type", kind)], body.to_string().as_bytes());
        assert_eq!(status(&reply), (expected, code.map(str::to_owned)), "{kind}: {body}");
    };
    let with = |field: &str, value: Json| {
        let mut event = event("e9", "c", 1.0);
        event[field] = value;
        event
    };
    check(EVENT, &event("e1", "c", 4.0), 204, None);
    check(EVENT, &event("e1", "c", 4.0), 204, None);
    check("Application/CloudEvents+JSON; charset=utf-8", &event("e2", "c", 1.0), 204, None);
    check(EVENT, &with("type", json!("telco.unknown")), 422, Some("unknown_event_type"));
    check(EVENT, &with("data", json!({"mb": "many"})), 422, Some("bad_event_data"));
    check(EVENT, &with("data", json!("{\"mb\": 1}")), 422, Some("bad_event_data"));
    check(EVENT, &with("id", json!(null)), 400, Some("bad_event"));
    check(EVENT, &with("source", json!("")), 400, Some("bad_event"));
    check(EVENT, &with("specversion", json!("0.3")), 400, Some("bad_event"));
    check(EVENT, &json!([]), 400, Some("bad_request"));
    check("application/cloudevents+avro", &event("e9", "c", 1.0), 415, Some("unsupported_media_type"));
    check("application/json", &event("e9", "c", 1.0), 400, Some("bad_request"));

    let encoded = with("data_base64", json!(BASE64_STANDARD.encode("{\"mb\": 2}")));
    check(EVENT, &encoded, 400, Some("bad_event"));
    let mut encoded = encoded;
    encoded.as_object_mut().unwrap().remove("data");
    check(EVENT, &encoded, 204, None);
    assert_eq!(client.get("/v1/customers/c").json()["tags"]["usage_mb_30d"]["value"], 7.0);
    node.stop().unwrap();
}

#[test]
fn a_batch_is_fully_durable_or_lists_its_errors() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_playbook(dir.path());
    let send =
        |batch: &Json| client.send("POST", SINK, &[("content-type", BATCH)], batch.to_string().as_bytes());
    assert_eq!(status(&send(&json!([]))), (204, None));
    assert_eq!(status(&send(&json!([event("b1", "c", 1.0), event("b2", "d", 1.0)]))), (204, None));
    let mut unknown = event("b3", "c", 1.0);
    unknown["type"] = json!("telco.unknown");
    let reply = send(&json!([event("b4", "c", 2.0), unknown]));
    assert_eq!(status(&reply), (422, Some("events_refused".into())));
    let rejected = &reply.json()["rejected"];
    assert_eq!((&rejected[0]["index"], &rejected[0]["code"]), (&json!(1), &json!("unknown_event_type")));
    assert_eq!(
        client.get("/v1/customers/c").json()["tags"]["usage_mb_30d"]["value"],
        3.0,
        "the others are durable"
    );
    node.stop().unwrap();
}

#[test]
fn attributes_may_be_headers_in_quotes_and_escapes() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_playbook(dir.path());
    let send = |path: &str, id: &str, subject: &str, more: &[(&str, &str)]| {
        let attributes = [("ce-specversion", "1.0"), ("ce-source", "test"), ("ce-type", "telco.usage.data")];
        let own = [("ce-id", id), ("ce-subject", subject), ("content-type", "application/json")];
        client.send("POST", path, &[&attributes[..], &own, more].concat(), b"{\"mb\": 1}")
    };
    for (path, expected) in [(SINK, 204), ("/v1/events", 200)] {
        for (id, subject) in [("1", "\"c 1\""), ("2", "c%201"), ("3", "\"c%201\"")] {
            let reply = send(path, &format!("{id}{path}"), subject, &[]);
            assert_eq!(reply.status, expected, "{subject}: {}", String::from_utf8_lossy(&reply.body));
        }
    }
    assert_eq!(client.get("/v1/customers/c%201").json()["tags"]["usage_mb_30d"]["value"], 6.0);
    assert_eq!(status(&send(SINK, "9", "%C0%A0", &[])), (400, Some("bad_request".into())));
    let twice = [("ce-datacontenttype", "application/json")];
    assert_eq!(status(&send(SINK, "9", "c", &twice)), (400, Some("bad_request".into())));
    node.stop().unwrap();
}

#[test]
fn sender_handshakes_and_retries_until_events_are_durable() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start(dir.path(), |_| {});
    let reply = client.send("OPTIONS", SINK, &[("webhook-request-origin", "crm.example")], b"");
    assert_eq!(reply.status, 204);
    assert_eq!(
        (&*reply.headers["webhook-allowed-origin"], &*reply.headers["webhook-allowed-rate"]),
        ("crm.example", "*")
    );
    let send = || {
        client.send("POST", SINK, &[("content-type", EVENT)], event("e1", "c", 1.0).to_string().as_bytes())
    };
    let early = send();
    assert_eq!(status(&early), (503, Some("no_playbook".into())));
    assert!(early.headers.contains_key("retry-after"));
    let upload = json!({"files": [{"name": "all.yaml", "text": PLAYBOOK}], "activate": true});
    assert_eq!(client.json("POST", "/v1/playbooks", &upload).status, 200);
    assert_eq!(status(&send()), (204, None));
    node.stop().unwrap();
}
