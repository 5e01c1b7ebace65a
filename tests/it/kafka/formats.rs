//! One set of records leaves the same customers, whichever way it arrives. The Avro records are from `tests/data/avro/make.py`.

use super::broker::{Broker, RawRecord};
use super::sources::metric;
use crate::harness::{Home, Node, rapport, until};
use serde_json::{Value as Json, json};
use std::fmt::Write as _;
use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

const DATA: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/data/avro");
const SECTIONS: &str = "
tags: [{id: city, type: string}, {id: bill, type: number}, {id: joined, type: time}]
offers: [{id: a, value: {clv: 1}}]
";
const CSV: &str = "id,city,bill,joined,state,changed
4,Ulm,19.99,2020-03-01,granted,2025-01-01T09:00:00Z
5,Köln,1.25,2021-12-31,granted,2025-01-02T09:00:00Z
4,,20.00,2020-03-01,withdrawn,2025-02-01T09:00:00Z
";
/// `~` stands for the prefix of a field's path.
const MAPPINGS: [(&str, &str); 2] = [
    (
        "tags",
        "~city: {tag: city, empty: unset}, ~bill: {tag: bill}, ~joined: {tag: joined, unit: days}, ~state: skip, \
         ~changed: {field: as_of}",
    ),
    (
        "consents",
        "~city: skip, ~bill: skip, ~joined: skip, ~state: {field: state}, ~changed: {field: at, local: false}",
    ),
];

#[test]
fn csv_parquet_json_debezium_and_avro_leave_the_same_customers() {
    tests::needs!("kafka");
    let expected = json!([
        {"city": null, "bill": 20.0, "joined": "2020-03-01T00:00:00Z", "state": "withdrawn", "at": "2025-02-01T09:00:00Z"},
        {"city": "Köln", "bill": 1.25, "joined": "2021-12-31T00:00:00Z", "state": "granted", "at": "2025-01-02T09:00:00Z"},
    ]);
    let scratch = tempfile::tempdir().unwrap();
    let csv = scratch.path().join("customers.csv");
    fs::write(&csv, CSV).unwrap();

    // An import writes its progress beside the file.
    let parquet = scratch.path().join("customers.parquet");
    fs::copy(Path::new(DATA).join("customers.parquet"), &parquet).unwrap();

    for file in [&csv, &parquet] {
        assert_eq!(import(file), expected, "{}", file.display());
    }

    let broker = Broker::start();
    broker.write_bytes(&[
        ("json", json_records()),
        ("debezium", debezium_changes()),
        ("avro", avro_records()),
        ("references", records_behind_an_unknown_schema()),
    ]);
    let resolves_references = Arc::new(AtomicBool::new(false));
    let registry = format!("schema_registry: '{}',", start_registry(Arc::clone(&resolves_references)));
    // Each node reads in groups of its own, and all wait for theirs at once.
    let readers = [
        ("json", "when: \"data.kind == 'customer'\",", "customer: id,", "", 1.0),
        ("debezium", "", "", "after.", 2.0),
        ("avro", registry.as_str(), "customer: id,", "", 0.0),
        ("references", registry.as_str(), "customer: id,", "", 0.0),
    ]
    .map(|(topic, keys, customer, prefix, skipped)| {
        let mut sources = "sources:\n".to_owned();
        for (rows, columns) in MAPPINGS {
            let columns = columns.replace('~', prefix);
            let _ = writeln!(
                sources,
                "- {{id: {rows}, rows: {rows}, kind: kafka, brokers: '{}', topic: {topic}, group: {topic}-{rows}, \
                 {keys} mapping: {{{customer} columns: {{{columns}}}}}}}",
                broker.address
            );
        }
        let home = home(&sources);
        let node = home.start();
        (topic, skipped, node, home)
    });

    // Nothing is dropped or overtaken while a schema can't be used.
    let (.., waiting, _) = &readers[3];
    until("the source to stall", || {
        waiting.client().get("/v1/cluster").ok().to_string().contains("schema 8 is unusable").then_some(())
    });
    assert_eq!(waiting.client().view("5")["revision"], 0);
    resolves_references.store(true, Ordering::Relaxed);

    for (topic, skipped, node, _) in &readers {
        for (source, _) in MAPPINGS {
            let count = |outcome: &str| {
                metric(
                    node,
                    &format!("node_source_records_total{{outcome=\"{outcome}\",source=\"{source}\"}}"),
                )
            };
            until(&format!("the {source} of topic {topic}"), || {
                assert!(count("refused") <= f64::from(*topic == "references"), "{topic}: {}", node.log());
                (count("accepted") >= 3.0 && count("filtered") >= *skipped).then_some(())
            });
        }
        assert_eq!(customers(node), expected, "{topic}");
    }
}

