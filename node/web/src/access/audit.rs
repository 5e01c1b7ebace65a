//! The audit log of user actions. Each node writes its own entries, any node can read all of them, and they expire after `audit_days`.
//!
//! One task per node writes entries as plain rows in batches, and retries until the store accepts them. Customers appear only as keyed
//! pseudonyms, so an erasure leaves the record without identifying the person. The HTTP layer decides which calls are audited.

mod migration;
mod rows;
mod writer;

use crate::access::pseudonyms::Pseudonyms;
use crate::metrics;
use node_api::audit::{AuditEntry, AuditPage};
use playbook::Timestamp;
use playbook::base::customer_id::CustomerId;
use playbook::base::timestamp::DAY_MS;
use rows::{AuditRows, parse_time_prefix, time_prefix};
use std::sync::Arc;
use std::time::Duration;
use storage::{Store, StoreError};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, timeout};
use tracing::error;
pub use writer::AuditWriter;

/// Maximum queued entries. Overflow goes only to the process log.
const QUEUE_CAPACITY: usize = 4_096;
/// How long a caller waits for its entry to be stored. After that the response is sent, and the entry stays queued.
const WRITE_TIMEOUT: Duration = Duration::from_secs(1);
/// Time limit per page, so that a search for rare entries still shows progress.
const PAGE_TIME_MAX: Duration = Duration::from_secs(2);
/// The number of slots that are read concurrently.
const CONCURRENT_SLOTS: usize = 16;

/// A queued entry, with a channel that signals when it is stored.
struct QueuedEntry {
    /// `None` is a flush marker, which only waits for earlier entries.
    entry: Option<AuditEntry>,
    stored: oneshot::Sender<()>,
}

/// A store's audit log.
pub struct AuditLog {
    pub pseudonyms: Arc<Pseudonyms>,
    rows: AuditRows,
    queue: mpsc::Sender<QueuedEntry>,
}

/// Selects audit entries.
#[derive(Clone, Debug, Default)]
pub struct AuditFilter {
    /// The start (inclusive) and end (exclusive) of the time range.
    pub time_range: (Option<Timestamp>, Option<Timestamp>),
    /// The name of the caller who acted.
    pub actor: Option<String>,
    /// All ids of the customer that the entries concern.
    pub customer: Option<Vec<CustomerId>>,
    /// Only these operations, without their dry runs.
    pub operations: Option<Vec<&'static str>>,
    /// Only entries before this cursor.
    pub before: Option<String>,
    /// The page size.
    pub entries_max: usize,
}

impl AuditFilter {
    /// Whether an entry passes the conditions that its key does not show.
    fn accepts(&self, entry: &AuditEntry) -> bool {
        self.actor.as_deref().is_none_or(|actor| *entry.who == *actor)
            && self.operations.as_ref().is_none_or(|operations| {
                !entry.dry_run && operations.iter().any(|operation| **operation == *entry.what)
            })
    }

    /// The half-open range of entry ids that can match.
    fn id_range(&self) -> (String, Option<String>) {
        let (from, to) = self.time_range;
        let end = to.map(|to| time_prefix(to.ms())).into_iter().chain(self.before.clone()).min();
        (time_prefix(from.map_or(0, Timestamp::ms)), end)
    }
}

impl AuditLog {
    /// Creates the log and this node's writer.
    pub fn new(store: &Arc<dyn Store>, node: &str, retention_days: u32) -> (AuditLog, AuditWriter) {
        let rows = AuditRows { store: Arc::clone(store), retention_ms: i64::from(retention_days) * DAY_MS };
        let pseudonyms = Arc::new(Pseudonyms::new(Arc::clone(store)));
        let (queue, entries) = mpsc::channel(QUEUE_CAPACITY);
        let writer = AuditWriter::new(rows.clone(), Arc::clone(&pseudonyms), node, entries);
        (AuditLog { pseudonyms, rows, queue }, writer)
    }

    /// Records an entry; its `customer` id is stored as a pseudonym. Returns when the entry is stored, or after a timeout, in which case
    /// the writer keeps retrying.
    pub async fn record(&self, entry: AuditEntry) {
        let (stored, is_stored) = oneshot::channel();
        let Ok(permit) = self.queue.try_reserve() else {
            return log_lost(&entry, "too many entries are queued for the store");
        };
        permit.send(QueuedEntry { entry: Some(entry), stored });
        // The writer logs any delay or failure.
        let _ = timeout(WRITE_TIMEOUT, is_stored).await;
    }

    /// Waits up to `max_wait` for all entries recorded so far to be stored.
    pub async fn flush(&self, max_wait: Duration) {
        let (stored, is_stored) = oneshot::channel();
        let flushed = async {
            self.queue.send(QueuedEntry { entry: None, stored }).await.ok()?;
            is_stored.await.ok()
        };
        // The writer logs unwritten entries when it is dropped.
        let _ = timeout(max_wait, flushed).await;
    }

    /// Entries of all nodes, the newest first.
    pub async fn read(&self, mut filter: AuditFilter, now: Timestamp) -> Result<AuditPage, StoreError> {
        let horizon = now.plus_ms(-self.rows.retention_ms);
        let from = filter.time_range.0.map_or(horizon, |from| from.max(horizon));
        filter.time_range.0 = Some(from);
        let (mut entries, mut next_cursor) = match &filter.customer {
            Some(ids) => {
                let key = self.pseudonyms.key().await?;
                let mut partitions: Vec<String> = ids
                    .iter()
                    .flat_map(|id| key.all_pseudonyms(id))
                    .map(|name| rows::customer_partition(&name))
                    .collect();
                partitions.sort_unstable();
                partitions.dedup();
                (self.rows.newest(&partitions, &filter, filter.entries_max, now.ms()).await?, None)
            }
            None => self.read_slots(&filter, from.ms().max(0), now.ms()).await?,
        };
        entries.sort_by(|a, b| b.id.cmp(&a.id));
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
        let started = Instant::now();
        let mut entries = Vec::new();
        // Another node's clock may be ahead.
        let mut end_ms = filter
            .id_range()
            .1
            .as_deref()
            .and_then(parse_time_prefix)
            .unwrap_or(i64::MAX)
            .min(now_ms + DAY_MS)
            + 1;
        loop {
            let slots = self.rows.slots((start_ms, end_ms), CONCURRENT_SLOTS, now_ms).await?;
            let partitions: Vec<String> = slots.iter().copied().map(rows::slot_partition).collect();
            entries.extend(
                self.rows.newest(&partitions, filter, filter.entries_max - entries.len(), now_ms).await?,
            );
            if slots.len() < CONCURRENT_SLOTS || entries.len() >= filter.entries_max {
                return Ok((entries, None));
            }
            end_ms = slots[CONCURRENT_SLOTS - 1];
            if started.elapsed() > PAGE_TIME_MAX {
                return Ok((entries, Some(time_prefix(end_ms))));
            }
        }
    }
}

/// Writes an entry that could not be stored to the process log.
fn log_lost(entry: &AuditEntry, reason: &str) {
    metrics::count_lost_audit_entry();
    error!(
        who = &*entry.who,
        what = &*entry.what,
        about = entry.about,
        reason,
        "an audit log entry was lost"
    );
}

#[cfg(test)]
mod tests;
