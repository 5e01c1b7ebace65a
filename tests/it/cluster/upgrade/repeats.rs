//! Input that is sent again across an upgrade: consents, which are folded once it is finalised, and a workbook that is saved again.

use super::Build;
use super::backlogs::publish;
use super::mixed_cluster::{NEW, OLD, start_mixed_cluster};
use crate::cluster::fleet::Fleet;
use crate::harness::workbook::workbook_with;
use crate::harness::{rapport, until};
use serde_json::json;
use std::fs;

/// Enough for both nodes to own some.
const CUSTOMERS: usize = 12;
const PLAYBOOK: &str = "
tags: [{id: total, type: number}]
events: [{type: top-up, data: {amount: number}, updates: [{tag: total, add: data.amount}]}]
offers: [{id: pass, value: {clv: 1}}]
sources: [{id: shop, kind: folder, path: incoming, settle: 1s, node: n1, mapping: {constants: {type: top-up}}}]
";

#[test]
#[ignore = "long"]
fn repeats_are_stored_until_finalising_and_recognised_afterwards() {
    tests::needs!("cql", "faketime", "RAPPORT_TEST_OLDER_BIN");
    let mut fleet = start_mixed_cluster("+0", "+0");
    let [playbook, folder] = ["with-folder", "data/incoming"].map(|name| fleet.home(OLD).path().join(name));
    [&playbook, &folder].into_iter().for_each(|dir| fs::create_dir(dir).unwrap());
    fs::write(playbook.join("all.yaml"), PLAYBOOK).unwrap();
    publish(&fleet, &playbook);
    let save = |name: &str, rows: &str, time: u32| {
        let settings = format!(r#"<calcPr calcId="{time}"/>"#);
        fs::write(folder.join(name), workbook_with(&format!("subject,amount\n{rows}"), &settings)).unwrap();
    };
    let wait_for_total = |fleet: &Fleet, customer: &str| {
        until("a file to be applied", || fleet.node(NEW).client().value(customer, "total").as_f64())
    };

    save("march.xlsx", "ann,10", 1);
    assert_eq!(wait_for_total(&fleet, "ann"), 10.0);
    (0..4).for_each(|_| send_opt_outs(&fleet));
    assert_eq!(history_lengths(&fleet), [4; CUSTOMERS]);

    assert!(fleet.take(OLD).terminate().success());
    fleet.start_with(OLD, &[("RAPPORT_BIN", &Build::this().program)]);
    fleet.settle();
    save("first.xlsx", "bob,1", 1);
    wait_for_total(&fleet, "bob");
    rapport(&["cluster", "finalize", "--server", fleet.node(NEW).server()]).assert_success();
    until("the histories to be folded", || {
        send_opt_outs(&fleet);
        (history_lengths(&fleet) == [2; CUSTOMERS]).then_some(())
    });

    // Files are read oldest first, so each of these shows that those before it have been.
    save("second.xlsx", "cat,1", 1);
    wait_for_total(&fleet, "cat");
    save("march.xlsx", "ann,10", 2);
    save("third.xlsx", "dan,1", 1);
    wait_for_total(&fleet, "dan");
    assert_eq!(wait_for_total(&fleet, "ann"), 10.0);
}

fn send_opt_outs(fleet: &Fleet) {
    let opt_out = json!([{"purpose": "marketing", "channel": "any", "state": "withdrawn", "source": "crm"}]);
    for number in 0..CUSTOMERS {
        fleet.node(NEW).client().json("PUT", &format!("/v1/customers/c{number}/consents"), &opt_out).ok();
    }
}

fn history_lengths(fleet: &Fleet) -> Vec<usize> {
    let length = |number: usize| {
        let consents = fleet.node(OLD).client().get(&format!("/v1/customers/c{number}/consents")).ok();
        consents["history"].as_array().map_or(0, Vec::len)
    };
    (0..CUSTOMERS).map(length).collect()
}
