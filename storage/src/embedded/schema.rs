//! The file's tables and version, and the connection settings.
//!
//! A customer's row is keyed by its hash, so one B-tree descent finds the snapshot. The key's low three bits resolve collisions.
//! Contacts are keyed by customer and time, so a page of history is contiguous. Decisions and facts are appended to their trees
//! and found through an index.

use crate::StoreError;
use crate::key_value::{VERSION_KEY, release_needed};
use rusqlite::config::DbConfig;
use rusqlite::{Connection, ErrorCode, OpenFlags};
use std::path::Path;
use std::time::Duration;

/// The schema version of this release. An older file is migrated on open, and a newer one is rejected.
const VERSION: i64 = MIGRATIONS.len() as i64;

/// "Rapp" in ASCII. Identifies Rapport's database files.
const APPLICATION_ID: i64 = 0x5261_7070;

/// 8 KiB: three snapshots of 2.5 KB in a leaf, and a third more updates per second than with 4 KiB.
pub(super) const PAGE_BYTES: u64 = 8192;

/// Readers drop their cache with every commit they see, so more than one query's pages would be wasted.
const READER_CACHE_BYTES: usize = 2 << 20;

/// Only matters for external writers such as an operator's `sqlite3` session. The writer and checkpoint threads coordinate directly.
pub(super) const BUSY_TIMEOUT: Duration = Duration::from_secs(5);

/// How long a checkpoint waits for readers while the writer is paused. Long enough for Rapport's own statements.
const CHECKPOINT_BUSY_TIMEOUT: Duration = Duration::from_millis(20);

/// Entry `n` migrates schema version `n` to `n + 1`. Never change a released migration.
const MIGRATIONS: [&str; 10] = [
    CUSTOMERS_AND_PLAYBOOKS,
    LEARNING_QUOTAS_AND_TIMERS,
    PLANS,
    FACTS,
    CHANGES,
    DECISIONS_IN_INSERT_ORDER,
    RECORDS,
    PLAIN_ROWS,
    FACT_LOGS,
    DECISION_INPUTS,
];

const CUSTOMERS_AND_PLAYBOOKS: &str = "
create table customers(
    key integer primary key, id text not null, fence integer not null, revision integer not null,
    snapshot blob not null) strict;
create table contacts(
    customer integer not null, at_ms integer not null, id text not null, body blob not null,
    primary key(customer, at_ms, id)) strict, without rowid;
create unique index contacts_by_id on contacts(customer, id);
create table decisions(
    customer integer not null, at_ms integer not null, id text not null, body blob not null,
    primary key(customer, at_ms, id)) strict, without rowid;
create table tombstones(hash integer primary key, fence integer not null, revision integer not null) strict;
create table playbooks(id text not null unique, stored_at_ms integer not null, body blob not null) strict;
create table activations(number integer primary key, playbook_id text not null, at_ms integer not null) strict;
create table dictionary(
    one integer primary key check(one = 1), version integer not null, body blob not null) strict;
";

const LEARNING_QUOTAS_AND_TIMERS: &str = "
create table evidence(shard integer primary key, fence integer not null, body blob not null) strict;
create table due(
    shard integer not null, at_ms integer not null, customer text not null, key text not null,
    primary key(shard, at_ms, customer, key)) strict, without rowid;
create table totals(name text primary key, granted integer not null) strict, without rowid;
create table evidence_tables(id text not null unique, body blob not null) strict;
";

const PLANS: &str = "
create table plans(
    customer integer not null, at_ms integer not null, id text not null, body blob not null,
    primary key(customer, at_ms, id)) strict, without rowid;
";

/// Although additive, this raises the version: older releases would erase a customer but leave its facts.
const FACTS: &str = "
create table facts(place integer primary key, customer text, personal blob, body blob not null) strict;
create index facts_by_customer on facts(customer) where customer is not null;
create table facts_expired(one integer primary key check(one = 1), last integer not null) strict;
create table notes(name text primary key, text text not null) strict, without rowid;
";

const CHANGES: &str = "
create table changes(
    number integer primary key, customer integer not null, fence integer not null, revision integer not null,
    body blob not null) strict;
";

/// Moves new decisions to a rowid table. A `without rowid` tree stores part of each row in its inner pages, so with kilobyte rows it is
/// deep and every fourth insert splits a page. The migration reads no rows: existing ones stay in the old table until they expire.
const DECISIONS_IN_INSERT_ORDER: &str = "
alter table decisions rename to older_decisions;
create table decisions(
    customer integer not null, at_ms integer not null, id text not null, body blob not null) strict;
