//! A whole node in this process, tested over HTTP: from an event to a decision, every route, malformed bodies, and a restart.
#![allow(clippy::unwrap_used, reason = "a test")]

mod client;
mod fixture;
mod pages;
mod vocabulary;
mod requests;
mod segment;
mod segment_identity;
mod web_tokens;
mod whole_decision;
mod cloud_events;
mod fallback;
mod dry_runs;
mod edits;
mod questions;
mod message_tests;
mod mails;
mod schedules;
mod recipes;
mod jobs;
mod load;
mod tasks;
mod diagnoses;
mod consumers;
mod activations;
mod health_check;
mod orders;
mod overlaps;
mod push_tokens;
mod stops;
mod access;
mod records;
mod discoveries;
mod embedding;
mod environments;
mod retries;
mod indicators;
mod large_playbooks;
mod scan_checkpoints;

/// Part of `./tests/run --all`.
#[path = "."]
mod slow {
    pub mod bad_input;
    pub mod interruptions;
    pub mod drafts;
    pub mod slow_start;
    pub mod forms;
    pub mod channel_limits;
    pub mod campaigns;
    mod catalogues;
    pub mod scans;
    pub mod counting;
    pub mod phases;
    pub mod late_responses;
    pub mod learning_history;
    pub mod learning_bias;
    pub mod incremental;
    pub mod bundle;
    pub mod playbook_failure;
    mod late_members;
    pub mod playbook_storage;
    pub mod archive;
    pub mod breaks;
    pub mod predictions;
    pub mod publishing;
    pub mod publications;
    pub mod reviews;
    pub mod opt_outs;
    pub mod shared_state;
    pub mod imports;
    pub mod tmf;
    pub mod masking;
    pub mod destinations;
    pub mod erasures;
    pub mod sign_on;
    mod safe_defaults;
    pub mod wrong_clock;
}

use client::{RawClient, Reply};
use node::ROUTES;
use node::harness::test_options;
use node::{BackgroundNode, NodeOptions};
use serde_json::{Value as Json, json};
use slow::{campaigns, opt_outs, scans};
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::time::Duration;
use tests::harness::until;

const PLAYBOOK: &str = r#"
tenant: {zone: Europe/Berlin, currency: EUR}
kpi: {active: clv}
tags:
  - {id: age, type: int}
  - {id: usage_mb_30d, type: number}
events:
  - type: telco.usage.data
    data: {mb: number}
    updates: [{tag: usage_mb_30d, sum: data.mb, window: 30d}]
offers:
  - id: data-xl
    owner: own
    family: data-plan
    group: growth
    kind: offer
    purpose: service
    value: {clv: "240"}
    prior: {default: 0.03}
    affinity: [{tag: usage_mb_30d, weight: 0.8, center: 8000, scale: 4000}]
    rules: {eligible: "t.age >= 18"}
    channels: [app, desk]
    content: {app: {title: "More data"}}
"#;

fn start(dir: &Path, change: impl FnOnce(&mut NodeOptions)) -> (BackgroundNode, RawClient) {
    let mut options = NodeOptions { data_dir: dir.join("data"), ..test_options() };
    change(&mut options);
    let node = node::harness::start_node(options, node::Environment::system())
        .unwrap_or_else(|error| panic!("{error}"));
    let client = RawClient(node.address());
    (node, client)
}

fn start_with_playbook(dir: &Path) -> (BackgroundNode, RawClient) {
    start_with(dir, PLAYBOOK)
}

fn start_with(dir: &Path, text: &str) -> (BackgroundNode, RawClient) {
    let playbook = dir.join("playbook");
    std::fs::create_dir_all(&playbook).unwrap();
    std::fs::write(playbook.join("all.yaml"), text).unwrap();
    start(dir, |options| options.playbook_dir = Some(playbook))
}

fn event(id: &str, customer: &str, mb: f64) -> Json {
    json!({"specversion": "1.0", "id": id, "source": "test", "type": "telco.usage.data", "subject": customer,
           "data": {"mb": mb}})
}

fn counts(reply: &Reply) -> (u64, u64, u64) {
    assert_eq!(reply.status, 200, "{}", String::from_utf8_lossy(&reply.body));
    let json = reply.json();
    let count = |name: &str| json[name].as_u64().unwrap();
    (count("accepted"), count("duplicate"), count("rejected_count"))
}

