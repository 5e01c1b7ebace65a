//! Deltas of busy customers: appended to one table, and folded into their rows later.
//!
//! An in-place update writes a page twice, whereas all deltas of a commit share one page, and a row is written once for many
//! deltas. A customer's state is its row plus its deltas with higher revisions. The writer reports each transaction's outcome.

use super::latest::{LatestState, LatestStates};
use crate::{Fence, Save, StoredCustomer, delta};
use rusqlite::{Connection, Error, OptionalExtension, Result, Row, Statement, ffi, params};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

/// Changes that are kept, and with them what is to be read after a crash.
const KEPT_MAX: usize = 1 << 17;
/// A longer change gains little beside a page.
const CHANGE_BYTES_MAX: usize = 2_048;
/// Larger customers are written in place: after a crash each change costs a copy of its customer.
const SNAPSHOT_BYTES_MAX: usize = 128 << 10;
/// About so many customers are remembered to have been saved. Who comes more rarely would be folded after each change.
const LATELY_COUNT: usize = 1 << 15;
/// A step of folding drops so many changes at most for each row that it may write.
const CHANGES_PER_ROW: usize = 16;

/// The writer's side of the table.
pub(super) struct Changes<'c> {
    conn: &'c Connection,
    latest: &'c LatestStates,
    add: Statement<'c>,
    read_row: Statement<'c>,
    write_row: Statement<'c>,
    remove: Statement<'c>,
    /// Oldest first. May name changes that were rolled back or erased, and never lacks one.
    kept: VecDeque<KeptChange>,
    kept_bytes: usize,
    /// How many of them the open transaction has dropped.
    dropped_count: usize,
    last_number: i64,
    /// Whether memory is known to say what the file says.
    is_certain: bool,
    bytes_max: usize,
    saved_lately: Vec<i64>,
}

struct KeptChange {
    number: i64,
    key: i64,
    bytes: usize,
}

