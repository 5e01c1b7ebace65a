//! Request and response types of a call to a customer.

use crate::serving::creation::Creation;
use engine::turn::{Command, Reply};
use playbook::Name;
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::AliasRoute;
use std::sync::Arc;

/// A command for one customer, with the caller's deadline.
#[derive(Debug)]
pub struct CustomerCall {
    pub customer: CustomerId,
    /// The alias that the caller used, or `None` for the customer's own id.
    pub via: Option<AliasRoute>,
    /// Shared, because a call through an alias visits two entries.
    pub command: Arc<Command>,
    pub creation: Creation,
    /// The W3C trace context: the parent of the turn's span, propagated to the turn's outbound messages.
    pub traceparent: Option<Name>,
    /// A turn that has not started by this time is skipped.
    pub deadline: tokio::time::Instant,
    /// The call's priority in the store's queues.
    pub priority: CallPriority,
}

/// The priority class of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CallPriority {
    /// A caller is waiting for the response.
    Interactive,
    /// Background work or a bulk load.
    Bulk,
}

/// The reply to a call, with the customer, shard and epoch that produced it.
#[derive(Debug, serde::Serialize, serde::Deserialize)]
pub struct CallResponse {
    /// The customer's own id, after resolving aliases.
    pub customer: CustomerId,
    pub reply: Reply,
    /// The number of saved turns; 0 for an unknown customer.
    pub revision: u64,
    /// Whether this turn stored the first state under this id.
    pub is_new_customer: bool,
    pub shard: u32,
    /// The owner's epoch.
    pub epoch: u64,
}
