//! Response windows: only the first acceptance within the window counts.
//!
//! A rejection counts towards suppression whenever it arrives. For the effects of a response, see [`crate::conversation::respond`].

use crate::effects::LoggedDecision;
use crate::inputs::response::Presentation;
use crate::inputs::{Response, ResponseTarget};
use crate::state::{AddedValue, Revision};
use crate::state::{Customer, PresentedPrice, TopRecommendation};
use playbook::base::decision_request::{Delivery, Direction};
use playbook::base::response::ResponseKind;
use playbook::base::word::InternedStr;
use playbook::{Name, Playbook, Timestamp};

/// The response arrived after its window closed.
pub const EXPIRED: InternedStr = "expired";
/// The response is a duplicate.
pub const REPEATED: InternedStr = "repeated";

impl Customer {
    /// The reason why a response does not count. `None` if it counts or is a delivery receipt.
    pub(crate) fn ignored_response_reason(
        &self,
        response: &Response,
        target: &ResponseTarget,
        at: Timestamp,
        playbook: &Playbook,
    ) -> Option<InternedStr> {
        if !matches!(response.kind, ResponseKind::Accepted | ResponseKind::Rejected) {
            return None;
        }
        let window = self.response_window(response, target, playbook)?;
        let kind_and_source = (response.kind, response.by);
        // One acceptance covers all earlier presentations of the offer.
        let is_already_accepted =
            || self.refusals.received_after(window.from, kind_and_source, &target.subject.offer);
        if response.kind == ResponseKind::Accepted && is_already_accepted() {
            return Some(REPEATED);
        }
        (at >= window.until).then_some(EXPIRED)
    }

    /// The offer's response window. `None` if the contact was not an offer, or the presentation time is unknown.
    pub(crate) fn response_window(
        &self,
        response: &Response,
        target: &ResponseTarget,
        playbook: &Playbook,
    ) -> Option<ResponseWindow> {
        let offer = &target.subject.offer;
        let contact = target.contact.as_ref().and_then(|id| self.contacts.get(id));
        let (window, is_configured, decision_id) = match contact {
            Some(contact) if contact.decision_id.is_empty() => return None,
            Some(contact) => {
                let window = ResponseWindow { from: contact.reserved_at, until: contact.response_deadline() };
                (window, contact.response_window_ms.is_some(), Some(&contact.decision_id))
            }
            None => {
                let presentation = self.presentation(response)?;
                let configured_ms =
                    playbook.offer(offer).and_then(|offer| offer.response_window_ms(&presentation.channel));
                let until = presentation
                    .at
                    .plus_ms(configured_ms.unwrap_or(presentation.direction.default_response_window_ms()));
                let until = presentation.ends_at.map_or(until, |ends_at| ends_at.min(until));
                (
                    ResponseWindow { from: presentation.at, until },
                    configured_ms.is_some(),
                    response.decision_id.as_ref(),
                )
            }
        };
        // If the offer has no configured window, its price plan may extend the default.
        let plan_deadline =
            decision_id.and_then(|id| self.plans.accept_until(id, offer)).filter(|_| !is_configured);
        Some(ResponseWindow {
            until: plan_deadline.map_or(window.until, |until| until.max(window.until)),
            ..window
        })
    }

    /// How an offer without a contact was presented, according to the decision log or else the customer's state.
    pub(crate) fn presentation(&self, response: &Response) -> Option<Presentation> {
        let is_same_decision = |recommendation: &&TopRecommendation| {
            Some(&recommendation.decision_id) == response.decision_id.as_ref()
        };
        let recommendation = self.recommendations.iter().find(is_same_decision);
        let from_state = recommendation.map(|recommendation| Presentation {
            at: recommendation.at,
            channel: Name::clone(&recommendation.channel),
            direction: Direction::Inbound,
            ends_at: None,
            shown: recommendation
                .price
                .clone()
                .map(|price| vec![(Name::clone(&recommendation.offer), price)]),
        });
        response.presentation.clone().or(from_state)
    }

    /// The decision whose offer the response is about.
    pub(crate) fn response_decision_id<'a>(
        &'a self,
        response: &'a Response,
        target: &ResponseTarget,
    ) -> Option<&'a str> {
        let contact_decision_id = || Some(self.contacts.get(target.contact.as_ref()?)?.decision_id.as_str());
        response.decision_id.as_deref().or_else(contact_decision_id)
    }
}

/// An offer's response window.
pub(crate) struct ResponseWindow {
    pub(crate) from: Timestamp,
    pub(crate) until: Timestamp,
}

impl From<&LoggedDecision> for Presentation {
    fn from(logged: &LoggedDecision) -> Self {
        let decision = &logged.decision;
        let prices = decision.items.iter().map(|item| {
            let added_value = (Revision(logged.revision) >= Revision::R6)
                .then_some(AddedValue { amount: item.value, kpi: None });
            (Name::clone(&item.offer), PresentedPrice { amount: item.price, added_value })
        });
        Presentation {
            at: decision.at,
            channel: Name::clone(&decision.channel),
            direction: decision.direction,
            ends_at: (logged.request.delivery == Delivery::Prefetch).then_some(decision.expires_at),
            shown: Some(prices.collect()),
        }
    }
}