impl<'c> Changes<'c> {
    /// Of use after [`Changes::make_certain`].
    pub fn prepare(conn: &'c Connection, latest: &'c LatestStates, bytes_max: usize) -> Result<Changes<'c>> {
        Ok(Changes {
            conn,
            latest,
            add: conn.prepare(
                "insert into changes(number, customer, fence, revision, body) values(?1,?2,?3,?4,?5)",
            )?,
            read_row: conn.prepare("select id, fence, revision, snapshot from customers where key = ?1")?,
            write_row: conn
                .prepare("update customers set fence = ?2, revision = ?3, snapshot = ?4 where key = ?1")?,
            remove: conn.prepare("delete from changes where number between ?1 and ?2")?,
            kept: VecDeque::new(),
            kept_bytes: 0,
            dropped_count: 0,
            last_number: 0,
            is_certain: false,
            bytes_max,
            saved_lately: vec![0; LATELY_COUNT],
        })
    }

    /// Works out the latest states from the file, unless they are known. Writes nothing.
    pub fn make_certain(&mut self) -> Result<()> {
        if self.is_certain {
            return Ok(());
        }
        let mut all = self
            .conn
            .prepare("select number, customer, fence, revision, body from changes order by number")?;
        let (mut states, mut kept) = (BTreeMap::new(), VecDeque::new());
        let mut rows = all.query([])?;
        while let Some(row) = rows.next()? {
            let (number, key, body) = (row.get(0)?, row.get(1)?, row.get_ref(4)?.as_blob()?);
            let (fence, revision) = (Fence(row.get::<_, i64>(2)? as u64), row.get::<_, i64>(3)? as u64);
            kept.push_back(KeptChange { number, key, bytes: body.len() });
            let before = match states.get(&key).cloned() {
                Some(before) => before,
                None => self.row(key, number).optional()?.ok_or_else(|| damaged(number))?,
            };
            if revision > before.stored.revision {
                let after = delta::apply(&before.stored.snapshot, body);
                let after = after
                    .filter(|_| revision == before.stored.revision + 1)
                    .ok_or_else(|| damaged(number))?;
                let stored = StoredCustomer { fence, revision, snapshot: after.into() };
                states.insert(key, LatestState { stored, ..before });
            }
        }
        self.last_number = kept.back().map_or(0, |last| last.number);
        self.kept_bytes = kept.iter().map(|change| change.bytes).sum();
        self.kept = kept;
        self.latest.stage_none();
        states.into_iter().for_each(|(key, state)| self.latest.stage(key, Some(state)));
        self.latest.commit();
        self.is_certain = true;
        Ok(())
    }

    /// The customer under a key, if its row is behind.
    pub fn latest(&self, key: i64) -> Option<LatestState> {
        self.latest.get(key)
    }

    /// Stores the next state of a customer who has a row: as a change, or in place. `latest` is what [`Changes::latest`] says.
    pub fn save(&mut self, key: i64, latest: Option<LatestState>, save: &Save) -> Result<()> {
        let stored = StoredCustomer {
            fence: save.fence,
            revision: save.revision,
            snapshot: Arc::clone(&save.snapshot),
        };
        let (number, is_behind) = (self.last_number + 1, latest.is_some());
        let is_busy = self.on_saved(key) || is_behind;
        // Where folding fails or falls behind, nothing grows without bound.
        if is_busy && save.snapshot.len() <= SNAPSHOT_BYTES_MAX && !self.holds_percent(125) {
            let before = latest.map_or_else(|| self.row(key, number), Ok)?;
            if before.stored.revision + 1 == save.revision
                && let Some(body) =
                    delta::diff_within(&before.stored.snapshot, &save.snapshot, CHANGE_BYTES_MAX)
            {
                self.add.execute(params![number, key, save.fence.0 as i64, save.revision as i64, body])?;
                self.last_number = number;
                self.kept.push_back(KeptChange { number, key, bytes: body.len() });
                self.kept_bytes += body.len();
                self.latest.stage(key, Some(LatestState { stored, ..before }));
                return Ok(());
            }
        }
        if is_behind {
            self.latest.stage(key, None);
        }
        self.write_in_place(key, &stored)
    }

    /// Removes all changes of a customer, those too that are in its row already.
    pub fn erase(&mut self, key: i64) -> Result<()> {
        for change in self.kept.iter().filter(|change| change.key == key) {
            self.remove.execute([change.number, change.number])?;
        }
        self.latest.stage(key, None);
        Ok(())
    }

    /// Whether it is time to fold.
    pub fn is_full(&self) -> bool {
        !self.is_empty() && self.holds_percent(100)
    }

    pub fn is_empty(&self) -> bool {
        self.kept.is_empty()
    }

    /// Drops the oldest changes, and writes the rows that lack them: so many at most, in the order of their keys.
    pub fn fold(&mut self, rows_max: usize) -> Result<()> {
        let (mut behind, mut last) = (BTreeMap::new(), 0);
        for change in self.kept.iter().skip(self.dropped_count).take(rows_max * CHANGES_PER_ROW) {
            if behind.len() == rows_max {
                break;
            }
            if let Some(state) = self.latest.get(change.key).filter(|state| state.since <= change.number) {
                behind.insert(change.key, state.stored);
            }
            last = change.number;
            self.dropped_count += 1;
        }
        for (key, stored) in behind {
            self.write_in_place(key, &stored)?;
            self.latest.stage(key, None);
        }
        self.remove.execute([0, last]).map(drop)
    }

    pub fn on_committed(&mut self) {
        let dropped = self.kept.drain(..std::mem::take(&mut self.dropped_count));
        self.kept_bytes -= dropped.map(|change| change.bytes).sum::<usize>();
        self.latest.commit();
    }

    pub fn on_rolled_back(&mut self) {
        self.dropped_count = 0;
        self.latest.roll_back();
    }

    /// A commit may or may not have reached the file.
    pub fn on_unknown_outcome(&mut self) {
        self.is_certain = false;
    }

    /// Whether so much of one of the bounds is reached.
    fn holds_percent(&self, percent: usize) -> bool {
        self.kept.len() >= KEPT_MAX / 100 * percent
            || self.kept_bytes + self.latest.bytes() >= (self.bytes_max / 100).saturating_mul(percent)
    }

    /// Whether the customer was saved a short while ago, too.
    fn on_saved(&mut self, key: i64) -> bool {
        // The low bits of a key are nearly always 0.
        let place = (key as u64 >> 3) as usize % LATELY_COUNT;
        std::mem::replace(&mut self.saved_lately[place], key) == key
    }

    fn row(&mut self, key: i64, since: i64) -> Result<LatestState> {
        self.read_row.query_row([key], |row: &Row<'_>| {
            let stored = StoredCustomer {
                fence: Fence(row.get::<_, i64>(1)? as u64),
                revision: row.get::<_, i64>(2)? as u64,
                snapshot: row.get_ref(3)?.as_blob()?.into(),
            };
            Ok(LatestState { id: row.get_ref(0)?.as_str()?.into(), stored, since })
        })
    }

    fn write_in_place(&mut self, key: i64, stored: &StoredCustomer) -> Result<()> {
        let row = params![key, stored.fence.0 as i64, stored.revision as i64, &stored.snapshot[..]];
        self.write_row.execute(row).map(drop)
    }
}

/// However the writer ends, no reader is left waiting for its transaction.
impl Drop for Changes<'_> {
    fn drop(&mut self) {
        self.latest.roll_back();
    }
}

fn damaged(number: i64) -> Error {
    let text = format!("row {number} of the table `changes` does not fit its customer: restore a backup");
    Error::SqliteFailure(ffi::Error::new(ffi::SQLITE_CORRUPT), Some(text))
}
