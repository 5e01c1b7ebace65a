//! Checks an offer's relations to owned products and to other offers in the list.
//!
//! An owned component is never sold again, in a bundle or beside one. For how relations are declared, see [`playbook`].

use crate::decision::Basis;
use crate::decision::context::DecisionInputs;
use crate::decision::reason::ExclusionReason;
use playbook::extras::Relations;
use playbook::offer::Offer;

/// Whether what the customer owns and took before leaves room for the offer.
///
/// # Errors
/// The first relation that does not hold: requires, follows, excludes, components, bundles.
pub fn check(relations: &Relations, facts: &DecisionInputs<'_>) -> Result<(), ExclusionReason> {
    let customer = facts.customer;
    let place_of = |ids: &[playbook::base::value::Name], wanted: &dyn Fn(&str) -> bool| {
        ids.iter().position(|id| wanted(id)).map(|place| place as u16)
    };
    let owned = |id: &str| customer.owns(id);
    if let Some(place) = place_of(&relations.requires, &|id| !owned(id)) {
        return Err(ExclusionReason::Requires(place));
    }
    if !relations.follows.is_empty() && !relations.follows.iter().any(|id| was_taken(id, facts)) {
        return Err(ExclusionReason::Follows);
    }
    if let Some(place) = place_of(&relations.excludes, &owned) {
        return Err(ExclusionReason::Excluded(place));
    }
    if let Some(place) = place_of(&relations.components, &owned) {
        return Err(ExclusionReason::ComponentOwned(place));
    }
    match place_of(&relations.bundles, &owned) {
        Some(place) => Err(ExclusionReason::InOwnedBundle(place)),
        None => Ok(()),
    }
}

/// Owned, or accepted in a contact that is remembered. Without consent to profiling only what is owned counts.
fn was_taken(id: &str, facts: &DecisionInputs<'_>) -> bool {
    facts.customer.owns(id) || (facts.basis == Basis::Full && facts.customer.contacts.has_accepted(id))
}

/// The first of the listed offers that never stands in one list with this one. Offers are named by their places in the
/// playbook.
pub fn rival_among(offer: &Offer, listed: &[usize]) -> Option<usize> {
    let rivals = &offer.extras.as_ref()?.relations.rivals;
    listed.iter().copied().find(|other| rivals.binary_search(other).is_ok())
}
