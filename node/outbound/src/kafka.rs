//! The Kafka adapter, for builds with the feature `kafka` (`kafka/producer.rs`). In other builds, a stub reports the missing feature and
//! sends nothing.

#[cfg(feature = "kafka")]
pub mod access;
#[cfg(feature = "kafka")]
mod partition;
#[cfg(feature = "kafka")]
mod record_failure;
#[cfg(feature = "kafka")]
mod producer;
#[cfg(feature = "kafka")]
pub mod tokens;

#[cfg(feature = "kafka")]
pub use producer::Kafka;

use crate::authorities::CertificateAuthorities;
use crate::message_headers::DeliveryAttempt;
use crate::proxy::Proxies;
use playbook::sources::BrokerAccess;
use std::path::PathBuf;
use std::time::Duration;

/// Whether this build can send to Kafka.
pub const BUILT: bool = cfg!(feature = "kafka");
/// Whether this build supports TLS to Kafka, and the logins SCRAM and OAuth.
pub const TLS_BUILT: bool = cfg!(feature = "kafka-tls");
/// The error message of a build without TLS support.
pub const TLS_NOT_BUILT_MESSAGE: &str =
    "this rapport was built without TLS to Kafka: build it with `--features kafka-tls`";
/// The error message of a build without Kafka support.
pub const NOT_BUILT_MESSAGE: &str = "this rapport was built without Kafka: build it with `--features kafka`";

/// The node's settings for all its Kafka clients.
#[derive(Clone, Debug, Default)]
pub struct ClientSettings {
    /// The authorities that may sign brokers' certificates; `None`: those of the system.
    pub authorities_file: Option<PathBuf>,
    /// The certificate for brokers that ask for one, and its key.
    pub certificate_files: Option<(PathBuf, PathBuf)>,
    /// For token endpoints and schema registries, as are the `proxies`.
    pub http_authorities: CertificateAuthorities,
    pub proxies: Proxies,
}

/// A topic to produce to.
pub struct Topic<'a> {
    /// The brokers' addresses and login.
    pub brokers: &'a BrokerAccess,
    pub name: &'a str,
    /// How long one attempt may take.
    pub timeout: Duration,
}

/// A record to produce.
pub struct Record {
    /// The customer's id, which selects the partition.
    pub key: String,
    pub headers: Vec<(&'static str, String)>,
    pub body: Vec<u8>,
    pub timestamp_ms: i64,
}

impl Record {
    /// Signs the record, unless the attempt's secret is a credential for the topic's brokers.
    pub fn new(topic: &Topic<'_>, customer: &str, attempt: &DeliveryAttempt<'_>) -> Self {
        // Any reader of the topic could test guesses of the password against a signature.
        let secret = if topic.brokers.login.is_some() { None } else { attempt.secret };
        Record {
            key: customer.to_owned(),
            headers: DeliveryAttempt { secret, ..*attempt }.headers().collect(),
            body: attempt.body.to_vec(),
            timestamp_ms: attempt.now.ms(),
        }
    }
}

/// A stub for builds without the feature `kafka`.
#[cfg(not(feature = "kafka"))]
pub struct Kafka;

#[cfg(not(feature = "kafka"))]
impl Kafka {
    pub fn new(_: ClientSettings) -> Kafka {
        Kafka
    }

    pub(crate) fn test(&self, _topic: &Topic<'_>, _password: Option<&[u8]>) -> Result<(), String> {
        Err(NOT_BUILT_MESSAGE.to_owned())
    }

    pub(crate) fn send_all(
        &self,
        _topic: &Topic<'_>,
        _secret: Option<&[u8]>,
        _records: &[Record],
        _is_awaited: &dyn Fn() -> bool,
    ) -> Result<Vec<Option<engine::sending::dispatch_report::DispatchResult>>, String> {
        Err(NOT_BUILT_MESSAGE.to_owned())
    }

    /// Always fails. It is reached if a node with Kafka support accepted the playbook.
    pub fn send(
        &self,
        _topic: &Topic<'_>,
        _customer: &str,
        _attempt: &DeliveryAttempt<'_>,
    ) -> engine::sending::dispatch_report::DispatchResult {
        engine::sending::dispatch_report::DispatchResult::NotSent {
            reason: NOT_BUILT_MESSAGE.to_owned(),
            not_before: None,
        }
    }
}
