//! Table settings that Rapport relies on. Every migration compares and corrects them, so they need no schema version.

use super::client::CqlClient;
use super::outcome;
use crate::StoreError;
use std::collections::{BTreeMap, HashMap};

/// Tables from which an erasure deletes. Size-tiered and time-window compaction may never merge its tombstones with old files.
const ERASURE_TABLES: [&str; 5] = ["customers", "decisions", "facts", "plain_rows", "records"];
/// Queue tables. With `tombstone_gc: repair`, the default of newer ScyllaDB releases, their tombstones would pile up until a
/// repair. A resurrected timer only fires spuriously.
const QUEUES: [&str; 2] = ["due", "due_hours"];

/// The server product, which selects product-specific syntax.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Product {
    Cassandra,
    ScyllaDb,
}

impl Product {
    pub async fn detect(client: &CqlClient) -> Result<Product, StoreError> {
        let query = "SELECT table_name FROM system_schema.tables WHERE keyspace_name = 'system_schema' AND table_name = 'scylla_tables'";
        let rows: Vec<(String,)> = client.select(query, None).await?;
        Ok(if rows.is_empty() { Product::Cassandra } else { Product::ScyllaDb })
    }

    /// The table option for Zstandard with large chunks, which suits tables with similar adjacent rows.
    pub fn zstd(self) -> String {
        let key = match self {
            Product::Cassandra => "class",
            Product::ScyllaDb => "sstable_compression",
        };
        format!("compression = {{'{key}': 'ZstdCompressor', 'chunk_length_in_kb': '64'}}")
    }
}

/// A row of `system_schema.tables`.
#[derive(Default)]
struct Table {
    compaction: HashMap<String, String>,
    compression: HashMap<String, String>,
    /// ScyllaDB keeps `tombstone_gc` here, as a serialised map.
    extensions: HashMap<String, Vec<u8>>,
}

/// Corrects the settings. Returns whether any differed.
pub(super) async fn apply(client: &CqlClient) -> Result<bool, StoreError> {
    let missing = missing(client).await?;
    for (table, setting) in &missing {
        let altered = client.execute_unprepared(&format!("ALTER TABLE ks.{table} WITH {setting}")).await;
        altered.map_err(|error| outcome::write_error(&error))?;
    }
    Ok(!missing.is_empty())
}

/// Each table that lacks a setting, with the setting in CQL.
pub(super) async fn missing(client: &CqlClient) -> Result<Vec<(String, String)>, StoreError> {
    type Options<T> = Option<HashMap<String, T>>;
    type Row = (String, Options<String>, Options<String>, Options<Vec<u8>>);
    let query = format!(
        "SELECT table_name, compaction, compression, extensions FROM system_schema.tables WHERE keyspace_name = '{}'",
        client.keyspace
    );
    let rows: Vec<Row> = client.select(&query, None).await?;
    let mut tables = BTreeMap::new();
    for (name, compaction, compression, extensions) in rows {
        let [compaction, compression] = [compaction, compression].map(Option::unwrap_or_default);
        tables.insert(name, Table { compaction, compression, extensions: extensions.unwrap_or_default() });
    }
    let product = Product::detect(client).await?;
    let missing_settings = |(name, table): (&String, &Table)| {
        Vec::from_iter(missing_in(name, table, product).into_iter().map(|setting| (name.clone(), setting)))
    };
    Ok(tables.iter().flat_map(missing_settings).collect())
}

fn missing_in(name: &str, table: &Table, product: Product) -> Vec<String> {
    let uses =
        |options: &HashMap<String, String>, class: &str| options.values().any(|value| value.ends_with(class));
    let mut missing = Vec::new();
    let merges_old_files = uses(&table.compaction, "LeveledCompactionStrategy")
        || uses(&table.compaction, "UnifiedCompactionStrategy");
    if ERASURE_TABLES.contains(&name) && !merges_old_files {
        missing.push("compaction = {'class': 'LeveledCompactionStrategy'}".to_owned());
    }
    if name == "facts" && !table.compression.values().any(|value| value.contains("Zstd")) {
        missing.push(product.zstd());
    }
    let waits_for_repair = table
        .extensions
        .get("tombstone_gc")
        .is_some_and(|mode| String::from_utf8_lossy(mode).contains("repair"));
    if product == Product::ScyllaDb && QUEUES.contains(&name) && waits_for_repair {
        missing.push("tombstone_gc = {'mode': 'timeout'}".to_owned());
    }
    missing
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_product_gets_only_its_own_syntax() {
        let extensions = [("tombstone_gc".to_owned(), b"\x04\0\0\0mode\x06\0\0\0repair".to_vec())].into();
        let table = Table { extensions, ..Table::default() };
        assert_eq!(missing_in("due", &table, Product::ScyllaDb), ["tombstone_gc = {'mode': 'timeout'}"]);
        assert!(missing_in("due", &table, Product::Cassandra).is_empty());
        assert!(missing_in("due", &Table::default(), Product::ScyllaDb).is_empty());
        assert_eq!(
            missing_in("customers", &table, Product::ScyllaDb),
            ["compaction = {'class': 'LeveledCompactionStrategy'}"]
        );
        assert!(missing_in("facts", &table, Product::ScyllaDb)[1].contains("'sstable_compression'"));
        assert!(missing_in("facts", &table, Product::Cassandra)[1].contains("'class': 'Zstd"));
    }
}
