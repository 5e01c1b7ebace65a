//! The fact log of a shared store that cannot write a turn and its facts atomically.
//!
//! Each node appends to its own log, ahead of the turn (`writer`). A log's [`Head`] holds its writer and watermark (`directory`).
//! Readers read one log, or merge all by offset (`reader`). A successor settles the last turns of an abandoned log and frees it
//! for reuse (`recovery`). For the protocol, see `docs/adr/0026-facts-are-announced-before-their-turn.md`.
//!
//! Storage ([`LogStore`]) and the cluster ([`LogCluster`]) are abstracted, so that the simulator can run this code.

mod directory;
mod reader;
mod recovery;
mod writer;

pub use reader::ReadAhead;
pub use writer::PendingFacts;

use crate::{FactOffset, StoreError, StoredFacts};
use async_trait::async_trait;
use directory::Directory;
use parking_lot::{Mutex, MutexGuard};
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex as AsyncMutex;
use writer::{LocalLog, WaitingTurn};

/// The pseudo-key passed to the store's change listener when a log is opened or freed. No such record exists.
pub const CHANGED_KEY: &str = "fact-logs";
/// The interval for calling [`SharedLog::publish`], and thus the lag of readers on other nodes.
pub const PUBLISH_EVERY: Duration = Duration::from_millis(500);
/// The interval for calling [`SharedLog::resolve_local_in_doubt`] and [`SharedLog::recover`].
pub const SETTLE_EVERY: Duration = Duration::from_secs(1);

/// How long a writer may rely on a read showing that its log is not being recovered.
const LEASE: Duration = Duration::from_secs(2);
/// A log with this many segments is not written again, which bounds the partition that lists them.
const SEGMENTS_MAX: i32 = 90_000;
const HOUR_US: i64 = 3_600_000_000;

/// A partition of a log, holding the rows from its start offset up to the next segment.
///
/// The number is the start offset plus 2^32. Smaller numbers are hours since 1970, which the first releases used as segments.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Segment(pub i64);

impl Segment {
    const BIAS: i64 = 1 << 32;

    /// Returns the hourly segment that contains an offset.
    pub fn hour_of(at_us: i64) -> Segment {
        Segment(at_us.div_euclid(HOUR_US))
    }

    /// The lower bound of the segment's offsets.
    pub fn start_us(self) -> i64 {
        if self.is_hourly() { self.0 * HOUR_US } else { self.0 - Self::BIAS }
    }

    fn starting_at(at_us: i64) -> Segment {
        Segment(at_us.saturating_add(Self::BIAS))
    }

    fn is_hourly(self) -> bool {
        self.0 < Self::BIAS
    }
}

/// A log's lifecycle stage. The discriminants are stored.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LogStage {
    /// The writer is appending. Readers stop at the watermark.
    Open = 0,
    /// The writer has nothing to append, and must reopen the log first.
    Idle = 1,
    /// A successor is settling the turns after the watermark.
    Recovering = 2,
    /// Any node may claim it.
    #[default]
    Free = 3,
}

/// The published state of a log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Head {
    /// The log's number.
    pub log: u32,
    /// Odd for a writer, and the next even number for its successor.
    pub term: u32,
    /// Grows with each change within a term.
    pub sequence: u32,
    pub stage: LogStage,
    /// The node that writes or recovers the log, or empty if there is none.
    pub writer: String,
    /// The lower bound of all offsets.
    pub first_us: i64,
    /// The upper bound of readable offsets.
    pub last_us: i64,
    /// All rows up to this offset belong to committed turns, and none will be added.
    pub watermark_us: i64,
    /// When a successor last found the log idle. Up to that time, an old watermark does not indicate lag.
    pub idle_until_us: i64,
    /// The last segment.
    pub segment: Segment,
    pub segment_count: i32,
}

impl Head {
    /// Orders the heads of one log. The higher version wins.
    pub fn version(&self) -> i64 {
        i64::from(self.term) << 32 | i64::from(self.sequence)
    }

    /// Whether facts after the watermark may still appear.
    fn is_active(&self) -> bool {
        matches!(self.stage, LogStage::Open | LogStage::Recovering)
    }

    fn readable_us(&self) -> i64 {
        if self.is_active() { self.last_us.min(self.watermark_us) } else { self.last_us }
    }

    /// The time from which its facts are not readable yet.
    fn delayed_from_us(&self) -> Option<i64> {
        self.is_active().then(|| self.watermark_us.max(self.idle_until_us))
    }
}

/// Storage for the logs. Each method is one quorum request, and only [`claim`](Self::claim) needs consensus.
#[async_trait]
pub trait LogStore: Send + Sync {
    /// The current Unix time in microseconds. Clock skew delays merged reads but does not affect correctness.
    fn now_us(&self) -> i64;

    /// Facts before this offset count as expired.
    fn expired_before_us(&self) -> i64;

    /// Makes the other nodes call [`SharedLog::invalidate`], on a best-effort basis.
    fn notify_peers(&self);

