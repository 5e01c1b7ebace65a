//! Forward-only schema migrations, applied in order and recorded on completion.
//!
//! All statements are idempotent, so an interrupted migration is simply rerun. Versions 9 and 11 move data (`migrate_records`,
//! `fact_log`).
//!
//! Versions after 13 run beside the previous release's nodes, which also start on the newer schema. They add tables and columns, and drop
//! only what that release no longer uses.

use super::client::Link;
use super::migrate_records::{self, Phase};
use super::statements::Statements;
use super::{fact_log, outcome, replication, table_settings};
use crate::key_value::{VERSION_KEY, release_needed};
use crate::{ScyllaOptions, StoreError};

/// The files, in the order of their versions: the first one makes version 1.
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
/// Follows them if [`ScyllaOptions::has_test_schema`] is set.
const TEST_FILE: (&str, &str) = ("test_release", "ALTER TABLE customers ADD test_release int");

/// The version of the first release.
const FIRST_RELEASED: u32 = 7;
/// The version that moves data into `records`.
const RECORDS: u32 = 9;
/// The version that gives heads to the fact logs.
const FACT_HEADS: u32 = 11;
/// The last version that needs a full stop.
const LAST_OFFLINE: u32 = 13;

const VERSIONS: &str = "CREATE TABLE IF NOT EXISTS ks.schema_versions (one text, version int, name text, \
    PRIMARY KEY ((one), version))";

/// Under which nobody ever claims, so that a renewal of it changes nothing.
const NO_EPOCH: i64 = -1;

/// What a migration did.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Migrated {
    /// The version found, 0 when there was none.
    pub from: u32,
    /// The version now.
    pub to: u32,
    /// The files that were applied, or `table_settings` if only those were corrected.
    pub applied: Vec<&'static str>,
}

/// Brings the keyspace to this program's schema, making it with `replicas` copies of everything when it is not there. An
/// existing keyspace keeps its replication. Running it again, or on a newer schema, changes nothing.
///
/// Errors: [`Unavailable`](StoreError::Unavailable) when no server answers or the role may not, there are too few servers for the
/// copies, the keyspace holds tables of somebody else, or a node runs that must be stopped first.
pub async fn migrate(options: &ScyllaOptions, replicas: u32) -> Result<Migrated, StoreError> {
    Box::pin(migrate_checked(options, replicas, |_| Ok(()))).await
}

/// As [`migrate`], unless `check` refuses the keyspace's [`VERSION_KEY`] record.
pub async fn migrate_checked(
    options: &ScyllaOptions,
    replicas: u32,
    check: fn(&str) -> Result<(), StoreError>,
) -> Result<Migrated, StoreError> {
    let link = Link::connect(options).await?;
    if keyspace_exists(&link).await? {
        replication::check_existing(&link.keyspace, &link.copies(), &link.servers())?;
    } else {
        replication::check_new(&link.servers(), replicas as usize)?;
        let text = create_keyspace(options, replicas, knows_tablets(&link).await?)?;
        run(&link, &text).await?;
    }
    run(&link, VERSIONS).await?;
    let from = version(&link).await?.unwrap_or(0);
    if from >= LAST_OFFLINE
        && let Some(record) = version_record(&link).await?
    {
        check(&record)?;
    }
    let to = files(options).len() as u32;
    if from > to {
        Box::pin(check_and_prepare(&link, options)).await?;
        return Ok(Migrated { from, to: from, applied: Vec::new() });
    }
    let moves_records = (FIRST_RELEASED..RECORDS).contains(&from);
    if (FIRST_RELEASED..LAST_OFFLINE).contains(&from) {
        Box::pin(migrate_records::require_stopped(&link)).await?;
    }
    let mut applied = Vec::new();
    for (number, (name, text)) in (1..).zip(files(options)).filter(|(number, _)| *number > from) {
        for statement in statements(text) {
            apply(&link, &statement).await?;
        }
        if number == RECORDS && moves_records {
            Box::pin(migrate_records::move_notes(&link, Phase::Copy)).await?;
            Box::pin(migrate_records::copy_holds(&link)).await?;
        }
        if number == FACT_HEADS {
            // Preparing needs every table. Those of later versions can be created early, as every statement can be repeated.
            for statement in FILES[number as usize..].iter().flat_map(|(_, text)| statements(text)) {
                apply(&link, &statement).await?;
            }
            let prepared = Box::pin(Statements::prepare(&link)).await;
            let prepared = prepared.map_err(|error| other_tables(&link, &error))?;
            Box::pin(fact_log::migrate_logs(&link, &prepared)).await?;
        }
        run(&link, &insert_version(number, name)).await?;
        applied.push(name);
    }
    // A table that was there before, under a name of ours, was left as it is: it may be anything.
    let prepared = Box::pin(Statements::prepare(&link)).await;
    let prepared = prepared.map_err(|error| other_tables(&link, &error))?;
    if table_settings::apply(&link).await? && applied.is_empty() {
        applied.push("table_settings");
    }
    // A keyspace that refuses these would be found out by the first node, at its claim.
    link.compare_and_set(&prepared.renew, (0_i64, NO_EPOCH)).await?;
    Box::pin(migrate_records::move_notes(&link, Phase::Remove)).await?;
    Ok(Migrated { from, to, applied })
}

