//! A customer's contacts: the newest in full, older ones packed ([`super::packed_contacts`]).
//!
//! Thousands of contacts may still count in caps or be answered, and decoding them is expensive. Caps therefore read entries,
//! which need no unpacking; a contact is unpacked only when all its fields are needed.

use super::Contact;
use super::packed_contacts::{ContactEntry, PackedContacts};
use super::summary::ContactSummary;
use crate::state::encoding::packed_msgpack::unpack_if_packed;
use crate::state::encoding::records;
use crate::state::section::{SectionBytes, SectionFormat};
use playbook::base::decision_request::Direction;
use playbook::base::msgpack;
use playbook::base::sort::SharedSort;
use playbook::base::unreadable::Unreadable;
use playbook::{Name, Timestamp};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::OnceLock;

/// Packing starts above this many contacts.
const UNPACKED_MAX: usize = 32;
/// Maximum unpacked contacts once some are packed. Above it, all but the [`NEWEST`] are packed.
const UNPACKED_TAIL_MAX: usize = 16;
const NEWEST: usize = 4;

/// A customer's contacts inside the longest window, oldest first.
#[derive(Clone, Default)]
pub struct ContactHistory {
    older: PackedContacts,
    newer: Vec<Contact>,
    /// Caches the first packed contact that was looked up.
    cached_contact: OnceLock<Contact>,
    /// In a logged decision, the query results that replace the contacts.
    summary: Option<Box<ContactSummary>>,
}

impl ContactHistory {
    /// A history that holds only a decision's query results, for the decision log.
    pub fn from_summary(summary: ContactSummary) -> Self {
        ContactHistory { summary: Some(Box::new(summary)), ..ContactHistory::default() }
    }

    /// The summary, if it replaces the contacts.
    pub fn findings(&self) -> Option<&ContactSummary> {
        self.summary.as_deref()
    }

    pub fn len(&self) -> usize {
        self.older.len() + self.newer.len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Unpacks all contacts, oldest first. Prefer [`entries`](Self::entries) where that is enough.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &Contact> {
        self.older.unpacked().iter().chain(&self.newer)
    }

    /// All contacts, oldest first, without unpacking.
    pub fn entries(&self) -> impl Iterator<Item = ContactEntry<'_>> {
        self.older.entries().chain(self.newer.iter().map(ContactEntry::from_contact))
    }

