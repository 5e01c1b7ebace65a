//! One flush fails and drops its pages. The node exits, and the next start has every acknowledged write.

use super::channel::TrafficTarget;
use super::disk::ModelledDisk;
use super::{all_facts, audit, wait_for_responses, with_traffic};
use crate::harness::{Home, Node, command, event, until};
use rusqlite::Connection;
use serde_json::Value as Json;
use std::collections::BTreeSet;
use std::fs;

const JOURNAL: &str = "journal.ndjson";
const JOURNAL_PLAYBOOK: &str = "
tags: [{id: age, type: int}]
offers: [{id: sale, value: {clv: 1}}]
feeds: [{id: journal, kind: file, path: journal.ndjson, types: [consent]}]
";

#[test]
fn a_failed_flush_in_a_commit_stops_the_node_and_loses_nothing() {
    check_under_load("store.db-wal", |_| {});
}

#[test]
fn a_failed_flush_in_a_checkpoint_stops_the_node_and_loses_nothing() {
    check_under_load("store.db", |_| {});
}

#[test]
fn a_failed_flush_in_an_erasure_stops_the_node_and_loses_nothing() {
    for name in ["store.db", "erased", "data"] {
        check_under_load(name, |node| {
            // The node may have exited already.
            if let Ok(reply) = node.client().try_send("DELETE", "/v1/customers/leaver", &[], b"") {
                assert_eq!(reply.status, 503, "{name}: {reply}");
            }
        });
    }
}

/// Fails a flush of the file `name` while clients write, and restarts the node. The power fails later.
fn check_under_load(name: &str, cause_flush: impl Fn(&Node)) {
    let disk = ModelledDisk::new();
    let target = TrafficTarget::new();
    let ledgers = with_traffic(&target, || {
        let node = disk.home.start();
        target.move_to(node.client());
        wait_for_responses(&target, 40);

        disk.fail_next_flush(name);
        cause_flush(&node);
        assert_stopped_by_the_failure(&disk.home, node);

        let node = disk.home.start();
        target.move_to(node.client());
        wait_for_responses(&target, 20);
        node.kill();
        disk.lose_power();
    });

    let node = disk.home.start();
    audit(&node, &ledgers);
    node.kill();
    let verdict: String =
        open_store(&disk.home).query_row("pragma integrity_check", [], |row| row.get(0)).unwrap();
    assert_eq!(verdict, "ok");
}

#[test]
fn nothing_is_acknowledged_after_a_failed_flush() {
    let disk = ModelledDisk::new();
    let node = start_with_an_event(&disk.home);
    disk.fail_next_flush("store.db-wal");
    for step in 2..20 {
        let Ok(reply) =
            node.client().try_json("POST", "/v1/events", &event(&format!("e{step}"), "ann", step))
        else {
            break;
        };
        assert_eq!(reply.status, 503, "step {step}: {reply}");
    }
    assert_stopped_by_the_failure(&disk.home, node);

    disk.lose_power();
    assert_eq!(disk.home.start().client().value("ann", "step"), 1);
}

#[test]
fn a_failed_flush_in_a_shutdown_keeps_the_log() {
    let disk = ModelledDisk::new();
    let node = start_with_an_event(&disk.home);
    disk.fail_next_flush("store.db");
    // The last checkpoint then has pages to flush.
    let _ = node.client().try_json("POST", "/v1/events", &event("e2", "bob", 1));
    assert_eq!(node.terminate().code(), Some(1));

    disk.lose_power();
    assert_eq!(disk.home.start().client().value("ann", "step"), 1);
}

#[test]
fn recovery_from_a_failed_flush_checkpoints_only_a_durable_log() {
    let disk = ModelledDisk::new();
    let node = start_with_an_event(&disk.home);
    disk.fail_next_flush("store.db-wal");
    let _ = node.client().try_json("POST", "/v1/events", &event("e2", "ann", 2));
    assert_stopped_by_the_failure(&disk.home, node);
    let cached_log = || fs::read(disk.home.path().join("data/store.db-wal")).unwrap();
    assert!(cached_log() != disk.durable("store.db-wal"), "the failed commit is only in the page cache");

    // This start ends in the middle of its checkpoint.
    disk.fail_next_flush("store.db");
    assert_stopped_by_the_failure(&disk.home, disk.home.spawn());
    assert!(cached_log() == disk.durable("store.db-wal"), "the checkpoint copied pages that are not durable");

    disk.lose_power();
    assert!(disk.home.start().client().value("ann", "step").as_u64() >= Some(1));
}

#[test]
fn recovery_from_a_failed_flush_waits_for_other_readers() {
    let disk = ModelledDisk::new();
    let node = start_with_an_event(&disk.home);
    let reader = open_store(&disk.home);
    reader.query_row("select count(*) from customers", [], |_| Ok(())).unwrap();
    disk.fail_next_flush("store.db");
    let _ = node.client().try_json("POST", "/v1/events", &event("e2", "bob", 1));
    let _ = node.client().try_send("DELETE", "/v1/customers/bob", &[], b"");
    assert_stopped_by_the_failure(&disk.home, node);

    let (code, log) = disk.home.start_expecting_exit();
    assert!(code == Some(1) && log.contains("another program is reading it"), "{code:?}: {log}");

    drop(reader);
    assert_eq!(disk.home.start().client().value("ann", "step"), 1);
}

