//! Folders whose files are not events, or not only wanted ones.

use super::{FolderNodes, json, start};
use std::fs;

/// A node with a second source, which reads `crm.csv` in each dated subfolder.
fn start_with(keys: &str) -> FolderNodes {
    start(1, &format!("  - {{id: crm, kind: folder, path: FOLDER, pattern: '2*/crm.csv', {keys}}}\n"))
}

impl FolderNodes {
    fn deliver_for_day(&self, day: u64, text: &str) {
        let subfolder = format!("2031-03-0{day}");
        fs::create_dir(self.folder.join(&subfolder)).unwrap();
        self.nodes.site.clock.advance(std::time::Duration::from_hours(24));
        self.deliver(&format!("{subfolder}/crm.csv"), text.as_bytes(), day);
    }

    fn rejected_rows(&self) -> String {
        let files = fs::read_dir(self.folder.join("rejects")).into_iter().flatten();
        files.map(|file| fs::read_to_string(file.unwrap().path()).unwrap()).collect()
    }
}

#[test]
fn a_folder_of_consents_undoes_no_opt_out_and_rejects_none() {
    let setup = start_with("rows: consents, unknown_subjects: reject");
    let state = |customer: &str| setup.view(customer)["consents"][0]["state"].clone();
    let tags = json!({"source": "crm", "set": {"age": 30}});
    assert_eq!(setup.nodes.clients[0].json("PATCH", "/v1/customers/ann/tags", &tags).status, 200);

    let grant = "customer,state,at\nann,granted,2031-01-01\n";
    setup.deliver_for_day(1, &format!("{grant}bob,granted,2031-01-01\ncat,withdrawn,\n"));
    assert_eq!(
        [state("ann"), state("bob"), state("cat")],
        [json!("granted"), json!(null), json!("withdrawn")]
    );
    assert!(setup.rejected_rows().contains("unknown_subject"));

    setup.deliver_for_day(2, "customer,state\nann,denied\n");
    setup.deliver_for_day(3, &format!("{grant}ann,granted,\n"));
    assert_eq!(state("ann"), "denied");
    assert!(setup.rejected_rows().contains("map a field to `at`"));
}

#[test]
fn a_folder_of_tags_skips_other_rows_and_can_return_to_an_earlier_value() {
    let columns = "{kind: skip, age: {tag: age}, day: {tag: last, with: clock}, clock: skip}";
    let setup = start_with(&format!(
        "rows: tags, when: 'data.kind == 1', trailer: 'T{{count}}', \
         mapping: {{customer: id, dates: YYMMDD, columns: {columns}}}"
    ));
    let file =
        |age: u32| format!("id,kind,age,day,clock\nann,1,{age},310102,093000\nbob,2,old,,\ncat,,1,,\nT3\n");
    for (day, age) in [(1, 30), (2, 31), (3, 30)] {
        setup.deliver_for_day(day, &file(age));
        assert_eq!(setup.view("ann")["tags"]["age"]["value"], age, "{}", setup.source_error());
    }

    assert_eq!(setup.view("ann")["tags"]["last"]["value"], "2031-01-02T09:30:00Z");
    assert_eq!(setup.view("bob")["revision"], 0);
    let rejected = setup.rejected_rows();
    assert!(rejected.contains("`when` is unknown") && !rejected.contains("bob"), "{rejected}");
}

#[test]
fn folders_deliver_aliases_and_purchases() {
    let setup = start_with("rows: aliases");
    setup.deliver_for_day(1, "customer,alias\nann,+491701111111\n");
    assert_eq!(setup.view("%2B491701111111")["customer"], "ann");

    let setup = start_with("rows: purchases");
    setup.deliver_for_day(1, "customer,product,at\nann,router,1900000000\n");
    assert!(setup.view("ann").to_string().contains("2030-03-17"), "{}", setup.view("ann"));
}

#[test]
fn the_longer_of_two_purchases_counts_unless_the_shorter_was_appended() {
    let setup = start(1, "  - {id: sims, kind: folder, path: FOLDER, pattern: 'sims*', rows: purchases}\n");
    let owners = || ["ann", "bob"].map(|customer| setup.view(customer)["products"] == json!(["sim"]));
    let mut table =
        "customer,product,at,ended_at\nann,sim,2030-01-01,\nann,sim,2030-01-01,2031-01-01\n".to_owned();
    for (row, expected) in [
        ("bob,sim,2030-01-01,\n", [true, true]),
        ("bob,sim,2030-01-01,2031-01-01\n", [true, false]),
        ("cat,sim,2030-01-01,\n", [true, false]),
    ] {
        table += row;
        setup.deliver("sims.csv", table.as_bytes(), 0);
        assert_eq!(owners(), expected, "{table}{}", setup.source_error());
    }
}

#[test]
fn a_large_file_is_relayed_in_several_batches_that_keep_each_customers_order() {
    tests::isolate!();
    let source =
        "  - {id: crm, kind: folder, path: FOLDER, pattern: 'crm*', rows: tags, unknown_subjects: reject}\n";
    let setup = start(3, source);
    let names = Vec::from_iter((0..8).map(|number| format!("note{number}")));
    let declared = Vec::from_iter(names.iter().map(|id| format!("{{id: {id}, type: string}}, ")));
    setup.publish_with("tags: [", &format!("tags: [{}", declared.concat()));
    let known = Vec::from_iter((1..200).map(|number| format!("c{number},0\n"))).concat();
    setup.import_tags("as_of=2031-01-01T00:00:00Z", "text/csv", &format!("customer,recharged\n{known}"));
    let relayed = || setup.nodes.clients[0].metric("node_import_relayed_rows_total").unwrap_or(0.0);
    let relayed_before = relayed();

    // Two rounds, of which the first fills all queues. All rows have the same time.
    let notes = format!(",{}", "x".repeat(250)).repeat(names.len());
    let rows = Vec::from_iter((0..2_200).map(|row| format!("c{},{row}{notes}\n", row % 200))).concat();
    setup.deliver("crm.csv", format!("customer,age,{}\n{rows}", names.join(",")).as_bytes(), 0);

    for number in 1..200 {
        assert_eq!(
            setup.view(&format!("c{number}"))["tags"]["age"]["value"],
            2_000 + number,
            "{}",
            setup.source_error()
        );
    }
    assert!(relayed() - relayed_before > 1_000.0);
    assert_eq!(setup.view("c0")["revision"], 0);
    let rejected = setup.rejected_rows();
    assert_eq!(
        rejected.lines().filter(|row| row.contains("unknown_subject") && row.contains("\"c0,")).count(),
        11
    );
    setup.nodes.cluster.stop().unwrap();
}
