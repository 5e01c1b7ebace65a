//! Rolling restarts, SIGKILL, and process pauses, which are the hardest case because the node is unaware of them.

use super::fleet::{Fleet, signal, wait_until_drained};
use super::owners::Owners;
use super::timeline::{now_ms, one_of_each_shard, report_failover};
use super::traffic::Traffic;
use crate::durability::assert_facts_equal_views;
use crate::harness::client::counts;
use crate::harness::raw::{connect, read_response};
use crate::harness::{Node, event, until};
use serde_json::Value as Json;
use std::io::Write;
use std::net::TcpStream;

const THREE: [&str; 3] = ["n1", "n2", "n3"];

#[test]
fn any_node_answers_for_any_customer() {
    tests::needs!("cql");
    let fleet = Fleet::new(&THREE);
    forwarded_answers_are_the_owners(&fleet);
    lines_go_to_all_owners_and_count_once(&fleet);
}

#[test]
#[ignore = "long"]
fn a_planned_stop_fails_no_call() {
    tests::needs!("cql");
    let mut fleet = Fleet::new(&THREE);
    let crowd = Traffic::begin(fleet.running());
    crowd.wait_for_responses(200);
    for ix in [1, 2, 0] {
        crowd.leave_node(ix);
        let node = fleet.take(ix);
        let pauses = pauses(&node);
        assert_eq!(node.terminate().code(), Some(0), "a planned stop");
        crowd.wait_for_responses(100);
        crowd.use_node(ix, fleet.start(ix));
        fleet.settle();
        crowd.wait_for_responses(100);
        println!("{}: pauses of handovers before its stop: {pauses}", fleet.name(ix));
    }
    let observations = crowd.end();
    println!(
        "rolling restart: {} calls, {} not answered at once",
        observations.calls(),
        observations.failures.len()
    );
    assert!(observations.failures_of_the_cluster().is_empty(), "{:?}", observations.failures);
    fleet.running().for_each(|node| observations.audit(node.client()));
}

#[test]
#[ignore = "long"]
fn killed_or_frozen_node_loses_only_its_shards() {
    tests::needs!("cql");
    let mut fleet = Fleet::with_failover(&THREE);
    let owners = Owners::watch(&fleet);
    let crowd = Traffic::begin(fleet.running());
    crowd.wait_for_responses(100);

    let customers = one_of_each_shard(&fleet, |_| true);
    crowd.avoid_node(2);
    let node = fleet.take(2);
    owners.watch_new_nodes(&fleet);
    let died_ms = now_ms();
    node.kill();
    report_failover(&fleet, "SIGKILL", died_ms, &customers);
    crowd.wait_for_responses(100);
    crowd.use_node(2, fleet.start(2));
    owners.watch_new_nodes(&fleet);
    fleet.settle();

    // Pause the leader and, in turn, an owner that never learns that it was replaced.
    for ix in [0, 1] {
        crowd.avoid_node(ix);
        while_frozen(&fleet, ix, || crowd.wait_for_responses(50));
        crowd.use_node(ix, fleet.node(ix));
        fleet.settle();
        crowd.wait_for_responses(50);
    }
    let observations = crowd.end();
    println!("kills and pauses: {} calls, {} repeated", observations.calls(), observations.failures.len());
    fleet.running().for_each(|node| observations.audit(node.client()));
    assert_facts_equal_views(fleet.node(0).client(), observations.customers());
    owners.audit(100);
}

