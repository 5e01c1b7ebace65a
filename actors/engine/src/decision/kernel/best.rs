//! Exact top-k selection, pruned by bounds.
//!
//! Each offer has a lower and an upper bound on its log priority. An offer whose upper bound is below k lower bounds is not in
//! the top k. The rest are scored exactly; if family and cap limits exhaust them, the search widens.

use super::Scratch;
use super::sums::{ROWS_FETCHED, from_rows};
use crate::decision::arbitration::{
    Lead, RankedListBuilder, ScoredOffer, active_weights, by_priority, context_weight, rescore, score,
};
use crate::decision::incremental;
use crate::decision::offer_checks::Case;
use crate::decision::propensity::{PROPENSITY_LOGARITHM_MIN, probability};
use crate::decision::withheld::Withholding;
use learning::scoring_time::RESCORED_MAX;
use playbook::index::OfferIndex;
use playbook::index::bits::Bits;
use playbook::index::worth::Factor;
use playbook::offer::{ContextWeight, Offer};
use smallvec::SmallVec;

/// Candidates beyond the list's length: some fall to limits of their family.
const SPARE: usize = 6;
/// How much further each round looks when limits use up the candidates of the one before.
const GROWTH: usize = 4;

/// An offer that may be among the best.
#[derive(Clone, Copy, Debug)]
pub struct Candidate {
    offer: u32,
    /// Upper bound of the logarithm of its priority.
    ceiling: f32,
}

/// Computes C for every class of offers, if any weight is active.
pub fn weigh_context(case: &Case<'_>, index: &OfferIndex, scratch: &mut Scratch) {
    let weights = active_weights(case);
    if weights.is_empty() {
        return;
    }
    for example in index.scopes.examples() {
        let offer = &case.facts.playbook.offers[*example as usize];
        scratch.context.push(Factor::of(context_weight(offer, &weights)).ceiling());
    }
}

/// Drops survivors whose score is not a number: whether they are looked at must not depend on how full the list is.
pub fn drop_not_finite(
    case: &Case<'_>,
    index: &OfferIndex,
    scratch: &mut Scratch,
    withheld: &mut Withholding,
) {
    scratch.marked.copy_from(&index.worth.odd);
    if !index.worth.varying.is_empty() {
        for offer in index.worth.varying.iter() {
            if scratch.values[index.worth.formula_of[&offer] as usize].is_odd() {
                scratch.marked.insert(offer);
            }
        }
    }
    scratch.marked.intersect(&scratch.survivors);
    if scratch.marked.is_empty() {
        return;
    }
    let weights = active_weights(case);
    let marked = std::mem::take(&mut scratch.marked);
    for offer in marked.iter() {
        if let Err(reason) = exact(case, index, scratch, offer, &weights) {
            withheld.record_lasting(reason, 1);
            scratch.survivors.remove(offer);
        }
    }
    scratch.marked = marked;
}

