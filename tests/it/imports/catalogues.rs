//! A shop's exports, by the command line. The tutorial on recommendations covers the way from three files.

use super::{import, write_file};
use crate::harness::{Home, rapport};
use serde_json::json;
use std::fs;

#[test]
fn a_refresh_writes_nothing_from_a_truncated_file_unless_it_is_forced() {
    let dir = tempfile::tempdir().unwrap();
    let out = dir.path().to_str().unwrap();
    rapport(&["init", out]).assert_success();
    let export = "Article;Net;Note\nk-1;4,50;\nk-2;8,00;\nk-3;12,00;\n";
    write_file(dir.path(), "shop.mapping.yaml", b"id: Article\ncolumns: {Net: {field: price}}");
    let refresh = |text: &str, flags: &[&str]| {
        let file = write_file(dir.path(), "shop.csv", text.as_bytes());
        rapport(
            &[&["import", "offers", &file, "--out", out, "--catalogue", "shop", "--json"], flags].concat(),
        )
    };
    let table = || fs::read_to_string(dir.path().join("shop-2.csv")).unwrap_or_default();

    refresh(export, &["--dry-run"]).assert_success();
    assert_eq!(table(), "");
    assert_eq!(refresh(export, &[]).json()["added"], json!(["k-1", "k-2", "k-3"]));
    assert_eq!(refresh(export, &[]).json()["written"], false);

    let truncated = &export[..export.find("k-2").unwrap()];
    let refused = refresh(truncated, &[]);
    assert!(refused.exit_code == 1 && refused.stderr.contains("2 of 3 products would end"), "{refused:?}");
    assert_eq!(table(), "id,price\nk-1,4.5\nk-2,8\nk-3,12\n");
    assert_eq!(refresh(truncated, &["--force"]).assert_success().json()["ended"], json!(["k-2", "k-3"]));

    // The export lies beside the playbook, and is no part of it.
    let home = Home::new().with_playbook(dir.path().to_owned());
    let node = home.start();
    let copy = dir.path().join(".copy");
    rapport(&["playbook", "pull", copy.to_str().unwrap(), "--server", node.server()]).assert_success();
    assert_eq!(fs::read_to_string(copy.join("shop-2.csv")).unwrap(), table());
    assert!(!copy.join("shop.csv").exists());
}

#[test]
fn an_export_of_orders_is_imported_with_the_mapping_that_its_refusal_proposes() {
    let home = Home::new();
    let node = home.start();
    let orders = "Order ID,Email,Item code,Created at,State,Tax\n\
                  A1,ann@home.example,tv,46095,paid,3\nA2,ann@home.example,radio,46096,cancelled,1\n";
    let file = write_file(home.path(), "orders.csv", orders.as_bytes());

    let refusal = import(&node, &["purchases", &file]).stderr;
    let mapping =
        write_file(home.path(), "mapping.yaml", refusal.split_once("\n\n").expect(&refusal).1.as_bytes());
    let report = import(&node, &["purchases", &file, "--mapping", &mapping]).assert_success();
    assert!(report.stderr.contains("undone rows: 1"), "{report:?}");
    let view = node.client().view("ann@home.example");
    assert_eq!((&view["products"], &view["purchases"][0]["days"]), (&json!(["tv"]), &json!(["2026-03-14"])));

    let file = write_file(home.path(), "old.csv", b"Order ID,product,at\nA1,tv,2026-01-01\n");
    assert!(
        import(&node, &["purchases", &file])
            .assert_success()
            .stderr
            .contains("each order becomes a customer")
    );
}

#[test]
fn when_filters_lines_of_json_too() {
    let home = Home::new();
    let node = home.start();
    let lines = |customer: &str| {
        ["tv", "radio"]
            .map(|product| {
                json!({"customer": customer, "product": product, "at": "2026-01-01T00:00:00Z"}).to_string()
            })
            .join("\n")
    };

    let mapping = write_file(home.path(), "mapping.yaml", b"when: data.product == 'tv'");
    import(
        &node,
        &[
            "purchases",
            &write_file(home.path(), "ann.ndjson", lines("ann").as_bytes()),
            "--mapping",
            &mapping,
        ],
    )
    .assert_success();
    let report = node
        .client()
        .lines("/v1/imports/purchases?mapping=when:%20data.product%3D%3D%27tv%27", &lines("ben"))
        .ok();

    assert_eq!(report["rejected_count"], 0);
    assert_eq!(
        ["ann", "ben"].map(|id| node.client().view(id)["products"].take()),
        [json!(["tv"]), json!(["tv"])]
    );
}
