//! `objective: incremental`: marketing is ranked by its effect, and withheld unless that is positive.
//!
//! Service, journeys, pins and an arm's own list are exempt. Time is divided into periods of one outcome window, staggered by
//! customer. For a whole period a few customers get the opposite of the model's choice, and a customer's first choice between
//! contact and silence in a period is a *trial*. So treated customers, whom caps and refusals later exclude, count as often as
//! controls. For training, see [`learning::uplift`].

use crate::customer::Customer;
use crate::decision::arbitration::ScoredOffer;
use crate::decision::central::{Steering, silence_of};
use crate::decision::holdout::{Marketing, withholding_run};
use crate::decision::kernel::Kernel;
use crate::decision::log::LoggedDecision;
use crate::decision::offer_checks::Case;
use crate::decision::protection::is_service;
use crate::decision::reason::ExclusionReason;
use crate::decision::{Choice, Decision, LeadingOffer, Moment, Ranker, Selection};
use crate::decision::{choose, question, steer, try_any};
use learning::uplift::TrialExample;
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::{DecisionRequest, Delivery, Direction};
use playbook::base::unreadable::Unreadable;
use playbook::base::value::Name;
use playbook::offer::{Offer, OfferKind};
use playbook::{Playbook, arms};
use serde::{Deserialize, Serialize};

/// A decision randomised between an offer and silence. Logged by position: add fields at the end.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Trial {
    /// What was presented, or would have been.
    pub offer: Name,
    /// Its propensity times its value.
    pub expected: f64,
    /// The probability of being outside the offer's control groups and not met with silence.
    pub probability: f64,
    /// Whether it was presented.
    pub is_treated: bool,
}

/// The expected incremental value of an offer less the cost of the contact; `None`: it is ranked by propensity and value.
pub(crate) fn effect(case: &Case<'_>, one: &ScoredOffer) -> Option<f64> {
    let (rules, matching) = case.effect_rules()?;
    let (playbook, request) = (case.facts.playbook, case.facts.request);
    let offer = Some(&playbook.offers[one.ix]).filter(|offer| is_governed(case.facts.customer, offer))?;
    let gross = rules.effect(matching, [&offer.group, &offer.family, &offer.id], one.propensity * one.value);
    Some(gross - playbook.results.contact_cost(&request.channel, request.direction))
}

/// The score with the effect, where there is one, in the place of propensity times value.
#[inline]
pub(crate) fn rescored(case: &Case<'_>, one: ScoredOffer) -> ScoredOffer {
    match effect(case, &one) {
        Some(effect) => ScoredOffer { priority: effect * one.context_weight * one.lever, ..one },
        None => one,
    }
}

/// Whether the model expects nothing good of an offer.
pub(crate) fn is_harmful(case: &Case<'_>, one: &ScoredOffer) -> bool {
    effect(case, one).is_some_and(|effect| effect <= 0.0)
}

/// Whether the best offer is presented; `None`: that is not this objective's to say.
pub(super) fn steering(
    case: &Case<'_>,
    leading: &LeadingOffer<'_>,
    selection: &Selection,
) -> Option<Steering> {
    let (playbook, customer) = (case.facts.playbook, case.facts.customer.id());
    let window_ms = playbook.objective.window_ms()?;
    // What stands is shown again, but sending it again is another contact.
    let is_resent = case.facts.request.direction == Direction::Outbound
        && leading.repeated.is_some()
        && leading.pinned.is_none();
    let best = match &selection.lead {
        Some(lead) => Some(lead).filter(|_| is_resent)?,
        None => selection.list.first()?,
    };
    let offer = Some(&playbook.offers[best.ix]).filter(|offer| is_governed(case.facts.customer, offer))?;
    let share = playbook.explore.steady / 2.0;
    let is_drawn = |share| {
        arms::is_contrary(&format!("{customer}/{}", arms::period(customer, window_ms, case.facts.now)), share)
    };
    if is_harmful(case, best) {
        return Some(match is_drawn(share) {
            true => Steering::Speaks(share),
            false => Steering::Silent(ExclusionReason::NegativeEffect, share),
        });
    }
    // Control groups show what silence brings, as far as they are large enough.
    let share = (share - (1.0 - Marketing::offer(offer, playbook, case.facts.now).treated_share())).max(0.0);
    Some(match is_drawn(share) {
        true => Steering::Silent(ExclusionReason::SilenceTried, 1.0 - share),
        false => Steering::Speaks(1.0 - share),
    })
}