#[test]
fn an_event_affects_the_next_decision() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_playbook(dir.path());
    let tags = json!({"source": "crm", "set": {"age": 31}});
    let reply = client.json("PATCH", "/v1/customers/%2B49%2F1/tags", &tags);
    assert_eq!((reply.status, reply.json()["changed"].as_u64()), (200, Some(1)));
    assert_eq!(reply.headers["x-rapport-revision"], "1");
    assert_eq!(reply.headers["x-rapport-node"], "n1");
    assert_eq!(reply.headers["x-rapport-epoch"], "1");

    assert_eq!(counts(&client.json("POST", "/v1/events", &event("e1", "+49/1", 9000.0))), (1, 0, 0));
    assert_eq!(counts(&client.json("POST", "/v1/events", &event("e1", "+49/1", 9000.0))), (0, 1, 0));

    // Without a consent to profiling, a decision may not look at tags.
    let consents = json!([{"purpose": "profiling", "channel": "any", "state": "granted"}]);
    assert_eq!(client.json("PUT", "/v1/customers/%2B49%2F1/consents", &consents).json()["noted"], 1);
    let request = json!({"channel": "app", "request_id": "r1", "limit": 3});
    let first = client.json("POST", "/v1/customers/%2B49%2F1/decisions", &request);
    let decision = first.json();
    assert_eq!(first.status, 200, "{decision}");
    assert_eq!(decision["customer"], "+49/1");
    assert_eq!(decision["basis"], "full");
    assert_eq!(decision["items"][0]["offer"], "data-xl", "{decision}");
    assert_eq!(decision["items"][0]["content"]["title"], "More data");
    assert!(decision["at"].as_str().unwrap().ends_with('Z'));
    let again = client.json("POST", "/v1/customers/%2B49%2F1/decisions", &request);
    assert_eq!(again.headers.get("x-rapport-repeated").map(String::as_str), Some("true"));
    assert_eq!(again.body, first.body, "the same request, the same bytes");

    let id = decision["decision_id"].as_str().unwrap();
    let explanation = client.get(&format!("/v1/customers/%2B49%2F1/decisions/{id}?offer=data-xl"));
    assert_eq!(explanation.status, 200, "{}", String::from_utf8_lossy(&explanation.body));
    assert_eq!(explanation.json()["replay_matches"], true);
    assert_eq!(explanation.json()["decision_id"], id);
    assert_eq!(explanation.json()["candidates"][0]["stage"], "shown");
    let explanation = client.get(&format!("/v1/customers/%2B49%2F1/decisions/{id}?offer=nothing"));
    assert_eq!((explanation.status, explanation.json()["code"].as_str()), (404, Some("unknown_offer")));

    let response = json!({"decision_id": id, "offer": "data-xl", "response": "seen", "response_id": "s1"});
    let reply = client.json("POST", "/v1/customers/%2B49%2F1/responses", &response);
    assert_eq!(reply.status, 200, "{}", String::from_utf8_lossy(&reply.body));

    let view = client.get("/v1/customers/%2B49%2F1").json();
    assert_eq!(view["tags"]["usage_mb_30d"]["value"], 9000.0);
    assert_eq!(view["tags"]["age"]["source"], "crm");
    for list in
        ["consents", "journeys", "contacts", "caps", "refusals", "open_decisions", "aliases", "products"]
    {
        assert!(view[list].is_array(), "{list}");
    }
    let export = client.get("/v1/customers/%2B49%2F1/export").json();
    assert_eq!(export["decisions"].as_array().unwrap().len(), 1);

    let receipt = client.send("DELETE", "/v1/customers/%2B49%2F1", &[], b"");
    assert_eq!(receipt.json()["removed"]["decisions"], 1, "{}", receipt.json());
    assert_eq!(client.get("/v1/customers/%2B49%2F1").json()["tags"], json!({}));
    node.stop().unwrap();
}

