//! A node's quorum client for the [replicas](crate::replica).
//!
//! Reads repair divergent replicas before returning, as in ScyllaDB and Cassandra, so quorum reads are monotonic. Timestamps, dead
//! spans, contacts and timers are written as in `storage::scylla`. Deltas, the fact log and learned tables are omitted.
//!
//! A slow request may be [hedged](Client::on_slow), without a budget. Each attempt needs a quorum of its own, and may arrive at any time.

use crate::replica::{Partition, PartitionKey, QUORUM, StoreRequest, TurnRow};
use crate::scenario::Defects;
use crate::stock::Quotas;
use async_trait::async_trait;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use storage::scylla::DeadSpans;
use storage::*;
use storage::{Row, RowRange, RowStore};
use tokio::sync::oneshot;
use xxhash_rust::xxh3::xxh3_64;

const SEQUENCE_BITS: u32 = 30;

/// A process's client.
pub struct Client {
    defects: Defects,
    /// The node's wall clock, milliseconds.
    wall_ms: Box<dyn Fn() -> u64 + Send + Sync>,
    state: Mutex<State>,
    /// Key-value records are local to the node: no invariant depends on them.
    records: Memory,
    pub quotas: Arc<Quotas>,
}

#[derive(Default)]
struct State {
    sequence: u32,
    request_count: u64,
    unsent: Vec<(u64, StoreRequest)>,
    waiting: BTreeMap<u64, Waiting>,
}

/// One attempt of a request.
struct Waiting {
    /// Set on a first attempt, until it is hedged.
    request: Option<StoreRequest>,
    responses: Vec<Arc<Partition>>,
    /// Shared by the attempts, and taken by the first to succeed.
    reply: Arc<Mutex<Option<Reply>>>,
}

/// Receives the responses of a quorum, or `None` once all attempts have timed out.
type Reply = oneshot::Sender<Option<Vec<Arc<Partition>>>>;

impl State {
    fn send(&mut self, request: StoreRequest, waiting: Waiting) {
        self.request_count += 1;
        self.waiting.insert(self.request_count, waiting);
        self.unsent.push((self.request_count, request));
    }
}

impl Client {
    pub fn new(
        defects: Defects,
        quotas: Arc<Quotas>,
        wall_ms: impl Fn() -> u64 + Send + Sync + 'static,
    ) -> Client {
        Client {
            defects,
            wall_ms: Box::new(wall_ms),
            state: Mutex::default(),
            records: Memory::new(),
            quotas,
        }
    }

    /// The requests made since the last call, with their numbers.
    pub fn take_requests(&self) -> Vec<(u64, StoreRequest)> {
        std::mem::take(&mut self.state.lock().unwrap().unsent)
    }

    /// A replica responded: to a read with its partition, to a write with an empty one.
    pub fn on_response(&self, request: u64, partition: Arc<Partition>) {
        let mut state = self.state.lock().unwrap();
        let Some(waiting) = state.waiting.get_mut(&request) else { return };

        waiting.responses.push(partition);
        if waiting.responses.len() == QUORUM {
            let waiting = state.waiting.remove(&request).expect("it waits");
            if let Some(reply) = waiting.reply.lock().unwrap().take() {
                drop(reply.send(Some(waiting.responses)));
            }
        }
    }

    /// Sends a request again if its first attempt is still waiting, and returns whether it did.
    pub fn on_slow(&self, request: u64) -> bool {
        let mut state = self.state.lock().unwrap();
        let Some(first) = state.waiting.get_mut(&request) else { return false };
        let Some(request) = first.request.take() else { return false };

        let second = Waiting { request: None, responses: Vec::new(), reply: Arc::clone(&first.reply) };
        state.send(request, second);
        true
    }

    /// The replicas did not answer in time.
    pub fn on_timeout(&self, request: u64) {
        let Some(waiting) = self.state.lock().unwrap().waiting.remove(&request) else { return };
        // Otherwise the other attempt may still succeed.
        if let Some(reply) = Arc::into_inner(waiting.reply)
            && let Some(reply) = reply.into_inner().unwrap()
        {
            drop(reply.send(None));
        }
    }

    /// The responses of a quorum, or `None` after a timeout.
    async fn submit(&self, request: StoreRequest) -> Option<Vec<Arc<Partition>>> {
        let (reply, response) = oneshot::channel();
        let reply = Arc::new(Mutex::new(Some(reply)));
        let first = Waiting { request: Some(request.clone()), responses: Vec::new(), reply };
        self.state.lock().unwrap().send(request, first);

        match response.await {
            Ok(response) => response,
            // The process is dead: nothing ever happens in it again.
            Err(_) => std::future::pending().await,
        }
    }

    /// Whether a quorum answers in time.
    pub async fn round_trip(&self) -> bool {
        self.submit(StoreRequest::Read(PartitionKey::Customer(0))).await.is_some()
    }

