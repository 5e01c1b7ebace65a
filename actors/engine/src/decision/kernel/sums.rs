//! Short log-odds of many offers, in two forms.
//!
//! From rows: each survivor adds up what it looks at, whatever the customer has of it. From postings: each feature that the
//! customer has adds to everybody who looks at it, survivor or not. Few survivors favour rows, few matches favour postings.

use super::{ActiveFeature, Scratch, SumForm};
use playbook::index::OfferIndex;
use playbook::index::affinity::PostingLists;
use playbook::index::short::{Cut, Weighed};
use smallvec::SmallVec;

/// What a term costs in each form, in the same unit: benches/decision.rs measures it. Only their ratio matters.
const ROW_TERM_COST: f64 = 1.0;
const POSTING_COST: f64 = 1.0;
/// Sums side by side: additions take about four cycles, and two begin in each.
const LANES: usize = 8;
/// Rows that are fetched together: some 12 KB, which the nearest cache keeps until they are added up.
const ROWS_FETCHED: usize = 64;
/// What clearing the sum of one offer costs before postings are added.
const CLEAR_COST: f64 = 0.03;

/// Adds up the terms of the survivors (in a control group of the held out as well), without their priors.
pub fn add_up(index: &OfferIndex, scratch: &mut Scratch, form: SumForm, is_control: bool) {
    scratch.sums.resize(index.offers, 0.0);
    match form {
        SumForm::Rows => from_rows(index, scratch, is_control),
        SumForm::Postings => from_postings(index, scratch),
        SumForm::Cheaper if is_cheaper_by_rows(index, scratch, is_control) => {
            from_rows(index, scratch, is_control);
        }
        SumForm::Cheaper => from_postings(index, scratch),
    }
}

fn is_cheaper_by_rows(index: &OfferIndex, scratch: &Scratch, is_control: bool) -> bool {
    let wanted = if is_control { scratch.held_out.len() } else { scratch.survivors.len() };
    let row_length = index.affinity.rows.term_count() as f64 / index.offers.max(1) as f64;
    let postings = scratch.active.iter().map(|one| index.affinity.postings.list(one.feature).words.len());
    let postings: usize = postings.sum();
    let by_postings = postings as f64 * POSTING_COST + index.offers as f64 * CLEAR_COST;
    wanted as f64 * row_length * ROW_TERM_COST <= by_postings
}

fn from_rows(index: &OfferIndex, scratch: &mut Scratch, is_control: bool) {
    for ActiveFeature { feature, strength } in &scratch.active {
        scratch.short_strengths[*feature as usize] = *strength;
    }
    let wanted = if is_control { &scratch.held_out } else { &scratch.survivors };
    let rows = &index.affinity.rows;
    let (mut offers, mut fetched) = (wanted.iter(), SmallVec::<[u32; ROWS_FETCHED]>::new());
    loop {
        fetched.extend(offers.by_ref().take(ROWS_FETCHED));
        if fetched.is_empty() {
            break;
        }
        fetch_rows(rows, &fetched);
        for offer in fetched.drain(..) {
            scratch.sums[offer as usize] = sum_of(rows.list(offer), rows.cut, &scratch.short_strengths);
        }
    }
    for ActiveFeature { feature, .. } in &scratch.active {
        scratch.short_strengths[*feature as usize] = 0.0;
    }
}

/// Brings rows into the cache. In a node few of them are there, and a processor that has nothing else to do waits for many at once;
/// between two sums it would wait for each. Of a long row it finds the rest by itself.
fn fetch_rows(rows: &PostingLists, offers: &[u32]) {
    let some_words = |offer: &u32| match rows.list(*offer).words {
        [] => 0,
        words => words[0] ^ words[words.len() / 2] ^ words[words.len() - 1],
    };
    std::hint::black_box(offers.iter().map(some_words).fold(0, u32::wrapping_add));
}

/// Several sums side by side: one alone would wait for each of its additions.
fn sum_of(row: Weighed<'_>, cut: Cut, strengths: &[f32]) -> f32 {
    let term = |word: &u32| cut.steps(*word) * strengths[cut.number(*word) as usize];
    let (blocks, rest) = row.words.as_chunks::<LANES>();
    let mut sums = [0.0; LANES];
    for block in blocks {
        for (sum, one) in sums.iter_mut().zip(block) {
            *sum += term(one);
        }
    }
    (sums.iter().sum::<f32>() + rest.iter().map(term).sum::<f32>()) * row.step
}

fn from_postings(index: &OfferIndex, scratch: &mut Scratch) {
    scratch.sums.fill(0.0);
    let postings = &index.affinity.postings;
    for ActiveFeature { feature, strength } in &scratch.active {
        let Weighed { words, step } = postings.list(*feature);
        let strength = strength * step;
        for word in words {
            scratch.sums[postings.cut.number(*word) as usize] += postings.cut.steps(*word) * strength;
        }
    }
}
