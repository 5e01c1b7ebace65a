//! Address look-up and normalisation, and blocklist declarations. Blocklist entries are in the store.

use crate::address_forms::{comparison_key, equivalent_forms};
use crate::alias_kinds::{AliasKind, normalize_email};
use crate::base::value::Name;
use crate::lawful::needs_consent;
use crate::phone::{self, legacy};
use crate::{Playbook, TagNumber};
use std::collections::BTreeSet;

/// The built-in blocklist: hard bounces, complaints, and STOP replies.
pub const SUPPRESSION: &str = "suppression";
/// The length of the longest valid e-mail address.
pub const ADDRESS_BYTES_MAX: usize = 254;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AddressKind {
    Phone,
    Email,
}

impl AddressKind {
    /// All kinds, as playbooks name them.
    pub const NAMES: [(&str, AddressKind); 2] =
        [("phone", AddressKind::Phone), ("email", AddressKind::Email)];

    /// Normalises an address for comparison: E.164 for phone numbers, lower case for e-mail. `country` applies to national numbers. Returns
    /// `None` if the input is not an address of this kind, or is ambiguous.
    pub fn normalize(self, input: &str, country: Option<&str>) -> Option<String> {
        match self {
            AddressKind::Email => normalize_email(input.trim()),
            AddressKind::Phone => phone::parse(input, country),
        }
    }
}

/// Where a channel finds a customer's address; configured by the channel's `to` key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AddressSource {
    /// The value of this tag.
    Tag(TagNumber),
    /// The customer's id if it is of this kind, or else the newest such alias.
    Alias(AddressKind),
}

/// A list of addresses that must not be contacted, such as a national do-not-disturb register.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Blocklist {
    pub id: Name,
    pub kind: AddressKind,
    /// The country of numbers without a calling code.
    pub country: Option<Name>,
    /// The channels that the list applies to. Each has a `to`.
    pub channels: Vec<Name>,
    /// The purposes that the list applies to. If empty, all that need consent.
    pub purposes: Vec<Name>,
    /// How long after its last import the list becomes stale.
    pub age_max_ms: Option<i64>,
}

impl Blocklist {
    /// Whether the list applies to messages with this purpose on this channel.
    pub fn covers(&self, channel: &Name, purpose: &str) -> bool {
        let covers_purpose = if self.purposes.is_empty() {
            needs_consent(purpose)
        } else {
            self.purposes.iter().any(|covered| **covered == *purpose)
        };
        covers_purpose && self.channels.contains(channel)
    }
}

impl Playbook {
    /// Where a channel finds addresses.
    pub fn address_source(&self, channel: &str) -> Option<AddressSource> {
        self.channels.get(channel)?.to
    }

    /// The country of customers' numbers without a calling code: that of `aliases`, of the first blocklist with one, or of the tenant.
    pub fn phone_country(&self) -> Option<&str> {
        let alias_country = self.aliases.iter().find_map(|kind| match kind {
            AliasKind::Phone { country } => Some(&**country),
            AliasKind::Email => None,
        });
        alias_country
            .or_else(|| self.blocklists.iter().find_map(|list| list.country.as_deref()))
            .or(self.tenant.country.as_deref())
    }

    /// Returns an address's normal form and kind. Other addresses, such as push tokens, are only trimmed.
    pub fn normalize_address(&self, input: &str) -> (String, Option<AddressKind>) {
        let as_kind =
            |(_, kind): (&str, AddressKind)| Some((kind.normalize(input, self.phone_country())?, Some(kind)));
        AddressKind::NAMES.into_iter().find_map(as_kind).unwrap_or_else(|| (input.trim().to_owned(), None))
    }

    /// The forms under which any release may have stored an address, in any spelling. New entries are stored under the first.
    pub fn stored_forms(&self, input: &str) -> Vec<String> {
        let mut forms = vec![self.normalize_address(input).0];
        let numbers = all_readings(input, self.phone_country());
        let list_countries = self.blocklists.iter().filter_map(|list| list.country.as_deref());
        let countries: BTreeSet<&str> = list_countries.chain(self.phone_country()).collect();
        for number in numbers {
            forms.extend(countries.iter().flat_map(|country| phone::misread_forms(&number, country)));
            forms.push(number);
        }
        let mut distinct = Vec::new();
        for form in forms.iter().flat_map(|form| equivalent_forms(form)) {
            if !distinct.contains(&form) {
                distinct.push(form);
            }
        }
        distinct
    }

    /// The [`comparison_key`] of an id that is known to be an address.
    pub fn address_key(&self, id: &str) -> String {
        comparison_key(&self.normalize_id(id).unwrap_or_else(|| self.normalize_address(id).0))
    }

    /// Whether a normalised address, which an earlier release may have stored, is the same as `input`.
    pub fn is_same_address(&self, stored: &str, input: &str) -> bool {
        self.stored_forms(input).contains(&comparison_key(stored))
    }
}

/// Every reading of a phone number, including that of release 0.2.
pub fn all_readings(input: &str, country: Option<&str>) -> Vec<String> {
    let mut numbers = phone::readings(input, country);
    let released = legacy::parse_address(input.trim(), country).filter(|number| !numbers.contains(number));
    numbers.extend(released);
    numbers
}
