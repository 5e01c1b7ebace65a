//! Which decisions the incremental model learns from.
//!
//! A *trial* is a customer's first decision in a period that was randomised between one offer and its absence. So treated
//! customers, whom caps and refusals later exclude, count as often as controls. A control group supplies trials only if that
//! offer is all that it lacks. For the randomisation, see [`super::incremental`].

use crate::customer::Customer;
use crate::decision::arbitration::ScoredOffer;
use crate::decision::holdout::{MarketingAction, withholding_run};
use crate::decision::incremental::{choose_and_steer, is_marketing};
use crate::decision::kernel::Kernel;
use crate::decision::log::LoggedDecision;
use crate::decision::offer_checks::DecisionContext;
use crate::decision::protection::is_service;
use crate::decision::reason::ExclusionReason;
use crate::decision::{DecisionEffects, DecisionEnv, LeadingOffer, Ranker, recommendation_key};
use learning::uplift::TrialExample;
use playbook::arms::{self, BUCKETS};
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::{DecisionRequest, Delivery, OfferChoice};
use playbook::base::unreadable::Unreadable;
use playbook::base::value::Name;
use playbook::offer::Offer;
use playbook::{Playbook, Timestamp};
use serde::{Deserialize, Serialize};

/// A decision randomised between an offer and silence. Logged by position: add fields at the end.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Trial {
    /// What was presented, or would have been.
    pub offer: Name,
    /// Its propensity times its value.
    pub expected: f64,
    /// The probability of treatment, among the customers who supply such trials.
    pub probability: f64,
    /// Whether it was presented.
    pub is_treated: bool,
}

impl Trial {
    pub(super) fn new(offer: &Offer, scored: &ScoredOffer, probability: f64, is_treated: bool) -> Trial {
        Trial {
            offer: Name::clone(&offer.id),
            expected: scored.propensity * scored.value,
            probability,
            is_treated,
        }
    }

    /// The trial that a decision is. `customer` is as the decision found it.
    pub(crate) fn of(
        customer: &Customer,
        playbook: &Playbook,
        request: &DecisionRequest,
        moment: &DecisionEnv,
        decided: &DecisionEffects,
    ) -> Option<Trial> {
        let window_ms = playbook.objective.window_ms().filter(|_| request.delivery != Delivery::Later)?;
        let is_only_marketing = markets_one_offer(playbook, moment.now)
            && playbook.journeys.iter().all(|one| one.is_archived || is_service(&one.purpose));
        let names_one = matches!(&request.about, Some(OfferChoice::Offers(ids)) if ids.len() == 1);
        // The rounds of a run share their control group, and may send different offers.
        let run = request.run.as_ref().filter(|run| !run.is_recurring || names_one || is_only_marketing);
        let of_control = || {
            let is_held_out =
                decided.decision.withheld.iter().any(|one| *one.code == *ExclusionReason::Holdout.code().1);
            let supplies_trials =
                is_only_marketing || run.is_some() && withholding_run(request, customer.id()).is_some();
            let case = (is_held_out && supplies_trials)
                .then(|| DecisionContext::new(customer, playbook, request, moment).without_assignments())?;
            let (leading, mut way) =
                (LeadingOffer::new(&case, &recommendation_key(&case)), Kernel::for_current_thread());
            let mut selection = way.select(&case, leading.lead);
            let trial = choose_and_steer(&case, &leading, &mut selection, moment, &mut way).trial?;
            Some(Trial { is_treated: false, ..trial })
        };
        let mut trial = decided.trial.clone().or_else(of_control)?;
        let marketing = MarketingAction::from_offer(playbook.offer(&trial.offer)?, playbook, moment.now);
        if is_only_marketing {
            trial.probability *= marketing.treated_share();
        } else if marketing.holdout_of(customer.id()).is_some() {
            return None;
        }
        trial.probability *= run.map_or(1.0, |run| 1.0 - f64::from(run.control_buckets) / BUCKETS as f64);
        let period = |at| arms::period(customer.id(), window_ms, at);
        let last_at = customer.experiments.results.open_trials.last_at(&trial.offer);
        let is_first = last_at.is_none_or(|at| period(at) < period(moment.now));
        (is_first && trial.probability > 0.0 && trial.probability < 1.0).then_some(trial)
    }
}

impl LoggedDecision {
    /// Its trial as a training example, before anything is known of what followed; `None`: it was no trial.
    ///
    /// # Errors
    /// [`Unreadable`] when the remembered customer can't be read.
    pub fn trial_example(
        &self,
        id: &CustomerId,
        playbook: &Playbook,
    ) -> Result<Option<TrialExample>, Unreadable> {
        let Some(trial) = &self.trial else { return Ok(None) };
        // An offer that is gone still shows what contacts do.
        let [group, family] =
            playbook.offer(&trial.offer).map_or([&trial.offer; 2], |offer| [&offer.group, &offer.family]);
        Ok(Some(TrialExample {
            customer: CustomerId::hash_of(id.as_str()),
            at: self.decision.at,
            channel: Name::clone(&self.decision.channel),
            pools: [group, family, &trial.offer].map(Name::clone),
            tags: self.features(id, playbook)?,
            expected: trial.expected,
            probability: trial.probability,
            is_treated: trial.is_treated,
            cost: playbook.results.contact_cost(&self.decision.channel, self.decision.direction),
            worth: 0.0,
            has_outcome: false,
            weight: 1.0,
        }))
    }
}

fn markets_one_offer(playbook: &Playbook, now: Timestamp) -> bool {
    let is_marketed = |offer: &&Offer| is_marketing(offer) && offer.valid.to().is_none_or(|to| now < to);
    playbook.offers.iter().filter(is_marketed).nth(1).is_none()
}
