//! Requests as clients really send them: compressed, with marks and points that mean nothing, repeated, and with names that nobody
//! knows.

use super::{Json, PLAYBOOK, RawClient, json, start, start_with, start_with_playbook};
use crate::client::Reply;
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use std::io::{Read, Write};
use std::net::TcpStream;

const JSON: (&str, &str) = ("content-type", "application/json");

/// A channel that is written to, and consents to it.
const OUTBOUND: &str = r#"
tenant: {zone: UTC, currency: EUR}
kpi: {active: clv}
tags: [{id: age, type: int}]
offers: [{id: data-xl, value: {clv: "240"}, prior: {default: 0.03}}, {id: data-s, value: {clv: "60"}, prior: {default: 0.03}}]
channels: {sms: {kind: file, path: sms.ndjson}, app: {kind: inbound}}
"#;

fn refused(reply: &Reply) -> (u16, String) {
    assert_eq!(reply.headers["content-type"], "application/problem+json");
    (reply.status, reply.json()["code"].as_str().unwrap().to_owned())
}

fn gzip(text: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(text).unwrap();
    encoder.finish().unwrap()
}

#[test]
fn unknown_name_is_rejected() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_playbook(dir.path());
    let asked = client.json("POST", "/v1/customers/c/decisions", &json!({"channel": "ap"}));
    assert_eq!(refused(&asked), (422, "unknown_channel".into()));
    assert!(asked.json()["detail"].as_str().unwrap().contains("did you mean app?"), "{}", asked.json());
    assert_eq!(refused(&client.get("/v1/customers?channel=ap")), (422, "unknown_channel".into()));
    assert_eq!(refused(&client.get("/v1/learning?channel=ap")), (422, "unknown_channel".into()));
    assert_eq!(refused(&client.get("/v1/learning?offer=data")), (404, "unknown_offer".into()));
    assert_eq!(refused(&client.get("/v1/cluster/shards?node=n9")), (400, "bad_node".into()));
    for known in ["App", "preferred"] {
        assert_eq!(client.get(&format!("/v1/customers?channel={known}")).status, 200, "{known}");
    }
    node.stop().unwrap();

    // Where an offer is shown everywhere, every channel may ask.
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with(dir.path(), &PLAYBOOK.replace("channels: [app, desk]", ""));
    assert_eq!(client.json("POST", "/v1/customers/c/decisions", &json!({"channel": "ap"})).status, 200);
    node.stop().unwrap();
}

#[test]
fn reused_id_with_different_content_is_rejected() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with(dir.path(), OUTBOUND);
    let post = |path: &str, body: &Json| client.json("POST", &format!("/v1/customers/c/{path}"), body);
    let granted = json!([{"purpose": "marketing", "channel": "any", "state": "granted"}]);
    assert_eq!(client.json("PUT", "/v1/customers/c/consents", &granted).status, 200);
    let ask = json!({"channel": "sms", "direction": "outbound", "request_id": "r1",
                     "context": {"now": "2026-01-01T00:00:00Z", "page": "home"}});
    let decided = post("decisions", &ask).json();
    let contact = &decided["items"][0]["contact_id"];
    let respond =
        json!({"contact_id": contact, "response": "sent", "response_id": "s1", "at": decided["at"]});
    let tell =
        json!({"source": "classic", "id": "k1", "campaign": "spring", "channel": "sms", "at": decided["at"]});

    // First, again with another time, with other contents, and once more as at first.
    let check = |path: &str, first: &Json, time: &str, (field, other): (&str, Json)| {
        let with = |place: &str, value: Json| {
            let mut body = first.clone();
            *body.pointer_mut(place).unwrap_or_else(|| panic!("{place} in {first}")) = value;
            body
        };
        assert_eq!(post(path, first).status, 200, "{path}");
        let again = post(path, &with(time, json!("2026-01-01T00:00:07Z")));
        assert_eq!(again.status, 200, "{path} at another time: {}", again.json());
        let taken = post(path, &with(field, other));
        assert_eq!(refused(&taken), (422, "id_taken".into()), "{path}: {}", taken.json());
        assert_eq!(post(path, first).status, 200, "{path}");
    };
    check("decisions", &ask, "/context/now", ("/channel", json!("app")));
    assert_eq!(post("decisions", &ask).json(), decided);
    check("responses", &respond, "/at", ("/response", json!("delivered")));
    check("contacts", &tell, "/at", ("/campaign", json!("summer")));
    let page = |page: &str| json!({"channel": "app", "request_id": "r2", "context": {"page": page}});
    assert_eq!(post("decisions", &page("home")).status, 200);
    assert_eq!(refused(&post("decisions", &page("bill"))), (422, "id_taken".into()));

    for customer in ["d", "e"] {
        client.json("PUT", &format!("/v1/customers/{customer}/consents"), &granted);
    }
    let merge = |from: &str| post("merge", &json!({"from": from, "merge_id": "m1"}));
    assert_eq!(merge("d").json()["applied"], true);
    assert_eq!(merge("d").json()["applied"], false);
    assert_eq!(refused(&merge("e")), (422, "merge_id_taken".into()));
    node.stop().unwrap();
}

