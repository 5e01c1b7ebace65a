//! Three last-write-wins replicas, and a node's quorum client for them.
//!
//! Reads repair divergent replicas before returning, as in ScyllaDB and Cassandra, so quorum reads are monotonic.
//!
//! Writes are ordered as in `storage::scylla`: by epoch, then by a sequence number that grows with every write attempt of the
//! process. Other rows, evidence, facts and timers are omitted, since they do not affect replies here.

use crate::scenario::Defects;
use async_trait::async_trait;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use storage::*;
use storage::{Row, RowRange, RowStore};
use tokio::sync::oneshot;

/// A customer's number.
pub type Key = u64;
/// What a customer remembers of one thing a caller did.
pub type Op = u64;
/// A write's place in the order: epoch, then sequence.
pub type Mark = (u64, u64);

/// Replicas of every customer.
pub const REPLICAS: usize = 3;
/// Replicas that have to answer.
pub const QUORUM: usize = 2;

/// What a replica holds of a customer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cell {
    pub mark: Mark,
    /// Who wrote it; 0: nobody has.
    pub fence: u64,
    pub revision: u64,
    pub snapshot: Arc<[u8]>,
}

#[derive(Default)]
pub struct Replica {
    cells: BTreeMap<Key, Cell>,
}

impl Replica {
    /// The last mark wins. A write that loses is acknowledged like one that wins.
    pub fn write(&mut self, key: Key, cell: Cell) {
        let held = self.cells.entry(key).or_default();
        if cell.mark > held.mark {
            *held = cell;
        }
    }

    pub fn read(&self, key: Key) -> Cell {
        self.cells.get(&key).cloned().unwrap_or_default()
    }
}

/// What a process asks of all replicas.
#[derive(Clone, Debug)]
pub enum StoreRequest {
    Read(Key),
    Write(Key, Cell),
}

/// A process's client.
pub struct Client {
    breaks: Defects,
    /// The node's wall clock, milliseconds.
    wall_ms: Box<dyn Fn() -> u64 + Send + Sync>,
    state: Mutex<State>,
    /// Key-value records are local to the node: no invariant depends on them.
    records: Memory,
}

#[derive(Default)]
struct State {
    sequences: BTreeMap<Key, u64>,
    request: u64,
    wishes: Vec<(u64, StoreRequest)>,
    waiting: BTreeMap<u64, Waiting>,
}

struct Waiting {
    found: Vec<Cell>,
    stored: usize,
    answer: oneshot::Sender<StoreReply>,
}

#[derive(Debug)]
enum StoreReply {
    /// The newest value, and whether all responding replicas have it.
    Found(Cell, bool),
    Stored,
    TimedOut,
}

impl Client {
    pub fn new(defects: Defects, wall_ms: impl Fn() -> u64 + Send + Sync + 'static) -> Client {
        Client {
            breaks: defects,
            wall_ms: Box::new(wall_ms),
            state: Mutex::default(),
            records: Memory::new(),
        }
    }

    /// What was wished for since the last time, with its number.
    pub fn take_requests(&self) -> Vec<(u64, StoreRequest)> {
        std::mem::take(&mut self.state.lock().unwrap().wishes)
    }

    /// A replica answered a read.
    pub fn on_read(&self, request: u64, cell: Cell) {
        let mut state = self.state.lock().unwrap();
        let Some(waiting) = state.waiting.get_mut(&request) else { return };
        waiting.found.push(cell);
        if waiting.found.len() == QUORUM {
            let waiting = state.waiting.remove(&request).expect("it waits");
            let latest = waiting.found.iter().max_by_key(|cell| cell.mark).expect("a quorum answered");
            let agree = waiting.found.iter().all(|cell| cell.mark == latest.mark);
            drop(waiting.answer.send(StoreReply::Found(latest.clone(), agree)));
        }
    }

    /// A replica acknowledged a write.
    pub fn on_written(&self, request: u64) {
        let mut state = self.state.lock().unwrap();
        let Some(waiting) = state.waiting.get_mut(&request) else { return };
        waiting.stored += 1;
        if waiting.stored == QUORUM {
            drop(state.waiting.remove(&request).expect("it waits").answer.send(StoreReply::Stored));
        }
    }

