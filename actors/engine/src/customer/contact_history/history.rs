//! A customer's contacts: the newest as they are, those before them packed.
//!
//! Thousands of contacts may count in caps or be answered yet, and a turn pays for what it decodes. So caps look at entries,
//! which packed contacts have too, and a packed contact is unpacked only for who asks for all of it. Leaves out how packed
//! contacts are written ([`super::older`]).

use super::Contact;
use super::findings::ContactFindings;
use super::older::{ContactEntry, OlderContacts};
use crate::customer::section::{SectionBytes, SectionFormat};
use playbook::base::msgpack;
use playbook::base::question::Direction;
use playbook::base::sort::SharedSort;
use playbook::base::timestamp::Timestamp;
use playbook::base::unreadable::Unreadable;
use playbook::base::value::Name;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::OnceLock;

/// As long as none is packed, so many contacts stand as they are: nodes of release 0.1.0 can't read packed ones, and few
/// customers have more.
const UNPACKED_MAX: usize = 128;
/// Beside packed ones so many do. When there are more, all but the newest [`NEWEST`] are packed.
const BESIDE_PACKED_MAX: usize = 16;
const NEWEST: usize = 4;

/// A customer's contacts inside the longest window, oldest first.
#[derive(Clone, Default)]
pub struct ContactHistory {
    older: OlderContacts,
    newer: Vec<Contact>,
    /// The packed contact that was asked for.
    asked_for: OnceLock<Contact>,
    /// In the log row of a decision: what it found here, in place of the contacts.
    findings: Option<Box<ContactFindings>>,
}

impl ContactHistory {
    /// What a decision found, to be logged in place of the contacts.
    pub fn of_findings(findings: ContactFindings) -> Self {
        ContactHistory { findings: Some(Box::new(findings)), ..ContactHistory::default() }
    }

    /// What a decision found, where that is all that is left.
    pub fn findings(&self) -> Option<&ContactFindings> {
        self.findings.as_deref()
    }

    /// How many there are.
    pub fn len(&self) -> usize {
        self.older.len() + self.newer.len()
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// All of them, oldest first. Unpacks them: a turn that needs few of them or little of each asks for [`entries`](Self::entries).
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &Contact> {
        self.older.unpacked().iter().chain(&self.newer)
    }

    /// All of them as they are counted, oldest first.
    pub fn entries(&self) -> impl Iterator<Item = ContactEntry<'_>> {
        self.older.entries().chain(self.newer.iter().map(ContactEntry::of))
    }

    /// Those of which `is_meant` says yes by what they are about. It is asked once for many packed ones, and must not look at ids,
    /// times and receipts.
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

    /// One contact by its id.
    pub fn get(&self, id: &str) -> Option<&Contact> {
        let newer = self.newer.iter().find(|contact| contact.id == id);
        newer.or_else(|| self.unpacked(self.older.entries().find(|one| one.is_named(id))?))
    }

    /// One contact by its id, to change it.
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

    /// When and by which channel we last went to the customer with an offer.
    pub fn told(&self, offer: &str) -> Option<(Name, Timestamp)> {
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

    /// Whether the customer said yes to an offer.
    pub fn accepted(&self, offer: &str) -> bool {
        match &self.findings {
            Some(findings) => findings.accepted.iter().any(|one| **one == *offer),
            None => self.about(|one| *one.offer == *offer).any(|one| one.progress.accepted()),
        }
    }

    /// The offers to which the customer said yes.
    pub fn accepted_offers(&self) -> BTreeSet<&Name> {
        self.entries().filter(|one| one.progress.accepted()).map(|one| &one.about.offer).collect()
    }

    /// Takes another's contacts in; of one that both know, all that either heard.
    pub fn absorb(&mut self, other: &ContactHistory) {
        let mut all: Vec<Contact> = self.iter().cloned().collect();
        let places: BTreeMap<String, usize> =
            all.iter().enumerate().map(|(place, contact)| (contact.id.clone(), place)).collect();
        for contact in other.iter() {
            match places.get(&contact.id) {
                Some(place) => all[*place].absorb(contact),
                // Units of totals stay with the copy that took them: given back by both, they would be granted twice.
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

    /// Keeps only those of which `is_kept` says yes.
    pub fn retain(&mut self, is_kept: impl Fn(&ContactEntry<'_>) -> bool) {
        self.older.retain(&is_kept);
        self.newer.retain(|contact| is_kept(&ContactEntry::of(contact)));
        self.asked_for = OnceLock::new();
    }

    /// Packs all but so many of the newest.
    pub fn pack(&mut self, newest: usize) {
        let newer = self.newer.split_off(self.newer.len().saturating_sub(newest));
        self.newer.retain(|contact| !self.older.add(contact));
        self.newer.extend(newer);
    }

    /// One packed contact as it was. Few turns look at a second one.
    fn unpacked(&self, entry: ContactEntry<'_>) -> Option<&Contact> {
        let asked_for = self.asked_for.get_or_init(|| entry.to_contact());
        match entry.is_named(&asked_for.id) {
            true => Some(asked_for),
            false => self.older.unpacked().iter().find(|contact| entry.is_named(&contact.id)),
        }
    }

    /// Lets a packed contact stand as it is again; with it those of the same decision, so that they keep their order.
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

/// However they are written.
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

/// Contacts that stand as they are, all there is to a history of few.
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
