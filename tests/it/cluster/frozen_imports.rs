//! A node is frozen in the middle of a file from a folder or a request. The others finish the file, and customers are erased or changed.
//! When the node thaws, it must not apply the rest of its rows.

use super::fleet::{Fleet, signal, wait_until_drained};
use crate::harness::{Client, FAILOVER, rapport, until};
use serde_json::json;
use std::fs;
use std::path::Path;
use std::thread;

const CUSTOMERS: usize = 90;
const ERASED: usize = 30;
/// Each row of a customer takes a turn, so a batch lasts long enough to be interrupted.
const ROWS_PER_CUSTOMER: i64 = 100;
const NEWER_SCORE: i64 = 1_000;

#[test]
#[ignore = "long"]
fn a_node_that_thaws_revives_no_erased_customer_and_no_old_value() {
    tests::needs!("cql");
    let folder = tempfile::tempdir().unwrap();
    let allowed = ("RAPPORT_ALLOWED_PATHS", folder.path().to_str().unwrap());
    let fleet = Fleet::with(&["n1", "n2", "n3"], &[allowed, FAILOVER]);
    publish(&fleet, folder.path());

    for (prefix, freezes_reader, is_posted) in
        [("applied", false, false), ("read", true, false), ("posted", false, true)]
    {
        let reader = until("a node to read the folder", || find_reader(&fleet));
        let frozen = if freezes_reader { reader } else { (reader + 1) % 3 };
        let witness = fleet.node((frozen + 1) % 3);
        let client = witness.client();
        let customers = Vec::from_iter((0..CUSTOMERS).map(|number| format!("{prefix}{number}")));

        let request = is_posted.then(|| {
            let (client, table) = (Client::new(fleet.node(frozen).server()), table(&customers));
            thread::spawn(move || client.try_send("POST", "/v1/imports/tags", &[], table.as_bytes()))
        });
        if !is_posted {
            write_file(folder.path(), prefix, &customers);
        }
        until("the first rows", || customers.iter().any(|id| score(client, id).is_some()).then_some(()));
        signal(fleet.node(frozen), "-STOP");
        wait_until_drained(witness, fleet.name(frozen));
        if is_posted {
            write_file(folder.path(), prefix, &customers);
        }
        until("the others to finish the file", || has_finished(&fleet, prefix).then_some(()));

        let (erased, changed) = customers.split_at(ERASED);
        for id in erased {
            client.send("DELETE", &format!("/v1/customers/{id}"), &[], b"").ok();
        }
        for id in changed {
            client.tag(id, &json!({"score": NEWER_SCORE})).ok();
        }

        signal(fleet.node(frozen), "-CONT");
        fleet.settle();
        if let Some(Ok(reply)) = request.map(|request| request.join().unwrap()) {
            assert_ne!(reply.status, 200, "{reply}");
        }
        // By the end of another file, the thawed node would have applied the rest of the first.
        let later = format!("after-{prefix}");
        write_file(
            folder.path(),
            &later,
            &Vec::from_iter((0..CUSTOMERS).map(|number| format!("{later}{number}"))),
        );
        until("a later file", || has_finished(&fleet, &later).then_some(()));

        let revived = Vec::from_iter(erased.iter().filter(|id| score(client, id).is_some()));
        let outdated = Vec::from_iter(changed.iter().filter(|id| score(client, id) != Some(NEWER_SCORE)));
        assert_eq!((revived, outdated), (vec![], vec![]), "{} was frozen", fleet.name(frozen));
    }
}

fn publish(fleet: &Fleet, folder: &Path) {
    let playbook = fleet.home(0).path().join("with-folder");
    fs::create_dir(&playbook).unwrap();
    let source = format!("{{id: crm, kind: folder, path: '{}', rows: tags, settle: 1s}}", folder.display());
    let sections = "tags: [{id: score, type: int}]\noffers: [{id: pass, value: {clv: 1}}]";
    fs::write(playbook.join("all.yaml"), format!("{sections}\nsources: [{source}]\n")).unwrap();

    let server = fleet.node(0).server();
    rapport(&["playbook", "apply", playbook.to_str().unwrap(), "--no-preflight", "--server", server])
        .assert_success();
}

/// Only the node that reads a source lists it.
fn find_reader(fleet: &Fleet) -> Option<usize> {
    (0..3).find(|ix| !fleet.node(*ix).client().get("/v1/cluster").ok()["sources"][0].is_null())
}

fn table(customers: &[String]) -> String {
    let rows =
        (0..ROWS_PER_CUSTOMER).flat_map(|score| customers.iter().map(move |id| format!("{id},{score}\n")));
    format!("customer,score\n{}", String::from_iter(rows))
}

fn write_file(folder: &Path, name: &str, customers: &[String]) {
    fs::write(folder.join(format!("{name}.csv")), table(customers)).unwrap();
}

fn has_finished(fleet: &Fleet, name: &str) -> bool {
    let is_applied =
        |line: &str| line.contains("a file is applied") && line.contains(&format!("/{name}.csv"));
    fleet.running().any(|node| node.log().lines().any(is_applied))
}

fn score(client: &Client, customer: &str) -> Option<i64> {
    client.get(&format!("/v1/customers/{customer}")).json()["tags"]["score"]["value"].as_i64()
}
