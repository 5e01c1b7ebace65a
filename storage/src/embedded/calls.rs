//! Implements the store contracts by queueing each call for `writer` or `readers`.

use super::Embedded;
use super::queue::{CallPriority, PutError, Queue};
use super::readers::Reader;
use super::schema::{slots, to_store_error};
use super::writer::{QueuedWrite, Write, WriteOutcome};
use crate::decision_chain;
use crate::key_value::scan_start;
use crate::{
    Activation, ContactRow, CustomerKey, CustomerPage, CustomerStore, DecisionLog, DecisionRow, Erasure,
    FactLog, FactOffset, FactPage, Fence, KeyValueStore, LearnedTableStore, LogInfo, Page, PlanRow,
    PlaybookRow, PlaybookStore, PurgeProgress, QuotaLease, QuotaStore, Record, RecordWrite, RetentionCutoffs,
    Save, Store, StoreError, StoredCustomer, StoredDictionary, StoredFacts, TimerIndex, TimerRow, TokenRange,
    metrics,
};
use crate::{Row, RowRange, RowStore};
use async_trait::async_trait;
use std::sync::Arc;
use tokio::sync::oneshot;

/// Partitions of plain rows in one write. Each may dirty a page.
const PARTITIONS_PER_WRITE: usize = 500;

impl Embedded {
    pub(super) async fn write(&self, write: Write) -> Result<WriteOutcome, StoreError> {
        let (reply_tx, reply_rx) = oneshot::channel();
        self.writes
            .put(QueuedWrite { write, reply: reply_tx }, self.priority)
            .map_err(|error| queue_error(&error, self.writes.waiting_max()))?;
        reply_rx.await.unwrap_or_else(|_| Err(StoreError::MaybeApplied("the writer has ended".into())))
    }

    /// A customer's write. If the caller stops waiting, the customer's state is not final until the commit in progress has ended.
    async fn write_customer(&self, hash: u64, write: Write) -> Result<WriteOutcome, StoreError> {
        let mut guard = GiveUpOnDrop { queue: &self.writes, hash: Some(hash) };
        let result = self.write(write).await;
        guard.hash = None;
        result
    }

    async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&mut Reader<'_>) -> rusqlite::Result<T> + Send + 'static,
    ) -> Result<T, StoreError> {
        self.read_with_priority(self.priority, read).await
    }

    /// Skips the read if the caller has dropped its future.
    async fn read_with_priority<T: Send + 'static>(
        &self,
        priority: CallPriority,
        read: impl FnOnce(&mut Reader<'_>) -> rusqlite::Result<T> + Send + 'static,
    ) -> Result<T, StoreError> {
        let (reply_tx, reply_rx) = oneshot::channel();
        let call = move |reader: &mut Reader<'_>| {
            if !reply_tx.is_closed() {
                let _ = reply_tx.send(read(reader).map_err(|error| to_store_error(&error)));
            }
        };
        self.reads
            .put(Box::new(call), priority)
            .map_err(|error| queue_error(&error, self.reads.waiting_max()))?;

        let result = reply_rx.await;
        // After a failed flush, a read may return outdated pages.
        self.disk.flushes.check()?;
        result.unwrap_or_else(|_| Err(StoreError::Unavailable("a reader has ended".into())))
    }
}

struct GiveUpOnDrop<'a> {
    queue: &'a Queue<QueuedWrite>,
    hash: Option<u64>,
}

impl Drop for GiveUpOnDrop<'_> {
    fn drop(&mut self) {
        if let Some(hash) = self.hash {
            self.queue.mark_given_up(hash);
        }
    }
}

fn queue_error(error: &PutError, waiting_max: usize) -> StoreError {
    match error {
        PutError::Full => {
            metrics::count_busy();
            StoreError::Busy { waiting_max }
        }
        PutError::Closed => StoreError::Unavailable("the store is closed".into()),
    }
}

#[async_trait]
impl CustomerStore for Embedded {
    fn for_bulk(&self) -> Option<Arc<dyn Store>> {
        Some(Arc::new(self.with_priority(CallPriority::Bulk)))
    }

    fn scan_token(&self, customer: &CustomerKey) -> Result<i64, StoreError> {
        Ok(slots(customer.hash).0)
    }

