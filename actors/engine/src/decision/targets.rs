//! The amount that a customer has to reach to accept an offer with `accepted_by`.

use crate::profile::context::DecisionInputs;
use playbook::offer::Offer;

/// Larger amounts are treated as sender errors.
pub(crate) const AMOUNT_MAX: f64 = 1e15;

/// The target to present with the offer: the one in progress, or else the formula's result, rounded to two decimals as in texts.
pub(crate) fn target_of(inputs: &DecisionInputs<'_>, offer: &Offer) -> Option<f64> {
    let rule = offer.accepted_by()?;
    if let Some(running) = inputs.customer.targets.running(&offer.id, inputs.now) {
        return Some(running.at_least);
    }
    let Some(formula) = &rule.at_least else { return Some(0.0) };
    let target = formula.value(&inputs.with_offer(offer)).filter(|target| target.abs() <= AMOUNT_MAX)?;
    Some((target * 100.0).round() / 100.0)
}
