//! The offers that could come first for a customer, and those that do under two models.

use crate::effects::Basis;
use crate::profile::context::DecisionInputs;
use crate::state::Customer;
use playbook::base::consent::ANY_CHANNEL;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::index::bits::Bits;
use playbook::offer::Offer;
use playbook::{Playbook, Rule, Timestamp};

/// The offers that have not ended and whose rules hold, for a customer who consents to profiling.
pub fn eligible_offers(customer: &Customer, playbook: &Playbook, now: Timestamp) -> Bits {
    let request = DecisionRequest::new(ANY_CHANNEL, Direction::Inbound);
    let inputs =
        DecisionInputs { customer, playbook, request: &request, basis: Basis::Full, now, offer: None };

    let mut eligible = Bits::empty(playbook.offers.len());
    for (offer, ix) in playbook.offers.iter().zip(0..) {
        if offer.valid.to().is_none_or(|end| now < end)
            && rules(offer).all(|rule| rule.holds(&inputs.with_offer(offer)) == Some(true))
        {
            eligible.insert(ix);
        }
    }
    eligible
}

fn rules(offer: &Offer) -> impl Iterator<Item = &Rule> {
    [&offer.eligible, &offer.applicable, &offer.suitable].into_iter().flatten()
}
