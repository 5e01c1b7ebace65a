//! Resends an abandoned message at an operator's request.

use crate::effects::Effects;
use crate::inputs::Turn;
use crate::policy::clearance::check_audience;
use crate::policy::holds::CODE;
use crate::sending::SendingMut;
use crate::sending::send_and_retry::{MessageToSend, PendingRequest};
use crate::state::OutboundContent;
use playbook::Name;
use playbook::base::command_error::CommandError;
use playbook::base::decision_request::{DecisionRequest, RunParams};
use playbook::base::hold::HoldAttributes;
use playbook::base::origin::Origin;

impl SendingMut<'_> {
    /// Resends as a new contact. A request is decided again; a fixed message passes the pre-send checks again.
    /// Returns the new contact's id, unless nothing may be sent now.
    pub(crate) fn resend_message(
        &mut self,
        contact_id: &str,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Result<Option<String>, CommandError> {
        let Some(unsent) = self.outbox.abandoned(contact_id).cloned() else {
            let detail = format!("there is no unsent message {contact_id}, or it was already resent");
            return Err(CommandError::new("unknown_message", detail));
        };
        if unsent.doubtful {
            let detail = "it may have been sent, and counts as sent: it is not sent a second time";
            return Err(CommandError::new("may_have_been_sent", detail));
        }
        let hold_attributes = HoldAttributes::for_channel(&unsent.channel);
        if let Some(hold) = turn.active.holds.find_blocking(&hold_attributes) {
            return Err(CommandError::new(CODE, hold.description()));
        }
        let payload = unsent.payload.map(|payload| *payload);
        let sent = match payload {
            None => {
                return Err(CommandError::new(
                    "unknown_message",
                    "it was abandoned by a release that did not store message contents",
                ));
            }
            Some(OutboundContent::Request(request)) => {
                if check_audience(&request, self, &turn.active.playbook, turn.now).is_some() {
                    return Ok(None);
                }
                let request = DecisionRequest {
                    request_id: None,
                    contact_key: None,
                    run: request
                        .is_notice()
                        .then(|| Box::new(RunParams { is_notice: true, ..RunParams::default() })),
                    explicit_origin: Some(Box::new(Origin::Resend)),
                    ..request
                };
                if let Some(refusal) = self.check_delivery_channel(&request, &turn.active.playbook) {
                    return Err(refusal);
                }
                let before = self.encode();
                self.decide_and_reserve(
                    &PendingRequest { request: &request, since: turn.now, give_up_at: None },
                    &before,
                    turn,
                )
                .effects
            }
            Some(OutboundContent::Message { content, purpose, subject }) => {
                let key = format!("again\n{contact_id}");
                let channel = Some(Name::clone(&unsent.channel));
                let message =
                    MessageToSend { key, channel, purpose, subject, content, origin: Some(Origin::Resend) };
                let step = self.outbox.draft(contact_id).and_then(|draft| draft.step.clone());
                match self.send_step_message(&message, step.as_ref(), turn) {
                    Ok(sent) => sent,
                    Err(objection) => return Err(CommandError::new(objection.code, objection.detail)),
                }
            }
        };
        self.outbox_mut().take_unsent(contact_id);
        let contact_id = sent.contacts.first().map(|contact| contact.id.clone());
        effects.absorb(sent);
        effects.changed = true;
        Ok(contact_id)
    }
}
