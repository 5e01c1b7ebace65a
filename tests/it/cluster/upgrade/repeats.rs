//! A workbook that is saved again across an upgrade.

use super::Build;
use super::backlogs::publish;
use super::mixed_cluster::{NEW, OLD, start_mixed_cluster};
use crate::cluster::fleet::Fleet;
use crate::harness::workbook::workbook_with;
use crate::harness::{rapport, until};
use std::fs;

const PLAYBOOK: &str = "
tags: [{id: total, type: number}]
events: [{type: top-up, data: {amount: number}, updates: [{tag: total, add: data.amount}]}]
offers: [{id: pass, value: {clv: 1}}]
sources: [{id: shop, kind: folder, path: incoming, settle: 1s, node: n1, mapping: {constants: {type: top-up}}}]
";

#[test]
#[ignore = "long"]
fn a_workbook_that_the_previous_release_applied_is_recognised() {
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

    assert!(fleet.take(OLD).terminate().success());
    fleet.start_with(OLD, &[("RAPPORT_BIN", &Build::this().program)]);
    fleet.settle();
    save("first.xlsx", "bob,1", 1);
    wait_for_total(&fleet, "bob");
    rapport(&["cluster", "finalize", "--server", fleet.node(NEW).server()]).assert_success();

    // Files are read oldest first, so each of these shows that those before it have been.
    save("second.xlsx", "cat,1", 1);
    wait_for_total(&fleet, "cat");
    save("march.xlsx", "ann,10", 2);
    save("third.xlsx", "dan,1", 1);
    wait_for_total(&fleet, "dan");
    assert_eq!(wait_for_total(&fleet, "ann"), 10.0);
}
