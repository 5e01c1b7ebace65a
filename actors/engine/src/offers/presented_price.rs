//! The price with which a decision presented an offer.
//!
//! A response is resolved through a contact, a top recommendation, a target or the decision log, so each of them carries the price.

use crate::decision::DecisionEffects;
use crate::effects::Decision;
use crate::inputs::{Response, ResponseTarget, Turn};
use crate::state::{Customer, PresentedPrice};
use playbook::Playbook;

/// Copies a decision's prices to its contacts and its top recommendation.
pub(crate) fn record_prices(decided: &mut DecisionEffects, playbook: &Playbook) {
    for contact in &mut decided.contacts {
        contact.price = price_to_store(&decided.decision, &contact.offer, playbook);
    }
    if let Some(recommendation) = &mut decided.top_recommendation
        && recommendation.decision_id == decided.decision.decision_id
    {
        recommendation.price = price_to_store(&decided.decision, &recommendation.offer, playbook);
    }
}

/// Only orders read a stored price, so a playbook without them stores none.
pub(crate) fn price_to_store(
    decision: &Decision,
    offer: &str,
    playbook: &Playbook,
) -> Option<PresentedPrice> {
    if playbook.orders.is_empty() {
        return None;
    }
    decision.items.iter().find(|item| *item.offer == *offer).map(|item| PresentedPrice { amount: item.price })
}

impl Customer {
    /// The price at which an acceptance buys an offer that has no price plan.
    pub(crate) fn accepted_price(
        &self,
        response: &Response,
        target: &ResponseTarget,
        turn: Turn<'_>,
    ) -> Option<f64> {
        let id = &target.subject.offer;
        let offer = turn.active.offer_or_removed(id);
        let presented = match self.presented_price(response, target) {
            Some(price) => price.amount?,
            None => {
                let standing = self
                    .recommendations
                    .presented(turn.now)
                    .find(|presented| presented.original.offer == *id);
                standing.and_then(|presented| presented.price).or_else(|| offer?.price)?
            }
        };
        Some(offer.map_or(presented, |offer| offer.price_after_presenting(presented)))
    }

    /// The price in the decision that a response refers to. `None` if it was not stored.
    pub(crate) fn presented_price(
        &self,
        response: &Response,
        target: &ResponseTarget,
    ) -> Option<PresentedPrice> {
        if let Some(id) = &target.contact {
            return self.contacts.get(id)?.price;
        }
        let shown = self.presentation(response)?.shown?;
        shown.into_iter().find(|(offer, _)| *offer == target.subject.offer).map(|(_, price)| price)
    }
}
