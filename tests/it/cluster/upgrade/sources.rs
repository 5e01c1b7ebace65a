//! A folder's rows in a cluster of two releases, which relay them to each other.

use super::backlogs::publish;
use super::mixed_cluster::{NEW, OLD, start_mixed_cluster};
use crate::harness::until;
use std::fs;

const CUSTOMERS: usize = 60;

#[test]
#[ignore = "long"]
fn a_folder_on_the_new_release_reaches_the_customers_of_the_previous_one() {
    tests::needs!("cql", "faketime", "RAPPORT_TEST_OLDER_BIN");
    let fleet = start_mixed_cluster("+0", "+0");
    let home = fleet.home(NEW).path();
    let [playbook, folder] = ["with-folder", "data/incoming"].map(|name| home.join(name));
    for dir in [&playbook, &folder] {
        fs::create_dir(dir).unwrap();
    }

    let source = format!(
        "{{id: crm, kind: folder, path: incoming, rows: tags, settle: 1s, node: {}}}",
        fleet.name(NEW)
    );
    let sections = "tags: [{id: score, type: int}]\noffers: [{id: pass, value: {clv: 1}}]";
    fs::write(playbook.join("all.yaml"), format!("{sections}\nsources: [{source}]\n")).unwrap();
    publish(&fleet, &playbook);
    let rows = String::from_iter((0..CUSTOMERS).map(|number| format!("c{number},{number}\n")));
    fs::write(folder.join("scores.csv"), format!("customer,score\n{rows}")).unwrap();

    let old = fleet.node(OLD).client();
    until("all rows to be applied", || {
        let customers = old.get("/v1/customers?limit=1000").ok();
        (customers["customers"].as_array()?.len() == CUSTOMERS).then_some(())
    });
    for number in 0..CUSTOMERS {
        assert_eq!(old.value(&format!("c{number}"), "score"), number);
    }
}
