//! All CQL statements, prepared once. None on the request path reads more than one partition.

use super::client::CqlClient;
use super::table_settings::Product;
use crate::StoreError;
use futures_util::future::BoxFuture;
use scylla::statement::prepared::PreparedStatement;
use scylla::statement::{Consistency, SerialConsistency};

/// The number of slots in the delta ring.
pub(super) const SLOTS: usize = 15;

/// Declares [`Statements`]. Each entry has a field's name, the function that prepares it, and its CQL.
macro_rules! statements {
    ($($name:ident: $prepare:ident $text:expr;)+) => {
        pub(super) struct Statements {
            /// One for each slot.
            pub put_change: Vec<PreparedStatement>,
            pub customers: RowStatements,
            pub decisions: RowStatements,
            $(pub $name: PreparedStatement,)+
        }

        impl Statements {
            pub async fn prepare(client: &CqlClient) -> Result<Box<Statements>, StoreError> {
                // In a loop: with an `await` per field, the code grows with the square of their number.
                let pending: Vec<BoxFuture<'_, _>> = vec![$(Box::pin($prepare(client, String::from($text))),)+];
                let mut prepared = Vec::new();
                for statement in pending {
                    prepared.push(statement.await?);
                }
                let mut prepared = prepared.into_iter();
                Ok(Box::new(Statements {
                    put_change: Box::pin(put_change(client)).await?,
                    customers: Box::pin(RowStatements::prepare(client, "ks.customers")).await?,
                    decisions: Box::pin(RowStatements::prepare(client, "ks.decisions")).await?,
                    $($name: prepared.next().expect("a statement per field"),)+
                }))
            }
        }
    };
}

