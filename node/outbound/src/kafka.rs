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
pub use producer::Kafka;

use playbook::sources::BrokerAccess;
use std::time::Duration;

/// Whether this build can send to Kafka.
pub const BUILT: bool = cfg!(feature = "kafka");
/// Whether this build supports TLS to Kafka, and logins that do not reveal the password.
pub const TLS_BUILT: bool = cfg!(feature = "kafka-tls");
/// The error message of a build without TLS support.
pub const TLS_NOT_BUILT_MESSAGE: &str =
    "this rapport was built without TLS to Kafka: build it with `--features kafka-tls`";
/// The error message of a build without Kafka support.
pub const NOT_BUILT_MESSAGE: &str = "this rapport was built without Kafka: build it with `--features kafka`";

/// A topic to produce to.
pub struct Topic<'a> {
    /// The brokers' addresses and login.
    pub brokers: &'a BrokerAccess,
    pub name: &'a str,
    /// How long one attempt may take.
    pub timeout: Duration,
}

/// A stub for builds without the feature `kafka`.
#[cfg(not(feature = "kafka"))]
pub struct Kafka;

#[cfg(not(feature = "kafka"))]
impl Kafka {
    pub fn new(_: Option<&std::path::Path>) -> Kafka {
        Kafka
    }

    pub(crate) fn test(&self, _topic: &Topic<'_>, _password: Option<&[u8]>) -> Result<(), String> {
        Err(NOT_BUILT_MESSAGE.to_owned())
    }

    /// Always fails. It is reached if a node with Kafka support accepted the playbook.
    pub fn send(
        &self,
        _topic: &Topic<'_>,
        _customer: &str,
        _attempt: &super::message_headers::DeliveryAttempt<'_>,
    ) -> engine::sending::dispatch_report::DispatchResult {
        engine::sending::dispatch_report::DispatchResult::NotSent {
            reason: NOT_BUILT_MESSAGE.to_owned(),
            not_before: None,
        }
    }
}
