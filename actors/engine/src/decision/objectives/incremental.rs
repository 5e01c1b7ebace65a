//! `objective: incremental`: marketing is ranked by its effect, and withheld unless that is positive.
//!
//! Service, journeys, pins, context weights with `first` and an arm's own list are exempt. Time is divided into periods of one outcome window, staggered by
//! customer. For a whole period a few customers get the opposite of the model's choice, sampled for each offer independently. No other
//! marketing takes the place of a withheld offer, so its [trials](super::trial) measure its own effect. For training, see
//! `training::uplift`.

use crate::decision::context::DecisionContext;
use crate::decision::objectives::central::{self, SendPolicyChoice};
use crate::decision::ranking::arbitration::{Lead, ScoredOffer, value};
use crate::decision::ranking::exploration::CandidatePool;
use crate::decision::ranking::full_scan::screen_all;
use crate::decision::reasons::reason::ExclusionReason;
use crate::decision::{
    Arm, Choice, DecisionEnv, LeadingOffer, ListedOffer, Ranker, Selection, explore_or_choose,
};
use crate::effects::Trial;
use crate::policy::holdout::MarketingAction;
use crate::state::Revision;
use playbook::arms;
use playbook::base::decision_request::Direction;
use playbook::lawful::is_service;
use playbook::offer::{Offer, OfferKind};

/// How often a harmful offer is presented when exploration ranks it before a useful one. That is rare already, and an even split is
/// the most informative.
const EXPLORED_SHARE: f64 = 0.5;

/// A decision's list after the central policy and this objective.
pub(crate) struct SteeredChoice {
    pub choice: Choice,
    /// Whether the policy or the objective withheld the first offer.
    pub is_silent: bool,
    /// The randomisation, before control groups and earlier trials are considered.
    pub trial: Option<Trial>,
}

/// The expected incremental value of an offer less the cost of the contact; `None`: it is ranked by propensity and value.
pub(crate) fn effect(cx: &DecisionContext<'_>, scored: &ScoredOffer) -> Option<f64> {
    let (rules, matching) = cx.effect_rules()?;
    let playbook = cx.inputs.playbook;
    let request = cx.inputs.request;
    let offer = non_exempt_offer(cx, scored)?;
    let gross =
        rules.effect(matching, [&offer.group, &offer.family, &offer.id], scored.propensity * scored.value);
    Some(gross - playbook.results.contact_cost(&request.channel, request.direction))
}

/// Recomputes the priority with the effect, if there is one, instead of propensity times value.
#[inline]
pub(crate) fn rescore_by_effect(cx: &DecisionContext<'_>, scored: ScoredOffer) -> ScoredOffer {
    match effect(cx, &scored) {
        Some(effect) => ScoredOffer { priority: effect * scored.context_weight * scored.lever, ..scored },
        None => scored,
    }
}

/// Whether the offer's expected effect is zero or negative.
pub(crate) fn is_harmful(cx: &DecisionContext<'_>, scored: &ScoredOffer) -> bool {
    effect(cx, scored).is_some_and(|effect| effect <= 0.0)
}

