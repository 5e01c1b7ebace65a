//! A keyspace as text: CQL statements that make its tables and put its rows back, each cell as old as it was.
//!
//! Leaves out times to live: what is kept here is to be read years later.

use crate::scylla::server::Cql;
use ::scylla::value::{CqlValue, Row};
use std::collections::BTreeMap;
use std::fmt::Write;
use std::path::Path;

/// A table's columns: those of its key, and the others, whose cells are written one by one.
struct Table {
    name: &'static str,
    /// `DISTINCT` where the cells belong to the partition, not to a row.
    select: &'static str,
    key: &'static [&'static str],
    cells: &'static [&'static str],
}

const CUSTOMER_CELLS: [&str; 16] =
    ["state", "c1", "c2", "c3", "c4", "c5", "c6", "c7", "c8", "c9", "c10", "c11", "c12", "c13", "c14", "c15"];

const fn table(name: &'static str, key: &'static [&'static str], cells: &'static [&'static str]) -> Table {
    Table { name, select: "SELECT", key, cells }
}

/// All but `signs` and what a customer's writes declared dead, which is written by [`dead_spans`].
const TABLES: [Table; 19] = [
    table("schema_versions", &["one", "version"], &["name"]),
    Table { select: "SELECT DISTINCT", ..table("customers", &["id"], &CUSTOMER_CELLS) },
    table("customers", &["id", "kind", "at", "key"], &["body"]),
    table("bodies", &["id", "piece"], &["body"]),
    table("playbooks", &["one", "id"], &["stored_at", "pieces"]),
    table("activations", &["one", "number"], &["playbook_id", "at"]),
    table("dictionary", &["one"], &["version", "body_id", "pieces"]),
    table("ownership", &["one"], &["epoch", "beat", "holder", "node", "shard_count"]),
    table("ownership_history", &["one", "epoch"], &["node", "holder", "claimed_at"]),
    table("evidence", &["part", "shard"], &["fence", "body"]),
    table("evidence_tables", &["id"], &["pieces"]),
    table("due", &["shard", "hour", "at", "customer", "key"], &[]),
    table("due_hours", &["shard", "hour"], &["noted"]),
    table("totals", &["name"], &["granted"]),
    table("datacenter", &["one"], &["name"]),
    table("facts", &["log", "hour", "place"], &["customer", "personal", "body"]),
    table("fact_hours", &["log", "hour"], &[]),
    table("fact_logs", &["log"], &["node", "readable", "state"]),
    table("notes", &["name"], &["text"]),
];

/// The table that says how far the schema has come; the others are made by the files of the schema.
const VERSIONS: &str = "CREATE TABLE IF NOT EXISTS schema_versions (one text, version int, name text, PRIMARY KEY ((one), version));\n";

/// What is written of a keyspace that nobody serves from.
pub fn dump(cql: &Cql, keyspace: &str) -> String {
    let schema = Path::new(env!("CARGO_MANIFEST_DIR")).join("../storage/src/scylla/schema");
    let mut files: Vec<_> = schema.read_dir().unwrap().map(|file| file.unwrap().path()).collect();
    files.sort();
    // The keyspace may be an earlier release's.
    files.truncate(cql.rows(&format!("SELECT version FROM {keyspace}.schema_versions")).len());
    let files: String = files.iter().map(|file| std::fs::read_to_string(file).unwrap()).collect();
    let without_comments = files.lines().filter(|line| !line.starts_with("--"));
    let mut text = without_comments.fold(VERSIONS.to_owned(), |text, line| text + line + "\n");
    for table in &TABLES {
        rows_of(table, cql, keyspace, &mut text);
    }
    dead_spans(cql, keyspace, &mut text);
    text
}

/// One statement for all cells of a row that were written together.
fn rows_of(table: &Table, cql: &Cql, keyspace: &str, text: &mut String) {
    let written: Vec<String> = table.cells.iter().map(|cell| format!("WRITETIME({cell})")).collect();
    let columns: Vec<&str> =
        table.key.iter().chain(table.cells).copied().chain(written.iter().map(String::as_str)).collect();
    let rows = cql.rows(&format!("{} {} FROM {keyspace}.{}", table.select, columns.join(", "), table.name));
    let mut statements = Vec::new();
    for Row { columns: values } in rows {
        let (key, rest) = values.split_at(table.key.len());
        let (cells, written) = rest.split_at(table.cells.len());
        let mut together: BTreeMap<i64, Vec<(&str, &CqlValue)>> = BTreeMap::new();
        for ((name, cell), written) in table.cells.iter().zip(cells).zip(written) {
            if let (Some(cell), Some(CqlValue::BigInt(written))) = (cell, written) {
                together.entry(*written).or_default().push((name, cell));
            }
        }
        // A key-only row has no write time. The keyspace's next owner deletes it with a later timestamp.
        if table.cells.is_empty() {
            together.insert(1, Vec::new());
        }
        for (written, cells) in together {
            let key = table.key.iter().copied().zip(key.iter().flatten());
            let (names, values): (Vec<&str>, Vec<String>) =
                key.chain(cells).map(|(name, value)| (name, literal(value))).unzip();
            statements.push(format!(
                "INSERT INTO {} ({}) VALUES ({}) USING TIMESTAMP {written};\n",
                table.name,
                names.join(", "),
                values.join(", ")
            ));
        }
    }
    // In an order of its own: servers give partitions in that of their hashes.
    statements.sort();
    text.extend(statements);
}

/// The spans of marks that a customer's writes declared dead: each was written under the mark at its end.
fn dead_spans(cql: &Cql, keyspace: &str, text: &mut String) {
    for Row { columns } in cql.rows(&format!("SELECT DISTINCT id, dead FROM {keyspace}.customers")) {
        let [Some(id), Some(CqlValue::Map(spans))] = &columns[..] else { continue };
        for (from, to) in spans {
            let id = literal(id);
            let from = literal(from);
            let to = literal(to);
            writeln!(text, "UPDATE customers USING TIMESTAMP {to} SET dead[{from}] = {to} WHERE id = {id};")
                .unwrap();
        }
    }
}

fn literal(value: &CqlValue) -> String {
    match value {
        CqlValue::Text(text) => format!("'{}'", text.replace('\'', "''")),
        CqlValue::TinyInt(number) => number.to_string(),
        CqlValue::Int(number) => number.to_string(),
        CqlValue::BigInt(number) => number.to_string(),
        CqlValue::Blob(bytes) => bytes.iter().fold("0x".to_owned(), |text, byte| format!("{text}{byte:02x}")),
        other => panic!("the schema has no such column: {other:?}"),
    }
}

/// Makes the keyspace and puts everything back.
pub fn load(cql: &Cql, keyspace: &str, text: &str) {
    let make = format!(
        "CREATE KEYSPACE IF NOT EXISTS {keyspace} WITH replication = {{'class': 'NetworkTopologyStrategy', \
         'replication_factor': 1}}"
    );
    // As in `store migrate`: ScyllaDB needs the option, and Cassandra rejects it.
    let made = cql.put(&format!("{make} AND tablets = {{'enabled': false}}")).or_else(|_| cql.put(&make));
    made.unwrap_or_else(|error| panic!("{error}"));
    cql.use_keyspace(keyspace);
    for statement in text.split(";\n").map(str::trim).filter(|statement| !statement.is_empty()) {
        cql.put(statement).unwrap_or_else(|error| panic!("{statement}: {error}"));
    }
}
