//! Selects the decisions that the incremental model learns from.
//!
//! A *trial* is a customer's first decision in a period that was randomised between one offer and no offer. Using only the first gives
//! treated customers, whom caps and refusals later exclude, the same weight as controls. A control group supplies trials only if no other
//! marketing is withheld from it. For the randomisation, see [`super::incremental`].

use crate::decision::context::DecisionContext;
use crate::decision::objectives::incremental::{choose_and_steer, is_marketing};
use crate::decision::ranking::arbitration::ScoredOffer;
use crate::decision::ranking::kernel::Kernel;
use crate::decision::reasons::reason::ExclusionReason;
use crate::decision::{DecisionEffects, DecisionEnv, LeadingOffer, Ranker, recommendation_key};
use crate::effects::Trial;
use crate::policy::holdout::{MarketingAction, withholding_run};
use crate::state::Customer;
use playbook::arms::BUCKETS;
use playbook::base::decision_request::{DecisionRequest, Delivery, OfferFilter};
use playbook::lawful::is_service;
use playbook::offer::Offer;
use playbook::{Name, Playbook, Timestamp, arms};

impl Trial {
    pub(crate) fn new(offer: &Offer, scored: &ScoredOffer, probability: f64, is_treated: bool) -> Trial {
        Trial {
            offer: Name::clone(&offer.id),
            expected: scored.propensity * scored.value,
            probability,
            is_treated,
        }
    }

    /// Returns `None` if the decision is not a trial. `customer` is the state before the decision.
    pub(crate) fn from_decision(
        customer: &Customer,
        playbook: &Playbook,
        request: &DecisionRequest,
        env: &DecisionEnv,
        effects: &DecisionEffects,
    ) -> Option<Trial> {
        let window_ms = playbook.objective.window_ms().filter(|_| request.delivery != Delivery::Prefetch)?;
        let is_sole_marketing_offer = markets_one_offer(playbook, env.now)
            && playbook.journeys.iter().all(|journey| journey.is_archived || is_service(&journey.purpose));
        let requests_single_offer =
            matches!(&request.offer_filter, Some(OfferFilter::Offers(ids)) if ids.len() == 1);
        // The rounds of a run share their control group, and may send different offers.
        let run = request
            .run
            .as_ref()
            .filter(|run| !run.is_recurring || requests_single_offer || is_sole_marketing_offer);
        let control_trial = || {
            let is_held_out = effects
                .decision
                .withheld
                .iter()
                .any(|withheld| *withheld.code == *ExclusionReason::Holdout.code().1);
            let supplies_trials =
                is_sole_marketing_offer || run.is_some() && withholding_run(request, customer.id()).is_some();
            let cx = (is_held_out && supplies_trials)
                .then(|| DecisionContext::new(customer, playbook, request, env).without_assignments())?;
            let mut ranker = Kernel::for_current_thread();
            let leading = LeadingOffer::new(&cx, &recommendation_key(&cx), &mut ranker);
            let mut selection = ranker.rank(&cx, leading.lead);
            let trial = choose_and_steer(&cx, &leading, &mut selection, env, &mut ranker).trial?;
            Some(Trial { is_treated: false, ..trial })
        };
        let mut trial = effects.trial.clone().or_else(control_trial)?;
        let marketing = MarketingAction::from_offer(playbook.offer(&trial.offer)?, playbook, env.now);
        if is_sole_marketing_offer {
            trial.probability *= marketing.treated_share();
        } else if marketing.applicable_holdout(customer.id()).is_some() {
            return None;
        }
        trial.probability *= run.map_or(1.0, |run| 1.0 - f64::from(run.control_buckets) / BUCKETS as f64);
        let period = |at| arms::period(customer.id(), window_ms, at);
        let last_at = customer.experiments.results.open_trials.last_at(&trial.offer);
        let is_first = last_at.is_none_or(|at| period(at) < period(env.now));
        (is_first && trial.probability > 0.0 && trial.probability < 1.0).then_some(trial)
    }
}

fn markets_one_offer(playbook: &Playbook, now: Timestamp) -> bool {
    let is_marketed = |offer: &&Offer| is_marketing(offer) && offer.valid.to().is_none_or(|to| now < to);
    playbook.offers.iter().filter(is_marketed).nth(1).is_none()
}