/// Arranges the best `limit` of the remaining offers, and takes from them those it looked at.
pub fn best<'a>(
    case: &Case<'a>,
    index: &OfferIndex,
    scratch: &mut Scratch,
    remaining: &mut Bits,
    limit: usize,
    lead: Option<Lead<'_>>,
    withheld: &mut Withholding,
) -> RankedListBuilder<'a> {
    let weights = active_weights(case);
    let mut arrangement = RankedListBuilder::new(case, limit);
    let leading = lead.and_then(|lead| match lead {
        Lead::Presented(one) => Some(one),
        Lead::Chosen(id) => {
            let place = case.facts.playbook.offer_ix(id)? as u32;
            let one = remaining.contains(place).then(|| exact(case, index, scratch, place, &weights))?;
            one.ok().map(|one| again(case, index, scratch, &one))
        }
    });
    if let Some(leading) = leading.filter(|leading| arrangement.try_set_lead(case, *leading)) {
        remaining.remove(leading.ix as u32);
    }
    let mut wanted = if case.rescores() { RESCORED_MAX } else { limit + SPARE };
    let mut is_first = true;
    let mut scored = std::mem::take(&mut scratch.scored);
    while !arrangement.is_full() && !remaining.is_empty() {
        let is_last = find_candidates(case, index, scratch, remaining, wanted);
        scored.clear();
        for candidate in &scratch.candidates {
            match exact(case, index, scratch, candidate.offer, &weights) {
                Ok(one) => scored.push(one),
                // Only what a control group holds back: survivors without a score are gone already.
                Err(_) => remaining.remove(candidate.offer),
            }
        }
        scored.sort_unstable_by(|a, b| by_priority(case, a, b));
        // Only so many are known to be before everybody else.
        scored.truncate(if is_last { scored.len() } else { wanted });
        let mut rescored = 0;
        if std::mem::take(&mut is_first) && case.rescores() {
            rescore(case, &mut scored, |one| again(case, index, scratch, one));
            rescored = RESCORED_MAX;
        }
        for (place, one) in scored.iter().enumerate() {
            if arrangement.is_full() {
                break;
            }
            remaining.remove(one.ix as u32);
            let one = if place < rescored { *one } else { again(case, index, scratch, one) };
            if let Some(reason) = arrangement.try_push(case, one).filter(|reason| reason.is_reported()) {
                withheld.note(case, &case.facts.playbook.offers[one.ix], reason, 1);
            }
        }
        if !arrangement.is_full() {
            drop_blocked(case, index, &arrangement, remaining);
        }
        wanted *= GROWTH;
    }
    scratch.scored = scored;
    arrangement
}

/// Leaves in `candidates` every remaining offer that may be among the best `wanted`. Whether these are all there are.
///
/// The most valuable offers come first and raise the floor. A probability is at most one, so an offer whose other factors stay below
/// the floor is passed over without its sum.
fn find_candidates(
    case: &Case<'_>,
    index: &OfferIndex,
    scratch: &mut Scratch,
    remaining: &Bits,
    wanted: usize,
) -> bool {
    let priors = case.priors();
    let is_worth_fixed = scratch.context.is_empty() && case.levers().is_empty() && index.worth.formulas == 0;
    scratch.candidates.clear();
    scratch.floors.clear();
    let mut floor = f32::NEG_INFINITY;
    let mut batch = SmallVec::<[(u32, f32, f32); ROWS_FETCHED]>::new();
    for band in &index.worth.bands {
        if is_worth_fixed && band.ceiling < floor {
            break;
        }
        let mut offers = band.offers.iter_common(remaining).peekable();
        while offers.peek().is_some() {
            batch.clear();
            // No branch depends on these loads, so their cache misses overlap.
            for offer in offers.by_ref().take(ROWS_FETCHED) {
                batch.push((
                    offer,
                    factor_ceiling(case, index, scratch, offer),
                    priors[offer as usize] as f32,
                ));
            }
            batch.retain(|(_, factor, _)| *factor >= floor || factor.is_nan());
            from_rows(index, scratch, batch.iter().map(|(offer, ..)| *offer));
            for &(offer, factor, prior) in &batch {
                let logit = scratch.sums[offer as usize] + prior;
                // A probability is at most e to its log-odds.
                if factor + logit.clamp(PROPENSITY_LOGARITHM_MIN, 0.0) < floor {
                    continue;
                }
                let ceiling = factor + probability(f64::from(logit)).ln() as f32;
                if ceiling < floor {
                    continue;
                }
                scratch.candidates.push(Candidate { offer, ceiling });
                if ceiling.is_finite() {
                    floor = add_floor(
                        &mut scratch.floors,
                        ceiling - 2.0 * index.affinity.slack[offer as usize],
                        wanted,
                    );
                }
            }
        }
    }
    // A bound that is not a number excludes nobody.
    scratch.candidates.retain(|candidate| candidate.ceiling >= floor || candidate.ceiling.is_nan());
    scratch.candidates.len() == remaining.len()
}

