//! The contract for facts: the outbound event log of all customers.
//!
//! [`CustomerStore::save`](crate::CustomerStore::save) writes a turn's facts atomically with the turn. Readers resume from an
//! offset. An offset becomes visible only when no earlier facts can appear, and a customer's facts stay ordered across changes of
//! owner.
//!
//! A store has one or more logs. One that cannot write a turn and its facts in one request (Scylla) has a log per node,
//! maintained by [`SharedLog`].

use crate::shared_log::{LogCluster, SharedLog};
use crate::{CustomerKey, StoreError};
use async_trait::async_trait;
use std::fmt;
use std::sync::Arc;

/// Checks that the writer still owns the shard. Called after the write, because servers accept stale writes that never become
/// visible.
#[derive(Clone)]
pub struct OwnerCheck(Arc<dyn Fn() -> bool + Send + Sync>);

impl OwnerCheck {
    /// A shard that may pass to others.
    pub fn new(holds: impl Fn() -> bool + Send + Sync + 'static) -> OwnerCheck {
        OwnerCheck(Arc::new(holds))
    }

    /// A shard that nobody else can get.
    pub fn always() -> OwnerCheck {
        OwnerCheck::new(|| true)
    }

    /// Whether no other owner can have read the customer before now.
    pub fn holds(&self) -> bool {
        (self.0)()
    }
}

impl fmt::Debug for OwnerCheck {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("OwnerCheck")
    }
}

/// The facts of one turn, as written.
#[derive(Clone, Debug)]
pub struct FactRow {
    /// The time of the turn, milliseconds since 1970 in UTC.
    pub at_ms: i64,
    /// Personal data, removed when the customer is erased.
    pub personal: Arc<[u8]>,
    /// The non-identifying part.
    pub body: Arc<[u8]>,
    /// Whether the turn is still the owner's when it is written.
    pub owner: OwnerCheck,
}

/// A turn's offset in the merged fact logs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct FactPlace {
    /// Microseconds since 1970 in UTC, or a little more: no two turns of a log have the same.
    pub at_us: i64,
    /// The log, where a store has several.
    pub log: u32,
}

impl FactPlace {
    /// Converts this merged offset to the offset reached in one log.
    pub fn position_in(self, log: u32) -> i64 {
        self.at_us.saturating_sub(i64::from(log > self.log))
    }
}

/// The facts of one turn, as read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredFacts {
    pub place: FactPlace,
    /// Whose they are; `None`: of a customer who was erased.
    pub customer: Option<Arc<str>>,
    /// As written; empty once the customer was erased.
    pub personal: Arc<[u8]>,
    pub body: Arc<[u8]>,
}

/// Some facts, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FactPage {
    pub turns: Vec<StoredFacts>,
    /// The offset to resume from. All facts up to it have been returned.
    pub next: FactPlace,
    /// Facts after the place asked for have expired: the reader has missed some.
    pub has_gap: bool,
    /// The time from which facts are not readable yet, in microseconds; `None`: all that were written are.
    pub watermark_us: Option<i64>,
}

/// One log. Logs do not end: one that a node has left is taken by the next node that needs one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogInfo {
    pub log: u32,
    /// The node that writes or recovers it.
    pub writer: Option<String>,
    /// A consumer at this place has read all that the log has so far.
    pub last_us: i64,
    /// As in a [`FactPage`].
    pub watermark_us: Option<i64>,
}

impl LogInfo {
    /// The key by which work on a log is placed on a node.
    pub fn key(log: u32) -> String {
        format!("log:{log}")
    }

    /// The node that consumes the log: its writer while that owns shards, and else a successor.
    pub fn consumer(&self, cluster: &dyn LogCluster) -> String {
        let writer = self.writer.clone().filter(|node| cluster.is_serving(node));
        writer.unwrap_or_else(|| cluster.owner(&LogInfo::key(self.log)))
    }
}

#[async_trait]
pub trait FactLog: Send + Sync {
    /// Up to `turns_max` turns after an offset (`None`: from the oldest retained). An empty page means that no more are readable
    /// yet.
    async fn facts(&self, after: Option<FactPlace>, turns_max: usize) -> Result<FactPage, StoreError>;

    /// The same in one log. What lies up to a place of a log never changes, but for erasure and expiry.
    async fn facts_of_log(
        &self,
        log: u32,
        after_us: Option<i64>,
        turns_max: usize,
    ) -> Result<FactPage, StoreError>;

    /// All logs, by number. What other nodes have done shows within seconds.
    async fn fact_logs(&self) -> Result<Vec<LogInfo>, StoreError>;

    /// The facts of one customer before a place, newest first, of `turns_max` turns at most. An empty page is the end.
    async fn facts_of(
        &self,
        customer: &CustomerKey,
        before: Option<FactPlace>,
        turns_max: usize,
    ) -> Result<Vec<StoredFacts>, StoreError>;

    /// Inserts facts from another store at their original logs and offsets. Idempotent. For offline stores only.
    async fn restore_facts(&self, turns: Vec<StoredFacts>) -> Result<(), StoreError>;

    /// The upkeep of the logs; `None`: this store needs none.
    fn shared_log(&self) -> Option<SharedLog<'_>> {
        None
    }
}