/// The node is paused with resident customers, which others then take over. It resumes with calls for them waiting on its
/// sockets, before it can learn of the takeover. Every acknowledged call must count.
fn while_frozen(fleet: &Fleet, ix: usize, meanwhile: impl FnOnce()) {
    let node = fleet.node(ix);
    let other = fleet.node(2);
    let owned = node.client().get(&format!("/v1/cluster/shards?node={}", fleet.name(ix))).ok();
    let owned: Vec<u64> = owned["shards"]
        .as_array()
        .expect("a list")
        .iter()
        .filter_map(|assignment| assignment["shard"].as_u64())
        .collect();
    let customers = one_of_each_shard(fleet, |shard| owned.contains(&shard));
    assert!(!customers.is_empty(), "{} owns shards", fleet.name(ix));
    let hears = |node: &Node, customer: &str, id: &str| {
        let event_body = event(&format!("{ix} {id}"), customer, 1);
        until("an event to be heard", || {
            let reply = node.client().try_json("POST", "/v1/events", &event_body).ok()?;
            let received = (reply.status == 200).then(|| counts(&reply.json()))?;
            (received.accepted + received.duplicate == 1).then_some(())
        });
    };
    let received = |node: &Node, customer: &str| node.client().value(customer, "heard").as_i64().unwrap_or(0);

    let before: Vec<i64> = customers.iter().map(|customer| received(node, customer)).collect();
    customers.iter().for_each(|customer| hears(node, customer, "before"));
    signal(node, "-STOP");
    wait_until_drained(other, fleet.name(ix));
    customers.iter().for_each(|customer| hears(other, customer, "meanwhile"));
    meanwhile();
    let waiting = customers.iter().map(|customer| {
        let body = event(&format!("{ix} at once"), customer, 1).to_string();
        let head =
            "POST /v1/events HTTP/1.1\r\nhost: n\r\nconnection: close\r\ncontent-type: application/json";
        let request = format!("{head}\r\ncontent-length: {}\r\n\r\n{body}", body.len());
        let mut stream = connect(node.client().address());
        stream.write_all(request.as_bytes()).expect("a socket takes that much");
        stream
    });
    let waiting: Vec<TcpStream> = waiting.collect();
    signal(node, "-CONT");
    let is_acknowledged = |stream: &mut TcpStream| {
        let reply = read_response(stream).filter(|reply| reply.status == 200);
        reply.is_some_and(|reply| counts(&reply.json()).accepted == 1)
    };
    let acknowledged: Vec<bool> =
        waiting.into_iter().map(|mut stream| is_acknowledged(&mut stream)).collect();
    let count = acknowledged.iter().filter(|acknowledged| **acknowledged).count();
    println!(
        "{}: {count} of {} calls acknowledged that waited while it stood still",
        fleet.name(ix),
        customers.len()
    );
    for ((customer, before), acknowledged) in customers.iter().zip(before).zip(acknowledged) {
        if !acknowledged {
            hears(other, customer, "at once");
        }
        assert_eq!(received(other, customer), before + 3, "{customer}: acknowledged at once: {acknowledged}");
    }
}

/// Every node accepts events for every customer, and all return the same state.
fn forwarded_answers_are_the_owners(fleet: &Fleet) {
    for n in 0..12 {
        let customer = format!("everywhere{n}");
        for (step, node) in fleet.running().enumerate() {
            let received = node.client().send_event(&event(&format!("e{step}"), &customer, step as i64));
            // A call that was repeated inside may find itself done.
            assert_eq!(received.accepted + received.duplicate, 1);
        }
        let views: Vec<Json> =
            fleet.running().map(|node| node.client().view(&customer)["tags"].clone()).collect();
        assert_eq!(views[0]["heard"]["value"], 3, "{views:?}");
        assert!(views.iter().all(|view| *view == views[0]), "{views:?}");
        let export = |node: &Node| {
            let mut export = node.client().get(&format!("/v1/customers/{customer}/export")).ok();
            export["exported_at"] = Json::Null;
            export
        };
        let exports: Vec<Json> = fleet.running().map(export).collect();
        assert!(exports.iter().all(|export| *export == exports[0]), "{exports:?}");
    }
}

/// A stream sent to any node contains customers of all nodes.
fn lines_go_to_all_owners_and_count_once(fleet: &Fleet) {
    const CUSTOMERS: i64 = 200;
    const STEPS: i64 = 5;
    let line = |n: i64| event(&format!("l{n}"), &format!("line{}", n % CUSTOMERS), n / CUSTOMERS);
    let lines: String = (0..CUSTOMERS * STEPS).map(|n| format!("{}\n", line(n))).collect();
    for (ix, node) in fleet.running().enumerate() {
        let answer = node.client().lines("/v1/events", &lines).ok();
        let received = if ix == 0 { "accepted" } else { "duplicate" };
        assert_eq!(answer[received], CUSTOMERS * STEPS, "node {ix}: {answer}");
        for n in 0..CUSTOMERS {
            let customer = format!("line{n}");
            let known = [node.client().value(&customer, "heard"), node.client().value(&customer, "step")];
            assert_eq!(known, [STEPS, STEPS - 1], "node {ix}: each line of {customer} once, in their order");
        }
    }
}

/// The node's cumulative histogram of pauses.
fn pauses(node: &Node) -> String {
    let reply = node.client().get("/metrics");
    let text = String::from_utf8_lossy(&reply.body).into_owned();
    let buckets = text.lines().filter(|line| line.starts_with("actors_handover_pause_seconds_bucket"));
    let of_interest =
        buckets.filter(|line| ["\"0.025\"", "\"0.1\"", "\"0.5\"", "+Inf"].iter().any(|le| line.contains(le)));
    let short = |line: &str| line.trim_start_matches("actors_handover_pause_seconds_bucket").to_owned();
    of_interest.map(short).collect::<Vec<_>>().join("; ")
}