/// Upper bound of the logarithm of C x V x L.
fn factor_ceiling(case: &Case<'_>, index: &OfferIndex, scratch: &Scratch, offer: u32) -> f32 {
    let ix = offer as usize;
    let mut factor = index.worth.ceilings[ix];
    if !scratch.context.is_empty() {
        factor += scratch.context[index.scopes.class_of()[ix] as usize];
    }
    if !case.levers().is_empty() {
        factor += shift(case, &case.facts.playbook.offers[ix]);
    }
    if index.worth.formulas > 0 && index.worth.varying.contains(offer) {
        factor += scratch.values[index.worth.formula_of[&offer] as usize].ceiling();
    }
    factor
}

/// Keeps the best `wanted` lower bounds, and returns the last of them once there are so many.
fn add_floor(floors: &mut Vec<f32>, bound: f32, wanted: usize) -> f32 {
    let place = floors.partition_point(|other| *other >= bound);
    if place < wanted {
        floors.truncate(wanted - 1);
        floors.insert(place, bound);
    }
    floors.get(wanted - 1).copied().unwrap_or(f32::NEG_INFINITY)
}

/// What the arm's levers add to the logarithm of an offer's lever. An indeterminate value prunes nothing.
fn shift(case: &Case<'_>, offer: &Offer) -> f32 {
    let (own, here) = (offer.lever_factor(), case.lever(offer));
    if own == here {
        return 0.0;
    }
    match (Factor::of(own), Factor::of(here)) {
        (Factor::Ordinary(own), Factor::Ordinary(here)) => here - own,
        (_, Factor::NotPositive) => f32::NEG_INFINITY,
        _ => f32::INFINITY,
    }
}

/// Takes out offers for which family or cap has no place left: no later one of theirs will get one. To say nothing needs no place,
/// and ends the list.
fn drop_blocked(
    case: &Case<'_>,
    index: &OfferIndex,
    arrangement: &RankedListBuilder<'_>,
    remaining: &mut Bits,
) {
    let offers = &case.facts.playbook.offers;
    let silences: SmallVec<[u32; 4]> =
        index.silences.iter().filter(|offer| remaining.contains(*offer)).collect();
    for family in arrangement.full_families(case.facts.playbook.family_max) {
        for offer in index.families.all(offers, |offer| &offer.family, family) {
            remaining.remove(*offer);
        }
    }
    if arrangement.has_full_caps() {
        for class in index.contacts.iter() {
            if !arrangement.has_room(case, &offers[class.example as usize]) {
                class.members.take_from(remaining);
            }
        }
    }
    silences.into_iter().for_each(|offer| remaining.insert(offer));
}

/// The score by the learned models, if there are any.
fn again(case: &Case<'_>, index: &OfferIndex, scratch: &Scratch, one: &ScoredOffer) -> ScoredOffer {
    let Some(learned) = case.learned() else { return incremental::rescore_by_effect(case, *one) };
    let offer = (&case.facts.playbook.offers[one.ix], one.ix, &*case.facts.request.channel);
    let row = index.affinity.exact_row(one.ix as u32);
    let terms = row.map(|(feature, weight)| weight * scratch.strengths[feature as usize]);
    incremental::rescore_by_effect(case, one.with_propensity(learned.propensity_with(offer, terms)))
}

/// The exact score, with the same additions in the same order as the full scan.
fn exact(
    case: &Case<'_>,
    index: &OfferIndex,
    scratch: &Scratch,
    offer: u32,
    weights: &[&ContextWeight],
) -> Result<ScoredOffer, crate::decision::reason::ExclusionReason> {
    let mut logit = case.priors()[offer as usize];
    for (feature, weight) in index.affinity.exact_row(offer) {
        // What the customer lacks has no strength, and adding zero changes no sum.
        logit += weight * scratch.strengths[feature as usize];
    }
    score(case, offer as usize, probability(logit), weights)
}