    /// Filters by subject. `predicate` is called once per kind of packed contact, so it must not read ids, times or receipts.
    pub fn filter_by_subject<'a>(
        &'a self,
        predicate: impl Fn(&Contact) -> bool + 'a,
    ) -> impl Iterator<Item = ContactEntry<'a>> + 'a {
        let older = self.older.filter_by_subject(&predicate);
        older.chain(
            self.newer.iter().filter(move |contact| predicate(contact)).map(ContactEntry::from_contact),
        )
    }

    pub fn add(&mut self, contact: Contact) {
        self.newer.push(contact);
    }

    /// Adds a contact that was made earlier.
    pub fn insert_by_time(&mut self, contact: Contact) {
        if self.older.last_reserved_at() > Some(contact.reserved_at) && self.older.add(&contact) {
            return;
        }
        let ix = self
            .newer
            .partition_point(|other| (other.reserved_at, &other.id) <= (contact.reserved_at, &contact.id));
        self.newer.insert(ix, contact);
    }

    pub fn get(&self, id: &str) -> Option<&Contact> {
        let newer = self.newer.iter().find(|contact| contact.id == id);
        newer.or_else(|| self.unpacked(self.older.find(id)?))
    }

    pub fn get_mut(&mut self, id: &str) -> Option<&mut Contact> {
        if !self.newer.iter().any(|contact| contact.id == id) {
            self.unpack(id);
        }
        self.newer.iter_mut().find(|contact| contact.id == id)
    }

    /// The contact that a decision reserved for an offer (for any offer when none is named).
    pub fn for_decision(&self, decision_id: &str, offer: Option<&str>) -> Option<&Contact> {
        let is_match = |contact: &ContactEntry<'_>| {
            contact.has_decision_id(decision_id) && offer.is_none_or(|offer| *contact.subject.offer == *offer)
        };
        match self.older.entries().find(is_match) {
            Some(older) => self.unpacked(older),
            None => self.newer.iter().find(|contact| is_match(&ContactEntry::from_contact(contact))),
        }
    }

    /// Channel and time of the offer's latest outbound contact.
    pub fn last_presented(&self, offer: &str) -> Option<(Name, Timestamp)> {
        if let Some(summary) = &self.summary {
            return summary.presented.clone();
        }
        let outbound = self.filter_by_subject(|contact| {
            *contact.offer == *offer && contact.direction == Direction::Outbound
        });
        let last = outbound
            .filter(|contact| contact.progress.holds_slot())
            .max_by_key(|contact| (contact.progress.reserved_at, contact.progress.sent_at))?;
        let at = last.progress.sent_at.unwrap_or(last.progress.reserved_at);
        Some((Name::clone(&last.subject.channel), at))
    }

    pub fn has_accepted(&self, offer: &str) -> bool {
        match &self.summary {
            Some(summary) => summary.accepted.iter().any(|accepted| **accepted == *offer),
            None => self
                .filter_by_subject(|contact| *contact.offer == *offer)
                .any(|contact| contact.progress.is_accepted()),
        }
    }

    pub fn accepted_offers(&self) -> BTreeSet<&Name> {
        self.entries()
            .filter(|contact| contact.progress.is_accepted())
            .map(|contact| &contact.subject.offer)
            .collect()
    }

    /// Merges another history. A contact that occurs in both gets the union of its receipts.
    pub fn absorb(&mut self, other: &ContactHistory) {
        let mut contacts: Vec<Contact> = self.iter().cloned().collect();
        let index_by_id: BTreeMap<String, usize> =
            contacts.iter().enumerate().map(|(ix, contact)| (contact.id.clone(), ix)).collect();
        for contact in other.iter() {
            match index_by_id.get(&contact.id) {
                Some(ix) => contacts[*ix].absorb(contact),
                // Global cap units stay with the copy that reserved them, or they could be released twice.
                None => contacts.push(Contact { units: Vec::new(), ..contact.clone() }),
            }
        }
        contacts.shared_sort_by(|a, b| (a.reserved_at, &a.id).cmp(&(b.reserved_at, &b.id)));
        *self = ContactHistory { newer: contacts, ..ContactHistory::default() };
    }

    /// Whether a contact is older than `retention_ms`.
    pub fn has_expired(&self, retention_ms: i64, now: Timestamp) -> bool {
        self.entries().any(|contact| now.since_ms(contact.progress.span().1) > retention_ms)
    }

    /// Drops contacts older than `retention_ms`.
    pub fn remove_expired(&mut self, retention_ms: i64, now: Timestamp) {
        self.retain(|contact| now.since_ms(contact.progress.span().1) <= retention_ms);
    }

    pub fn retain(&mut self, predicate: impl Fn(&ContactEntry<'_>) -> bool) {
        self.older.retain(&predicate);
        self.newer.retain(|contact| predicate(&ContactEntry::from_contact(contact)));
        self.cached_contact = OnceLock::new();
    }

    /// Packs all but the `newest` contacts.
    pub fn pack(&mut self, newest: usize) {
        let newer = self.newer.split_off(self.newer.len().saturating_sub(newest));
        self.newer.retain(|contact| !self.older.add(contact));
        self.newer.extend(newer);
    }

    /// Unpacks one contact. Few turns need a second one.
    fn unpacked(&self, entry: ContactEntry<'_>) -> Option<&Contact> {
        let cached_contact = self.cached_contact.get_or_init(|| entry.to_contact());
        if entry.has_id(&cached_contact.id) {
            Some(cached_contact)
        } else {
            self.older.unpacked().iter().find(|contact| entry.has_id(&contact.id))
        }
    }

    /// Moves a contact out of the packed list, with the others of its decision so that they keep their order.
    fn unpack(&mut self, id: &str) {
        let found = self.older.find(id).map(|contact| contact.to_contact());
        let Some(Contact { decision_id, reserved_at, .. }) = found else { return };
        let should_unpack = |contact: &ContactEntry<'_>| {
            contact.has_id(id) || (!decision_id.is_empty() && contact.has_decision_id(&decision_id))
        };
        let unpacked: Vec<Contact> =
            self.older.entries().filter(should_unpack).map(|contact| contact.to_contact()).collect();
        self.older.retain(|contact| !should_unpack(contact));
        let ix = self.newer.partition_point(|contact| contact.reserved_at < reserved_at);
        self.newer.splice(ix..ix, unpacked);
        self.cached_contact = OnceLock::new();
    }

    /// The history as it is stored, with no more than a few unpacked contacts.
    fn packed(&self) -> Cow<'_, ContactHistory> {
        let newer_max = if self.older.is_empty() { UNPACKED_MAX } else { UNPACKED_TAIL_MAX };
        let mut packed = Cow::Borrowed(self);
        if self.newer.len() > newer_max {
            packed.to_mut().pack(NEWEST);
        }
        packed
    }
}

