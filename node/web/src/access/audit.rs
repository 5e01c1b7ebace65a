//! What people did: written down by each node, read by all, kept for `audit_days`.
//!
//! Entries are lines in notes of the store that all nodes share: a node's notes of one day are numbered, and a new one begins when the
//! last is full. One task writes them, many entries at a time, and tries again until the store has taken them. A customer is named
//! by pseudonym alone, so that an erasure leaves the proof without the person. Leaves out which calls count.

mod pages;
mod writer;

use crate::metrics;
use actors::Timestamp;
use actors::base::timestamp::DAY_MS;
use node_api::audit::{AuditEntry, AuditPage};
use pages::{AuditPages, day_of};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use storage::{Store, StoreError};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, timeout};
use tracing::error;
pub use writer::AuditWriter;

/// Entries that wait for the store at most. Of more, only the log tells.
const WAITING_MAX: usize = 4_096;
/// How long a caller waits for its entry to be stored. After that the answer goes out, and the entry waits alone.
const PATIENCE: Duration = Duration::from_secs(1);
/// A page is answered after this time, however far it has come, so that who looks for something rare hears of it.
const PAGE_TIME_MAX: Duration = Duration::from_secs(2);

/// An entry, and who waits until it is stored.
struct WaitingEntry {
    /// `None`: somebody waits for the entries before.
    entry: Option<AuditEntry>,
    stored: oneshot::Sender<()>,
}

/// The audit of a store.
pub struct AuditLog {
    pages: AuditPages,
    waiting: mpsc::Sender<WaitingEntry>,
}

/// Which entries are wanted.
#[derive(Clone, Debug, Default)]
pub struct AuditFilter {
    /// From when on, and before when.
    pub between: (Option<Timestamp>, Option<Timestamp>),
    /// Whose deeds.
    pub who: Option<String>,
    /// The pseudonyms of the customer they are about.
    pub customer: Option<BTreeSet<String>>,
    /// Only those before this place.
    pub before: Option<String>,
    /// How many.
    pub entries_max: usize,
}

impl AuditFilter {
    fn wants(&self, entry: &AuditEntry) -> bool {
        let (from, to) = self.between;
        self.before.as_ref().is_none_or(|before| entry.id < *before)
            && from.is_none_or(|from| entry.at.0 >= from)
            && to.is_none_or(|to| entry.at.0 < to)
            && self.who.as_deref().is_none_or(|who| *entry.who == *who)
            && self
                .customer
                .as_ref()
                .is_none_or(|ids| entry.customer.as_ref().is_some_and(|id| ids.contains(id)))
    }
}

impl AuditLog {
    /// The audit of this store, and who writes it down under the name of this node.
    #[must_use]
    pub fn new(store: &Arc<dyn Store>, node: &str) -> (AuditLog, AuditWriter) {
        let pages = AuditPages::of(Arc::clone(store));
        let (waiting, entries) = mpsc::channel(WAITING_MAX);
        (AuditLog { pages: pages.clone(), waiting }, AuditWriter::new(pages, node, entries))
    }

    /// Keeps an entry. Returns when it is stored, or when the store takes too long; it is tried again then.
    pub async fn keep(&self, entry: AuditEntry) {
        let (stored, is_stored) = oneshot::channel();
        let Ok(place) = self.waiting.try_reserve() else {
            return tell_lost(&entry, "too many wait for the store");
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
        // The writer tells of what is left when it is dropped.
        let _ = timeout(patience, flushed).await;
    }

    /// Entries of all nodes, the newest first.
    ///
    /// # Errors
    /// Those of the store.
    pub async fn read(
        &self,
        wish: AuditFilter,
        now: Timestamp,
        kept_days: u32,
    ) -> Result<AuditPage, StoreError> {
        let begun = Instant::now();
        let horizon = now.plus_ms(-i64::from(kept_days) * DAY_MS);
        let first = day_of(wish.between.0.map_or(horizon, |from| from.max(horizon)).ms());
        let before = wish.before.as_deref().and_then(pages::time_of);
        let last_ms = [Some(now.ms()), wish.between.1.map(Timestamp::ms), before].into_iter().flatten().min();
        let nodes = self.pages.nodes().await?;
        let mut entries: Vec<AuditEntry> = Vec::new();
        for day in (first..=day_of(last_ms.unwrap_or_default())).rev() {
            let left = wish.entries_max - entries.len();
            let mut of_day = Vec::new();
            for node in &nodes {
                of_day.extend(self.pages.newest(node, day, left, |entry| wish.wants(entry)).await?);
            }
            of_day.sort_by(|a, b| b.id.cmp(&a.id));
            of_day.truncate(left);
            entries.extend(of_day);
            if entries.len() >= wish.entries_max {
                let next_cursor = entries.last().map(|last| last.id.clone());
                return Ok(AuditPage { entries, next_cursor });
            }
            if begun.elapsed() > PAGE_TIME_MAX && day > first {
                return Ok(AuditPage { entries, next_cursor: Some(pages::place_of(day * DAY_MS)) });
            }
        }
        Ok(AuditPage { entries, next_cursor: None })
    }

    /// Removes what is older than so many days. One node does it for all.
    ///
    /// # Errors
    /// Those of the store.
    pub async fn purge(&self, now: Timestamp, kept_days: u32) -> Result<(), StoreError> {
        self.pages.purge(day_of(now.ms()) - i64::from(kept_days), day_of(now.ms())).await
    }
}

/// Leaves a deed in the log at least.
fn tell_lost(entry: &AuditEntry, why: &str) {
    metrics::count_lost_audit_entry();
    error!(
        who = &*entry.who,
        what = &*entry.what,
        about = entry.about,
        "an entry of the audit is lost: {why}"
    );
}

#[cfg(test)]
mod tests;
