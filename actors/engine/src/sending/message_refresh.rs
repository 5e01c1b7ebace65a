//! Refreshes a queued message's text from the active playbook, or drops the message if it is obsolete.
//!
//! The playbook may change while a message waits for quiet hours, a hold or its gateway. A journey's message is then rendered
//! again, and an offer is decided again, since it was never presented. A message that may have been sent keeps its text and key.

use crate::effects::Effects;
use crate::inputs::Turn;
use crate::sending::SendingMut;
use crate::sending::step_text::StepTextError;

impl SendingMut<'_> {
    /// Refreshes a message's text. Returns whether it should still be sent.
    pub(crate) fn refresh_message_text(
        &mut self,
        contact_id: &str,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> bool {
        let is_unsent = self.outbox.message(contact_id).is_some_and(|message| !message.is_doubtful());
        let draft = self.outbox.draft(contact_id).filter(|_| is_unsent).cloned();
        let (Some(draft), Some(contact)) = (draft, self.contacts.get(contact_id)) else { return true };
        let Some(step) = &draft.step else {
            if draft.playbook == turn.active.playbook.id {
                return true;
            }
            if let Some(deferred) = self.cancel_and_recover_request(contact_id, turn.now, turn, effects) {
                self.with_released_units(contact_id, turn, effects, |sending, turn, effects| {
                    sending.decide_again(deferred, turn, effects);
                });
            }
            return false;
        };
        match self.render_step_text(&contact.offer, step, &contact.purpose, &contact.channel, turn) {
            Ok((content, _)) => {
                let charge = self.charge_for(contact, &content, turn);
                self.as_policy().set_charge(contact_id, charge);
                if let Some(message) = self.outbox_mut().message_mut(contact_id) {
                    message.content = content;
                }
                true
            }
            Err(StepTextError::StepRemoved) => true,
            Err(error) => {
                self.end_message(contact_id, error.code().into(), error.detail(), turn, effects);
                false
            }
        }
    }
}
