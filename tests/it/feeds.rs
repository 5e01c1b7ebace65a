//! Feeds deliver each fact at least once and in order, despite crashes and hangs, and can be replayed.

use crate::durability::{all_facts, decision_body};
use crate::harness::{Gateway, GatewayResponse, Home, Node, playbook_dir, rapport, until};
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

/// The playbook of the tests with a feed.
pub fn playbook(dir: &Path, feed: &str) -> PathBuf {
    let dir = dir.join("playbook");
    fs::create_dir(&dir).unwrap();
    for entry in fs::read_dir(playbook_dir()).unwrap() {
        let path = entry.unwrap().path();
        fs::copy(&path, dir.join(path.file_name().unwrap())).unwrap();
    }
    fs::write(dir.join("feeds.yaml"), format!("feeds:\n  - {{id: dwh, {feed}}}\n")).unwrap();
    dir
}

fn home(feed: &str) -> Home {
    let home = Home::new();
    let dir = playbook(home.path(), feed);
    home.with_playbook(dir)
}

/// A feed that tries again soon, and does not take a stall of the machine for a receiver that hangs.
pub fn webhook(gateway: &Gateway) -> String {
    format!("kind: webhook, url: \"{}\", timeout: 9s, retry_first: 1s, retry_most: 1s", gateway.url("facts"))
}

fn is_marker(fact: &Json) -> bool {
    fact["subject"] == "the-last-one"
}

/// Each fact where it came first.
fn once_each(facts: impl Iterator<Item = Json>) -> Vec<Json> {
    let mut seen = BTreeSet::new();
    facts.filter(|fact| seen.insert(fact["id"].to_string()) && !is_marker(fact)).collect()
}

/// What was posted.
fn received(gateway: &Gateway) -> Vec<Json> {
    let posts = gateway.received().into_iter();
    once_each(posts.flat_map(|post| post.body.as_array().expect("lines").clone()))
}

/// Waits until the gateway has received all facts in log order.
pub fn all_arrive(gateway: &Gateway, node: &Node) -> Vec<Json> {
    let expected = all_facts(node.client());
    let received = until("every fact to arrive", || {
        let received = received(gateway);
        (received.len() >= expected.len()).then_some(received)
    });
    assert_eq!(received, expected);
    received
}

/// What any node says of the feed.
pub fn feed(node: &Node) -> Json {
    let listed = rapport(&["feed", "list", "--json", "--server", node.server()]).assert_success().json();
    listed["feeds"][0].clone()
}

fn replay(node: &Node, args: &[&str]) {
    rapport(&[&["feed", "replay", "dwh", "--server", node.server()], args].concat()).assert_success();
}

#[test]
fn every_fact_arrives_in_order_though_the_node_is_killed_again_and_again() {
    let gateway = Gateway::new();
    let home = home(&webhook(&gateway));
    let mut node = home.start();
    for round in 0..4 {
        for number in 0..20 {
            let customer = format!("c{round}-{number}");
            node.client().grant(&customer);
            node.client().decide(&customer, &decision_body(&customer)).ok();
        }
        if round % 2 == 0 {
            // The gateway receives some facts without acknowledging them.
            gateway.set_response(GatewayResponse::Hold);
            node.client().grant(&format!("ann{round}"));
            until("a post that hangs", || (gateway.held() > 0).then_some(()));
        }
        node.kill();
        gateway.set_response(GatewayResponse::Status(200));
        node = home.start();
    }
    assert!(all_arrive(&gateway, &node).len() > 150);
    for post in gateway.received() {
        let facts = post.body.as_array().unwrap();
        let [first, last] =
            [facts.first(), facts.last()].map(|fact| fact.unwrap()["position"].as_str().unwrap());
        assert_eq!(post.key, format!("{first}-{last}"));
        assert_eq!(post.header("content-type"), "application/x-ndjson");
    }
}

#[test]
fn a_receiver_that_hangs_or_is_away_holds_up_no_decision_and_gets_everything_once_it_is_back() {
    let mut gateway = Gateway::new();
    let home = home(&webhook(&gateway));
    let node = home.start();
    gateway.set_response(GatewayResponse::Hold);
    node.client().grant("ann");
    until("a post that hangs", || (gateway.held() > 0).then_some(()));
    node.client().decide("ann", &decision_body("r1")).ok();
    assert!(gateway.held() > 0, "answered while the receiver hangs");
    gateway.stop();
    for number in 0..40 {
        node.client().decide("ann", &decision_body(&format!("s{number}"))).ok();
    }
    let waiting = until("the feed to say why it waits", || {
        let feed = feed(&node);
        feed["last_error"].as_str().is_some_and(|error| error.contains("no connection")).then_some(feed)
    });
    assert!(waiting["behind_seconds"].as_f64().unwrap() > 0.0, "{waiting}");
    assert_eq!((&waiting["stopped"], &waiting["node"]), (&json!(false), &json!("n1")), "{waiting}");
    let metrics = || String::from_utf8(node.client().get("/metrics").body).unwrap();
    let behind = "node_feed_behind_seconds{feed=\"dwh\"} ";
    until("the metric to tell", || {
        let metrics = metrics();
        let line = metrics.lines().find_map(|line| line.strip_prefix(behind))?;
        (line.parse::<f64>().unwrap() > 0.0).then_some(())
    });
    gateway.set_response(GatewayResponse::Status(200));
    gateway.start();
    all_arrive(&gateway, &node);
    until("the feed to have no trouble", || {
        let feed = feed(&node);
        (feed["last_error"].is_null() && feed["behind_seconds"] == 0.0).then_some(())
    });
    until("the metric to tell", || metrics().contains(&format!("{behind}0\n")).then_some(()));
    assert!(!node.log().contains("\"ann\""), "nobody is named in the log");
}