statements! {
    load: read format!("SELECT DISTINCT id, state, {} FROM ks.customers WHERE id = ?", slot_columns());
    load_with_dead_spans: read
        format!("SELECT DISTINCT id, dead, state, {} FROM ks.customers WHERE id = ?", slot_columns());
    scan: scan format!(
        "SELECT DISTINCT id, state, {} FROM ks.customers WHERE token(id) >= ? AND token(id) <= ? LIMIT ?",
        slot_columns()
    );
    put_state: write "UPDATE ks.customers USING TIMESTAMP ? SET state = ? WHERE id = ?";
    put_dead_span: write "UPDATE ks.customers USING TIMESTAMP ? AND TTL ? SET dead[?] = ? WHERE id = ?";
    dead_spans: read "SELECT DISTINCT id, dead FROM ks.customers WHERE id = ?";
    put_chunk: write "INSERT INTO ks.bodies (id, piece, body) VALUES (?, ?, ?)";
    put_chunk_with_timestamp: write "INSERT INTO ks.bodies (id, piece, body) VALUES (?, ?, ?) USING TIMESTAMP ?";
    chunk: read "SELECT body FROM ks.bodies WHERE id = ? AND piece = ?";
    put_playbook: write
        "INSERT INTO ks.playbooks (one, id, stored_at, pieces) VALUES ('all', ?, ?, ?) IF NOT EXISTS";
    playbook: read "SELECT stored_at, pieces FROM ks.playbooks WHERE one = 'all' AND id = ?";
    playbooks: read "SELECT id, stored_at FROM ks.playbooks WHERE one = 'all'";
    put_activation: write
        "INSERT INTO ks.activations (one, number, playbook_id, at) VALUES ('all', ?, ?, ?) IF NOT EXISTS";
    activations: read "SELECT number, playbook_id, at FROM ks.activations WHERE one = 'all'";
    put_first_dictionary: write
        "INSERT INTO ks.dictionary (one, version, body_id, pieces) VALUES (?, ?, ?, ?) IF NOT EXISTS";
    put_dictionary: write
        "UPDATE ks.dictionary SET version = ?, body_id = ?, pieces = ? WHERE one = ? IF version = ?";
    dictionary: serial_read "SELECT version, body_id, pieces FROM ks.dictionary WHERE one = ?";
    put_first_ownership: write
        "INSERT INTO ks.ownership (one, epoch, beat, shard_count) VALUES ('all', 0, 0, ?) IF NOT EXISTS";
    ownership: serial_read
        "SELECT epoch, beat, holder, node, shard_count FROM ks.ownership WHERE one = 'all'";
    claim: write
        "UPDATE ks.ownership SET epoch = ?, beat = 0, holder = ?, node = ? WHERE one = 'all' IF epoch = ? \
         AND beat = ?";
    renew: write "UPDATE ks.ownership SET beat = ? WHERE one = 'all' IF epoch = ?";
    release: write "UPDATE ks.ownership SET holder = null WHERE one = 'all' IF epoch = ?";
    put_history: write
        "INSERT INTO ks.ownership_history (one, epoch, node, holder, claimed_at) VALUES ('all', ?, ?, ?, \
         ?)";
    history: read "SELECT epoch, node, claimed_at FROM ks.ownership_history WHERE one = 'all' LIMIT 100";
    holders: read "SELECT holder FROM ks.ownership_history WHERE one = 'all'";
    evidence: read "SELECT body FROM ks.evidence WHERE part = ?";
    delete_shard_counts: write "DELETE FROM ks.evidence WHERE part = ?";
    put_learned_table: write "INSERT INTO ks.evidence_tables (id, pieces) VALUES (?, ?) IF NOT EXISTS";
    delete_learned_table: write "DELETE FROM ks.evidence_tables WHERE id = ? IF EXISTS";
    delete_chunk: write "DELETE FROM ks.bodies WHERE id = ? AND piece = ?";
    learned_table: read "SELECT pieces FROM ks.evidence_tables WHERE id = ?";
    learned_table_ids: read "SELECT id FROM ks.evidence_tables";
    put_due_bucket: write "INSERT INTO ks.due_hours (shard, hour, noted) VALUES (?, ?, ?) USING TIMESTAMP ?";
    remove_due_bucket: write "DELETE FROM ks.due_hours USING TIMESTAMP ? WHERE shard = ? AND hour = ?";
    first_due_shards: read "SELECT DISTINCT shard FROM ks.due_hours LIMIT ?";
    next_due_shards: read "SELECT DISTINCT shard FROM ks.due_hours WHERE token(shard) > token(?) LIMIT ?";
    due_buckets: read
        "SELECT hour, noted FROM ks.due_hours WHERE shard = ? AND hour >= ? AND hour <= ? LIMIT ?";
    put_timers: write
        "INSERT INTO ks.due (shard, hour, at, customer, key) VALUES (?, ?, ?, ?, ?) USING TIMESTAMP ?";
    remove_timers: write
        "DELETE FROM ks.due USING TIMESTAMP ? WHERE shard = ? AND hour = ? AND at = ? AND customer = ? AND \
         key = ?";
    due: read "SELECT at, customer, key FROM ks.due WHERE shard = ? AND hour = ? AND at < ? LIMIT ?";
    due_row: read "SELECT at FROM ks.due WHERE shard = ? AND hour = ? AND at = ? AND customer = ? AND key = ?";
    put_first_quota: write "INSERT INTO ks.totals (name, granted) VALUES (?, ?) IF NOT EXISTS USING TTL ?";
    put_quota: write "UPDATE ks.totals USING TTL ? SET granted = ? WHERE name = ? IF granted = ?";
    total: serial_read "SELECT granted FROM ks.totals WHERE name = ?";
    committed_total: read "SELECT granted FROM ks.totals WHERE name = ?";
    totals: read "SELECT name FROM ks.totals";
    put_fact: write
        "INSERT INTO ks.facts (log, hour, place, customer, personal, body) VALUES (?, ?, ?, ?, ?, ?) USING \
         TIMESTAMP ? AND TTL ?";
    remove_fact: write "DELETE FROM ks.facts USING TIMESTAMP ? WHERE log = ? AND hour = ? AND place = ?";
    anonymize_fact: write
        "DELETE customer, personal FROM ks.facts USING TIMESTAMP ? WHERE log = ? AND hour = ? AND place = \
         ?";
    facts: read
        "SELECT place, customer, personal, body FROM ks.facts WHERE log = ? AND hour = ? AND place > ? AND \
         place <= ? LIMIT ?";
    truncate_facts: write "DELETE FROM ks.facts USING TIMESTAMP ? WHERE log = ? AND hour = ? AND place > ?";
    put_fact_segment: write "INSERT INTO ks.fact_hours (log, hour) VALUES (?, ?) USING TIMESTAMP ?";
    fact_segments: read "SELECT hour FROM ks.fact_hours WHERE log = ? AND hour >= ? LIMIT ?";
    last_fact_segment: read
        "SELECT hour FROM ks.fact_hours WHERE log = ? AND hour <= ? ORDER BY hour DESC LIMIT 1";
    truncate_fact_segments: write "DELETE FROM ks.fact_hours USING TIMESTAMP ? WHERE log = ? AND hour > ?";
    claim_fact_log: write "INSERT INTO ks.fact_claims (log, term) VALUES (?, ?) IF NOT EXISTS";
    put_fact_head: write
        "INSERT INTO ks.fact_heads (one, log, term, sequence, stage, writer, first_place, last_place, \
         watermark, idle_until, segment, segment_count) VALUES ('all', ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?) \
         USING TIMESTAMP ?";
    raise_fact_watermark: write "UPDATE ks.fact_heads USING TIMESTAMP ? SET highest = ? WHERE one = 'all'";
    fact_heads: read
        "SELECT log, term, sequence, stage, writer, first_place, last_place, watermark, idle_until, \
         segment, segment_count, highest FROM ks.fact_heads WHERE one = 'all' AND log >= ? AND log <= ?";
    // Never an INSERT: its row marker would outlive the TTL of a later value.
    put_record: write
        "UPDATE ks.records USING TTL ? SET value = ?, expires_at = ? WHERE part = ? AND key = ? IF value = \
         ?";
    delete_record: write "DELETE FROM ks.records WHERE part = ? AND key = ? IF value = ?";
    record: serial_read "SELECT value, expires_at FROM ks.records WHERE part = ? AND key = ?";
    peek_record: read "SELECT value, expires_at FROM ks.records WHERE part = ? AND key = ?";
    record_keys: read "SELECT key FROM ks.records WHERE part = ? AND key >= ? LIMIT ?";
    first_record_keys: read "SELECT key FROM ks.records LIMIT ?";
    next_record_keys: read "SELECT key FROM ks.records WHERE token(part) > token(?) LIMIT ?";
    put_plain_row: write
        "UPDATE ks.plain_rows USING TIMESTAMP ? AND TTL ? SET value = ?, expires_at = ? WHERE part = ? AND \
         key = ?";
    delete_plain_row: write "DELETE FROM ks.plain_rows USING TIMESTAMP ? WHERE part = ? AND key = ?";
    delete_partition: write "DELETE FROM ks.plain_rows USING TIMESTAMP ? WHERE part = ?";
    plain_rows: read
        "SELECT key, writetime(value), value, expires_at FROM ks.plain_rows WHERE part = ? AND key >= ? AND \
         key < ? LIMIT ?";
    plain_rows_descending: read
        "SELECT key, writetime(value), value, expires_at FROM ks.plain_rows WHERE part = ? AND key >= ? AND \
         key < ? ORDER BY key DESC LIMIT ?";
    first_partitions: read "SELECT DISTINCT part FROM ks.plain_rows LIMIT ?";
    next_partitions: read "SELECT DISTINCT part FROM ks.plain_rows WHERE token(part) > token(?) LIMIT ?";
    // A late copy may restore an older time, which still counts as a heartbeat.
    put_heartbeat: idempotent_write "INSERT INTO ks.signs (node, at) VALUES (?, ?)";
    heartbeats: read "SELECT node, at FROM ks.signs";
    server_clock: read "SELECT toTimestamp(now()) FROM system.local WHERE key = 'local'";
    datacenter: read "SELECT name FROM ks.datacenter WHERE one = 'all'";
    datacenter_global: global_read "SELECT name FROM ks.datacenter WHERE one = 'all'";
    put_datacenter: global_write "INSERT INTO ks.datacenter (one, name) VALUES ('all', ?) IF NOT EXISTS";
}