    async fn read(&self, key: PartitionKey) -> Result<Arc<Partition>, StoreError> {
        let no_quorum = || StoreError::Unavailable("no quorum".to_owned());
        let mut responses = self.submit(StoreRequest::Read(key)).await.ok_or_else(no_quorum)?;
        let mut merged = responses.pop().expect("a quorum responded");
        if responses.iter().all(|other| *other == merged) {
            return Ok(merged);
        }

        responses.iter().for_each(|other| Arc::make_mut(&mut merged).merge(other));
        self.submit(StoreRequest::Write(key, Arc::clone(&merged))).await.ok_or_else(no_quorum)?;
        Ok(merged)
    }

    async fn write(&self, key: PartitionKey, write: Partition) -> Result<(), StoreError> {
        let response = self.submit(StoreRequest::Write(key, Arc::new(write))).await;
        response.map(drop).ok_or_else(|| StoreError::MaybeApplied("no quorum".to_owned()))
    }

    /// The timestamp of the next write, and its sequence.
    fn next_timestamp(&self, fence: Fence) -> (u64, u32) {
        let mut state = self.state.lock().unwrap();
        state.sequence += 1;
        let major = if self.defects.marks_by_clock { (self.wall_ms)() } else { fence.0 };
        (major << SEQUENCE_BITS | u64::from(state.sequence), state.sequence)
    }

    /// The write of a state that builds on `before`, and its timestamp.
    fn state_write(&self, state: StoredCustomer, before: Option<&StoredCustomer>) -> (Partition, u64) {
        let (timestamp, sequence) = self.next_timestamp(state.fence);
        let mut write = Partition::default();
        write.state.insert((), (timestamp, StoredCustomer { sequence: Some(sequence), ..state }));

        let loaded = match before {
            Some(before) => {
                before.sequence.map(|sequence| (before.fence.0 as i64) << SEQUENCE_BITS | i64::from(sequence))
            }
            None => Some(DeadSpans::creation_key(timestamp)),
        };
        write.dead_spans.extend(loaded.map(|from| (from, (timestamp, ()))));
        (write, timestamp)
    }

    async fn write_timers(
        &self,
        fence: Fence,
        rows: Vec<TimerRow>,
        is_present: bool,
    ) -> Result<(), StoreError> {
        for row in rows {
            let key = PartitionKey::Timers(row.shard);
            let timers = BTreeMap::from([(row, (self.next_timestamp(fence).0, is_present))]);
            self.write(key, Partition { timers, ..Partition::default() }).await?;
        }
        Ok(())
    }
}

#[async_trait]
impl CustomerStore for Client {
    fn scan_token(&self, customer: &CustomerKey) -> Result<i64, StoreError> {
        Ok(customer.hash as i64)
    }

    async fn load(&self, customer: &CustomerKey) -> Result<Option<StoredCustomer>, StoreError> {
        let partition = self.read(PartitionKey::Customer(customer.hash)).await?;
        Ok(partition.stored_customer().cloned())
    }

    async fn save(&self, save: Save) -> Result<(), StoreError> {
        let before = save.before.as_ref();
        let turn = TurnRow {
            before: before.map(|before| xxh3_64(&before.snapshot)),
            after: xxh3_64(&save.snapshot),
        };
        let (mut write, timestamp) =
            self.state_write(StoredCustomer::new(save.fence, save.revision, save.snapshot), before);

        write.turns.insert(timestamp, (timestamp, turn));
        for row in save.contacts {
            write.contacts.insert((row.at_ms, row.contact_id), (timestamp, row.body));
        }
        self.write(PartitionKey::Customer(save.customer.hash), write).await
    }

    async fn finalize_state(
        &self,
        customer: &CustomerKey,
        fence: Fence,
        stored: Option<&StoredCustomer>,
    ) -> Result<(), StoreError> {
        let is_takeover = stored.is_some_and(|stored| stored.fence < fence);
        let is_skipped =
            if is_takeover { self.defects.no_write_back } else { self.defects.no_rewrite_after_timeout };
        if is_skipped {
            return Ok(());
        }

        let key = PartitionKey::Customer(customer.hash);
        if let Some(stored) = stored {
            let (write, _) = self.state_write(StoredCustomer { fence, ..stored.clone() }, Some(stored));
            return self.write(key, write).await;
        }

        let (tombstone, deleted_at) = self.state_write(StoredCustomer::new(fence, 0, Arc::default()), None);
        self.write(key, Partition { state: tombstone.state, ..Partition::default() }).await?;
        if let Some(stored) = self.load(customer).await? {
            return Err(StoreError::Fenced { stored: stored.fence, ours: fence });
        }
        self.write(key, Partition { deleted_at, ..Partition::default() }).await
    }

    async fn restore(&self, _: Save) -> Result<(), StoreError> {
        unused()
    }

    async fn erase(&self, _: &CustomerKey, _: Fence, _: u64) -> Result<Erasure, StoreError> {
        unused()
    }
}

/// Nobody asks for this in a simulation.
fn unused<T>() -> Result<T, StoreError> {
    Err(StoreError::Unavailable("not in the simulation".to_owned()))
}

#[async_trait]
impl DecisionLog for Client {
    async fn contacts(&self, _: &CustomerKey, _: Page) -> Result<Vec<ContactRow>, StoreError> {
        unused()
    }

    async fn stored_decisions(&self, _: &CustomerKey, _: Page) -> Result<Vec<DecisionRow>, StoreError> {
        unused()
    }

