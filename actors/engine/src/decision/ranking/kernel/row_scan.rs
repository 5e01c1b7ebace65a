//! Visits offers in the order of their rows, the most valuable first, so that the floor rises early.
//!
//! A probability is at most 1, so an offer whose other factors are below the floor needs no sum. For the others, one comparison of the sum
//! nearly always shows that they can't reach it.

use super::Scratch;
use super::candidates::{Visit, add_candidates, is_below};
use super::sums::sum_row;
use crate::decision::context::DecisionContext;
use fearless_simd::dispatch;
use fearless_simd::prelude::*;
use playbook::index::OfferIndex;
use playbook::index::bits::Bits;
use playbook::index::rows::Rows;

/// The rows that share one threshold for their log-odds.
const CHUNK_ROWS: usize = 32;
/// Rows are mostly cold in a node, so each is prefetched this many rows ahead: their sums take about as long as a read from memory.
const PREFETCH_DISTANCE: usize = 16;
/// From this gap between an offer's factors and the floor, even the smallest probability may close it.
const GAP_MAX: f32 = 13.0;
/// Covers the rounding of the threshold.
const THRESHOLD_SLACK: f32 = 1e-4;

/// Adds the offers at these positions that reach the floor to `candidates`, and returns the new floor.
pub fn scan_rows(
    cx: &DecisionContext<'_>,
    index: &OfferIndex,
    scratch: &mut Scratch,
    positions: &Bits,
    mut floor: f32,
    top_k: usize,
) -> f32 {
    let (rows, priors, level) = (&index.values.rows, cx.row_priors(), scratch.level);
    let are_factors_static = scratch.context.is_empty() && index.values.formulas == 0;
    let mut buffer = std::mem::take(&mut scratch.members);

    dispatch!(level.0, simd => {
        let positions = positions.members(&mut buffer);
        let mut kept = [0; CHUNK_ROWS];
        let mut visits = [Visit::default(); CHUNK_ROWS];

        for (start, chunk) in (0..).step_by(CHUNK_ROWS).zip(positions.chunks(CHUNK_ROWS)) {
            let (chunk, factor_max) = if are_factors_static {
                (chunk, rows.at(chunk[0]).ceiling)
            } else {
                keep_valuable(index, scratch, chunk, floor, &mut kept)
            };
            if are_factors_static && is_below(factor_max, floor) {
                break;
            }

            for position in positions.iter().skip(start + 2 * CHUNK_ROWS).take(CHUNK_ROWS).step_by(2) {
                level.prefetch(rows.span(*position));
                level.prefetch(&priors[*position as usize]);
            }
            if let Some(position) = positions.get(start + 2 * CHUNK_ROWS) {
                level.prefetch(rows.at(*position));
            }

            let upcoming = positions.get(start + PREFETCH_DISTANCE..).unwrap_or_default();
            let threshold = logit_min(factor_max - floor);
            let count = keep_likely(simd, (rows, priors), scratch, (chunk, upcoming), threshold, &mut visits);

            for visit in &mut visits[..count] {
                // So far it has been the position.
                let position = visit.offer;
                (visit.offer, visit.factor) = (rows.at(position).offer, factor(index, scratch, position));
            }
            floor = add_candidates(index, scratch, &visits[..count], floor, top_k);
        }
    });

    scratch.members = buffer;
    floor
}

/// The positions whose factors reach the floor, and the largest of these.
#[inline(always)]
fn keep_valuable<'a>(
    index: &OfferIndex,
    scratch: &Scratch,
    chunk: &[u32],
    floor: f32,
    kept: &'a mut [u32; CHUNK_ROWS],
) -> (&'a [u32], f32) {
    let mut count = 0;
    let mut factor_max = f32::NEG_INFINITY;
    for &position in chunk {
        let factor = factor(index, scratch, position);
        factor_max = factor_max.max(if factor.is_nan() { f32::INFINITY } else { factor });
        kept[count] = position;
        count += usize::from(!is_below(factor, floor));
    }
    (&kept[..count], factor_max)
}

/// Writes the position and log-odds of each row that reaches the threshold, and returns their number. No branch depends on a sum.
#[inline(always)]
fn keep_likely<S: Simd>(
    simd: S,
    (rows, priors): (&Rows, &[f32]),
    scratch: &Scratch,
    (chunk, upcoming): (&[u32], &[u32]),
    threshold: f32,
    visits: &mut [Visit; CHUNK_ROWS],
) -> usize {
    let strengths = scratch.row_strengths.first_chunk().expect("sized by `reset`");
    let has_sums_by_offer = !scratch.offsets.is_empty() || !scratch.posting_sums.is_empty();

    let mut count = 0;
    for (ix, &position) in chunk.iter().enumerate() {
        let mut logit = priors[position as usize];
        if has_sums_by_offer {
            let offer = rows.at(position).offer as usize;
            logit = scratch.offsets.get(offer).copied().unwrap_or(logit)
                + scratch.posting_sums.get(offer).unwrap_or(&0.0)
                + scratch.offset_slack;
        }

        if scratch.sums_rows {
            if let Some(later) = upcoming.get(ix) {
                scratch.level.prefetch_start(rows.terms(*later).0);
            }
            logit += sum_row(simd, rows.terms(position), strengths);
        }

        visits[count % CHUNK_ROWS] = Visit { offer: position, factor: 0.0, logit };
        count += usize::from(!is_below(logit, threshold));
    }
    count
}

/// A lower bound of the log-odds whose probability has the logarithm `-gap`.
fn logit_min(gap: f32) -> f32 {
    if (0.0..GAP_MAX).contains(&gap) {
        -(gap + THRESHOLD_SLACK).exp_m1().ln() - THRESHOLD_SLACK
    } else {
        f32::NEG_INFINITY
    }
}

/// A row's ceiling, with what context weights, levers and a value formula add to it in this decision.
#[inline(always)]
fn factor(index: &OfferIndex, scratch: &Scratch, position: u32) -> f32 {
    let row = index.values.rows.at(position);

    let mut shift = 0.0;
    if !scratch.context.is_empty() {
        shift += scratch.context[index.scopes.class_of()[row.offer as usize] as usize];
    }
    if index.values.formulas > 0 && index.values.varying.contains(row.offer) {
        shift += scratch.values[index.values.formula_of[&row.offer] as usize].ceiling();
    }
    row.ceiling + shift
}
