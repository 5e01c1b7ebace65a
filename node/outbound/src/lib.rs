//! The node as a client of other systems: HTTP, Kafka and files, with certificates, proxies, secrets and signatures.
//!
//! Makes one attempt at a time. Callers decide what is sent, and whether it is retried.
//!
//! Feeds keep one batch per Kafka partition in flight (ADR 20): `kafka/producer/batches.rs`.

pub mod allowlist;
pub mod authorities;
mod connection;
pub mod csv_file;
pub mod erasure;
pub mod download;
pub mod file;
pub mod kafka;
pub mod message_headers;
pub mod http_client;
mod blocking;
pub mod oauth;
pub mod parquet;
pub mod proxy;
pub mod secret;
pub mod signature;
pub mod socket;
pub mod transport;
pub mod webhook;

use authorities::CertificateAuthorities;
use std::path::PathBuf;

/// Node options for outbound connections.
#[derive(Clone, Debug)]
pub struct GatewayOptions {
    pub allowlist: allowlist::Allowlist,
    /// The directory of secrets, with one file per channel.
    pub secrets_dir: Option<PathBuf>,
    /// The authorities that may sign gateways' certificates.
    pub authorities: CertificateAuthorities,
    /// The file that the authorities were read from, for the Kafka client. `None` if they are the system's.
    pub authorities_file: Option<PathBuf>,
    /// The files of the client certificate and of its key, for the Kafka client.
    pub certificate_files: Option<(PathBuf, PathBuf)>,
}
