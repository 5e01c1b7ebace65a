//! Importing and correcting purchases by the command line.

use super::checks::publish;
use super::{import, write_file};
use crate::harness::{Home, rapport};
use serde_json::json;

#[test]
fn a_history_is_imported_listed_and_corrected() {
    let home = Home::new();
    let node = home.start();
    let client = node.client();
    publish(
        client,
        "tenant: {zone: Europe/Berlin}\ntags: [{id: age, type: int}]\noffers: [{id: cinema, value: {clv: 1}, lasts: forever}]",
    );
    let load = |rows: &str, flags: &[&str]| {
        let file = write_file(
            home.path(),
            "purchases.csv",
            format!("customer,product,at,ended_at\n{rows}").as_bytes(),
        );
        import(&node, &[&["purchases", file.as_str()], flags].concat())
    };
    let products = |customer: &str| client.view(customer)["products"].take();

    let report = load(
        "ann,cinema,2024-05-01,0\nann,cinemas,2024-05-01,0000-00-00\nbob,cinema,2024-05-01,2024-06-01\n",
        &[],
    )
    .assert_success()
    .stderr;
    assert!(report.contains("match an offer: 2 of 3") && report.contains("did you mean cinema?"), "{report}");
    assert_eq!(client.view("ann")["purchases"][0]["days"], json!(["2024-05-01"]));
    let shown = rapport(&["customer", "show", "bob", "--server", node.server()]).assert_success().stdout;
    assert!(
        shown.lines().any(|line| line.split_whitespace().eq([
            "cinema",
            "2024-05-01",
            "2024-06-01",
            "import"
        ])),
        "{shown}"
    );
    assert!(
        String::from_utf8_lossy(&client.get("/console/customers/bob").body)
            .contains("1 May 2024 to 1 Jun 2024")
    );

    for invalid in ["bob,radio,soon,", "bob,radio,2999-01-01,"] {
        let report = load(&format!("ann,radio,2024-01-01,\n{invalid}\n"), &["--replace"]).stderr;
        assert!(report.contains("nothing was replaced"), "{report}");
    }
    assert!(
        load("ann,cinemas,2024-05-01,\n", &["--remove", "--dry-run"])
            .assert_success()
            .stdout
            .contains("1 removed")
    );
    assert_eq!(products("ann"), json!(["cinema", "cinemas"]));

    load("ann,cinemas,2024-05-01,\nnobody,cinema,2024-05-01,\n", &["--remove"]).assert_success();
    assert_eq!([products("ann"), client.view("nobody")["revision"].take()], [json!(["cinema"]), json!(0)]);

    // Ann's rows are far apart, and under two ids.
    import(&node, &["aliases", &write_file(home.path(), "aliases.csv", b"customer,alias\nann,card-1\n")])
        .assert_success();
    let others = "cy,radio,2024-01-01,\n".repeat(3_000);
    load(
        &format!("ann,radio,2024-01-01,\n{others}ann,books,2024-01-01,\ncard-1,games,2024-01-01,\n"),
        &["--replace"],
    )
    .assert_success();
    assert_eq!(products("ann"), json!(["books", "games", "radio"]));
    assert_eq!(client.view("bob")["holdings"][0]["product"], "cinema");
    rapport(&["learning", "history", "--clear", "--server", node.server()]).assert_success();
}

#[test]
fn a_correction_stops_if_its_file_looks_wrong() {
    let home = Home::new();
    let node = home.start();
    let load = |rows: &str, mapping: &str, flags: &[&str]| {
        let file =
            write_file(home.path(), "orders.csv", format!("customer,product,at,status\n{rows}").as_bytes());
        let mapping = write_file(home.path(), "mapping.yaml", mapping.as_bytes());
        import(&node, &[&["purchases", &file, "--mapping", &mapping], flags].concat())
    };
    let count = |customer: &str| node.client().view(customer)["products"].as_array().unwrap().len();
    let filtered = "when: data.status != 'refunded'\ncolumns: {status: skip}";
    let stated = "columns: {status: {field: state}}";

    load("ann,lamp,2025-01-01,paid\nbob,desk,2025-01-02,paid\n", filtered, &[]).assert_success();
    let refunded = "ann,lamp,2025-01-01,refunded\nbob,desk,2025-01-02,paid\n";
    for mapping in [filtered, stated] {
        let refusal = load(refunded, mapping, &["--remove"]);
        assert!(refusal.exit_code == 1 && refusal.stderr.contains("nothing was changed"), "{refusal:?}");
    }
    assert!(load(refunded, filtered, &[]).stderr.contains("remove no purchase"));
    assert_eq!([count("ann"), count("bob")], [1, 1]);
    load(refunded, stated, &[]).assert_success();
    assert_eq!([count("ann"), count("bob")], [0, 1]);

    let first =
        |count: usize| String::from_iter((0..count).map(|number| format!("cy,p{number},2025-01-01,paid\n")));
    load(&first(100), stated, &[]).assert_success();
    let refusal = load(&first(79), stated, &["--replace"]);
    assert!(refusal.stderr.contains("would lose 21 of their 100 rows") && count("cy") == 100, "{refusal:?}");
    assert!(node.client().get("/v1/imports").ok()["stopped"].to_string().contains("would lose 21"));
    load(&first(80), stated, &["--replace"]).assert_success();
    load(&first(10), stated, &["--replace", "--force"]).assert_success();
    assert_eq!(count("cy"), 10);
}
