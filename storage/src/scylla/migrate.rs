//! Forward-only schema migrations, applied in order and recorded on completion.
//!
//! All statements are idempotent, so an interrupted migration is simply rerun. Versions 9 and 11 move data (`migrate_records`,
//! `fact_log`).
//!
//! Versions after 13 run beside the previous release's nodes, which also start on the newer schema. They add tables and columns, and drop
//! only what that release no longer uses.

use super::client::CqlClient;
use super::migrate_records::{self, Phase};
use super::replication::{self, Layout};
use super::statements::Statements;
use super::table_settings::{self, Dialect};
use super::{fact_log, outcome};
use crate::key_value::{VERSION_KEY, release_needed};
use crate::{ScyllaOptions, StoreError, Tablets};
use scylla::statement::Consistency;
use std::time::Duration;
use tokio::time::sleep;

/// The migration files in version order, starting at version 1.
const FILES: [(&str, &str); 13] = [
    ("0001_customers", include_str!("schema/0001_customers.cql")),
    ("0002_ownership", include_str!("schema/0002_ownership.cql")),
    ("0003_evidence", include_str!("schema/0003_evidence.cql")),
    ("0004_due", include_str!("schema/0004_due.cql")),
    ("0005_totals", include_str!("schema/0005_totals.cql")),
    ("0006_datacenter", include_str!("schema/0006_datacenter.cql")),
    ("0007_signs", include_str!("schema/0007_signs.cql")),
    ("0008_facts", include_str!("schema/0008_facts.cql")),
    ("0009_records", include_str!("schema/0009_records.cql")),
    ("0010_rows", include_str!("schema/0010_rows.cql")),
    ("0011_fact_heads", include_str!("schema/0011_fact_heads.cql")),
    ("0012_decisions", include_str!("schema/0012_decisions.cql")),
    ("0013_cluster_version", include_str!("schema/0013_cluster_version.cql")),
];
/// An extra migration, applied if [`ScyllaOptions::has_test_schema`] is set.
#[cfg(feature = "test-util")]
const TEST_FILE: (&str, &str) = ("test_release", "ALTER TABLE customers ADD test_release int");

/// The version of the first release.
const FIRST_RELEASED: u32 = 7;
/// The version that moves data into `records`.
const RECORDS: u32 = 9;
/// The version that adds heads to the fact logs.
const FACT_HEADS: u32 = 11;
/// The last version whose migration requires stopping all nodes.
const LAST_OFFLINE: u32 = 13;

const CREATE_VERSIONS_TABLE: &str = "CREATE TABLE IF NOT EXISTS schema_versions (one text, version int, name text, \
    PRIMARY KEY ((one), version))";

/// An epoch that is never claimed, so renewing it is a no-op.
const NO_EPOCH: i64 = -1;

/// Each table with lightweight transactions, and a partition of it that is never used, so that reading it contends with no node.
const TRANSACTION_TABLES: [(&str, &str); 9] = [
    ("activations", "one = 'none'"),
    ("datacenter", "one = 'none'"),
    ("dictionary", "one = 'none'"),
    ("evidence_tables", "id = 'none'"),
    ("fact_claims", "log = -1"),
    ("ownership", "one = 'none'"),
    ("playbooks", "one = 'none'"),
    ("records", "part = 'none'"),
    ("totals", "name = 'none'"),
];
/// Attempts at a table's first serial read. Creating its Paxos table takes a few seconds on busy servers.
const SERIAL_READ_ATTEMPTS_MAX: usize = 15;
const SERIAL_READ_PAUSE: Duration = Duration::from_secs(1);

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MigrationReport {
    /// The previous schema version, or 0 for a new keyspace.
    pub from: u32,
    /// The resulting schema version.
    pub to: u32,
    /// The files that were applied.
    pub applied: Vec<&'static str>,
    /// Whether the [`VERSION_KEY`] record was replaced.
    pub has_raised_version: bool,
}

