//! Changes to the contact history, which caps count: reservations and receipts.

use crate::effects::UnitChanges;
use crate::policy::PolicyMut;
use crate::state::{Charge, Contact, ReceiptEffect, Unit};
use learning::Outcomes;
use playbook::Timestamp;
use playbook::base::response::ResponseKind;

/// What a response did to its contact.
pub(crate) struct ContactUpdate {
    pub effect: ReceiptEffect,
    /// The contact afterwards.
    pub contact: Contact,
    pub outcomes_before: Outcomes,
}

impl PolicyMut<'_> {
    /// Takes the contact's slot in every cap that it matches.
    pub(crate) fn reserve_contact(&mut self, contact: Contact) {
        self.contacts_mut().add(contact);
    }

    /// Records a response on its contact, and adds the units of quotas that the contact thereby releases or takes again.
    pub(crate) fn record_on_contact(
        &mut self,
        contact_id: &str,
        kind: ResponseKind,
        at: Timestamp,
        units: &mut UnitChanges,
    ) -> Option<ContactUpdate> {
        let contact = self.contacts_mut().get_mut(contact_id)?;
        let outcomes_before = contact.outcomes();
        let held: Vec<Unit> = contact.units_held().cloned().collect();

        let effect = contact.record(kind, at);

        let is_released = |unit: &&Unit| !contact.units_held().any(|still_held| still_held == *unit);
        units.released.extend(held.iter().filter(is_released).cloned());
        units.owed.extend(contact.units_held().filter(|unit| !held.contains(unit)).cloned());
        Some(ContactUpdate { effect, contact: contact.clone(), outcomes_before })
    }

    /// Returns the contact, unless it already had an acceptance after its response window.
    pub(crate) fn record_late_acceptance(&mut self, contact_id: &str) -> Option<Contact> {
        let contact = self.contacts_mut().get_mut(contact_id)?;
        contact.record_late_acceptance().then(|| contact.clone())
    }

    pub(crate) fn set_charge(&mut self, contact_id: &str, charge: Charge) {
        if let Some(contact) = self.contacts_mut().get_mut(contact_id) {
            contact.charge = Some(charge);
        }
    }
}
