//! Every statement, prepared once. None of those for serving reads more than one partition.

use super::link::Link;
use super::table_settings::Product;
use crate::StoreError;
use scylla::statement::prepared::PreparedStatement;
use scylla::statement::{Consistency, SerialConsistency};

/// Slots of the ring of changes.
pub(super) const SLOTS: usize = 15;

/// Prepared statements, by what they do.
pub(super) struct Statements {
    pub load: PreparedStatement,
    pub put_state: PreparedStatement,
    pub put_change: Vec<PreparedStatement>,
    pub put_dead: PreparedStatement,
    pub dead: PreparedStatement,
    pub load_with_dead: PreparedStatement,
    pub customers: RowStatements,
    pub decisions: RowStatements,
    pub put_piece: PreparedStatement,
    pub put_marked_piece: PreparedStatement,
    pub piece: PreparedStatement,
    pub put_playbook: PreparedStatement,
    pub playbook: PreparedStatement,
    pub playbooks: PreparedStatement,
    pub put_activation: PreparedStatement,
    pub activations: PreparedStatement,
    pub put_first_dictionary: PreparedStatement,
    pub put_dictionary: PreparedStatement,
    pub dictionary: PreparedStatement,
    pub put_first_ownership: PreparedStatement,
    pub ownership: PreparedStatement,
    pub claim: PreparedStatement,
    pub renew: PreparedStatement,
    pub release: PreparedStatement,
    pub put_history: PreparedStatement,
    pub history: PreparedStatement,
    pub holders: PreparedStatement,
    pub evidence: PreparedStatement,
    pub delete_evidence: PreparedStatement,
    pub put_evidence_table: PreparedStatement,
    pub delete_evidence_table: PreparedStatement,
    pub delete_piece: PreparedStatement,
    pub evidence_table: PreparedStatement,
    pub evidence_tables: PreparedStatement,
    pub scan: PreparedStatement,
    pub put_due_bucket: PreparedStatement,
    pub remove_due_bucket: PreparedStatement,
    pub due_buckets: PreparedStatement,
    pub first_due_shards: PreparedStatement,
    pub next_due_shards: PreparedStatement,
    pub put_due: PreparedStatement,
    pub remove_due: PreparedStatement,
    pub due: PreparedStatement,
    pub put_first_total: PreparedStatement,
    pub put_total: PreparedStatement,
    pub total: PreparedStatement,
    pub committed_total: PreparedStatement,
    pub totals: PreparedStatement,
    pub put_datacenter: PreparedStatement,
    pub datacenter: PreparedStatement,
    pub datacenter_everywhere: PreparedStatement,
    pub put_fact: PreparedStatement,
    pub remove_fact: PreparedStatement,
    pub make_fact_anonymous: PreparedStatement,
    pub facts: PreparedStatement,
    pub truncate_facts: PreparedStatement,
    pub put_fact_segment: PreparedStatement,
    pub fact_segments: PreparedStatement,
    pub last_fact_segment: PreparedStatement,
    pub truncate_fact_segments: PreparedStatement,
    pub claim_fact_log: PreparedStatement,
    pub put_fact_head: PreparedStatement,
    pub raise_fact_watermark: PreparedStatement,
    pub fact_heads: PreparedStatement,
    pub put_record: PreparedStatement,
    pub delete_record: PreparedStatement,
    pub record: PreparedStatement,
    pub peek_record: PreparedStatement,
    pub record_keys: PreparedStatement,
    pub first_record_keys: PreparedStatement,
    pub next_record_keys: PreparedStatement,
    pub put_plain_row: PreparedStatement,
    pub delete_plain_row: PreparedStatement,
    pub delete_partition: PreparedStatement,
    /// Ascending and descending.
    pub plain_rows: [PreparedStatement; 2],
    pub first_partitions: PreparedStatement,
    pub next_partitions: PreparedStatement,
    pub put_sign: PreparedStatement,
    pub signs: PreparedStatement,
    pub server_clock: PreparedStatement,
}

