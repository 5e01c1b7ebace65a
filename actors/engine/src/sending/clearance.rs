//! Lets a channel check whether a contact may be sent now.

use crate::inputs::Turn;
use crate::policy::clearance::{Objection, send_objections};
use crate::policy::holds::{find_blocking_hold, objection};
use crate::state::Customer;
use playbook::base::command_error::CommandError;

impl Customer {
    pub(crate) fn on_clearance(
        &self,
        contact_id: &str,
        turn: Turn<'_>,
    ) -> Result<Vec<Objection>, CommandError> {
        match self.contacts.get(contact_id) {
            Some(contact) => {
                let playbook = &turn.active.playbook;
                let hold_objection =
                    find_blocking_hold(contact, self, playbook, &turn.active.holds).map(objection);
                let mut objections = send_objections(contact, self, playbook, turn.now);
                objections.extend(self.sale_objection(contact, turn));
                objections.extend(self.address_objection(contact, turn));
                Ok(hold_objection.into_iter().chain(objections).collect())
            }
            None => Err(CommandError::new(
                "unknown_contact",
                format!("this customer has no contact {contact_id}"),
            )),
        }
    }
}
