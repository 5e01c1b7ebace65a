//! Nodes with many threads, whatever the machine: their jobs have threads of their own, and bulk work has its own CQL session.

use super::campaigns::{audit, keys, publish, show};
use super::fleet::Fleet;
use super::traffic::Traffic;
use crate::harness::{Client, FAILOVER, Gateway, rapport, until};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::sync::{Arc, Mutex};
use tokio::time::Instant;

const SINGLE_THREADS: [&str; 7] =
    ["peers-control", "delivery", "analytics", "scans", "timers", "feeds", "imports"];

#[test]
fn large_nodes_serve_import_and_count_on_named_threads() {
    tests::needs!("cql");
    let fleet = Fleet::with(&["n1", "n2"], &[("RAPPORT_THREAD_COUNT", "16")]);
    let client = fleet.node(0).client();
    let traffic = Traffic::begin(fleet.running());
    traffic.wait_for_responses(20);

    let row = |number| {
        format!("{}\n", json!({"customer": format!("row-{number}"), "source": "crm", "set": {"step": -7}}))
    };
    assert_eq!(client.lines("/v1/imports/tags", &String::from_iter((0..300).map(row))).ok()["applied"], 300);
    // Only those who consent to profiling are counted.
    (0..40).for_each(|number| client.grant(&format!("row-{number}")));
    let count = ["customer", "count", "--segment", "t.step == -7", "--json", "--server", client.server()];
    let counted = rapport(&count).assert_success().json();
    assert_eq!((&counted["count"], &counted["job"]["parts"]), (&json!(40), &json!(64)), "{counted}");
    traffic.end().audit(fleet.node(1).client());

    if cfg!(target_os = "linux") {
        // A runtime's temporary threads for blocking calls, such as the lookup of a host, have its name too.
        let threads = until("pools of 16, 16, 8 and 16 threads", || {
            thread_counts(fleet.node(0).pid()).filter(|threads| {
                let pools = ["http", "turns", "peers", "cql"].map(|name| threads.get(name).copied());
                pools == [16, 16, 8, 16].map(Some)
                    && SINGLE_THREADS.iter().all(|name| threads.get(*name) <= Some(&1))
            })
        });
        for name in SINGLE_THREADS {
            assert_eq!(threads.get(name), Some(&1), "{name}: {threads:?}");
        }
    }
}

#[test]
#[ignore = "long"]
fn a_count_is_exact_and_a_campaign_keeps_its_rate_through_a_kill_and_a_join() {
    const CUSTOMERS: usize = 900;
    const RATE: usize = 20;

    tests::needs!("cql");
    let mut fleet = Fleet::with(&["n1", "n2", "n3"], &[("RAPPORT_THREAD_COUNT", "16"), FAILOVER]);
    let arrivals = Arc::new(Mutex::new(Vec::new()));
    let recorded = Arc::clone(&arrivals);
    let gateway = Gateway::scripted(move |_| {
        recorded.lock().unwrap().push(Instant::now());
        200
    });
    publish(&fleet, &gateway);

    let customers = BTreeSet::from_iter((0..CUSTOMERS).map(|number| format!("c{number}")));
    for customer in &customers {
        fleet.node(0).client().grant(customer);
        fleet.node(0).client().tag(customer, &json!({"round": 1})).ok();
    }
    let run = json!({"run": "all", "channel": "sms", "segment": "t.round == 1", "rate": RATE});
    fleet.node(0).client().json("POST", "/v1/campaigns", &run).ok();
    let wait_for =
        |count| until("more messages", || (keys(&gateway, &customers).len() >= count).then_some(()));

    // The first count waits for the dead node's parts, and the others run while parts move.
    wait_for(CUSTOMERS / 10);
    fleet.take(2).kill();
    assert_eq!(count_round(fleet.node(0).client()), CUSTOMERS);
    fleet.add("n4");
    for step in 1..=10 {
        assert_eq!(count_round(fleet.node(0).client()), CUSTOMERS);
        wait_for(CUSTOMERS * step / 10);
    }

    let run = until("the run to end", || Some(show(&fleet, "all")).filter(|run| run["state"] == "ended"));
    assert_eq!(run["counts"]["delivered"], CUSTOMERS, "{run}");
    audit(fleet.node(0).client(), &customers, &keys(&gateway, &customers));

    // A slow machine only lengthens these spans. A node that kept a share that has moved would shorten them by a third.
    let arrivals = arrivals.lock().unwrap();
    let shortest = arrivals.windows(20 * RATE).map(|span| span[span.len() - 1] - span[0]).min().unwrap();
    assert!(shortest.as_secs() >= 17, "{shortest:?} for the messages of 20 s");
}

fn count_round(client: &Client) -> usize {
    let started = client.json("POST", "/v1/counts", &json!({"segment": "t.round == 1"})).ok();
    let path = format!("/v1/counts/{}", started["job"]["id"].as_str().expect("an id"));
    let ended = until("the count to end", || {
        Some(client.get(&path).ok()).filter(|count| count["job"]["state"] == "complete")
    });
    ended["count"].as_u64().expect("a count") as usize
}

/// By name. `None` if a thread has ended meanwhile.
fn thread_counts(pid: u32) -> Option<BTreeMap<String, usize>> {
    let mut counts = BTreeMap::new();
    for thread in fs::read_dir(format!("/proc/{pid}/task")).ok()? {
        let name = fs::read_to_string(thread.ok()?.path().join("comm")).ok()?;
        *counts.entry(name.trim().to_owned()).or_default() += 1;
    }
    Some(counts)
}
