//! What people did: written down by each node, read by all, kept for `audit_days`.
//!
//! One task on each node writes entries as plain rows, many at a time, and tries again until the store has taken them. A customer is
//! named by a keyed pseudonym alone, so that an erasure leaves the proof without the person. Leaves out which calls count.

mod migration;
mod rows;
mod writer;

use crate::access::pseudonyms::Pseudonyms;
use crate::metrics;
use node_api::audit::{AuditEntry, AuditPage};
use playbook::Timestamp;
use playbook::base::customer_id::CustomerId;
use playbook::base::timestamp::DAY_MS;
use rows::{AuditRows, place_of, time_of};
use std::sync::Arc;
use std::time::Duration;
use storage::{Store, StoreError};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, timeout};
use tracing::error;
pub use writer::AuditWriter;

/// Maximum queued entries. Overflow goes only to the process log.
const WAITING_MAX: usize = 4_096;
/// How long a caller waits for its entry to be stored. After that the answer goes out, and the entry waits alone.
const PATIENCE: Duration = Duration::from_secs(1);
/// Time limit per page, so that a search for rare entries still shows progress.
const PAGE_TIME_MAX: Duration = Duration::from_secs(2);
/// Slots that are read side by side.
const SLOTS_AT_ONCE: usize = 16;

/// An entry, and who waits until it is stored.
struct WaitingEntry {
    /// `None`: somebody waits for the entries before.
    entry: Option<AuditEntry>,
    stored: oneshot::Sender<()>,
}

/// The audit of a store.
pub struct AuditLog {
    /// The pseudonyms of this store.
    pub pseudonyms: Arc<Pseudonyms>,
    rows: AuditRows,
    waiting: mpsc::Sender<WaitingEntry>,
}

/// Which entries are wanted.
#[derive(Clone, Debug, Default)]
pub struct AuditFilter {
    /// From when on, and before when.
    pub between: (Option<Timestamp>, Option<Timestamp>),
    /// Whose deeds.
    pub who: Option<String>,
    /// The ids of the customer they are about.
    pub customer: Option<Vec<CustomerId>>,
    /// Only these operations, without their dry runs.
    pub operations: Option<Vec<&'static str>>,
    /// Only those before this place.
    pub before: Option<String>,
    /// How many.
    pub entries_max: usize,
}

impl AuditFilter {
    /// Whether an entry passes the conditions that its key does not show.
    fn accepts(&self, entry: &AuditEntry) -> bool {
        self.who.as_deref().is_none_or(|who| *entry.who == *who)
            && self
                .operations
                .as_ref()
                .is_none_or(|all| !entry.dry_run && all.iter().any(|one| **one == *entry.what))
    }

    /// The first id that it may want, and the first after those.
    fn ids(&self) -> (String, Option<String>) {
        let (from, to) = self.between;
        let end = to.map(|to| place_of(to.ms())).into_iter().chain(self.before.clone()).min();
        (place_of(from.map_or(0, Timestamp::ms)), end)
    }
}

impl AuditLog {
    /// The audit of this store, and who writes it down under the name of this node.
    pub fn new(store: &Arc<dyn Store>, node: &str, kept_days: u32) -> (AuditLog, AuditWriter) {
        let rows = AuditRows { store: Arc::clone(store), kept_ms: i64::from(kept_days) * DAY_MS };
        let pseudonyms = Arc::new(Pseudonyms::new(Arc::clone(store)));
        let (waiting, entries) = mpsc::channel(WAITING_MAX);
        let writer = AuditWriter::new(rows.clone(), Arc::clone(&pseudonyms), node, entries);
        (AuditLog { pseudonyms, rows, waiting }, writer)
    }

    /// Keeps an entry, whose `customer` is an id that is stored as its pseudonym. Returns when it is stored, or when the store takes too long; it is tried again then.
    pub async fn keep(&self, entry: AuditEntry) {
        let (stored, is_stored) = oneshot::channel();
        let Ok(place) = self.waiting.try_reserve() else {
            return log_lost(&entry, "too many entries are queued for the store");
        };
        place.send(WaitingEntry { entry: Some(entry), stored });
        // Too late or not at all: the writer has said why.
        let _ = timeout(PATIENCE, is_stored).await;
    }

    /// Waits until the entries that were kept so far are stored, at most for `patience`.
    pub async fn flush(&self, patience: Duration) {
        let (stored, is_stored) = oneshot::channel();
        let flushed = async {
            self.waiting.send(WaitingEntry { entry: None, stored }).await.ok()?;
            is_stored.await.ok()
        };
        // The writer logs unwritten entries when it is dropped.
        let _ = timeout(patience, flushed).await;
    }

    /// Entries of all nodes, the newest first.
    pub async fn read(&self, mut filter: AuditFilter, now: Timestamp) -> Result<AuditPage, StoreError> {
        let horizon = now.plus_ms(-self.rows.kept_ms);
        let from = filter.between.0.map_or(horizon, |from| from.max(horizon));
        filter.between.0 = Some(from);
        let (mut entries, mut next_cursor) = match &filter.customer {
            Some(ids) => {
                let key = self.pseudonyms.key().await?;
                let mut partitions: Vec<String> =
                    ids.iter().flat_map(|id| key.all_of(id)).map(|name| rows::of_customer(&name)).collect();
                partitions.sort_unstable();
                partitions.dedup();
                (self.rows.newest(&partitions, &filter, filter.entries_max, now.ms()).await?, None)
            }
            None => self.read_slots(&filter, from.ms().max(0), now.ms()).await?,
        };
        entries.sort_by(|one, other| other.id.cmp(&one.id));
        if entries.len() >= filter.entries_max {
            entries.truncate(filter.entries_max);
            next_cursor = entries.last().map(|last| last.id.clone());
        }
        Ok(AuditPage { entries, next_cursor })
    }

    /// Reads slots, the newest first, until they have enough entries. If time runs out before, returns a cursor as well.
    async fn read_slots(
        &self,
        filter: &AuditFilter,
        start_ms: i64,
        now_ms: i64,
    ) -> Result<(Vec<AuditEntry>, Option<String>), StoreError> {
        let (begun, mut entries) = (Instant::now(), Vec::new());
        // Another node's clock may be ahead.
        let mut end_ms =
            filter.ids().1.as_deref().and_then(time_of).unwrap_or(i64::MAX).min(now_ms + DAY_MS) + 1;
        loop {
            let slots = self.rows.slots((start_ms, end_ms), SLOTS_AT_ONCE, now_ms).await?;
            let partitions: Vec<String> = slots.iter().copied().map(rows::of_slot).collect();
            entries.extend(
                self.rows.newest(&partitions, filter, filter.entries_max - entries.len(), now_ms).await?,
            );
            if slots.len() < SLOTS_AT_ONCE || entries.len() >= filter.entries_max {
                return Ok((entries, None));
            }
            end_ms = slots[SLOTS_AT_ONCE - 1];
            if begun.elapsed() > PAGE_TIME_MAX {
                return Ok((entries, Some(place_of(end_ms))));
            }
        }
    }
}

/// Leaves a deed in the log at least.
fn log_lost(entry: &AuditEntry, why: &str) {
    metrics::count_lost_audit_entry();
    error!(who = &*entry.who, what = &*entry.what, about = entry.about, "an audit log entry was lost: {why}");
}

#[cfg(test)]
mod tests;
