//! Finds the few offers that may be among the best.
//!
//! Each offer has a lower and an upper bound on its log priority. An offer whose upper bound is below k lower bounds is not in the top k.

use super::sums::add_row_sums;
use super::{Scratch, ties};
use crate::decision::context::DecisionContext;
use crate::decision::ranking::propensity::{PROPENSITY_LOGARITHM_MIN, probability};
use playbook::index::OfferIndex;
use playbook::index::bits::Bits;
use playbook::index::rows::Row;
use std::f32::consts::LN_2;

/// Offers that are bounded together, so that their cache misses overlap.
const BATCH_SIZE: usize = 64;
/// The valuable offers per place from which a first floor is taken.
const SAMPLED_PER_PLACE: usize = 12;

/// An offer that may be among the best.
#[derive(Clone, Copy, Debug)]
pub struct Candidate {
    pub offer: u32,
    /// Upper bound of the logarithm of its priority.
    pub ceiling: f32,
}

/// An offer whose bounds are being computed.
#[derive(Clone, Copy, Debug, Default)]
pub struct Visit {
    /// The position of its row.
    pub position: u32,
    offer: u32,
    /// Upper bound of the logarithm of C x V x L.
    factor: f32,
    /// Its approximate log-odds.
    pub logit: f32,
}

/// Fills `candidates` with every remaining offer that may be among the best `top_k`. Returns whether that is all remaining offers.
pub fn find_candidates(
    cx: &DecisionContext<'_>,
    index: &OfferIndex,
    scratch: &mut Scratch,
    remaining: &Bits,
    top_k: usize,
) -> bool {
    if scratch.upgrades.is_empty() {
        return find_by_bounds(cx, index, scratch, remaining, top_k);
    }

    // By its whole value, an upgrade would raise the floor above offers that outrank it.
    let mut others = remaining.clone();
    scratch.upgrades.iter().for_each(|offer| others.remove(*offer));
    let is_exhaustive = find_by_bounds(cx, index, scratch, &others, top_k);

    let upgrades = scratch.upgrades.iter().filter(|offer| remaining.contains(**offer));
    scratch.candidates.extend(upgrades.map(|&offer| Candidate { offer, ceiling: f32::INFINITY }));
    is_exhaustive
}

/// The most valuable offers come first and raise the floor. A probability is at most 1, so an offer whose other factors are below the floor
/// is skipped without computing its sum.
fn find_by_bounds(
    cx: &DecisionContext<'_>,
    index: &OfferIndex,
    scratch: &mut Scratch,
    remaining: &Bits,
    top_k: usize,
) -> bool {
    let rows = &index.values.rows;
    let mut positions = std::mem::take(&mut scratch.marked);
    positions.reset(index.offer_count);
    let remaining_count = remaining.len();
    if index.values.plain_ceilings.is_empty() || remaining_count < 2 * SAMPLED_PER_PLACE * top_k {
        remaining.iter().for_each(|offer| positions.insert(rows.position(offer)));
    } else {
        mark_promising(cx, index, scratch, remaining, top_k, &mut positions);
    }

    let priors = cx.row_priors();
    let are_factors_static = scratch.context.is_empty() && index.values.formulas == 0;
    scratch.candidates.clear();
    scratch.floors.clear();
    let mut floor = f32::NEG_INFINITY;
    let mut unvisited = positions.iter();
    let mut upcoming = positions.iter().skip(BATCH_SIZE);
    let mut batch = [Visit::default(); BATCH_SIZE];
    for _ in (0..positions.len()).step_by(BATCH_SIZE) {
        // No branch depends on these loads, so their cache misses overlap.
        let mut count = 0;
        for position in unvisited.by_ref().take(BATCH_SIZE) {
            let Row { offer, ceiling, .. } = *rows.at(position);
            let ix = offer as usize;
            let factor =
                if are_factors_static { ceiling } else { ceiling + factor_shift(index, scratch, offer) };
            let offset = scratch.offsets.get(ix).copied().unwrap_or_else(|| priors[position as usize]);
            let logit = offset + scratch.posting_sums.get(ix).unwrap_or(&0.0) + scratch.offset_slack;
            batch[count] = Visit { position, offer, factor, logit };
            count += usize::from(!is_below(factor, floor));
        }

        for position in upcoming.by_ref().take(BATCH_SIZE) {
            scratch.level.prefetch(rows.at(position));
            scratch.level.prefetch(&priors[position as usize]);
        }

        add_row_sums(rows, scratch, &mut batch[..count]);
        floor = add_candidates(index, scratch, &batch[..count], floor, top_k);
        if are_factors_static && count < BATCH_SIZE {
            break;
        }
    }
    drop((unvisited, upcoming));
    scratch.marked = positions;

    scratch.candidates.retain(|candidate| !is_below(candidate.ceiling, floor));
    ties::thin_out(cx, index, scratch, top_k);
    scratch.candidates.len() == remaining_count
}

