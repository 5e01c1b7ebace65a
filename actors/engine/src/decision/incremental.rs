//! `objective: incremental`: marketing is ranked by its effect, and withheld unless that is positive.
//!
//! Service, journeys, pins and an arm's own list are exempt. Time is divided into periods of one outcome window, staggered by
//! customer. For a whole period a few customers get the opposite of the model's choice, sampled for each offer independently. No other
//! marketing takes the place of a withheld offer, so its [trials](super::trial) measure its own effect. For training, see
//! [`learning::uplift`].

use crate::decision::arbitration::{Lead, ScoredOffer};
use crate::decision::central::{self, Steering};
use crate::decision::holdout::Marketing;
use crate::decision::offer_checks::Case;
use crate::decision::protection::is_service;
use crate::decision::reason::ExclusionReason;
use crate::decision::trial::Trial;
use crate::decision::{
    Arm, Choice, DecisionEnv, LeadingOffer, ListedOffer, Ranker, Revision, Selection, explore_or_choose,
};
use playbook::arms;
use playbook::base::decision_request::Direction;
use playbook::offer::{Offer, OfferKind};

/// How often a harmful offer is presented when exploration ranks it before a useful one. That is rare already, and an even split is
/// the most informative.
const EXPLORED_SHARE: f64 = 0.5;

/// A decision's list after the central policy and this objective.
pub(super) struct Steered {
    pub choice: Choice,
    /// Whether one of them withheld the first offer.
    pub is_silent: bool,
    /// The randomisation, before control groups and earlier trials are considered.
    pub trial: Option<Trial>,
}