#[test]
fn a_feed_replays_from_an_earlier_position_but_not_on_invalid_input() {
    let gateway = Gateway::new();
    let home = home(&format!("{}, types: [consent]", webhook(&gateway)));
    let node = home.start();
    for customer in ["ann", "bob", "cat"] {
        node.client().grant(customer);
        node.client().decide(customer, &decision_body(customer)).ok();
    }
    let facts = until("all consents", || Some(received(&gateway)).filter(|received| received.len() == 6));
    assert!(facts.iter().all(|fact| fact["type"] == "rapport.consent"));
    let last_received = || {
        let received = gateway.received().into_iter().flat_map(|post| post.body.as_array().unwrap().clone());
        received.collect::<Vec<Json>>()
    };
    let again = |count: usize, words: &[&str]| {
        let before = last_received().len();
        replay(&node, words);
        let replayed = until("them to come again", || {
            let replayed = last_received();
            (replayed.len() >= before + count).then_some(replayed)
        });
        assert_eq!(replayed[before..], facts[facts.len() - count..]);
    };
    again(4, &["--after", facts[1]["position"].as_str().unwrap()]);
    again(6, &["--from-start"]);
    let post = |feed: &str, body: Json| {
        let refused = node.client().json("POST", &format!("/v1/feeds/{feed}/replay"), &body);
        (refused.status, refused.json()["code"].as_str().unwrap_or_default().to_owned())
    };
    assert_eq!(post("dhw", json!({"after": null})), (404, "unknown_feed".to_owned()));
    assert_eq!(post("dwh", json!({"after": "17"})), (400, "bad_position".to_owned()));
    assert_eq!(post("dwh", json!({})), (400, "bad_request".to_owned()));
    assert_eq!(last_received().len(), 16);
}

#[test]
fn a_fact_that_is_refused_stops_the_feed_and_is_not_passed_over() {
    let gateway = Gateway::new();
    let home = home(&webhook(&gateway));
    let node = home.start();
    node.client().grant("ann");
    until("the first facts", || (received(&gateway).len() == 2).then_some(()));
    let taken =
        until("the position to be kept", || Some(feed(&node)["position"].clone()).filter(Json::is_string));
    gateway.set_response(GatewayResponse::Status(422));
    for customer in ["bob", "cat", "dan"] {
        node.client().grant(customer);
    }
    let stopped = until("the feed to stop", || Some(feed(&node)).filter(|feed| feed["stopped"] == true));
    let posts = gateway.received();
    assert_eq!(posts.last().unwrap().body.as_array().unwrap().len(), 1, "the one that is refused is found");
    assert_eq!(stopped["position"], taken, "{stopped}");
    let refused = posts.last().unwrap().body[0]["position"].as_str().unwrap().to_owned();
    let error = stopped["last_error"].as_str().unwrap();
    assert!(error.contains("422") && error.contains(&refused), "{error}");
    gateway.set_response(GatewayResponse::Status(200));
    replay(&node, &["--after", taken.as_str().unwrap()]);
    all_arrive(&gateway, &node);
}

#[test]
fn a_file_has_whole_lines_after_a_kill_and_forgets_who_was_erased() {
    let home = home("kind: file, path: facts.ndjson");
    let file = home.path().join("data/facts.ndjson");
    let lines = || -> Vec<Json> {
        let text = fs::read_to_string(&file).unwrap_or_default();
        once_each(text.lines().filter_map(|line| serde_json::from_str(line).ok()))
    };
    let node = home.start();
    node.client().grant("ann");
    until("two lines", || (lines().len() == 2).then_some(()));
    node.kill();
    let whole = fs::read(&file).unwrap();
    fs::write(&file, [&whole, &b"{\"specversion\":\"1.0\",\"id\":\"torn"[..]].concat()).unwrap();
    let node = home.start();
    node.client().grant("bob");
    let expected = all_facts(node.client());
    until("four lines", || (lines() == expected).then_some(()));
    assert!(!fs::read_to_string(&file).unwrap().contains("torn"));
    node.client().send("DELETE", "/v1/customers/ann", &[], b"").ok();
    let text = fs::read_to_string(&file).unwrap();
    assert!(!text.contains("\"ann\"") && text.contains("\"bob\""), "{text}");
}
