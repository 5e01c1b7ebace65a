//! Which messages are questions, and the gap that marketing questions keep in a channel.
//!
//! A question is an offer that a YES accepts, or a journey's message with `answers` or `claims_replies`. For the choice of the one that
//! a reply answers, see `crate::conversation::text_reply`.

use crate::inputs::Turn;
use crate::state::{Contact, Customer, WaitReason};
use playbook::base::decision_request::Direction;
use playbook::base::origin::Origin;
use playbook::journeys::{Action, MessageStep};
use playbook::lawful::is_service;
use playbook::offer::Offer;
use playbook::{Journey, Name, Timestamp};

impl Customer {
    /// The time from which the customer may have the message, or `None` if it is definitely unsent.
    pub(crate) fn presented_at(&self, contact: &Contact) -> Option<Timestamp> {
        let dispatched_at =
            || (!self.outbox.is_definitely_unsent(&contact.id)).then_some(contact.reserved_at);
        contact.sent_at.or_else(dispatched_at)
    }

    /// The step that sent a message: in the active playbook, which supplies its text, and then in the versions that the customer follows.
    pub(crate) fn asking_steps<'t>(
        &self,
        contact: &Contact,
        turn: Turn<'t>,
    ) -> Vec<(&'t Journey, &'t MessageStep)> {
        let Some((id, step)) = contact.origin.as_ref().and_then(Origin::step) else { return Vec::new() };
        let instances = self.journeys.running().filter(|instance| instance.journey == *id);
        let followed = instances.filter_map(|instance| turn.active.journey(id, &instance.version));

        let mut steps = Vec::new();
        for journey in turn.active.playbook.journeys.get(id).into_iter().chain(followed) {
            if let Some(Action::Message(message)) = journey.step(step).map(|step| &step.action)
                && (message.claims_replies || message.question.is_some())
            {
                steps.push((&**journey, message));
            }
        }
        steps
    }

    /// When the contact may be sent, if it is a marketing question and another was sent too recently.
    pub(crate) fn question_gap_end(&self, contact: &Contact, turn: Turn<'_>) -> Option<Timestamp> {
        let gap_ms = turn.active.playbook.channels.get(&contact.channel)?.question_gap_ms;
        if gap_ms == 0 || !self.is_marketing_question(contact, turn) {
            return None;
        }

        // Usually no contact is recent, and none has to be unpacked.
        let mut in_channel = self.contacts.filter_by_subject(|other| other.channel == contact.channel);
        if !in_channel
            .any(|other| other.progress.span().1.plus_ms(gap_ms) > turn.now && !other.has_id(&contact.id))
        {
            return None;
        }

        let mut gap_end = None;
        for earlier in self.contacts.iter() {
            if earlier.id == contact.id || earlier.channel != contact.channel {
                continue;
            }
            let until = self.asked_at(earlier, turn.now).map(|at| at.plus_ms(gap_ms));
            if until > Some(turn.now)
                && self.is_marketing_question(earlier, turn)
                && !self.is_follow_up(contact, earlier, turn)
            {
                gap_end = gap_end.max(until);
            }
        }
        gap_end
    }

    /// Like [`Self::presented_at`], and `now` for a message that is with its gateway.
    fn asked_at(&self, contact: &Contact, now: Timestamp) -> Option<Timestamp> {
        if contact.direction != Direction::Outbound || !contact.holds_slot() {
            return None;
        }
        let is_in_flight = self
            .outbox
            .message(&contact.id)
            .is_some_and(|message| message.attempts > 0 && message.wait_reason() == WaitReason::InFlight);
        if is_in_flight && contact.sent_at.is_none() {
            return Some(now);
        }
        self.presented_at(contact).filter(|at| !at.is_future_dated(now)).map(|at| at.min(now))
    }

    fn is_marketing_question(&self, contact: &Contact, turn: Turn<'_>) -> bool {
        if is_service(&contact.purpose) {
            return false;
        }
        is_accepted_by_yes(contact, turn) && turn.active.playbook.replies.has_yes_keyword()
            || !self.asking_steps(contact, turn).is_empty()
    }

    /// Whether a question continues the conversation of its journey, and a repeated YES can't answer it.
    fn is_follow_up(&self, contact: &Contact, earlier: &Contact, turn: Turn<'_>) -> bool {
        let journey = |contact: &Contact| contact.origin.as_ref()?.step().map(|(id, _)| Name::clone(id));
        let steps = self.asking_steps(contact, turn);
        let question = steps.first().and_then(|(_, step)| step.question.as_ref());

        question.is_some_and(|question| !question.lists_yes(&turn.active.playbook.replies))
            && journey(contact) == journey(earlier)
            && self.journeys.awaiting_answer_to(&earlier.id).is_none()
    }
}

/// Whether the contact made an offer, other than one that only an event accepts.
pub(crate) fn is_accepted_by_yes(contact: &Contact, turn: Turn<'_>) -> bool {
    !contact.decision_id.is_empty()
        && turn.active.offer_or_removed(&contact.offer).and_then(Offer::accepted_by).is_none()
}
