//! Resends an abandoned message at an operator's request: one as a message of its own, or many as those of their runs and journeys.

use crate::effects::Effects;
use crate::inputs::Turn;
use crate::policy::clearance::check_audience;
use crate::policy::holds::CODE;
use crate::sending::SendingMut;
use crate::sending::campaign::RUN_ENDED_DETAIL;
use crate::sending::send_and_retry::PendingRequest;
use crate::state::sending::outbox::DeferredMessage;
use crate::state::{Customer, Deferral, DeferredRequest, NotSentCode, OutboundContent, UnsentMessage};
use playbook::Name;
use playbook::base::command_error::CommandError;
use playbook::base::decision_request::{DecisionRequest, Direction, RunParams};
use playbook::base::hold::HoldAttributes;
use playbook::base::limits::CONTACT_TTL_MS;
use playbook::base::origin::Origin;
use playbook::base::word::{InternedStr, intern};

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
        unsent.retract(turn.now, effects);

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
        check_resend(&unsent, None, turn)?;
        let exited = NotSentCode::JourneyExited.as_str();
        if self.is_message_overtaken(contact_id, turn) {
            return Err(CommandError::new(exited, "an exit condition of its journey has been met since"));
        }
        let Some(DeferredRequest { request, message, .. }) = self.request_again(&unsent, turn) else {
            let detail = "it was abandoned by a release that did not store message contents";
            return Err(CommandError::new("unknown_message", detail));
        };

        let is_outside_audience = check_audience(&request, self, &turn.active.playbook, turn.now).is_some();
        let request = DecisionRequest {
            contact_key: None,
            run: request.is_notice().then(|| Box::new(RunParams { is_notice: true, ..RunParams::default() })),
            explicit_origin: Some(Box::new(Origin::Resend)),
            ..request
        };
        let sent = if let Some(message) = message {
            self.send_step_message(&message.to_message(&request), message.step.as_ref(), turn)
                .map_err(|objection| CommandError::new(objection.code, objection.detail))?
        } else if is_outside_audience {
            return Ok(None);
        } else if let Some(refusal) = self.check_delivery_channel(&request, &turn.active.playbook) {
            return Err(refusal);
        } else {
            let pending = PendingRequest { request: &request, since: turn.now, give_up_at: None };
            let before = self.encode();
            self.decide_and_reserve(&pending, &before, turn).effects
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
        if !self.outbox.unsent().contains(unsent) {
            return Err("unknown_message");
        }
        let run = unsent.origin.as_ref().and_then(Origin::run).map(|round| &round.run);
        check_resend(unsent, run, turn).map_err(|error| error.code)?;
        if !unsent.code().may_be_resent() {
            return Err(intern(&unsent.code).unwrap_or_default());
        }
        if self.outbox.is_full() {
            return Err(NotSentCode::OutboxFull.as_str());
        }
        self.request_again(unsent, turn).ok_or("no_content")
    }

    /// `None` if the message's content is not known.
    pub(crate) fn request_again(&self, unsent: &UnsentMessage, turn: Turn<'_>) -> Option<DeferredRequest> {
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
                Some(DeferredRequest {
                    message: Some(Box::new(message)),
                    ..DeferredRequest::new(request, deferral)
                })
            }
            // A text that expired while it was deferred leaves a request too, which would choose any offer.
            (Some(OutboundContent::Request(request)), _)
                if unsent.contact_id.is_some() || request.run.is_some() =>
            {
                Some(DeferredRequest::new(DecisionRequest { request_id: None, ..request.clone() }, deferral))
            }
            _ => None,
        }
    }
}

/// `run` is set if the message stays one of that run.
fn check_resend(unsent: &UnsentMessage, run: Option<&Name>, turn: Turn<'_>) -> Result<(), CommandError> {
    if unsent.doubtful {
        let detail = "it may have been sent, and counts as sent: it is not sent a second time";
        return Err(CommandError::new("may_have_been_sent", detail));
    }

    let holds = &turn.active.holds;
    if run.and_then(|run| holds.deadline(run)).is_some_and(|deadline| deadline.at <= turn.now) {
        return Err(CommandError::new(NotSentCode::RunEnded.as_str(), RUN_ENDED_DETAIL));
    }
    let attributes = HoldAttributes { run: run.cloned(), ..HoldAttributes::for_channel(&unsent.channel) };
    holds.find_blocking(&attributes).map_or(Ok(()), |hold| Err(CommandError::new(CODE, hold.description())))
}
