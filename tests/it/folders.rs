//! A folder source in a real process that is killed, and `rapport import audience`.

use crate::harness::{Home, Node, rapport, until};
use std::fmt::Write;
use std::fs;

const PLAYBOOK: &str = r#"
tags: [{id: recharged, type: int}]
audiences: [{id: vip, list: true}]
events: [{type: recharge, data: {amount: int}, updates: [{tag: recharged, add: data.amount}]}]
offers: [{id: a, value: {clv: 1}}]
sources:
  - id: recharges
    kind: folder
    path: incoming
    settle: 1s
    trailer: "TRL;{count}"
    mapping: {header: false, names: [subject, amount], constants: {type: recharge}}
"#;
const CUSTOMERS: u64 = 100;
const ROWS: u64 = 16_000;

fn home() -> Home {
    let home = Home::new();
    let playbook = home.path().join("playbook");
    fs::create_dir(&playbook).expect("made");
    fs::write(playbook.join("all.yaml"), PLAYBOOK).expect("written");
    home.with_playbook(playbook)
}

fn metric(node: &Node, name: &str, outcome: &str) -> u64 {
    let text = String::from_utf8(node.client().get("/metrics").body).expect("text");
    let line = text.lines().find(|line| line.starts_with(name) && line.contains(outcome));
    line.and_then(|line| line.rsplit(' ').next()?.parse().ok()).unwrap_or(0)
}

#[test]
fn a_file_counts_once_although_its_node_is_killed_in_the_middle_and_it_is_renamed() {
    let home = home();
    let node = home.start();
    let folder = home.path().join("data/incoming");
    fs::create_dir(&folder).expect("made");
    let mut text = String::new();
    for row in 0..ROWS {
        // Every row of the last customer is rejected.
        let amount = if row % CUSTOMERS == CUSTOMERS - 1 { "x" } else { "1" };
        writeln!(text, "c{};{amount}", row % CUSTOMERS).expect("text");
    }
    fs::write(folder.join("a.csv"), format!("{text}TRL;{ROWS}\n")).expect("written");
    until("two batches", || (metric(&node, "node_source_records_total", "accepted") > 2_000).then_some(()));
    node.kill();

    fs::rename(folder.join("a.csv"), folder.join("b.csv")).expect("renamed");
    let node = home.start();
    until("the rest of the file", || {
        (metric(&node, "node_source_files_total", "applied") == 1).then_some(())
    });
    let rest = metric(&node, "node_source_records_total", "accepted");
    assert!(rest > 0 && rest < ROWS - 2_000, "the kill came in the middle: {rest}");
    assert!(
        metric(&node, "node_source_records_total", "duplicate") <= 2_000,
        "one batch is repeated at most"
    );
    fs::copy(folder.join("b.csv"), folder.join("c.csv")).expect("copied");
    until("the copy", || (metric(&node, "node_source_files_total", "duplicate") == 1).then_some(()));
    for customer in 0..CUSTOMERS - 1 {
        assert_eq!(node.client().value(&format!("c{customer}"), "recharged"), ROWS / CUSTOMERS);
    }
    let rejects = fs::read_dir(folder.join("rejects")).expect("a folder");
    let lines = rejects
        .map(|file| fs::read_to_string(file.expect("a file").path()).expect("text").lines().count() as u64);
    assert_eq!(lines.collect::<Vec<_>>(), [ROWS / CUSTOMERS]);
}

#[test]
fn a_file_of_customers_is_added_to_an_audience_replaces_it_or_is_removed() {
    let home = home();
    let node = home.start();
    let all = ["c1", "c2", "c3"];
    for customer in all {
        node.client().grant(customer);
    }
    let file = home.path().join("vip.csv");
    let check = |ids: &str, flags: &[&str], message: &str, expected: &[&str]| {
        fs::write(&file, format!("city,customer\nUlm,{}\n", ids.replace('\n', "\nUlm,"))).expect("written");
        let words = ["import", "audience", "vip", file.to_str().expect("text"), "--server", node.server()];
        let output = rapport(&[&words, flags].concat());
        assert!(format!("{}{}", output.stdout, output.stderr).contains(message), "{output:?}");
        let members = all.into_iter().filter(|id| node.client().view(id)["audiences"][0] == "vip");
        assert_eq!(members.collect::<Vec<_>>(), expected);
    };
    check("c1\nc2\nc9", &[], "3 in = 2 matched + 1 unknown + 0 rejected", &["c1", "c2"]);
    check("c8\nc9", &["--replace"], "2 of 2 rows name no customer", &["c1", "c2"]);
    check("c3\nc1,x\nc2,x", &["--replace"], "2 of 3 rows are invalid", &["c1", "c2"]);
    check("c2\nc3", &["--replace"], "1 former members removed", &["c2", "c3"]);
    check("c3", &["--remove"], "1 matched", &["c2"]);
    check("c3\nc8\nc9", &["--replace"], "2 of 3 rows name no customer", &["c2"]);
    check("c1\nc8\nc9", &["--replace", "--force"], "1 former members removed", &["c1"]);
}
