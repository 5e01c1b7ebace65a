//! Exact top-k selection, pruned by bounds.
//!
//! The candidates are scored exactly; if family and cap limits exhaust them, the search widens.

use super::Scratch;
use super::candidates::find_candidates;
use super::learned::{affinity_terms, exact_logit};
use super::screen::remove_by_contact_class;
use crate::decision::context::DecisionContext;
use crate::decision::objectives::incremental;
use crate::decision::ranking::arbitration::{
    Lead, RankedListBuilder, ScoredOffer, active_weights, by_priority, context_weight, rescore, score,
};
use crate::decision::ranking::propensity::probability;
use crate::decision::reasons::withheld::WithheldCounts;
use learning::scoring_time::RESCORED_MAX;
use playbook::index::OfferIndex;
use playbook::index::bits::Bits;
use playbook::index::values::Factor;
use playbook::offer::{ContextWeight, Offer};
use smallvec::SmallVec;

/// Extra candidates beyond the list's length, since family limits exclude some.
const SPARE_CANDIDATES: usize = 6;
/// The factor by which the search widens when limits exhaust a round's candidates.
const WIDENING_FACTOR: usize = 4;
/// More would displace each other from the cache before they are read.
const PREFETCHED_MAX: usize = 32;

/// Bounds C and the arm's levers for every class of offers, if any of them applies.
pub fn compute_context_bounds(cx: &DecisionContext<'_>, index: &OfferIndex, scratch: &mut Scratch) {
    let weights = active_weights(cx);
    if weights.is_empty() && cx.levers().is_empty() {
        return;
    }
    for class in index.scopes.classes() {
        let offer = &cx.inputs.playbook.offers[class.representative as usize];
        scratch
            .context
            .push(Factor::classify(context_weight(offer, &weights)).ceiling() + lever_shift(cx, offer));
    }
}

/// The amount that the arm's levers add to the logarithm of an offer's lever. An indeterminate value prunes nothing.
fn lever_shift(cx: &DecisionContext<'_>, offer: &Offer) -> f32 {
    let base = offer.lever_factor();
    let effective = cx.lever(offer);
    if base == effective {
        return 0.0;
    }
    match (Factor::classify(base), Factor::classify(effective)) {
        (Factor::Ordinary(base), Factor::Ordinary(effective)) => effective - base,
        (_, Factor::NotPositive) => f32::NEG_INFINITY,
        _ => f32::INFINITY,
    }
}

/// Drops survivors whose score is not finite. This runs first so that reporting them does not depend on how full the list is.
pub fn drop_not_finite(
    cx: &DecisionContext<'_>,
    index: &OfferIndex,
    scratch: &mut Scratch,
    withheld: &mut WithheldCounts,
) {
    scratch.marked.copy_from(&index.values.extreme);
    if !index.values.varying.is_empty() {
        for offer in index.values.varying.iter() {
            if scratch.values[index.values.formula_of[&offer] as usize].is_extreme() {
                scratch.marked.insert(offer);
            }
        }
    }
    scratch.upgrades.iter().for_each(|offer| scratch.marked.insert(*offer));
    scratch.marked.intersect(&scratch.survivors);
    if scratch.marked.is_empty() {
        return;
    }
    let weights = active_weights(cx);
    let marked = std::mem::take(&mut scratch.marked);
    for offer in marked.iter() {
        if let Err(reason) = exact_score(cx, index, scratch, offer, &weights) {
            withheld.record_indefinite(reason, 1);
            scratch.survivors.remove(offer);
        }
    }
    scratch.marked = marked;
}

/// Lists the best `limit` offers of `remaining`, and removes the examined offers from that set.
pub fn select_best<'a>(
    cx: &DecisionContext<'a>,
    index: &OfferIndex,
    scratch: &mut Scratch,
    remaining: &mut Bits,
    limit: usize,
    lead: Option<Lead<'_>>,
    withheld: &mut WithheldCounts,
) -> RankedListBuilder<'a> {
    let mut builder = RankedListBuilder::new(cx, limit);
    let leading = lead.and_then(|lead| match lead {
        Lead::Presented(scored_offer) => Some(scored_offer),
        Lead::Chosen(id) => {
            let offer_ix = cx.inputs.playbook.offer_ix(id)? as u32;
            let weights = active_weights(cx);
            let result =
                remaining.contains(offer_ix).then(|| exact_score(cx, index, scratch, offer_ix, &weights))?;
            result.ok().map(|scored_offer| model_score(cx, index, scratch, &scored_offer))
        }
    });
    if let Some(leading) = leading.filter(|leading| builder.try_set_lead(cx, *leading)) {
        remaining.remove(leading.ix as u32);
    }

    if !cx.first_scopes.is_empty() {
        let mut first = first_offers(cx, index, remaining);
        remaining.subtract(&first);
        let displaced =
            builder.list_first(cx, |builder| push_best(cx, index, scratch, &mut first, builder, withheld));
        if let Some(displaced) = displaced {
            remaining.remove(displaced as u32);
        }
    }
    push_best(cx, index, scratch, remaining, &mut builder, withheld);
    builder
}

/// Those of `remaining` that have a context weight with `first`.
pub fn first_offers(cx: &DecisionContext<'_>, index: &OfferIndex, remaining: &Bits) -> Bits {
    let offers = &cx.inputs.playbook.offers;
    let is_in_scope =
        |offer: &u32| cx.first_scopes.iter().any(|scope| scope.includes(&offers[*offer as usize]));

    let mut first = Bits::empty(index.offer_count);
    for class in index.scopes.classes().filter(|class| is_in_scope(&class.representative)) {
        class.members.add_to(&mut first, index.offer_count);
    }
    first.intersect(remaining);
    first.subtract(&index.nothing_offers);
    first
}

