//! Approximate log-odds of many offers, computed in one of two ways.
//!
//! By rows, each survivor sums over all its features. By postings, each of the customer's features adds to every offer that uses
//! it. Few survivors favour rows; few matches favour postings.

use super::{ActiveFeature, Scratch, SumStrategy};
use playbook::index::OfferIndex;
use playbook::index::affinity::PostingLists;
use playbook::index::quantised::{BitSplit, PackedTerms};
use smallvec::SmallVec;

/// The cost of a term in each form, in the same unit: benches/micro/decision.rs measures it. Only their ratio matters.
const ROW_TERM_COST: f64 = 1.0;
const POSTING_COST: f64 = 1.0;
/// Independent accumulators: an addition has a latency of about four cycles, and two start per cycle.
const LANES: usize = 8;
/// Rows per prefetch batch: about 12 KB, which stays in the L1 cache until it is summed.
pub const ROW_BATCH_SIZE: usize = 64;
/// The cost of clearing one offer's sum before postings are added.
const CLEAR_COST: f64 = 0.03;

/// Chooses the strategy. Postings are summed immediately for all offers; rows are summed on demand by [`sum_rows`].
pub fn prepare(index: &OfferIndex, scratch: &mut Scratch, strategy: SumStrategy, is_control: bool) {
    scratch.sums.resize(index.offer_count, 0.0);
    if strategy == SumStrategy::Rows
        || strategy == SumStrategy::Cheaper && is_cheaper_by_rows(index, scratch, is_control)
    {
        scratch.summed.reset(index.offer_count);
        for ActiveFeature { feature, strength } in &scratch.active {
            scratch.strengths_f32[*feature as usize] = *strength;
        }
    } else {
        scratch.summed.fill(index.offer_count);
        sum_postings(index, scratch);
    }
}

fn is_cheaper_by_rows(index: &OfferIndex, scratch: &Scratch, is_control: bool) -> bool {
    let row_count = if is_control { scratch.held_out.len() } else { scratch.survivors.len() };
    let row_length = index.affinity.rows.term_count() as f64 / index.offer_count.max(1) as f64;
    let by_rows = row_count as f64 * row_length * ROW_TERM_COST;
    let mut by_postings = index.offer_count as f64 * CLEAR_COST;
    // Stop early: a few common features usually decide the comparison, and each further one is a cache miss.
    by_rows <= by_postings
        || scratch.active.iter().any(|active| {
            by_postings += index.affinity.postings.list(active.feature).words.len() as f64 * POSTING_COST;
            by_rows <= by_postings
        })
}

/// Computes the missing sums, without priors, for at most [`ROW_BATCH_SIZE`] offers.
pub fn sum_rows(index: &OfferIndex, scratch: &mut Scratch, offers: impl Iterator<Item = u32>) {
    let rows = &index.affinity.rows;
    let missing: SmallVec<[u32; ROW_BATCH_SIZE]> =
        offers.filter(|offer| !scratch.summed.contains(*offer)).collect();
    prefetch_rows(rows, &missing);
    for &offer in &missing {
        scratch.sums[offer as usize] = sum_row(rows.list(offer), rows.split, &scratch.strengths_f32);
        scratch.summed.insert(offer);
    }
}

/// Prefetches rows, which are mostly cold in a node, so that their cache misses overlap. The hardware prefetcher loads the rest
/// of a long row.
fn prefetch_rows(rows: &PostingLists, offers: &[u32]) {
    let touch_row = |offer: &u32| match rows.list(*offer).words {
        [] => 0,
        words => words[0] ^ words[words.len() / 2] ^ words[words.len() - 1],
    };
    std::hint::black_box(offers.iter().map(touch_row).fold(0, u32::wrapping_add));
}

/// Uses several accumulators to hide the latency of additions.
fn sum_row(row: PackedTerms<'_>, split: BitSplit, strengths: &[f32]) -> f32 {
    // One bounds check for the row instead of one for each term.
    let strengths = &strengths[..split.index_count()];
    let term = |word: &u32| split.steps(*word) * strengths[*word as usize & (strengths.len() - 1)];
    let (blocks, rest) = row.words.as_chunks::<LANES>();
    let mut sums = [0.0; LANES];
    for block in blocks {
        for (sum, packed) in sums.iter_mut().zip(block) {
            *sum += term(packed);
        }
    }
    (sums.iter().sum::<f32>() + rest.iter().map(term).sum::<f32>()) * row.step
}

fn sum_postings(index: &OfferIndex, scratch: &mut Scratch) {
    scratch.sums.fill(0.0);
    for ActiveFeature { feature, strength } in &scratch.active {
        index.affinity.postings.add_to(*feature, *strength, &mut scratch.sums);
    }
}
