//! Passes a cancelled message's units of totals on to the message that replaces it.
//!
//! Units are returned only after the save. Without this, the replacement would find a stock used up by its own predecessor.

use crate::command::outcome::{Outcome, Turn};
use crate::customer::Customer;
use crate::customer::contact_history::{Contact, Unit};
use playbook::Playbook;

/// The limit of the cap behind each of a contact's units; 0 for a unit of no cap.
pub(super) fn unit_limits(contact: &Contact, playbook: &Playbook) -> Vec<u32> {
    contact.units.iter().map(|unit| limit_of(unit, playbook).unwrap_or(0)).collect()
}

fn limit_of(unit: &Unit, playbook: &Playbook) -> Option<u32> {
    let id = unit.cap.rsplit_once('/').filter(|_| unit.is_shared()).map_or(&*unit.cap, |(id, _)| id);
    playbook.caps.iter().find(|cap| *cap.id == *id).map(|cap| cap.limit)
}

impl Customer {
    /// Runs `replace` with the units available that the contact has given back in this turn.
    pub(super) fn reusing_units_of<T>(
        &mut self,
        contact_id: &str,
        turn: Turn<'_>,
        outcome: &mut Outcome,
        replace: impl FnOnce(&mut Customer, Turn<'_>, &mut Outcome) -> T,
    ) -> T {
        let mut own = self.units_within_limits(contact_id, &turn.active.playbook);
        own.retain(|unit| outcome.units.given_back.contains(unit));
        let mut left = turn.units_left.to_vec();
        for total in &mut left {
            total.units += u32::from(own.iter().any(|unit| unit.name() == total.name));
        }
        let result = replace(self, Turn { units_left: &left, ..turn }, outcome);
        own.iter().for_each(|unit| outcome.units.reuse(unit));
        result
    }

    /// A unit whose limit was lowered since it was taken may be one too many.
    fn units_within_limits(&self, contact_id: &str, playbook: &Playbook) -> Vec<Unit> {
        let (Some(contact), Some(draft)) = (self.contacts.get(contact_id), self.outbox.draft(contact_id))
        else {
            return Vec::new();
        };
        let units = contact.units.iter().zip(&draft.unit_limits);
        units
            .filter(|(unit, then)| limit_of(unit, playbook) >= Some(**then))
            .map(|(unit, _)| unit.clone())
            .collect()
    }
}
