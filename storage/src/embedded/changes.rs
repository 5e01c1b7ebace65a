//! Deltas (changes) of frequently saved customers: appended to one table, and later compacted into the customers' rows.
//!
//! An in-place update writes a page twice, whereas all deltas of a commit share one page, and a row is written once for many
//! deltas. A customer's state is its row plus its deltas with higher revisions. The writer reports each transaction's outcome.

use super::latest::{LatestState, LatestStates};
use crate::{Fence, Save, StoredCustomer, delta};
use rusqlite::{Connection, Error, OptionalExtension, Result, Row, Statement, ffi, params};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

/// The number of deltas that triggers compaction. It bounds the recovery work after a crash.
const PENDING_MAX: usize = 1 << 17;
/// A larger delta saves little compared with writing a page.
const DELTA_BYTES_MAX: usize = 2_048;
/// Larger snapshots are written in place, because crash recovery copies the snapshot once per delta.
const SNAPSHOT_BYTES_MAX: usize = 128 << 10;
/// The size of the cache of recently saved customers. Those saved less often would be compacted after every delta.
const RECENT_SAVE_SLOTS: usize = 1 << 15;
/// The maximum number of deltas that a compaction step drops per row that it may write.
const DELTAS_PER_ROW: usize = 16;

/// The writer's view of the `changes` table.
pub(super) struct Changes<'c> {
    conn: &'c Connection,
    latest: &'c LatestStates,
    add: Statement<'c>,
    read_row: Statement<'c>,
    write_row: Statement<'c>,
    remove: Statement<'c>,
    /// All stored deltas, oldest first. May also include some that were rolled back or erased.
    pending: VecDeque<PendingDelta>,
    pending_bytes: usize,
    /// The number of `pending` entries that the open transaction has dropped.
    dropped_count: usize,
    last_number: i64,
    /// Whether the in-memory state is known to match the file.
    is_synced: bool,
    bytes_max: usize,
    recent_saves: Vec<i64>,
}

struct PendingDelta {
    number: i64,
    key: i64,
    bytes: usize,
}

