//! One erasure request reaches the files of every member.

use super::fleet::{Fleet, cluster_state, member};
use crate::feeds::playbook;
use crate::harness::{rapport, until};
use node::Environment;
use node_recovery::offline::block_on;
use serde_json::{Value as Json, json};
use std::fs;
use std::path::PathBuf;
use storage::{RowRange, RowStore, Scylla, ScyllaOptions};

const SETTINGS: [(&str, &str); 1] = [("RAPPORT_JOURNAL_KEY", "the key of this test's journal")];

#[test]
fn one_erasure_reaches_the_files_of_running_and_stopped_members() {
    tests::needs!("cql");
    let mut fleet = Fleet::with(&["n1", "n2", "n3"], &SETTINGS);
    (0..2).for_each(|index| mount_volume(&fleet, index));
    add_journal(&fleet);
    until("n1 to report n3's volume", || warnings(&fleet).contains("can't be written on n3,").then_some(()));
    mount_volume(&fleet, 2);
    let customers = fill_journals(&fleet, 3);

    for (index, customers) in customers.iter().enumerate() {
        let receipt = erase(&fleet, &customers[0]);
        assert_eq!((&receipt["pending_nodes"], &receipt["skipped_nodes"]), (&Json::Null, &Json::Null));
        assert!(
            !subjects(&fleet, index).contains(&customers[0]),
            "{} at {}",
            customers[0],
            fleet.name(index)
        );
    }

    let [_, erased, erased_later, stays, ..] = &customers[2][..] else { panic!("{customers:?}") };
    fleet.node(0).client().json("PUT", &format!("/v1/customers/{erased}/aliases/nickname"), &json!({})).ok();
    stop_third(&mut fleet);
    let output = rapport(&["customer", "erase", "nickname", "--yes", "--server", fleet.node(0).server()]);
    assert!(
        output.stdout.contains("Pending in the files of n3") && !output.stdout.contains(erased),
        "{output:?}"
    );
    assert!(warnings(&fleet).contains("the files of n3 may still name erased customers"));
    let [pending] = &queue(&fleet)[..] else { panic!("one erasure is pending") };
    assert!(!pending.contains("subscriber") && !pending.contains("nickname"), "{pending}");
    // On a shared volume, the others go on writing: here, for a new customer with the same id.
    let later = (Environment::system().clock)().plus_ms(60_000).to_string();
    let later_line = format!("{}\n", json!({"customer": erased, "at": later}));
    // A wrong clock may have dated this line, which can therefore be older than the erasure.
    let future_dated_line = json!({"customer": erased, "at": "2999-01-01T00:00:00Z"});
    let shared = fleet.home(2).path().join("data/volume/journal.ndjson");
    fs::write(
        &shared,
        format!(
            "{}\n{future_dated_line}\n{later_line}",
            json!({"customer": "nickname", "at": "2001-01-01T00:00:00Z"})
        ),
    )
    .unwrap();
    fleet.start(2);
    until("n3 to apply its queue", || queue(&fleet).is_empty().then_some(()));
    assert!(!subjects(&fleet, 2).contains(erased) && subjects(&fleet, 2).contains(stays));
    let text = fs::read_to_string(shared).unwrap();
    assert!(!text.contains("nickname") && !text.contains("2999-") && text.ends_with(&later_line), "{text}");

    fleet.settle();
    stop_third(&mut fleet);
    assert_eq!(erase(&fleet, erased_later)["pending_nodes"], json!(["n3"]));
    let removal = rapport(&["node", "remove", "n3", "--server", fleet.node(0).server()]).assert_success();
    for part in ["may still name erased customers", "volume/journal.n3.ndjson"] {
        assert!(removal.stdout.contains(part), "{removal:?}");
    }
    assert!(queue(&fleet).is_empty() && !warnings(&fleet).contains("erased customers"));
    until("n1 to see the removal", || {
        (member(&cluster_state(fleet.node(0)), "n3")["phase"] == "left").then_some(())
    });
    assert_eq!(erase(&fleet, stays)["pending_nodes"], Json::Null);
}

fn mount_volume(fleet: &Fleet, index: usize) {
    fs::create_dir(fleet.home(index).path().join("data/volume")).unwrap();
}

fn add_journal(fleet: &Fleet) {
    let feed = "kind: file, path: volume/journal.ndjson, parallel: true, types: [consent, erasure]";
    let dir = playbook(fleet.home(0).path(), feed);
    rapport(&[
        "playbook",
        "apply",
        dir.to_str().unwrap(),
        "--no-preflight",
        "--server",
        fleet.node(0).server(),
    ])
    .assert_success();
}

/// Returns the customers in each node's journal.
fn fill_journals(fleet: &Fleet, node_count: usize) -> Vec<Vec<String>> {
    const CUSTOMERS: usize = 48;
    (0..CUSTOMERS).for_each(|number| fleet.node(0).client().grant(&format!("subscriber-{number}")));
    until("all consents in the journals", || {
        let journals = Vec::from_iter((0..node_count).map(|index| subjects(fleet, index)));
        (journals.iter().map(Vec::len).sum::<usize>() >= CUSTOMERS).then_some(journals)
    })
}

fn journal(fleet: &Fleet, index: usize) -> PathBuf {
    fleet.home(index).path().join(format!("data/volume/journal.{}.ndjson", fleet.name(index)))
}

fn subjects(fleet: &Fleet, index: usize) -> Vec<String> {
    let text = fs::read_to_string(journal(fleet, index)).unwrap_or_default();
    let subject = |line: &str| Some(serde_json::from_str::<Json>(line).ok()?["subject"].as_str()?.to_owned());
    let mut subjects = Vec::from_iter(text.lines().filter_map(subject));
    subjects.sort();
    subjects.dedup();
    subjects
}

fn erase(fleet: &Fleet, id: &str) -> Json {
    fleet.node(0).client().send("DELETE", &format!("/v1/customers/{id}"), &[], b"").ok()
}

fn stop_third(fleet: &mut Fleet) {
    assert!(fleet.take(2).terminate().success());
    until("n3's lease to expire", || {
        (member(&cluster_state(fleet.node(0)), "n3")["phase"] == "lost").then_some(())
    });
}

fn warnings(fleet: &Fleet) -> String {
    fleet.node(0).client().get("/v1/cluster").ok()["configuration_warnings"].to_string()
}

/// The keys and values of n3's pending erasures.
fn queue(fleet: &Fleet) -> Vec<String> {
    let (server, keyspace) = fleet.store();
    let options = store_options(server, keyspace);
    let read = async { Scylla::connect(options).await?.rows(RowRange::all("pending-erasures/n3"), 0).await };
    let rows = block_on(Box::pin(read)).unwrap().unwrap();
    rows.iter().map(|row| format!("{} {}", row.key, String::from_utf8_lossy(&row.value))).collect()
}

fn store_options(server: &str, keyspace: &str) -> ScyllaOptions {
    let hosts = vec![server.into()];
    ScyllaOptions { hosts, keyspace: keyspace.into(), request_timeout_ms: 15_000, ..Default::default() }
}