fn home(sources: &str) -> Home {
    let home = Home::new();
    let dir = home.path().join("playbook");
    fs::create_dir(&dir).unwrap();
    fs::write(dir.join("all.yaml"), format!("{SECTIONS}{sources}")).unwrap();
    home.with_playbook(dir)
}

fn import(file: &Path) -> Json {
    let home = home("");
    let node = home.start();
    for (rows, columns) in MAPPINGS {
        let mapping = home.path().join("mapping.yaml");
        fs::write(&mapping, format!("customer: id\ncolumns: {{{}}}", columns.replace('~', ""))).unwrap();
        let [file, mapping] = [file, mapping.as_path()].map(|path| path.to_str().unwrap());
        rapport(&["import", rows, file, "--mapping", mapping, "--server", node.server()]).assert_success();
    }
    customers(&node)
}

fn customers(node: &Node) -> Json {
    let describe = |id: &str| {
        let view = node.client().view(id);
        let tag = |name: &str| &view["tags"][name]["value"];
        let consent = &view["consents"][0];
        json!({"city": tag("city"), "bill": tag("bill").as_f64(), "joined": tag("joined"), "state": consent["state"],
            "at": consent["at"]})
    };
    json!([describe("4"), describe("5")])
}

fn json_record(key: &str, value: &Json) -> RawRecord {
    (key.to_owned(), Some(value.to_string().into_bytes()))
}

/// The rows of [`CSV`], and a record of another kind.
fn json_records() -> Vec<RawRecord> {
    let mut records = vec![json_record("x", &json!({"kind": "heartbeat"}))];
    for line in CSV.lines().skip(1) {
        let cells: Vec<&str> = line.split(',').collect();
        let city = Some(cells[1]).filter(|city| !city.is_empty());
        let row = json!({"kind": "customer", "id": cells[0], "city": city, "bill": cells[2].parse::<f64>().unwrap(),
            "joined": cells[3], "state": cells[4], "changed": cells[5]});
        records.push(json_record("x", &row));
    }
    records
}

/// As its PostgreSQL connector writes them with `decimal.handling.mode=string`. The last row is then deleted.
fn debezium_changes() -> Vec<RawRecord> {
    let change = |op: &str, id: u32, city: Option<&str>, bill: &str, days: u32, state: &str, seconds: u64| {
        let after = json!({"id": id, "city": city, "bill": bill, "joined": days, "state": state, "changed": seconds * 1_000_000});
        json_record(&json!({"id": id}).to_string(), &json!({"before": null, "after": after, "op": op}))
    };
    let key = json!({"id": 5}).to_string();
    vec![
        change("r", 4, Some("Ulm"), "19.99", 18_322, "granted", 1_735_722_000),
        change("c", 5, Some("Köln"), "1.25", 18_992, "granted", 1_735_808_400),
        change("u", 4, None, "20.00", 18_322, "withdrawn", 1_738_400_400),
        json_record(&key, &json!({"before": {"id": 5}, "after": null, "op": "d"})),
        (key, None),
    ]
}

fn avro_records() -> Vec<RawRecord> {
    let lines = fs::read_to_string(format!("{DATA}/customers.hex")).unwrap();
    lines
        .lines()
        .map(|line| ("x".to_owned(), Some(hex::decode(format!("0000000007{line}")).unwrap())))
        .collect()
}

/// A record with the unknown schema 9, and then those of [`avro_records`], of which the first has schema 8.
fn records_behind_an_unknown_schema() -> Vec<RawRecord> {
    let mut records = avro_records();
    records[0].1.as_mut().unwrap()[4] = 8;
    records.insert(0, ("x".to_owned(), Some(vec![0, 0, 0, 0, 9])));
    records
}

/// Serves the schema under the id 7, after one failure, and a reference to it under 8. Returns its URL.
fn start_registry(resolves_references: Arc<AtomicBool>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let body = json!({"schema": fs::read_to_string(format!("{DATA}/customers.avsc")).unwrap()}).to_string();
    std::thread::spawn(move || {
        for (number, mut stream) in listener.incoming().take(2_000).flatten().enumerate() {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
            let path = head.first().and_then(|line| line.split(' ').nth(1)).unwrap_or_default();
            let (status, body) = match path.trim_start_matches("/schemas/ids/") {
                _ if number == 0 => ("503 Unavailable", ""),
                "7" => ("200 OK", body.as_str()),
                "8?format=resolved" if resolves_references.load(Ordering::Relaxed) => {
                    ("200 OK", body.as_str())
                }
                "9" => ("404 Not Found", r#"{"error_code": 40403}"#),
                _ => ("200 OK", r#"{"schema": "\"crm.Customer\""}"#),
            };
            let length = body.len();
            let _ = write!(
                stream,
                "HTTP/1.1 {status}\r\ncontent-length: {length}\r\nconnection: close\r\n\r\n{body}"
            );
        }
    });
    url
}