#[test]
fn a_stop_counts_whatever_its_id_was_used_for() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with(dir.path(), OUTBOUND);
    let granted = json!([{"purpose": "marketing", "channel": "any", "state": "granted"}]);
    client.json("PUT", "/v1/customers/c/consents", &granted);
    let write = |text: &str| {
        let reply = json!({"reply_id": "t1", "channel": "sms", "text": text});
        client.json("POST", "/v1/customers/c/replies", &reply)
    };
    assert_eq!(write("hello").json()["means"], "unknown");
    assert_eq!(refused(&write("yes")), (422, "id_taken".into()));
    let stopped = write("STOP").json();
    assert_eq!(
        (&stopped["applied"], &stopped["withdrawn"]["channel"]),
        (&json!(true), &json!("sms")),
        "{stopped}"
    );
    assert_eq!(write("STOP").json()["code"], "repeated");
    let asked = json!({"channel": "sms", "direction": "outbound"});
    assert_eq!(client.json("POST", "/v1/customers/c/decisions", &asked).json()["items"], json!([]));
    node.stop().unwrap();
}

#[test]
fn invalid_cursor_is_a_client_error() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_playbook(dir.path());
    for number in 0..3 {
        let tags = json!({"source": "crm", "set": {"age": number}});
        client.json("PATCH", &format!("/v1/customers/c{number}/tags"), &tags);
    }
    for path in [
        "/v1/customers?",
        "/v1/unsent?",
        "/v1/engaged?",
        "/v1/export/customers?",
        "/v1/customers/duplicates?",
        "/v1/tags/quality?",
        "/v1/messages/waiting?",
        "/v1/journeys?journey=j&",
        "/v1/plans?",
        "/v1/customers/c1/contacts?",
        "/v1/customers/c1/decisions?",
    ] {
        for cursor in ["zz", "7a", "1.5", "%00", "99999999999999999999999"] {
            let reply = client.get(&format!("{path}cursor={cursor}"));
            assert_eq!(refused(&reply), (400, "bad_cursor".into()), "{path}{cursor}");
        }
    }
    let mut found = 0;
    let mut cursor = String::new();
    loop {
        let page = client.get(&format!("/v1/customers?limit=1.0{cursor}")).json();
        found += page["customers"].as_array().unwrap().len();
        match page["next_cursor"].as_str() {
            Some(next) => cursor = format!("&cursor={next}"),
            None => break,
        }
    }
    assert_eq!(found, 3);
    node.stop().unwrap();
}

#[test]
fn common_body_encodings_are_accepted() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with(dir.path(), OUTBOUND);
    let ask = |body: &[u8], headers: &[(&str, &str)]| {
        let headers = [&[JSON][..], headers].concat();
        client.send("POST", "/v1/customers/c/decisions", &headers, body)
    };
    for body in ["{\"channel\": \"app\", \"limit\": 2.0}", "\u{feff}{\"channel\": \"app\"}"] {
        assert_eq!(ask(body.as_bytes(), &[]).status, 200, "{body}");
    }
    let request = b"{\"channel\": \"app\"}";
    assert_eq!(ask(&gzip(request), &[("content-encoding", "gzip")]).status, 200);
    assert_eq!(ask(request, &[("content-encoding", "identity")]).status, 200);
    assert_eq!(refused(&ask(request, &[("content-encoding", "gzip")])), (400, "bad_encoding".into()));
    let unread = ask(request, &[("content-encoding", "br")]);
    assert_eq!(
        (refused(&unread), &*unread.headers["accept-encoding"]),
        ((415, "unsupported_media_type".into()), "gzip")
    );

    let tags = |set: Json| {
        let patch = json!({"source": "crm", "set": set});
        client.json("PATCH", "/v1/customers/c/tags", &patch).json()
    };
    assert_eq!(tags(json!({"age": 31.0}))["changed"], 1);
    assert_eq!(client.get("/v1/customers/c").json()["tags"]["age"]["value"], 31);
    assert_eq!(tags(json!({"age": null}))["changed"], 1);
    assert_eq!(client.get("/v1/customers/c").json()["tags"], json!({}));

    let line =
        |n: u32| json!({"customer": format!("c{n}"), "source": "dwh", "set": {"age": n}}).to_string() + "\n";
    let lines: String = (20..2_020).map(line).collect();
    let headers = [("content-type", "application/x-ndjson"), ("content-encoding", "gzip")];
    let lines = gzip(format!("\u{feff}{lines}").as_bytes());
    let imported = client.send("POST", "/v1/imports/tags", &headers, &lines).json();
    assert_eq!((&imported["applied"], &imported["rejected_count"]), (&json!(2_000), &json!(0)), "{imported}");
    node.stop().unwrap();
}

