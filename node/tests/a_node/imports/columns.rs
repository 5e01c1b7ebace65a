//! Tags by column position: tables and lists below a header do what lines with names do.

use super::{FolderNodes, Json, json, start};
use proptest::prelude::*;
use proptest::strategy::ValueTree;
use proptest::test_runner::{Config, RngSeed, TestRunner};
use tests::harness::wait_until;

const TAGS: &str = "tags: [{id: vip, type: bool}, {id: name, type: string}, {id: bill, type: number}, \
                    {id: plan, type: enum, values: [pre, post]}, ";
const MAPPING: &str = "{customer: customer, decimal: '.', columns: {plan: {tag: plan}, \
                       age: {tag: age}, name: {tag: name, empty: unset}, \
                       bill: {tag: bill}, vip: {tag: vip}, last: {tag: last}, recharged: {tag: recharged}}}";

impl FolderNodes {
    pub(super) fn import_tags(&self, query: &str, content_type: &str, body: &str) -> Json {
        let path = format!("/v1/imports/tags?{query}");
        self.nodes.clients[0].send("POST", &path, &[("content-type", content_type)], body.as_bytes()).json()
    }

    fn import_lines(&self, lines: &[&str]) -> Json {
        self.import_tags("", "application/x-ndjson", &lines.join("\n"))
    }

    pub(super) fn publish_with(&self, from: &str, to: &str) {
        let active = |node: usize| self.nodes.clients[node].get("/v1/playbooks/active").json()["tags"].take();
        let before = active(0);
        let file = json!({"name": "all.yaml", "text": self.playbook.replace(from, to)});
        let reply =
            self.nodes.clients[0].json("POST", "/v1/playbooks", &json!({"files": [file], "activate": true}));
        assert!(reply.status < 300, "{}", reply.json());
        wait_until("all nodes have the tags", || {
            (0..self.nodes.clients.len()).all(|node| active(node) != before)
        });
    }
}

/// For each column, pairs of a cell and its value in JSON. A cell without a value is skipped.
fn columns() -> [(&'static str, Json); 7] {
    let long = "x".repeat(257);
    [
        ("plan", json!([["pre", "pre"], ["POST", "POST"], ["post", "post"], [""], ["gold", "gold"]])),
        ("age", json!([["7", 7], ["007", 7], ["-0", 0], ["-12", -12], ["3.0", 3], ["N/A"], ["1e30", 1e30]])),
        ("name", json!([["12", "12"], ["\"a,\"\"ü\"", "a,\"ü"], ["", null], ["[]", "[]"], [long, long]])),
        ("bill", json!([["0.10", 0.1], ["-5", -5], [".5", 0.5], ["\"1,204.5\"", 1204.5], ["5.", 5], [""]])),
        ("vip", json!([["true", true], ["NO", false], [" Sí", true], ["0", false], ["NULL"]])),
        ("last", json!([["2031-01-02", "2031-01-02T00:00:00Z"], [""]])),
        ("recharged", json!([["2.5", 2.5], ["4", 4], [""]])),
    ]
}

#[test]
fn a_table_and_json_lines_give_the_same_customers_and_rejections() {
    let seed = std::env::var("RAPPORT_TEST_SEED").map_or(1, |text| text.parse().unwrap());
    println!("again with RAPPORT_TEST_SEED={seed} ./tests/run --test a_node a_table_and_json_lines");
    let mut runner = TestRunner::new(Config { rng_seed: RngSeed::Fixed(seed), ..Config::default() });
    let setup = start(3, "");
    let columns = columns();
    setup.publish_with("tags: [", TAGS);
    let times =
        ["2031-03-08T00:00:00Z", "2031-03-09T00:00:00Z", "2031-03-10T00:00:00Z", "2032-01-01T00:00:00Z"];
    let row = (0..25_u32, 0..times.len(), prop::array::uniform7(0..1_000_usize));
    for source in ["crm", "dwh", "crm"] {
        let mut table = "customer,as_of,plan,age,name,bill,vip,last,recharged".to_owned();
        let mut lines = String::new();
        for _ in 0..120 {
            let (customer, time, picks) = row.new_tree(&mut runner).unwrap().current();
            table += &format!("\nt{customer},{}", times[time]);
            let mut set = json!({});
            for ((tag, pairs), pick) in columns.iter().zip(picks) {
                let pair = &pairs[pick % pairs.as_array().unwrap().len()];
                table += &format!(",{}", pair[0].as_str().unwrap());
                if let Some(value) = pair.get(1) {
                    set[*tag] = value.clone();
                }
            }
            let line = json!({"customer": format!("j{customer}"), "source": source, "as_of": times[time], "set": set});
            lines += &format!("\n{line}");
        }
        let query = format!("source={source}&mapping={}", node_api::url::encode(MAPPING));
        let answers = [setup.import_tags(&query, "text/csv", &table), setup.import_lines(&[&lines])];
        let [of_table, of_lines] = answers.map(|answer| {
            assert!(answer["applied"].as_u64() > Some(0) && answer["rejected_count"] != 0, "{answer}");
            let rejected = answer["rejected"].as_array().unwrap().iter();
            let rejected: Json =
                rejected.map(|row| json!([row["index"], row["code"], row["detail"]])).collect();
            json!([answer["applied"], answer["unchanged"], answer["created"], rejected])
        });
        assert_eq!(of_table, of_lines);
        for customer in 0..25 {
            assert_eq!(
                setup.view(&format!("t{customer}"))["tags"],
                setup.view(&format!("j{customer}"))["tags"]
            );
        }
    }
    setup.nodes.cluster.stop().unwrap();
}

#[test]
fn a_malformed_row_is_rejected_alone_and_a_malformed_header_rejects_the_body() {
    let setup = start(1, "");
    let answer = setup.import_lines(&[
        r#"{"source": "crm", "columns": ["age", "unknown"]}"#,
        r#"["ann", null, 31, []]"#,
        r#"{"customer": "bob", "source": "crm", "set": {"age": 5}}"#,
        r#"["ann", null, 32, 1]"#,
        r#"["ann", null, 33]"#,
        r#"["ann", "today", 34, []]"#,
        r#"["ann", null, [35], []]"#,
        r#"["", null, 36, []]"#,
        r#"["ann", null, 3"#,
        "[]",
    ]);
    let codes = answer["rejected"].as_array().unwrap().iter().map(|row| row["code"].as_str().unwrap());
    let expected =
        "unknown_tag wrong_column_count bad_request bad_tag_value bad_customer_id bad_json bad_request";
    assert_eq!(codes.collect::<Vec<_>>().join(" "), expected);
    assert_eq!([&answer["applied"], &answer["rejected"][0]["index"]], [2, 3]);
    for header in [r#"{"columns": ["age", "age"], "source": "crm"}"#, r#"{"columns": ["age"]}"#] {
        assert_eq!(setup.import_lines(&[header, r#"["ann", null, 1, 2]"#])["code"], "bad_request");
    }
    let infinite = setup.import_tags("", "text/csv", "customer,recharged\nann,1e999");
    assert_eq!(infinite["rejected"][0]["code"], "bad_tag_value");
    assert_eq!(setup.view("ann")["tags"]["age"]["value"], 31);
    setup.nodes.cluster.stop().unwrap();
}
