//! The impact of a playbook change: customers who gain or lose eligibility for an offer, or are at or before a changed journey step.

use crate::decision::ranking::arbitration::value_from_inputs;
use crate::effects::Basis;
use crate::forecast::preflight::passes_offer_rules;
use crate::profile::context::DecisionInputs;
use crate::state::Customer;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::journeys::JourneyStep;
use playbook::offer::Offer;
use playbook::{Formula, Name, Playbook, Rule, Timestamp};
use std::sync::Arc;

/// Counts the customers affected by a change.
pub struct Impact {
    before: Arc<Playbook>,
    after: Arc<Playbook>,
    request: DecisionRequest,
    /// The number of customers evaluated.
    pub customers: u64,
    /// The impact on each changed offer.
    pub offers: Vec<OfferImpact>,
    /// The impact on each changed journey step.
    pub steps: Vec<StepImpact>,
}

/// An offer whose audience may have changed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OfferImpact {
    pub offer: Name,
    /// The number of customers who become eligible.
    pub gains: u64,
    /// The number of customers who stop being eligible.
    pub losses: u64,
}

/// A journey step that was changed or removed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StepImpact {
    pub journey: Name,
    pub step: Name,
    /// The number of customers currently at the step.
    pub customers: u64,
    /// The number of other customers in the journey who can still get to the step.
    pub approaching: u64,
    /// The steps from which no path leads to it.
    later_steps: Vec<Name>,
}

impl StepImpact {
    fn new(journey: Name, step: Name, playbook: &Playbook) -> StepImpact {
        let mut later_steps = Vec::new();
        if let Some(definition) = playbook.journeys.get(&journey) {
            for (ix, other) in definition.steps.iter().enumerate() {
                let reachable = definition.reachable_from(ix, JourneyStep::transitions);
                if reachable.into_iter().all(|ix| definition.steps[ix].id != step) {
                    later_steps.push(other.id.clone());
                }
            }
        }

        StepImpact { journey, step, customers: 0, approaching: 0, later_steps }
    }
}

impl Impact {
    pub fn new(playbooks: [Arc<Playbook>; 2], offers: Vec<Name>, steps: Vec<(Name, Name)>) -> Self {
        let [before, after] = playbooks;
        let steps =
            steps.into_iter().map(|(journey, step)| StepImpact::new(journey, step, &before)).collect();
        Impact {
            before,
            after,
            request: DecisionRequest::new("", Direction::Outbound),
            customers: 0,
            offers: offers.into_iter().map(|offer| OfferImpact { offer, ..OfferImpact::default() }).collect(),
            steps,
        }
    }

    /// Counts a customer, who must be refreshed to `now`.
    pub fn count(&mut self, customer: &Customer, now: Timestamp) {
        self.customers += 1;
        let is_eligible = |playbook: &Playbook, id: &Name| {
            let request = &self.request;
            let inputs = DecisionInputs::new(customer, playbook, request, Basis::Full, now);
            let offer = playbook.offer(id).filter(|offer| offer.valid.to().is_none_or(|end| now < end));
            offer.is_some_and(|offer| qualifies(offer, &inputs))
        };
        for impact in &mut self.offers {
            let eligible_before = is_eligible(&self.before, &impact.offer);
            let eligible_after = is_eligible(&self.after, &impact.offer);
            impact.gains += u64::from(eligible_after && !eligible_before);
            impact.losses += u64::from(eligible_before && !eligible_after);
        }
        for impact in &mut self.steps {
            let instances =
                || customer.journeys.running().filter(|instance| instance.journey == impact.journey);
            if instances().any(|instance| instance.step == impact.step) {
                impact.customers += 1;
            } else if instances().any(|instance| !impact.later_steps.contains(&instance.step)) {
                impact.approaching += 1;
            }
        }
    }
}

/// Whether the customer passes the offer's rules, and it adds value to what they own. Consent and contact limits do not count.
pub(super) fn qualifies(offer: &Offer, inputs: &DecisionInputs<'_>) -> bool {
    let inputs = inputs.with_offer(offer);
    passes_offer_rules(offer, &inputs) && value_from_inputs(&inputs, offer).is_ok_and(|value| value > 0.0)
}

/// Whether two versions of an offer have the same rules, and the same reasons to be worthless to a customer.
pub fn has_same_targeting(before: &Offer, after: &Offer) -> bool {
    let replaced = |offer: &Offer| offer.replaces_family().then(|| (offer.family.clone(), offer.price));
    let varying_value = |offer: &Offer| {
        offer.value.as_ref().filter(|value| value.constant().is_none()).map(Formula::text).map(str::to_owned)
    };
    before.rules().map(Rule::text).eq(after.rules().map(Rule::text))
        && before.is_worthless() == after.is_worthless()
        && varying_value(before) == varying_value(after)
        && replaced(before) == replaced(after)
}
