//! Startup and shutdown errors, classified by what the operator can do. For call errors, see [`super::call_error`].

use std::net::SocketAddr;

/// Why a node could not be started or stopped.
#[derive(Debug, thiserror::Error)]
pub enum NodeError {
    /// An invalid option, which the message names.
    #[error("{0}")]
    Options(String),
    /// The address can't be listened on: another process has it, or it is not this machine's.
    #[error("can't listen on {address}: {detail}; choose another address with {flag}")]
    Listen {
        /// The flag that names the address.
        flag: &'static str,
        /// As given in the options.
        address: String,
        /// The operating system's error.
        detail: String,
    },
    /// The shards can't be claimed.
    #[error(transparent)]
    Cluster(#[from] cluster::ClusterError),
    /// The cluster does not admit this node. The message gives the remedy.
    #[error("could not join the cluster: {0}")]
    NotAdmitted(cluster::state::Refusal),
    /// The node could not remain a member, and has stopped. Other nodes own its shards. Apply the remedy in the message, then restart it.
    #[error("this node no longer participates in the cluster: {0}; then start it again")]
    LeftCluster(String),
    /// The store can't be opened, read or closed.
    #[error("the store in the data directory: {0}")]
    Store(#[from] storage::StoreError),
    /// The store over CQL can't be reached or used.
    #[error("the scylla store: {0}")]
    Scylla(storage::StoreError),
    /// The initial playbook is invalid, with one diagnostic per line. Nothing was changed.
    #[error("the playbook is invalid:\n{0}")]
    Playbook(String),
    /// The stored data can't be decoded. Restore a backup, or start the version that wrote it.
    #[error("the stored data can't be used: {0}")]
    Unreadable(String),
    /// The operating system refused a thread, a signal handler or a runtime.
    #[error("the operating system refused {resource}: {detail}")]
    System {
        /// The resource that was requested.
        resource: &'static str,
        /// The operating system's error.
        detail: String,
    },
    /// Calls were still in flight at the drain timeout. Their callers got no response.
    #[error("stopped at {address} with {calls} calls still in flight after {drain_ms} ms")]
    DrainTimeout {
        /// The node's listen address.
        address: SocketAddr,
        /// The number of calls without a response.
        calls: u64,
        /// The drain timeout.
        drain_ms: u64,
    },
}

impl NodeError {
    /// The system refused a thread, a runtime or something like it.
    pub fn system(resource: &'static str, error: &dyn std::fmt::Display) -> NodeError {
        NodeError::System { resource, detail: error.to_string() }
    }

    /// An address can't be listened on.
    pub fn not_listening(flag: &'static str, address: &str, error: &std::io::Error) -> NodeError {
        NodeError::Listen { flag, address: address.to_owned(), detail: error.to_string() }
    }
}
