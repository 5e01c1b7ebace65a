//! The price plans that a customer is shown, and issues by accepting.

use crate::effects::{Decision, Effects};
use crate::inputs::Turn;
use crate::inputs::event::check_timestamp;
use crate::offers::OffersMut;
use crate::state::offers::plans::{Acceptance, CancelledPlan, IssuedPlans, OfferedPlan};
use crate::state::{Contact, Customer, LedgerEntry, Sale};
use playbook::base::command_error::CommandError;
use playbook::base::decision_request::Direction;
use playbook::base::response::ResponseBy;
use playbook::{Name, Playbook, Timestamp};

impl OffersMut<'_> {
    /// Stores the plans that a decision presented, so that they can be accepted. Top recommendations and sent offers outlast
    /// lower-ranked ones.
    pub(crate) fn present_plans(&mut self, decision: &Decision) {
        if decision.items.iter().all(|item| item.plan.is_none()) {
            return;
        }
        let mut plans = std::mem::take(&mut **self.plans_mut());

        // Insert in reverse, so that the lowest-ranked plan counts as the oldest.
        for item in decision.items.iter().rev() {
            if let Some(terms) = &item.plan {
                plans.mark_presented(terms, &decision.decision_id, &item.offer);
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
        plans.evict_surplus(|offered| is_current(offered) || was_sent(offered));
        **self.plans_mut() = plans;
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
            **self.plans_mut() = plans;
        }
        (Some(accepted), entry)
    }

    /// Returns false if it was cancelled before.
    pub(crate) fn on_plan_cancelled(
        &mut self,
        cancel: &PlanCancel,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Result<bool, CommandError> {
        let at = cancel.at.unwrap_or(turn.now);
        check_timestamp("at", at, turn.now)?;
        let issued = self.plans.issued().iter().find(|plan| plan.terms.instance == cancel.instance);
        if !issued.is_some_and(|plan| self.owns_id(&plan.holder)) {
            let detail = format!("no plan {} was issued to this customer", cancel.instance);
            return Err(CommandError::new("unknown_plan", detail));
        }
        let instance = Name::clone(&cancel.instance);
        let reason = cancel.reason.clone();
        let mut plans = (*self.plans).clone();
        let Some(entry) = plans.cancel(CancelledPlan { instance, at, reason, by: cancel.by }) else {
            return Ok(false);
        };
        if self.is_billing_behind(&turn.active.playbook) {
            let detail =
                "too many plan instructions for this customer are queued for billing; try again later";
            return Err(CommandError::new("billing_behind", detail));
        }
        **self.plans_mut() = plans;
        effects.changed = true;
        effects.plans.push(entry);
        Ok(true)
    }

    /// Cancels the plan from its start. A plan that was cancelled for another reason is forgotten, so that it is never reissued.
    pub(crate) fn cancel_sold_plan(&mut self, sale: &mut Sale) -> Option<LedgerEntry> {
        let instance = sale.issued_plan.take()?;
        let entry = self.plans_mut().cancel(CancelledPlan {
            instance: Name::clone(&instance),
            at: sale.accepted_at,
            reason: Some(PLAN_CANCELLATION_REASON.into()),
            by: sale.by,
        })?;
        sale.issued_plan = Some(instance);
        Some(entry)
    }

    pub(crate) fn reissue_sold_plan(&mut self, sale: &mut Sale) -> Option<LedgerEntry> {
        let cancelled = sale.issued_plan.take()?;
        let instance = Name::from(format!("p-{:032x}", xxhash_rust::xxh3::xxh3_128(cancelled.as_bytes())));
        sale.issued_plan = Some(Name::clone(&instance));
        self.plans_mut().reissue(&cancelled, instance)
    }
}

impl Customer {
    pub(crate) fn issued_plans(&self) -> IssuedPlans {
        let own_plans = self.plans.issued().iter().filter(|plan| self.owns_id(&plan.holder));
        IssuedPlans {
            issued: own_plans.cloned().collect(),
            complete_since: self.plans.complete_since(),
            billing: self.billing.state(),
        }
    }
}

/// A plan to be cancelled.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct PlanCancel {
    /// The instance id from the plan's terms.
    pub instance: Name,
    /// The effective time. Defaults to the time of arrival.
    pub at: Option<Timestamp>,
    /// A code or free text.
    pub reason: Option<Name>,
    pub by: ResponseBy,
}

pub(crate) const PLAN_CANCELLATION_REASON: &str = "order_failed";
