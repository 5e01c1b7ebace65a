//! The amount that a customer has to reach to accept an offer with `accepted_by`.

use crate::decision::context::DecisionInputs;
use playbook::offer::Offer;

/// Larger amounts are errors of the sender.
pub(crate) const AMOUNT_MAX: f64 = 1e15;

/// The target that the offer is presented with: the one that is running, else what its formula gives, in hundredths as texts show it.
pub(crate) fn target_of(facts: &DecisionInputs<'_>, offer: &Offer) -> Option<f64> {
    let rule = offer.accepted_by()?;
    if let Some(running) = facts.customer.targets.running(&offer.id, facts.now) {
        return Some(running.at_least);
    }
    let Some(formula) = &rule.at_least else { return Some(0.0) };
    let target = formula.value(&facts.with_offer(offer)).filter(|target| target.abs() <= AMOUNT_MAX)?;
    Some((target * 100.0).round() / 100.0)
}
