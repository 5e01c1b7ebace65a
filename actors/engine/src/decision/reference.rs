//! What a decision would present if no treatment had a say in it. Reports expose customers by this, in treated and control groups alike.
//!
//! The decision itself can't serve: treated customers reject offers, fill caps, buy and opt out, and a control group never does.

use crate::customer::Customer;
use crate::decision::kernel::Kernel;
use crate::decision::offer_checks::Case;
use crate::decision::{DecisionEnv, Ranker};
use playbook::Playbook;
use playbook::base::consent::ConsentState;
use playbook::base::decision_request::DecisionRequest;
use playbook::offer::{Offer, OfferKind};

/// Which of the customer's history counts.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum History {
    /// All of it. Right until the first treatment.
    Whole,
    /// Without contacts, responses, journeys, opt-outs, and changes of products since the first treatment.
    Untreated,
}

/// The best offer, without holdouts, arms, exploration, pins, deferral and what was presented before.
pub(crate) fn best_offer<'p>(
    customer: &Customer,
    history: History,
    playbook: &'p Playbook,
    request: &DecisionRequest,
    moment: &DecisionEnv,
) -> Option<&'p Offer> {
    let best = |case: Case<'_>| {
        Kernel::for_current_thread()
            .select(&case.unassigned().undeferred(), None)
            .list
            .first()
            .map(|best| best.ix)
    };
    let ix = match history {
        History::Whole => best(Case::new(customer, playbook, request, moment)),
        History::Untreated => {
            let mut untreated = Customer::new(customer.customer_id());
            untreated.tags = customer.tags.clone();
            untreated.derivations = customer.derivations.clone();
            untreated.consents = customer.consents.clone();
            untreated.products.extend(customer.experiments.results.baseline_products().iter().cloned());
            best(Case::new(&untreated, playbook, request, moment).consenting_to(opted_out_of(customer)))
        }
    };
    ix.map(|ix| &playbook.offers[ix])
}

/// The priority of the best offer, the same in treated and control groups; 0 for a harmful one.
pub(crate) fn best_priority(
    customer: &Customer,
    playbook: &Playbook,
    request: &DecisionRequest,
    moment: &DecisionEnv,
) -> Option<f64> {
    let case = Case::new(customer, playbook, request, moment).unassigned();
    Kernel::for_current_thread().select(&case, None).list.first().map(|best| best.priority.max(0.0))
}

/// The offers of a request that the customer is eligible for by what no treatment changes: the channel, the rollout, the rule
/// `eligible` unless it reads products or responses, and a consent, though it was withdrawn.
pub(crate) fn eligible_offers<'p>(
    customer: &Customer,
    playbook: &'p Playbook,
    request: &DecisionRequest,
    moment: &DecisionEnv,
) -> Vec<&'p Offer> {
    let case = Case::new(customer, playbook, request, moment).consenting_to(opted_out_of(customer));
    let is_eligible = |ix: &usize| {
        let offer = &playbook.offers[*ix];
        let rule = offer.eligible.as_ref().filter(|rule| !rule.reads_history());
        offer.kind != OfferKind::Nothing
            && case.passes_choice(offer).is_ok()
            && case.is_meant(offer).is_ok()
            && offer.use_case().is_none_or(|use_case| use_case.lets_in(customer.id()))
            && case.consented(offer)
            && rule.is_none_or(|rule| rule.holds(&case.facts.with_offer(offer)) == Some(true))
    };
    (0..playbook.offers.len()).filter(is_eligible).map(|ix| &playbook.offers[ix]).collect()
}

/// Purposes whose consent was withdrawn, perhaps because of a message.
fn opted_out_of(customer: &Customer) -> impl Iterator<Item = &str> {
    let withdrawn =
        customer.consents.history().iter().filter(|record| record.state == ConsentState::Withdrawn);
    withdrawn.map(|record| &*record.purpose)
}