create unique index decisions_by_customer on decisions(customer, at_ms, id);
create view all_decisions as
    select customer, at_ms, id, body from decisions
    union all
    select customer, at_ms, id, body from older_decisions as older where not exists (
        select 1 from decisions where customer = older.customer and at_ms = older.at_ms and id = older.id);
";

/// Inputs are appended and indexed in time order, so their expiry frees whole pages. They never outlive their decision.
const DECISION_INPUTS: &str = "
create table decision_inputs(
    customer integer not null, at_ms integer not null, id text not null, body blob not null) strict;
create unique index decision_inputs_by_time on decision_inputs(at_ms, customer, id);
create trigger delete_decision_inputs after delete on decisions begin
    delete from decision_inputs where at_ms = old.at_ms and customer = old.customer and id = old.id;
end;
";

/// Converts the `notes` table to key-value records. Drops empty values, which marked deletions, and recent events, which only mirrored a
/// running node's memory. The `holds` table, which older releases created outside any migration, becomes a record; its hex encoding is
/// version 1 of that document.
const RECORDS: &str = "
alter table notes rename to records;
alter table records rename column name to key;
alter table records rename column text to value;
alter table records add column expires_at_ms integer;
create index records_by_expiry on records(expires_at_ms) where expires_at_ms is not null;
delete from records where value = '' or key glob 'recent-events/*';
create table if not exists holds(body blob);
insert into records(key, value) select 'holds', hex(body) from holds;
drop table holds;
";

const PLAIN_ROWS: &str = "
create table plain_rows(
    part text not null, key text not null, version integer not null, value blob not null, expires_at_ms integer,
    primary key(part, key)) strict, without rowid;
create index plain_rows_by_expiry on plain_rows(expires_at_ms) where expires_at_ms is not null;
";

/// Imported facts keep their log, because consumers store their positions by log.
const FACT_LOGS: &str = "
alter table facts add column log integer not null default 0;
create index facts_by_log on facts(log, place) where log > 0;
";

/// A write that changes nothing: it sets the current schema version again. A test checks the number against [`VERSION`].
pub(super) const PROBE: &str = "pragma user_version = 10";

/// The number of customers whose hashes may collide, ignoring the low three bits. Even one collision is very unlikely.
const SLOTS: i64 = 8;

/// Returns the inclusive range of row keys for a hash.
pub(super) fn slots(hash: u64) -> (i64, i64) {
    let first = (hash as i64) & !(SLOTS - 1);
    (first, first + SLOTS - 1)
}

/// Opens the connection that creates, migrates and writes.
pub(super) fn connect_writer(file: &Path, cache_bytes: usize) -> Result<Connection, StoreError> {
    let conn = connect(file, cache_bytes).map_err(|error| open_error(file, &error))?;
    ensure_schema(&conn, file)?;
    Ok(conn)
}

/// Opens a connection that only reads.
pub(super) fn connect_reader(file: &Path) -> Result<Connection, StoreError> {
    let conn = connect(file, READER_CACHE_BYTES).map_err(|error| open_error(file, &error))?;
    conn.pragma_update(None, "query_only", true).map_err(|error| open_error(file, &error))?;
    Ok(conn)
}

/// Opens the connection that checkpoints.
pub(super) fn connect_checkpointer(file: &Path) -> Result<Connection, StoreError> {
    let conn = connect(file, READER_CACHE_BYTES).map_err(|error| open_error(file, &error))?;
    conn.busy_timeout(CHECKPOINT_BUSY_TIMEOUT).map_err(|error| open_error(file, &error))?;
    Ok(conn)
}

/// Whether another process still has the file open after [`BUSY_TIMEOUT`].
pub(super) fn is_open_elsewhere(file: &Path) -> Result<bool, StoreError> {
    let read_exclusively = open(file).and_then(|conn| {
        conn.pragma_update_and_check(None, "locking_mode", "exclusive", |_| Ok(()))?;
        table_count(&conn)
    });
    match read_exclusively {
        Ok(_) => Ok(false),
        Err(error) if error.sqlite_error_code() == Some(ErrorCode::DatabaseBusy) => Ok(true),
        Err(error) => Err(open_error(file, &error)),
    }
}

/// Lets SQLite delete the log and its index if `conn` is the last connection to close. The log must have been truncated.
pub(super) fn delete_log_on_close(conn: &Connection) -> Result<(), StoreError> {
    let configured = conn.set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, false);
    configured.map(drop).map_err(|error| to_store_error(&error))
}

