//! Refuses a waiting message or an acceptance whose offer is no longer [sellable].

use crate::decision::reasons::reason::ExclusionReason;
use crate::decision::stages::sellable;
use crate::inputs::Turn;
use crate::offers::acceptance::refusal_detail;
use crate::policy::clearance::Objection;
use crate::state::policy::contact_history::{EXTERNAL, MESSAGE};
use crate::state::{Contact, Customer};
use playbook::base::decision_request::DecisionRequest;
use playbook::base::version::ClusterVersion;
use playbook::base::word::InternedStr;
use playbook::offer::Offer;
use playbook::{Name, Timestamp};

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
        if offer.extras.is_none()
            || (offer.lasts_ms() > 0 && self.owns(&offer.id, &turn.active.playbook, turn.now))
        {
            return None;
        }

        let others = self.offers_with_orders().into_iter().filter(|id| **id != offer.id);
        let ordered =
            others.filter(|id| self.has_ordered(id, presented_at) || self.has_unreported_plan(id, turn));
        let ordered = Vec::from_iter(ordered.filter_map(|id| turn.active.playbook.offer_ix(id)));
        let inputs = self.decision_rule_inputs(request, turn).with_offer(offer);
        let reason = sellable::check(offer, &ordered, &inputs).err()?;

        // Nodes of an earlier version can't read the other codes in a reply.
        let is_known = turn.version >= ClusterVersion::V7 || matches!(reason, ExclusionReason::Excluded(_));
        is_known.then(|| reason.code().1)
    }

    /// Keeps a waiting message from offering what its acceptance would refuse.
    pub(crate) fn sale_objection(&self, contact: &Contact, turn: Turn<'_>) -> Option<Objection> {
        let is_offer = ![MESSAGE, EXTERNAL].contains(&&*contact.kind);
        let offer = turn.active.playbook.offer(&contact.offer).filter(|_| is_offer)?;
        let request = DecisionRequest::new(Name::clone(&contact.channel), contact.direction);
        let code = self.find_conflict(offer, contact.reserved_at, &request, turn).or_else(|| {
            // Spares most messages the search for the order path.
            let has_order = self.offers_with_orders().contains(&offer.id);
            let path = has_order
                .then(|| self.find_order_path(&offer.id, contact.reserved_at, false, turn))
                .flatten();
            self.find_second_sale(&offer.id, path.as_ref(), turn)
        })?;
        Some(Objection { code, detail: refusal_detail(code)?.to_owned(), until: None, on_hit: None })
    }
}
