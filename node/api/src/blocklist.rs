//! Blocklists: status, changes and address lookups.

use crate::time::Time;
use playbook::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Maximum addresses per request.
pub const ADDRESSES_MAX: usize = 20_000;

/// Addresses to add or remove. Invalid addresses are reported, and the rest are applied. Safe to repeat.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BlocklistChange {
    /// Phone numbers or e-mail addresses to put on the list.
    #[serde(default)]
    #[schemars(length(max = 20_000))]
    pub add: Vec<String>,
    /// Addresses to remove from the list.
    #[serde(default)]
    #[schemars(length(max = 20_000))]
    pub remove: Vec<String>,
    /// The load to which `add` belongs. Without it, the change applies immediately.
    pub load: Option<i64>,
}

/// The result of a change.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct BlocklistChangeAnswer {
    /// Addresses that were added or removed.
    pub applied: usize,
    /// The invalid addresses.
    pub rejected: Vec<RejectedAddress>,
}

/// An entry that is not a valid address of the list's kind.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RejectedAddress {
    /// Its position from 0, in `add` followed by `remove`.
    pub index: usize,
    /// A description of the expected format.
    pub detail: String,
}

/// A load of a whole list. It replaces the list's addresses when it is committed.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct BlocklistLoadAnswer {
    /// Its number.
    pub load: i64,
}

/// A blocklist.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct BlocklistAnswer {
    /// Its name.
    pub id: Name,
    /// The channels that it applies to.
    pub channels: Vec<Name>,
    /// When it was last imported or changed through the API.
    pub updated_at: Option<Time>,
    /// Whether the last update is older than `max_age`, which pauses marketing on the list's channels.
    pub stale: bool,
    /// A load that has begun and is not committed.
    pub load: Option<i64>,
    /// How many addresses were sent with the active load, repeats included; null if that is not known.
    pub loaded_count: Option<u64>,
}

/// The playbook's blocklists, and the built-in `suppression`.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct BlocklistsAnswer {
    /// The lists.
    pub blocklists: Vec<BlocklistAnswer>,
}

/// An address to look up. It is sent in a body, so that it appears in no access log.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AddressLookup {
    /// A phone number or e-mail address.
    #[schemars(length(min = 1, max = 254))]
    pub address: String,
}

/// Whether an address is on a list.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ListedAnswer {
    /// The normalised address.
    pub address: String,
    /// Whether it is on the list.
    pub listed: bool,
}

/// The entries of the built-in list that were added for one cause during one period.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BlocklistLift {
    /// Why they were added.
    pub cause: LiftedCause,
    /// The start of the period.
    pub from: Time,
    /// Its end, exclusive. Default and at most: now.
    pub to: Option<Time>,
}

/// A cause whose entries can be removed by period. Entries caused by a STOP can't be removed this way.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[allow(missing_docs, reason = "the variants are named after responses")]
pub enum LiftedCause {
    Bounced,
    Complained,
}

/// The period that was lifted.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct BlocklistLiftAnswer {
    /// Its start.
    pub from: Time,
    /// Its end, exclusive.
    pub to: Time,
}
