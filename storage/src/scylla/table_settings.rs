//! Table settings that depend on the server, which the schema files can't express.
//!
//! They are set once, by the migration that creates the table. After that they are the administrator's, and `store check` only advises.

use super::client::CqlClient;
use super::migrate;
use super::replication::Layout;
use crate::StoreError;
use std::collections::HashMap;

/// Tables from which an erasure deletes. Size-tiered and time-window compaction may never merge its tombstones with old files.
const ERASURE_TABLES: [&str; 5] = ["customers", "decisions", "facts", "plain_rows", "records"];
/// Tables whose rows are written once. Leveled compaction would rewrite them at every level, for little gain.
const LOGS: [&str; 2] = ["decisions", "facts"];
/// Queue tables. With `tombstone_gc: repair`, the default of newer ScyllaDB releases, their tombstones would pile up until a
/// repair. A resurrected timer only fires spuriously.
const QUEUES: [&str; 2] = ["due", "due_hours"];
/// Tables whose traffic needs all cores. ScyllaDB has a budget of tablets per core, which the others would use up.
const BUSY_TABLES: [&str; 8] =
    ["customers", "decisions", "due", "due_hours", "facts", "plain_rows", "records", "totals"];

const LEVELED: &str = "compaction = {'class': 'LeveledCompactionStrategy'}";
const INCREMENTAL: &str = "compaction = {'class': 'IncrementalCompactionStrategy'}";
const GC_BY_TIMEOUT: &str = "tombstone_gc = {'mode': 'timeout'}";
/// Newer ScyllaDB releases can default to a dictionary, which is trained on the rows and outlives an erasure.
const PLAIN_LZ4: &str = "compression = {'sstable_compression': 'LZ4Compressor'}";
/// Replaces the default minimum of ten tablets per core. A table that grows is still split.
const ONE_TABLET: &str = "tablets = {'min_tablet_count': 1}";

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
}

/// The schema options that a server accepts. Each generation of ScyllaDB has those of the earlier ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Dialect {
    Cassandra,
    /// No tablets.
    Scylla5,
    /// Tablets, without lightweight transactions.
    Scylla6,
    /// Tablet options for tables, and incremental compaction.
    Scylla2025_2,
    /// Lightweight transactions with tablets.
    Scylla2025_4,
}

impl Dialect {
    /// Asks for features, because every role may read those, but not ScyllaDB's version.
    pub async fn detect(client: &CqlClient) -> Result<Dialect, StoreError> {
        if Product::detect(client).await? == Product::Cassandra {
            return Ok(Dialect::Cassandra);
        }
        if !migrate::server_supports_tablets(client).await? {
            return Ok(Dialect::Scylla5);
        }

        let query = "SELECT supported_features FROM system.local WHERE key = 'local'";
        let rows: Vec<(Option<String>,)> = client.select(query, None).await?;
        let features = rows.into_iter().find_map(|(features,)| features).unwrap_or_default();
        Ok(Dialect::from_features(&features))
    }

    fn from_features(features: &str) -> Dialect {
        let has = |name: &str| features.split(',').any(|feature| feature == name);
        if has("LWT_WITH_TABLETS") {
            Dialect::Scylla2025_4
        } else if has("TABLET_OPTIONS") {
            Dialect::Scylla2025_2
        } else {
            Dialect::Scylla6
        }
    }

    /// The strategy for one of the [`ERASURE_TABLES`].
    fn compaction(self, table: &str) -> &'static str {
        if self >= Dialect::Scylla2025_2 && LOGS.contains(&table) { INCREMENTAL } else { LEVELED }
    }

    /// The compression of a table, unless the server's default suits it.
    fn compression(self, table: &str) -> Option<String> {
        // A chunk of `decisions` has many days of one customer, who is mostly shown the same texts. ScyllaDB accepts no larger one.
        let chunk_kb = match table {
            "decisions" => 128,
            "facts" => 64,
            _ => return (self >= Dialect::Scylla2025_2).then(|| PLAIN_LZ4.to_owned()),
        };
        let key = if self == Dialect::Cassandra { "class" } else { "sstable_compression" };
        // Level 6 saves 4 % over the default, and higher ones nothing more.
        Some(format!(
            "compression = {{'{key}': 'ZstdCompressor', 'chunk_length_in_kb': '{chunk_kb}', 'compression_level': '6'}}"
        ))
    }
}