fn open(file: &Path) -> rusqlite::Result<Connection> {
    let flags =
        OpenFlags::SQLITE_OPEN_READ_WRITE | OpenFlags::SQLITE_OPEN_CREATE | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    let conn = Connection::open_with_flags(file, flags)?;
    conn.busy_timeout(BUSY_TIMEOUT)?;
    // By default, closing would checkpoint and delete the log, even after a failed flush.
    conn.set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, true)?;
    Ok(conn)
}

fn connect(file: &Path, cache_bytes: usize) -> rusqlite::Result<Connection> {
    let conn = open(file)?;
    conn.pragma_update(None, "page_size", PAGE_BYTES as i64)?;
    conn.pragma_update_and_check(None, "journal_mode", "wal", |_| Ok(()))?;
    conn.pragma_update(None, "synchronous", "full")?;
    conn.pragma_update_and_check(None, "secure_delete", true, |_| Ok(()))?;
    conn.pragma_update_and_check(None, "wal_autocheckpoint", 0, |_| Ok(()))?;
    // Statement journals hold copies of pages: in memory, an erased id cannot stay behind in a temporary file.
    conn.pragma_update(None, "temp_store", "memory")?;
    conn.pragma_update(None, "cache_size", -((cache_bytes / 1024) as i64))?;
    conn.pragma_update(None, "trusted_schema", false)?;
    Ok(conn)
}

/// Creates or migrates the schema. Rejects a file from another application or a newer release.
fn ensure_schema(conn: &Connection, file: &Path) -> Result<(), StoreError> {
    let read = |name: &str| conn.pragma_query_value(None, name, |row| row.get::<_, i64>(0));
    let (version, application) = read("user_version")
        .and_then(|version| Ok((version, read("application_id")?)))
        .map_err(|error| open_error(file, &error))?;
    let is_empty = table_count(conn).map_err(|error| open_error(file, &error))? == 0;
    if is_empty && version == 0 {
        return migrate(conn, 0).map_err(|error| open_error(file, &error));
    }
    if application != APPLICATION_ID {
        return Err(StoreError::Corrupt(format!("{} is a database of another program", file.display())));
    }
    if !(1..=VERSION).contains(&version) {
        let query = "select value from records where key = ?";
        let record: Option<String> = conn.query_row(query, [VERSION_KEY], |row| row.get(0)).ok();
        return Err(StoreError::Corrupt(format!(
            "{} has schema version {version}, this program knows {VERSION}: use {}",
            file.display(),
            release_needed(record.as_deref())
        )));
    }
    migrate(conn, version).map_err(|error| open_error(file, &error))
}

fn table_count(conn: &Connection) -> rusqlite::Result<i64> {
    conn.query_row("select count(*) from sqlite_schema", [], |row| row.get(0))
}

/// Runs in one transaction, so a crash leaves either the old schema or the new one.
fn migrate(conn: &Connection, from: i64) -> rusqlite::Result<()> {
    if from == VERSION {
        return Ok(());
    }
    let steps = MIGRATIONS[from as usize..].concat();
    conn.execute_batch(&format!(
        "begin immediate; {steps} pragma application_id = {APPLICATION_ID}; pragma user_version = {VERSION}; commit;"
    ))
}

/// Converts an error from opening a file, adding the path.
pub(super) fn open_error(file: &Path, error: &rusqlite::Error) -> StoreError {
    match to_store_error(error) {
        StoreError::Corrupt(text) => StoreError::Corrupt(format!("{}: {text}", file.display())),
        other => StoreError::Unavailable(format!("{}: {other}", file.display())),
    }
}

