//! The price with which a decision presented an offer, and what a sale at that price is worth.
//!
//! A response is resolved through a contact, a top recommendation, a target or the decision log, so each of them carries the price.

use crate::decision::DecisionEffects;
use crate::decision::ranking::arbitration::value_at_price;
use crate::decision::stages::replacement::{OwnedPlans, owned_offers};
use crate::effects::Decision;
use crate::inputs::{Response, ResponseTarget, Turn};
use crate::state::{AddedValue, Customer, PresentedPrice};
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::offer::Offer;
use playbook::{Name, Playbook};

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

/// Only orders and offers that replace a product read a stored price, so others store none.
pub(crate) fn price_to_store(
    decision: &Decision,
    offer: &str,
    playbook: &Playbook,
) -> Option<PresentedPrice> {
    let is_replacing =
        playbook.index.values.has_replacements && playbook.offer(offer).is_some_and(Offer::replaces_family);
    if playbook.orders.is_empty() && !is_replacing {
        return None;
    }

    let item = decision.items.iter().find(|item| *item.offer == *offer)?;
    let added_value =
        is_replacing.then(|| AddedValue { amount: item.value, kpi: Some(Name::clone(&playbook.kpi)) });
    Some(PresentedPrice { amount: item.price, added_value })
}

/// The terms of an acceptance that decide its value.
pub(crate) struct AcceptedPrice {
    pub paid: Option<f64>,
    pub presented: Option<PresentedPrice>,
}

impl Customer {
    /// The price at which an acceptance buys an offer that has no price plan.
    pub(crate) fn accepted_price(
        &self,
        response: &Response,
        target: &ResponseTarget,
        turn: Turn<'_>,
    ) -> AcceptedPrice {
        let presented = self.presented_price(response, target);
        AcceptedPrice { paid: self.price_to_pay(&target.subject.offer, presented.as_ref(), turn), presented }
    }

    /// The value of a sale in the active KPI.
    pub(crate) fn sale_value(
        &self,
        offer: &Offer,
        channel: &Name,
        price: &AcceptedPrice,
        turn: Turn<'_>,
    ) -> Option<f64> {
        let playbook = &turn.active.playbook;
        let request = DecisionRequest::new(Name::clone(channel), Direction::Inbound);
        let inputs = self.decision_rule_inputs(&request, turn).with_offer(offer);
        let value = value_at_price(&inputs, offer, price.paid)?;
        if !offer.replaces_family() {
            return Some(value);
        }

        if let Some(PresentedPrice { amount, added_value: Some(added) }) = &price.presented
            && added.kpi.as_ref().is_none_or(|kpi| *kpi == playbook.kpi)
        {
            let price_cut = value_at_price(&inputs, offer, *amount)? - value;
            return Some(added.amount - price_cut);
        }

        // It was presented without the key, or under another KPI. If the old plan is gone by now, its value is unknown.
        let is_other_plan =
            |ix: &usize| playbook.offers[*ix].family == offer.family && playbook.offers[*ix].id != offer.id;
        let others = OwnedPlans::from_offers(owned_offers(&inputs).filter(is_other_plan), &inputs);
        if others.is_empty() && self.owns(&offer.id, playbook, turn.now) {
            return None;
        }
        others.added_value(offer, value).ok()
    }

    fn price_to_pay(&self, id: &Name, presented: Option<&PresentedPrice>, turn: Turn<'_>) -> Option<f64> {
        let offer = turn.active.offer_or_removed(id);
        let presented = match presented {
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
            return self.contacts.get(id)?.price.clone();
        }
        let shown = self.presentation(response)?.shown?;
        shown.into_iter().find(|(offer, _)| *offer == target.subject.offer).map(|(_, price)| price)
    }
}
