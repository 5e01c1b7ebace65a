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

pub use writer::PendingFacts;

use crate::{FactOffset, StoreError, StoredFacts};
use async_trait::async_trait;
use directory::Directory;
use parking_lot::{Mutex, MutexGuard};
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex as AsyncMutex;
use writer::{OwnLog, WaitingTurn};

/// The key under which a store's listener learns that a log was opened or freed. There is no such record.
pub const CHANGED_KEY: &str = "fact-logs";
/// How often [`SharedLog::publish`] is to be called. Readers on other nodes are behind by as much.
pub const PUBLISH_EVERY: Duration = Duration::from_millis(500);
/// How often [`SharedLog::settle_own`] and [`SharedLog::recover`] are to be called.
pub const SETTLE_EVERY: Duration = Duration::from_secs(1);

/// For how long a writer relies on having read that its log is not being recovered.
const LEASE: Duration = Duration::from_secs(2);
/// A log with this many segments is not written again, which bounds the partition that lists them.
const SEGMENTS_MAX: i32 = 90_000;
const HOUR_US: i64 = 3_600_000_000;

/// A partition of a log: the rows from one place up to the next segment.
///
/// The number is the first place plus 2^32. A smaller number is an hour since 1970, by which the first releases cut their logs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Segment(pub i64);

impl Segment {
    const OFFSET: i64 = 1 << 32;

    /// The hourly segment with this place.
    pub fn hour_of(at_us: i64) -> Segment {
        Segment(at_us.div_euclid(HOUR_US))
    }

    /// No row of the segment lies before this place.
    pub fn start_us(self) -> i64 {
        if self.is_hourly() { self.0 * HOUR_US } else { self.0 - Self::OFFSET }
    }

    fn starting_at(at_us: i64) -> Segment {
        Segment(at_us.saturating_add(Self::OFFSET))
    }

    fn is_hourly(self) -> bool {
        self.0 < Self::OFFSET
    }
}

/// What is happening to a log. The numbers are stored.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Stage {
    /// Its writer appends. Readers stop at its watermark.
    Open = 0,
    /// Its writer has nothing to append, and opens it before it does.
    Idle = 1,
    /// A successor settles the turns after its watermark.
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
    pub stage: Stage,
    /// The node that writes or recovers it; empty: none.
    pub writer: String,
    /// No row lies before this place.
    pub first_us: i64,
    /// No readable row lies after this place.
    pub last_us: i64,
    /// Every row up to here stands for a turn that happened, and no more will come.
    pub watermark_us: i64,
    /// When it was last found idle by a successor. Its old watermark then does not mean that facts are late.
    pub idle_until_us: i64,
    /// Its last segment.
    pub segment: Segment,
    /// How many segments it has.
    pub segment_count: i32,
}

impl Head {
    /// Of two heads of a log, the one with the higher version counts.
    pub fn version(&self) -> i64 {
        i64::from(self.term) << 32 | i64::from(self.sequence)
    }

    /// Whether facts after the watermark may still appear.
    fn is_active(&self) -> bool {
        matches!(self.stage, Stage::Open | Stage::Recovering)
    }

    fn readable_us(&self) -> i64 {
        if self.is_active() { self.last_us.min(self.watermark_us) } else { self.last_us }
    }

    /// The time from which its facts are not readable yet.
    fn delayed_from_us(&self) -> Option<i64> {
        self.is_active().then(|| self.watermark_us.max(self.idle_until_us))
    }
}

/// The tables of the logs. Each method is one request that a quorum answers, and only [`claim`](Self::claim) needs consensus.
#[async_trait]
pub trait LogStore: Send + Sync {
    /// The time, microseconds since 1970 in UTC. Clocks that differ delay readers of all logs, and break nothing.
    fn now_us(&self) -> i64;

    /// Facts before this place count as removed.
    fn expired_before_us(&self) -> i64;

    /// Has the other nodes call [`SharedLog::invalidate`], as far as they can be reached.
    fn notify_peers(&self);

    /// Whether this is the first claim of a log for a term.
    async fn claim(&self, log: u32, term: u32) -> Result<bool, StoreError>;

    /// Stores a head, unless one with a higher [version](Head::version) is there.
    async fn put_head(&self, head: &Head) -> Result<(), StoreError>;

    /// The head of one log or of all, and the highest watermark that was ever put.
    async fn heads(&self, log: Option<u32>) -> Result<(Vec<Head>, i64), StoreError>;

    /// Lists a segment.
    async fn put_segment(&self, log: u32, term: u32, segment: Segment) -> Result<(), StoreError>;

    /// The first segments from this one on.
    async fn segments(&self, log: u32, from: Segment, limit: usize) -> Result<Vec<Segment>, StoreError>;

    /// The last segment up to this one.
    async fn last_segment(&self, log: u32, up_to: Segment) -> Result<Option<Segment>, StoreError>;

    /// Adds rows of one log to a segment, all or none.
    async fn put_turns(&self, term: u32, segment: Segment, turns: Vec<StoredFacts>)
    -> Result<(), StoreError>;

    /// The first rows of a segment after one place and up to another.
    async fn turns(
        &self,
        log: u32,
        segment: Segment,
        span_us: (i64, i64),
        limit: usize,
    ) -> Result<Vec<StoredFacts>, StoreError>;

    /// Removes rows, also if they arrive later.
    async fn remove_turns(&self, log: u32, segment: Segment, places_us: Vec<i64>) -> Result<(), StoreError>;

    /// Removes a segment's rows after a place that were written up to this term, also if they arrive later.
    async fn truncate_segment(
        &self,
        log: u32,
        term: u32,
        segment: Segment,
        after_us: i64,
    ) -> Result<(), StoreError>;

    /// The same for the list of segments.
    async fn truncate_log(&self, log: u32, term: u32, after: Segment) -> Result<(), StoreError>;

    /// Whether the turn that was announced at this place is part of the customer. May take several requests.
    async fn has_happened(&self, customer: &Arc<str>, place: FactOffset) -> Result<bool, StoreError>;
}

/// A node's view of its cluster.
pub trait LogCluster {
    fn node(&self) -> &str;

    /// Whether a node owns shards.
    fn is_serving(&self, node: &str) -> bool;

    /// The node that does the work with this key.
    fn owner(&self, key: &str) -> String;

    /// Has the customer's owner [make certain](crate::CustomerStore::finalize_state) what is stored. Returns whether it did.
    fn make_certain<'a>(&'a self, customer: &'a str) -> Pin<Box<dyn Future<Output = bool> + 'a>>;
}

/// What one process knows of the logs.
#[derive(Default)]
pub struct LogState {
    node: Mutex<String>,
    own: Arc<Mutex<Option<OwnLog>>>,
    waiting: Mutex<Vec<WaitingTurn>>,
    /// Held to append, open or release. One append at a time: after a crash only the last one has an unknown outcome.
    sending: AsyncMutex<()>,
    directory: Mutex<Directory>,
    /// Lets concurrent readers share a read of the heads.
    refreshing: AsyncMutex<()>,
}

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

    /// Names this node in the heads that it writes.
    pub fn set_node(self, node: &str) {
        node.clone_into(&mut lock(&self.state.node));
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock()
}
