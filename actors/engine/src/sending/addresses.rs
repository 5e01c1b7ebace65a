//! The addresses to which a turn sends, and their blocklist status. For the lookups, see [`crate::inputs::addresses`].

use crate::effects::{Effects, RecipientChange};
use crate::inputs::addresses::holder_hash;
use crate::inputs::addresses::{AddressLookups, ID_PREFIX};
use crate::inputs::{AddressCheck, Turn};
use crate::policy::clearance::Objection;
use crate::sending::SendingMut;
use crate::state::sending::addresses::UsedAddress;
use crate::state::{Contact, Customer};
use playbook::Name;
use playbook::addresses::SUPPRESSION;

/// Each costs a read of the store for every message. The customer's own id is the first.
const CHECKED_IDS_MAX: usize = 8;

impl SendingMut<'_> {
    /// Records that a contact goes to the customer's current address, and returns the address in the form sent to the gateway.
    pub(crate) fn use_address(
        &mut self,
        contact: &Contact,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Option<String> {
        let channel = Name::clone(&contact.channel);
        let since = contact.reserved_at;
        let address = self.address(&channel, &turn.active.playbook, turn.now)?;
        if self.addresses.for_contact(&channel, since) != Some(&address.normalized) {
            let dropped =
                self.addresses_mut().add(UsedAddress { channel, address: address.normalized.clone(), since });
            effects.recipients.extend(dropped.into_iter().map(RecipientChange::Forgotten));
        }
        effects.recipients.push(RecipientChange::SentTo(address.normalized.clone()));
        Some(address.for_gateway())
    }
}

impl Customer {
    /// Checks the customer's address against the blocklists. Returns `None` if the channel has no `to`, and no id is listed.
    pub(crate) fn check_address(&self, channel: &Name, turn: Turn<'_>) -> Option<AddressCheck> {
        let playbook = &turn.active.playbook;
        let Some(lookups) = turn.addresses else {
            return AddressCheck::without_lookup(self, channel, playbook, turn.now);
        };
        let check =
            playbook.address_source(channel).map(|_| match self.address(channel, playbook, turn.now) {
                None => AddressCheck::Missing,
                Some(address) => {
                    let check = self.apply_holder(lookups.get(address.raw.clone()), &address.raw);
                    self.apply_resubscription(check, channel)
                }
            });

        match (check, self.check_ids(channel, lookups)) {
            (Some(AddressCheck::Found(mut status)), Some(AddressCheck::Found(of_id))) => {
                status.lists.extend(of_id.lists);
                Some(AddressCheck::Found(status))
            }
            // A bounce also blocks the service messages that a failed lookup lets pass.
            (Some(AddressCheck::Found(status)), Some(failed)) if status.lists.is_empty() => Some(failed),
            (check, of_ids) => check.or(of_ids),
        }
    }

    /// A push token that another customer has taken is no address.
    fn apply_holder(&self, mut check: AddressCheck, address: &str) -> AddressCheck {
        let holder = if let AddressCheck::Found(status) = &mut check { status.holder.take() } else { None };
        let is_own = |holder| self.ids().any(|id| holder_hash(address, id.as_str()) == holder);
        if holder.is_none_or(is_own) { check } else { AddressCheck::Missing }
    }

    /// Finds the objection of an erased customer with one of these ids, whom an export has created again.
    fn check_ids(&self, channel: &str, lookups: &AddressLookups) -> Option<AddressCheck> {
        let ids = self.ids().take(if lookups.has_objections { CHECKED_IDS_MAX } else { 0 });
        // All are requested at once, so that the turn is repeated only once.
        let checks = Vec::from_iter(ids.map(|id| lookups.get(format!("{ID_PREFIX}{}", id.as_str()))));
        let mut checks = checks.into_iter().map(|check| self.apply_resubscription(check, channel));
        checks.find(|check| !matches!(check, AddressCheck::Found(status) if status.lists.is_empty()))
    }

    /// A STOP from an address no longer blocks the customer who wrote it and has consented again since. An erased customer's objection
    /// yields only to a grant with a later time of its own: the export that creates them again still has their old grant.
    fn apply_resubscription(&self, mut check: AddressCheck, channel: &str) -> AddressCheck {
        if let AddressCheck::Found(status) = &mut check
            && (status.stopped_at.take().is_some_and(|at| self.consents.has_resubscribed(channel, at))
                || status.erased_at.take().is_some_and(|at| self.consents.has_dated_grant_after(channel, at)))
        {
            status.lists.retain(|list| **list != *SUPPRESSION);
        }
        check
    }

    /// The reason, if any, why the contact can't be sent to its address now.
    pub(crate) fn address_objection(&self, contact: &Contact, turn: Turn<'_>) -> Option<Objection> {
        let playbook = &turn.active.playbook;
        let check = self.check_address(&contact.channel, turn)?;
        let exclusion = check.exclusion(&contact.channel, &contact.purpose, playbook)?;
        Some(Objection {
            code: exclusion.code(),
            detail: exclusion.detail(playbook),
            until: None,
            on_hit: None,
        })
    }
}
