//! The reader threads, each with its own connection and prepared statements.
//!
//! Each call is one statement and so sees a consistent snapshot. Facts take two, but are append-only.

use super::facts::FactReader;
use super::latest::LatestStates;
use super::prepared::prepared;
use super::queue::{AbandonOnDrop, Queue};
use super::schema::slots;
use super::statements::RECORD;
use crate::{
    Activation, ContactRow, CustomerKey, CustomerPage, DecisionRow, Fence, Page, PlanRow, PlaybookRow,
    Record, ScanCursor, StoredCustomer, StoredDictionary, TimerRow, TokenRange,
};
use rusqlite::{Connection, OptionalExtension, Result, Row, Statement, params};
use std::sync::Arc;
use tracing::error;

const PLAIN_ROWS: &str = "select key, version, value, expires_at_ms from plain_rows
    where part = ?1 and key >= ?2 and key < ?3 and (expires_at_ms is null or expires_at_ms > ?4) order by key";

/// A read that sends its own reply.
pub(super) type QueuedRead = Box<dyn for<'c> FnOnce(&mut Reader<'c>) + Send>;

/// Serves reads until the queue is closed and empty.
pub(super) fn run(conn: &Connection, latest: &LatestStates, queue: &Queue<QueuedRead>) {
    let _abandon = AbandonOnDrop(queue);
    let mut reader = match Reader::prepare(conn, latest) {
        Ok(reader) => reader,
        Err(error) => return error!(%error, "a reader could not start"),
    };
    while let Some((reads, _)) = queue.take(1) {
        for read in reads {
            read(&mut reader);
        }
    }
}

prepared! {
    /// Prepared once per connection.
    struct Reader<'c>(conn, latest: &'c LatestStates) {
        latest: &'c LatestStates = latest;
        pub(super) facts: FactReader<'c> = FactReader::prepare(conn)?;
        // Ascending and descending.
        plain_rows: [Statement<'c>; 2] = [
            conn.prepare(&format!("{PLAIN_ROWS} limit ?5"))?,
            conn.prepare(&format!("{PLAIN_ROWS} desc limit ?5"))?,
        ];
    }
    statements {
        load = "select fence, revision, snapshot from customers where key between ?1 and ?2 and id = ?3";
        scan =
            "select key, id, fence, revision, snapshot from customers where key between ?1 and ?2 order by \
             key limit ?3";
        contacts = &page_sql("contacts");
        decisions = &page_sql("all_decisions");
        plans = &page_sql("plans");
        decision = DECISION;
        inputs = INPUTS;
        playbook = "select id, stored_at_ms, body from playbooks where id = ?1";
        playbooks = "select id, stored_at_ms from playbooks order by stored_at_ms, id";
        activations = "select playbook_id, at_ms from activations order by number";
        dictionary = "select version, body from dictionary";
        partitions_after = "select distinct part from plain_rows where part > ?1 order by part limit ?2";
        granted_quota = "select granted from totals where name = ?1";
        totals = "select name, granted from totals order by name";
        evidence = "select body from evidence where shard % ?1 = ?2 order by shard";
        learned_table = "select body from evidence_tables where id = ?1";
        due =
            "select at_ms, customer, key from due where shard = ?1 and at_ms < ?2
             order by at_ms, customer, key limit ?3";
        due_shards = "select distinct shard from due where shard > ?1 order by shard limit ?2";
        learned_table_ids = "select id from evidence_tables order by id";
        record = RECORD;
        keys_from = "select key from records where key >= ?1 order by key limit ?2";
    }
}

/// Scans one customer's keys, newest first: an index by id would cost each decision another page write.
pub(super) const DECISION: &str = "select at_ms, id, body from all_decisions
    where customer = (select key from customers where key between ?1 and ?2 and id = ?3) and id = ?4
    order by at_ms desc limit 1";

const INPUTS: &str = "select body from decision_inputs
    where customer = (select key from customers where key between ?1 and ?2 and id = ?3) and at_ms = ?4 and id = ?5";

/// The query for a page of `contacts`, `all_decisions` or `plans`. The row-value comparison lets SQLite page by index.
pub(super) fn page_sql(table: &str) -> String {
    format!(
        "select at_ms, id, body from {table}
         where customer = (select key from customers where key between ?1 and ?2 and id = ?3)
           and at_ms >= ?4 and (at_ms, id) < (?5, ?6)
         order by at_ms desc, id desc limit ?7"
    )
}

