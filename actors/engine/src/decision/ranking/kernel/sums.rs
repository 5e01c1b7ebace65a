//! Approximate log-odds of many offers, computed in one of two ways.
//!
//! By rows, each survivor sums over all its features, with vector instructions. By postings, each of the customer's features adds to every
//! offer that uses it. Few survivors favour rows; few matches favour postings.
//!
//! The last bits of these sums depend on the processor. They only prune, within an error bound that holds for any order of the additions, so
//! decisions do not.

use super::{ActiveFeature, Scratch, SumStrategy};
use fearless_simd::prelude::*;
use fearless_simd::{f32x8, i16x8};
use playbook::index::OfferIndex;
use playbook::index::rows::{ROW_FEATURES, TermBlock};

/// The cost of a term in each form, in the same unit: benches/micro/decision.rs measures it. Only their ratio matters.
const ROW_TERM_COST: f64 = 0.5;
const POSTING_COST: f64 = 1.0;
/// The cost of clearing one offer's sum before postings are added.
const CLEAR_COST: f64 = 0.03;

/// Chooses the strategy. Postings are summed immediately for all offers; rows are summed on demand by [`sum_row`].
pub fn prepare(index: &OfferIndex, scratch: &mut Scratch, strategy: SumStrategy, is_control: bool) {
    scratch.sums_rows = strategy == SumStrategy::Rows
        || strategy == SumStrategy::Cheaper && is_cheaper_by_rows(index, scratch, is_control);

    for &ActiveFeature { feature, strength } in &scratch.active {
        if scratch.sums_rows && (feature as usize) < ROW_FEATURES {
            scratch.row_strengths[feature as usize] = strength;
        } else {
            scratch.posting_sums.resize(index.offer_count, 0.0);
            index.affinity.postings.add_to(feature, strength, &mut scratch.posting_sums);
        }
    }
}

fn is_cheaper_by_rows(index: &OfferIndex, scratch: &Scratch, is_control: bool) -> bool {
    let row_count = if is_control { scratch.held_out.len() } else { scratch.survivors.len() };
    let row_length = index.values.rows.term_count() as f64 / index.offer_count.max(1) as f64;
    let by_rows = row_count as f64 * row_length * ROW_TERM_COST;
    let mut by_postings = index.offer_count as f64 * CLEAR_COST;
    // Stop early: a few common features usually decide the comparison, and each further one is a cache miss.
    scratch.active.iter().any(|active| {
        by_postings += index.affinity.postings.list(active.feature).words.len() as f64 * POSTING_COST;
        by_rows <= by_postings
    })
}

/// Always inlined, so that it is compiled with the instructions of the caller's level.
#[inline(always)]
pub fn sum_row<S: Simd>(
    simd: S,
    (blocks, step): (&[TermBlock], f32),
    strengths: &[f32; ROW_FEATURES],
) -> f32 {
    let mut sums = f32x8::splat(simd, 0.0);
    for block in blocks {
        let gathered = f32x8::simd_from(simd, block.features.map(|feature| strengths[usize::from(feature)]));
        let (low, high) = simd.widen_i16x8(i16x8::simd_from(simd, block.weights));
        sums = simd.cvt_f32_i32x8(simd.combine_i32x4(low, high)).mul_add(gathered, sums);
    }
    simd.reduce_sum_f32x8(sums) * step
}
