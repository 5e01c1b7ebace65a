//! The embedded fact log: appended with each turn, read by offset, and stripped of personal data on erasure.
//!
//! There is one writer and its commits are visible at once, so no fact appears behind a reader. It writes log 0; other logs come
//! from imports.

use crate::{FactOffset, FactPage, FactRow, LogInfo, StoredFacts};
use rusqlite::{Connection, OptionalExtension, Result, Row, Statement, params};
use std::ops::Range;
use std::sync::Arc;

/// Rows deleted per purge step.
const PURGED_MAX: usize = 256;

/// The writer's prepared statements for facts.
pub(super) struct FactStatements<'c> {
    put: Statement<'c>,
    anonymize: Statement<'c>,
    /// The last assigned offset. A rolled-back turn leaves a gap.
    last: i64,
}

impl<'c> FactStatements<'c> {
    pub fn prepare(conn: &'c Connection) -> Result<FactStatements<'c>> {
        let last_offset_sql = "select max(coalesce((select max(place) from facts), 0), coalesce((select last from facts_expired), 0))";
        Ok(FactStatements {
            put: conn.prepare(
                "insert or ignore into facts(place, customer, personal, body, log) values(?1,?2,?3,?4,?5)",
            )?,
            anonymize: conn
                .prepare("update facts set customer = null, personal = null where customer = ?1")?,
            last: conn.query_row(last_offset_sql, [], |row| row.get(0))?,
        })
    }

    /// Appends a turn's facts to the log.
    pub fn add(&mut self, customer: &str, facts: &FactRow) -> Result<()> {
        self.last = facts.at_ms.saturating_mul(1000).max(self.last + 1);
        self.put.execute(params![self.last, customer, &facts.personal[..], &facts.body[..], 0]).map(drop)
    }

    pub fn restore(&mut self, turns: &[StoredFacts]) -> Result<()> {
        for turn in turns {
            let customer = turn.customer.as_deref();
            let personal = &turn.personal[..];
            let personal = customer.map(|_| personal);
            self.put.execute(params![
                turn.offset.at_us,
                customer,
                personal,
                &turn.body[..],
                turn.offset.log
            ])?;
            self.last = self.last.max(turn.offset.at_us);
        }
        Ok(())
    }

    /// Removes the customer's identity from its facts, which remain for reporting.
    pub fn anonymize(&mut self, customer: &str) -> Result<()> {
        self.anonymize.execute([customer]).map(drop)
    }
}

/// A reader's prepared statements for facts.
pub(super) struct FactReader<'c> {
    page: Statement<'c>,
    /// Reads log 0. `imported_page` reads the other logs.
    local_page: Statement<'c>,
    imported_page: Statement<'c>,
    next_log: Statement<'c>,
    last_of_log: Statement<'c>,
    last: Statement<'c>,
    by_customer: Statement<'c>,
    expired: Statement<'c>,
}

impl<'c> FactReader<'c> {
    pub fn prepare(conn: &'c Connection) -> Result<FactReader<'c>> {
        let page = |condition: &str| {
            let columns = "place, customer, personal, body, log";
            conn.prepare(&format!("select {columns} from facts where {condition} order by place limit ?3"))
        };
        Ok(FactReader {
            page: page("place >= ?1 and (place > ?1 or log > ?2)")?,
            local_page: page("place > ?1 and log = ?2")?,
            // `log > 0` lets SQLite use the partial index.
            imported_page: page("place > ?1 and log = ?2 and log > 0")?,
            next_log: conn.prepare("select min(log) from facts where log > ?1 and log > 0")?,
            last_of_log: conn
                .prepare("select coalesce(max(place), 0) from facts where log = ?1 and log > 0")?,
            last: conn.prepare("select coalesce(max(place), 0) from facts")?,
            by_customer: conn.prepare(
                "select place, customer, personal, body, log from facts where customer = ?1 and place >= ?2 and place < ?3
                 order by place desc limit ?4",
            )?,
            expired: conn.prepare(
                "select max(coalesce((select last from facts_expired), 0),
                            coalesce((select max(place) from facts where place < ?1), 0))",
            )?,
        })
    }

    /// Reads a customer's facts within an offset range, newest first.
    pub fn by_customer(
        &mut self,
        customer: &str,
        offsets: Range<i64>,
        turns_max: usize,
    ) -> Result<Vec<StoredFacts>> {
        let limit = i64::try_from(turns_max).unwrap_or(i64::MAX);
        self.by_customer
            .query_map(params![customer, offsets.start, offsets.end, limit], facts_from_row)?
            .collect()
    }

