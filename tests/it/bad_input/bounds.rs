//! Whatever one client sends or leaves unread, others are served: items and bytes have bounds, and so has patience.

use super::{ANN, BATCH, JSON, LINES, assert_still_serving};
use crate::harness::raw::{begin, read_response};
use crate::harness::{Home, Reply, event, until};
use serde_json::{Value as Json, json};
use std::io::{ErrorKind, Write};
use std::net::TcpStream;
use std::time::Duration;

/// An answer that fits in no connection: a node of so many shards lists them.
const LONG_ANSWER: (&str, &str) = ("GET", "/v1/cluster/shards");
const SHARDS: &str = "65536";

#[test]
fn a_list_of_too_many_parts_is_refused_and_says_what_to_do() {
    let home = Home::with(&[("RAPPORT_BATCH_EVENTS_MAX", "5000")]);
    let node = home.start();
    let client = node.client();
    let ones = |count: usize| format!("[{}1]", "1,".repeat(count - 1));
    let send = |path: &str, method: &str, kind: &str, body: &str| {
        client.send(method, path, &[("content-type", kind)], body.as_bytes())
    };

    let reply = send("/v1/events", "POST", BATCH, &ones(5001));
    assert_refused(&reply, 413, "body_too_large", "more than 5000 events; send it in parts");
    let consents = format!("/v1/customers/{ANN}/consents");
    assert_refused(&send(&consents, "PUT", JSON, &ones(1001)), 400, "bad_consents", "1 to 1000 consents");
    let tags = format!("/v1/customers/{ANN}/tags");
    let patch = format!("{{\"source\": \"x\", \"unset\": {}}}", ones(300_000));
    assert_refused(&send(&tags, "PATCH", JSON, &patch), 400, "bad_request", "more than 262144 values");

    // As many as allowed are counted, and the first thousand explained.
    for (kind, body) in [(BATCH, ones(5000)), (LINES, "1\n".repeat(5000))] {
        let answer = send("/v1/events", "POST", kind, &body).ok();
        assert_eq!((&answer["rejected_count"], &answer["accepted"]), (&json!(5000), &json!(0)), "{kind}");
        let listed = answer["rejected"].as_array().expect("a list");
        let places = listed.iter().map(|event| event["index"].as_u64().expect("a place"));
        assert!(places.eq(0..1000), "{kind}");
    }
    assert_still_serving(client);
}

#[test]
fn a_batch_in_many_parts_keeps_the_order_of_each_customer() {
    let home = Home::new();
    let node = home.start();
    let events: Vec<Json> = (0..4500).map(|n| event(&format!("e{n}"), ANN, n)).collect();
    let batch = Json::from(events).to_string();
    let answer = node.client().send("POST", "/v1/events", &[("content-type", BATCH)], batch.as_bytes()).ok();
    assert_eq!((&answer["accepted"], &answer["rejected_count"]), (&json!(4500), &json!(0)), "{answer}");
    assert_eq!(node.client().value(ANN, "step"), 4499);
}

#[test]
fn response_echoes_little_of_the_request() {
    let home = Home::new();
    let node = home.start();
    let book = "\u{1}".repeat(50_000);
    let long_id = event(&book, ANN, 1).to_string();
    let mut long_word = event("e1", ANN, 1);
    long_word["specversion"] = json!({ book.clone(): 1 });
    let body = format!("{long_id}\n{long_word}\n").repeat(10);
    let reply = node.client().lines("/v1/events", &body);
    assert_eq!(reply.ok()["rejected_count"], 20);
    assert!(reply.body.len() < 200_000, "{} bytes", reply.body.len());
    let tags = format!("/v1/customers/{ANN}/tags");
    let reply = node.client().json("PATCH", &tags, &json!({"source": "x", "set": { book: 1 }}));
    assert!((400..500).contains(&reply.status) && reply.body.len() < 20_000, "{} bytes", reply.body.len());
}

#[test]
fn trickled_body_times_out() {
    let home = Home::with(&[("RAPPORT_STALL_MS", "300")]);
    let node = home.start();
    for (kind, start) in [(JSON, "{"), (BATCH, "["), (LINES, "{")] {
        let begun = start.repeat(1000);
        let mut stream =
            begin(node.client().address(), ("POST", "/v1/events"), kind, 9_000, begun.as_bytes());
        until("the node to lose its patience", || (!drip(&mut stream)).then_some(()));
        assert_refused(&read_response(&mut stream).expect("a reason"), 408, "body_timeout", "send it again");
    }
    assert_still_serving(node.client());
}

