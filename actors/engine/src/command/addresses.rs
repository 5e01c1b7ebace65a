//! Addresses in a turn: what was looked up for it, and where it sends.
//!
//! A turn is a plain function and can't read the store. It notes the addresses that it lacks; the shard looks them up and applies the
//! command again.

use crate::command::outcome::{Outcome, Turn};
use crate::customer::Customer;
use crate::customer::addresses::UsedAddress;
use crate::customer::contact_history::Contact;
use crate::decision::blocklists::{AddressCheck, Listing};
use crate::decision::clearance::Objection;
use playbook::addresses::SUPPRESSION;
use playbook::base::value::Name;
use std::cell::RefCell;

/// The addresses that were looked up for a turn.
#[derive(Debug, Default)]
pub struct AddressLookups {
    found: Vec<(String, AddressCheck)>,
    wanted: RefCell<Vec<String>>,
}

impl AddressLookups {
    /// The addresses that the turn asked for in vain. If there are any, its outcome must be discarded.
    pub fn take_wanted(&mut self) -> Vec<String> {
        self.wanted.take()
    }

    /// Adds the result of a lookup; `None`: it failed.
    pub fn insert(&mut self, address: String, listing: Option<Listing>) {
        self.found.push((address, listing.map_or(AddressCheck::Failed, AddressCheck::Found)));
    }

    fn get(&self, address: String) -> AddressCheck {
        if let Some((_, check)) = self.found.iter().find(|(known, _)| *known == address) {
            return check.clone();
        }
        let mut wanted = self.wanted.borrow_mut();
        if !wanted.contains(&address) {
            wanted.push(address);
        }
        AddressCheck::Failed
    }
}

impl Turn<'_> {
    /// Whether the turn has asked for an address that was not looked up yet.
    pub(super) fn lacks_lookups(&self) -> bool {
        self.addresses.is_some_and(|lookups| !lookups.wanted.borrow().is_empty())
    }
}

/// How a turn changes the index from addresses to customers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RecipientChange {
    /// The customer is the last one sent to at this address.
    SentTo(String),
    /// The customer no longer remembers this address, so it must not lead there.
    Forgotten(String),
}

impl Customer {
    /// What is known of the customer's address; `None`: the channel has no `to`.
    pub(super) fn check_address(&self, channel: &Name, turn: Turn<'_>) -> Option<AddressCheck> {
        turn.active.playbook.address_source(channel)?;
        Some(match (self.address(channel, &turn.active.playbook, turn.now), turn.addresses) {
            (None, _) => AddressCheck::Missing,
            (Some(address), Some(lookups)) => {
                self.apply_resubscription(lookups.get(address.normalized), channel)
            }
            (Some(_), None) => AddressCheck::Found(Listing::default()),
        })
    }

    /// A STOP from an address no longer blocks the customer who wrote it and has consented again since.
    fn apply_resubscription(&self, mut check: AddressCheck, channel: &str) -> AddressCheck {
        if let AddressCheck::Found(listing) = &mut check
            && listing.stopped_at.take().is_some_and(|at| self.consents.has_resubscribed(channel, at))
        {
            listing.lists.retain(|list| **list != *SUPPRESSION);
        }
        check
    }

    /// What keeps a contact from its address now.
    pub(super) fn address_objection(&self, contact: &Contact, turn: Turn<'_>) -> Option<Objection> {
        let playbook = &turn.active.playbook;
        let check = self.check_address(&contact.channel, turn)?;
        let obstacle = check.obstacle(&contact.channel, &contact.purpose, playbook)?;
        Some(Objection {
            code: obstacle.code(),
            detail: obstacle.detail(playbook),
            until: None,
            on_hit: None,
        })
    }

    /// Notes that a contact goes to the customer's present address, and returns that as the gateway gets it.
    pub(super) fn use_address(
        &mut self,
        contact: &Contact,
        turn: Turn<'_>,
        outcome: &mut Outcome,
    ) -> Option<String> {
        let (channel, since) = (Name::clone(&contact.channel), contact.reserved_at);
        let address = self.address(&channel, &turn.active.playbook, turn.now)?;
        if self.addresses.of_contact(&channel, since) != Some(&address.normalized) {
            let dropped =
                self.addresses.add(UsedAddress { channel, address: address.normalized.clone(), since });
            outcome.recipients.extend(dropped.into_iter().map(RecipientChange::Forgotten));
        }
        outcome.recipients.push(RecipientChange::SentTo(address.normalized));
        Some(address.written)
    }
}
