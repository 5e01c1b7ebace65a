//! Names the offers whose order would lack what it is to give, or whose customers could meet their target and get nothing.

use super::context::CompileContext;
use super::orders::OrderCatalogue;
use crate::source::Source;
use playbook::contact_rules::{Cap, CountedContacts};
use playbook::fields::{OfferFields, REWARD, SPEC_PREFIX};
use playbook::journeys::Action;
use playbook::offer::Offer;
use playbook::{JourneyCatalogue, Name, Timestamp};

const NOT_RESERVED: &str = "reward_not_reserved";

pub fn check(
    source: &Source,
    offers: &[Offer],
    orders: &OrderCatalogue,
    journeys: &JourneyCatalogue,
    caps: &[Cap],
    cx: &mut CompileContext<'_>,
) {
    for (raw, offer) in source.offers.iter().zip(offers) {
        let at = raw.id.at;
        if let Some((id, order)) = offer.order().and_then(|id| orders.get_key_value(id)) {
            for formula in order.data.iter().map(|(_, formula)| formula).chain(&order.cost) {
                let terms = formula.reads_context().iter();
                for term in terms.filter(|path| ***path == *REWARD || path.starts_with(SPEC_PREFIX)) {
                    cx.check_term(
                        formula,
                        raw,
                        term,
                        at,
                        &format_args!("offer {}: its order {id}", offer.id),
                    );
                }
            }
        }

        let Some(rule) = offer.accepted_by() else { continue };
        let loss = |cause: String| {
            format!("offer {}: a customer who meets its target gets nothing once {cause}", offer.id)
        };

        if let Some((id, order)) = offer.order().and_then(|id| orders.get_key_value(id))
            && order.budget.is_some()
            && order.reservable_budget().is_none()
        {
            let fix = "compute its cost from c.reward, c.target and tags, so that the budget is reserved with the target";
            cx.warning(NOT_RESERVED, at, loss(format!("the budget of order {id} is used up")), fix);
        }

        for id in orders_of_steps(offer, journeys)
            .filter(|id| orders.get(*id).is_some_and(|order| order.budget.is_some()))
        {
            let fix = "make it the offer's own `order`, so that the budget is reserved with the target";
            cx.warning(NOT_RESERVED, at, loss(format!("the budget of order {id} is used up")), fix);
        }

        let may_match = |cap: &&Cap| cap.matches.holds(&OfferFields(offer, Timestamp::MIN)) != Some(false);
        for cap in caps.iter().filter(|cap| cap.counts == CountedContacts::Accepted).filter(may_match) {
            let message = loss(format!("the stock {} is used up", cap.id));
            let fix = "leave the offer out of the cap's match, and give its order a budget";
            if rule.reward.is_some() {
                cx.error(at, message, fix);
            } else {
                cx.warning(NOT_RESERVED, at, message, fix);
            }
        }
    }
}

/// The orders that journeys place after the offer is accepted.
fn orders_of_steps<'a>(offer: &'a Offer, journeys: &'a JourneyCatalogue) -> impl Iterator<Item = &'a Name> {
    let steps = journeys.iter().flat_map(|journey| journey.steps.iter().map(move |step| (journey, step)));
    steps.flat_map(|(journey, step)| match &step.action {
        Action::Offer(step) if step.offer == offer.id => journey.orders_after_acceptance(step),
        _ => Vec::new(),
    })
}