    async fn scan(&self, tokens: TokenRange, rows_max: usize) -> Result<CustomerPage, StoreError> {
        self.read_with_priority(CallPriority::Bulk, move |reader| reader.scan(tokens, rows_max)).await
    }

    async fn load(&self, customer: &CustomerKey) -> Result<Option<StoredCustomer>, StoreError> {
        let sequence = self.writes.is_given_up(customer.hash).then_some(0);
        let customer = customer.clone();
        let stored = self.read(move |reader| reader.load(&customer)).await?;
        Ok(stored.map(|stored| StoredCustomer { sequence, ..stored }))
    }

    /// Only a write that was given up during its commit can still change the state. Waits for that commit.
    async fn finalize_state(
        &self,
        customer: &CustomerKey,
        _: Fence,
        stored: Option<&StoredCustomer>,
    ) -> Result<(), StoreError> {
        if stored.is_some_and(|stored| stored.sequence.is_none()) {
            return Ok(());
        }

        // Any reply from the writer, even an error, means that its earlier commit has ended.
        if self.writes.is_given_up(customer.hash)
            && let Err(busy @ StoreError::Busy { .. }) = self.write(Write::Probe).await
        {
            return Err(busy);
        }

        let latest = self.load(customer).await?;
        if latest.as_ref() == stored {
            return Ok(());
        }
        let revision = |stored: Option<&StoredCustomer>| stored.map_or(0, |stored| stored.revision);
        Err(StoreError::Conflict { stored: revision(latest.as_ref()), expected: revision(stored) })
    }

    async fn save(&self, save: Save) -> Result<(), StoreError> {
        self.write_customer(save.customer.hash, Write::Save(save)).await.map(drop)
    }

    async fn restore(&self, save: Save) -> Result<(), StoreError> {
        self.write(Write::Restore(save)).await.map(drop)
    }

    async fn erase(
        &self,
        customer: &CustomerKey,
        fence: Fence,
        revision: u64,
    ) -> Result<Erasure, StoreError> {
        let customer = customer.clone();
        match self.write_customer(customer.hash, Write::Erase { customer, fence, revision }).await? {
            WriteOutcome::Erased(erasure) => Ok(erasure),
            _ => Ok(Erasure::default()),
        }
    }
}

#[async_trait]
impl DecisionLog for Embedded {
    async fn contacts(&self, customer: &CustomerKey, page: Page) -> Result<Vec<ContactRow>, StoreError> {
        let customer = customer.clone();
        let page = page.since(self.retention.cutoffs().contacts_ms);
        self.read(move |reader| reader.contacts(&customer, &page)).await
    }

    async fn decisions(&self, customer: &CustomerKey, page: Page) -> Result<Vec<DecisionRow>, StoreError> {
        decision_chain::read_page(self, customer, page, self.retention.cutoffs()).await
    }

    async fn stored_decisions(
        &self,
        customer: &CustomerKey,
        page: Page,
    ) -> Result<Vec<DecisionRow>, StoreError> {
        let customer = customer.clone();
        let page = page.since(self.retention.cutoffs().stored_decisions_ms());
        self.read(move |reader| reader.decisions(&customer, &page)).await
    }

    async fn decision(
        &self,
        customer: &CustomerKey,
        decision_id: &str,
    ) -> Result<Option<DecisionRow>, StoreError> {
        let key = customer.clone();
        let decision_id = decision_id.to_owned();
        let decision = self.read(move |reader| reader.decision(&key, &decision_id)).await?;
        let decision = decision.filter(|row| row.at_ms >= self.retention.cutoffs().decisions_ms);
        Ok(decision_chain::resolve_chains(self, customer, Vec::from_iter(decision), self.retention.cutoffs())
            .await?
            .pop())
    }

    async fn plans(&self, customer: &CustomerKey, page: Page) -> Result<Vec<PlanRow>, StoreError> {
        let customer = customer.clone();
        let page = page.since(self.retention.cutoffs().plans_ms);
        self.read(move |reader| reader.plans(&customer, &page)).await
    }

    async fn purge_expired(&self, cutoffs: RetentionCutoffs) -> Result<PurgeProgress, StoreError> {
        let cutoffs = self.retention.advance(cutoffs);
        match self.write(Write::PurgeExpired(cutoffs)).await? {
            WriteOutcome::Purged(progress) => Ok(progress),
            _ => Ok(PurgeProgress::default()),
        }
    }
}