#[test]
fn events_come_in_every_mode_and_bad_ones_never_stop_the_others() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_playbook(dir.path());
    let typed = |kind: &str, body: &str| {
        client.send("POST", "/v1/events", &[("content-type", kind)], body.as_bytes())
    };

    let batch = json!([event("b1", "c", 1.0), event("b2", "c", 2.0), {"specversion": "1.0", "id": "b3"}]);
    let reply = typed("application/cloudevents-batch+json", &batch.to_string());
    assert_eq!(counts(&reply), (2, 0, 1));
    assert_eq!(reply.json()["rejected"][0]["index"], 2);
    assert_eq!(reply.json()["rejected"][0]["id"], "b3");
    assert_eq!(reply.json()["rejected"][0]["code"], "bad_event");

    let binary = [
        ("content-type", "application/json"),
        ("ce-specversion", "1.0"),
        ("ce-id", "x1"),
        ("ce-source", "test"),
        ("ce-type", "telco.usage.data"),
        ("ce-subject", "c"),
    ];
    assert_eq!(counts(&client.send("POST", "/v1/events", &binary, b"{\"mb\": 4}")), (1, 0, 0));

    let good: String =
        (0..600).map(|n| event(&format!("n{n}"), &format!("s{}", n % 7), 1.0).to_string() + "\n").collect();
    let huge = event("n1", "c", 1.0).to_string().replace(":1.0", ":1e999");
    let lines = format!(
        "{good}not json\n\n{huge}\n{}\n{{\"id\": \"half",
        event("u", "c", 1.0).to_string().replace("usage", "x")
    );
    let reply = client.lines("/v1/events", &lines);
    assert_eq!(counts(&reply), (600, 0, 4));
    let rejected: Vec<_> = reply.json()["rejected"]
        .as_array()
        .unwrap()
        .iter()
        .map(|reject| (reject["index"].as_u64().unwrap(), reject["code"].as_str().unwrap().to_string()))
        .collect();
    let expected = [(600, "bad_json"), (602, "bad_json"), (603, "unknown_event_type"), (604, "bad_json")];
    assert_eq!(rejected, expected.map(|(index, code)| (index, code.to_string())));
    assert_eq!(counts(&client.lines("/v1/events", &good)), (0, 600, 0));
    assert_eq!(client.get("/v1/customers/s0").json()["tags"]["usage_mb_30d"]["value"], 86.0);
    assert_eq!(client.get("/v1/customers/c").json()["tags"]["usage_mb_30d"]["value"], 7.0);

    let check = |reply: Reply, status: u16, code: &str| {
        assert_eq!(reply.headers["content-type"], "application/problem+json");
        assert_eq!((reply.status, reply.json()["code"].as_str()), (status, Some(code)));
    };
    check(typed("application/json", "{\"id\": \"half"), 400, "bad_json");
    check(typed("application/json", "[]"), 400, "bad_request");
    check(typed("application/cloudevents-batch+json", "[{}"), 400, "bad_json");
    check(typed("application/cloudevents-batch+json", "{}"), 400, "bad_request");
    check(typed("text/xml", "<a/>"), 415, "unsupported_media_type");
    assert_eq!(counts(&typed("application/cloudevents-batch+json", "[]")), (0, 0, 0));
    assert_eq!(counts(&client.lines("/v1/events", "")), (0, 0, 0));
    node.stop().unwrap();
}

/// Writers continue during shutdown; every acknowledged write survives the restart.
#[test]
fn a_stop_under_load_is_quick_and_forgets_nothing_it_acknowledged() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_playbook(dir.path());
    let idle = TcpStream::connect(client.0).unwrap();
    let address = client.0;
    let writers: Vec<_> =
        (0..4).map(|writer| std::thread::spawn(move || write_until_refused(address, writer))).collect();
    for writer in 0..4 {
        let sum = || client.get(&format!("/v1/customers/w{writer}")).json()["tags"]["usage_mb_30d"].take();
        tests::harness::wait_until("an event is acknowledged", || sum()["value"].as_f64() > Some(1.0));
    }
    let (stopped, stopping) = std::sync::mpsc::channel();
    std::thread::spawn(move || stopped.send(node.stop()));
    stopping.recv_timeout(Duration::from_secs(10)).expect("no client holds up a stop").unwrap();
    let acknowledged: Vec<u64> = writers.into_iter().map(|writer| writer.join().unwrap()).collect();
    drop(idle);

    let (node, client) = start(dir.path(), |_| {});
    for (writer, count) in acknowledged.into_iter().enumerate() {
        assert!(count > 0);
        let sum =
            client.get(&format!("/v1/customers/w{writer}")).json()["tags"]["usage_mb_30d"]["value"].as_f64();
        // The last event may have been applied but not acknowledged.
        let least = count as f64;
        let most = (count + 1) as f64;
        assert!(sum.is_some_and(|sum| sum >= least && sum <= most), "{sum:?} of {count}");
    }
    node.stop().unwrap();
}

