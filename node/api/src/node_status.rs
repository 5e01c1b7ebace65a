//! The state of one node, for operators.

use crate::cluster::AgreedAnswer;
use crate::hold::HoldAnswer;
use crate::time::Time;
use crate::words::{StatusWord, Word};
use playbook::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The state of a node, as the node itself sees it.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ClusterAnswer {
    /// Whose view this is.
    pub node: String,
    /// The version of the program.
    pub version: Word,
    /// The commit that it was built from, if known.
    pub commit: Option<String>,
    /// The newest epoch under which this node owns a shard.
    pub epoch: u64,
    /// The number of shards.
    pub shard_count: u32,
    /// How many of them this node owns.
    pub owned_shards: usize,
    /// What is in memory.
    pub residency: ResidencyAnswer,
    /// Calls admitted and not yet answered.
    pub calls_in_hand: usize,
    /// The active playbook.
    pub playbook: Option<String>,
    /// Active holds.
    pub holds: Vec<HoldAnswer>,
    /// The gateways that this node sends by, one for each channel that sends.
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
    /// Why not, and what to do.
    pub not_ready: Option<String>,
    /// The version of this node's time zone database.
    pub time_zones: String,
    /// The authentication mode: `tokens`, always required; `loopback`, required except from local programs;
    /// `open`, disabled.
    pub access: Word,
    /// What an operator should do about that; null: nothing.
    pub access_warning: Option<Word>,
    /// A warning for each `ingest` token that a browser has used, until it is revoked.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub token_warnings: Vec<String>,
    /// Nodes that can't compile the active playbook, a missing journal, nodes with other `endpoints`, overrides without effect, and
    /// what staging has disconnected.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub configuration_warnings: Vec<String>,
    /// This node's peer certificate; null without peer TLS.
    pub certificate: Option<CertificateAnswer>,
    /// The cluster's replicated state, as this node sees it.
    pub agreed: AgreedAnswer,
}

/// A channel's gateway, as far as this node has tried it.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct GatewayAnswer {
    /// The channel, or `billing`.
    pub channel: Name,
    /// Whether it accepts messages.
    pub up: bool,
    /// Since when it has been down.
    pub down_since: Option<Time>,
    /// When this node last tried a message that it took or refused.
    pub answered_at: Option<Time>,
    /// Messages queued for it on this node; at most 100,000 are counted.
    pub waiting: usize,
    /// When the one that waits longest was first tried.
    pub waiting_since: Option<Time>,
    /// Why the last attempt failed; null: it did not.
    pub last_error: Option<String>,
}

/// A source of events, as far as this node reads it: the others read other partitions.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct SourceAnswer {
    /// Its id in the playbook.
    pub source: Name,
    /// Partitions that this node reads.
    pub partitions: usize,
    /// Records of these partitions that were not applied yet, as the brokers said last.
    pub lag: u64,
    /// Records that were read and can't be applied at this moment.
    pub waiting: usize,
    /// When an event was last applied.
    pub applied_at: Option<Time>,
    /// Why the source, or some of its partitions, is stalled; null: it does not.
    pub last_error: Option<String>,
}

/// A node's certificate for other nodes.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct CertificateAnswer {
    /// When it, or the first certificate in its chain, expires.
    pub expires_at: Time,
    /// What to do when that is soon, or past; null while there is time.
    pub warning: Option<Word>,
}

/// What is in memory.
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
    /// The health of the background jobs; only in the answer of `/readyz`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub jobs: Option<crate::job::JobsHealth>,
}