/// Builds the list, then removes the offers that the policy or the objective withholds.
pub(crate) fn choose_and_steer(
    cx: &DecisionContext<'_>,
    leading: &LeadingOffer<'_>,
    selection: &mut Selection,
    env: &DecisionEnv,
    ranker: &mut impl Ranker,
) -> SteeredChoice {
    let policy_send_choice = central::steer(cx, selection, env);
    let mut choice = explore_or_choose(cx, leading, selection, env, ranker);
    if cx.inputs.playbook.objective.window_ms().is_none() {
        choice.apply_send_choice(
            policy_send_choice.unwrap_or(SendPolicyChoice::Send(1.0)),
            &mut selection.withheld,
        );
        return SteeredChoice {
            choice,
            is_silent: matches!(policy_send_choice, Some(SendPolicyChoice::Silent(..))),
            trial: None,
        };
    }
    let Some(first) = choice.list.first().map(|listed| listed.scored) else {
        let trial = explore_below_silence(cx, selection, &mut choice, ranker);
        return SteeredChoice { choice, is_silent: false, trial };
    };
    let send_choice = policy_send_choice.or_else(|| send_choice(cx, leading, selection, &first));
    let is_silent = matches!(send_choice, Some(SendPolicyChoice::Silent(..)));
    match send_choice {
        // The rest of a displayed list stays, or its gains would be credited to the first offer.
        Some(SendPolicyChoice::Silent(reason, _)) if has_useful_runner_up(cx, &choice) => {
            choice.list.remove(0);
            selection.withheld.record_indefinite(reason, 1);
        }
        Some(SendPolicyChoice::Silent(reason, _)) => {
            withhold_marketing(cx, selection, reason);
            choice = explore_or_choose(cx, leading, selection, env, ranker);
        }
        Some(send) => choice.apply_send_choice(send, &mut selection.withheld),
        None => {}
    }
    // Keep a harmful offer in first position: it is either the current top recommendation or being explored.
    let len_before = choice.list.len();
    let mut is_first = !is_silent;
    choice.list.retain(|listed| std::mem::take(&mut is_first) || !is_harmful(cx, &listed.scored));
    selection.withheld.record_indefinite(ExclusionReason::NegativeEffect, len_before - choice.list.len());
    let trial = send_choice.and_then(
        |(SendPolicyChoice::Send(probability) | SendPolicyChoice::Silent(_, probability))| {
            Some(Trial::new(non_exempt_offer(cx, &first)?, &first, probability, !is_silent))
        },
    );
    SteeredChoice { choice, is_silent, trial }
}

/// Whether the first offer is presented; `None`: it is exempt.
fn send_choice(
    cx: &DecisionContext<'_>,
    leading: &LeadingOffer<'_>,
    selection: &Selection,
    first: &ScoredOffer,
) -> Option<SendPolicyChoice> {
    // Showing the top recommendation again is exempt, but sending it again is another contact.
    let is_resent = cx.inputs.request.direction == Direction::Outbound
        && leading.repeated.is_some()
        && leading.pinned.is_none();
    let best = match &selection.lead {
        Some(lead) => is_resent.then_some(lead)?,
        None => selection.list.first()?,
    };
    if cx.revision < Revision::R1 {
        return revision_0_send_choice(cx, best);
    }
    let (probability, reason) = match (is_harmful(cx, first), is_harmful(cx, best)) {
        (false, _) => (1.0 - inversion_share(cx), ExclusionReason::SilenceExplored),
        (true, false) => (EXPLORED_SHARE, ExclusionReason::NegativeEffect),
        (true, true) => (inversion_share(cx), ExclusionReason::NegativeEffect),
    };
    Some(if is_sampled(cx, Some(non_exempt_offer(cx, first)?), probability) {
        SendPolicyChoice::Send(probability)
    } else {
        SendPolicyChoice::Silent(reason, probability)
    })
}

/// For replays: one sample for all offers, from which control groups were deducted.
fn revision_0_send_choice(cx: &DecisionContext<'_>, best: &ScoredOffer) -> Option<SendPolicyChoice> {
    let marketing =
        MarketingAction::from_offer(non_exempt_offer(cx, best)?, cx.inputs.playbook, cx.inputs.now);
    let share = inversion_share(cx);
    let withheld = (share - (1.0 - marketing.treated_share())).max(0.0);
    Some(if is_harmful(cx, best) {
        if is_sampled(cx, None, share) {
            SendPolicyChoice::Send(share)
        } else {
            SendPolicyChoice::Silent(ExclusionReason::NegativeEffect, share)
        }
    } else if is_sampled(cx, None, withheld) {
        SendPolicyChoice::Silent(ExclusionReason::SilenceExplored, 1.0 - withheld)
    } else {
        SendPolicyChoice::Send(1.0 - withheld)
    })
}