/// The statements for a customer's rows, in either the `customers` or the `decisions` table.
pub(super) struct RowStatements {
    pub put_row: PreparedStatement,
    pub erase: PreparedStatement,
    pub rows: PreparedStatement,
    pub row: PreparedStatement,
    pub count_rows: PreparedStatement,
}

impl RowStatements {
    async fn prepare(client: &CqlClient, table: &str) -> Result<RowStatements, StoreError> {
        let write = async |text: &str| client.prepare(&text.replace("ks.customers", table)).await;
        let read = async |text: &str| client.prepare_read(&text.replace("ks.customers", table)).await;
        Ok(RowStatements {
            put_row: write(
                "UPDATE ks.customers USING TIMESTAMP ? AND TTL ? SET body = ? WHERE id = ? AND kind = ? AND at = ? \
                 AND key = ?",
            )
            .await?,
            erase: write("DELETE FROM ks.customers USING TIMESTAMP ? WHERE id = ?").await?,
            rows: read(
                "SELECT at, key, body, writetime(body) FROM ks.customers WHERE id = ? \
                 AND (kind, at, key) < (?, ?, ?) AND (kind, at, key) >= (?, ?, ?) LIMIT ?",
            )
            .await?,
            row: read(
                "SELECT body, writetime(body) FROM ks.customers WHERE id = ? AND kind = ? AND at = ? AND key = ?",
            )
            .await?,
            count_rows: read("SELECT COUNT(*) FROM ks.customers WHERE id = ? AND kind = ?").await?,
        })
    }
}

