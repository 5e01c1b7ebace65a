//! The offer that a decision would present without the influence of any treatment. Reports use it to determine exposure, in treated and
//! control groups alike.
//!
//! The actual decision would be biased: treated customers reject offers, fill caps, buy and opt out, and a control group never does.

use crate::decision::DecisionEnv;
use crate::decision::context::DecisionContext;
use crate::decision::ranking::kernel::Kernel;
use crate::state::Customer;
use playbook::Playbook;
use playbook::base::consent::ConsentState;
use playbook::base::decision_request::{DecisionRequest, OfferFilter};
use playbook::index::bits::OfferSet;
use playbook::offer::{Offer, OfferKind};

/// The part of the customer's history to use.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum History {
    /// The entire history, which is unbiased until the first treatment.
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
    env: &DecisionEnv,
) -> Option<&'p Offer> {
    let best = |cx: DecisionContext<'_>| {
        Kernel::for_current_thread().best(&cx.without_assignments().without_deferral()).map(|best| best.ix)
    };
    let ix = match history {
        History::Whole => best(DecisionContext::new(customer, playbook, request, env)),
        History::Untreated => {
            let mut untreated = Customer::new(customer.customer_id());
            untreated.tags = customer.tags.clone();
            untreated.derivations = customer.derivations.clone();
            untreated.consents = customer.consents.clone();
            untreated.products.extend(customer.experiments.results.baseline_products().iter().cloned());
            let mut cx = DecisionContext::new(&untreated, playbook, request, env);
            cx.refused_purchases.clear();
            best(cx.with_consent_to(withdrawn_purposes(customer)))
        }
    };
    ix.map(|ix| &playbook.offers[ix])
}

/// The priority of the best offer, the same in treated and control groups; 0 for a harmful one.
pub(crate) fn best_priority(
    customer: &Customer,
    playbook: &Playbook,
    request: &DecisionRequest,
    env: &DecisionEnv,
) -> Option<f64> {
    let cx = DecisionContext::new(customer, playbook, request, env).without_assignments();
    Kernel::for_current_thread().best(&cx).map(|best| best.priority.max(0.0))
}

/// The requested offers for which the customer is eligible by criteria that no treatment changes: the channel, the rollout, the `eligible`
/// rule unless it reads products or responses, and consent, even if since withdrawn. Of offers that holdouts treat alike, it may return only one.
pub(crate) fn eligible_offers<'p>(
    customer: &Customer,
    playbook: &'p Playbook,
    request: &DecisionRequest,
    env: &DecisionEnv,
) -> Vec<&'p Offer> {
    let cx =
        DecisionContext::new(customer, playbook, request, env).with_consent_to(withdrawn_purposes(customer));
    let is_eligible = |ix: &usize| {
        let offer = &playbook.offers[*ix];
        let rule = offer.eligible.as_ref().filter(|rule| !rule.reads_history());
        offer.kind != OfferKind::Nothing
            && cx.passes_request_filter(offer).is_ok()
            && cx.passes_request_and_dates(offer).is_ok()
            && offer.is_rolled_out_to(customer.id())
            && cx.policy.has_consent(&cx.candidate(offer))
            && rule.is_none_or(|rule| rule.holds(&cx.inputs.with_offer(offer)) == Some(true))
    };

    if let Some(OfferFilter::Offers(ids)) = &request.offer_filter {
        let requested = ids.iter().filter_map(|id| playbook.offer_ix(id));
        return requested.filter(is_eligible).map(|ix| &playbook.offers[ix]).collect();
    }

    let index = &playbook.index;
    let mut valid = index.rules.unindexed.clone();
    for class in index.validity_classes.iter() {
        if cx.passes_request_and_dates(&playbook.offers[class.representative as usize]).is_ok() {
            class.members.add_to(&mut valid, index.offer_count);
        }
    }
    let first_eligible = |members: &OfferSet| members.find_in(&valid, |ix| is_eligible(&(*ix as usize)));
    let eligible = index.contact_classes.iter().filter_map(|class| first_eligible(&class.members));
    eligible.map(|ix| &playbook.offers[ix as usize]).collect()
}

/// Purposes whose consent was withdrawn, perhaps because of a message.
fn withdrawn_purposes(customer: &Customer) -> impl Iterator<Item = &str> {
    let withdrawn =
        customer.consents.history().iter().filter(|record| record.state == ConsentState::Withdrawn);
    withdrawn.map(|record| &*record.purpose)
}
