//! Lets a channel check whether a contact may be sent now.

use crate::inputs::Turn;
use crate::policy::clearance::send_objections;
use crate::policy::holds::{find_blocking_hold, objection};
use crate::state::Customer;
use crate::turn::Reply;
use crate::turn::outcome::Outcome;

impl Customer {
    pub(crate) fn on_clearance(&self, contact_id: &str, turn: Turn<'_>) -> Outcome {
        match self.contacts.get(contact_id) {
            Some(contact) => {
                let playbook = &turn.active.playbook;
                let hold_objection =
                    find_blocking_hold(contact, self, playbook, &turn.active.holds).map(objection);
                let mut objections = send_objections(contact, self, playbook, turn.now);
                objections.extend(self.address_objection(contact, turn));
                Outcome::unchanged(Reply::Clearance(hold_objection.into_iter().chain(objections).collect()))
            }
            None => Outcome::refused("unknown_contact", format!("this customer has no contact {contact_id}")),
        }
    }
}