/// Events that add 1 each, one after the other, until one is not acknowledged; how many were.
fn write_until_refused(address: SocketAddr, writer: u32) -> u64 {
    let customer = format!("w{writer}");
    for number in 0.. {
        let body = event(&format!("e{number}"), &customer, 1.0).to_string();
        let head = format!(
            "POST /v1/events HTTP/1.1\r\nhost: x\r\nconnection: close\r\ncontent-length: {}\r\n\r\n",
            body.len()
        );
        let mut answer = Vec::new();
        let asked = TcpStream::connect(address).and_then(|mut stream| {
            stream.set_read_timeout(Some(Duration::from_secs(20)))?;
            stream.write_all(format!("{head}{body}").as_bytes())?;
            stream.read_to_end(&mut answer)
        });
        if asked.is_err() || !answer.starts_with(b"HTTP/1.1 200") {
            return number;
        }
    }
    unreachable!("the node stops before")
}

#[test]
fn aborted_stream_leaves_the_node_healthy() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_playbook(dir.path());
    let mut stream = TcpStream::connect(client.0).unwrap();
    let line = event("e1", "c", 5.0).to_string();
    let head = "POST /v1/events HTTP/1.1\r\nhost: x\r\ncontent-type: application/x-ndjson\r\ncontent-length: 9999\r\n\r\n";
    stream.write_all(format!("{head}{line}\n{{\"id\"").as_bytes()).unwrap();
    std::thread::sleep(Duration::from_millis(300));
    drop(stream);
    assert_eq!(counts(&client.json("POST", "/v1/events", &event("e2", "c", 1.0))), (1, 0, 0));
    node.stop().unwrap();
}

#[test]
fn tags_are_imported_line_by_line_and_again_without_effect() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_playbook(dir.path());
    let line = |n: u32| json!({"customer": format!("c{n}"), "source": "dwh", "as_of": "2026-01-01T00:00:00Z", "set": {"age": n}});
    let mut lines: String = (20..120).map(|n| line(n).to_string() + "\n").collect();
    lines += &json!({"customer": "c20", "source": "dwh", "set": {"agee": 1}}).to_string();
    for expected in [(100, 0, 1), (0, 100, 1)] {
        let reply = client.lines("/v1/imports/tags", &lines);
        let json = reply.json();
        let count = |name: &str| json[name].as_u64().unwrap();
        assert_eq!((count("applied"), count("unchanged"), count("rejected_count")), expected, "{json}");
        assert_eq!(
            (json["rejected"][0]["index"].as_u64(), json["rejected"][0]["code"].as_str()),
            (Some(100), Some("unknown_tag"))
        );
        assert_eq!(json["rejected"][0]["customer"], "c20");
    }
    node.stop().unwrap();
}

#[test]
fn acknowledged_writes_survive_a_restart_under_a_new_epoch() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_playbook(dir.path());
    assert_eq!(counts(&client.json("POST", "/v1/events", &event("e1", "c", 5.0))), (1, 0, 0));
    let consents = json!([{"purpose": "marketing", "channel": "any", "state": "granted"}]);
    assert_eq!(client.json("PUT", "/v1/customers/c/consents", &consents).json()["noted"], 1);
    node.stop().unwrap();

    let (node, client) = start(dir.path(), |_| {});
    assert_eq!(client.get("/readyz").status, 200, "the playbook is still in force");
    let reply = client.get("/v1/customers/c");
    assert_eq!(reply.json()["tags"]["usage_mb_30d"]["value"], 5.0);
    assert_eq!(reply.headers["x-rapport-epoch"], "2");
    assert_eq!(client.get("/v1/customers/c/consents").json()["history"][0]["state"], "granted");
    assert_eq!(counts(&client.json("POST", "/v1/events", &event("e1", "c", 5.0))), (0, 1, 0));
    node.stop().unwrap();
}