fn slot_columns() -> String {
    (1..=SLOTS).map(|slot| format!("c{slot}")).collect::<Vec<_>>().join(", ")
}

async fn put_change(client: &CqlClient) -> Result<Vec<PreparedStatement>, StoreError> {
    let mut statements = Vec::with_capacity(SLOTS);
    for slot in 1..=SLOTS {
        let text = format!("UPDATE ks.customers USING TIMESTAMP ? SET c{slot} = ? WHERE id = ?");
        statements.push(client.prepare(&text).await?);
    }
    Ok(statements)
}

async fn write(client: &CqlClient, text: String) -> Result<PreparedStatement, StoreError> {
    client.prepare(&text).await
}

/// A write without a timestamp of its own that is harmless to apply twice.
async fn idempotent_write(client: &CqlClient, text: String) -> Result<PreparedStatement, StoreError> {
    let mut statement = write(client, text).await?;
    statement.set_is_idempotent(true);
    Ok(statement)
}

async fn read(client: &CqlClient, text: String) -> Result<PreparedStatement, StoreError> {
    client.prepare_read(&text).await
}

/// A serial read, which also completes any lightweight transaction in progress.
async fn serial_read(client: &CqlClient, text: String) -> Result<PreparedStatement, StoreError> {
    let mut statement = read(client, text).await?;
    statement.set_consistency(Consistency::LocalSerial);
    Ok(statement)
}

/// A serial read across all data centres.
async fn global_read(client: &CqlClient, text: String) -> Result<PreparedStatement, StoreError> {
    let mut statement = read(client, text).await?;
    statement.set_consistency(Consistency::Serial);
    Ok(statement)
}

/// A compare-and-set among the replicas of all data centres.
async fn global_write(client: &CqlClient, text: String) -> Result<PreparedStatement, StoreError> {
    let mut statement = write(client, text).await?;
    statement.set_serial_consistency(Some(SerialConsistency::Serial));
    Ok(statement)
}

async fn scan(client: &CqlClient, text: String) -> Result<PreparedStatement, StoreError> {
    // A scan must not evict the rows that turns read. Only ScyllaDB has the clause.
    let bypass = if Product::detect(client).await? == Product::ScyllaDb { " BYPASS CACHE" } else { "" };
    let mut statement = read(client, format!("{text}{bypass}")).await?;
    statement.set_page_size(super::scan::ROWS_PER_RESPONSE);
    Ok(statement)
}

#[cfg(test)]
mod tests {
    use crate::scylla::hedging::is_scan;
    use crate::scylla::migrate::partition_keys;
    use std::collections::BTreeMap;

