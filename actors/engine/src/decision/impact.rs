//! The impact of a playbook change: customers who gain or lose eligibility for an offer, or are at a changed journey step.

use crate::customer::Customer;
use crate::decision::Basis;
use crate::decision::context::CaseFacts;
use crate::decision::preflight::rules_let_through;
use playbook::Playbook;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use std::sync::Arc;

/// Counts the customers whom a change touches.
pub struct Impact {
    before: Arc<Playbook>,
    after: Arc<Playbook>,
    request: DecisionRequest,
    /// Customers looked at.
    pub customers: u64,
    /// What becomes of each changed offer.
    pub offers: Vec<OfferImpact>,
    /// Who stands at each changed step.
    pub steps: Vec<StepImpact>,
}

/// An offer whose rules may let in others than before.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OfferImpact {
    pub offer: Name,
    /// Customers who may have it from then on, and may not now.
    pub gains: u64,
    /// Customers who may have it now, and no longer from then on.
    pub loses: u64,
}

/// A step of a journey that is changed or gone.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StepImpact {
    pub journey: Name,
    pub step: Name,
    /// Customers who stand there now.
    pub people: u64,
}

impl Impact {
    pub fn new(playbooks: [Arc<Playbook>; 2], offers: Vec<Name>, steps: Vec<(Name, Name)>) -> Self {
        let [before, after] = playbooks;
        Impact {
            before,
            after,
            request: DecisionRequest::plain("", Direction::Outbound),
            customers: 0,
            offers: offers.into_iter().map(|offer| OfferImpact { offer, ..OfferImpact::default() }).collect(),
            steps: steps.into_iter().map(|(journey, step)| StepImpact { journey, step, people: 0 }).collect(),
        }
    }

    /// Counts a customer, brought up to `now`.
    pub fn count(&mut self, customer: &Customer, now: Timestamp) {
        self.customers += 1;
        let may_have = |playbook: &Playbook, id: &Name| {
            let request = &self.request;
            let facts = CaseFacts { customer, playbook, request, basis: Basis::Full, now, offer: None };
            let offer = playbook.offer(id).filter(|offer| offer.valid.to().is_none_or(|end| now < end));
            offer.is_some_and(|offer| rules_let_through(offer, &facts.with(offer)))
        };
        for one in &mut self.offers {
            let (now_too, from_then_on) =
                (may_have(&self.before, &one.offer), may_have(&self.after, &one.offer));
            one.gains += u64::from(from_then_on && !now_too);
            one.loses += u64::from(now_too && !from_then_on);
        }
        for one in &mut self.steps {
            let mut under_way = customer.journeys.running();
            one.people += u64::from(under_way.any(|it| it.journey == one.journey && it.step == one.step));
        }
    }
}
