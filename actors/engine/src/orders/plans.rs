//! Issues, cancels and lists a customer's price plans.

use crate::inputs::Turn;
use crate::inputs::event::check_timestamp;
use crate::state::Customer;
use crate::state::offers::plans::{CancelledPlan, IssuedPlans};
use crate::turn::Reply;
use crate::turn::outcome::Outcome;
use playbook::base::response::ResponseBy;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;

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
}