/// Adds the settings for this server to a statement of a schema file. The files are released, and can't change.
pub(super) fn add_to(statement: &str, dialect: Dialect, layout: Layout) -> String {
    let mut settings = Vec::new();
    let table = match Vec::from_iter(statement.split_whitespace())[..] {
        ["CREATE", "TABLE", "IF", "NOT", "EXISTS", table, ..] => {
            if ERASURE_TABLES.contains(&table) && !statement.contains("compaction = ") {
                settings.push(LEVELED.to_owned());
            }
            if table != "facts" {
                settings.extend(dialect.compression(table));
            }
            if dialect != Dialect::Cassandra && QUEUES.contains(&table) {
                settings.push(GC_BY_TIMEOUT.to_owned());
            }
            if dialect >= Dialect::Scylla2025_2 && layout == Layout::Tablets && !BUSY_TABLES.contains(&table)
            {
                settings.push(ONE_TABLET.to_owned());
            }
            table
        }
        // This table gets its settings from a later file than the one that creates it.
        ["ALTER", "TABLE", "facts", "WITH", "compaction", ..] => {
            settings.extend(dialect.compression("facts"));
            "facts"
        }
        _ => return statement.to_owned(),
    };

    let text = statement.replace(LEVELED, dialect.compaction(table));
    if settings.is_empty() {
        return text;
    }
    let keyword = if text.contains(" WITH ") { "AND" } else { "WITH" };
    format!("{text} {keyword} {}", settings.join(" AND "))
}

/// A row of `system_schema.tables`.
#[derive(Default)]
struct Table {
    compaction: HashMap<String, String>,
    compression: HashMap<String, String>,
    /// ScyllaDB keeps `tombstone_gc` here, as a serialised map.
    extensions: HashMap<String, Vec<u8>>,
}

/// A warning for each setting that has a drawback, with the statement that changes it.
pub(super) async fn warnings(client: &CqlClient) -> Result<Vec<String>, StoreError> {
    type Options<T> = Option<HashMap<String, T>>;
    type Row = (String, Options<String>, Options<String>, Options<Vec<u8>>);
    let keyspace = &client.keyspace;
    let query = format!(
        "SELECT table_name, compaction, compression, extensions FROM system_schema.tables WHERE keyspace_name = '{keyspace}'"
    );
    let rows: Vec<Row> = client.select(&query, None).await?;
    let dialect = Dialect::detect(client).await?;

    let mut warnings = Vec::new();
    for (name, compaction, compression, extensions) in rows {
        let [compaction, compression] = [compaction, compression].map(Option::unwrap_or_default);
        let table = Table { compaction, compression, extensions: extensions.unwrap_or_default() };
        for (drawback, setting) in drawbacks(&name, &table, dialect) {
            warnings.push(format!(
                "table {name} {drawback}: consider `ALTER TABLE {keyspace}.{name} WITH {setting}`"
            ));
        }
    }
    Ok(warnings)
}

