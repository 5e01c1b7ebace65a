//! Feeds: subscribers to the outbound event log, such as warehouses.
//!
//! For the entries, see `engine::customer::fact`. Feed offsets are in the store.

use super::Destination;
use crate::base::value::Name;

/// The kinds of facts that a feed may choose: the words of `engine::customer::fact::FactKind`, which stands above this folder.
pub const FACT_KINDS: [&str; 16] = [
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
];

/// The kinds that exist for recovery alone. They name no customer, and are recorded only while a feed lists them.
pub const JOURNAL_KINDS: [&str; 4] = ["erasure", "revocation", "blocklist", "voucher"];

/// Whether one of the feeds lists a kind of facts by name.
pub fn is_listed(feeds: &[Feed], kind: &str) -> bool {
    feeds.iter().any(|feed| feed.types.iter().any(|listed| **listed == *kind))
}

/// One receiver of facts. It gets them in their order, each at least once.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Feed {
    /// Its name, under which its position is kept.
    pub id: Name,
    /// Which kinds of facts it gets; empty: all.
    pub types: Vec<Name>,
    /// Where they go.
    pub reach: Destination,
    /// How long one attempt may take.
    pub timeout_ms: i64,
    /// From a failed attempt to the next one; twice as long after each further failure.
    pub retry_first_ms: i64,
    /// Between two attempts, at most.
    pub retry_most_ms: i64,
    /// Whether every node sends its own log, instead of one node all of them in order.
    pub is_parallel: bool,
    /// For kind `parquet`, whose [`reach`](Self::reach) is a directory: how long a fact waits for others to share its file.
    pub parquet_every_ms: Option<i64>,
}

impl Feed {
    /// The kinds that it gets; empty: all. A Parquet feed always gets erasures, or its warehouse would keep erased customers.
    /// A journal, which lists consents and erasures, always gets erasure requests.
    pub fn kinds(&self) -> Vec<Name> {
        let erasure = self.parquet_every_ms.filter(|_| !self.types.is_empty()).map(|_| "erasure".into());
        let is_journal =
            ["consent", "erasure"].iter().all(|kind| is_listed(std::slice::from_ref(self), kind));
        let requests = is_journal.then(|| "erasure_request".into());
        self.types.iter().cloned().chain(erasure).chain(requests).collect()
    }
}