#[test]
fn buffered_body_has_an_overall_timeout() {
    let home = Home::with(&[("RAPPORT_BODY_MS_MAX", "300")]);
    let node = home.start();
    let mut stream = begin(node.client().address(), ("POST", "/v1/events"), JSON, 9_000, b"{");
    assert_refused(
        &read_response(&mut stream).expect("a reason"),
        408,
        "body_timeout",
        "in parts or as a stream",
    );
    assert_still_serving(node.client());
}

#[test]
fn pending_bodies_share_a_limit_that_exempts_small_ones() {
    // Room for 1.4 MB, three quarters of it for large bodies.
    let bounds = [("RAPPORT_BODY_BYTES_MAX", "1000000"), ("RAPPORT_PLAYBOOK_BYTES_MAX", "500000")];
    let home = Home::with(&[bounds[0], bounds[1], ("RAPPORT_WAITING_BYTES_MAX", "1")]);
    let node = home.start();
    let client = node.client();
    let batch = format!("[{}]", " ".repeat(500_000));
    let post = || client.send("POST", "/v1/events", &[("content-type", BATCH)], batch.as_bytes());
    assert_eq!(post().status, 200);

    // The slow body is refused itself when the other one is faster.
    let (slow, refused) = until("the slow body to wait", || {
        let slow = begin(client.address(), ("POST", "/v1/events"), BATCH, 1_000_000, &vec![b' '; 900_000]);
        Some((slow, post())).filter(|(_, reply)| reply.status != 200)
    });
    assert_refused(&refused, 429, "overloaded", "because of slow clients; try again in 1000 ms");
    assert_eq!(refused.header("retry-after"), "1");
    assert_still_serving(client);
    let lines = format!("{}\n", event("line", ANN, 1)).repeat(2_000);
    assert_eq!(
        client.lines("/v1/events", &lines).ok()["rejected_count"],
        0,
        "a stream goes on in smaller steps"
    );

    drop(slow);
    until("the room to be free again", || (post().status == 200).then_some(()));
}

#[test]
fn unread_response_is_counted_and_times_out() {
    let home = Home::with(&[
        ("RAPPORT_SHARD_COUNT", SHARDS),
        ("RAPPORT_BODY_BYTES_MAX", "1000"),
        ("RAPPORT_PLAYBOOK_BYTES_MAX", "1000"),
        ("RAPPORT_WAITING_BYTES_MAX", "8000000"),
        ("RAPPORT_STALL_MS", "2000"),
    ]);
    let node = home.start();
    let client = node.client();
    let length = client.get(LONG_ANSWER.1).body.len();
    assert!((3_000_000..6_000_000).contains(&length), "one fits and two do not: {length} bytes");
    let get = || client.get(LONG_ANSWER.1);
    // On a busy machine one may be given up before the next is asked for.
    let (_unread, refused) = until("the unread answer to wait", || {
        let unread = begin(client.address(), LONG_ANSWER, JSON, 0, b"");
        Some((unread, get())).filter(|(_, reply)| reply.status != 200)
    });
    assert_refused(&refused, 429, "overloaded", "slow clients");
    assert_still_serving(client);
    until("the unread answer to be given up", || (get().status == 200).then_some(()));
}

/// Sends a byte, as long as the node says nothing.
fn drip(stream: &mut TcpStream) -> bool {
    stream.set_read_timeout(Some(Duration::from_millis(1))).expect("a timeout");
    let peeked = stream.peek(&mut [0]);
    stream.set_read_timeout(Some(Duration::from_secs(60))).expect("a timeout");
    let is_silent =
        peeked.is_err_and(|error| matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut));
    is_silent && stream.write_all(b" ").is_ok()
}

fn assert_refused(reply: &Reply, status: u16, code: &str, expected: &str) {
    let problem = reply.json();
    assert_eq!((reply.status, &problem["code"]), (status, &json!(code)), "{reply}");
    assert!(
        problem["detail"].as_str().is_some_and(|detail| detail.contains(expected)),
        "{expected}: {reply}"
    );
}