/// Tries one of the offers that `kind: nothing` outranks, as if it were harmful.
fn explore_below_silence(
    cx: &DecisionContext<'_>,
    selection: &Selection,
    choice: &mut Choice,
    ranker: &mut impl Ranker,
) -> Option<Trial> {
    let offers = &cx.inputs.playbook.offers;
    let mut offer = &offers[selection.pool.sampled_ix.filter(|_| cx.revision >= Revision::R1)?];
    if cx.revision >= Revision::R2 && is_exempt(cx, offer) {
        let candidates = marketing_candidates(cx);
        let position = arms::sample_offer_index(&format!("{}/marketing", cx.decision_id()), candidates.len());
        offer = candidates.get(position).copied()?;
    }
    let scored = ranker.rank(cx, Some(Lead::Chosen(&offer.id))).lead?;
    let probability = inversion_share(cx);
    let is_treated = is_sampled(cx, Some(non_exempt_offer(cx, &scored)?), probability);
    if is_treated {
        let candidate_count = if cx.revision >= Revision::R2 {
            marketing_candidates(cx).len().max(1)
        } else {
            selection.pool.count
        };
        choice.list.push(ListedOffer { scored, shown_probability: probability / candidate_count as f64 });
        choice.arm = if choice.arm == Arm::Control { Arm::Control } else { Arm::Test };
    }
    Some(Trial::new(offer, &scored, probability, is_treated))
}

/// The candidates that the objective applies to. This scans all offers, which few decisions need.
fn marketing_candidates<'a>(cx: &DecisionContext<'a>) -> Vec<&'a Offer> {
    let offers = &cx.inputs.playbook.offers;
    let screened = screen_all(cx);
    let survivors = screened.survivors.iter().map(|ix| &offers[*ix]);
    survivors
        .filter(|offer| !is_exempt(cx, offer) && value(cx, offer).is_ok_and(|value| value > 0.0))
        .collect()
}

/// Whether the customer is in a sample of this share, in the current period.
fn is_sampled(cx: &DecisionContext<'_>, offer: Option<&Offer>, share: f64) -> bool {
    let Some(window_ms) = cx.inputs.playbook.objective.window_ms() else { return false };
    let customer = cx.inputs.customer.id();
    let period = arms::period(customer, window_ms, cx.inputs.now);
    match offer {
        Some(offer) => arms::is_inverted(&format!("{customer}/{period}/{}", offer.id), share),
        None => arms::is_inverted(&format!("{customer}/{period}"), share),
    }
}

fn inversion_share(cx: &DecisionContext<'_>) -> f64 {
    cx.inputs.playbook.explore.steady / 2.0
}

fn has_useful_runner_up(cx: &DecisionContext<'_>, choice: &Choice) -> bool {
    cx.inputs.request.direction == Direction::Inbound
        && cx.revision >= Revision::R1
        && choice.list[1..].iter().any(|listed| !is_harmful(cx, &listed.scored))
}

/// Removes the marketing offers from a selection.
fn withhold_marketing(cx: &DecisionContext<'_>, selection: &mut Selection, reason: ExclusionReason) {
    let len_before = selection.list.len() + usize::from(selection.lead.take().is_some());
    selection.list.retain(|scored| non_exempt_offer(cx, scored).is_none());
    // Count at least one, since the withheld offer may have been explored from outside the list.
    selection.withheld.record_indefinite(reason, (len_before - selection.list.len()).max(1));
    selection.pool = CandidatePool::unsampled(selection.list.len());
}

/// The offer, unless it is exempt from the objective.
fn non_exempt_offer<'a>(cx: &DecisionContext<'a>, scored: &ScoredOffer) -> Option<&'a Offer> {
    let offer = &cx.inputs.playbook.offers[scored.ix];
    (!is_exempt(cx, offer)).then_some(offer)
}

fn is_exempt(cx: &DecisionContext<'_>, offer: &Offer) -> bool {
    !is_marketing(offer) || cx.inputs.customer.journeys.offers(&offer.id) || cx.comes_first(offer)
}

pub(crate) fn is_marketing(offer: &Offer) -> bool {
    offer.kind != OfferKind::Nothing && !is_service(&offer.purpose)
}