/// Judges the [`VERSION_KEY`] record of a keyspace that has been used. Returns its replacement, if it is outdated.
pub type VersionCheck = fn(Option<&str>) -> Result<Option<String>, StoreError>;

/// Migrates the keyspace to this release's schema, creating it with replication factor `replicas` if needed. An existing keyspace keeps its
/// replication and its tables' settings. Does nothing if the schema is current or newer.
///
/// Errors: [`Unavailable`](StoreError::Unavailable) if no server responds, the role lacks permission, there are too few servers for the
/// replication factor, the keyspace has another application's tables, or a running node must be stopped first.
pub async fn migrate(options: &ScyllaOptions, replicas: u32) -> Result<MigrationReport, StoreError> {
    Box::pin(migrate_checked(options, replicas, |_| Ok(None))).await
}

/// As [`migrate`], unless `check` refuses the keyspace's [`VERSION_KEY`] record. Replacing that record needs all nodes stopped. It
/// comes last, so an interrupted run is repeated.
pub async fn migrate_checked(
    options: &ScyllaOptions,
    replicas: u32,
    check: VersionCheck,
) -> Result<MigrationReport, StoreError> {
    let client = CqlClient::connect(options).await?;
    let dialect = Dialect::detect(&client).await?;
    if keyspace_exists(&client).await? {
        replication::check_existing(
            &client.keyspace,
            &client.replication_factors(),
            &client.server_counts(),
        )?;
    } else {
        replication::check_new(&client.server_counts(), replicas as usize)?;
        run(&client, &create_keyspace(options, replicas, dialect)?).await?;
    }
    let layout = layout(&client).await?;
    let with_settings = |statement: &str| table_settings::add_to(statement, dialect, layout);

    let from = version(&client).await?.unwrap_or(0);
    // A current schema needs no schema statement, which ScyllaDB refuses while it lacks a majority of its servers.
    if from == 0 {
        apply(&client, &with_settings(CREATE_VERSIONS_TABLE)).await?;
    }

    let record = if from >= LAST_OFFLINE { version_record(&client).await? } else { None };
    // An unused keyspace gets its version from its first node, or from the data that is loaded into it.
    let is_used = record.is_some() || from >= FIRST_RELEASED && has_been_used(&client).await?;
    let new_record = if is_used { check(record.as_deref())? } else { None };

    let to = files(options).len() as u32;
    if from > to {
        Box::pin(check_and_prepare(&client, options)).await?;
        return Ok(MigrationReport { from, to: from, applied: Vec::new(), has_raised_version: false });
    }

    let moves_records = (FIRST_RELEASED..RECORDS).contains(&from);
    if new_record.is_some() || (FIRST_RELEASED..LAST_OFFLINE).contains(&from) {
        Box::pin(migrate_records::require_stopped(&client)).await?;
    }

    let mut applied = Vec::new();
    for (number, (name, text)) in (1..).zip(files(options)).filter(|(number, _)| *number > from) {
        for statement in statements(text) {
            apply(&client, &with_settings(&statement)).await?;
        }
        if number == RECORDS && moves_records {
            Box::pin(migrate_records::move_notes(&client, Phase::Copy)).await?;
            Box::pin(migrate_records::copy_holds(&client)).await?;
        }
        if number == FACT_HEADS {
            // Preparing needs every table. Those of later versions can be created early, as every statement can be repeated.
            for statement in FILES[number as usize..].iter().flat_map(|(_, text)| statements(text)) {
                apply(&client, &with_settings(&statement)).await?;
            }
            let prepared = Box::pin(Statements::prepare(&client)).await;
            let prepared = prepared.map_err(|error| explain_schema_mismatch(&client, &error))?;
            Box::pin(fact_log::migrate_logs(&client, &prepared)).await?;
        }
        run(&client, &insert_version(number, name)).await?;
        applied.push(name);
    }

    // Existing tables with matching names were left untouched and may have any schema. Preparing the statements verifies them.
    let prepared = Box::pin(Statements::prepare(&client)).await;
    let prepared = prepared.map_err(|error| explain_schema_mismatch(&client, &error))?;

    Box::pin(create_paxos_tables(&client)).await?;
    // Test lightweight transactions now, rather than failing at the first node's claim.
    client.compare_and_set(&prepared.renew, (0_i64, NO_EPOCH)).await?;
    Box::pin(migrate_records::move_notes(&client, Phase::Remove)).await?;

    if let Some(new_record) = &new_record {
        let values = (0_i32, new_record, None::<i64>, VERSION_KEY, VERSION_KEY, &record);
        if !client.compare_and_set(&prepared.put_record, values).await? {
            return Err(StoreError::Unavailable(format!(
                "the cluster version of keyspace {} changed during the migration: migrate again",
                client.keyspace
            )));
        }
    }
    Ok(MigrationReport { from, to, applied, has_raised_version: new_record.is_some() })
}

