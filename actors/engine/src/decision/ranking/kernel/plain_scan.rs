//! Visits a catalogue's offers. They have no row to sum, so their bounds are read in the playbook's order, 64 at a time.

use super::Scratch;
use super::candidates::{Visit, add_candidates};
use crate::decision::context::DecisionContext;
use crate::decision::ranking::propensity::PROPENSITY_LOGARITHM_MIN;
use fearless_simd::prelude::*;
use fearless_simd::{dispatch, f32x8};
use playbook::index::OfferIndex;
use playbook::index::bits::{Bits, set_bits};

/// The valuable offers per place from which a first floor is taken. Without it, a table in ascending order of price would raise the floor at
/// every row.
const SAMPLED_PER_PLACE: usize = 2;
const WORD_OFFERS: usize = 64;

/// Adds the remaining plain offers that reach the floor to `candidates`, and the other offers' positions to `positions`. Returns the floor.
pub fn scan_plain(
    cx: &DecisionContext<'_>,
    index: &OfferIndex,
    scratch: &mut Scratch,
    remaining: &Bits,
    top_k: usize,
    positions: &mut Bits,
) -> f32 {
    let (rows, ceilings) = (&index.values.rows, &*index.values.plain_ceilings);
    let (priors, classes) = (cx.priors(), index.scopes.class_of());
    let visit = |scratch: &Scratch, offer: u32| {
        let ix = offer as usize;
        let shift = if scratch.context.is_empty() { 0.0 } else { scratch.context[classes[ix] as usize] };
        let offset = scratch.offsets.get(ix).copied().unwrap_or_else(|| priors[ix] as f32);
        Visit { offer, factor: ceilings[ix] + shift, logit: offset + scratch.offset_slack }
    };

    let mut floor = f32::NEG_INFINITY;
    for offer in rows.offers().filter(|offer| remaining.contains(*offer)).take(SAMPLED_PER_PLACE * top_k) {
        floor = add_candidates(index, scratch, &[visit(scratch, offer)], floor, top_k);
    }
    // The sample is visited again below, and no offer may count twice towards the floor.
    scratch.candidates.clear();
    scratch.floors.clear();

    let shifts = scratch.context.iter().map(|shift| if shift.is_nan() { f32::INFINITY } else { *shift });
    let shift_max = shifts.reduce(f32::max).unwrap_or(0.0);
    let mut visits = [Visit::default(); WORD_OFFERS];
    let mut rounded_priors = [0.0; WORD_OFFERS];

    dispatch!(scratch.level.0, simd => {
        for (first, &word) in (0..).step_by(WORD_OFFERS).zip(remaining.words()).filter(|(_, word)| **word != 0) {
            let offsets = if scratch.offsets.is_empty() {
                rounded_priors.iter_mut().zip(&priors[first..]).for_each(|(to, prior)| *to = *prior as f32);
                Some(&rounded_priors)
            } else {
                scratch.offsets[first..].first_chunk()
            };
            // All offers of an incomplete last word are visited.
            let hopeless = ceilings[first..].first_chunk().zip(offsets).map_or(0, |(ceilings, offsets)| {
                below_floor(simd, (ceilings, shift_max), (offsets, scratch.offset_slack), floor)
            });

            let mut count = 0;
            for offer in set_bits([word & !hopeless].into_iter()).map(|bit| first as u32 + bit) {
                if ceilings[offer as usize] == f32::INFINITY {
                    positions.insert(rows.position(offer));
                } else {
                    visits[count] = visit(scratch, offer);
                    count += 1;
                }
            }
            if count > 0 {
                floor = add_candidates(index, scratch, &visits[..count], floor, top_k);
            }
        }
    });
    floor
}

/// One bit for each offer that can't reach the floor. A probability is below its odds, and a NaN prunes nothing.
#[inline(always)]
fn below_floor<S: Simd>(
    simd: S,
    (ceilings, shift): (&[f32; WORD_OFFERS], f32),
    (offsets, slack): (&[f32; WORD_OFFERS], f32),
    floor: f32,
) -> u64 {
    let floor = f32x8::splat(simd, floor);

    let mut bits = 0;
    for (ix, (ceilings, offsets)) in ceilings.as_chunks().0.iter().zip(offsets.as_chunks().0).enumerate() {
        let factor = f32x8::simd_from(simd, *ceilings) + shift;
        let logit = f32x8::simd_from(simd, *offsets) + slack;

        let by_odds = simd.simd_lt_f32x8(factor + logit, floor);
        let at_minimum = simd.simd_lt_f32x8(factor + PROPENSITY_LOGARITHM_MIN, floor);
        let when_certain = simd.simd_lt_f32x8(factor, floor);
        bits |= simd.to_bitmask_mask32x8(by_odds & at_minimum | when_certain) << (8 * ix);
    }
    bits
}
