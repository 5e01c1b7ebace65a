//! When an offer counts as presented, and how long it stays current.
//!
//! An offer is presented when it is passed to a gateway, or read out by an agent or a voice menu. Appearing in a list does not
//! count. For the effect on later decisions, see `crate::decision::ranking::presented`.

use crate::inputs::{Response, ResponseTarget, Turn};
use crate::offers::OffersMut;
use crate::state::offers::recommendations::ChannelPresentation;
use crate::state::{Customer, PresentedOffer, ResponseSubject, TopRecommendation};
use playbook::arms::Arm;
use playbook::base::decision_request::Direction;
use playbook::base::response::{ResponseBy, ResponseKind};
use playbook::{Name, Timestamp};

/// The presentation that a response refers to.
struct PresentationSource {
    decision_id: String,
    presentation: ChannelPresentation,
    was_sent: bool,
    holds_unit: bool,
}

impl OffersMut<'_> {
    /// Records that a response confirms, retracts or answers a presentation.
    pub(crate) fn record_presentation(
        &mut self,
        response: &Response,
        target: &ResponseTarget,
        turn: Turn<'_>,
    ) {
        use ResponseKind::{
            Accepted, Cancelled, Clicked, Delivered, Expired, Failed, Ignored, Rejected, Seen, Sent,
        };
        self.update_target_windows(response, target, turn.now);
        let offer = &target.subject.offer;
        match response.kind {
            Accepted | Rejected | Ignored => {
                let decision_id = self.response_decision_id(response, target);
                let plan = decision_id.and_then(|decision| self.plans.presented_terms(decision, offer));
                let plan = plan.map(|plan| Name::clone(&plan.instance));
                let is_same_plan = |presented: &PresentedOffer| {
                    presented
                        .original
                        .plan
                        .as_ref()
                        .is_some_and(|terms| Some(&terms.instance) == plan.as_ref())
                };
                let is_answered = |presented: &PresentedOffer| {
                    presented.original.offer == *offer || is_same_plan(presented)
                };
                if self.recommendations.presented(turn.now).any(is_answered) {
                    self.recommendations_mut().end(is_answered);
                }
            }
            Failed | Expired | Cancelled => {
                let contact = target.contact.as_ref().and_then(|id| self.contacts.get(id));
                let failed_channel = contact
                    .filter(|contact| !contact.holds_slot())
                    .map(|contact| Name::clone(&contact.channel));
                if let Some(channel) = failed_channel.filter(|_| self.recommendations.has_presented(offer)) {
                    self.recommendations_mut().retract(offer, &channel);
                }
            }
            Sent | Delivered | Seen | Clicked => {
                if let Some((presented, was_sent)) = self.newly_presented_offer(response, target, turn) {
                    self.recommendations_mut().mark_presented(presented, was_sent, turn.now);
                }
            }
        }
    }

    /// Counts a message whose send result is unknown as presented, since the customer may have received it.
    pub(crate) fn record_maybe_presented(&mut self, contact_id: &str, at: Timestamp, turn: Turn<'_>) {
        let Some(contact) = self.contacts.get(contact_id) else { return };
        let subject = ResponseSubject::from(contact);
        let target = ResponseTarget { contact: Some(contact_id.to_owned()), subject };
        self.record_presentation(&Response::to_contact(contact_id, ResponseKind::Sent, at), &target, turn);
    }

    pub(crate) fn set_recommendation(&mut self, recommendation: TopRecommendation) {
        let is_retained = |other: &TopRecommendation| {
            other.requested_purpose != recommendation.requested_purpose
                && recommendation.at < other.expires_at
        };
        self.recommendations_mut().retain(is_retained);
        self.recommendations_mut().push(recommendation);
        if self.recommendations.len() > RECOMMENDATIONS_MAX {
            self.recommendations_mut().remove(0);
        }
    }
}

