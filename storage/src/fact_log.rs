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
    /// Creates a check for a shard whose owner can change.
    pub fn new(is_owner: impl Fn() -> bool + Send + Sync + 'static) -> OwnerCheck {
        OwnerCheck(Arc::new(is_owner))
    }

    /// Creates a check that always passes, for a shard whose owner cannot change.
    pub fn always() -> OwnerCheck {
        OwnerCheck::new(|| true)
    }

    /// Whether the writer still owns the shard, so that no other owner can have read the customer yet.
    pub fn is_owner(&self) -> bool {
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
    /// Confirms after the write that the writer still owns the shard.
    pub owner: OwnerCheck,
}

/// A turn's offset in the merged fact logs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct FactOffset {
    /// Unix microseconds, incremented where needed to be unique within a log.
    pub at_us: i64,
    /// The log, where a store has several.
    pub log: u32,
}

impl FactOffset {
    /// Converts this merged offset to the offset reached in one log.
    pub fn position_in(self, log: u32) -> i64 {
        self.at_us.saturating_sub(i64::from(log > self.log))
    }
}

/// The facts of one turn, as read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredFacts {
    pub offset: FactOffset,
    /// `None` if the customer was erased.
    pub customer: Option<Arc<str>>,
    /// As written; empty once the customer was erased.
    pub personal: Arc<[u8]>,
    pub body: Arc<[u8]>,
}

/// A page of facts, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FactPage {
    pub turns: Vec<StoredFacts>,
    /// The offset to resume from. All facts up to it have been returned.
    pub next: FactOffset,
    /// Whether the reader missed facts after the requested offset because they expired.
    pub has_gap: bool,
    /// The time from which facts are not readable yet, in microseconds. `None` if all written facts are readable.
    pub watermark_us: Option<i64>,
}

/// A log's status. Logs never end: a released log is reused by the next node that needs one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogInfo {
    pub log: u32,
    /// The node that writes or recovers it.
    pub writer: Option<String>,
    /// The offset at which a consumer has caught up.
    pub last_us: i64,
    /// See [`FactPage::watermark_us`].
    pub watermark_us: Option<i64>,
}

impl LogInfo {
    /// The placement key that assigns a log's work to a node.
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
    async fn facts(&self, after: Option<FactOffset>, turns_max: usize) -> Result<FactPage, StoreError>;

    /// Like [`facts`](Self::facts), but for a single log. Facts up to a returned offset never change, except by erasure and expiry.
    async fn facts_of_log(
        &self,
        log: u32,
        after_us: Option<i64>,
        turns_max: usize,
    ) -> Result<FactPage, StoreError>;

    /// Lists all logs by number. Changes by other nodes appear within seconds.
    async fn fact_logs(&self) -> Result<Vec<LogInfo>, StoreError>;

    /// Reads up to `turns_max` turns of one customer before an offset, newest first. An empty page marks the end.
    async fn customer_facts(
        &self,
        customer: &CustomerKey,
        before: Option<FactOffset>,
        turns_max: usize,
    ) -> Result<Vec<StoredFacts>, StoreError>;

    /// Inserts facts from another store at their original logs and offsets. Idempotent. For offline stores only.
    async fn restore_facts(&self, turns: Vec<StoredFacts>) -> Result<(), StoreError>;

    /// The maintenance interface of per-node logs, or `None` if this store has none.
    fn shared_log(&self) -> Option<SharedLog<'_>> {
        None
    }
}