/// Converts an SQLite error that occurred before anything was committed.
pub(super) fn to_store_error(error: &rusqlite::Error) -> StoreError {
    use rusqlite::Error::{FromSqlConversionFailure, IntegralValueOutOfRange, InvalidColumnType};
    match (error, error.sqlite_error_code()) {
        (_, Some(ErrorCode::DatabaseCorrupt | ErrorCode::NotADatabase)) => {
            StoreError::Corrupt(error.to_string())
        }
        (FromSqlConversionFailure(..) | IntegralValueOutOfRange(..) | InvalidColumnType(..), _) => {
            StoreError::Corrupt(error.to_string())
        }
        _ => StoreError::Unavailable(error.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::embedded::readers::{DECISION, page_sql};

    #[track_caller]
    fn check_refused(setup_sql: &str, expected: &str) {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("store.db");
        drop(connect_writer(&file, 1 << 20).unwrap());
        Connection::open(&file).unwrap().execute_batch(setup_sql).unwrap();
        let Err(StoreError::Corrupt(text)) = connect_writer(&file, 1 << 20) else {
            panic!("opened: {expected}")
        };
        assert!(text.contains(expected) && text.contains("store.db"), "{text}");
    }

    #[test]
    fn newer_or_foreign_file_is_rejected_with_its_path() {
        let newer = VERSION + 1;
        let message = format!("schema version {newer}, this program knows {VERSION}");
        check_refused(&format!("pragma user_version = {newer}"), &message);
        check_refused("pragma application_id = 77", "another program");
    }

    #[test]
    fn older_file_is_migrated() {
        let dir = tempfile::tempdir().unwrap();
        let old = dir.path().join("old.db");
        let new = dir.path().join("new.db");
        let first = connect(&old, 1 << 20).unwrap();
        first
            .execute_batch(&format!(
                "{CUSTOMERS_AND_PLAYBOOKS} pragma application_id = {APPLICATION_ID}; pragma user_version = 1;
                 insert into playbooks values('p', 1, x'01');"
            ))
            .unwrap();
        drop(first);
        let tables = |file: &Path| -> Vec<String> {
            let conn = connect_writer(file, 1 << 20).unwrap();
            let mut statement =
                conn.prepare("select sql from sqlite_schema where sql is not null order by 1").unwrap();
            statement.query_map([], |row| row.get(0)).unwrap().map(Result::unwrap).collect()
        };
        assert_eq!(tables(&old), tables(&new));
        assert_eq!(tables(&old), tables(&old), "reopening should not change the schema");
        let conn = Connection::open(&old).unwrap();
        let playbook_count: i64 =
            conn.query_row("select count(*) from playbooks", [], |row| row.get(0)).unwrap();
        assert_eq!(playbook_count, 1);
    }

    #[test]
    fn holds_and_notes_of_both_releases_become_records() {
        let holds = ("holds", "91A0");
        let notes =
            "insert into notes values('feed:dwh', '{}'), ('tables-1', ''), ('recent-events/n1', '{}');";
        for (version, notes, expected) in [(3, "", vec![holds]), (6, notes, vec![("feed:dwh", "{}"), holds])]
        {
            let dir = tempfile::tempdir().unwrap();
            let file = dir.path().join("store.db");
            let legacy_sql = format!(
                "{} {notes} pragma application_id = {APPLICATION_ID}; pragma user_version = {version};
                 create table holds(one integer primary key check(one = 1), version integer not null, body blob not null) strict;
                 insert into holds values(1, 4, x'91a0');",
                MIGRATIONS[..version].concat()
            );
            connect(&file, 1 << 20).unwrap().execute_batch(&legacy_sql).unwrap();
            let conn = connect_writer(&file, 1 << 20).unwrap();
            let mut statement = conn.prepare("select key, value from records order by key").unwrap();
            let found: Vec<(String, String)> = statement
                .query_map([], |row| Ok((row.get(0)?, row.get(1)?)))
                .unwrap()
                .map(Result::unwrap)
                .collect();
            assert_eq!(found.iter().map(|(key, value)| (&**key, &**value)).collect::<Vec<_>>(), expected);
        }
    }

    #[test]
    fn decisions_of_both_tables_are_read_in_order_without_a_scan() {
        let dir = tempfile::tempdir().unwrap();
        let conn = connect_writer(&dir.path().join("store.db"), 1 << 20).unwrap();
        for query in [&page_sql("all_decisions"), DECISION] {
            let mut plan = conn.prepare(&format!("explain query plan {query}")).unwrap();
            let steps = plan.raw_query().mapped(|row| row.get::<_, String>(3));
            let steps = steps.map(Result::unwrap).collect::<Vec<_>>().join("\n");
            assert!(!steps.contains("SCAN") && !steps.contains("TEMP B-TREE"), "{steps}");
        }
    }

    #[test]
    fn a_probe_changes_nothing() {
        assert_eq!(PROBE, format!("pragma user_version = {VERSION}"));
    }

    #[test]
    fn non_database_file_is_rejected_with_its_path() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("store.db");
        std::fs::write(&file, "not a database, surely, and longer than any header".repeat(99)).unwrap();
        let Err(StoreError::Corrupt(text)) = connect_writer(&file, 1 << 20) else { panic!("opened") };
        assert!(text.contains("not a database") && text.contains("store.db"), "{text}");
    }

    #[test]
    fn slots_keep_the_hash_but_for_its_low_bits() {
        for hash in [0, 7, 8, u64::MAX, 1 << 63, 0x1234_5678_9abc_def0] {
            let (first, last) = slots(hash);
            assert_eq!((first as u64) & !7, hash & !7);
            assert_eq!(last - first, 7);
            assert!(first <= hash as i64 && hash as i64 <= last);
        }
    }
}
