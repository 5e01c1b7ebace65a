//! The value of the option `endpoints`. `node_playbooks::versions::endpoints` validates and applies it.

use super::NodeOptions;
use aws_lc_rs::digest::{SHA256, digest};
use playbook::Name;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The overrides of one environment, by id.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields)]
pub struct Endpoints {
    pub channels: BTreeMap<String, Endpoint>,
    pub feeds: BTreeMap<String, Endpoint>,
    pub sources: BTreeMap<String, Endpoint>,
    /// By id, or by registered callback.
    pub hubs: BTreeMap<String, HubEndpoint>,
    pub billing: Option<Endpoint>,
}

/// Replaces the playbook keys of the same names. Keys of other kinds are ignored, so a playbook can change a kind without a restart.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Endpoint {
    pub url: Option<Name>,
    pub token_url: Option<Name>,
    pub host: Option<Name>,
    pub port: Option<u16>,
    pub failover_host: Option<Name>,
    pub failover_port: Option<u16>,
    pub brokers: Option<Name>,
    pub topic: Option<Name>,
    pub group: Option<Name>,
    pub dead_letter: Option<Name>,
    pub path: Option<Name>,
    pub node: Option<Name>,
    pub tls: Option<bool>,
    #[serde(alias = "system_id", alias = "client_id")]
    pub user: Option<Name>,
}

/// Replaces a hub's callback.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct HubEndpoint {
    pub url: String,
}

impl NodeOptions {
    /// A hash of `staging` and `endpoints`, by which nodes compare them: a URL may hold a secret. `None` if neither is set.
    pub fn endpoints_hash(&self) -> Option<String> {
        let json = serde_json::to_string(&(self.staging, &self.endpoints)).unwrap_or_default();
        // Unset keys are skipped, so that a release can add a key without changing the hash.
        let set_entries =
            String::from_iter(json.split([',', '{', '}']).filter(|entry| !entry.ends_with(":null")));
        let is_set = self.staging || self.endpoints != Endpoints::default();
        is_set.then(|| hex::encode(&digest(&SHA256, set_entries.as_bytes()).as_ref()[..4]))
    }
}
