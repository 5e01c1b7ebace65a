//! Deletes expired rows in bounded steps, customer by customer.
//!
//! An index by time would cost each contact and decision another page write. Instead, a step looks up the oldest row of each of
//! the next customers, one B-tree descent each, and keeps a cursor. Facts are already in time order (`facts`).

use super::facts::FactPurge;
use crate::{PurgeProgress, RetentionCutoffs};
use rusqlite::{Connection, OptionalExtension, Result, Row, Statement, params};

/// Customers examined per table and step. This blocks other writes for a few milliseconds.
const CUSTOMERS_PER_STEP: usize = 128;
/// Rows deleted per statement. Kept small because decisions are kilobytes each.
const ROWS_MAX: usize = 256;

/// The purge's statements and cursors. Rows skipped because a step was rolled back are found in the next round.
pub(super) struct Purge<'c> {
    contacts: TablePurge<'c>,
    decisions: TablePurge<'c>,
    older_decisions: TablePurge<'c>,
    plans: TablePurge<'c>,
    facts: FactPurge<'c>,
    inputs: Statement<'c>,
    records: Statement<'c>,
    plain_rows: Statement<'c>,
    totals: QuotaPurge<'c>,
}

struct TablePurge<'c> {
    next: Statement<'c>,
    remove: Statement<'c>,
    /// The next customer key to examine, or `None` once the round is complete.
    from: Option<i64>,
}

impl<'c> Purge<'c> {
    pub fn prepare(conn: &'c Connection) -> Result<Purge<'c>> {
        Ok(Purge {
            contacts: TablePurge::prepare(conn, "contacts")?,
            decisions: TablePurge::prepare(conn, "decisions")?,
            older_decisions: TablePurge::prepare(conn, "older_decisions")?,
            plans: TablePurge::prepare(conn, "plans")?,
            facts: FactPurge::prepare(conn)?,
            totals: QuotaPurge::prepare(conn)?,
            inputs: conn.prepare(&format!(
                "delete from decision_inputs where rowid in (
                     select rowid from decision_inputs where at_ms < ?1 limit {ROWS_MAX})"
            ))?,
            records: conn.prepare(&format!(
                "delete from records where key in (select key from records where expires_at_ms <= ?1 limit {ROWS_MAX})"
            ))?,
            plain_rows: conn.prepare(&format!(
                "delete from plain_rows where (part, key) in (
                     select part, key from plain_rows where expires_at_ms <= ?1 limit {ROWS_MAX})"
            ))?,
        })
    }

    /// Runs one step. After a complete round, starts again from the first customer.
    pub fn step(&mut self, cutoffs: RetentionCutoffs) -> Result<PurgeProgress> {
        let tables = [&mut self.contacts, &mut self.decisions, &mut self.older_decisions, &mut self.plans];
        if tables.iter().all(|table| table.from.is_none()) && self.totals.after.is_none() {
            self.totals.after = Some(String::new());
            for table in tables {
                table.from = Some(i64::MIN);
            }
        }
        let (contacts, contacts_left) = self.contacts.step(cutoffs.contacts_ms)?;
        let (decisions, decisions_left) = self.decisions.step(cutoffs.stored_decisions_ms())?;
        let (older, older_left) = self.older_decisions.step(cutoffs.decisions_ms)?;
        let (plans, plans_left) = self.plans.step(cutoffs.plans_ms)?;
        let (facts, facts_left) = self.facts.step(cutoffs.facts_ms)?;
        let totals_left = self.totals.step(cutoffs.records_ms)?;
        let inputs_left = self.inputs.execute([cutoffs.stored_inputs_ms()])? == ROWS_MAX;
        let records_left = self.records.execute([cutoffs.records_ms])? == ROWS_MAX;
        let rows_left = self.plain_rows.execute([cutoffs.records_ms])? == ROWS_MAX;
        let has_more = contacts_left
            || decisions_left
            || inputs_left
            || older_left
            || plans_left
            || facts_left
            || records_left
            || rows_left
            || totals_left;
        Ok(PurgeProgress { contacts, decisions: decisions + older, plans, facts, has_more })
    }
}

/// Goes through the quotas by name, and deletes those that have expired.
struct QuotaPurge<'c> {
    names: Statement<'c>,
    remove: Statement<'c>,
    /// The last name of the step before; `None` once the round has reached the end.
    after: Option<String>,
}

impl<'c> QuotaPurge<'c> {
    fn prepare(conn: &'c Connection) -> Result<QuotaPurge<'c>> {
        let names = format!("select name from totals where name > ?1 order by name limit {ROWS_MAX}");
        let remove = conn.prepare("delete from totals where name = ?1")?;
        Ok(QuotaPurge { names: conn.prepare(&names)?, remove, after: None })
    }

    /// Returns whether more names remain.
    fn step(&mut self, now_ms: i64) -> Result<bool> {
        let Some(after) = self.after.take() else { return Ok(false) };
        let mut names: Vec<String> =
            self.names.query_map([after], |row| row.get(0))?.collect::<Result<_>>()?;
        let ended_by_ms = now_ms.saturating_sub(crate::QUOTA_RETENTION_MS);
        for name in &names {
            if crate::quota_store::window_end_ms(name).is_some_and(|end_ms| end_ms <= ended_by_ms) {
                self.remove.execute([name])?;
            }
        }
        self.after = if names.len() == ROWS_MAX { names.pop() } else { None };
        Ok(self.after.is_some())
    }
}

impl<'c> TablePurge<'c> {
    fn prepare(conn: &'c Connection, name: &str) -> Result<TablePurge<'c>> {
        Ok(TablePurge {
            next: conn.prepare(&format!(
                "select customer, at_ms from {name} where customer >= ?1 order by customer, at_ms limit 1"
            ))?,
            remove: conn.prepare(&format!(
                "delete from {name} where (customer, at_ms, id) in (
                     select customer, at_ms, id from {name} where customer = ?1 and at_ms < ?2 limit {ROWS_MAX})"
            ))?,
            from: None,
        })
    }

    /// Returns the number of deleted rows, and whether more customers remain.
    fn step(&mut self, before_ms: i64) -> Result<(u64, bool)> {
        let mut removed = 0;
        for _ in 0..CUSTOMERS_PER_STEP {
            let Some(from) = self.from else { break };
            let key_and_time = |row: &Row<'_>| Ok((row.get::<_, i64>(0)?, row.get::<_, i64>(1)?));
            let Some((customer, oldest_ms)) = self.next.query_row([from], key_and_time).optional()? else {
                self.from = None;
                break;
            };
            let deleted =
                if oldest_ms < before_ms { self.remove.execute(params![customer, before_ms])? } else { 0 };
            removed += deleted as u64;
            if deleted == ROWS_MAX {
                self.from = Some(customer);
                break;
            }
            self.from = customer.checked_add(1);
        }
        Ok((removed, self.from.is_some()))
    }
}
