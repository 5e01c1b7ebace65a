//! Distributes the table of outcome counts that decisions use. The merger publishes it, and every node fetches it by id when notified.

use super::merger::Merger;
use super::{FALLBACK_INTERVAL, TICK, idle_with_timeout};
use crate::learner::run_blocking;
use actors::serving::outcome_counts::{CURRENT_TABLE, load_outcome_counts, load_outcome_counts_with_base};
use actors::serving::tables::DeltaChain;
use learning::OutcomeCountsTable;
use node_runtime::jobs::{Job, JobContext};
use node_runtime::store::kv::{Document, Format, Revision};
use node_web::Core;
use playbook::Timestamp;
use std::sync::Arc;
use storage::{Store, StoreError};
use tokio::time::Instant;
use training::schedule::table_is_due;

/// Starts the job that loads the latest table on this node.
pub(super) fn start_job(core: &Arc<Core>) {
    let job = Job::periodic("outcome_table", FALLBACK_INTERVAL)
        .watching(CURRENT_TABLE)
        .retry_after(super::RETRY_AFTER);
    core.on_every_node(job, async |core, job| {
        let active = loop {
            match core.node.playbook() {
                Some(active) => break active,
                None => idle_with_timeout(job, TICK).await,
            };
        };
        let current = active.outcome_counts.as_deref();
        let id = core.store.value(CURRENT_TABLE).await?;
        if let Some(id) = id.filter(|id| current.is_none_or(|current| **current.id() != **id)) {
            let table = Arc::new(load_outcome_counts_with_base(&*core.store, &id, current).await?);
            // Updating the priors of a large catalogue takes milliseconds.
            let node = Arc::clone(&core.node);
            run_blocking(move || node.set_outcome_counts(&table)).await?;
            actors::serving::metrics::record_counts_published();
        }
        Ok(())
    });
}

/// Publishes the merger's counts.
pub(super) struct Publisher {
    revision: Revision,
    chain: DeltaChain,
    last: OutcomeCountsTable,
    /// When the earliest open response window in `last` closes.
    next_window_close: Option<Timestamp>,
    published_at: Instant,
}

impl Publisher {
    pub async fn open(store: &dyn Store) -> Result<Publisher, StoreError> {
        let (id, revision) = Document::with_format(store, CURRENT_TABLE, Format::TEXT).read().await?;
        let last = match id {
            Some(id) => load_outcome_counts(store, &id).await?,
            None => OutcomeCountsTable::freeze(learning::OutcomeCounts::default()),
        };
        let next_window_close = last.counts().next_window_end();
        Ok(Publisher {
            revision,
            chain: DeltaChain::default(),
            last,
            next_window_close,
            published_at: Instant::now(),
        })
    }

    /// Stores a table before making it current, so that a replay can always find it. Returns false if another node has published one.
    pub async fn publish_if_due(
        &mut self,
        store: &dyn Store,
        merger: &Merger,
        now: Timestamp,
        job: &JobContext,
    ) -> Result<bool, StoreError> {
        let changes = merger.outcome_changes();
        let bytes = self.last.bytes().len() as u64;
        let closed_windows = u64::from(self.next_window_close.is_some_and(|at| at <= now));
        let new_changes = changes.saturating_sub(self.last.counts().changes()) + closed_windows;
        let since_ms = self.published_at.elapsed().as_millis() as u64;
        if !(table_is_due(since_ms, new_changes, changes, bytes) || new_changes > 0 && job.is_awaited()) {
            return Ok(true);
        }
        let mut counts = merger.outcome_counts();
        counts.close_response_windows(now);
        self.next_window_close = counts.next_window_end();
        self.last = run_blocking(move || OutcomeCountsTable::freeze(counts)).await?;
        self.chain.put(store, self.last.id(), self.last.bytes(), now).await?;
        self.published_at = Instant::now();
        let id = self.last.id().to_string();
        Document::with_format(store, CURRENT_TABLE, Format::TEXT).replace(&mut self.revision, &id).await
    }
}