#[test]
fn a_node_without_a_playbook_is_alive_and_not_ready_until_one_is_posted() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start(dir.path(), |_| {});
    assert_eq!(client.get("/healthz").status, 200);
    let not_ready = client.get("/readyz");
    assert_eq!((not_ready.status, not_ready.json()["code"].as_str()), (503, Some("no_playbook")));
    assert_eq!(client.get("/v1/customers/c").json()["code"], "no_playbook");
    assert_eq!(client.json("POST", "/v1/events", &event("e1", "c", 5.0)).status, 503);

    let upload = |text: &str| json!({"files": [{"name": "all.yaml", "text": text}], "activate": true});
    let broken = client.json("POST", "/v1/playbooks", &upload(&PLAYBOOK.replace("t.age", "t.agee")));
    assert_eq!((broken.status, broken.json()["code"].as_str()), (422, Some("invalid_playbook")));
    assert!(broken.json()["mistakes"][0]["line"].as_u64().unwrap() > 1);
    let dry = client.json("POST", "/v1/playbooks?dry_run=true", &upload(PLAYBOOK));
    assert_eq!((dry.status, dry.json()["stored"].as_bool()), (200, Some(false)));
    assert_eq!(client.get("/v1/playbooks").json()["playbooks"], json!([]), "nothing was stored so far");

    let first = client.json("POST", "/v1/playbooks", &upload(PLAYBOOK)).json();
    assert_eq!((first["stored"].as_bool(), first["active"].as_bool()), (Some(true), Some(true)), "{first}");
    assert_eq!(first["id"], dry.json()["id"]);
    assert_eq!(client.get("/readyz").status, 200);
    assert_eq!(counts(&client.json("POST", "/v1/events", &event("e1", "c", 5.0))), (1, 0, 0));

    let second = client.json("POST", "/v1/playbooks", &upload(&PLAYBOOK.replace("240", "250"))).json();
    let active = client.get("/v1/playbooks/active").json();
    assert_eq!(active["id"], second["id"]);
    let path = format!("/v1/playbooks/{}/activate", first["id"].as_str().unwrap());
    assert_eq!(client.send("POST", &path, &[], b"").status, 200);
    assert_eq!(client.get("/v1/cluster").json()["playbook"], first["id"]);
    let list = client.get("/v1/playbooks").json();
    assert_eq!(list["playbooks"].as_array().unwrap().len(), 2);
    assert_eq!(list["activations"].as_array().unwrap().len(), 3);
    node.stop().unwrap();
}

#[test]
fn every_route_of_the_table_answers_and_everything_else_is_a_problem() {
    tests::isolate!();
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_playbook(dir.path());
    let document = client.get("/openapi.json").json();
    for route in ROUTES.described() {
        let path = route.path.replace("{id}", "c").replace("{decision_id}", "none");
        let reply = client.send(route.method.as_str(), &path, &[("content-type", "application/json")], b"");
        let is_problem =
            reply.headers.get("content-type").is_some_and(|kind| kind == "application/problem+json");
        let code = is_problem.then(|| reply.json()["code"].clone());
        let unrouted = [json!("not_found"), json!("method_not_allowed")];
        assert!(code.is_none_or(|code| !unrouted.contains(&code)), "{}", route.path);
        assert_eq!(reply.headers["x-rapport-node"], "n1");
        assert!(reply.status < 500, "{}: {}", route.path, reply.status);
        assert!(document["paths"][route.path].is_object(), "{} is described", route.path);
    }
    let check = |reply: Reply, status: u16, code: &str| {
        assert_eq!((reply.status, reply.json()["code"].as_str()), (status, Some(code)));
        assert_eq!(reply.headers["content-type"], "application/problem+json");
        assert_eq!(reply.headers["x-rapport-node"], "n1");
    };
    check(client.get("/v2/nothing"), 404, "not_found");
    let other = client.send("DELETE", "/v1/events", &[], b"");
    assert_eq!(other.headers["allow"], "POST");
    check(other, 405, "method_not_allowed");
    check(client.get("/v1/customers/"), 400, "bad_customer_id");
    check(client.get("/v1/customers/%FF"), 400, "bad_customer_id");
    check(client.get(&format!("/v1/customers/{}", "x".repeat(129))), 400, "bad_customer_id");
    check(client.get("/v1/customers/c/contacts?from=yesterday"), 400, "bad_query");
    check(client.get("/v1/customers/c/contacts?limit=0"), 400, "bad_limit");
    check(client.get("/v1/customers/c/contacts?cursor=zz"), 400, "bad_cursor");
    check(client.get("/v1/customers/c/decisions/none"), 404, "unknown_decision");
    let ask = |body: Json| client.json("POST", "/v1/customers/c/decisions", &body);
    check(ask(json!({"channel": "app", "limit": 14})), 400, "bad_limit");
    check(ask(json!({"channel": "app", "limit": 0})), 400, "bad_limit");
    check(ask(json!({"channel": "app", "context": []})), 400, "bad_request");
    check(ask(json!({})), 400, "bad_request");
    check(
        client.json("PATCH", "/v1/customers/c/tags", &json!({"source": "x", "set": {"nope": 1}})),
        422,
        "unknown_tag",
    );
    check(client.get("/v1/playbooks/none"), 404, "unknown_playbook");

    let metrics = client.metrics();
    for name in [
        "node_http_requests_total{route=\"/v1/customers/{id}/decisions\",status=\"4xx\"}",
        "node_http_requests_total{route=\"unmatched\",status=\"4xx\"}",
        "node_http_request_seconds_bucket",
        "node_build_info",
        "node_resident_customers",
    ] {
        assert!(metrics.contains(name), "{name}");
    }
    assert!(!metrics.contains("xxxx"), "no id in a label");
    node.stop().unwrap();
}

