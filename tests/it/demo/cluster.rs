//! `rapport demo --nodes 3`: a visitor drains, kills and restarts nodes while the customers keep calling.

use super::{Demo, check_counts, check_operations, check_reports};
use crate::harness::client::counts;
use crate::harness::wait::{Deadline, until};
use crate::harness::{Client, Counts, rapport};
use serde_json::{Value as Json, json};
use std::fs;
use std::io::Write;
use std::net::TcpStream;
use std::path::Path;
use std::sync::mpsc::{self, Receiver, Sender};
use std::thread;

const SMALL: [&str; 4] = ["--customers", "200", "--offers", "100"];
/// Bounds the test's own calls, which come on top of the living customers' one a second.
const CALLS_MAX: usize = 20_000;

#[test]
#[ignore = "long"]
fn demo_nodes_lose_no_acknowledged_event_when_one_is_drained_and_another_killed() {
    let home = tempfile::tempdir().unwrap();
    let log = home.path().join("events");
    let deadline = Deadline::after_s(580);
    let flags = ["--nodes", "3", "--days", "1", "--acknowledged", log.to_str().unwrap()];
    let mut demo = Demo::start(home.path(), &[&SMALL[..], &flags].concat(), deadline);
    let nodes = ["n0", "n1", "n2"].map(|name| node_client(&demo, name));

    let (sender, acknowledged) = mpsc::channel();
    let called = nodes.each_ref().map(|node| Client::new(node.server()));
    let caller = thread::spawn(move || keep_calling(&called, &sender));
    let mut events = wait_for_more(&acknowledged, &log);

    rapport(&["node", "drain", "n1", "--server", nodes[0].server()]).assert_success();
    assert_eq!(nodes[1].get("/v1/cluster").ok()["owned_shards"], 0);
    events.extend(wait_for_more(&acknowledged, &log));

    type_line(&mut demo, "kill n0", "Killed n0", deadline);
    assert!(TcpStream::connect(nodes[0].address()).is_err(), "the killed node still listens");
    until("the failover", || (nodes[2].get("/v1/cluster").ok()["owned_shards"] == 8).then_some(()));
    events.extend(wait_for_more(&acknowledged, &log));

    type_line(&mut demo, "start n0", &format!("Started n0 at {}.", nodes[0].server()), deadline);
    drop(demo.child.stdin.take());
    until("n0 to get shards", || (nodes[0].get("/v1/cluster").ok()["owned_shards"] != 0).then_some(()));
    events.extend(wait_for_more(&acknowledged, &log));

    drop(acknowledged);
    caller.join().unwrap();
    events.extend(living_events(&log));

    // The new owners know the earlier events only from the store.
    for batch in events.chunks(50) {
        let lines = Vec::from_iter(batch.iter().map(Json::to_string)).join("\n");
        let repeated = until("the events to be answered", || {
            let reply = Some(demo.client.lines("/v1/events", &lines)).filter(|reply| reply.status == 200)?;
            let repeated = counts(&reply.json());
            assert_eq!(repeated.accepted, 0, "some of these events were lost: {lines}");
            Some(repeated).filter(|repeated| repeated.rejected == 0)
        });
        assert_eq!(repeated.duplicate, batch.len() as u64);
    }
}

#[test]
#[ignore = "long"]
fn three_demo_nodes_count_and_learn_a_history() {
    let home = tempfile::tempdir().unwrap();
    let flags = [&SMALL[..], &["--nodes", "3", "--days", "14", "--still"]].concat();
    let demo = Demo::start(home.path(), &flags, Deadline::after_s(1_800));
    check_counts(&demo, 200);
    check_operations(&demo);

    for name in ["n0", "n1", "n2"] {
        check_reports(&node_client(&demo, name));
    }
}

#[test]
#[ignore = "long"]
fn the_data_of_a_standalone_demo_can_be_served_by_a_cluster() {
    let home = tempfile::tempdir().unwrap();
    let deadline = Deadline::after_s(1_800);
    drop(Demo::start(home.path(), &[&SMALL[..], &["--days", "1", "--still"]].concat(), deadline));

    // Each start raises the epoch under which the customers are saved.
    for (start, (nodes, expected)) in
        [("1", 1), ("1", 1), ("2", 2), ("3", 3), ("1", 3)].into_iter().enumerate()
    {
        let demo = Demo::start(home.path(), &["--still", "--nodes", nodes], deadline);
        let members = demo.client.get("/v1/cluster").ok()["agreed"]["members"].take();
        assert_eq!(members.as_array().unwrap().len(), expected, "{members}");

        for number in 0..20 {
            let event = usage(start * 200 + number);
            until("an event to be applied", || post(&demo.client, &event));
        }
    }
}

/// A client of the address that the demo has printed for a node.
fn node_client(demo: &Demo, name: &str) -> Client {
    let row = demo.output.lines().find_map(|line| line.trim().strip_prefix(name)).expect(&demo.output);
    Client::new(row.trim())
}

fn type_line(demo: &mut Demo, line: &str, reply: &str, deadline: Deadline) {
    writeln!(demo.child.stdin.as_mut().unwrap(), "{line}").unwrap();
    demo.wait_for(reply, deadline);
}

/// Posts events to the nodes in turn, and passes on those that are acknowledged, until nobody receives them.
fn keep_calling(nodes: &[Client], acknowledged: &Sender<Json>) {
    let deadline = Deadline::after_s(580);
    for (number, node) in (0..CALLS_MAX).zip(nodes.iter().cycle()) {
        let event = usage(number);
        if post(node, &event).is_some() && acknowledged.send(event).is_err() {
            return;
        }
        deadline.pause("the end of the calls");
    }
}

fn usage(number: usize) -> Json {
    json!({"specversion": "1.0", "id": number.to_string(), "source": "/test", "type": "data.used",
           "subject": format!("c-{:06}", number % 200), "data": {"mb": 1}})
}

/// Returns `None` unless the node acknowledges the event.
fn post(node: &Client, event: &Json) -> Option<Counts> {
    let reply = node.try_json("POST", "/v1/events", event).ok().filter(|reply| reply.status == 200)?;
    Some(counts(&reply.json())).filter(|counts| counts.rejected == 0)
}

/// Waits until both the test's calls and the living customers' have succeeded from now on. Returns the test's events since the last call.
fn wait_for_more(acknowledged: &Receiver<Json>, log: &Path) -> Vec<Json> {
    let mut events = Vec::from_iter(acknowledged.try_iter());
    let count_min = events.len() + 20;
    let living_count = living_events(log).len();

    until("more acknowledged events", || {
        events.extend(acknowledged.try_iter());
        (events.len() >= count_min && living_events(log).len() > living_count).then_some(())
    });
    events
}

/// The last line may be incomplete.
fn living_events(log: &Path) -> Vec<Json> {
    let lines = fs::read_to_string(log).unwrap_or_default();
    lines.lines().filter_map(|line| serde_json::from_str(line).ok()).collect()
}