/// With tablets, ScyllaDB creates a table's Paxos table during its first transaction, which often times out. A serial read has the same
/// effect, and is safe to repeat. Every error is retried, because a failed schema change is reported as a generic one.
async fn create_paxos_tables(client: &CqlClient) -> Result<(), StoreError> {
    for (table, partition) in TRANSACTION_TABLES {
        let mut query = client.prepare(&format!("SELECT * FROM ks.{table} WHERE {partition}")).await?;
        query.set_consistency(Consistency::LocalSerial);

        let mut attempts = 1;
        while let Err(error) = client.read(&query, ()).await {
            if attempts == SERIAL_READ_ATTEMPTS_MAX {
                return Err(error);
            }
            attempts += 1;
            sleep(SERIAL_READ_PAUSE).await;
        }
    }
    Ok(())
}

#[cfg_attr(not(feature = "test-util"), expect(unused_variables, reason = "only tests add a migration"))]
fn files(options: &ScyllaOptions) -> Vec<(&'static str, &'static str)> {
    #[cfg(feature = "test-util")]
    if options.has_test_schema {
        return [&FILES[..], &[TEST_FILE]].concat();
    }
    FILES.to_vec()
}

/// Refuses an older schema, and a newer one that lacks something that this program uses.
pub(super) async fn check_and_prepare(
    client: &CqlClient,
    options: &ScyllaOptions,
) -> Result<Box<Statements>, StoreError> {
    let stored_version = version(client).await?;
    let keyspace = &client.keyspace;
    let Some(stored_version) = stored_version else {
        return Err(StoreError::Unavailable(format!(
            "keyspace {keyspace} has no Rapport tables: run `rapport store migrate --keyspace {keyspace} \
             --scylla {}` first",
            client.hosts
        )));
    };
    let supported_version = files(options).len() as u32;
    if stored_version < supported_version {
        return Err(StoreError::Unavailable(format!(
            "keyspace {keyspace} has schema version {stored_version}, this program needs {supported_version}: run `rapport store \
             migrate --keyspace {keyspace} --scylla {}`",
            client.hosts
        )));
    }
    match Box::pin(Statements::prepare(client)).await {
        Err(error) if stored_version > supported_version && is_schema_mismatch(&error.to_string()) => {
            let needed = release_needed(version_record(client).await?.as_deref());
            Err(StoreError::Corrupt(format!(
                "keyspace {keyspace} has schema version {stored_version}, this program knows {supported_version}: use {needed}"
            )))
        }
        prepared => prepared.map_err(|error| explain_schema_mismatch(client, &error)),
    }
}

/// Explains an error caused by tables that do not match the recorded schema version. Other errors pass through.
fn explain_schema_mismatch(client: &CqlClient, error: &StoreError) -> StoreError {
    let StoreError::Unavailable(detail) = error else { return error.clone() };
    if !is_schema_mismatch(detail) {
        return error.clone();
    }
    StoreError::Unavailable(format!(
        "keyspace {} says schema version {}, but not all of its tables are ours: {detail}. If it was ours, restore what is missing \
         from a backup; else use another keyspace",
        client.keyspace,
        FILES.len()
    ))
}

