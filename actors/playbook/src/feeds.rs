//! Feeds: subscribers to the outbound event log, such as warehouses.
//!
//! For the entries, see `engine::state::fact`. Feed offsets are in the store.

use super::Destination;
use crate::base::value::Name;

/// The fact kinds that a feed may subscribe to. Duplicates the names of `engine::state::fact::FactKind`, which this crate cannot depend
/// on.
pub const FACT_KINDS: [&str; 18] = [
    "decision",
    "contact",
    "response",
    "consent",
    "journey",
    "override",
    "plan",
    "order",
    "outcome",
    "assignment",
    "delivery",
    "erasure",
    "revocation",
    "blocklist",
    "voucher",
    "erasure_request",
    "stage",
    "reservation",
];

/// The kinds that exist for recovery alone. They name no customer, and are recorded only while a feed lists them.
pub const JOURNAL_KINDS: [&str; 4] = ["erasure", "revocation", "blocklist", "voucher"];

/// Whether any feed subscribes to this fact kind explicitly.
pub fn has_subscriber(feeds: &[Feed], kind: &str) -> bool {
    feeds.iter().any(|feed| feed.types.iter().any(|listed| **listed == *kind))
}

/// A subscriber to facts. Delivery is ordered and at least once.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Feed {
    /// The key under which the feed's offset is stored.
    pub id: Name,
    /// The subscribed fact kinds; empty for all.
    pub types: Vec<Name>,
    pub destination: Destination,
    /// How long one attempt may take.
    pub timeout_ms: i64,
    /// The first retry delay, which doubles after each failure.
    pub retry_first_ms: i64,
    /// The maximum retry delay.
    pub retry_max_ms: i64,
    /// Whether each node sends its own log. Otherwise one node sends all logs, in order.
    pub is_parallel: bool,
    /// For kind `parquet`, whose destination is a directory: how long facts are batched into one file.
    pub parquet_every_ms: Option<i64>,
}

impl Feed {
    /// The kinds that the feed receives; empty for all. A Parquet feed always gets erasures, or its warehouse would keep erased customers.
    /// A journal, which lists consents and erasures, always gets erasure requests.
    pub fn kinds(&self) -> Vec<Name> {
        let erasure = self.parquet_every_ms.filter(|_| !self.types.is_empty()).map(|_| "erasure".into());
        let is_journal =
            ["consent", "erasure"].iter().all(|kind| has_subscriber(std::slice::from_ref(self), kind));
        let requests = is_journal.then(|| "erasure_request".into());
        self.types.iter().cloned().chain(erasure).chain(requests).collect()
    }
}