impl Reader<'_> {
    pub(super) fn load(&mut self, customer: &CustomerKey) -> Result<Option<StoredCustomer>> {
        let (first, last) = slots(customer.hash);
        let mut latest = self.latest.committed(first..=last, usize::MAX).into_iter();
        if let Some((_, state)) = latest.find(|(_, state)| state.id == customer.id) {
            return Ok(Some(state.stored));
        }
        let row = |row: &Row<'_>| {
            Ok(StoredCustomer::new(
                Fence(row.get::<_, i64>(0)? as u64),
                row.get::<_, i64>(1)? as u64,
                bytes(row, 2)?,
            ))
        };
        self.load.query_row(params![first, last, &*customer.id], row).optional()
    }

    /// Customers in the order of their keys, which serve as tokens.
    pub(super) fn scan(&mut self, tokens: TokenRange, rows_max: usize) -> Result<CustomerPage> {
        let (from, to) = tokens.into_inner();
        let row = |row: &Row<'_>| {
            let stored = StoredCustomer::new(
                Fence(row.get::<_, i64>(2)? as u64),
                row.get::<_, i64>(3)? as u64,
                bytes(row, 4)?,
            );
            Ok((row.get::<_, i64>(0)?, Arc::<str>::from(row.get_ref(1)?.as_str()?), stored))
        };
        let latest = self.latest.committed(from..=to, rows_max);
        // Rows past this key may have deltas that were not fetched.
        let last_checked_key = latest.last().filter(|_| latest.len() == rows_max).map(|(key, _)| *key);
        let limit = i64::try_from(rows_max).unwrap_or(i64::MAX);
        let rows = self.scan.query_map([from, last_checked_key.unwrap_or(to), limit], row)?;
        let mut rows: Vec<_> = rows.collect::<Result<_>>()?;
        for (key, state) in latest {
            if let Ok(index) = rows.binary_search_by_key(&key, |(key, ..)| *key) {
                rows[index] = (key, state.id, state.stored);
            }
        }
        let last = rows.last().filter(|_| rows.len() == rows_max).map(|(key, ..)| *key);
        let next = last.or(last_checked_key).map(|key| ScanCursor(key.to_string()));
        Ok(CustomerPage { customers: rows.into_iter().map(|(_, id, stored)| (id, stored)).collect(), next })
    }

    pub(super) fn contacts(&mut self, customer: &CustomerKey, page: &Page) -> Result<Vec<ContactRow>> {
        query_page(&mut self.contacts, customer, page, |at_ms, contact_id, body| ContactRow {
            contact_id,
            at_ms,
            body,
        })
    }

    pub(super) fn decisions(&mut self, customer: &CustomerKey, page: &Page) -> Result<Vec<DecisionRow>> {
        let rows = query_page(&mut self.decisions, customer, page, |at_ms, decision_id, body| DecisionRow {
            decision_id,
            at_ms,
            body,
        })?;
        rows.into_iter().map(|row| self.with_inputs(customer, row)).collect()
    }

    pub(super) fn decision(
        &mut self,
        customer: &CustomerKey,
        decision_id: &str,
    ) -> Result<Option<DecisionRow>> {
        let (first, last) = slots(customer.hash);
        let row = |row: &Row<'_>| {
            Ok(DecisionRow { at_ms: row.get(0)?, decision_id: row.get(1)?, body: bytes(row, 2)? })
        };
        let decision =
            self.decision.query_row(params![first, last, &*customer.id, decision_id], row).optional()?;
        decision.map(|row| self.with_inputs(customer, row)).transpose()
    }

    fn with_inputs(&mut self, customer: &CustomerKey, row: DecisionRow) -> Result<DecisionRow> {
        let (first, last) = slots(customer.hash);
        let key = params![first, last, &*customer.id, row.at_ms, row.decision_id];
        let inputs: Vec<u8> =
            self.inputs.query_row(key, |inputs_row| inputs_row.get(0)).optional()?.unwrap_or_default();
        Ok(DecisionRow { body: [&row.body[..], &inputs[..]].concat().into(), ..row })
    }

    pub(super) fn plans(&mut self, customer: &CustomerKey, page: &Page) -> Result<Vec<PlanRow>> {
        query_page(&mut self.plans, customer, page, |at_ms, entry_id, body| PlanRow { entry_id, at_ms, body })
    }

    pub(super) fn playbook(&mut self, id: &str) -> Result<Option<PlaybookRow>> {
        let row = |row: &Row<'_>| {
            Ok(PlaybookRow { id: row.get(0)?, stored_at_ms: row.get(1)?, body: bytes(row, 2)? })
        };
        self.playbook.query_row([id], row).optional()
    }

    pub(super) fn playbooks(&mut self) -> Result<Vec<(String, i64)>> {
        self.playbooks.query_map([], |row| Ok((row.get(0)?, row.get(1)?)))?.collect()
    }

    pub(super) fn activations(&mut self) -> Result<Vec<Activation>> {
        let row = |row: &Row<'_>| Ok(Activation { playbook_id: row.get(0)?, at_ms: row.get(1)? });
        self.activations.query_map([], row)?.collect()
    }

    pub(super) fn evidence(&mut self, part: u32) -> Result<Vec<Vec<u8>>> {
        self.evidence.query_map([crate::learned_table_store::LEGACY_PARTS, part], |row| row.get(0))?.collect()
    }

    pub(super) fn due(&mut self, shard: u32, until_ms: i64, rows_max: usize) -> Result<Vec<TimerRow>> {
        let row = |row: &Row<'_>| {
            let customer = Arc::from(row.get_ref(1)?.as_str()?);
            Ok(TimerRow { shard, at_ms: row.get(0)?, customer, key: row.get(2)? })
        };
        let limit = i64::try_from(rows_max).unwrap_or(i64::MAX);
        self.due.query_map(params![shard, until_ms, limit], row)?.collect()
    }

    pub(super) fn due_shards(&mut self, after: Option<u32>, limit: usize) -> Result<Vec<u32>> {
        let limit = i64::try_from(limit).unwrap_or(i64::MAX);
        self.due_shards.query_map([after.map_or(-1, i64::from), limit], |row| row.get(0))?.collect()
    }

    pub(super) fn record(&mut self, key: &str) -> Result<Option<Record>> {
        self.record
            .query_row([key], |row| Ok(Record { value: row.get(0)?, expires_at_ms: row.get(1)? }))
            .optional()
    }

    pub(super) fn keys_from(&mut self, start: &str, limit: usize) -> Result<Vec<String>> {
        let limit = i64::try_from(limit).unwrap_or(i64::MAX);
        self.keys_from.query_map(params![start, limit], |row| row.get(0))?.collect()
    }

    pub(super) fn learned_table_ids(&mut self) -> Result<Vec<String>> {
        self.learned_table_ids.query_map([], |row| row.get(0))?.collect()
    }

    pub(super) fn learned_table(&mut self, id: &str) -> Result<Option<Arc<[u8]>>> {
        self.learned_table.query_row([id], |row| bytes(row, 0)).optional()
    }

    pub(super) fn granted_quota(&mut self, name: &str) -> Result<u64> {
        let granted = self.granted_quota.query_row([name], |row| row.get::<_, i64>(0)).optional()?;
        Ok(granted.map_or(0, |granted| granted as u64))
    }

    pub(super) fn totals(&mut self) -> Result<Vec<(String, u64)>> {
        self.totals.query_map([], |row| Ok((row.get(0)?, row.get::<_, i64>(1)? as u64)))?.collect()
    }

    pub(super) fn plain_rows(
        &mut self,
        partition: &str,
        (start, end): &(String, String),
        descending: bool,
        limit: usize,
        now_ms: i64,
    ) -> Result<Vec<crate::Row>> {
        let row = |row: &Row<'_>| {
            Ok(crate::Row {
                partition: partition.into(),
                key: row.get(0)?,
                version: row.get(1)?,
                value: row.get(2)?,
                expires_at_ms: row.get(3)?,
            })
        };
        let limit = i64::try_from(limit).unwrap_or(i64::MAX);
        self.plain_rows[usize::from(descending)]
            .query_map(params![partition, start, end, now_ms, limit], row)?
            .collect()
    }

    pub(super) fn partitions_after(&mut self, after: &str, limit: usize) -> Result<Vec<String>> {
        let limit = i64::try_from(limit).unwrap_or(i64::MAX);
        self.partitions_after.query_map(params![after, limit], |row| row.get(0))?.collect()
    }

    pub(super) fn dictionary(&mut self) -> Result<Option<StoredDictionary>> {
        let row = |row: &Row<'_>| {
            Ok(StoredDictionary { version: row.get::<_, i64>(0)? as u64, body: bytes(row, 1)? })
        };
        self.dictionary.query_row([], row).optional()
    }
}

/// One page: starts before `to_ms` or after the cursor, whichever is older.
fn query_page<R>(
    statement: &mut Statement<'_>,
    customer: &CustomerKey,
    page: &Page,
    build_row: impl Fn(i64, String, Arc<[u8]>) -> R,
) -> Result<Vec<R>> {
    let (first, last) = slots(customer.hash);
    // No id is smaller than the empty one: (to_ms, "") lies before every row at to_ms.
    let start = (page.to_ms, "");
    let start = page.after.as_ref().map_or(start, |(at_ms, id)| start.min((*at_ms, id.as_str())));
    let rows_max = i64::try_from(page.rows_max).unwrap_or(i64::MAX);
    let arguments = params![first, last, &*customer.id, page.from_ms, start.0, start.1, rows_max];
    let rows =
        statement.query_map(arguments, |row| Ok(build_row(row.get(0)?, row.get(1)?, bytes(row, 2)?)))?;
    rows.collect()
}

fn bytes(row: &Row<'_>, column: usize) -> Result<Arc<[u8]>> {
    Ok(Arc::from(row.get_ref(column)?.as_blob()?))
}
