//! A node's external dependencies: clocks, the store and the peer network.

use crate::clock;
use crate::peer::in_process::InProcessNetwork;
use actors::serving::options::{Clock, Uptime};
use std::sync::Arc;
use storage::Store;

/// A node's dependencies. Tests replace them to run whole nodes in one process.
#[derive(Clone)]
pub struct Environment {
    /// The wall clock, for caps, schedules, timers and expiry.
    pub clock: Clock,
    /// The monotonic clock of leases.
    pub uptime: Uptime,
    /// The store; `None`: the one that the options name. Nodes that share one and have a peer address form a cluster.
    pub store: Option<Arc<dyn Store>>,
    /// The peer network; `None`: TCP.
    pub network: Option<InProcessNetwork>,
}

impl Environment {
    /// The system's clocks, the configured store, and TCP.
    pub fn system() -> Environment {
        Environment { clock: clock::wall(), uptime: clock::uptime(), store: None, network: None }
    }
}