/// The statements for a customer's rows, in either of the two tables that have such.
pub(super) struct RowStatements {
    pub put_row: PreparedStatement,
    pub erase: PreparedStatement,
    pub rows: PreparedStatement,
    pub row: PreparedStatement,
    pub count_rows: PreparedStatement,
}

impl RowStatements {
    async fn prepare(link: &Link, table: &str) -> Result<RowStatements, StoreError> {
        let write = async |text: &str| link.prepare(&text.replace("ks.customers", table)).await;
        let read = async |text: &str| link.prepare_read(&text.replace("ks.customers", table)).await;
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

impl Statements {
    pub async fn prepare(link: &Link) -> Result<Box<Statements>, StoreError> {
        let slots: Vec<String> = (1..=SLOTS).map(|slot| format!("c{slot}")).collect();
        let mut put_change = Vec::with_capacity(SLOTS);
        for slot in &slots {
            let text = format!("UPDATE ks.customers USING TIMESTAMP ? SET {slot} = ? WHERE id = ?");
            put_change.push(link.prepare(&text).await?);
        }
        let load = format!("SELECT DISTINCT id, state, {} FROM ks.customers WHERE id = ?", slots.join(", "));
        let load_with_dead = load.replace(" state,", " dead, state,");
        let scan = format!(
            "SELECT DISTINCT id, state, {} FROM ks.customers WHERE token(id) >= ? AND token(id) <= ? LIMIT ?",
            slots.join(", ")
        );
        // A scan must not evict the rows that turns read. Only ScyllaDB has the clause; untested.
        let bypass = if Product::of(link).await? == Product::ScyllaDb { " BYPASS CACHE" } else { "" };
        let mut scan = link.prepare_read(&format!("{scan}{bypass}")).await?;
        scan.set_page_size(super::scan::ROWS_PER_RESPONSE);
        let write = async |text: &str| link.prepare(text).await;
        let read = async |text: &str| link.prepare_read(text).await;
        // These two agree with the replicas of all data centres, not of ours alone.
        let mut put_datacenter =
            write("INSERT INTO ks.datacenter (one, name) VALUES ('all', ?) IF NOT EXISTS").await?;
        put_datacenter.set_serial_consistency(Some(SerialConsistency::Serial));
        let datacenter = read("SELECT name FROM ks.datacenter WHERE one = 'all'").await?;
        let mut datacenter_everywhere = datacenter.clone();
        datacenter_everywhere.set_consistency(Consistency::Serial);
        Ok(Box::new(Statements {
            load: read(&load).await?,
            put_state: write("UPDATE ks.customers USING TIMESTAMP ? SET state = ? WHERE id = ?").await?,
            put_change,
            put_dead: write("UPDATE ks.customers USING TIMESTAMP ? AND TTL ? SET dead[?] = ? WHERE id = ?").await?,
            dead: read("SELECT DISTINCT id, dead FROM ks.customers WHERE id = ?").await?,
            load_with_dead: read(&load_with_dead).await?,
            customers: Box::pin(RowStatements::prepare(link, "ks.customers")).await?,
            decisions: Box::pin(RowStatements::prepare(link, "ks.decisions")).await?,
            put_piece: write("INSERT INTO ks.bodies (id, piece, body) VALUES (?, ?, ?)").await?,
            put_marked_piece: write(
                "INSERT INTO ks.bodies (id, piece, body) VALUES (?, ?, ?) USING TIMESTAMP ?",
            )
            .await?,
            piece: read("SELECT body FROM ks.bodies WHERE id = ? AND piece = ?").await?,
            put_playbook: write(
                "INSERT INTO ks.playbooks (one, id, stored_at, pieces) VALUES ('all', ?, ?, ?) IF NOT EXISTS",
            )
            .await?,
            playbook: read("SELECT stored_at, pieces FROM ks.playbooks WHERE one = 'all' AND id = ?").await?,
            playbooks: read("SELECT id, stored_at FROM ks.playbooks WHERE one = 'all'").await?,
            put_activation: write(
                "INSERT INTO ks.activations (one, number, playbook_id, at) VALUES ('all', ?, ?, ?) IF NOT EXISTS",
            )
            .await?,
            activations: read("SELECT number, playbook_id, at FROM ks.activations WHERE one = 'all'").await?,
            put_first_dictionary: write(
                "INSERT INTO ks.dictionary (one, version, body_id, pieces) VALUES (?, ?, ?, ?) IF NOT EXISTS",
            )
            .await?,
            put_dictionary: write(
                "UPDATE ks.dictionary SET version = ?, body_id = ?, pieces = ? WHERE one = ? IF version = ?",
            )
            .await?,
            dictionary: serial(
                read("SELECT version, body_id, pieces FROM ks.dictionary WHERE one = ?").await?,
            ),
            put_first_ownership: write(
                "INSERT INTO ks.ownership (one, epoch, beat, shard_count) VALUES ('all', 0, 0, ?) IF NOT EXISTS",
            )
            .await?,
            ownership: serial(
                read("SELECT epoch, beat, holder, node, shard_count FROM ks.ownership WHERE one = 'all'").await?,
            ),
            claim: write(
                "UPDATE ks.ownership SET epoch = ?, beat = 0, holder = ?, node = ? WHERE one = 'all' \
                 IF epoch = ? AND beat = ?",
            )
            .await?,
            renew: write("UPDATE ks.ownership SET beat = ? WHERE one = 'all' IF epoch = ?").await?,
            release: write("UPDATE ks.ownership SET holder = null WHERE one = 'all' IF epoch = ?").await?,
            put_history: write(
                "INSERT INTO ks.ownership_history (one, epoch, node, holder, claimed_at) VALUES ('all', ?, ?, ?, ?)",
            )
            .await?,
            history: read(
                "SELECT epoch, node, claimed_at FROM ks.ownership_history WHERE one = 'all' LIMIT 100",
            )
            .await?,
            holders: read("SELECT holder FROM ks.ownership_history WHERE one = 'all'").await?,
            evidence: read("SELECT body FROM ks.evidence WHERE part = ?").await?,
            delete_evidence: write("DELETE FROM ks.evidence WHERE part = ?").await?,
            put_evidence_table: write("INSERT INTO ks.evidence_tables (id, pieces) VALUES (?, ?) IF NOT EXISTS")
                .await?,
            delete_evidence_table: write("DELETE FROM ks.evidence_tables WHERE id = ? IF EXISTS").await?,
            delete_piece: write("DELETE FROM ks.bodies WHERE id = ? AND piece = ?").await?,
            evidence_table: read("SELECT pieces FROM ks.evidence_tables WHERE id = ?").await?,
            evidence_tables: read("SELECT id FROM ks.evidence_tables").await?,
            scan,
            put_due_bucket: write(
                "INSERT INTO ks.due_hours (shard, hour, noted) VALUES (?, ?, ?) USING TIMESTAMP ?",
            )
            .await?,
            remove_due_bucket: write("DELETE FROM ks.due_hours USING TIMESTAMP ? WHERE shard = ? AND hour = ?").await?,
            first_due_shards: read("SELECT DISTINCT shard FROM ks.due_hours LIMIT ?").await?,
            next_due_shards: read("SELECT DISTINCT shard FROM ks.due_hours WHERE token(shard) > token(?) LIMIT ?").await?,
            due_buckets: read(
                "SELECT hour, noted FROM ks.due_hours WHERE shard = ? AND hour >= ? AND hour <= ? LIMIT ?",
            )
            .await?,
            put_due: write(
                "INSERT INTO ks.due (shard, hour, at, customer, key) VALUES (?, ?, ?, ?, ?) USING TIMESTAMP ?",
            )
            .await?,
            remove_due: write(
                "DELETE FROM ks.due USING TIMESTAMP ? WHERE shard = ? AND hour = ? AND at = ? AND customer = ? \
                 AND key = ?",
            )
            .await?,
            due: read(
                "SELECT at, customer, key FROM ks.due WHERE shard = ? AND hour = ? AND at < ? LIMIT ?",
            )
            .await?,
            put_first_total: write("INSERT INTO ks.totals (name, granted) VALUES (?, ?) IF NOT EXISTS USING TTL ?").await?,
            put_total: write("UPDATE ks.totals USING TTL ? SET granted = ? WHERE name = ? IF granted = ?").await?,
            total: serial(read("SELECT granted FROM ks.totals WHERE name = ?").await?),
            committed_total: read("SELECT granted FROM ks.totals WHERE name = ?").await?,
            totals: read("SELECT name FROM ks.totals").await?,
            put_fact: write(
                "INSERT INTO ks.facts (log, hour, place, customer, personal, body) VALUES (?, ?, ?, ?, ?, ?) \
                 USING TIMESTAMP ? AND TTL ?",
            )
            .await?,
            remove_fact: write(
                "DELETE FROM ks.facts USING TIMESTAMP ? WHERE log = ? AND hour = ? AND place = ?",
            )
            .await?,
            make_fact_anonymous: write(
                "DELETE customer, personal FROM ks.facts USING TIMESTAMP ? WHERE log = ? AND hour = ? AND place = ?",
            )
            .await?,
            facts: read(
                "SELECT place, customer, personal, body FROM ks.facts WHERE log = ? AND hour = ? AND place > ? \
                 AND place <= ? LIMIT ?",
            )
            .await?,
            truncate_facts: write("DELETE FROM ks.facts USING TIMESTAMP ? WHERE log = ? AND hour = ? AND place > ?").await?,
            put_fact_segment: write("INSERT INTO ks.fact_hours (log, hour) VALUES (?, ?) USING TIMESTAMP ?").await?,
            fact_segments: read("SELECT hour FROM ks.fact_hours WHERE log = ? AND hour >= ? LIMIT ?").await?,
            last_fact_segment: read("SELECT hour FROM ks.fact_hours WHERE log = ? AND hour <= ? ORDER BY hour DESC LIMIT 1")
                .await?,
            truncate_fact_segments: write("DELETE FROM ks.fact_hours USING TIMESTAMP ? WHERE log = ? AND hour > ?").await?,
            claim_fact_log: write("INSERT INTO ks.fact_claims (log, term) VALUES (?, ?) IF NOT EXISTS").await?,
            put_fact_head: write(
                "INSERT INTO ks.fact_heads (one, log, term, sequence, stage, writer, first_place, last_place, watermark, \
                 idle_until, segment, segment_count) VALUES ('all', ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?) USING TIMESTAMP ?",
            )
            .await?,
            raise_fact_watermark: write("UPDATE ks.fact_heads USING TIMESTAMP ? SET highest = ? WHERE one = 'all'").await?,
            fact_heads: read(
                "SELECT log, term, sequence, stage, writer, first_place, last_place, watermark, idle_until, segment, \
                 segment_count, highest FROM ks.fact_heads WHERE one = 'all' AND log >= ? AND log <= ?",
            )
            .await?,
            // Never an INSERT: its row marker would outlive the TTL of a later value.
            put_record: write(
                "UPDATE ks.records USING TTL ? SET value = ?, expires_at = ? WHERE part = ? AND key = ? IF value = ?",
            )
            .await?,
            delete_record: write("DELETE FROM ks.records WHERE part = ? AND key = ? IF value = ?").await?,
            record: serial(read("SELECT value, expires_at FROM ks.records WHERE part = ? AND key = ?").await?),
            peek_record: read("SELECT value, expires_at FROM ks.records WHERE part = ? AND key = ?").await?,
            record_keys: read("SELECT key FROM ks.records WHERE part = ? AND key >= ? LIMIT ?").await?,
            first_record_keys: read("SELECT key FROM ks.records LIMIT ?").await?,
            next_record_keys: read("SELECT key FROM ks.records WHERE token(part) > token(?) LIMIT ?").await?,
            put_datacenter,
            datacenter,
            datacenter_everywhere,
            put_plain_row: write("UPDATE ks.plain_rows USING TIMESTAMP ? AND TTL ? SET value = ?, expires_at = ? WHERE part = ? AND key = ?").await?,
            delete_plain_row: write("DELETE FROM ks.plain_rows USING TIMESTAMP ? WHERE part = ? AND key = ?").await?,
            delete_partition: write("DELETE FROM ks.plain_rows USING TIMESTAMP ? WHERE part = ?").await?,
            plain_rows: [
                read("SELECT key, writetime(value), value, expires_at FROM ks.plain_rows WHERE part = ? AND key >= ? AND key < ? LIMIT ?").await?,
                read("SELECT key, writetime(value), value, expires_at FROM ks.plain_rows WHERE part = ? AND key >= ? AND key < ? ORDER BY key DESC LIMIT ?").await?,
            ],
            first_partitions: read("SELECT DISTINCT part FROM ks.plain_rows LIMIT ?").await?,
            next_partitions: read("SELECT DISTINCT part FROM ks.plain_rows WHERE token(part) > token(?) LIMIT ?").await?,
            put_sign: write("INSERT INTO ks.signs (node, at) VALUES (?, ?)").await?,
            signs: read("SELECT node, at FROM ks.signs").await?,
            server_clock: read("SELECT toTimestamp(now()) FROM system.local WHERE key = 'local'").await?,
        }))
    }
}

/// Reads what compare-and-set may still be about to finish.
fn serial(mut statement: PreparedStatement) -> PreparedStatement {
    statement.set_consistency(Consistency::LocalSerial);
    statement
}

#[cfg(test)]
mod tests {
    use crate::scylla::migrate::partition_keys;
    use std::collections::BTreeMap;

    /// Full-table reads, for scans and transfers only.
    const OF_WHOLE_TABLES: [&str; 10] = [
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
        let begins = ["SELECT ", "UPDATE ", "INSERT ", "DELETE "];
        let texts =
            code.split('"').skip(1).step_by(2).filter(|text| begins.iter().any(|b| text.starts_with(b)));
        let ours = texts.filter(|text| !text.contains("FROM system.local"));
        ours.map(|text| text.replace('\\', " ").split_whitespace().collect::<Vec<_>>().join(" ")).collect()
    }

    /// What is wrong with a statement that should read or write one partition.
    fn against_one_partition(text: &str, keys: &BTreeMap<String, Vec<String>>) -> Option<String> {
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
        let names =
            |column: &String| conditions.split(" AND ").any(|one| one.starts_with(&format!("{column} = ")));
        (!columns.iter().all(names)).then(|| format!("names no partition: {text}"))
    }

    #[test]
    fn only_scans_and_transfers_read_more_than_one_partition() {
        let (statements, keys) = (statements(), partition_keys());
        assert!(statements.len() > 40, "{} statements are seen", statements.len());
        let wrong: Vec<_> = statements.iter().filter_map(|text| against_one_partition(text, &keys)).collect();
        let expected = |text: &&String| OF_WHOLE_TABLES.iter().any(|whole| text.ends_with(whole));
        let (listed, others): (Vec<_>, Vec<_>) = wrong.iter().partition(expected);
        assert_eq!((others.len(), listed.len()), (0, OF_WHOLE_TABLES.len()), "{wrong:#?}");
    }

    #[test]
    fn a_statement_that_scans_is_seen() {
        let keys = partition_keys();
        for text in [
            "SELECT body FROM ks.customers",
            "SELECT body FROM ks.customers WHERE kind = ? ALLOW FILTERING",
            "SELECT body FROM ks.customers WHERE token(id) > ?",
            "SELECT body FROM ks.bodies WHERE id = ?",
            "SELECT at FROM ks.due WHERE shard = ? AND at < ?",
            "SELECT body FROM ks.unheard_of WHERE id = ?",
        ] {
            assert!(against_one_partition(text, &keys).is_some(), "{text}");
        }
        assert_eq!(against_one_partition("SELECT at FROM ks.due WHERE shard = ? AND hour = ?", &keys), None);
    }
}
