//! Whether what a customer owns and has ordered still allows an offer. Ranking, sending and acceptance all ask here.
//!
//! Days may pass between the three. Without the later checks, a reply to an old text would order a plan that has become a downgrade.

use crate::decision::ranking::arbitration::own_value;
use crate::decision::reasons::reason::ExclusionReason;
use crate::decision::stages::relations;
use crate::decision::stages::replacement::{OwnedPlans, owned_offers};
use crate::inputs::Turn;
use crate::offers::acceptance::refusal_detail;
use crate::policy::clearance::Objection;
use crate::profile::context::DecisionInputs;
use crate::state::policy::contact_history::{EXTERNAL, MESSAGE};
use crate::state::{Contact, Customer};
use playbook::base::decision_request::DecisionRequest;
use playbook::base::version::ClusterVersion;
use playbook::base::word::InternedStr;
use playbook::offer::Offer;
use playbook::{Name, Timestamp};

/// Checks the offer's relations and `replaces`. `ordered` has the indices of other offers whose orders are under way. A decision passes
/// none, because [its inputs](super::refused_purchases) have the result for them.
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

impl Customer {
    /// The code of a conflict that has arisen for an offer that was presented at this time.
    pub(crate) fn find_conflict(
        &self,
        offer: &Offer,
        presented_at: Timestamp,
        request: &DecisionRequest,
        turn: Turn<'_>,
    ) -> Option<InternedStr> {
        // A second sale has a code of its own.
        if offer.extras.is_none() || (offer.lasts_ms() > 0 && self.owns(&offer.id, turn.now)) {
            return None;
        }

        let others = self.offers_with_orders().into_iter().filter(|id| **id != offer.id);
        let ordered = others.filter(|id| self.has_ordered(id, presented_at));
        let ordered = Vec::from_iter(ordered.filter_map(|id| turn.active.playbook.offer_ix(id)));
        let inputs = self.decision_rule_inputs(request, turn).with_offer(offer);
        let reason = check(offer, &ordered, &inputs).err()?;

        // Nodes of an earlier version can't read the other codes in a reply.
        let is_known = turn.version >= ClusterVersion::V7 || matches!(reason, ExclusionReason::Excluded(_));
        is_known.then(|| reason.code().1)
    }

    /// Keeps a waiting message from offering what its acceptance would refuse.
    pub(crate) fn sale_objection(&self, contact: &Contact, turn: Turn<'_>) -> Option<Objection> {
        let is_offer = ![MESSAGE, EXTERNAL].contains(&&*contact.kind);
        let offer = turn.active.playbook.offer(&contact.offer).filter(|_| is_offer)?;
        let request = DecisionRequest::new(Name::clone(&contact.channel), contact.direction);
        let code = self
            .find_conflict(offer, contact.reserved_at, &request, turn)
            .or_else(|| self.find_second_sale(&offer.id, None, turn))?;
        Some(Objection { code, detail: refusal_detail(code)?.to_owned(), until: None, on_hit: None })
    }
}
