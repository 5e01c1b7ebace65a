//! Blocklist lookups for a customer's addresses.
//!
//! A turn can't read the store. It records the addresses that it needs; the shard looks them up and applies the command again.

use crate::inputs::Turn;
use playbook::{Name, Timestamp};
use serde::Deserialize;
use serde::Serialize;
use std::cell::RefCell;

/// Precedes a customer's id where it is looked up like an address. No address has a control character, so an id is never read as a
/// phone number.
pub const ID_PREFIX: &str = "\0id ";

/// The addresses that were looked up for a turn.
#[derive(Debug, Default)]
pub struct AddressLookups {
    /// Whether any erased customer has left an objection. Until then, ids need no lookup.
    pub has_objections: bool,
    results: Vec<(String, AddressCheck)>,
    missing: RefCell<Vec<String>>,
}

impl AddressLookups {
    /// Takes the addresses that the turn needed but that were not looked up. If there are any, its outcome must be discarded.
    pub fn take_missing(&mut self) -> Vec<String> {
        self.missing.take()
    }

    /// Adds a lookup result. `None` means that the lookup failed.
    pub fn insert(&mut self, address: String, status: Option<BlocklistStatus>) {
        self.results.push((address, status.map_or(AddressCheck::Failed, AddressCheck::Found)));
    }

    pub(crate) fn get(&self, address: String) -> AddressCheck {
        if let Some((_, check)) = self.results.iter().find(|(other, _)| *other == address) {
            return check.clone();
        }
        let mut missing = self.missing.borrow_mut();
        if !missing.contains(&address) {
            missing.push(address);
        }
        AddressCheck::Failed
    }
}

impl Turn<'_> {
    /// Whether the turn needs an address that has not been looked up yet.
    pub(crate) fn has_missing_lookups(&self) -> bool {
        self.addresses.is_some_and(|lookups| !lookups.missing.borrow().is_empty())
    }
}

/// The result of looking up a customer's address on one channel.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AddressCheck {
    /// The customer has no address on the channel.
    Missing,
    /// The store lookup failed.
    Failed,
    /// The lookup succeeded.
    Found(BlocklistStatus),
}

/// The blocklist status of an address.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BlocklistStatus {
    /// The lists that contain the address.
    pub lists: Vec<Name>,
    /// Whether the address has hard-bounced, which blocks even service messages.
    pub has_bounced: bool,
    /// The lists that are older than their `max_age`.
    pub stale: Vec<Name>,
    /// When the latest STOP was received, if that is why it is on the built-in list. The turn resolves it, so it is not logged.
    #[serde(skip)]
    pub stopped_at: Option<Timestamp>,
    /// The same for the erasure of a customer who had opted out.
    #[serde(skip)]
    pub erased_at: Option<Timestamp>,
    /// For a push token, the [`holder_hash`] of the customer who has it now.
    #[serde(skip)]
    pub holder: Option<u64>,
}

/// Tells the holder of an address without storing an id, which an erasure would have to find.
pub fn holder_hash(address: &str, customer: &str) -> u64 {
    xxhash_rust::xxh3::xxh3_64(format!("{address}\n{customer}").as_bytes())
}