    async fn decisions(&self, _: &CustomerKey, _: Page) -> Result<Vec<DecisionRow>, StoreError> {
        unused()
    }

    async fn decision(&self, _: &CustomerKey, _: &str) -> Result<Option<DecisionRow>, StoreError> {
        unused()
    }

    async fn plans(&self, _: &CustomerKey, _: Page) -> Result<Vec<PlanRow>, StoreError> {
        unused()
    }

    async fn purge_expired(&self, _: RetentionCutoffs) -> Result<PurgeProgress, StoreError> {
        unused()
    }
}

#[async_trait]
impl PlaybookStore for Client {
    async fn put_playbook(&self, _: PlaybookRow) -> Result<(), StoreError> {
        unused()
    }

    async fn playbook(&self, _: &str) -> Result<Option<PlaybookRow>, StoreError> {
        unused()
    }

    async fn playbooks(&self) -> Result<Vec<(String, i64)>, StoreError> {
        unused()
    }

    async fn activate(&self, _: Activation, _: u64) -> Result<(), StoreError> {
        unused()
    }

    async fn activations(&self) -> Result<Vec<Activation>, StoreError> {
        unused()
    }

    async fn put_dictionary(&self, _: StoredDictionary) -> Result<(), StoreError> {
        unused()
    }

    async fn dictionary(&self) -> Result<Option<StoredDictionary>, StoreError> {
        unused()
    }
}

#[async_trait]
impl LearnedTableStore for Client {
    async fn put_learned_table(&self, _: &str, _: Arc<[u8]>) -> Result<(), StoreError> {
        Ok(())
    }

    async fn delete_learned_table(&self, _: &str) -> Result<(), StoreError> {
        Ok(())
    }

    async fn learned_table_ids(&self) -> Result<Vec<String>, StoreError> {
        Ok(Default::default())
    }

    async fn learned_table(&self, _: &str) -> Result<Option<Arc<[u8]>>, StoreError> {
        Ok(Default::default())
    }
}

#[async_trait]
impl FactLog for Client {
    async fn facts(&self, _: Option<FactOffset>, _: usize) -> Result<FactPage, StoreError> {
        Ok(Default::default())
    }

    async fn facts_of_log(&self, _: u32, _: Option<i64>, _: usize) -> Result<FactPage, StoreError> {
        Ok(Default::default())
    }

    async fn fact_logs(&self) -> Result<Vec<LogInfo>, StoreError> {
        Ok(Default::default())
    }

    async fn customer_facts(
        &self,
        _: &CustomerKey,
        _: Option<FactOffset>,
        _: usize,
    ) -> Result<Vec<StoredFacts>, StoreError> {
        Ok(Default::default())
    }

    async fn restore_facts(&self, _: Vec<StoredFacts>) -> Result<(), StoreError> {
        Ok(())
    }
}

#[async_trait]
impl KeyValueStore for Client {
    async fn record(&self, key: &str) -> Result<Option<Record>, StoreError> {
        self.records.record(key).await
    }

    async fn write_record(&self, write: RecordWrite<'_>) -> Result<bool, StoreError> {
        self.records.write_record(write).await
    }

    async fn scan_keys(
        &self,
        prefix: &str,
        after: Option<&str>,
        limit: usize,
    ) -> Result<Vec<String>, StoreError> {
        self.records.scan_keys(prefix, after, limit).await
    }

    fn on_record_change(&self, listener: Box<dyn Fn(&str) + Send + Sync>) {
        self.records.on_record_change(listener);
    }
}

#[async_trait]
impl TimerIndex for Client {
    async fn put_timers(&self, fence: Fence, rows: Vec<TimerRow>) -> Result<(), StoreError> {
        self.write_timers(fence, rows, true).await
    }

    async fn remove_timers(&self, fence: Fence, rows: Vec<TimerRow>) -> Result<(), StoreError> {
        self.write_timers(fence, rows, false).await
    }

    async fn due(&self, shard: u32, until_ms: i64, rows_max: usize) -> Result<Vec<TimerRow>, StoreError> {
        let partition = self.read(PartitionKey::Timers(shard)).await?;
        let due =
            partition.timers.iter().filter(|(row, (_, is_present))| *is_present && row.at_ms < until_ms);
        Ok(due.map(|(row, _)| row.clone()).take(rows_max).collect())
    }

    async fn due_shards(&self, _: Option<u32>, _: usize) -> Result<Vec<u32>, StoreError> {
        Ok(Default::default())
    }
}

#[async_trait]
impl RowStore for Client {
    async fn rows(&self, _: RowRange<'_>, _: i64) -> Result<Vec<Row>, StoreError> {
        Ok(Default::default())
    }

    async fn write_rows(&self, _: Vec<Row>, _: i64) -> Result<(), StoreError> {
        Ok(())
    }

    async fn delete_partition(&self, _: &str, _: i64) -> Result<(), StoreError> {
        unused()
    }

    async fn scan_partitions(&self, _: Option<&str>, _: usize) -> Result<Vec<String>, StoreError> {
        Ok(Default::default())
    }
}