/// Inserts the positions of the remaining offers, except those that a sample of valuable ones outranks.
///
/// A catalogue's offers have no row to sum, so their bounds can be read sequentially, in the playbook's order.
fn mark_promising(
    cx: &DecisionContext<'_>,
    index: &OfferIndex,
    scratch: &mut Scratch,
    remaining: &Bits,
    top_k: usize,
    positions: &mut Bits,
) {
    let (rows, ceilings) = (&index.values.rows, &*index.values.plain_ceilings);
    let (priors, classes) = (cx.priors(), index.scopes.class_of());
    let factor_and_logit = |scratch: &Scratch, ix: usize| {
        let shift = if scratch.context.is_empty() { 0.0 } else { scratch.context[classes[ix] as usize] };
        let offset = scratch.offsets.get(ix).copied().unwrap_or_else(|| priors[ix] as f32);
        (ceilings[ix] + shift, offset + scratch.offset_slack)
    };

    scratch.candidates.clear();
    scratch.floors.clear();
    let mut floor = f32::NEG_INFINITY;
    for offer in rows.offers().filter(|offer| remaining.contains(*offer)).take(SAMPLED_PER_PLACE * top_k) {
        let (factor, logit) = factor_and_logit(scratch, offer as usize);
        floor = add_candidates(index, scratch, &[Visit { position: 0, offer, factor, logit }], floor, top_k);
    }

    for offer in remaining.iter() {
        let (factor, logit) = factor_and_logit(scratch, offer as usize);
        if !is_below(factor + logit.clamp(PROPENSITY_LOGARITHM_MIN, 0.0), floor) {
            positions.insert(rows.position(offer));
        }
    }
}

/// Adds the offers that reach the floor to `candidates`, and returns the new floor.
fn add_candidates(
    index: &OfferIndex,
    scratch: &mut Scratch,
    visits: &[Visit],
    mut floor: f32,
    top_k: usize,
) -> f32 {
    // The last factor and log-odds with their ceiling, which identical offers share.
    let mut last = (f32::NAN, f32::NAN, f32::NAN);
    for &Visit { offer, factor, logit, .. } in visits {
        if is_below(factor + propensity_ceiling(logit), floor) {
            continue;
        }
        if (factor, logit) != (last.0, last.1) {
            last = (factor, logit, factor + probability(f64::from(logit)).ln() as f32);
        }
        let ceiling = last.2;
        if is_below(ceiling, floor) {
            continue;
        }

        scratch.candidates.push(Candidate { offer, ceiling });
        let bound = ceiling - 2.0 * (index.affinity.slack[offer as usize] + scratch.offset_slack);
        if bound > floor && ceiling.is_finite() {
            floor = add_floor(&mut scratch.floors, bound, top_k);
        }
    }
    floor
}

/// False for a NaN bound, which must not prune its offer.
fn is_below(ceiling: f32, floor: f32) -> bool {
    ceiling < floor
}

/// A cheap upper bound of the logarithm of a probability. That function of the log-odds is concave, so it lies below its asymptotes and
/// its tangent at zero.
fn propensity_ceiling(logit: f32) -> f32 {
    let tangent = 0.5 * logit - LN_2;
    (if tangent < logit { tangent } else { logit }).clamp(PROPENSITY_LOGARITHM_MIN, 0.0)
}

/// What context weights, levers and a value formula add to an offer's ceiling in this decision.
fn factor_shift(index: &OfferIndex, scratch: &Scratch, offer: u32) -> f32 {
    let ix = offer as usize;
    let mut shift = 0.0;
    if !scratch.context.is_empty() {
        shift += scratch.context[index.scopes.class_of()[ix] as usize];
    }
    if index.values.formulas > 0 && index.values.varying.contains(offer) {
        shift += scratch.values[index.values.formula_of[&offer] as usize].ceiling();
    }
    shift
}

/// Keeps the best `top_k` lower bounds. Returns the smallest, or negative infinity while there are fewer.
fn add_floor(floors: &mut Vec<f32>, bound: f32, top_k: usize) -> f32 {
    let position = floors.partition_point(|other| *other >= bound);
    if position < top_k {
        floors.truncate(top_k - 1);
        floors.insert(position, bound);
    }
    floors.get(top_k - 1).copied().unwrap_or(f32::NEG_INFINITY)
}
