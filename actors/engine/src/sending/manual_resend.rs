//! Resends an abandoned message at an operator's request: one as a message of its own, or many as those of their runs and journeys.

use crate::effects::Effects;
use crate::inputs::Turn;
use crate::policy::clearance::check_audience;
use crate::policy::holds::CODE;
use crate::sending::SendingMut;
use crate::sending::campaign::RUN_ENDED;
use crate::sending::send_and_retry::{MessageToSend, PendingRequest};
use crate::state::sending::outbox::DeferredMessage;
use crate::state::{Customer, Deferral, DeferredRequest, OutboundContent, UnsentMessage};
use playbook::Name;
use playbook::base::command_error::CommandError;
use playbook::base::decision_request::{DecisionRequest, Direction, RunParams};
use playbook::base::hold::HoldAttributes;
use playbook::base::limits::CONTACT_TTL_MS;
use playbook::base::origin::Origin;
use playbook::base::word::InternedStr;

impl SendingMut<'_> {
    /// Takes an abandoned message back, and treats it like one whose deferral has ended.
    /// Returns the reason if it is abandoned again.
    pub(crate) fn revive_message(
        &mut self,
        unsent: &UnsentMessage,
        deferred: DeferredRequest,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Option<Name> {
        self.outbox_mut().remove_unsent(unsent);
        effects.emit(unsent.retraction(turn.now));

        let unsent_count = self.outbox.unsent().len();
        self.decide_again(deferred, turn, effects);
        self.outbox.unsent().get(unsent_count).map(|again| Name::clone(&again.code))
    }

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

impl Customer {
    /// The request that sends an abandoned message after all, or the code of the reason not to.
    pub(crate) fn revived_request(
        &self,
        unsent: &UnsentMessage,
        turn: Turn<'_>,
    ) -> Result<DeferredRequest, InternedStr> {
        let holds = &turn.active.holds;
        let run = unsent.origin.as_ref().and_then(Origin::run).map(|round| &round.run);
        let hold_attributes =
            HoldAttributes { run: run.cloned(), ..HoldAttributes::for_channel(&unsent.channel) };

        if !self.outbox.unsent().contains(unsent) {
            return Err("unknown_message");
        } else if unsent.doubtful {
            return Err("may_have_been_sent");
        } else if run.and_then(|run| holds.deadline(run)).is_some_and(|deadline| deadline.at <= turn.now) {
            return Err(RUN_ENDED);
        } else if holds.find_blocking(&hold_attributes).is_some() {
            return Err(CODE);
        } else if self.outbox.is_full() {
            return Err("outbox_full");
        }

        let deferral =
            Deferral { since: turn.now, next_at: turn.now, give_up_at: turn.now.plus_ms(CONTACT_TTL_MS) };
        match (unsent.payload.as_deref(), &unsent.contact_id) {
            (Some(OutboundContent::Message { content, purpose, subject }), Some(contact_id)) => {
                let request = DecisionRequest {
                    purpose: Some(Name::clone(purpose)),
                    explicit_origin: unsent.origin.clone().map(Box::new),
                    ..DecisionRequest::new(Name::clone(&unsent.channel), Direction::Outbound)
                };
                let message = DeferredMessage {
                    key: format!("again\n{contact_id}"),
                    journey: Name::clone(subject),
                    content: content.clone(),
                    step: self.outbox.draft(contact_id).and_then(|draft| draft.step.clone()),
                    fallback_channels: Vec::new(),
                };
                Ok(DeferredRequest {
                    message: Some(Box::new(message)),
                    ..DeferredRequest::new(request, deferral)
                })
            }
            // A text that expired while it was deferred leaves a request too, which would choose any offer.
            (Some(OutboundContent::Request(request)), _)
                if unsent.contact_id.is_some() || request.run.is_some() =>
            {
                Ok(DeferredRequest::new(DecisionRequest { request_id: None, ..request.clone() }, deferral))
            }
            _ => Err("no_content"),
        }
    }
}
