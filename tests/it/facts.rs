//! What happened, as those read it who were not there: a warehouse, a report, an auditor.

use crate::durability::{all_facts, decision_body};
use crate::harness::binary::rapport;
use crate::harness::wait::until;
use crate::harness::{Home, event};
use serde_json::{Value as Json, json};
use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::time::Duration;

fn kinds(facts: &[Json]) -> Vec<String> {
    let word = |fact: &Json| {
        let data = &fact["data"];
        let more =
            ["state", "response", "event"].iter().find_map(|key| data[*key].as_str()).unwrap_or_default();
        format!("{} {more}", fact["type"].as_str().expect("text")).trim_end().to_owned()
    };
    facts.iter().map(word).collect()
}

#[test]
fn facts_are_ordered_and_do_not_name_erased_customers() {
    let home = Home::new();
    let node = home.start();
    let client = node.client();
    client.grant("ann");
    assert_eq!(client.send_event(&event("e1", "ann", 1)).accepted, 1);
    let decision = client.decide("ann", &decision_body("r1")).ok();
    let contact = decision["items"][0]["contact_id"].as_str().expect("a contact").to_owned();
    for response in ["delivered", "accepted", "accepted"] {
        client.respond("ann", &json!({"contact_id": contact, "response": response})).ok();
    }
    let facts = all_facts(client);
    let expected = [
        "rapport.consent granted",
        "rapport.consent granted",
        "rapport.decision",
        "rapport.contact reserved",
        "rapport.contact delivered",
        "rapport.response accepted",
    ];
    assert_eq!(kinds(&facts), expected, "{facts:#?}");
    assert!(facts.iter().all(|fact| fact["subject"] == "ann"));
    assert_eq!(facts[2]["data"]["offers"][0]["offer"], decision["items"][0]["offer"]);

    client.send("DELETE", "/v1/customers/ann", &[], b"").ok();
    let after = all_facts(client);
    assert_eq!(kinds(&after), expected, "what happened stays");
    for fact in &after {
        let text = fact.to_string();
        assert!(fact["subject"].is_null() && !text.contains("ann\"") && !text.contains(&contact), "{text}");
    }
}

#[test]
fn reader_resumes_at_its_position_and_an_invalid_one_is_rejected() {
    let home = Home::new();
    let node = home.start();
    let client = node.client();
    for customer in ["ann", "bob", "cat"] {
        client.grant(customer);
    }
    let page = |query: &str| {
        let page = client.get(&format!("/v1/facts?{query}"));
        assert_eq!(page.status, 200, "{page}");
        let lines = page.body.split(|byte| *byte == b'\n').filter(|line| !line.is_empty());
        let lines: Vec<Json> = lines.map(|line| serde_json::from_slice(line).expect("JSON")).collect();
        (lines, page.header("x-rapport-position").to_owned())
    };
    let (all, end) = page("");
    assert_eq!(all.len(), 6);
    let mut read = Vec::new();
    let mut position = String::new();
    while read.len() < all.len() {
        // One line at a time stops in the middle of a turn.
        let (lines, next) = page(&format!("limit=1{position}"));
        assert_eq!((lines.len(), lines[0]["position"].as_str()), (1, Some(&*next)));
        read.extend(lines);
        position = format!("&after={next}");
    }
    assert_eq!(read, all);
    assert_eq!(page(&format!("after={end}")), (vec![], end));
    assert_eq!(page("types=decision").0, Vec::<Json>::new());
    for (query, code) in
        [("after=17", "bad_position"), ("types=cats", "unknown_type"), ("limit=0", "bad_limit")]
    {
        let refused = client.get(&format!("/v1/facts?{query}"));
        assert_eq!((refused.status, refused.json()["code"].as_str()), (400, Some(code)), "{query}");
    }
}

#[test]
fn a_follower_receives_new_facts_and_the_command_keeps_a_file() {
    let home = Home::new();
    let node = home.start();
    let client = node.client();
    client.grant("ann");
    let mut follower = TcpStream::connect(client.address()).expect("a connection");
    follower.set_read_timeout(Some(Duration::from_secs(60))).expect("a socket");
    let request = format!("GET /v1/facts?follow=true HTTP/1.1\r\nhost: {}\r\n\r\n", client.address());
    follower.write_all(request.as_bytes()).expect("sent");
    let mut lines = BufReader::new(follower).lines().map(|line| line.expect("a line"));
    let mut send_event =
        |subject: &str| lines.any(|line| line.contains(&format!("\"subject\":\"{subject}\"")));
    assert!(send_event("ann"));
    client.grant("bob");
    assert!(send_event("bob"));

    let file = home.path().join("facts.ndjson");
    let path = file.to_str().expect("a path");
    let export =
        || rapport(&["export", "facts", "--server", client.server(), "--out", path]).assert_success();
    let lines = || std::fs::read_to_string(&file).expect("a file").lines().count();
    export();
    assert_eq!(lines(), 4);
    // A line that a kill cut off is read once more.
    let cut = std::fs::read(&file).expect("a file");
    std::fs::write(&file, &cut[..cut.len() - 9]).expect("written");
    client.grant("cat");
    until("all facts in the file", || {
        export();
        (lines() == 6).then_some(())
    });
}