#[test]
fn many_lines_wait_for_their_turn_on_a_node_that_takes_one_call_at_a_time() {
    let dir = tempfile::tempdir().unwrap();
    start_with_playbook(dir.path()).0.stop().unwrap();
    let (node, client) = start(dir.path(), |options| {
        options.in_flight_max = 1;
        options.deadline_ms = 60_000;
    });
    let lines: String = (0..50).map(|n| event("e", &format!("c{n}"), 1.0).to_string() + "\n").collect();
    assert_eq!(counts(&client.lines("/v1/events", &lines)), (50, 0, 0));
    assert_eq!(counts(&client.lines("/v1/events", &lines)), (0, 50, 0));
    node.stop().unwrap();
}

#[test]
fn a_body_over_the_limit_is_refused_and_a_long_line_only_rejected() {
    let dir = tempfile::tempdir().unwrap();
    let playbook = dir.path().join("playbook");
    std::fs::create_dir_all(&playbook).unwrap();
    std::fs::write(playbook.join("all.yaml"), PLAYBOOK).unwrap();
    let (node, client) = start(dir.path(), |options| {
        options.playbook_dir = Some(playbook);
        options.body_bytes_max = 1000;
        options.line_bytes_max = 500;
    });
    let mut large = event("e1", "c", 1.0);
    large["data"]["note"] = json!("x".repeat(1000));
    let reply = client.json("POST", "/v1/events", &large);
    assert_eq!((reply.status, reply.json()["code"].as_str()), (413, Some("body_too_large")));
    let lines = format!("{large}\n{}\n", event("e2", "c", 1.0));
    let reply = client.lines("/v1/events", &lines);
    assert_eq!(counts(&reply), (1, 0, 1));
    assert_eq!(reply.json()["rejected"][0]["code"], "line_too_long");
    node.stop().unwrap();
}

#[test]
fn playbook_size_limit_applies_to_the_source_not_the_encoding() {
    let dir = tempfile::tempdir().unwrap();
    // Each of these bytes takes two in JSON.
    let padded = format!("{PLAYBOOK}{}", "\n".repeat(PLAYBOOK.len()));
    let (node, client) = start(dir.path(), |options| options.playbook_bytes_max = padded.len());
    for path in ["/v1/playbooks", "/v1/playbooks/preflight"] {
        let send =
            |text: &str| client.json("POST", path, &json!({"files": [{"name": "a.yaml", "text": text}]}));
        assert_eq!(send(&padded).status, 200, "{path}");
        let refused = send(&format!("{padded}\n"));
        assert_eq!(
            (refused.status, refused.json()["code"].as_str()),
            (413, Some("body_too_large")),
            "{path}"
        );
        assert!(refused.json()["detail"].as_str().unwrap().contains("playbook_bytes_max"));
    }
    node.stop().unwrap();
}

#[test]
fn startup_failure_reports_its_cause() {
    let dir = tempfile::tempdir().unwrap();
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let options =
        |http: &str| NodeOptions { data_dir: dir.path().join("d"), http: http.into(), ..test_options() };
    let check = |options: NodeOptions, expected: &str| {
        let error = node::harness::start_node(options, node::Environment::system())
            .err()
            .expect("refused")
            .to_string();
        assert!(error.contains(expected), "{error}");
    };
    check(options(&taken.local_addr().unwrap().to_string()), "can't listen on");
    check(options("nonsense"), "can't listen on nonsense");
    let (node, _) = start(dir.path(), |options| options.node_id = "n2".into());
    check(NodeOptions { data_dir: dir.path().join("data"), ..test_options() }, "data");
    node.stop().unwrap();
    check(NodeOptions { data_dir: dir.path().join("data"), ..test_options() }, "n2");
}

