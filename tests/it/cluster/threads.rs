//! Nodes with many threads, whatever the machine: their jobs have threads of their own, and bulk work has its own CQL session.

use super::fleet::Fleet;
use super::traffic::Traffic;
use crate::harness::{rapport, until};
use serde_json::json;
use std::collections::BTreeMap;
use std::fs;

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

/// By name. `None` if a thread has ended meanwhile.
fn thread_counts(pid: u32) -> Option<BTreeMap<String, usize>> {
    let mut counts = BTreeMap::new();
    for thread in fs::read_dir(format!("/proc/{pid}/task")).ok()? {
        let name = fs::read_to_string(thread.ok()?.path().join("comm")).ok()?;
        *counts.entry(name.trim().to_owned()).or_default() += 1;
    }
    Some(counts)
}
