//! A customer's contacts: the newest in full, older ones packed ([`super::older`]).
//!
//! Thousands of contacts may still count in caps or be answered, and decoding them is expensive. Caps therefore read entries,
//! which need no unpacking; a contact is unpacked only when all its fields are needed.

use super::Contact;
use super::findings::ContactFindings;
use super::older::{ContactEntry, OlderContacts};
use crate::customer::section::{SectionBytes, SectionFormat};
use playbook::base::decision_request::Direction;
use playbook::base::msgpack;
use playbook::base::sort::SharedSort;
use playbook::base::timestamp::Timestamp;
use playbook::base::unreadable::Unreadable;
use playbook::base::value::Name;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::OnceLock;

/// Packing starts above this many contacts. Few customers have more.
const UNPACKED_MAX: usize = 128;
/// Maximum unpacked contacts once some are packed. Above it, all but the [`NEWEST`] are packed.
const BESIDE_PACKED_MAX: usize = 16;
const NEWEST: usize = 4;

/// A customer's contacts inside the longest window, oldest first.
#[derive(Clone, Default)]
pub struct ContactHistory {
    older: OlderContacts,
    newer: Vec<Contact>,
    /// Caches the first packed contact that was looked up.
    asked_for: OnceLock<Contact>,
    /// In the log row of a decision: what it found here, in place of the contacts.
    findings: Option<Box<ContactFindings>>,
}

impl ContactHistory {
    /// What a decision found, to be logged in place of the contacts.
    pub fn of_findings(findings: ContactFindings) -> Self {
        ContactHistory { findings: Some(Box::new(findings)), ..ContactHistory::default() }
    }

    /// The findings, if they replace the contacts.
    pub fn findings(&self) -> Option<&ContactFindings> {
        self.findings.as_deref()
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
        self.older.entries().chain(self.newer.iter().map(ContactEntry::of))
    }

    /// Filters by subject. `is_meant` is called once per kind of packed contact, so it must not read ids, times or receipts.
    pub fn about<'a>(
        &'a self,
        is_meant: impl Fn(&Contact) -> bool + 'a,
    ) -> impl Iterator<Item = ContactEntry<'a>> + 'a {
        let older = self.older.about(&is_meant);
        older.chain(self.newer.iter().filter(move |contact| is_meant(contact)).map(ContactEntry::of))
    }

    pub fn add(&mut self, contact: Contact) {
        self.newer.push(contact);
    }

    /// Adds a contact that was made earlier.
    pub fn add_at_its_time(&mut self, contact: Contact) {
        if self.older.reach_to() > Some(contact.reserved_at) && self.older.add(&contact) {
            return;
        }
        let place = self
            .newer
            .partition_point(|one| (one.reserved_at, &one.id) <= (contact.reserved_at, &contact.id));
        self.newer.insert(place, contact);
    }

    pub fn get(&self, id: &str) -> Option<&Contact> {
        let newer = self.newer.iter().find(|contact| contact.id == id);
        newer.or_else(|| self.unpacked(self.older.entries().find(|one| one.is_named(id))?))
    }

    pub fn get_mut(&mut self, id: &str) -> Option<&mut Contact> {
        if !self.newer.iter().any(|contact| contact.id == id) {
            self.unpack(id);
        }
        self.newer.iter_mut().find(|contact| contact.id == id)
    }

    /// The contact that a decision reserved for an offer (for any offer when none is named).
    pub fn of_decision(&self, decision_id: &str, offer: Option<&str>) -> Option<&Contact> {
        let fits = |one: &ContactEntry<'_>| {
            one.is_of(decision_id) && offer.is_none_or(|offer| *one.about.offer == *offer)
        };
        match self.older.entries().find(fits) {
            Some(older) => self.unpacked(older),
            None => self.newer.iter().find(|contact| fits(&ContactEntry::of(contact))),
        }
    }

    /// Channel and time of the offer's latest outbound contact.
    pub fn last_presented(&self, offer: &str) -> Option<(Name, Timestamp)> {
        if let Some(findings) = &self.findings {
            return findings.told.clone();
        }
        let ours = self.about(|one| *one.offer == *offer && one.direction == Direction::Outbound);
        let last = ours
            .filter(|one| one.progress.holds_slot())
            .max_by_key(|one| (one.progress.reserved_at, one.progress.sent_at))?;
        let at = last.progress.sent_at.unwrap_or(last.progress.reserved_at);
        Some((Name::clone(&last.about.channel), at))
    }

    pub fn accepted(&self, offer: &str) -> bool {
        match &self.findings {
            Some(findings) => findings.accepted.iter().any(|one| **one == *offer),
            None => self.about(|one| *one.offer == *offer).any(|one| one.progress.accepted()),
        }
    }

    pub fn accepted_offers(&self) -> BTreeSet<&Name> {
        self.entries().filter(|one| one.progress.accepted()).map(|one| &one.about.offer).collect()
    }

    /// Merges another history. A contact that occurs in both gets the union of its receipts.
    pub fn absorb(&mut self, other: &ContactHistory) {
        let mut all: Vec<Contact> = self.iter().cloned().collect();
        let places: BTreeMap<String, usize> =
            all.iter().enumerate().map(|(place, contact)| (contact.id.clone(), place)).collect();
        for contact in other.iter() {
            match places.get(&contact.id) {
                Some(place) => all[*place].absorb(contact),
                // Global cap units stay with the copy that reserved them, or they could be released twice.
                None => all.push(Contact { units: Vec::new(), ..contact.clone() }),
            }
        }
        all.shared_sort_by(|a, b| (a.reserved_at, &a.id).cmp(&(b.reserved_at, &b.id)));
        *self = ContactHistory { newer: all, ..ContactHistory::default() };
    }

    /// Drops contacts that no window of `kept_ms` can reach any more.
    pub fn forget_old(&mut self, kept_ms: i64, now: Timestamp) {
        self.retain(|one| now.since_ms(one.progress.span().1) <= kept_ms);
    }

    pub fn retain(&mut self, is_kept: impl Fn(&ContactEntry<'_>) -> bool) {
        self.older.retain(&is_kept);
        self.newer.retain(|contact| is_kept(&ContactEntry::of(contact)));
        self.asked_for = OnceLock::new();
    }

    /// Packs all but the `newest` contacts.
    pub fn pack(&mut self, newest: usize) {
        let newer = self.newer.split_off(self.newer.len().saturating_sub(newest));
        self.newer.retain(|contact| !self.older.add(contact));
        self.newer.extend(newer);
    }

    /// Unpacks one contact. Few turns need a second one.
    fn unpacked(&self, entry: ContactEntry<'_>) -> Option<&Contact> {
        let asked_for = self.asked_for.get_or_init(|| entry.to_contact());
        match entry.is_named(&asked_for.id) {
            true => Some(asked_for),
            false => self.older.unpacked().iter().find(|contact| entry.is_named(&contact.id)),
        }
    }

    /// Moves a contact out of the packed list, with the others of its decision so that they keep their order.
    fn unpack(&mut self, id: &str) {
        let found = self.older.entries().find(|one| one.is_named(id)).map(|one| one.to_contact());
        let Some(Contact { decision_id, reserved_at, .. }) = found else { return };
        let is_meant =
            |one: &ContactEntry<'_>| one.is_named(id) || (!decision_id.is_empty() && one.is_of(&decision_id));
        let unpacked: Vec<Contact> =
            self.older.entries().filter(is_meant).map(|one| one.to_contact()).collect();
        self.older.retain(|one| !is_meant(one));
        let place = self.newer.partition_point(|one| one.reserved_at < reserved_at);
        self.newer.splice(place..place, unpacked);
        self.asked_for = OnceLock::new();
    }

    fn write(&self, out: &mut Vec<u8>) {
        if self.older.is_empty() {
            return write_plain(out, &PlainContacts { contacts: &self.newer });
        }
        out.push(PACKED);
        self.older.write(out);
        write_plain(out, &self.newer);
    }
}

