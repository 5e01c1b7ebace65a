//! Passes a cancelled message's units of quotas on to the message that replaces it.
//!
//! Units are returned only after the save. Without this, the replacement would find a stock used up by its own predecessor.

use crate::effects::Effects;
use crate::inputs::Turn;
use crate::sending::SendingMut;
use crate::state::{Contact, Customer, Unit};
use playbook::Playbook;

/// The cap limit for each of a contact's units; 0 if the unit belongs to no cap.
pub(crate) fn unit_limits(contact: &Contact, playbook: &Playbook) -> Vec<u32> {
    contact.units.iter().map(|unit| cap_limit(unit, playbook).unwrap_or(0)).collect()
}

fn cap_limit(unit: &Unit, playbook: &Playbook) -> Option<u32> {
    let id = unit.cap.rsplit_once('/').filter(|_| unit.is_shared()).map_or(&*unit.cap, |(id, _)| id);
    playbook.caps.iter().find(|cap| *cap.id == *id).map(|cap| cap.limit)
}

impl SendingMut<'_> {
    /// Runs `replace` with access to the units that the contact released in this turn.
    pub(crate) fn with_released_units<T>(
        &mut self,
        contact_id: &str,
        turn: Turn<'_>,
        effects: &mut Effects,
        replace: impl FnOnce(&mut Self, Turn<'_>, &mut Effects) -> T,
    ) -> T {
        let mut reusable = self.units_within_limits(contact_id, &turn.active.playbook);
        reusable.retain(|unit| effects.units.released.contains(unit));
        let mut units_left = turn.units_left.to_vec();
        for total in &mut units_left {
            total.units += u32::from(reusable.iter().any(|unit| unit.name() == total.name));
        }
        let result = replace(self, Turn { units_left: &units_left, ..turn }, effects);
        reusable.iter().for_each(|unit| effects.units.reuse(unit));
        result
    }
}

impl Customer {
    /// The contact's units, except those whose cap has been lowered since: reusing them could exceed the new limit.
    fn units_within_limits(&self, contact_id: &str, playbook: &Playbook) -> Vec<Unit> {
        let (Some(contact), Some(draft)) = (self.contacts.get(contact_id), self.outbox.draft(contact_id))
        else {
            return Vec::new();
        };
        let units = contact.units.iter().zip(&draft.unit_limits);
        units
            .filter(|(unit, original_limit)| cap_limit(unit, playbook) >= Some(**original_limit))
            .map(|(unit, _)| unit.clone())
            .collect()
    }
}
