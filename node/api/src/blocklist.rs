//! Blocklists: their state, changes of them, and whether an address is on them.

use crate::time::Time;
use playbook::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Addresses of one request at most.
pub const ADDRESSES_MAX: usize = 20_000;

/// Addresses to add or remove. Those that can't be read are reported, and the others applied. Safe to repeat.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BlocklistChange {
    /// Phone numbers or e-mail addresses to put on the list.
    #[serde(default)]
    #[schemars(length(max = 20_000))]
    pub add: Vec<String>,
    /// Those to take off it.
    #[serde(default)]
    #[schemars(length(max = 20_000))]
    pub remove: Vec<String>,
    /// The load that `add` is a part of. Without it the change applies at once.
    pub load: Option<i64>,
}

/// What a change did.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct BlocklistChangeAnswer {
    /// Addresses that were added or removed.
    pub applied: usize,
    /// The others.
    pub rejected: Vec<RejectedAddress>,
}

/// A text that is no address of the list's kind.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RejectedAddress {
    /// Its position from 0, in `add` followed by `remove`.
    pub index: usize,
    /// What was expected.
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
    /// Whether that is longer ago than its `max_age`, so that marketing on its channels waits.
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
    /// The address as it is compared.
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

/// A cause that can be lifted by period. A STOP can't.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[allow(missing_docs, reason = "the words are those of responses")]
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
