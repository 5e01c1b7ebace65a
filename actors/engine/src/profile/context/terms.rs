//! The terms of an offer for one customer: its price and volume, and with `accepted_by` its target and its reward.

use super::{DecisionInputs, KnownTerms, quote};
use crate::state::offers::promises::Promise;
use playbook::Formula;
use playbook::fields::{PRICE, REWARD, TARGET, VOLUME};
use playbook::offer::Offer;

/// Larger amounts are treated as sender errors.
pub(crate) const AMOUNT_MAX: f64 = 1e15;

/// A field of `c.*` that is a term of the offer.
pub(crate) fn offer_term(inputs: &DecisionInputs<'_>, offer: &Offer, path: &str) -> Option<f64> {
    match path {
        _ if inputs.terms == KnownTerms::Nothing => None,
        TARGET if inputs.terms > KnownTerms::BeforeTarget => target_of(inputs, offer),
        REWARD if inputs.terms > KnownTerms::BeforeReward => reward_of(inputs, offer),
        PRICE | VOLUME if offer.price_plan().is_some() => {
            let (volume, price) = quote::volume_and_price(offer.price_plan()?, inputs)?;
            Some(if path == PRICE { price } else { volume })
        }
        _ => offer.fixed_term(path),
    }
}

/// The target to present with the offer: the one in progress, or else the formula's result.
pub(crate) fn target_of(inputs: &DecisionInputs<'_>, offer: &Offer) -> Option<f64> {
    let rule = offer.accepted_by()?;
    if let Some(running) = inputs.customer.targets.running(&offer.id, inputs.now) {
        return Some(running.at_least);
    }
    rule.at_least
        .as_ref()
        .map_or(Some(0.0), |formula| amount(formula, inputs, offer, KnownTerms::BeforeTarget))
}

/// The same for its reward.
pub(crate) fn reward_of(inputs: &DecisionInputs<'_>, offer: &Offer) -> Option<f64> {
    let formula = offer.accepted_by()?.reward.as_ref()?;
    let promised = running_promise(inputs, offer).and_then(|promise| promise.reward);
    promised.or_else(|| amount(formula, inputs, offer, KnownTerms::BeforeReward))
}

pub(crate) fn running_promise<'a>(inputs: &DecisionInputs<'a>, offer: &Offer) -> Option<&'a Promise> {
    let customer = inputs.customer;
    customer.promises.find(&offer.id, &customer.targets.running(&offer.id, inputs.now)?.decision_id)
}

/// A formula's result, rounded to two decimals as in texts.
fn amount(formula: &Formula, inputs: &DecisionInputs<'_>, offer: &Offer, known: KnownTerms) -> Option<f64> {
    let inputs = DecisionInputs { terms: inputs.terms.min(known), ..inputs.with_offer(offer) };
    let amount = formula.value(&inputs).filter(|amount| amount.abs() <= AMOUNT_MAX)?;
    Some((amount * 100.0).round() / 100.0)
}
