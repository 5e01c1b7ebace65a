//! Writes queued audit entries in batches.

use super::rows::{AuditRows, time_prefix};
use super::{QueuedEntry, log_lost};
use crate::access::pseudonyms::Pseudonyms;
use node_api::audit::AuditEntry;
use node_runtime::random::random;
use std::sync::Arc;
use std::time::Duration;
use storage::StoreError;
use tokio::sync::mpsc;
use tokio::time::sleep;
use tracing::{info, warn};

const BATCH_SIZE: usize = 64;
/// The delay after a failed write.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Writes one node's audit entries.
pub struct AuditWriter {
    rows: AuditRows,
    pseudonyms: Arc<Pseudonyms>,
    /// The suffix of every id: the node's name, and random digits unique to this process.
    suffix: String,
    entries: mpsc::Receiver<QueuedEntry>,
    /// Entries that were dequeued but are not stored yet.
    in_flight: Vec<AuditEntry>,
    /// The latest timestamp in an id, and the sequence number since then.
    last: (i64, u32),
}

impl Drop for AuditWriter {
    fn drop(&mut self) {
        let queued = std::iter::from_fn(|| self.entries.try_recv().ok()).filter_map(|queued| queued.entry);
        for entry in self.in_flight.drain(..).chain(queued) {
            log_lost(&entry, "the node is stopping, and the store has not accepted it");
        }
    }
}

impl AuditWriter {
    pub(super) fn new(
        rows: AuditRows,
        pseudonyms: Arc<Pseudonyms>,
        node: &str,
        entries: mpsc::Receiver<QueuedEntry>,
    ) -> Self {
        let suffix = format!("{node}-{}", hex::encode(random::<2>().unwrap_or_default()));
        AuditWriter { rows, pseudonyms, suffix, entries, in_flight: Vec::new(), last: (0, 0) }
    }

    /// Writes until the log is dropped and the queue is empty.
    pub async fn run(&mut self) {
        loop {
            let mut batch = Vec::new();
            if self.entries.recv_many(&mut batch, BATCH_SIZE).await == 0 {
                return;
            }
            let (entries, callers): (Vec<_>, Vec<_>) =
                batch.into_iter().map(|queued| (queued.entry, queued.stored)).unzip();
            for entry in entries.into_iter().flatten() {
                let id = self.next_id(entry.at.0.ms());
                self.in_flight.push(AuditEntry { id, ..entry });
            }
            let mut has_failed = false;
            while let Err(error) = self.write_in_flight().await {
                if !has_failed {
                    warn!(%error, entries = self.in_flight.len(), "the audit log is waiting for the store");
                }
                has_failed = true;
                sleep(RETRY_DELAY).await;
            }
            self.in_flight.clear();
            if has_failed {
                info!("the audit log is being written again");
            }
            for caller in callers {
                // The caller may have stopped waiting.
                let _ = caller.send(());
            }
        }
    }

    async fn write_in_flight(&self) -> Result<(), StoreError> {
        let mut entries = self.in_flight.clone();
        let Some(now_ms) = entries.last().map(|entry| entry.at.0.ms()) else { return Ok(()) };
        for customer in entries.iter_mut().filter_map(|entry| entry.customer.as_mut()) {
            *customer = self.pseudonyms.key().await?.pseudonym(customer);
        }
        self.rows.write(&entries, now_ms).await
    }

    /// Returns a unique id, even if the clock was set back.
    fn next_id(&mut self, at_ms: i64) -> String {
        let (last_ms, number) = self.last;
        self.last = if at_ms > last_ms { (at_ms, 0) } else { (last_ms, number + 1) };
        format!("{}-{:06}-{}", time_prefix(at_ms), self.last.1, self.suffix)
    }
}