/// Ignores which contacts are packed.
impl PartialEq for ContactHistory {
    fn eq(&self, other: &Self) -> bool {
        self.summary == other.summary && self.len() == other.len() && self.iter().eq(other.iter())
    }
}

impl fmt::Debug for ContactHistory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(&self.summary).entries(self.iter()).finish()
    }
}

/// The stored form of a history without packed contacts, before cluster version 3.
#[derive(Serialize, Deserialize)]
pub(crate) struct PlainContacts<T> {
    contacts: T,
}

impl From<PlainContacts<Vec<Contact>>> for ContactHistory {
    fn from(plain: PlainContacts<Vec<Contact>>) -> Self {
        ContactHistory { newer: plain.contacts, ..ContactHistory::default() }
    }
}

/// The first byte of a history with packed contacts. [`PlainContacts`] never starts with this marker or that of a summary.
const PACKED_MARKER: u8 = 1;
/// The first byte of a summary.
const SUMMARY_MARKER: u8 = 2;
/// Since `ClusterVersion::V2`, in place of [`PACKED_MARKER`].
const DELTAS_MARKER: u8 = 3;

pub(super) const FORMAT_NAME: &str = "contacts";

impl SectionFormat for ContactHistory {
    const HAS_RECORDS: bool = true;

    fn encode_section(&self, out: &mut Vec<u8>) {
        if let Some(summary) = &self.summary {
            out.push(SUMMARY_MARKER);
            return msgpack::write(out, summary);
        }

        let packed = self.packed();
        packed.older.write_records(&packed.newer, out);
    }

    fn decode_section(section: &SectionBytes) -> Result<Self, Unreadable> {
        let unreadable = |error| Unreadable::new(FORMAT_NAME, error);
        let rest = || section.slice(1..section.len());
        match section.first() {
            Some(&PACKED_MARKER) => {
                let (older, newer) = PackedContacts::read(&rest(), FORMAT_NAME)?;
                let newer = msgpack::from_slice(&newer).map_err(unreadable)?;
                Ok(ContactHistory { older, newer, ..ContactHistory::default() })
            }
            Some(&DELTAS_MARKER) => {
                let (older, newer) = PackedContacts::read_deltas(&section[1..])?;
                Ok(ContactHistory { older, newer, ..ContactHistory::default() })
            }
            Some(&records::MARKER) => {
                let (older, newer) =
                    PackedContacts::read_records(section).ok_or_else(records::corrupt_error)?;
                Ok(ContactHistory { older, newer, ..ContactHistory::default() })
            }
            Some(&SUMMARY_MARKER) => {
                msgpack::from_slice(&rest()).map(ContactHistory::from_summary).map_err(unreadable)
            }
            _ => {
                let plain = unpack_if_packed(section)?;
                msgpack::from_slice::<PlainContacts<_>>(&plain).map(ContactHistory::from).map_err(unreadable)
            }
        }
    }

    fn validate_section(&self) -> Result<(), Unreadable> {
        self.older.check()
    }
}

#[cfg(test)]
mod tests;