fn files(options: &ScyllaOptions) -> Vec<(&'static str, &'static str)> {
    FILES.into_iter().chain(options.has_test_schema.then_some(TEST_FILE)).collect()
}

/// Refuses an older schema, and a newer one that lacks something that this program uses.
pub(super) async fn check_and_prepare(
    link: &Link,
    options: &ScyllaOptions,
) -> Result<Box<Statements>, StoreError> {
    let found = version(link).await?;
    let keyspace = &link.keyspace;
    let Some(found) = found else {
        return Err(StoreError::Unavailable(format!(
            "keyspace {keyspace} has no Rapport tables: run `rapport store migrate --keyspace {keyspace} \
             --scylla {}` first",
            link.hosts
        )));
    };
    let known = files(options).len() as u32;
    if found < known {
        return Err(StoreError::Unavailable(format!(
            "keyspace {keyspace} has schema version {found}, this program needs {known}: run `rapport store \
             migrate --keyspace {keyspace} --scylla {}`",
            link.hosts
        )));
    }
    match Box::pin(Statements::prepare(link)).await {
        Err(error) if found > known && is_other_shape(&error.to_string()) => {
            let needed = release_needed(version_record(link).await?.as_deref());
            Err(StoreError::Corrupt(format!(
                "keyspace {keyspace} has schema version {found}, this program knows {known}: use {needed}"
            )))
        }
        prepared => prepared.map_err(|error| other_tables(link, &error)),
    }
}

/// The version is ours and the tables are not.
fn other_tables(link: &Link, error: &StoreError) -> StoreError {
    let StoreError::Unavailable(detail) = error else { return error.clone() };
    if !is_other_shape(detail) {
        return error.clone();
    }
    StoreError::Unavailable(format!(
        "keyspace {} says schema version {}, but not all of its tables are ours: {detail}. If it was ours, restore what is missing \
         from a backup; else use another keyspace",
        link.keyspace,
        FILES.len()
    ))
}

/// Cassandra's and ScyllaDB's words for a table or column that is not there.
fn is_other_shape(text: &str) -> bool {
    let words = [
        "Undefined column",
        "Unknown identifier",
        "Unrecognized name",
        "unconfigured table",
        "does not exist",
    ];
    words.iter().any(|words| text.contains(words))
}

/// Reads the [`VERSION_KEY`] record without the statements of any particular schema.
async fn version_record(link: &Link) -> Result<Option<String>, StoreError> {
    let query = link.prepare_read("SELECT value FROM ks.records WHERE part = ? AND key = ?").await;
    let query = query.map_err(|error| other_tables(link, &error))?;
    let answer = link.read(&query, (VERSION_KEY, VERSION_KEY)).await?;
    let row = answer.maybe_first_row::<(Option<String>,)>().map_err(|error| outcome::of_shape(&error))?;
    Ok(row.and_then(|(value,)| value))
}

/// Runs a statement of a file. ScyllaDB has no `IF NOT EXISTS` for columns, so they are looked up first.
async fn apply(link: &Link, statement: &str) -> Result<(), StoreError> {
    if let ["ALTER", "TABLE", table, verb @ ("ADD" | "DROP"), column, ..] =
        Vec::from_iter(statement.split_whitespace())[..]
    {
        let query = format!(
            "SELECT column_name FROM system_schema.columns WHERE keyspace_name = '{}' AND table_name = '{table}'",
            link.keyspace
        );
        let exists = link.select::<(String,)>(&query, None).await?.iter().any(|(name,)| name == column);
        if exists == (verb == "ADD") {
            return Ok(());
        }
    }
    run(link, &with_keyspace(statement)).await
}