#[async_trait]
impl PlaybookStore for Embedded {
    async fn put_playbook(&self, row: PlaybookRow) -> Result<(), StoreError> {
        self.write(Write::PutPlaybook(row)).await.map(drop)
    }

    async fn playbook(&self, id: &str) -> Result<Option<PlaybookRow>, StoreError> {
        let id = id.to_owned();
        self.read(move |reader| reader.playbook(&id)).await
    }

    async fn playbooks(&self) -> Result<Vec<(String, i64)>, StoreError> {
        self.read(|reader| reader.playbooks()).await
    }

    async fn activate(&self, activation: Activation, expected_count: u64) -> Result<(), StoreError> {
        self.write(Write::Activate { activation, expected_count }).await.map(drop)
    }

    async fn activations(&self) -> Result<Vec<Activation>, StoreError> {
        self.read(|reader| reader.activations()).await
    }

    async fn put_dictionary(&self, dictionary: StoredDictionary) -> Result<(), StoreError> {
        self.write(Write::PutDictionary(dictionary)).await.map(drop)
    }

    async fn dictionary(&self) -> Result<Option<StoredDictionary>, StoreError> {
        self.read(|reader| reader.dictionary()).await
    }
}

#[async_trait]
impl LearnedTableStore for Embedded {
    async fn legacy_shard_counts(&self, part: u32) -> Result<Vec<Vec<u8>>, StoreError> {
        self.read(move |reader| reader.evidence(part)).await
    }

    async fn delete_legacy_shard_counts(&self) -> Result<(), StoreError> {
        self.write(Write::DeleteLegacyShardCounts).await.map(drop)
    }

    async fn put_learned_table(&self, id: &str, body: Arc<[u8]>) -> Result<(), StoreError> {
        let id = id.to_owned();
        self.write(Write::PutLearnedTable { id, body }).await.map(drop)
    }

    async fn delete_learned_table(&self, id: &str) -> Result<(), StoreError> {
        let id = id.to_owned();
        self.write(Write::DeleteLearnedTable(id)).await.map(drop)
    }

    async fn learned_table_ids(&self) -> Result<Vec<String>, StoreError> {
        self.read(|reader| reader.learned_table_ids()).await
    }

    async fn learned_table(&self, id: &str) -> Result<Option<Arc<[u8]>>, StoreError> {
        let id = id.to_owned();
        self.read(move |reader| reader.learned_table(&id)).await
    }
}

#[async_trait]
impl FactLog for Embedded {
    async fn facts(&self, after: Option<FactOffset>, turns_max: usize) -> Result<FactPage, StoreError> {
        let before_ms = self.retention.cutoffs().facts_ms;
        self.read_with_priority(CallPriority::Bulk, move |reader| {
            reader.facts.page(after, before_ms, turns_max)
        })
        .await
    }

    async fn facts_of_log(
        &self,
        log: u32,
        after_us: Option<i64>,
        turns_max: usize,
    ) -> Result<FactPage, StoreError> {
        let before_ms = self.retention.cutoffs().facts_ms;
        self.read_with_priority(CallPriority::Bulk, move |reader| {
            reader.facts.page_of_log(log, after_us, before_ms, turns_max)
        })
        .await
    }

    async fn fact_logs(&self) -> Result<Vec<LogInfo>, StoreError> {
        self.read_with_priority(CallPriority::Bulk, |reader| reader.facts.logs()).await
    }

    async fn customer_facts(
        &self,
        customer: &CustomerKey,
        before: Option<FactOffset>,
        turns_max: usize,
    ) -> Result<Vec<StoredFacts>, StoreError> {
        let id = customer.id.clone();
        let from_us = self.retention.cutoffs().facts_ms.saturating_mul(1000);
        let span = from_us..before.map_or(i64::MAX, |offset| offset.at_us);
        self.read_with_priority(CallPriority::Bulk, move |reader| {
            reader.facts.by_customer(&id, span, turns_max)
        })
        .await
    }

    async fn restore_facts(&self, turns: Vec<StoredFacts>) -> Result<(), StoreError> {
        self.write(Write::RestoreFacts(turns)).await.map(drop)
    }
}

#[async_trait]
impl KeyValueStore for Embedded {
    async fn record(&self, key: &str) -> Result<Option<Record>, StoreError> {
        let key = key.to_owned();
        self.read(move |reader| reader.record(&key)).await
    }

