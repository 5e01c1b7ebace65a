//! Where facts are sent on to: warehouses, reports, other systems.
//!
//! Leaves out what a fact says (`engine::customer::fact`) and how far a feed has come, which the store keeps.

use super::Destination;
use crate::base::value::Name;

/// The kinds of facts that a feed may choose: the words of `engine::customer::fact::FactKind`, which stands above this folder.
pub const FACT_KINDS: [&str; 10] = [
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
];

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
}