#[test]
fn a_compressed_body_counts_in_its_inflated_size() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start(dir.path(), |options| options.body_bytes_max = 1_000_000);
    let headers = [JSON, ("content-encoding", "gzip")];
    for (inflated, expected) in [(900_000, "bad_json"), (64 << 20, "body_too_large")] {
        let reply = client.send("POST", "/v1/events", &headers, &gzip(&vec![b' '; inflated]));
        assert_eq!(refused(&reply).1, expected, "{inflated}");
    }
    node.stop().unwrap();
}

#[test]
fn response_is_compressed_on_request_and_head_omits_the_body() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_playbook(dir.path());
    let plain = client.get("/openapi.json");
    assert!(!plain.headers.contains_key("content-encoding"));
    for (accepted, is_compressed) in [("gzip, deflate, br", true), ("gzip;q=0", false), ("br", false)] {
        let reply = client.send("GET", "/openapi.json", &[("accept-encoding", accepted)], b"");
        assert_eq!(
            reply.headers.get("content-encoding").is_some_and(|it| it == "gzip"),
            is_compressed,
            "{accepted}"
        );
        let mut text = Vec::new();
        if is_compressed {
            GzDecoder::new(&reply.body[..]).read_to_end(&mut text).map(drop).unwrap();
        } else {
            text = reply.body;
        }
        assert!(text == plain.body, "{accepted}");
    }

    // On one connection, so that a body that was not left away would stand before the next answer.
    let mut stream = TcpStream::connect(client.0).unwrap();
    let ask =
        |method: &str, path: &str, rest: &str| format!("{method} {path} HTTP/1.1\r\nhost: x\r\n{rest}\r\n");
    let asked = ask("HEAD", "/openapi.json", "")
        + &ask("HEAD", "/v1/events", "")
        + &ask("GET", "/healthz", "connection: close\r\n");
    stream.write_all(asked.as_bytes()).unwrap();
    let mut answers = String::new();
    stream.read_to_string(&mut answers).unwrap();
    let heads: Vec<&str> = answers.split("HTTP/1.1 ").skip(1).collect();
    assert!(heads[0].starts_with("200") && heads[0].ends_with("\r\n\r\n"), "{answers}");
    assert!(heads[0].contains(&format!("content-length: {}\r\n", plain.body.len())), "{answers}");
    assert!(heads[1].starts_with("405") && heads[1].ends_with("\r\n\r\n"), "{answers}");
    assert!(heads[2].starts_with("200") && heads[2].ends_with("{\"status\":\"ok\"}"), "{answers}");
    let allowed = client.send("DELETE", "/healthz", &[], b"");
    assert_eq!((allowed.status, &*allowed.headers["allow"]), (405, "GET, HEAD"));
    node.stop().unwrap();
}

#[test]
fn a_malformed_request_head_gets_an_explanation() {
    let dir = tempfile::tempdir().unwrap();
    let (node, RawClient(address)) = start(dir.path(), |_| {});
    let check = |bytes: String, status: u16, code: &str, word: &str| {
        let mut stream = TcpStream::connect(address).unwrap();
        // The node may have refused it before all of it was sent.
        let _ = stream.write_all(bytes.as_bytes());
        let mut answer = Vec::new();
        let _ = stream.read_to_end(&mut answer);
        let reply = crate::client::read(&answer);
        assert_eq!(refused(&reply), (status, code.into()));
        assert_eq!(reply.headers["x-rapport-node"], "n1");
        assert!(reply.json()["detail"].as_str().unwrap().contains(word), "{}", reply.json());
    };
    check("GET /healthz HTTP/1.1\r\n\r\n".into(), 400, "bad_http", "Host");
    check("hello\r\n\r\n".into(), 400, "bad_http", "request line");
    let long = format!("GET /healthz HTTP/1.1\r\nhost: x\r\nx-long: {}", "x".repeat(140_000));
    check(long, 431, "head_too_large", "shorter headers");
    node.stop().unwrap();
}