impl<'c> Changes<'c> {
    /// Call [`Changes::ensure_synced`] before using the result.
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
            pending: VecDeque::new(),
            pending_bytes: 0,
            dropped_count: 0,
            last_number: 0,
            is_synced: false,
            bytes_max,
            recent_saves: vec![0; RECENT_SAVE_SLOTS],
        })
    }

    /// Rebuilds the latest states from the file, unless they are already in sync. Read-only.
    pub fn ensure_synced(&mut self) -> Result<()> {
        if self.is_synced {
            return Ok(());
        }

        let mut select_all = self
            .conn
            .prepare("select number, customer, fence, revision, body from changes order by number")?;
        let mut states = BTreeMap::new();
        let mut pending = VecDeque::new();
        let mut rows = select_all.query([])?;
        while let Some(row) = rows.next()? {
            let number = row.get(0)?;
            let key = row.get(1)?;
            let body = row.get_ref(4)?.as_blob()?;
            let fence = Fence(row.get::<_, i64>(2)? as u64);
            let revision = row.get::<_, i64>(3)? as u64;
            pending.push_back(PendingDelta { number, key, bytes: body.len() });

            let before = match states.get(&key).cloned() {
                Some(before) => before,
                None => self.load_row(key, number).optional()?.ok_or_else(|| corrupt_delta(number))?,
            };
            if revision <= before.stored.revision {
                // A compaction has already written this delta into the row.
                continue;
            }
            if revision != before.stored.revision + 1 {
                return Err(corrupt_delta(number));
            }

            let after = delta::apply(&before.stored.snapshot, body).ok_or_else(|| corrupt_delta(number))?;
            let stored = StoredCustomer::new(fence, revision, after.into());
            states.insert(key, LatestState { stored, ..before });
        }

        self.last_number = pending.back().map_or(0, |last| last.number);
        self.pending_bytes = pending.iter().map(|change| change.bytes).sum();
        self.pending = pending;

        self.latest.stage_clear();
        for (key, state) in states {
            self.latest.stage(key, Some(state));
        }
        self.latest.commit();
        self.is_synced = true;
        Ok(())
    }

    /// Returns a customer's latest state, if it has uncompacted deltas.
    pub fn latest(&self, key: i64) -> Option<LatestState> {
        self.latest.get(key)
    }

    /// Stores an existing customer's next state, as a delta or in place. `latest` is the result of [`Changes::latest`].
    pub fn save(&mut self, key: i64, latest: Option<LatestState>, save: &Save) -> Result<()> {
        let stored = StoredCustomer::new(save.fence, save.revision, Arc::clone(&save.snapshot));
        let number = self.last_number + 1;
        let has_deltas = latest.is_some();
        let is_hot = self.record_save(key) || has_deltas;

        // The cap bounds growth if compaction fails or lags.
        if is_hot && save.snapshot.len() <= SNAPSHOT_BYTES_MAX && !self.usage_reaches(125) {
            let before = latest.map_or_else(|| self.load_row(key, number), Ok)?;
            if before.stored.revision + 1 == save.revision
                && let Some(body) =
                    delta::diff_within(&before.stored.snapshot, &save.snapshot, DELTA_BYTES_MAX)
            {
                self.add.execute(params![number, key, save.fence.0 as i64, save.revision as i64, body])?;
                self.last_number = number;
                self.pending.push_back(PendingDelta { number, key, bytes: body.len() });
                self.pending_bytes += body.len();
                self.latest.stage(key, Some(LatestState { stored, ..before }));
                return Ok(());
            }
        }

        if has_deltas {
            self.latest.stage(key, None);
        }
        self.write_in_place(key, &stored)
    }

    /// Removes all of a customer's deltas, including those already compacted into its row.
    pub fn erase(&mut self, key: i64) -> Result<()> {
        for change in self.pending.iter().filter(|change| change.key == key) {
            self.remove.execute([change.number, change.number])?;
        }
        self.latest.stage(key, None);
        Ok(())
    }

    /// Whether it is time to compact.
    pub fn is_full(&self) -> bool {
        !self.is_empty() && self.usage_reaches(100)
    }

    pub fn is_empty(&self) -> bool {
        self.pending.is_empty()
    }

    /// Drops the oldest deltas and updates the rows that lack them, at most `rows_max` rows, in key order.
    pub fn compact(&mut self, rows_max: usize) -> Result<()> {
        let mut stale_rows = BTreeMap::new();
        let mut last = 0;
        for change in self.pending.iter().skip(self.dropped_count).take(rows_max * DELTAS_PER_ROW) {
            if stale_rows.len() == rows_max {
                break;
            }
            if let Some(state) =
                self.latest.get(change.key).filter(|state| state.first_delta <= change.number)
            {
                stale_rows.insert(change.key, state.stored);
            }
            last = change.number;
            self.dropped_count += 1;
        }

        for (key, stored) in stale_rows {
            self.write_in_place(key, &stored)?;
            self.latest.stage(key, None);
        }
        self.remove.execute([0, last]).map(drop)
    }

    pub fn on_committed(&mut self) {
        let dropped = self.pending.drain(..std::mem::take(&mut self.dropped_count));
        self.pending_bytes -= dropped.map(|change| change.bytes).sum::<usize>();
        self.latest.commit();
    }

    pub fn on_rolled_back(&mut self) {
        self.dropped_count = 0;
        self.latest.roll_back();
    }

    /// A commit may or may not have reached the file.
    pub fn on_unknown_outcome(&mut self) {
        self.is_synced = false;
    }

    /// Whether the delta count or memory use has reached `percent` of its limit.
    fn usage_reaches(&self, percent: usize) -> bool {
        self.pending.len() >= PENDING_MAX / 100 * percent
            || self.pending_bytes + self.latest.bytes() >= (self.bytes_max / 100).saturating_mul(percent)
    }

    /// Records a save, and returns whether the customer was also saved recently.
    fn record_save(&mut self, key: i64) -> bool {
        // The low bits of a key are nearly always 0.
        let slot = (key as u64 >> 3) as usize % RECENT_SAVE_SLOTS;
        std::mem::replace(&mut self.recent_saves[slot], key) == key
    }

    fn load_row(&mut self, key: i64, first_delta: i64) -> Result<LatestState> {
        self.read_row.query_row([key], |row: &Row<'_>| {
            let stored = StoredCustomer::new(
                Fence(row.get::<_, i64>(1)? as u64),
                row.get::<_, i64>(2)? as u64,
                row.get_ref(3)?.as_blob()?.into(),
            );
            Ok(LatestState { id: row.get_ref(0)?.as_str()?.into(), stored, first_delta })
        })
    }

    fn write_in_place(&mut self, key: i64, stored: &StoredCustomer) -> Result<()> {
        let row = params![key, stored.fence.0 as i64, stored.revision as i64, &stored.snapshot[..]];
        self.write_row.execute(row).map(drop)
    }
}

/// Wakes readers that wait for the open transaction, even if the writer panics.
impl Drop for Changes<'_> {
    fn drop(&mut self) {
        self.latest.roll_back();
    }
}

fn corrupt_delta(number: i64) -> Error {
    let text = format!("row {number} of the table `changes` does not fit its customer: restore a backup");
    Error::SqliteFailure(ffi::Error::new(ffi::SQLITE_CORRUPT), Some(text))
}