#[test]
fn responses_move_priors_and_decisions_taken_with_them_replay() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_playbook(dir.path());
    let age = json!({"source": "crm", "set": {"age": 40}});
    let decide = |client: &RawClient, customer: &str| {
        let path = format!("/v1/customers/{customer}/decisions");
        client.json("POST", &path, &json!({"channel": "app"})).json()
    };
    for n in 0..5 {
        let customer = format!("c-{n}");
        assert_eq!(client.json("PATCH", &format!("/v1/customers/{customer}/tags"), &age).status, 200);
        let consents = json!([{"purpose": "profiling", "channel": "any", "state": "granted"}]);
        assert_eq!(client.json("PUT", &format!("/v1/customers/{customer}/consents"), &consents).status, 200);
        let decision = decide(&client, &customer);
        let accepted =
            json!({"decision_id": decision["decision_id"], "offer": "data-xl", "response": "accepted"});
        for _ in 0..2 {
            let path = format!("/v1/customers/{customer}/responses");
            assert_eq!(client.json("POST", &path, &accepted).status, 200);
        }
    }
    let learned = until("the response is counted", || {
        let learned = client.get("/v1/learning?offer=data-xl").json();
        (learned["waiting"] == 0 && learned["items"][0]["accepted"] == 5).then_some(learned)
    });
    // (0.03 x 200 + 5) / (200 + 5), and each repeated response counted once.
    let item = &learned["items"][0];
    assert_eq!((&item["channel"], &item["shown"], &item["prior"]), (&json!("app"), &json!(5), &json!(0.03)));
    assert!((item["learned"].as_f64().unwrap() - 11.0 / 205.0).abs() < 1e-9, "{item}");
    assert_eq!(client.get("/v1/learning?limit=0").status, 400);
    assert_eq!(client.get("/v1/learning?channel=desk").json()["items"], json!([]));

    let decision = decide(&client, "c-1");
    let path = format!("/v1/customers/c-1/decisions/{}", decision["decision_id"].as_str().unwrap());
    let models = json!(["affinity-1", format!("evidence:{}", learned["evidence"].as_str().unwrap())]);
    let explained = client.get(&path).json();
    assert_eq!((&explained["models"], &explained["replay_matches"]), (&models, &json!(true)));

    let learned = until("the counts are restored", || {
        let learned = client.get("/v1/learning?offer=data-xl").json();
        (learned["waiting"] == 0 && learned["items"][0]["shown"] == 6).then_some(learned)
    });
    node.stop().unwrap();
    let (node, client) = start(dir.path(), |_| {});
    let again = client.get("/v1/learning?offer=data-xl").json();
    assert_eq!((&again["items"], &again["evidence"]), (&learned["items"], &learned["evidence"]));
    assert_eq!(client.get(&path).json()["replay_matches"], true);
    node.stop().unwrap();
}

#[test]
fn segment_contains_matching_customers_with_profiling_consent() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_playbook(dir.path());
    for (customer, age, agreed) in [("a", 30, true), ("b", 40, true), ("c", 50, false)] {
        let tags = json!({"source": "crm", "set": {"age": age}});
        assert_eq!(client.json("PATCH", &format!("/v1/customers/{customer}/tags"), &tags).status, 200);
        let state = if agreed { "granted" } else { "denied" };
        let consents = json!([{"purpose": "profiling", "channel": "any", "state": state}]);
        assert_eq!(client.json("PUT", &format!("/v1/customers/{customer}/consents"), &consents).status, 200);
    }
    let of = |rule: &str| client.get(&format!("/v1/customers?segment={rule}&channel=app"));
    assert_eq!(of("t.age%20%3E%2035").json()["customers"], json!(["b"]));
    assert_eq!(of("t.age%20%3E%2020").json()["customers"].as_array().map(Vec::len), Some(2));
    let refused = of("t.nobody%20%3E%201");
    assert_eq!((refused.status, &refused.json()["code"]), (422, &json!("bad_segment")));
    node.stop().unwrap();
}

