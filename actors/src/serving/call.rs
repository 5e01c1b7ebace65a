//! One call for one customer, and its answer.

use engine::command::{Command, Reply};
use playbook::Name;
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::Via;
use std::sync::Arc;

/// One command for one customer, with how long the caller will wait.
#[derive(Debug)]
pub struct CustomerCall {
    /// For whom.
    pub customer: CustomerId,
    /// The alias by which the customer was named; `None`: by its own id.
    pub via: Option<Via>,
    /// What. Shared, because a call by an alias asks two entries.
    pub command: Arc<Command>,
    /// The W3C trace context of the request, passed on with what the turn sends.
    pub traceparent: Option<Name>,
    /// The caller has gone after this; a turn not begun by then is not begun.
    pub deadline: tokio::time::Instant,
    /// Who comes first when calls wait for the store.
    pub urgency: Urgency,
}

/// Whether somebody waits for the answer to a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Urgency {
    /// Somebody does.
    Awaited,
    /// Nobody does, or a load of thousands of calls.
    Bulk,
}

/// A customer's answer, with where it came from.
#[derive(Debug, serde::Serialize, serde::Deserialize)]
pub struct Answer {
    /// Who answered: an alias in the call is followed to its customer.
    pub customer: CustomerId,
    /// What the customer says.
    pub reply: Reply,
    /// Saved turns of the customer so far; 0 for one never seen.
    pub revision: u64,
    /// The customer's shard.
    pub shard: u32,
    /// The owner's epoch.
    pub epoch: u64,
}