#[test]
fn a_failed_flush_in_a_backup_leaves_no_backup() {
    let disk = ModelledDisk::new();
    let _node = start_with_an_event(&disk.home);
    let backups = disk.home.path().join("backups");
    fs::create_dir(&backups).unwrap();

    for name in ["store.db.new", "monday.partial", "backups"] {
        disk.fail_next_flush(name);
        let mut back_up = command();
        back_up.envs(disk.home.settings()).args(["store", "backup", "--data-dir"]);
        back_up.arg(disk.home.path().join("data")).arg("--out").arg(backups.join("monday"));
        let output = back_up.output().unwrap();
        assert!(disk.has_failed(name) && output.status.code() == Some(1), "{name}: {output:?}");
        assert_eq!(fs::read_dir(&backups).unwrap().count(), 0, "{name}");
    }
}

#[test]
fn a_failed_flush_of_the_journal_is_repeated_with_its_lines() {
    let disk = ModelledDisk::new();
    let node = start_with_a_journal(&disk.home);
    // Several pages, so that the next write to the file does not make all of them dirty again.
    let customers = BTreeSet::from_iter((0..100).map(|number| format!("customer-{number}")));
    let lines = String::from_iter(customers.iter().map(|customer| {
        format!(r#"{{"customer":"{customer}","purpose":"marketing","channel":"any","state":"denied"}}"#)
            + "\n"
    }));

    // A directory is in the feed's way until all facts are waiting, so that they are written in one batch.
    let journal = disk.home.path().join("data").join(JOURNAL);
    let _ = fs::remove_file(&journal);
    fs::create_dir(&journal).unwrap();
    node.client().lines("/v1/imports/consents", &lines).ok();
    assert_eq!(all_facts(node.client()).len(), customers.len());

    disk.fail_next_flush(JOURNAL);
    fs::remove_dir(&journal).unwrap();
    until("the journal to have every opt-out", || {
        (customers_in_journal(&disk).is_superset(&customers)).then_some(())
    });
    assert!(disk.has_failed(JOURNAL));
}

#[test]
fn a_failed_flush_of_an_erasure_in_the_journal_is_repeated() {
    let disk = ModelledDisk::new();
    let node = start_with_a_journal(&disk.home);
    // Later lines fill the page, so that only the erasure writes to it again.
    for customer in ["leaver".to_owned()].into_iter().chain((0..20).map(|number| format!("c{number}"))) {
        node.client().grant(&customer);
    }
    until("the journal to have the consents", || (customers_in_journal(&disk).len() == 21).then_some(()));

    disk.fail_next_flush(JOURNAL);
    until("the erasure to be durable", || {
        let reply = node.client().send("DELETE", "/v1/customers/leaver", &[], b"");
        (reply.status == 200 && !customers_in_journal(&disk).contains("leaver")).then_some(())
    });
    assert!(disk.has_failed(JOURNAL));
}

fn start_with_an_event(home: &Home) -> Node {
    let node = home.start();
    assert_eq!(node.client().send_event(&event("e1", "ann", 1)).accepted, 1);
    node
}

fn start_with_a_journal(home: &Home) -> Node {
    let playbook = home.path().join("playbook");
    fs::create_dir(&playbook).unwrap();
    fs::write(playbook.join("all.yaml"), JOURNAL_PLAYBOOK).unwrap();
    home.with_settings(&[]).with_playbook(playbook).start()
}

/// The subjects of the journal's durable lines, all of which must be readable.
fn customers_in_journal(disk: &ModelledDisk) -> BTreeSet<String> {
    let mut customers = BTreeSet::new();
    for line in String::from_utf8_lossy(&disk.durable(JOURNAL)).lines() {
        let fact: Json = serde_json::from_str(line).expect("a line of the journal is intact");
        customers.extend(fact["subject"].as_str().map(str::to_owned));
    }
    customers
}

#[track_caller]
fn assert_stopped_by_the_failure(home: &Home, node: Node) {
    let (code, log) = node.wait_for_exit();
    let message = log.lines().find(|line| line.starts_with("rapport: ")).unwrap_or_default();
    let dir = home.path().join("data");
    assert_eq!(code, Some(1), "{log}");
    for part in [&*dir.to_string_lossy(), "a flush to disk failed", "Check the disk"] {
        assert!(message.contains(part), "{part}: {log}");
    }
    assert!(fs::metadata(dir.join("store.db-wal")).unwrap().len() > 0, "the log was kept");
}

/// Read-only, so that closing it does not checkpoint.
fn open_store(home: &Home) -> Connection {
    let file = home.path().join("data/store.db");
    Connection::open_with_flags(file, rusqlite::OpenFlags::SQLITE_OPEN_READ_ONLY).unwrap()
}
