//! Finds the few offers that may be among the best.
//!
//! Each offer has a lower and an upper bound on its log priority. An offer whose upper bound is below k lower bounds is not in the top k.

use super::plain_scan::scan_plain;
use super::row_scan::scan_rows;
use super::{Scratch, ties};
use crate::decision::context::DecisionContext;
use crate::decision::ranking::propensity::{PROPENSITY_LOGARITHM_MIN, probability};
use fearless_simd::dispatch;
use playbook::index::OfferIndex;
use playbook::index::bits::Bits;
use std::f32::consts::LN_2;

/// With fewer remaining offers per place, visiting their rows costs less than a pass over the catalogue.
const FEW_PER_PLACE: usize = 24;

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
    pub offer: u32,
    /// Upper bound of the logarithm of C x V x L.
    pub factor: f32,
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

fn find_by_bounds(
    cx: &DecisionContext<'_>,
    index: &OfferIndex,
    scratch: &mut Scratch,
    remaining: &Bits,
    top_k: usize,
) -> bool {
    let remaining_count = remaining.len();
    let mut positions = std::mem::take(&mut scratch.marked);
    positions.reset(index.offer_count);
    scratch.candidates.clear();
    scratch.floors.clear();

    let mut floor = f32::NEG_INFINITY;
    if index.values.plain_ceilings.is_empty() || remaining_count < FEW_PER_PLACE * top_k {
        dispatch!(scratch.level.0, _ => {
            for offer in remaining.members(&mut scratch.members) {
                positions.insert(index.values.rows.position(*offer));
            }
        });
    } else {
        floor = scan_plain(cx, index, scratch, remaining, top_k, &mut positions);
    }
    floor = scan_rows(cx, index, scratch, &positions, floor, top_k);
    scratch.marked = positions;

    scratch.candidates.retain(|candidate| !is_below(candidate.ceiling, floor));
    ties::thin_out(cx, index, scratch, top_k);
    scratch.candidates.len() == remaining_count
}

/// Adds the offers that reach the floor to `candidates`, and returns the new floor.
pub fn add_candidates(
    index: &OfferIndex,
    scratch: &mut Scratch,
    visits: &[Visit],
    mut floor: f32,
    top_k: usize,
) -> f32 {
    // The last factor and log-odds with their ceiling, which identical offers share.
    let mut last = (f32::NAN, f32::NAN, f32::NAN);
    for &Visit { offer, factor, logit } in visits {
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
            floor = floor.max(add_floor(&mut scratch.floors, bound, top_k));
        }
    }
    floor
}

/// False for a NaN bound, which must not prune its offer.
#[inline(always)]
pub fn is_below(ceiling: f32, floor: f32) -> bool {
    ceiling < floor
}

/// A cheap upper bound of the logarithm of a probability. That function of the log-odds is concave, so it lies below its asymptotes and
/// its tangent at zero.
fn propensity_ceiling(logit: f32) -> f32 {
    let tangent = 0.5 * logit - LN_2;
    (if tangent < logit { tangent } else { logit }).clamp(PROPENSITY_LOGARITHM_MIN, 0.0)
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