/// Appends the best offers of `remaining` until the list is full.
fn push_best<'a>(
    cx: &DecisionContext<'a>,
    index: &OfferIndex,
    scratch: &mut Scratch,
    remaining: &mut Bits,
    builder: &mut RankedListBuilder<'a>,
    withheld: &mut WithheldCounts,
) {
    let weights = active_weights(cx);
    let mut top_k = if cx.rescores() { RESCORED_MAX } else { builder.limit() + SPARE_CANDIDATES };
    let mut is_first_round = true;
    let mut scored = std::mem::take(&mut scratch.scored);
    while !builder.is_full() && !remaining.is_empty() {
        let is_exhaustive = find_candidates(cx, index, scratch, remaining, top_k);
        prefetch_candidates(cx, index, scratch);
        scored.clear();
        for candidate in &scratch.candidates {
            match exact_score(cx, index, scratch, candidate.offer, &weights) {
                Ok(scored_offer) => scored.push(scored_offer),
                // Only held-out offers get here: survivors without a score were dropped earlier.
                Err(_) => remaining.remove(candidate.offer),
            }
        }
        scored.sort_unstable_by(|a, b| by_priority(cx, a, b));
        // Only the first `top_k` are guaranteed to outrank all other offers.
        scored.truncate(if is_exhaustive { scored.len() } else { top_k });
        let mut rescored = 0;
        if std::mem::take(&mut is_first_round) && cx.rescores() {
            rescore(cx, &mut scored, |scored_offer| model_score(cx, index, scratch, scored_offer));
            rescored = RESCORED_MAX;
        }
        for (position, scored_offer) in scored.iter().enumerate() {
            if builder.is_full() {
                break;
            }
            remaining.remove(scored_offer.ix as u32);
            let scored_offer = if position < rescored {
                *scored_offer
            } else {
                model_score(cx, index, scratch, scored_offer)
            };
            if let Some(reason) = builder.try_push(cx, scored_offer).filter(|reason| reason.is_reported()) {
                withheld.record(cx, &cx.inputs.playbook.offers[scored_offer.ix], reason, 1);
            }
        }
        if !builder.is_full() {
            drop_blocked(cx, index, builder, remaining);
        }
        top_k *= WIDENING_FACTOR;
    }
    scratch.scored = scored;
}

/// Starts to load what scores and texts read of the candidates, so that these cache misses overlap.
fn prefetch_candidates(cx: &DecisionContext<'_>, index: &OfferIndex, scratch: &Scratch) {
    let (level, offers, priors) = (scratch.level, &cx.inputs.playbook.offers, cx.priors());
    let candidates =
        || scratch.candidates.iter().take(PREFETCHED_MAX).map(|candidate| candidate.offer as usize);

    for ix in candidates() {
        level.prefetch(&offers[ix].lever);
        level.prefetch(&priors[ix]);
    }
    for ix in candidates() {
        let (features, weights) = index.affinity.exact_columns(ix as u32);
        level.prefetch_start(features);
        level.prefetch_start(weights);
        level.prefetch_start(offers[ix].id.as_bytes());
        level.prefetch_start(offers[ix].content.as_bytes());
    }
}

/// Removes offers whose family or cap is full, since they can no longer be listed. Offers of `kind: nothing` stay: they need no slot, and
/// end the list.
fn drop_blocked(
    cx: &DecisionContext<'_>,
    index: &OfferIndex,
    builder: &RankedListBuilder<'_>,
    remaining: &mut Bits,
) {
    let offers = &cx.inputs.playbook.offers;
    let silences: SmallVec<u32, 4> =
        index.nothing_offers.iter().filter(|offer| remaining.contains(*offer)).collect();
    for family in builder.full_families(cx.inputs.playbook.family_max) {
        for offer in index.families.find_all(offers, |offer| &offer.family, family) {
            remaining.remove(*offer);
        }
    }
    if builder.has_full_caps() {
        let lacks_room = |offer: &Offer| (!builder.has_room(cx, offer)).then_some(());
        remove_by_contact_class(cx, index, remaining, lacks_room, |_, (), _, _| {});
    }
    silences.into_iter().for_each(|offer| remaining.insert(offer));
}

/// The score by the models that rescore, if there are any.
fn model_score(
    cx: &DecisionContext<'_>,
    index: &OfferIndex,
    scratch: &Scratch,
    scored_offer: &ScoredOffer,
) -> ScoredOffer {
    let Some(learned) = cx.rescoring_model() else {
        return incremental::rescore_by_effect(cx, *scored_offer);
    };
    let offer = (&cx.inputs.playbook.offers[scored_offer.ix], scored_offer.ix, &*cx.inputs.request.channel);
    let logit = learned.logit_with(offer, affinity_terms(index, scratch, scored_offer.ix as u32));
    incremental::rescore_by_effect(cx, scored_offer.with_propensity(probability(logit)))
}

fn exact_score(
    cx: &DecisionContext<'_>,
    index: &OfferIndex,
    scratch: &Scratch,
    offer: u32,
    weights: &[&ContextWeight],
) -> Result<ScoredOffer, crate::decision::reasons::reason::ExclusionReason> {
    score(cx, offer as usize, probability(exact_logit(cx, index, scratch, offer)), weights)
}
