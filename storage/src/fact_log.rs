//! The contract for facts: what happened to all customers, in the order in which readers get it.
//!
//! The facts of a turn are written by [`CustomerStore::save`](crate::CustomerStore::save) with the turn itself: both are there or
//! neither is. A reader goes on from a place. No store shows a place while facts before it may still turn up, and a customer's
//! facts keep their order whoever owns the customer. Leaves out what a fact says.
//!
//! A store has one or more logs. A store that can't write a turn and its facts at once (Scylla) gives a log to each node, and needs
//! the upkeep of [`SharedLog`].

use crate::shared_log::{LogCluster, SharedLog};
use crate::{CustomerKey, StoreError};
use async_trait::async_trait;
use std::fmt;
use std::sync::Arc;

/// Whether a shard still belongs to who asks. Asked once a turn is written: the servers take late writes too, which never show.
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

/// What a turn tells others.
#[derive(Clone, Debug)]
pub struct FactRow {
    /// The time of the turn, milliseconds since 1970 in UTC.
    pub at_ms: i64,
    /// What only the customer's own data may hold: it goes when the customer is erased.
    pub personal: Arc<[u8]>,
    /// What happened, without a word of whom.
    pub body: Arc<[u8]>,
    /// Whether the turn is still the owner's when it is written.
    pub owner: OwnerCheck,
}

/// Where the facts of a turn stand among those of all customers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct FactPlace {
    /// Microseconds since 1970 in UTC, or a little more: no two turns of a log have the same.
    pub at_us: i64,
    /// The log, where a store has several.
    pub log: u32,
}

impl FactPlace {
    /// Up to where a reader of all logs who has come to this place has read one log.
    pub fn position_in(self, log: u32) -> i64 {
        self.at_us.saturating_sub(i64::from(log > self.log))
    }
}

/// The facts of one turn, as read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredFacts {
    /// Where they stand.
    pub place: FactPlace,
    /// Whose they are; `None`: of a customer who was erased.
    pub customer: Option<Arc<str>>,
    /// As written; empty once the customer was erased.
    pub personal: Arc<[u8]>,
    /// As written.
    pub body: Arc<[u8]>,
}

/// Some facts, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FactPage {
    /// Turn by turn.
    pub turns: Vec<StoredFacts>,
    /// Where to go on: whoever was given these has all facts up to here.
    pub next: FactPlace,
    /// Facts after the place asked for have expired: the reader has missed some.
    pub has_gap: bool,
    /// The time from which facts are not readable yet, in microseconds; `None`: all that were written are.
    pub watermark_us: Option<i64>,
}

/// One log. Logs do not end: one that a node has left is taken by the next node that needs one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogInfo {
    /// Its number.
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

/// Remembers what happened.
#[async_trait]
pub trait FactLog: Send + Sync {
    /// What follows a place, of `turns_max` turns at most; `None`: from the first that is kept. An empty page: nothing more can be told
    /// by now.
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

    /// Puts facts where another store had them, in the same logs. Repeating it changes nothing. For stores that nobody serves from.
    async fn restore_facts(&self, turns: Vec<StoredFacts>) -> Result<(), StoreError>;

    /// The upkeep of the logs; `None`: this store needs none.
    fn shared_log(&self) -> Option<SharedLog<'_>> {
        None
    }
}