    /// Claims a log for a term. Returns `false` if that term was already claimed.
    async fn claim(&self, log: u32, term: u32) -> Result<bool, StoreError>;

    /// Stores a head, unless one with a higher [version](Head::version) is there.
    async fn put_head(&self, head: &Head) -> Result<(), StoreError>;

    /// Returns the head of one log or of all logs, and the highest watermark ever stored.
    async fn heads(&self, log: Option<u32>) -> Result<(Vec<Head>, i64), StoreError>;

    /// Adds a segment to the log's segment list.
    async fn put_segment(&self, log: u32, term: u32, segment: Segment) -> Result<(), StoreError>;

    /// Lists up to `limit` segments, starting at `from`.
    async fn segments(&self, log: u32, from: Segment, limit: usize) -> Result<Vec<Segment>, StoreError>;

    /// Returns the last segment at or before `up_to`.
    async fn last_segment(&self, log: u32, up_to: Segment) -> Result<Option<Segment>, StoreError>;

    /// Atomically adds rows of one log to a segment.
    async fn put_turns(&self, term: u32, segment: Segment, turns: Vec<StoredFacts>)
    -> Result<(), StoreError>;

    /// Reads up to `limit` rows of a segment. `span_us` excludes its start and includes its end.
    async fn turns(
        &self,
        log: u32,
        segment: Segment,
        span_us: (i64, i64),
        limit: usize,
    ) -> Result<Vec<StoredFacts>, StoreError>;

    /// Removes rows, even if their writes arrive later.
    async fn remove_turns(&self, log: u32, segment: Segment, offsets_us: Vec<i64>) -> Result<(), StoreError>;

    /// Removes a segment's rows after an offset that were written in this term or earlier, even if their writes arrive later.
    async fn truncate_segment(
        &self,
        log: u32,
        term: u32,
        segment: Segment,
        after_us: i64,
    ) -> Result<(), StoreError>;

    /// Like [`truncate_segment`](Self::truncate_segment), for the segment list.
    async fn truncate_log(&self, log: u32, term: u32, after: Segment) -> Result<(), StoreError>;

    /// Whether the turn whose facts are at this offset was saved with the customer. May take several requests.
    async fn is_committed(&self, customer: &Arc<str>, offset: FactOffset) -> Result<bool, StoreError>;
}

/// A node's view of its cluster.
pub trait LogCluster {
    fn node(&self) -> &str;

    /// Whether a node owns shards.
    fn is_serving(&self, node: &str) -> bool;

    /// The node responsible for a placement key.
    fn owner(&self, key: &str) -> String;

    /// Asks the customer's owner to [finalise](crate::CustomerStore::finalize_state) its stored state. Returns whether it did.
    fn finalize_state<'a>(&'a self, customer: &'a str) -> Pin<Box<dyn Future<Output = bool> + 'a>>;
}

/// One process's in-memory state of the logs.
#[derive(Default)]
pub struct LogState {
    node: Mutex<String>,
    local_log: Arc<Mutex<Option<LocalLog>>>,
    waiting: Mutex<Vec<WaitingTurn>>,
    /// Held to append, open or release. One append at a time: after a crash only the last one has an unknown outcome.
    append_lock: AsyncMutex<()>,
    directory: Mutex<Directory>,
    /// Lets concurrent readers share a read of the heads.
    refresh_lock: AsyncMutex<()>,
    failures: Mutex<Option<WriteFailures>>,
}

/// The appends that have failed since the last successful one.
struct WriteFailures {
    count: u32,
    latest_us: i64,
    error: StoreError,
}

/// Fewer failures in a row are no fault yet.
const WRITE_FAILURES_MIN: u32 = 3;
/// A node that writes nothing can't show that the fault is over.
const WRITE_FAILURE_AGE_US_MAX: i64 = 60_000_000;

/// One process's access to the logs. Its methods fail with the store's errors, and are safe to cancel and to repeat.
#[derive(Clone, Copy)]
pub struct SharedLog<'a> {
    state: &'a LogState,
    store: &'a dyn LogStore,
}

impl<'a> SharedLog<'a> {
    pub fn new(state: &'a LogState, store: &'a dyn LogStore) -> Self {
        SharedLog { state, store }
    }

    /// The latest error, while this node's appends keep failing.
    pub fn write_failure(self) -> Option<StoreError> {
        let failures = lock(&self.state.failures);
        let failures = failures.as_ref()?;
        let is_recent = self.store.now_us() - failures.latest_us < WRITE_FAILURE_AGE_US_MAX;
        (is_recent && failures.count >= WRITE_FAILURES_MIN).then(|| failures.error.clone())
    }

    fn record_write(self, error: Option<StoreError>) {
        let mut failures = lock(&self.state.failures);
        let count = failures.as_ref().map_or(1, |earlier| earlier.count.saturating_add(1));
        *failures = error.map(|error| WriteFailures { count, latest_us: self.store.now_us(), error });
    }

    /// Sets the writer name used in this node's heads.
    pub fn set_node(self, node: &str) {
        node.clone_into(&mut lock(&self.state.node));
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock()
}