    /// Full-table reads, for scans and transfers only.
    const FULL_TABLE_READS: [&str; 10] = [
        "SELECT DISTINCT shard FROM ks.due_hours LIMIT ?",
        "FROM ks.due_hours WHERE token(shard) > token(?) LIMIT ?",
        "SELECT DISTINCT part FROM ks.plain_rows LIMIT ?",
        "FROM ks.plain_rows WHERE token(part) > token(?) LIMIT ?",
        "SELECT key FROM ks.records LIMIT ?",
        "FROM ks.records WHERE token(part) > token(?) LIMIT ?",
        "FROM ks.customers WHERE token(id) >= ? AND token(id) <= ? LIMIT ?",
        "SELECT id FROM ks.evidence_tables",
        "SELECT name FROM ks.totals",
        "SELECT node, at FROM ks.signs",
    ];

    /// The statements in this file, each as one line.
    fn statements() -> Vec<String> {
        let code = include_str!("statements.rs").split("#[cfg(test)]").next().unwrap_or_default();
        let verbs = ["SELECT ", "UPDATE ", "INSERT ", "DELETE "];
        let texts =
            code.split('"').skip(1).step_by(2).filter(|text| verbs.iter().any(|verb| text.starts_with(verb)));
        let keyspace_statements = texts.filter(|text| !text.contains("FROM system.local"));
        keyspace_statements
            .map(|text| text.replace('\\', " ").split_whitespace().collect::<Vec<_>>().join(" "))
            .collect()
    }

    /// Describes why a statement is not restricted to one partition, or returns `None` if it is.
    fn partition_violation(text: &str, keys: &BTreeMap<String, Vec<String>>) -> Option<String> {
        let table =
            text.split("ks.").nth(1).and_then(|rest| rest.split([' ', '(']).next()).unwrap_or_default();
        let Some(columns) = keys.get(table) else { return Some(format!("no table {table:?}: {text}")) };
        if text.contains("ALLOW FILTERING") {
            return Some(format!("filters: {text}"));
        }
        if text.starts_with("INSERT ") {
            return None;
        }
        let conditions = text.split(" WHERE ").nth(1).unwrap_or_default();
        let conditions = conditions.split(" IF ").next().unwrap_or_default();
        let is_restricted = |column: &String| {
            conditions.split(" AND ").any(|condition| condition.starts_with(&format!("{column} = ")))
        };
        (!columns.iter().all(is_restricted)).then(|| format!("names no partition: {text}"))
    }

    #[test]
    fn only_scans_and_transfers_read_more_than_one_partition() {
        let statements = statements();
        let keys = partition_keys();
        assert!(statements.len() > 40, "found only {} statements", statements.len());
        let violations: Vec<_> =
            statements.iter().filter_map(|text| partition_violation(text, &keys)).collect();
        let is_allowed = |text: &&String| FULL_TABLE_READS.iter().any(|allowed| text.ends_with(allowed));
        let (allowed, unexpected): (Vec<_>, Vec<_>) = violations.iter().partition(is_allowed);
        assert_eq!((unexpected.len(), allowed.len()), (0, FULL_TABLE_READS.len()), "{violations:#?}");
    }

    #[test]
    fn no_scan_and_no_transaction_is_hedged() {
        let keys = partition_keys();
        for text in statements() {
            assert_eq!(is_scan(&text), partition_violation(&text, &keys).is_some(), "{text}");
            assert!(!(text.contains(" IF ") && text.contains("USING TIMESTAMP")), "{text}");
        }
    }

    #[test]
    fn multi_partition_statement_is_detected() {
        let keys = partition_keys();
        for text in [
            "SELECT body FROM ks.customers",
            "SELECT body FROM ks.customers WHERE kind = ? ALLOW FILTERING",
            "SELECT body FROM ks.customers WHERE token(id) > ?",
            "SELECT body FROM ks.bodies WHERE id = ?",
            "SELECT at FROM ks.due WHERE shard = ? AND at < ?",
            "SELECT body FROM ks.unheard_of WHERE id = ?",
        ] {
            assert!(partition_violation(text, &keys).is_some(), "{text}");
        }
        assert_eq!(partition_violation("SELECT at FROM ks.due WHERE shard = ? AND hour = ?", &keys), None);
    }
}