/// Each drawback of a table's settings, with the better setting.
fn drawbacks(name: &str, table: &Table, dialect: Dialect) -> Vec<(&'static str, String)> {
    // ScyllaDB keeps tables of its own in the keyspace, and refuses to alter them.
    if !migrate::tables().iter().any(|own| own == name) {
        return Vec::new();
    }

    let uses = |strategy: &str| table.compaction.get("class").is_some_and(|class| class.contains(strategy));
    let compaction = dialect.compaction(name);
    let mut drawbacks = Vec::new();
    if ERASURE_TABLES.contains(&name) && (uses("SizeTiered") || uses("TimeWindow")) {
        drawbacks.push(("may keep erased data on disk until `nodetool compact` runs", compaction.to_owned()));
    }
    if compaction == INCREMENTAL && uses("Leveled") {
        drawbacks.push(("rewrites its rows at every level of compaction", compaction.to_owned()));
    }

    let compresses_with = |word: &str| table.compression.values().any(|value| value.contains(word));
    if let Some(compression) = dialect.compression(name) {
        if compresses_with("WithDicts") {
            drawbacks.push(("may keep erased data in its compression dictionary", compression));
        } else if LOGS.contains(&name) && !compresses_with("Zstd") {
            drawbacks.push(("takes more space without Zstandard", compression));
        }
    }

    let gc_mode = table.extensions.get("tombstone_gc").map(|mode| String::from_utf8_lossy(mode));
    if QUEUES.contains(&name) && gc_mode.is_some_and(|mode| mode.contains("repair")) {
        drawbacks.push(("piles up tombstones between repairs", GC_BY_TIMEOUT.to_owned()));
    }
    drawbacks
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What follows the columns in the last statement that creates or alters a table.
    fn settings(table: &str, dialect: Dialect, layout: Layout) -> String {
        let statements = migrate::schema_statements();
        let statement = statements.filter(|text| text.contains(&format!(" {table} "))).last().unwrap();
        let text = Vec::from_iter(add_to(&statement, dialect, layout).split_whitespace()).join(" ");
        text.split_once(" WITH ").map(|(_, settings)| settings.to_owned()).unwrap_or_default()
    }

    #[test]
    fn a_new_table_gets_only_settings_that_its_server_accepts() {
        use Dialect::{Cassandra, Scylla6, Scylla2025_4};
        use Layout::{Tablets, Vnodes};
        let leveled = "compaction = {'class': 'LeveledCompactionStrategy'}";
        let incremental = "compaction = {'class': 'IncrementalCompactionStrategy'}";
        let one_tablet = "tablets = {'min_tablet_count': 1}";
        let rows = |compaction: &str| {
            format!(
                "CLUSTERING ORDER BY (kind DESC, at DESC, key DESC) AND {compaction} AND gc_grace_seconds = 864000"
            )
        };
        let lz4 = "compression = {'sstable_compression': 'LZ4Compressor'}";
        let zstd = |key: &str, chunk_kb: u32| {
            format!(
                "compression = {{'{key}': 'ZstdCompressor', 'chunk_length_in_kb': '{chunk_kb}', 'compression_level': '6'}}"
            )
        };
        let decisions = |compaction: &str, key: &str| format!("{} AND {}", rows(compaction), zstd(key, 128));
        let facts = |compaction: &str, key: &str| {
            let expiry = "gc_grace_seconds = 864000 AND default_time_to_live = 34560000";
            format!("{compaction} AND {expiry} AND {}", zstd(key, 64))
        };
        let check = |table: &str, dialect, layout, expected: &str| {
            assert_eq!(settings(table, dialect, layout), expected, "{table} {dialect:?} {layout:?}");
        };

        check("customers", Scylla2025_4, Tablets, &format!("{} AND {lz4}", rows(leveled)));
        check("customers", Cassandra, Vnodes, &rows(leveled));
        check("decisions", Scylla2025_4, Tablets, &decisions(incremental, "sstable_compression"));
        check("decisions", Scylla2025_4, Vnodes, &decisions(incremental, "sstable_compression"));
        check("decisions", Scylla6, Vnodes, &decisions(leveled, "sstable_compression"));
        check("decisions", Cassandra, Vnodes, &decisions(leveled, "class"));
        check("facts", Scylla2025_4, Tablets, &facts(incremental, "sstable_compression"));
        check("facts", Cassandra, Vnodes, &facts(leveled, "class"));
        check("plain_rows", Scylla2025_4, Tablets, &format!("{leveled} AND {lz4}"));
        check("records", Cassandra, Vnodes, leveled);
        check("due", Scylla6, Vnodes, &format!("{leveled} AND tombstone_gc = {{'mode': 'timeout'}}"));
        check("due", Cassandra, Vnodes, leveled);
        check("ownership", Scylla2025_4, Tablets, &format!("{lz4} AND {one_tablet}"));
        check("ownership", Scylla2025_4, Vnodes, lz4);
        check("ownership", Scylla6, Tablets, "");
        check("fact_heads", Scylla2025_4, Tablets, &format!("{leveled} AND {lz4} AND {one_tablet}"));
    }

    #[test]
    fn every_listed_table_exists() {
        let tables = migrate::tables();
        for table in [&ERASURE_TABLES[..], &LOGS, &QUEUES, &BUSY_TABLES].concat() {
            assert!(tables.iter().any(|name| name == table), "{table}");
        }
    }

    #[test]
    fn the_dialect_follows_the_features() {
        assert_eq!(Dialect::from_features("LWT,TABLETS"), Dialect::Scylla6);
        assert_eq!(Dialect::from_features("LWT,TABLETS,TABLET_OPTIONS"), Dialect::Scylla2025_2);
        assert_eq!(Dialect::from_features("LWT,LWT_WITH_TABLETS,TABLET_OPTIONS"), Dialect::Scylla2025_4);
    }

    #[test]
    fn only_a_setting_with_a_drawback_is_reported() {
        let check = |name: &str, strategy: &str, dialect, expected: &[&str]| {
            let table = Table {
                compaction: [("class".to_owned(), format!("{strategy}CompactionStrategy"))].into(),
                compression: [("class".to_owned(), "ZstdCompressor".to_owned())].into(),
                extensions: [("tombstone_gc".to_owned(), b"\x04\0\0\0mode\x06\0\0\0repair".to_vec())].into(),
            };
            let advised = drawbacks(name, &table, dialect).into_iter().map(|(_, setting)| setting);
            assert_eq!(Vec::from_iter(advised), expected, "{name} {strategy} {dialect:?}");
        };

        check("customers", "SizeTiered", Dialect::Scylla6, &[LEVELED]);
        check("customers", "Leveled", Dialect::Scylla2025_4, &[]);
        check("customers", "Incremental", Dialect::Scylla2025_4, &[]);
        check("decisions", "Leveled", Dialect::Scylla2025_4, &[INCREMENTAL]);
        check("decisions", "Leveled", Dialect::Scylla6, &[]);
        check("decisions", "Unified", Dialect::Cassandra, &[]);
        check("facts", "TimeWindow", Dialect::Cassandra, &[LEVELED]);
        check("due", "Leveled", Dialect::Scylla6, &[GC_BY_TIMEOUT]);
        check("bodies", "SizeTiered", Dialect::Scylla6, &[]);
    }

    #[test]
    fn logs_need_zstandard_and_personal_data_has_no_dictionary() {
        let check = |name: &str, compressor: &str, expected: Option<&str>| {
            let compression = [("sstable_compression".to_owned(), format!("{compressor}Compressor"))].into();
            let advised = drawbacks(name, &Table { compression, ..Table::default() }, Dialect::Scylla2025_4);
            let compressor = advised.first().and_then(|(_, setting)| setting.split('\'').nth(3));
            assert_eq!(compressor, expected, "{name} {advised:?}");
        };

        check("decisions", "LZ4", Some("ZstdCompressor"));
        check("decisions", "Zstd", None);
        check("decisions", "ZstdWithDicts", Some("ZstdCompressor"));
        check("facts", "LZ4", Some("ZstdCompressor"));
        check("customers", "LZ4", None);
        check("customers", "LZ4WithDicts", Some("LZ4Compressor"));
        check("due", "LZ4WithDicts", Some("LZ4Compressor"));
        check("ownership", "LZ4WithDicts", Some("LZ4Compressor"));
        check("ownership$paxos", "LZ4WithDicts", None);
    }
}
