//! The price plans that a customer is shown, and issues by accepting.

use crate::effects::decision::Decision;
use crate::state::Customer;
use crate::state::offers::plans::{Acceptance, LedgerEntry, OfferedPlan};
use crate::state::policy::contact_history::Contact;
use playbook::Playbook;
use playbook::base::decision_request::Direction;
use playbook::base::response::ResponseBy;
use playbook::base::timestamp::Timestamp;

impl Customer {
    /// Stores the plans that a decision presented, so that they can be accepted. Top recommendations and sent offers outlast
    /// lower-ranked ones.
    pub(crate) fn present_plans(&mut self, decision: &Decision) {
        if decision.items.iter().all(|item| item.plan.is_none()) {
            return;
        }
        // Insert in reverse, so that the lowest-ranked plan counts as the oldest.
        for item in decision.items.iter().rev() {
            if let Some(terms) = &item.plan {
                self.plans.mark_presented(terms, &decision.decision_id, &item.offer);
            }
        }
        let recommendations = &self.recommendations;
        let contacts = &self.contacts;
        let is_current = |offered: &OfferedPlan| {
            let presented = recommendations.presented(decision.at).map(|offer| &offer.original);
            let mut plans = recommendations
                .iter()
                .chain(presented)
                .filter_map(|recommendation| recommendation.plan.as_ref());
            plans.any(|plan| plan.instance == offered.terms.instance)
        };
        let was_sent = |offered: &OfferedPlan| {
            let presents_plan = |contact: &Contact| {
                contact.direction == Direction::Outbound
                    && offered.presentations().any(|(_, offer)| *contact.offer == *offer)
            };
            let mut sent =
                contacts.filter_by_subject(presents_plan).filter(|contact| contact.progress.holds_slot());
            sent.any(|contact| {
                offered.presentations().any(|(decision_id, _)| contact.has_decision_id(decision_id))
            })
        };
        self.plans.evict_surplus(|offered| is_current(offered) || was_sent(offered));
    }

    /// Applies an acceptance to the plan presented with the offer, if any.
    pub(crate) fn accept_plan(
        &mut self,
        decision_id: &str,
        offer: &str,
        (at, by): (Timestamp, ResponseBy),
        playbook: &Playbook,
    ) -> (Option<Acceptance>, Option<LedgerEntry>) {
        let has_price_plan = playbook.offer(offer).is_some_and(|offer| offer.price_plan().is_some());
        if !has_price_plan && self.plans.acceptance(decision_id, offer).is_none() {
            return (None, None);
        }
        let mut plans = (*self.plans).clone();
        let (accepted, entry) = plans.accept(decision_id, offer, &self.id, at, by);
        if entry.is_some() {
            if self.is_billing_behind(playbook) {
                let refused = Acceptance { issued: false, reason: Some("billing_behind"), ..accepted };
                return (Some(refused), None);
            }
            *self.plans = plans;
        }
        (Some(accepted), entry)
    }
}
