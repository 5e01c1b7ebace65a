//! Files as spreadsheets save them: with other bytes, with a lock file, or with formulas that were never calculated.

use super::{FolderNodes, json, start};
use node_api::url::encode;
use tests::harness::workbook::{workbook, workbook_with};

/// What programs that write workbooks without calculating them put in.
const UNCALCULATED: &str = r#"<calcPr calcId="124519" fullCalcOnLoad="1"/>"#;

fn saved(table: &str, time: u32) -> Vec<u8> {
    workbook_with(table, &format!(r#"<calcPr calcId="{time}"/>"#))
}

fn start_with_header() -> FolderNodes {
    start(
        1,
        "  - {id: shop, kind: folder, path: FOLDER, pattern: '*shop*', mapping: {constants: {type: recharge}}}\n",
    )
}

#[test]
fn a_file_of_events_is_known_by_its_cells() {
    let setup = start_with_header();
    let table = "subject,amount\nann,10\n";
    assert_eq!(setup.deliver("shop.xlsx", &saved(table, 1), 0), 10);
    assert_eq!(setup.deliver("shop.xlsx", &saved(table, 2), 0), 10);
    assert_eq!(setup.deliver("shop-copy.csv", b"\"subject\";\"amount\"\r\n\"ann\";\"10\"\r\n", 0), 10);
    assert_eq!(
        setup.deliver("shop.xlsx", &saved("subject,amount\nann,10\nann,5\n", 3), 0),
        15,
        "it has grown"
    );

    assert_eq!(setup.deliver("shop-again.csv", format!("{table}\n").as_bytes(), 0), 25, "it is meant twice");
    let daily = "subject,amount\nann,100\n";
    assert_eq!(setup.deliver("shop-20310310.xlsx", &saved(daily, 4), 0), 125);
    assert_eq!(setup.deliver("shop-20310311.xlsx", &saved(daily, 5), 1), 225);
    assert_eq!(setup.deliver("shop-20310311.xlsx", &saved(daily, 6), 2), 225);
    assert_eq!(setup.source_error(), "");

    setup.deliver("~$shop.xlsx", b"\x03Ann\0\0\x01\x02\n", 2);
    assert_eq!(setup.source_error(), "");
    setup.nodes.cluster.stop().unwrap();
}

#[test]
fn formulas_that_were_never_calculated_are_refused_in_the_columns_that_are_read() {
    let setup = start(1, "");
    let import = |bytes: Vec<u8>| {
        let path = format!("/v1/imports/tags?mapping={}", encode("columns: {age: {tag: age}, total: skip}"));
        setup
            .nodes
            .client()
            .send("POST", &path, &[("content-type", "application/octet-stream")], &bytes)
            .json()
    };

    let table = |cell: &str| format!("customer,age,total\nann,30,=0\nbob,{cell},=\n");
    for refused in [workbook_with(&table("=0"), UNCALCULATED), workbook(&table("="))] {
        let problem = import(refused);
        assert!(problem["detail"].as_str().is_some_and(|detail| detail.contains("B3")), "{problem}");
        assert_eq!(setup.view("ann")["revision"], 0);
    }

    for (accepted, age) in [(workbook_with(&table("=40"), UNCALCULATED), 40), (workbook(&table("=0")), 0)] {
        assert_eq!(import(accepted)["rejected"], json!([]));
        assert_eq!(setup.view("bob")["tags"]["age"]["value"], age);
    }
    setup.nodes.cluster.stop().unwrap();
}
