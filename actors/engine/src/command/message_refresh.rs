//! Refreshes a queued message's text from the active playbook, or drops the message if it is obsolete.
//!
//! The playbook may change while a message waits for quiet hours, a hold or its gateway. A journey's message is then rendered
//! again, and an offer is decided again, since it was never presented. A message that may have been sent keeps its text and key.

use crate::command::journey::message::StepTextError;
use crate::command::outcome::{Outcome, Turn};
use crate::command::send_and_retry::MessageToSend;
use crate::command::unit_reuse::unit_limits;
use crate::customer::Customer;
use crate::customer::outbox::drafts::{MessageDraft, MessageStepRef};
use crate::decision::clearance::Objection;
use playbook::base::value::Name;

impl Customer {
    /// Sends a journey step's message, and keeps its template inputs while it is queued.
    pub(super) fn send_step_message(
        &mut self,
        message: &MessageToSend,
        step: Option<&MessageStepRef>,
        turn: Turn<'_>,
    ) -> Result<Outcome, Objection> {
        let outcome = self.send_message(message, turn)?;
        if let Some(step) = step {
            for contact in &outcome.contacts {
                let contact_id = contact.id.clone();
                let playbook = Name::clone(&turn.active.playbook.id);
                let step = Some(step.clone());
                let unit_limits = unit_limits(contact, &turn.active.playbook);
                self.outbox.insert_draft(MessageDraft { contact_id, playbook, step, unit_limits });
            }
        }
        Ok(outcome)
    }

    /// Refreshes a message's text. Returns whether it should still be sent.
    pub(super) fn refresh_message_text(
        &mut self,
        contact_id: &str,
        turn: Turn<'_>,
        outcome: &mut Outcome,
    ) -> bool {
        let is_unsent = self.outbox.message(contact_id).is_some_and(|message| !message.is_doubtful());
        let draft = self.outbox.draft(contact_id).filter(|_| is_unsent).cloned();
        let (Some(draft), Some(contact)) = (draft, self.contacts.get(contact_id)) else { return true };
        let Some(step) = &draft.step else {
            if draft.playbook == turn.active.playbook.id {
                return true;
            }
            if let Some(deferred) = self.cancel_and_recover_request(contact_id, turn.now, turn, outcome) {
                self.with_released_units(contact_id, turn, outcome, |customer, turn, outcome| {
                    customer.decide_again(deferred, turn, outcome);
                });
            }
            return false;
        };
        match self.render_step_text(&contact.offer, step, &contact.purpose, &contact.channel, turn) {
            Ok((content, _)) => {
                let charge = self.charge_for(contact, &content, turn);
                if let Some(contact) = self.contacts.get_mut(contact_id) {
                    contact.charge = Some(charge);
                }
                if let Some(message) = self.outbox.message_mut(contact_id) {
                    message.content = content;
                }
                true
            }
            Err(StepTextError::StepRemoved) => true,
            Err(error) => {
                self.end_message(contact_id, error.code(), error.detail(), turn, outcome);
                false
            }
        }
    }
}