    /// Reads the facts after an offset, skipping those older than `before_ms`.
    pub fn page(&mut self, after: Option<FactOffset>, before_ms: i64, turns_max: usize) -> Result<FactPage> {
        let cutoff_us = before_ms.saturating_mul(1000);
        let first = FactOffset { at_us: cutoff_us.saturating_sub(1), log: u32::MAX };
        let from = after.map_or(first, |after| after.max(first));
        let limit = i64::try_from(turns_max).unwrap_or(i64::MAX);
        let turns = self
            .page
            .query_map(params![from.at_us, from.log, limit], facts_from_row)?
            .collect::<Result<Vec<_>>>()?;
        let has_gap = self.has_gap(after.map(|offset| offset.at_us), cutoff_us)?;
        let next = turns.last().map(|last| last.offset).or(after).unwrap_or_default();
        Ok(FactPage { turns, next, has_gap, watermark_us: None })
    }

    /// Like [`Self::page`], but for a single log.
    pub fn page_of_log(
        &mut self,
        log: u32,
        after_us: Option<i64>,
        before_ms: i64,
        turns_max: usize,
    ) -> Result<FactPage> {
        let cutoff_us = before_ms.saturating_mul(1000);
        let last_us = self.last_us(log)?;
        let from_us = after_us.unwrap_or(0).max(cutoff_us.saturating_sub(1));
        let page = if log == 0 { &mut self.local_page } else { &mut self.imported_page };
        let limit = i64::try_from(turns_max).unwrap_or(i64::MAX);
        let turns =
            page.query_map(params![from_us, log, limit], facts_from_row)?.collect::<Result<Vec<_>>>()?;
        let has_gap = (log == 0 || after_us < Some(last_us)) && self.has_gap(after_us, cutoff_us)?;
        let read_us = turns.last().map(|last| last.offset.at_us).or(after_us).unwrap_or(0);
        let at_us = if turns.len() < turns_max { read_us.max(last_us) } else { read_us };
        Ok(FactPage { turns, next: FactOffset { at_us, log }, has_gap, watermark_us: None })
    }

    pub fn logs(&mut self) -> Result<Vec<LogInfo>> {
        let mut logs = Vec::new();
        let mut next = Some(0);
        while let Some(log) = next {
            logs.push(LogInfo { log, last_us: self.last_us(log)?, ..LogInfo::default() });
            next = self.next_log.query_row([log], |row| row.get(0))?;
        }
        Ok(logs)
    }

    /// Returns a log's last offset. For log 0 this is the maximum over all logs, since its next fact is appended after that.
    fn last_us(&mut self, log: u32) -> Result<i64> {
        match log {
            0 => self.last.query_row([], |row| row.get(0)),
            _ => self.last_of_log.query_row([log], |row| row.get(0)),
        }
    }

    /// Call this after reading the page, so that facts expiring in between are reported as a gap instead of silently skipped.
    fn has_gap(&mut self, after_us: Option<i64>, cutoff_us: i64) -> Result<bool> {
        let expired: i64 = self.expired.query_row([cutoff_us], |row| row.get(0))?;
        Ok(after_us.is_some_and(|after_us| after_us < expired))
    }
}

fn facts_from_row(row: &Row<'_>) -> Result<StoredFacts> {
    let customer: Option<String> = row.get(1)?;
    let personal: Option<Vec<u8>> = row.get(2)?;
    Ok(StoredFacts {
        offset: FactOffset { at_us: row.get(0)?, log: row.get(4)? },
        customer: customer.map(Arc::from),
        personal: personal.unwrap_or_default().into(),
        body: Arc::from(row.get_ref(3)?.as_blob()?),
    })
}

/// Deletes expired facts, oldest first, and records the last deleted offset.
pub(super) struct FactPurge<'c> {
    last_expired: Statement<'c>,
    remove: Statement<'c>,
    record_expired: Statement<'c>,
}

impl<'c> FactPurge<'c> {
    pub fn prepare(conn: &'c Connection) -> Result<FactPurge<'c>> {
        Ok(FactPurge {
            last_expired: conn.prepare(&format!(
                "select max(place) from (select place from facts where place < ?1 order by place limit {PURGED_MAX})"
            ))?,
            remove: conn.prepare("delete from facts where place <= ?1")?,
            record_expired: conn.prepare("insert or replace into facts_expired(one, last) values(1, ?1)")?,
        })
    }

    /// Returns the number of deleted facts, and whether more may remain.
    pub fn step(&mut self, before_ms: i64) -> Result<(u64, bool)> {
        let cutoff_us = before_ms.saturating_mul(1000);
        let last = self.last_expired.query_row([cutoff_us], |row| row.get::<_, Option<i64>>(0)).optional()?;
        let Some(last) = last.flatten() else { return Ok((0, false)) };
        self.record_expired.execute([last])?;
        let removed = self.remove.execute([last])?;
        Ok((removed as u64, removed >= PURGED_MAX))
    }
}