/// Whatever was not shown to this customer can't be answered, and nothing happens.
#[test]
fn response_must_refer_to_this_customers_decision_or_contact() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_playbook(dir.path());
    let path = |customer: &str, rest: &str| format!("/v1/customers/{customer}/{rest}");
    let ask = |customer: &str, direction: &str| {
        let age = json!({"source": "crm", "set": {"age": 40}});
        assert_eq!(client.json("PATCH", &path(customer, "tags"), &age).status, 200);
        let consents = json!([{"purpose": "profiling", "channel": "any", "state": "granted"}]);
        assert_eq!(client.json("PUT", &path(customer, "consents"), &consents).status, 200);
        let decision = client.json(
            "POST",
            &path(customer, "decisions"),
            &json!({"channel": "app", "direction": direction}),
        );
        decision.json()
    };
    let of = |decision: &Json| decision["decision_id"].as_str().unwrap().to_owned();
    let mine = ask("ann", "inbound");
    let theirs = ask("bob", "inbound");
    let sent = ask("ann", "outbound");
    let say = |customer: &str, what: Json| {
        let mut response = json!({"response": "seen"});
        response.as_object_mut().unwrap().extend(what.as_object().unwrap().clone());
        client.json("POST", &path(customer, "responses"), &response)
    };
    let revision = || client.get("/v1/customers/ann").headers["x-rapport-revision"].clone();
    let before = revision();
    let check = |what: Json, code: &str| {
        let reply = say("ann", what.clone());
        assert_eq!(
            (reply.status, reply.json()["code"].as_str()),
            (422, Some(code)),
            "{what}: {}",
            reply.json()
        );
        assert_eq!(revision(), before, "{what}");
    };
    check(json!({"decision_id": of(&theirs), "offer": "data-xl"}), "unknown_decision");
    check(json!({"decision_id": of(&theirs)}), "unknown_decision");
    check(json!({"decision_id": "d-made-up", "offer": "data-xl"}), "unknown_decision");
    check(json!({"decision_id": of(&mine), "offer": "data-s"}), "wrong_offer");
    let contact = &sent["items"][0]["contact_id"];
    check(json!({"contact_id": contact, "decision_id": of(&mine)}), "wrong_decision");
    check(json!({"contact_id": contact, "decision_id": of(&theirs)}), "wrong_decision");
    assert_eq!(say("ann", json!({"contact_id": contact, "decision_id": of(&sent)})).json()["applied"], true);

    // A response ends what stood: from here on only the log knows the decision.
    for applied in [true, false] {
        let seen = say("ann", json!({"decision_id": of(&mine), "offer": "data-xl"}));
        assert_eq!(seen.json()["applied"], applied, "{}", seen.json());
    }
    // Under another id of the customer, and after a merge, it is the same decision.
    assert_eq!(client.send("PUT", &path("ann", "aliases/ann-2"), &[], b"").status, 200);
    let clicked = json!({"decision_id": of(&mine), "offer": "data-xl", "response": "clicked"});
    assert_eq!(say("ann-2", clicked).json()["applied"], true);
    let merge = json!({"from": "bob", "merge_id": "m1"});
    assert_eq!(client.json("POST", &path("ann", "merge"), &merge).status, 200);
    assert_eq!(say("ann", json!({"decision_id": of(&theirs), "offer": "data-xl"})).json()["applied"], true);
    assert_eq!(client.json("POST", &path("ann", "unmerge"), &json!({"merge_id": "m1"})).status, 200);
    let clicked = json!({"decision_id": of(&theirs), "offer": "data-xl", "response": "clicked"});
    assert_eq!(say("ann", clicked.clone()).json()["code"], "unknown_decision");
    assert_eq!(say("bob", clicked).json()["applied"], true);
    // Of an erased customer nothing can be answered.
    assert_eq!(client.send("DELETE", "/v1/customers/ann", &[], b"").status, 200);
    let late = json!({"decision_id": of(&mine), "offer": "data-xl", "response": "accepted"});
    assert_eq!(say("ann", late).json()["code"], "unknown_decision");
    node.stop().unwrap();
}

#[test]
fn journey_position_survives_a_new_playbook_and_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let apply_waiting = |client: &RawClient, days: u32| {
        let journey = format!(
            "journeys: [{{id: long, entry: {{on: telco.usage.data}}, steps: [{{id: rest, wait: {{for: {days}d}}, then: end}}]}}]\n"
        );
        let files = json!([{"name": "all.yaml", "text": format!("{PLAYBOOK}{journey}")}]);
        let applied = client.json("POST", "/v1/playbooks", &json!({"files": files, "activate": true}));
        assert_eq!(applied.status, 200);
    };
    let (node, client) = start(dir.path(), |_| {});
    apply_waiting(&client, 30);
    assert_eq!(counts(&client.json("POST", "/v1/events", &event("e1", "ann", 1.0))), (1, 0, 0));
    let before = client.get("/v1/customers/ann").json()["journeys"].clone();
    assert_eq!(before[0]["step"], "rest");
    apply_waiting(&client, 31);
    node.stop().unwrap();
    let (node, client) = start(dir.path(), |_| {});
    assert_eq!(counts(&client.json("POST", "/v1/events", &event("e2", "ann", 1.0))), (1, 0, 0));
    assert_eq!(client.get("/v1/customers/ann").json()["journeys"], before);
    node.stop().unwrap();
}
