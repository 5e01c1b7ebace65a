//! The state of one node, for operators.

use crate::cluster::AgreedAnswer;
use crate::enums::{EnumStr, StatusWord};
use crate::hold::HoldAnswer;
use crate::time::Time;
use playbook::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The state of a node, as the node itself sees it.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ClusterAnswer {
    /// The responding node.
    pub node: String,
    /// The version of the program.
    pub version: EnumStr,
    /// The commit that it was built from, if known.
    pub commit: Option<String>,
    /// The newest epoch under which this node owns a shard.
    pub epoch: u64,
    /// The number of shards.
    pub shard_count: u32,
    /// How many of them this node owns.
    pub owned_shards: usize,
    /// Statistics on the customers in memory.
    pub residency: ResidencyAnswer,
    /// Calls in flight.
    pub calls_in_hand: usize,
    /// The active playbook.
    pub playbook: Option<String>,
    /// Active holds.
    pub holds: Vec<HoldAnswer>,
    /// The gateway of each sending channel, as seen by this node.
    pub gateways: Vec<GatewayAnswer>,
    /// The playbook's sources of events, as this node reads them.
    pub sources: Vec<SourceAnswer>,
    /// The consumers of facts on this node, and those on other nodes that are ten seconds or more behind.
    #[serde(default)]
    pub consumers: Vec<crate::job::ConsumerAnswer>,
    /// Rules that refer to something that does not exist, and so may have no effect. Only older playbooks
    /// have any: such rules are now refused.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub misspelt_rules: Vec<String>,
    /// Whether customers are served.
    pub ready: bool,
    /// The reason that the node is not ready, with advice.
    pub not_ready: Option<String>,
    /// The version of this node's time zone database.
    pub time_zones: String,
    /// The authentication mode: `tokens`, always required; `loopback`, required except from local programs;
    /// `open`, disabled.
    pub access: EnumStr,
    /// A warning about the access configuration, with advice; null if there is none.
    pub access_warning: Option<EnumStr>,
    /// A warning for each `ingest` token that a browser has used, until it is revoked, and for each token in use on this node that
    /// expires within 30 days or has expired.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub token_warnings: Vec<String>,
    /// Nodes that can't compile the active playbook, a missing or unwritable journal, stopped nodes with pending erasures, misspelt
    /// variables, nodes with other `endpoints`, overrides without effect, and what staging has disconnected.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub configuration_warnings: Vec<String>,
    /// This node's peer certificate; null without peer TLS.
    pub certificate: Option<CertificateAnswer>,
    /// The cluster's replicated state, as this node sees it.
    pub agreed: AgreedAnswer,
}

/// The status of a channel's gateway, based on this node's attempts.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct GatewayAnswer {
    /// The channel, or `billing`.
    pub channel: Name,
    /// Whether it accepts messages.
    pub up: bool,
    /// When the gateway went down.
    pub down_since: Option<Time>,
    /// The time of this node's last attempt that the gateway accepted or refused.
    pub answered_at: Option<Time>,
    /// Messages queued for it on this node; at most 100,000 are counted.
    pub waiting: usize,
    /// The time of the first attempt of the oldest queued message.
    pub waiting_since: Option<Time>,
    /// The error of the last attempt; null if it succeeded.
    pub last_error: Option<String>,
}

/// The status of an event source, for the partitions that this node reads.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct SourceAnswer {
    /// Its id in the playbook.
    pub source: Name,
    /// Partitions that this node reads.
    pub partitions: usize,
    /// Unapplied records in these partitions, as last reported by the brokers.
    pub lag: u64,
    /// Records that were read and can't be applied at this moment.
    pub waiting: usize,
    /// When an event was last applied.
    pub applied_at: Option<Time>,
    /// The reason that the source, or some of its partitions, is stalled; null if it is running.
    pub last_error: Option<String>,
}

/// A node's peer certificate.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct CertificateAnswer {
    /// The earliest expiry in the certificate's chain.
    pub expires_at: Time,
    /// Advice if the certificate has expired or expires soon; otherwise null.
    pub warning: Option<EnumStr>,
}

/// Statistics on the customers in memory.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct ResidencyAnswer {
    /// Customers.
    pub customers: u64,
    /// Bytes of their encoded states.
    pub bytes: u64,
    /// Calls in flight.
    pub calls: u64,
}

/// The result of a health probe.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct StatusAnswer {
    /// `ok` or `ready`.
    #[schemars(with = "StatusWord")]
    pub status: &'static str,
    /// The health of the background jobs; only in the response of `/readyz`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub jobs: Option<crate::job::JobsHealth>,
}
