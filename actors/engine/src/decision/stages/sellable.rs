//! Whether what a customer owns and has ordered still allows an offer. Ranking, sending and acceptance all ask here.
//!
//! Days may pass between the three. Without the later checks, a reply to an old text would order a plan that has become a downgrade.

use crate::decision::ranking::arbitration::own_value;
use crate::decision::reasons::reason::ExclusionReason;
use crate::decision::stages::relations;
use crate::decision::stages::replacement::{OwnedPlans, owned_offers};
use crate::profile::context::DecisionInputs;
use playbook::Name;
use playbook::offer::Offer;

/// Checks the offer's relations and `replaces`. `ordered` has the indices of other offers whose orders are under way. A decision passes
/// none, because its inputs have the result for them.
///
/// # Errors
/// The first conflict. A value that can't be computed is none.
pub(crate) fn check(
    offer: &Offer,
    ordered: &[usize],
    inputs: &DecisionInputs<'_>,
) -> Result<(), ExclusionReason> {
    let Some(extras) = &offer.extras else { return Ok(()) };
    relations::check(&extras.relations, inputs)?;

    let offers = &inputs.playbook.offers;
    let is_ordered = |id: &Name| ordered.iter().any(|ix| offers[*ix].id == *id);
    if let Some(ix) = extras.relations.excludes.iter().position(is_ordered) {
        return Err(ExclusionReason::Excluded(ix as u16));
    }

    let value = offer.replaces_family().then(|| own_value(inputs, offer).ok()).flatten();
    let Some(value) = value.filter(|value| *value > 0.0) else { return Ok(()) };
    let plans =
        owned_offers(inputs).chain(ordered.iter().copied()).filter(|ix| offers[*ix].family == offer.family);
    match OwnedPlans::from_offers(plans, inputs).added_value(offer, value) {
        Ok(_) | Err(ExclusionReason::ReplacedValueUnknown(_)) => Ok(()),
        Err(reason) => Err(reason),
    }
}
