//! Issues, cancels and lists a customer's price plans.

use crate::decision::Decision;
use crate::profile::tags::check_timestamp;
use crate::state::Customer;
use crate::state::offers::plans::{Acceptance, CancelledPlan, IssuedPlans, LedgerEntry, OfferedPlan};
use crate::state::policy::contact_history::Contact;
use crate::state::snapshot::Snapshot;
use crate::turn::Reply;
use crate::turn::entry::StoredEntry;
use crate::turn::outcome::{Outcome, Turn};
use playbook::Playbook;
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::Direction;
use playbook::base::response::ResponseBy;
use playbook::base::timestamp::Timestamp;
use playbook::base::unreadable::Unreadable;
use playbook::base::value::Name;
use std::sync::Arc;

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

impl Customer {
    pub(crate) fn on_plans(&self) -> Outcome {
        let own_plans = self.plans.issued().iter().filter(|plan| self.owns_id(&plan.holder));
        let view = IssuedPlans {
            issued: own_plans.cloned().collect(),
            complete_since: self.plans.complete_since(),
            billing: self.billing.state(),
        };
        Outcome::unchanged(Reply::Plans(Box::new(view)))
    }

    pub(crate) fn on_plan_cancelled(&mut self, cancel: &PlanCancel, turn: Turn<'_>) -> Outcome {
        let at = cancel.at.unwrap_or(turn.now);
        if let Err(refusal) = check_timestamp("at", at, turn.now) {
            return Outcome::unchanged(Reply::Refused(refusal));
        }
        let issued = self.plans.issued().iter().find(|plan| plan.terms.instance == cancel.instance);
        if !issued.is_some_and(|plan| self.owns_id(&plan.holder)) {
            let detail = format!("no plan {} was issued to this customer", cancel.instance);
            return Outcome::refused("unknown_plan", detail);
        }
        let instance = Name::clone(&cancel.instance);
        let reason = cancel.reason.clone();
        let mut plans = (*self.plans).clone();
        let Some(entry) = plans.cancel(CancelledPlan { instance, at, reason, by: cancel.by }) else {
            return Outcome::unchanged(Reply::PlanCancelled { applied: false });
        };
        if self.is_billing_behind(&turn.active.playbook) {
            let detail =
                "too many plan instructions for this customer are queued for billing; try again later";
            return Outcome::refused("billing_behind", detail);
        }
        *self.plans = plans;
        let mut outcome =
            Outcome { plans: vec![entry], ..Outcome::changed(Reply::PlanCancelled { applied: true }) };
        self.enqueue_billing(turn, &mut outcome);
        outcome
    }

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

/// The number of ledger entries expected under an id, according to the live or merged customer stored there.
///
/// # Errors
/// [`Unreadable`] if the entry is corrupt or from a newer version.
pub fn expected_ledger_entries(id: &CustomerId, stored: &Arc<[u8]>) -> Result<u64, Unreadable> {
    let snapshot = Snapshot::check_entry(Arc::clone(stored))?;
    match StoredEntry::open(id, &snapshot) {
        StoredEntry::Customer(customer) => Ok(customer.plans.ledger_entry_count()),
        StoredEntry::Alias(alias) => match alias.pre_merge_state() {
            Some(bytes) => Ok(Customer::decode(id, bytes)?.plans.ledger_entry_count()),
            None => Ok(0),
        },
    }
}
