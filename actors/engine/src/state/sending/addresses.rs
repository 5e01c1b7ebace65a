//! The addresses that a customer's messages went to.
//!
//! A bounce may come after the address has changed, and an erasure has to find every address that leads to the customer.

use crate::state::Customer;
use playbook::addresses::{ADDRESS_BYTES_MAX, AddressKind, AddressSource};
use playbook::base::identity::LinkState;
use playbook::{Name, Playbook, TagValue, Timestamp, phone};
use serde::{Deserialize, Serialize};

/// Maximum addresses stored per customer, across all channels.
const ADDRESSES_MAX: usize = 32;

/// An address that a channel has sent to.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct UsedAddress {
    pub channel: Name,
    /// Normalised for comparison.
    pub address: String,
    /// When the first contact to it was reserved.
    pub since: Timestamp,
}

/// A customer's used addresses, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct UsedAddresses(pub Vec<UsedAddress>);

impl UsedAddresses {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The address used by the contact that was reserved at this time.
    pub fn for_contact(&self, channel: &str, reserved_at: Timestamp) -> Option<&str> {
        let used =
            self.0.iter().rfind(|existing| *existing.channel == *channel && existing.since <= reserved_at)?;
        Some(&used.address)
    }

    /// Adds an address. Returns the evicted addresses that no longer occur in the list.
    pub(crate) fn add(&mut self, used: UsedAddress) -> Vec<String> {
        self.0.insert(self.0.partition_point(|existing| existing.since <= used.since), used);
        let surplus = self.0.len().saturating_sub(ADDRESSES_MAX);
        let mut dropped: Vec<String> = self.0.drain(..surplus).map(|existing| existing.address).collect();
        dropped.retain(|address| self.0.iter().all(|existing| existing.address != *address));
        dropped
    }

    /// Adds a merged customer's addresses. Any excess is evicted with the next new address.
    pub(crate) fn absorb(&mut self, other: &UsedAddresses) {
        for used in &other.0 {
            if !self.0.contains(used) {
                self.0.insert(self.0.partition_point(|existing| existing.since <= used.since), used.clone());
            }
        }
    }
}

/// A customer's current address on a channel.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Address {
    /// As it is written. Look-ups need this form, because earlier releases normalised some numbers differently.
    pub raw: String,
    /// The form used for comparison.
    pub normalized: String,
}

impl Address {
    /// The form passed to the gateway.
    pub fn for_gateway(&self) -> String {
        phone::without_decimal_zeros(&self.raw).to_owned()
    }
}

impl Customer {
    /// The customer's address on a channel with `to`. It needs no consent to profiling, and may be in a private tag. Returns `None` for a
    /// value that can't be checked against any of the channel's blocklists, and for an ambiguous or retired phone number.
    pub fn address(&self, channel: &Name, playbook: &Playbook, now: Timestamp) -> Option<Address> {
        let raw = match playbook.address_source(channel)? {
            AddressSource::Tag(tag) => match self.fresh_tag(tag, playbook, now)? {
                TagValue::Text(text) => text.trim().to_owned(),
                TagValue::Int(number) => number.to_string(),
                _ => return None,
            },
            AddressSource::Alias(kind) => self.address_from_ids(kind, playbook)?,
        };
        let (normalized, kind) = playbook.normalize_address(&raw);
        // The address of an order may be an account number.
        let is_ambiguous = kind.is_none() && phone::readings(&raw, playbook.phone_country()).len() > 1;
        if is_ambiguous && playbook.channels.get(channel).is_some_and(|channel| !channel.orders_only) {
            return None;
        }
        let mut lists = playbook.blocklists.iter().filter(|list| list.channels.contains(channel)).peekable();
        let can_be_checked = lists.peek().is_none() || lists.any(|list| Some(list.kind) == kind);
        let is_well_formed = (1..=ADDRESS_BYTES_MAX).contains(&raw.len()) && !raw.contains(char::is_control);
        let is_retired = self.retired_at(&normalized, playbook).is_some();
        (can_be_checked && is_well_formed && !is_retired).then_some(Address { raw, normalized })
    }

    /// Bare digits count as a phone number only where `aliases` says so: they may be a customer number. An anonymous id is never
    /// an address: any web page can choose one.
    fn address_from_ids(&self, kind: AddressKind, playbook: &Playbook) -> Option<String> {
        let as_address = |id: &str| {
            let id = playbook.normalize_id(id).unwrap_or_else(|| id.to_owned());
            let is_unambiguous = kind == AddressKind::Email || id.starts_with('+') || id.contains(':');
            kind.normalize(&id, playbook.phone_country()).filter(|_| is_unambiguous)
        };
        as_address(self.id()).filter(|_| !self.is_visitor()).or_else(|| {
            let links = self.identity.links(&self.id).filter(|link| {
                link.state != LinkState::Ending && !self.identity.is_anonymous_id(&link.alias)
            });
            let addresses = links.filter_map(|link| Some((link.since, as_address(link.alias.as_str())?)));
            addresses.max_by_key(|(since, _)| *since).map(|(_, address)| address)
        })
    }
}
