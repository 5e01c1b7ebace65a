//! Bounds can't separate offers whose scores are equal. Of each set of identical ones, only those that win the tie need a score.

use super::Scratch;
use super::candidates::Candidate;
use crate::decision::context::DecisionContext;
use playbook::arms::seeded_tie_break;
use playbook::index::OfferIndex;
use std::cmp::Reverse;

/// With fewer candidates per place, scoring all of them is cheaper.
const CANDIDATES_PER_PLACE: usize = 4;
/// Sets beyond one per place. Candidates that fit in none are kept.
const SPARE_SETS: usize = 32;
/// The affinity class of offers none of whose affinities applies.
const UNMATCHED: u32 = u32::MAX;

/// An offer's hash and index, which order it among its equals.
type Rank = (Reverse<u64>, u32);

/// Everything that an offer's priority depends on.
#[derive(Clone, Copy, PartialEq)]
struct Identity {
    factor_class: u32,
    affinity_class: u32,
    learned_class: u32,
    prior_bits: u64,
}

/// Keeps the first `top_k` candidates of each set of identical offers.
pub fn thin_out(cx: &DecisionContext<'_>, index: &OfferIndex, scratch: &mut Scratch, top_k: usize) {
    if scratch.candidates.len() <= CANDIDATES_PER_PLACE * top_k {
        return;
    }

    let matched = &mut scratch.marked;
    matched.reset(index.offer_count);
    let postings = &index.affinity.postings;
    for active in &scratch.active {
        postings
            .list(active.feature)
            .words
            .iter()
            .for_each(|word| matched.insert(postings.split.index(*word)));
    }

    let priors = cx.priors();
    let learned_classes = &cx.ranking().tie_classes[..];
    let customer = cx.inputs.customer.id();
    let mut sets: Vec<(Identity, Vec<Rank>)> = Vec::new();
    let mut current = 0;
    scratch.candidates.retain(|&Candidate { offer, .. }| {
        let ix = offer as usize;
        let key = &index.tie_keys[ix];
        let identity = Identity {
            factor_class: key.factor_class,
            affinity_class: if matched.contains(offer) { key.affinity_class } else { UNMATCHED },
            learned_class: learned_classes.get(ix).copied().unwrap_or(0),
            prior_bits: priors[ix].to_bits(),
        };
        if sets.get(current).is_none_or(|(other, _)| *other != identity) {
            current = sets.iter().position(|(other, _)| *other == identity).unwrap_or(sets.len());
            if current == top_k + SPARE_SETS {
                return true;
            }
            if current == sets.len() {
                sets.push((identity, Vec::new()));
            }
        }

        let winners = &mut sets[current].1;
        let rank = (Reverse(seeded_tie_break(key.seed, customer)), offer);
        if winners.get(top_k - 1).is_none_or(|last| rank < *last) {
            winners.truncate(top_k - 1);
            winners.insert(winners.partition_point(|other| *other < rank), rank);
        }
        false
    });

    let winners = sets.into_iter().flat_map(|(_, winners)| winners);
    scratch.candidates.extend(winners.map(|(_, offer)| Candidate { offer, ceiling: f32::INFINITY }));
}
