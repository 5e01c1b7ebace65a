//! The node as a client of other systems: HTTP, Kafka and files, with certificates, proxies, secrets and signatures.
//!
//! Makes one attempt at a time. Callers decide what is sent, and whether it is retried.

pub mod allowlist;
pub mod authorities;
mod connection;
pub mod download;
pub mod file;
pub mod kafka;
pub mod message_headers;
pub mod http_client;
mod blocking;
pub mod parquet;
pub mod proxy;
pub mod secret;
pub mod signature;
pub mod socket;
pub mod transport;
pub mod webhook;

use authorities::Authorities;
use std::path::PathBuf;

/// How messages leave.
#[derive(Clone, Debug)]
pub struct GatewayOptions {
    /// Where the node may write and call.
    pub allowlist: allowlist::Allowlist,
    /// Secrets lie here, a file a channel.
    pub secrets_dir: Option<PathBuf>,
    /// The authorities that may sign gateways' certificates.
    pub authorities: Authorities,
    /// The file that they were read from, for the Kafka client; `None`: they are the system's.
    pub authorities_file: Option<PathBuf>,
}