/// Takes marketing out of a selection, and leaves the rest.
pub(super) fn silence(case: &Case<'_>, selection: &mut Selection, reason: ExclusionReason) {
    let before = selection.list.len() + usize::from(selection.lead.take().is_some());
    selection.list.retain(|one| !is_governed(case.facts.customer, &case.facts.playbook.offers[one.ix]));
    selection.withheld.record_lasting(reason, before - selection.list.len());
    (selection.may_be_shown, selection.any) = (selection.list.len(), None);
}

/// Takes harmful offers out of the list. The first stays: it stands, or is explored.
pub(super) fn drop_harmful(case: &Case<'_>, choice: &mut Choice, selection: &mut Selection) {
    let (before, mut is_first) = (choice.list.len(), true);
    choice.list.retain(|one| std::mem::take(&mut is_first) || !is_harmful(case, &one.scored));
    selection.withheld.record_lasting(ExclusionReason::NegativeEffect, before - choice.list.len());
}

/// The trial that a decision is, if it is the customer's first in this period. `customer` is as the decision found it.
pub(crate) fn trial(
    customer: &Customer,
    playbook: &Playbook,
    request: &DecisionRequest,
    moment: &Moment,
    decision: &Decision,
) -> Option<Trial> {
    let window_ms = playbook.objective.window_ms().filter(|_| request.delivery != Delivery::Later)?;
    if withholding_run(request, customer.id()).is_some() {
        // Other campaigns may still treat the customer in this period.
        return None;
    }
    let period = |at| arms::period(customer.id(), window_ms, at);
    if customer.trials.results.last_trial_at().is_some_and(|at| period(at) >= period(moment.now)) {
        return None;
    }
    let first = decision.items.first().and_then(|item| playbook.offer(&item.offer));
    let is_marketing = first.is_some_and(|offer| is_governed(customer, offer));
    let is_control = !is_marketing && decision.ghost.is_some();
    if !is_marketing && !is_control && silence_of(decision).is_none() {
        return None;
    }
    let case = Case::new(customer, playbook, request, moment);
    let case = if is_control { case.unassigned() } else { case };
    let (leading, mut way) = (LeadingOffer::of(&case, &question(&case)), Kernel::in_this_thread());
    let mut selection = way.select(&case, leading.lead);
    let (Steering::Speaks(chance) | Steering::Silent(_, chance)) =
        steer(&case, &leading, &mut selection, moment)?;
    let ghost = selection.ghost.filter(|ix| case.is_ghost(&playbook.offers[*ix]));
    let choice = try_any(&case, &leading, &selection, ghost, moment, &mut way)
        .unwrap_or_else(|| choose(&case, &leading, &selection, ghost, moment));
    let first = choice.list.first()?.scored;
    let offer = Some(&playbook.offers[first.ix]).filter(|offer| is_governed(customer, offer))?;
    let probability = chance * Marketing::offer(offer, playbook, moment.now).treated_share();
    (probability > 0.0 && probability < 1.0).then(|| Trial {
        offer: Name::clone(&offer.id),
        expected: first.propensity * first.value,
        probability,
        is_treated: decision.items.first().is_some_and(|item| item.offer == offer.id),
    })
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

fn is_governed(customer: &Customer, offer: &Offer) -> bool {
    offer.kind != OfferKind::Nothing && !is_service(&offer.purpose) && !customer.journeys.offers(&offer.id)
}