/// Matches Cassandra's and ScyllaDB's messages for a missing table or column.
fn is_schema_mismatch(text: &str) -> bool {
    let patterns = [
        "Undefined column",
        "Unknown identifier",
        "Unrecognized name",
        "unconfigured table",
        "does not exist",
    ];
    patterns.iter().any(|pattern| text.contains(pattern))
}

/// Reads the [`VERSION_KEY`] record without the statements of any particular schema.
async fn version_record(client: &CqlClient) -> Result<Option<String>, StoreError> {
    let query = client.prepare_read("SELECT value FROM ks.records WHERE part = ? AND key = ?").await;
    let query = query.map_err(|error| explain_schema_mismatch(client, &error))?;
    let response = client.read(&query, (VERSION_KEY, VERSION_KEY)).await?;
    let row = response.maybe_first_row::<(Option<String>,)>()?;
    Ok(row.and_then(|(value,)| value))
}

/// Whether the keyspace was ever claimed, or has a playbook.
async fn has_been_used(client: &CqlClient) -> Result<bool, StoreError> {
    for text in ["SELECT epoch FROM ks.ownership", "SELECT number FROM ks.activations LIMIT 1"] {
        let query = client.prepare_read(text).await;
        let query = query.map_err(|error| explain_schema_mismatch(client, &error))?;
        if client.read(&query, ()).await?.rows_num() > 0 {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Runs a statement of a file. ScyllaDB has no `IF NOT EXISTS` for columns, so they are looked up first.
async fn apply(client: &CqlClient, statement: &str) -> Result<(), StoreError> {
    if let ["ALTER", "TABLE", table, verb @ ("ADD" | "DROP"), column, ..] =
        Vec::from_iter(statement.split_whitespace())[..]
    {
        let query = format!(
            "SELECT column_name FROM system_schema.columns WHERE keyspace_name = '{}' AND table_name = '{table}'",
            client.keyspace
        );
        let exists = client.select::<(String,)>(&query, None).await?.iter().any(|(name,)| name == column);
        if exists == (verb == "ADD") {
            return Ok(());
        }
    }
    run(client, &with_keyspace(statement)).await
}

/// Returns the highest recorded version, or `None` if the keyspace was never migrated.
async fn version(client: &CqlClient) -> Result<Option<u32>, StoreError> {
    let response =
        match client.execute_unprepared("SELECT version FROM ks.schema_versions WHERE one = 'all'").await {
            Ok(response) => response,
            Err(error) if is_missing(&error.to_string()) => return Ok(None),
            Err(error) => return Err(outcome::read_error(&error)),
        };
    let rows = response.into_rows_result().map_err(|error| outcome::decode_error(&error))?;
    let rows = rows.rows::<(i32,)>().map_err(|error| outcome::decode_error(&error))?;
    let versions = rows.collect::<Result<Vec<_>, _>>().map_err(|error| outcome::decode_error(&error))?;
    Ok(versions.into_iter().map(|(version,)| version.unsigned_abs()).max())
}

/// Matches Cassandra's and ScyllaDB's messages for a missing keyspace or table.
fn is_missing(text: &str) -> bool {
    ["unconfigured table", "does not exist", "Can't find a keyspace"]
        .iter()
        .any(|pattern| text.contains(pattern))
}

/// Builds the `CREATE KEYSPACE` statement. ScyllaDB before 2025.4 does not support lightweight transactions with tablets, and reports that
/// only when one runs. Cassandra rejects the `tablets` option.
fn create_keyspace(options: &ScyllaOptions, replicas: u32, dialect: Dialect) -> Result<String, StoreError> {
    let keyspace = &options.keyspace;
    let tablets = match options.tablets {
        Tablets::IfSupported | Tablets::Disabled if dialect < Dialect::Scylla6 => "",
        Tablets::Enabled | Tablets::OnePerTable if dialect < Dialect::Scylla2025_4 => {
            return Err(StoreError::Unavailable(
                "these servers have no tablets with lightweight transactions, which need ScyllaDB 2025.4: leave out --tablets".into(),
            ));
        }
        Tablets::IfSupported if dialect < Dialect::Scylla2025_4 => " AND tablets = {'enabled': false}",
        Tablets::Disabled => " AND tablets = {'enabled': false}",
        Tablets::IfSupported | Tablets::Enabled => " AND tablets = {'enabled': true}",
        Tablets::OnePerTable => " AND tablets = {'enabled': true, 'initial': 1}",
    };
    Ok(format!(
        "CREATE KEYSPACE IF NOT EXISTS {keyspace} WITH replication = {{'class': 'NetworkTopologyStrategy', \
         'replication_factor': {replicas}}}{tablets}"
    ))
}

/// The keyspace's layout; `Vnodes` if it does not exist.
pub(super) async fn layout(client: &CqlClient) -> Result<Layout, StoreError> {
    let query = "SELECT keyspace_name, initial_tablets FROM system_schema.scylla_keyspaces";
    let uses_tablets =
        |(name, tablets): &(String, Option<i32>)| *name == client.keyspace && tablets.is_some();
    let has_tablets = server_supports_tablets(client).await?
        && client.select::<(String, Option<i32>)>(query, None).await?.iter().any(uses_tablets);
    Ok(if has_tablets { Layout::Tablets } else { Layout::Vnodes })
}

/// Detects tablet support by ScyllaDB's `initial_tablets` column.
pub(super) async fn server_supports_tablets(client: &CqlClient) -> Result<bool, StoreError> {
    match client
        .execute_unprepared("SELECT initial_tablets FROM system_schema.scylla_keyspaces LIMIT 1")
        .await
    {
        Ok(_) => Ok(true),
        Err(error) if is_schema_mismatch(&error.to_string()) => Ok(false),
        Err(error) => Err(outcome::read_error(&error)),
    }
}

pub(super) async fn keyspace_exists(client: &CqlClient) -> Result<bool, StoreError> {
    let text = format!(
        "SELECT keyspace_name FROM system_schema.keyspaces WHERE keyspace_name = '{}'",
        client.keyspace
    );
    let response = client.execute_unprepared(&text).await.map_err(|error| outcome::read_error(&error))?;
    let rows = response.into_rows_result().map_err(|error| outcome::decode_error(&error))?;
    Ok(rows.rows_num() > 0)
}

async fn run(client: &CqlClient, statement: &str) -> Result<(), StoreError> {
    client.execute_unprepared(statement).await.map(drop).map_err(|error| outcome::write_error(&error))
}

fn insert_version(version: u32, name: &str) -> String {
    format!("INSERT INTO ks.schema_versions (one, version, name) VALUES ('all', {version}, '{name}')")
}

/// The statements of a file, without its comments.
fn statements(text: &str) -> Vec<String> {
    let code = text.lines().filter(|line| !line.trim_start().starts_with("--"));
    let code = code.collect::<Vec<_>>().join("\n");
    code.split(';').map(str::trim).filter(|statement| !statement.is_empty()).map(str::to_owned).collect()
}

fn with_keyspace(statement: &str) -> String {
    statement
        .replace("CREATE TABLE IF NOT EXISTS ", "CREATE TABLE IF NOT EXISTS ks.")
        .replace("DROP TABLE IF EXISTS ", "DROP TABLE IF EXISTS ks.")
        .replace("ALTER TABLE ", "ALTER TABLE ks.")
}

/// The statements of all files, in order.
pub(super) fn schema_statements() -> impl Iterator<Item = String> {
    FILES.into_iter().flat_map(|(_, text)| statements(text))
}

/// The tables that the files create. A keyspace has others too, such as ScyllaDB's Paxos tables.
pub(super) fn tables() -> Vec<String> {
    schema_statements().filter_map(|statement| created_table(&statement)).collect()
}

fn created_table(statement: &str) -> Option<String> {
    Some(statement.strip_prefix("CREATE TABLE IF NOT EXISTS ")?.split_whitespace().next()?.to_owned())
}

/// The partition key columns of each table.
#[cfg(test)]
pub(super) fn partition_keys() -> std::collections::BTreeMap<String, Vec<String>> {
    let keys = schema_statements().filter_map(|statement| {
        let table = created_table(&statement)?;
        let columns = statement.split("PRIMARY KEY ((").nth(1)?.split(')').next()?;
        Some((table, columns.split(',').map(|column| column.trim().to_owned()).collect()))
    });
    keys.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_statement_of_the_schema_can_be_repeated() {
        for (name, text) in FILES.into_iter().chain([TEST_FILE]) {
            for statement in statements(text) {
                let is_repeatable = matches!(
                    Vec::from_iter(statement.split_whitespace())[..],
                    ["ALTER", "TABLE", _, "WITH" | "ADD" | "DROP", ..]
                        | ["CREATE" | "DROP", "TABLE", "IF", ..]
                );
                assert!(is_repeatable, "{name}: {statement}");
                assert!(with_keyspace(&statement).contains(" ks."), "{name}: {statement}");
            }
        }
    }

    #[test]
    fn a_new_keyspace_has_tablets_where_they_have_transactions() {
        let create = |tablets, dialect| {
            create_keyspace(&ScyllaOptions { tablets, ..ScyllaOptions::default() }, 3, dialect)
        };
        let check = |tablets, dialect, option: &str| {
            let start = "CREATE KEYSPACE IF NOT EXISTS rapport WITH replication = \
                {'class': 'NetworkTopologyStrategy', 'replication_factor': 3}";
            assert_eq!(
                create(tablets, dialect).unwrap(),
                format!("{start}{option}"),
                "{tablets:?} {dialect:?}"
            );
        };

        check(Tablets::IfSupported, Dialect::Cassandra, "");
        check(Tablets::IfSupported, Dialect::Scylla5, "");
        check(Tablets::IfSupported, Dialect::Scylla6, " AND tablets = {'enabled': false}");
        check(Tablets::IfSupported, Dialect::Scylla2025_2, " AND tablets = {'enabled': false}");
        check(Tablets::IfSupported, Dialect::Scylla2025_4, " AND tablets = {'enabled': true}");
        check(Tablets::Enabled, Dialect::Scylla2025_4, " AND tablets = {'enabled': true}");
        check(Tablets::OnePerTable, Dialect::Scylla2025_4, " AND tablets = {'enabled': true, 'initial': 1}");
        check(Tablets::Disabled, Dialect::Scylla2025_4, " AND tablets = {'enabled': false}");
        check(Tablets::Disabled, Dialect::Cassandra, "");
        for dialect in [Dialect::Cassandra, Dialect::Scylla2025_2] {
            assert!(
                create(Tablets::Enabled, dialect).unwrap_err().to_string().contains("leave out --tablets")
            );
        }
    }

    #[test]
    fn every_table_with_transactions_gets_a_serial_read_of_one_partition() {
        let code = include_str!("statements.rs").split("#[cfg(test)]").next().unwrap();
        let transactions = code.split('"').filter(|text| text.contains(" IF "));
        let tables = transactions.filter_map(|text| text.split_once("ks.")?.1.split_whitespace().next());
        let tables = std::collections::BTreeSet::from_iter(tables);
        assert_eq!(Vec::from_iter(tables), TRANSACTION_TABLES.map(|(table, _)| table));

        for (table, partition) in TRANSACTION_TABLES {
            assert_eq!(partition_keys()[table], [partition.split_once(" = ").unwrap().0], "{table}");
        }
    }
}