/// The expected incremental value of an offer less the cost of the contact; `None`: it is ranked by propensity and value.
pub(crate) fn effect(case: &Case<'_>, one: &ScoredOffer) -> Option<f64> {
    let (rules, matching) = case.effect_rules()?;
    let (playbook, request) = (case.facts.playbook, case.facts.request);
    let offer = governed(case, one)?;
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

/// Chooses the list, and withholds from it.
pub(super) fn choose_and_steer(
    case: &Case<'_>,
    leading: &LeadingOffer<'_>,
    selection: &mut Selection,
    moment: &DecisionEnv,
    way: &mut impl Ranker,
) -> Steered {
    let of_policy = central::steer(case, selection, moment);
    let mut choice = explore_or_choose(case, leading, selection, moment, way);
    if case.facts.playbook.objective.window_ms().is_none() {
        choice.apply_steering(of_policy.unwrap_or(Steering::Send(1.0)), &mut selection.withheld);
        return Steered { choice, is_silent: matches!(of_policy, Some(Steering::Silent(..))), trial: None };
    }
    let Some(first) = choice.list.first().map(|one| one.scored) else {
        let trial = explore_under_nothing(case, selection, &mut choice, way);
        return Steered { choice, is_silent: false, trial };
    };
    let steering = of_policy.or_else(|| steering(case, leading, selection, &first));
    let is_silent = matches!(steering, Some(Steering::Silent(..)));
    match steering {
        // The rest of a displayed list stays, or its gains would be credited to the first offer.
        Some(Steering::Silent(reason, _)) if has_useful_rest(case, &choice) => {
            choice.list.remove(0);
            selection.withheld.record_lasting(reason, 1);
        }
        Some(Steering::Silent(reason, _)) => {
            silence(case, selection, reason);
            choice = explore_or_choose(case, leading, selection, moment, way);
        }
        Some(speaks) => choice.apply_steering(speaks, &mut selection.withheld),
        None => {}
    }
    // A harmful offer that is first stands, or is explored.
    let (before, mut is_first) = (choice.list.len(), !is_silent);
    choice.list.retain(|one| std::mem::take(&mut is_first) || !is_harmful(case, &one.scored));
    selection.withheld.record_lasting(ExclusionReason::NegativeEffect, before - choice.list.len());
    let trial = steering.and_then(|(Steering::Send(probability) | Steering::Silent(_, probability))| {
        Some(Trial::new(governed(case, &first)?, &first, probability, !is_silent))
    });
    Steered { choice, is_silent, trial }
}

/// Whether the first offer is presented; `None`: it is exempt.
fn steering(
    case: &Case<'_>,
    leading: &LeadingOffer<'_>,
    selection: &Selection,
    first: &ScoredOffer,
) -> Option<Steering> {
    // What stands is shown again, but sending it again is another contact.
    let is_resent = case.facts.request.direction == Direction::Outbound
        && leading.repeated.is_some()
        && leading.pinned.is_none();
    let best = match &selection.lead {
        Some(lead) => Some(lead).filter(|_| is_resent)?,
        None => selection.list.first()?,
    };
    if case.revision < Revision::R1 {
        return steering_of_revision_0(case, best);
    }
    let (probability, reason) = match (is_harmful(case, first), is_harmful(case, best)) {
        (false, _) => (1.0 - contrary_share(case), ExclusionReason::SilenceTried),
        (true, false) => (EXPLORED_SHARE, ExclusionReason::NegativeEffect),
        (true, true) => (contrary_share(case), ExclusionReason::NegativeEffect),
    };
    Some(match is_sampled(case, Some(governed(case, first)?), probability) {
        true => Steering::Send(probability),
        false => Steering::Silent(reason, probability),
    })
}

/// For replays: one sample for all offers, from which control groups were deducted.
fn steering_of_revision_0(case: &Case<'_>, best: &ScoredOffer) -> Option<Steering> {
    let marketing = Marketing::offer(governed(case, best)?, case.facts.playbook, case.facts.now);
    let share = contrary_share(case);
    let withheld = (share - (1.0 - marketing.treated_share())).max(0.0);
    Some(match is_harmful(case, best) {
        true if is_sampled(case, None, share) => Steering::Send(share),
        true => Steering::Silent(ExclusionReason::NegativeEffect, share),
        false if is_sampled(case, None, withheld) => {
            Steering::Silent(ExclusionReason::SilenceTried, 1.0 - withheld)
        }
        false => Steering::Send(1.0 - withheld),
    })
}

/// Tries one of the offers that `kind: nothing` outranks, as if it were harmful.
fn explore_under_nothing(
    case: &Case<'_>,
    selection: &Selection,
    choice: &mut Choice,
    way: &mut impl Ranker,
) -> Option<Trial> {
    let any = &case.facts.playbook.offers[selection.sampled_ix.filter(|_| case.revision >= Revision::R1)?];
    let scored = way.select(case, Some(Lead::Chosen(&any.id))).lead?;
    let probability = contrary_share(case);
    let is_treated = is_sampled(case, Some(governed(case, &scored)?), probability);
    if is_treated {
        choice
            .list
            .push(ListedOffer { scored, shown_probability: probability / selection.candidate_count as f64 });
        choice.arm = if choice.arm == Arm::Control { Arm::Control } else { Arm::Test };
    }
    Some(Trial::new(any, &scored, probability, is_treated))
}

/// Whether the customer is in a sample of this share, in the current period.
fn is_sampled(case: &Case<'_>, offer: Option<&Offer>, share: f64) -> bool {
    let Some(window_ms) = case.facts.playbook.objective.window_ms() else { return false };
    let customer = case.facts.customer.id();
    let period = arms::period(customer, window_ms, case.facts.now);
    match offer {
        Some(offer) => arms::is_contrary(&format!("{customer}/{period}/{}", offer.id), share),
        None => arms::is_contrary(&format!("{customer}/{period}"), share),
    }
}

fn contrary_share(case: &Case<'_>) -> f64 {
    case.facts.playbook.explore.steady / 2.0
}

fn has_useful_rest(case: &Case<'_>, choice: &Choice) -> bool {
    case.facts.request.direction == Direction::Inbound
        && case.revision >= Revision::R1
        && choice.list[1..].iter().any(|one| !is_harmful(case, &one.scored))
}

/// Takes marketing out of a selection, and leaves the rest.
fn silence(case: &Case<'_>, selection: &mut Selection, reason: ExclusionReason) {
    let before = selection.list.len() + usize::from(selection.lead.take().is_some());
    selection.list.retain(|one| governed(case, one).is_none());
    // At least an offer that was explored from beyond the list.
    selection.withheld.record_lasting(reason, (before - selection.list.len()).max(1));
    (selection.candidate_count, selection.sampled_ix) = (selection.list.len(), None);
}

/// The offer, unless it is exempt.
fn governed<'a>(case: &Case<'a>, one: &ScoredOffer) -> Option<&'a Offer> {
    let offer = &case.facts.playbook.offers[one.ix];
    (is_marketing(offer) && !case.facts.customer.journeys.offers(&offer.id)).then_some(offer)
}

pub(super) fn is_marketing(offer: &Offer) -> bool {
    offer.kind != OfferKind::Nothing && !is_service(&offer.purpose)
}