impl Customer {
    /// The offer as presented; `None`: not presented, already recorded, answered or expired.
    fn newly_presented_offer(
        &self,
        response: &Response,
        target: &ResponseTarget,
        turn: Turn<'_>,
    ) -> Option<(PresentedOffer, bool)> {
        let offer = &target.subject.offer;
        let playbook = &turn.active.playbook;
        let source = self.channel_presentation(response, target, turn)?;
        let mut existing =
            self.recommendations.presented(turn.now).filter(|presented| presented.original.offer == *offer);
        if existing.any(|presented| {
            presented
                .presented_at(&source.presentation.channel)
                .is_some_and(|at| at >= source.presentation.at)
        }) {
            return None;
        }
        let window = self.response_window(response, target, playbook)?;
        let plan = self.plans.presented_terms(&source.decision_id, offer).cloned();
        let until = plan.as_ref().map_or(window.until, |plan| window.until.min(plan.accept_until));
        if turn.now >= until || self.has_responded(offer, window.from) {
            return None;
        }
        let instance = |recommendation: &TopRecommendation| {
            recommendation.plan.as_ref().map(|plan| Name::clone(&plan.instance))
        };
        let presented_instance = plan.as_ref().map(|plan| Name::clone(&plan.instance));
        let is_repeated = |recommendation: &&TopRecommendation| {
            recommendation.offer == *offer
                && recommendation.at <= window.from
                && instance(recommendation) == presented_instance
        };
        let original = match self.recommendations.iter().find(is_repeated) {
            Some(original) => TopRecommendation { expires_at: until, ..original.clone() },
            None => TopRecommendation {
                decision_id: source.decision_id,
                offer: Name::clone(offer),
                at: window.from,
                expires_at: until,
                channel: Name::clone(&source.presentation.channel),
                playbook: Name::clone(&playbook.id),
                requested_purpose: None,
                context_fingerprint: 0,
                arm: Arm::Optimised,
                shown_probability: 1.0,
                plan,
                price: None,
            },
        };
        let list_price = playbook.offer(offer).and_then(|offer| offer.price);
        let price = self
            .presented_price(response, target)
            .map_or(list_price, |price| price.amount)
            .filter(|_| original.plan.is_none());
        let presented = PresentedOffer {
            original,
            presentations: vec![source.presentation],
            price,
            holds_unit: source.holds_unit,
        };
        Some((presented, source.was_sent))
    }

    /// The decision, channel and time of the presentation that a response proves.
    fn channel_presentation(
        &self,
        response: &Response,
        target: &ResponseTarget,
        turn: Turn<'_>,
    ) -> Option<PresentationSource> {
        let is_read_out =
            |channel: &Name| response.kind == ResponseKind::Seen && matches!(&**channel, "desk" | "ivr");
        let at = response.at.unwrap_or(turn.now).min(turn.now);
        let Some(contact) = target.contact.as_ref().and_then(|id| self.contacts.get(id)) else {
            let channel = self.presentation(response)?.channel;
            let decision_id = response.decision_id.clone()?;
            return is_read_out(&channel).then_some(PresentationSource {
                decision_id,
                presentation: ChannelPresentation { channel, at },
                was_sent: false,
                holds_unit: false,
            });
        };
        let was_sent = contact.direction == Direction::Outbound;
        let is_presented = !contact.decision_id.is_empty()
            && contact.holds_slot()
            && contact.response().is_none()
            && (was_sent || is_read_out(&contact.channel));
        is_presented.then(|| PresentationSource {
            decision_id: contact.decision_id.clone(),
            presentation: ChannelPresentation {
                channel: Name::clone(&contact.channel),
                at: contact.sent_at.filter(|_| was_sent).unwrap_or(at),
            },
            was_sent,
            holds_unit: contact.units_held().next().is_some(),
        })
    }

    /// Whether the customer, or an agent on their behalf, responded to the offer in any channel after this time.
    fn has_responded(&self, offer: &str, after: Timestamp) -> bool {
        let kinds = [ResponseKind::Accepted, ResponseKind::Rejected, ResponseKind::Ignored];
        let responders = [ResponseBy::Customer, ResponseBy::Agent];
        kinds
            .iter()
            .any(|kind| responders.iter().any(|by| self.refusals.received_after(after, (*kind, *by), offer)))
    }
}

/// Maximum number of current top recommendations: one per requested purpose, and one for requests without a purpose.
pub(crate) const RECOMMENDATIONS_MAX: usize = 4;
