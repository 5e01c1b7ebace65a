//! One call for one customer, and its answer.

use engine::command::{Command, Reply};
use playbook::Name;
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::Via;
use std::sync::Arc;

/// One command for one customer, with how long the caller will wait.
#[derive(Debug)]
pub struct CustomerCall {
    pub customer: CustomerId,
    /// The alias by which the customer was named; `None`: by its own id.
    pub via: Option<Via>,
    /// Shared, because a call through an alias visits two entries.
    pub command: Arc<Command>,
    /// The W3C trace context: the parent of the turn's span, passed on with what the turn sends.
    pub traceparent: Option<Name>,
    /// A turn that has not started by this time is skipped.
    pub deadline: tokio::time::Instant,
    /// The call's priority in the store's queues.
    pub urgency: Urgency,
}

/// The priority class of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Urgency {
    /// An interactive call.
    Awaited,
    /// Background work or a bulk load.
    Bulk,
}

/// A customer's answer, with where it came from.
#[derive(Debug, serde::Serialize, serde::Deserialize)]
pub struct Answer {
    /// The customer's own id, after resolving aliases.
    pub customer: CustomerId,
    pub reply: Reply,
    /// Saved turns of the customer so far; 0 for one never seen.
    pub revision: u64,
    /// Whether this turn stored the first state under this id.
    pub is_new_customer: bool,
    pub shard: u32,
    /// The owner's epoch.
    pub epoch: u64,
}
