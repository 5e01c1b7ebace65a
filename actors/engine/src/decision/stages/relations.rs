//! Checks an offer's relations to owned products and to other offers in the list.
//!
//! An owned component is never sold again, in a bundle or beside one. For how relations are declared, see [`playbook`].

use crate::decision::reasons::reason::ExclusionReason;
use crate::effects::Basis;
use crate::profile::context::DecisionInputs;
use playbook::extras::Relations;
use playbook::offer::Offer;

/// Checks the offer against the customer's products and earlier acceptances.
///
/// # Errors
/// The first relation that does not hold: requires, follows, excludes, components, bundles.
pub fn check(relations: &Relations, inputs: &DecisionInputs<'_>) -> Result<(), ExclusionReason> {
    let customer = inputs.customer;
    let index_of = |ids: &[playbook::base::value::Name], predicate: &dyn Fn(&str) -> bool| {
        ids.iter().position(|id| predicate(id)).map(|ix| ix as u16)
    };
    let owned = |id: &str| customer.owns(id, inputs.playbook, inputs.now);
    if let Some(ix) = index_of(&relations.requires, &|id| !owned(id)) {
        return Err(ExclusionReason::Requires(ix));
    }
    if !relations.follows.is_empty() && !relations.follows.iter().any(|id| is_owned_or_accepted(id, inputs)) {
        return Err(ExclusionReason::Follows);
    }
    if let Some(ix) = index_of(&relations.excludes, &owned) {
        return Err(ExclusionReason::Excluded(ix));
    }
    if let Some(ix) = index_of(&relations.components, &owned) {
        return Err(ExclusionReason::ComponentOwned(ix));
    }
    match index_of(&relations.bundles, &owned) {
        Some(ix) => Err(ExclusionReason::InOwnedBundle(ix)),
        None => Ok(()),
    }
}

/// Whether the customer owns the product or accepted it in a stored contact. Without consent to profiling, only ownership counts.
fn is_owned_or_accepted(id: &str, inputs: &DecisionInputs<'_>) -> bool {
    inputs.customer.owns(id, inputs.playbook, inputs.now)
        || (inputs.basis == Basis::Full && inputs.customer.contacts.has_accepted(id))
}

/// The first listed offer that is mutually exclusive with `offer`. Offers are given by playbook index.
pub fn rival_among(offer: &Offer, listed: &[usize]) -> Option<usize> {
    let rivals = &offer.extras.as_ref()?.relations.conflicting_offers;
    listed.iter().copied().find(|other| rivals.binary_search(other).is_ok())
}
