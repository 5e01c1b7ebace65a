//! The Kafka adapter, for builds with the feature `kafka` (`kafka/producer.rs`). Others say what they lack,
//! and send nothing.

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
/// Whether this build can speak to Kafka in secret: by TLS, and with a password that is not shown.
pub const TLS_BUILT: bool = cfg!(feature = "kafka-tls");
/// What to do about one that can't.
pub const TLS_LACKING: &str =
    "this rapport was built without TLS to Kafka: build it with `--features kafka-tls`";
/// What to do about one that can't speak to Kafka at all.
pub const LACKING: &str = "this rapport was built without Kafka: build it with `--features kafka`";

/// Where records go.
pub struct Topic<'a> {
    /// How its brokers are reached.
    pub brokers: &'a BrokerAccess,
    pub name: &'a str,
    /// How long one attempt may take.
    pub timeout: Duration,
}

/// Stands where the adapter would.
#[cfg(not(feature = "kafka"))]
pub struct Kafka;

#[cfg(not(feature = "kafka"))]
impl Kafka {
    /// Needs no authorities.
    pub fn new(_: Option<&std::path::Path>) -> Kafka {
        Kafka
    }

    pub(crate) fn test(&self, _topic: &Topic<'_>, _password: Option<&[u8]>) -> Result<(), String> {
        Err(LACKING.to_owned())
    }

    /// Sends nothing, and says why. A playbook comes here that a node with Kafka accepted.
    pub fn send(
        &self,
        _topic: &Topic<'_>,
        _customer: &str,
        _attempt: &super::message_headers::DeliveryAttempt<'_>,
    ) -> engine::command::dispatch_report::DispatchResult {
        engine::command::dispatch_report::DispatchResult::NotSent {
            why: LACKING.to_owned(),
            not_before: None,
        }
    }
}
