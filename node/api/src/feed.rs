//! Feeds: subscribers to the fact log, their offsets, and replay requests.

use crate::time::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};

/// All feeds of the active playbook.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct FeedsAnswer {
    /// The feeds, ordered by id.
    pub feeds: Vec<FeedAnswer>,
}

/// A feed's progress.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct FeedAnswer {
    /// Its id in the playbook.
    pub id: String,
    /// The transport.
    pub kind: FeedKind,
    /// The destination: a URL without its credentials and query, a path, or brokers and a topic.
    #[serde(default)]
    pub address: String,
    /// The position of the last acknowledged fact; `null`: before the oldest retained one.
    pub position: Option<String>,
    /// Lag: the age of the oldest unacknowledged fact; 0: up to date.
    pub behind_seconds: f64,
    /// Whether it waits for an operator. Then `last_error` says why.
    pub stopped: bool,
    /// The error of the last attempt; `null` if it succeeded.
    pub last_error: Option<String>,
    /// When the current run of failures began.
    pub failing_since: Option<Time>,
    /// The node that sends; for a parallel feed all of them, separated by commas.
    pub node: String,
}

/// A feed's transport.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum FeedKind {
    /// Posted as JSON lines.
    Webhook,
    /// Appended to a file.
    File,
    /// One Kafka record per fact.
    Kafka,
    /// Written to Parquet files.
    Parquet,
}

/// The hubs of all TM Forum APIs.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct HubsAnswer {
    /// In the order of their registration.
    pub hubs: Vec<HubAnswer>,
}

/// An address that receives notifications of a TM Forum API.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct HubAnswer {
    /// Its id.
    pub id: String,
    /// The API, such as `customerManagement`.
    pub api: String,
    /// Where notifications are posted, without credentials and query.
    pub callback: String,
    /// The events that it receives.
    pub event_types: Vec<String>,
    /// Whether `allowed_hosts` and `staging` of the answering node allow its host. If not, that node sends it nothing.
    pub allowed: bool,
    /// When it was registered; null for a hub of an earlier release.
    pub since: Option<Time>,
}

/// Where to replay a feed from.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ReplayBody {
    /// Replay the facts after this `position`; `null`: replay all retained facts.
    #[serde(deserialize_with = "required_nullable")]
    pub after: Option<String>,
}

/// Makes a nullable field mandatory, so that omitting it can't replay everything by accident.
fn required_nullable<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<String>, D::Error> {
    Option::deserialize(deserializer)
}
