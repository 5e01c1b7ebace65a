//! Records a receipt or response: on its contact, in suppressions and presentations, and in reports.
//!
//! Whether an answer counts, and what an acceptance buys, is up to [`crate::conversation`].

mod undelivered;

use crate::effects::Effects;
use crate::inputs::event::check_timestamp;
use crate::inputs::response::is_verdict;
use crate::inputs::{Response, ResponseTarget, Turn};
use crate::sending::SendingMut;
use crate::state::sending::feedback::AgentFeedback;
use crate::state::{Contact, Outbox, ReceiptEffect, ResponseSubject, SuppressionInput};
use learning::OutcomeChange;
use playbook::base::origin::Origin;
use playbook::base::response::{ResponseBy, ResponseKind};
use playbook::base::word::InternedStr;
use playbook::{Name, Timestamp};

/// What a response has changed.
pub(crate) struct RecordedResponse {
    pub effect: ReceiptEffect,
    /// New suppressions, as `scope:id`.
    pub suppressed: Vec<String>,
    pub effects: Effects,
}

impl SendingMut<'_> {
    /// Updates the contact's status as a receipt would.
    pub(crate) fn record_contact_status(
        &mut self,
        contact_id: &str,
        kind: ResponseKind,
        at: Timestamp,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) {
        debug_assert!(!is_verdict(kind), "a verdict may move journeys");
        if check_timestamp("at", at, turn.now).is_err() {
            return;
        }
        let Some(contact) = self.contacts.get(contact_id) else { return };

        let target =
            ResponseTarget { contact: Some(contact.id.clone()), subject: ResponseSubject::from(contact) };
        let receipt = Response::to_contact(contact_id, kind, at);
        effects.absorb(self.record_response(&receipt, &target, None, None, turn).effects);
    }

    /// `void_reason` says why the response does not count in reports. A failed order of the sale `sale_id` may lift its suppressions.
    pub(crate) fn record_response(
        &mut self,
        response: &Response,
        target: &ResponseTarget,
        void_reason: Option<InternedStr>,
        sale_id: Option<u64>,
        turn: Turn<'_>,
    ) -> RecordedResponse {
        let playbook = &turn.active.playbook;
        let offer = &target.subject.offer;
        let at = response.at.unwrap_or(turn.now);
        let mut effects = Effects::default();

        // Read these first, because the response ends the top recommendation that holds them.
        let channel =
            self.presentation(response).map(|presentation| presentation.channel).unwrap_or_default();
        let position = self.funnel_position(response, offer, target.contact.as_deref());
        let sold = (response.kind == ResponseKind::Accepted).then(|| playbook.offer(offer)).flatten();
        let sale_value = sold.and_then(|sold| {
            let contact = target.contact.as_ref().and_then(|id| self.contacts.get(id));
            let channel = contact.map_or(&channel, |contact| &contact.channel);
            self.sale_value(sold, channel, &self.accepted_price(response, target, turn), turn)
        });

        let update = target
            .contact
            .as_ref()
            .and_then(|id| self.as_policy().record_on_contact(id, response.kind, at, &mut effects.units));
        let transition = update.as_ref().map(|update| (&update.contact, update.outcomes_before));
        let change = self.as_measurement().count_response_outcome(response, target, transition, turn.active);
        effects.count_changes.extend(change);

        let effect = update.as_ref().map_or(ReceiptEffect::First, |update| update.effect);
        if effect == ReceiptEffect::Duplicate {
            return RecordedResponse { effect, suppressed: Vec::new(), effects };
        }
        let contact = update.map(|update| update.contact);
        effects.changed = true;

        // The same response to the same contact counts once, whatever its timestamp.
        let mut suppressed = Vec::new();
        if effect == ReceiptEffect::First {
            let input = SuppressionInput { kind: response.kind, by: response.by, at };
            suppressed = match sale_id {
                Some(sale_id) => self.as_policy().record_releasable(
                    sale_id,
                    input,
                    &target.subject,
                    contact.as_ref(),
                    playbook,
                ),
                None => self.as_policy().record_for_suppression(
                    input,
                    &target.subject,
                    contact.as_ref(),
                    playbook,
                ),
            };
            self.as_policy().reset_first_places(response.kind, &target.subject);
            self.as_measurement().record_engagement(response, turn);
        }

        if is_verdict(response.kind) || !suppressed.is_empty() {
            self.invalidate_recommendations();
        }
        self.as_offers().record_presentation(response, target, turn);
        if response.by == ResponseBy::Agent {
            let reason = response.reason.as_deref().map(Name::from);
            self.feedback_mut().record(AgentFeedback {
                offer: Name::clone(offer),
                kind: response.kind,
                reason,
                at,
            });
        }

        if let Some(contact) = contact {
            Outbox::set_response_deadline(self.outbox_mut(), &contact.id, contact.ignored_at());
            self.settle_prediction(&contact, effects.count_changes.first_mut());
            self.revise_not_sent(&contact, turn.now, &mut effects);
            self.settle_sent(&contact, response, turn);
            effects.contacts.push(contact);
        }

        if effect == ReceiptEffect::First {
            let contact = effects.contacts.first();
            let origin = contact.and_then(|contact| contact.origin.as_ref());
            if response.kind == ResponseKind::Failed
                && matches!(origin, Some(Origin::Campaign(_) | Origin::Journey { .. }))
            {
                effects.metrics.failed_messages += 1;
            }

            let mut fact = self.as_measurement().attribute_response(
                response,
                (offer, &channel),
                contact,
                sale_value,
                void_reason,
                turn,
            );
            fact.body = position.add_to(fact.body, response, contact, turn);
            effects.emit(fact);
        }
        RecordedResponse { effect, suppressed, effects }
    }

    /// Moves a message's prediction to the change that counts its impression, or drops it if the message has failed.
    fn settle_prediction(&mut self, contact: &Contact, change: Option<&mut OutcomeChange>) {
        let is_impression = contact.outcomes().signed()[0] > 0;
        if !is_impression && contact.holds_slot() {
            return;
        }

        let pending = self.outbox_mut().predictions.take(&contact.id);
        if let Some((pending, change)) = pending.zip(change).filter(|_| is_impression) {
            change.impression.prediction = pending.prediction;
            change.is_repeat = pending.prediction.is_none();
        }
    }
}