    async fn write_record(&self, write: RecordWrite<'_>) -> Result<bool, StoreError> {
        let RecordWrite { key, expected, value, ttl } = write;
        let expires_at_ms = ttl.map(|ttl| ttl.expires_at_ms());
        let record = value.map(|value| Record { value: value.to_owned(), expires_at_ms });
        let write = Write::Record { key: key.to_owned(), expected: expected.map(str::to_owned), record };
        let outcome = self.write(write).await.map(|outcome| outcome == WriteOutcome::Written);
        self.listener.notify(key, outcome)
    }

    async fn scan_keys(
        &self,
        prefix: &str,
        after: Option<&str>,
        limit: usize,
    ) -> Result<Vec<String>, StoreError> {
        let start = scan_start(prefix, after)?;
        let mut keys = self.read(move |reader| reader.keys_from(&start, limit)).await?;
        keys.retain(|key| key.starts_with(prefix));
        Ok(keys)
    }

    fn on_record_change(&self, listener: Box<dyn Fn(&str) + Send + Sync>) {
        self.listener.set(listener);
    }
}

#[async_trait]
impl TimerIndex for Embedded {
    async fn put_timers(&self, _fence: Fence, rows: Vec<TimerRow>) -> Result<(), StoreError> {
        self.write(Write::PutTimers(rows)).await.map(drop)
    }

    async fn remove_timers(&self, _fence: Fence, rows: Vec<TimerRow>) -> Result<(), StoreError> {
        self.write(Write::RemoveTimers(rows)).await.map(drop)
    }

    async fn due(&self, shard: u32, until_ms: i64, rows_max: usize) -> Result<Vec<TimerRow>, StoreError> {
        self.read(move |reader| reader.due(shard, until_ms, rows_max)).await
    }

    async fn due_shards(&self, after: Option<u32>, limit: usize) -> Result<Vec<u32>, StoreError> {
        self.read_with_priority(CallPriority::Bulk, move |reader| reader.due_shards(after, limit)).await
    }
}

#[async_trait]
impl QuotaStore for Embedded {
    async fn lease_quota(&self, lease: QuotaLease) -> Result<u64, StoreError> {
        match self.write(Write::LeaseQuota(lease)).await? {
            WriteOutcome::Leased(units) => Ok(units),
            _ => Ok(0),
        }
    }

    async fn release_quota(&self, name: &str, units: u64) -> Result<(), StoreError> {
        let write = Write::ReleaseQuota { name: name.to_owned(), units };
        self.write(write).await.map(drop)
    }

    async fn granted_quota(&self, name: &str) -> Result<u64, StoreError> {
        let name = name.to_owned();
        self.read(move |reader| reader.granted_quota(&name)).await
    }

    async fn totals(&self) -> Result<Vec<(String, u64)>, StoreError> {
        self.read(|reader| reader.totals()).await
    }
}

#[async_trait]
impl RowStore for Embedded {
    async fn rows(&self, range: RowRange<'_>, now_ms: i64) -> Result<Vec<Row>, StoreError> {
        let partition = range.partition.to_owned();
        let bounds = range.bounds();
        let RowRange { descending, limit, .. } = range;
        self.read(move |reader| reader.plain_rows(&partition, &bounds, descending, limit, now_ms)).await
    }

    async fn write_rows(&self, mut rows: Vec<Row>, _: i64) -> Result<(), StoreError> {
        // Sorted by partition so that each page is written once, and chunked so that turns can be saved in between.
        let groups: Vec<&[Row]> = crate::row_store::atomic_groups(&mut rows).collect();
        for chunk in groups.chunks(PARTITIONS_PER_WRITE) {
            self.write(Write::Rows(chunk.concat())).await?;
        }
        Ok(())
    }

    async fn delete_partition(&self, partition: &str, version: i64) -> Result<(), StoreError> {
        self.write(Write::DeletePartition { partition: partition.into(), version }).await.map(drop)
    }

    async fn scan_partitions(&self, after: Option<&str>, limit: usize) -> Result<Vec<String>, StoreError> {
        let after = after.unwrap_or_default().to_owned();
        self.read_with_priority(CallPriority::Bulk, move |reader| reader.partitions_after(&after, limit))
            .await
    }
}