    /// The replicas did not answer in time.
    pub fn on_timeout(&self, request: u64) {
        if let Some(waiting) = self.state.lock().unwrap().waiting.remove(&request) {
            drop(waiting.answer.send(StoreReply::TimedOut));
        }
    }

    async fn submit(&self, store_request: StoreRequest) -> StoreReply {
        let answered = {
            let mut state = self.state.lock().unwrap();
            state.request += 1;
            let number = state.request;
            let (answer, answered) = oneshot::channel();
            state.waiting.insert(number, Waiting { found: Vec::new(), stored: 0, answer });
            state.wishes.push((number, store_request));
            answered
        };
        match answered.await {
            Ok(answer) => answer,
            // The process is dead: nothing ever happens in it again.
            Err(_) => std::future::pending().await,
        }
    }

    /// Whether a quorum answers in time.
    pub async fn round_trip(&self) -> bool {
        matches!(self.submit(StoreRequest::Read(0)).await, StoreReply::Found(..))
    }

    async fn read(&self, key: Key) -> Result<Option<StoredCustomer>, StoreError> {
        let no_quorum = || StoreError::Unavailable("no quorum".to_owned());
        let StoreReply::Found(cell, agree) = self.submit(StoreRequest::Read(key)).await else {
            return Err(no_quorum());
        };
        if !agree && !matches!(self.submit(StoreRequest::Write(key, cell.clone())).await, StoreReply::Stored)
        {
            return Err(no_quorum());
        }
        let mut state = self.state.lock().unwrap();
        let sequence = state.sequences.entry(key).or_default();
        *sequence = (*sequence).max(cell.mark.1);
        let Cell { fence, revision, snapshot, .. } = cell;
        Ok((revision > 0).then_some(StoredCustomer { fence: Fence(fence), revision, snapshot }))
    }

    async fn write(
        &self,
        key: Key,
        fence: Fence,
        revision: u64,
        snapshot: Arc<[u8]>,
    ) -> Result<(), StoreError> {
        let sequence = {
            let mut state = self.state.lock().unwrap();
            let sequence = state.sequences.entry(key).or_default();
            *sequence += 1;
            *sequence
        };
        let first = if self.breaks.marks_by_clock { (self.wall_ms)() } else { fence.0 };
        let cell = Cell { mark: (first, sequence), fence: fence.0, revision, snapshot };
        match self.submit(StoreRequest::Write(key, cell)).await {
            StoreReply::Stored => Ok(()),
            _ => Err(StoreError::MaybeApplied("no quorum".to_owned())),
        }
    }
}

#[async_trait]
impl CustomerStore for Client {
    fn scan_token(&self, customer: &CustomerKey) -> Result<i64, StoreError> {
        Ok(customer.hash as i64)
    }

    async fn load(&self, customer: &CustomerKey) -> Result<Option<StoredCustomer>, StoreError> {
        self.read(customer.hash).await
    }

    async fn save(&self, save: Save) -> Result<(), StoreError> {
        self.write(save.customer.hash, save.fence, save.revision, save.snapshot).await
    }

    async fn take_over(
        &self,
        customer: &CustomerKey,
        fence: Fence,
        stored: &StoredCustomer,
    ) -> Result<(), StoreError> {
        if self.breaks.no_write_back {
            return Ok(());
        }
        self.write(customer.hash, fence, stored.revision, Arc::clone(&stored.snapshot)).await
    }

    async fn restore(&self, save: Save) -> Result<(), StoreError> {
        self.save(save).await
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
    async fn put_timers(&self, _: Fence, _: Vec<TimerRow>) -> Result<(), StoreError> {
        Ok(())
    }

    async fn remove_timers(&self, _: Fence, _: Vec<TimerRow>) -> Result<(), StoreError> {
        Ok(())
    }

    async fn due(&self, _: u32, _: i64, _: usize) -> Result<Vec<TimerRow>, StoreError> {
        Ok(Default::default())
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