/// The highest version noted; `None` when nothing was ever migrated here.
async fn version(link: &Link) -> Result<Option<u32>, StoreError> {
    let answer = match link.plain("SELECT version FROM ks.schema_versions WHERE one = 'all'").await {
        Ok(answer) => answer,
        Err(error) if is_missing(&error.to_string()) => return Ok(None),
        Err(error) => return Err(outcome::of_read(&error)),
    };
    let rows = answer.into_rows_result().map_err(|error| outcome::of_shape(&error))?;
    let rows = rows.rows::<(i32,)>().map_err(|error| outcome::of_shape(&error))?;
    let versions = rows.collect::<Result<Vec<_>, _>>().map_err(|error| outcome::of_shape(&error))?;
    Ok(versions.into_iter().map(|(version,)| version.unsigned_abs()).max())
}

/// Cassandra and ScyllaDB each have their own words for it.
fn is_missing(text: &str) -> bool {
    ["unconfigured table", "does not exist", "Can't find a keyspace"].iter().any(|words| text.contains(words))
}

/// The statement that makes the keyspace. ScyllaDB before 2025.4 takes no lightweight transactions where tables are spread by tablets, and
/// says so only when one is executed; Cassandra refuses the word.
fn create_keyspace(
    options: &ScyllaOptions,
    replicas: u32,
    knows_tablets: bool,
) -> Result<String, StoreError> {
    let ScyllaOptions { keyspace, creates_tablets, .. } = options;
    if *creates_tablets && !knows_tablets {
        return Err(StoreError::Unavailable("these servers have no tablets: leave out --tablets".into()));
    }
    let tablets = if knows_tablets {
        format!(" AND tablets = {{'enabled': {creates_tablets}}}")
    } else {
        String::new()
    };
    Ok(format!(
        "CREATE KEYSPACE IF NOT EXISTS {keyspace} WITH replication = {{'class': 'NetworkTopologyStrategy', \
         'replication_factor': {replicas}}}{tablets}"
    ))
}

/// Whether the keyspace exists and uses tablets.
pub(super) async fn has_tablets(link: &Link) -> Result<bool, StoreError> {
    let query = "SELECT keyspace_name, initial_tablets FROM system_schema.scylla_keyspaces";
    let is_ours = |(name, tablets): &(String, Option<i32>)| *name == link.keyspace && tablets.is_some();
    Ok(knows_tablets(link).await?
        && link.select::<(String, Option<i32>)>(query, None).await?.iter().any(is_ours))
}

/// Whether the server has the column in which ScyllaDB notes the tablets of keyspaces.
async fn knows_tablets(link: &Link) -> Result<bool, StoreError> {
    match link.plain("SELECT initial_tablets FROM system_schema.scylla_keyspaces LIMIT 1").await {
        Ok(_) => Ok(true),
        Err(error) if is_other_shape(&error.to_string()) => Ok(false),
        Err(error) => Err(outcome::of_read(&error)),
    }
}

async fn keyspace_exists(link: &Link) -> Result<bool, StoreError> {
    let text = format!(
        "SELECT keyspace_name FROM system_schema.keyspaces WHERE keyspace_name = '{}'",
        link.keyspace
    );
    let answer = link.plain(&text).await.map_err(|error| outcome::of_read(&error))?;
    let rows = answer.into_rows_result().map_err(|error| outcome::of_shape(&error))?;
    Ok(rows.rows_num() > 0)
}

async fn run(link: &Link, statement: &str) -> Result<(), StoreError> {
    link.plain(statement).await.map(drop).map_err(|error| outcome::of_write(&error))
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

/// The columns that name a partition, by table.
#[cfg(test)]
pub(super) fn partition_keys() -> std::collections::BTreeMap<String, Vec<String>> {
    let all = FILES.iter().flat_map(|(_, text)| statements(text));
    let keys = all.filter_map(|statement| {
        let table =
            statement.strip_prefix("CREATE TABLE IF NOT EXISTS ")?.split_whitespace().next()?.to_owned();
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
    fn a_keyspace_has_tablets_only_on_request() {
        let check = |creates_tablets, knows_tablets| {
            create_keyspace(&ScyllaOptions { creates_tablets, ..ScyllaOptions::default() }, 3, knows_tablets)
        };
        assert!(
            check(false, true)
                .unwrap()
                .ends_with("'replication_factor': 3} AND tablets = {'enabled': false}")
        );
        assert!(
            check(true, true).unwrap().ends_with("'replication_factor': 3} AND tablets = {'enabled': true}")
        );
        assert!(check(false, false).unwrap().ends_with("'replication_factor': 3}"));
        assert!(check(true, false).unwrap_err().to_string().contains("leave out --tablets"));
    }
}