/// Ignores which contacts are packed.
impl PartialEq for ContactHistory {
    fn eq(&self, other: &Self) -> bool {
        self.findings == other.findings && self.len() == other.len() && self.iter().eq(other.iter())
    }
}

impl fmt::Debug for ContactHistory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(&self.findings).entries(self.iter()).finish()
    }
}

/// The stored form of a history without packed contacts.
#[derive(Serialize, Deserialize)]
pub(in crate::customer) struct PlainContacts<T> {
    contacts: T,
}

impl From<PlainContacts<Vec<Contact>>> for ContactHistory {
    fn from(plain: PlainContacts<Vec<Contact>>) -> Self {
        ContactHistory { newer: plain.contacts, ..ContactHistory::default() }
    }
}

/// The first byte of a history with packed contacts. [`PlainContacts`] never begin with it, nor with the next.
const PACKED: u8 = 1;
/// The first byte of findings.
const FOUND: u8 = 2;

const WHAT: &str = "contacts";

impl SectionFormat for ContactHistory {
    fn write_form(&self, out: &mut Vec<u8>) {
        if let Some(findings) = &self.findings {
            out.push(FOUND);
            return write_plain(out, findings);
        }
        let newer_max = if self.older.is_empty() { UNPACKED_MAX } else { BESIDE_PACKED_MAX };
        if self.newer.len() <= newer_max {
            return self.write(out);
        }
        let mut packed = self.clone();
        packed.pack(NEWEST);
        packed.write(out);
    }

    fn read_form(section: &SectionBytes) -> Result<Self, Unreadable> {
        let wrong = |error| Unreadable::new(WHAT, error);
        let rest = || section.part(1..section.len());
        match section.first() {
            Some(&PACKED) => {
                let (older, newer) = OlderContacts::read(&rest(), WHAT)?;
                let newer = msgpack::from_slice(&newer).map_err(wrong)?;
                Ok(ContactHistory { older, newer, ..ContactHistory::default() })
            }
            Some(&FOUND) => msgpack::from_slice(&rest()).map(ContactHistory::of_findings).map_err(wrong),
            _ => msgpack::from_slice::<PlainContacts<_>>(section).map(ContactHistory::from).map_err(wrong),
        }
    }
}

fn write_plain(out: &mut Vec<u8>, contacts: &impl Serialize) {
    msgpack::write(out, contacts);
}

#[cfg(test)]
mod tests;
