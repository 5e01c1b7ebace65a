//! Exploration: samples the offer to rank first, and computes each offer's probability at its rank.
//!
//! The base tier samples uniformly from the best offers. A learned model uses inverse gap weighting (Foster and Rakhlin 2020):
//! the larger an offer's gap to the best, and the more data there is, the less often it is tried. An offer whose gap may be noise
//! is tried more often, and so is one with far fewer outcomes than the others. One sample in ten is uniform over all eligible
//! offers, or half of them over those without history. Sampling is seeded by the decision id, so it can be replayed.

use crate::decision::context::DecisionContext;
use crate::decision::ranking::arbitration::ScoredOffer;
use crate::state::Revision;
use learning::OfferModel;
use playbook::arms;
use playbook::base::limits::ITEMS_MAX;
use playbook::index::bits::Bits;
use smallvec::SmallVec;

/// The share of samples that are uniform over all eligible offers.
const UNIFORM_SHARE: f64 = 0.1;
/// Sampling concentrates on the best offer by this factor times the square root of the training outcomes.
const GAP_SCALE: f64 = 10.0;
/// The pseudo-count of a new offer, which inherits from the others.
const PRIOR_OUTCOMES: f64 = 20.0;
/// An offer loses its minimum weight, and keeps only its share of the uniform samples, once its impressions would have earned the best
/// offer this many acceptances.
const FLOOR_ACCEPTANCES: f64 = 30.0;

/// The offers that passed all checks and have a positive value, including the lead.
#[derive(Clone, Copy, Debug, Default)]
pub struct CandidatePool {
    pub count: usize,
    /// How many of them are new: history says nothing about them, and they have few outcomes.
    new_count: usize,
    /// The index of the one that this decision may explore; `None` if exploration does not need one.
    pub sampled_ix: Option<usize>,
}

impl CandidatePool {
    pub(crate) fn new(cx: &DecisionContext<'_>, candidates: &Bits) -> CandidatePool {
        let count = candidates.len();
        if count == 0 || !cx.explores_all_offers() {
            return CandidatePool::unsampled(count);
        }

        let mut new_offers = cx.ranking().new_offers.clone().unwrap_or_default();
        new_offers.intersect(candidates);
        let new_count = new_offers.len();

        let sampled = if new_count == 0 {
            candidates.nth(arms::sample_offer_index(cx.decision_id(), count))
        } else {
            let draw = arms::sample_offer_index(cx.decision_id(), 2 * count * new_count);
            if draw.is_multiple_of(2) {
                candidates.nth(draw / 2 % count)
            } else {
                new_offers.nth(draw / 2 % new_count)
            }
        };
        CandidatePool { count, new_count, sampled_ix: sampled.map(|offer| offer as usize) }
    }

    pub(crate) fn unsampled(count: usize) -> CandidatePool {
        CandidatePool { count, new_count: 0, sampled_ix: None }
    }

    /// The probability of sampling any one offer, and what a new one has in addition, given that the decision explores.
    fn probabilities(&self, listed_count: usize) -> [f64; 2] {
        let per_offer = UNIFORM_SHARE / self.count.max(listed_count) as f64;
        if self.new_count == 0 {
            [per_offer, 0.0]
        } else {
            [per_offer / 2.0, UNIFORM_SHARE / 2.0 / self.new_count as f64]
        }
    }
}

/// The exploration distribution of one decision.
#[derive(Debug)]
#[allow(clippy::large_enum_variant, reason = "lives on the stack, for one decision")]
pub(crate) enum ExplorationSampler {
    /// Uniform over the best offers.
    Uniform { share: f64, pool_size: usize },
    /// Inverse gap weighting.
    Weighted {
        share: f64,
        /// The probability of each list position, given that the decision explores.
        probabilities: SmallVec<f64, ITEMS_MAX>,
        /// The total probability of the unlisted offers.
        unlisted_total: f64,
        /// The part of each position's probability that is due to uniform samples.
        uniform: SmallVec<f64, ITEMS_MAX>,
        /// See [`CandidatePool::probabilities`].
        per_unlisted: [f64; 2],
    },
}

impl ExplorationSampler {
    /// The distribution for `list`, sorted best first, out of the pool.
    pub(crate) fn new(
        cx: &DecisionContext<'_>,
        list: &[ScoredOffer],
        pool: &CandidatePool,
        share: f64,
    ) -> ExplorationSampler {
        let by_gap = match cx.learned_model() {
            Some(learned) if !list.is_empty() => weigh_gaps(cx, learned.model, list),
            None if cx.explores_all_offers() && (1..pool.count).contains(&list.len()) => {
                std::iter::repeat_n(1.0 / list.len() as f64, list.len()).collect()
            }
            _ => return ExplorationSampler::Uniform { share, pool_size: list.len() },
        };

        let per_unlisted = pool.probabilities(list.len());
        let uniform: SmallVec<_, _> =
            list.iter().map(|scored| uniform_probability(per_unlisted, is_new(cx, scored.ix))).collect();
        let probabilities = by_gap
            .iter()
            .zip(&uniform)
            .map(|(by_gap, uniform)| (1.0 - UNIFORM_SHARE) * by_gap + uniform)
            .collect();

        let listed_new = list.iter().filter(|scored| is_new(cx, scored.ix)).count();
        let unlisted_total = per_unlisted[0] * pool.count.saturating_sub(list.len()) as f64
            + per_unlisted[1] * pool.new_count.saturating_sub(listed_new) as f64;
        ExplorationSampler::Weighted { share, probabilities, unlisted_total, uniform, per_unlisted }
    }

    /// The offer that this decision samples from all candidates; `None` if it samples from the best offers or does not explore.
    pub(crate) fn sample_uniform(&self, decision_id: &str, pool: &CandidatePool) -> Option<usize> {
        match self {
            ExplorationSampler::Weighted { share, .. }
                if arms::explores(decision_id, *share)
                    && arms::uniform_exploration_sample(decision_id) < UNIFORM_SHARE =>
            {
                pool.sampled_ix
            }
            _ => None,
        }
    }

    /// The list position to move to the front; `None` if this decision does not explore.
    pub(crate) fn sample_position(
        &self,
        decision_id: &str,
        sampled_ix: Option<usize>,
        list: &[ScoredOffer],
    ) -> Option<usize> {
        match self {
            ExplorationSampler::Uniform { share, pool_size } => {
                arms::sample_explored_rank(decision_id, *share, *pool_size)
            }
            ExplorationSampler::Weighted { share, probabilities, uniform, .. } => {
                if !arms::explores(decision_id, *share) {
                    return None;
                }
                if let Some(position) =
                    sampled_ix.and_then(|sampled_ix| list.iter().position(|scored| scored.ix == sampled_ix))
                {
                    return Some(position);
                }
                let mut remaining = arms::rank_sample(decision_id) * (1.0 - UNIFORM_SHARE);
                let advance = |(probability, uniform): &(&f64, &f64)| {
                    remaining -= *probability - *uniform;
                    remaining >= 0.0
                };
                Some(
                    probabilities
                        .iter()
                        .zip(uniform)
                        .take_while(advance)
                        .count()
                        .min(probabilities.len() - 1),
                )
            }
        }
    }

    /// The probability, over all decision ids, that the offer at position `ranked_at` is shown at position `shown_at`.
    pub(crate) fn shown_probability(&self, ranked_at: usize, shown_at: usize) -> f64 {
        match self {
            ExplorationSampler::Uniform { share, pool_size } => {
                arms::shown_probability(ranked_at, shown_at, *share, *pool_size)
            }
            ExplorationSampler::Weighted { share, probabilities, unlisted_total, .. } => {
                let exploit_share = 1.0 - share;
                if shown_at == 0 {
                    return share * probabilities[ranked_at]
                        + if ranked_at == 0 { exploit_share } else { 0.0 };
                }
                // An offer stays where it is when a better one moves to the front, and goes one back when a later one does.
                let before: f64 = probabilities[..ranked_at].iter().sum();
                if ranked_at == shown_at {
                    exploit_share + share * before
                } else {
                    share * (probabilities[ranked_at + 1..].iter().sum::<f64>() + unlisted_total)
                }
            }
        }
    }

    /// The probability with which an offer that is not in the list is shown first.
    pub(crate) fn unlisted_probability(&self, is_new: bool) -> f64 {
        match self {
            ExplorationSampler::Uniform { .. } => 0.0,
            ExplorationSampler::Weighted { share, per_unlisted, .. } => {
                share * uniform_probability(*per_unlisted, is_new)
            }
        }
    }
}

/// Whether an offer is among the new ones of [`CandidatePool`].
pub(crate) fn is_new(cx: &DecisionContext<'_>, offer_ix: usize) -> bool {
    cx.ranking().new_offers.as_ref().is_some_and(|offers| offers.contains(offer_ix as u32))
}

fn uniform_probability([per_offer, per_new]: [f64; 2], is_new: bool) -> f64 {
    if is_new { per_offer + per_new } else { per_offer }
}

/// The probability of each position of a list that is not empty.
fn weigh_gaps(
    cx: &DecisionContext<'_>,
    model: &OfferModel,
    list: &[ScoredOffer],
) -> SmallVec<f64, ITEMS_MAX> {
    let best = &list[0];
    let gap_scale = GAP_SCALE * (model.outcomes(&cx.inputs.request.channel) as f64).sqrt();
    let gap = |scored: &ScoredOffer| (best.propensity * (1.0 - scored.priority / best.priority)).max(0.0);
    let with_outcomes = |scored: &ScoredOffer| Some((*scored, model.offer_outcome_count(scored.ix)?));
    let mean =
        list.iter().filter_map(|scored| model.offer_outcome_count(scored.ix)).map(f64::from).sum::<f64>()
            / list.len() as f64;
    let weight = |scored: &ScoredOffer| {
        let uncertainty = with_outcomes(best)
            .zip(with_outcomes(scored))
            .map_or(0.0, |(best, scored)| gap_uncertainty(best, scored));
        let outcomes = model.offer_outcome_count(scored.ix).filter(|_| cx.revision >= Revision::R1);
        let floor = outcomes.map_or(0.0, |outcomes| floor(outcomes, mean, best.propensity));
        uncertainty.max(floor).max(1.0 / (list.len() as f64 + gap_scale * gap(scored)))
    };
    let mut weights: SmallVec<f64, ITEMS_MAX> = list.iter().map(weight).collect();
    let others: f64 = weights[1..].iter().sum();
    weights.iter_mut().for_each(|weight| *weight /= others.max(1.0));
    weights[0] = (1.0 - others).max(0.0);
    weights
}

/// The minimum weight of an offer with `outcomes` outcomes, where the listed offers average `mean`. An offer that is clearly worse on
/// average may be the best for a minority, and only its own outcomes can show that.
fn floor(outcomes: u32, mean: f64, best_propensity: f64) -> f64 {
    let outcomes_needed = (mean / 2.0).min(FLOOR_ACCEPTANCES / best_propensity);
    (1.0 - f64::from(outcomes) / outcomes_needed.max(1.0)).max(0.0)
}

/// How plausibly the gap between two offers is noise, given their outcome counts: 1 at no gap, with Gaussian decay in standard
/// errors.
fn gap_uncertainty(best: (ScoredOffer, u32), other: (ScoredOffer, u32)) -> f64 {
    let variance = |(scored, outcomes): (ScoredOffer, u32)| {
        scored.priority.powi(2) * (1.0 / scored.propensity - 1.0) / (f64::from(outcomes) + PRIOR_OUTCOMES)
    };
    let gap = (best.0.priority - other.0.priority).max(0.0);
    (-gap * gap / (2.0 * (variance(best) + variance(other)))).exp()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gap_is_uncertain_while_either_offer_has_few_outcomes() {
        let check = |best: (f64, u32), other: (f64, u32), expected: f64| {
            let with_outcomes = |(propensity, outcomes): (f64, u32)| {
                let context_weight = 1.0;
                let value = 7.0;
                let lever = 1.0;
                let priority = 7.0 * propensity;
                (ScoredOffer { ix: 0, propensity, context_weight, value, lever, priority }, outcomes)
            };
            let uncertainty = gap_uncertainty(with_outcomes(best), with_outcomes(other));
            assert!((uncertainty - expected).abs() < 1e-3, "{best:?} {other:?}: {uncertainty}");
        };
        check((0.4, 5_000), (0.4, 5_000), 1.0);
        check((0.4, 5_000), (0.3, 0), 0.623);
        check((0.4, 0), (0.3, 5_000), 0.660);
        check((0.4, 5_000), (0.3, 5_000), 0.0);
    }

    #[test]
    fn a_starved_offer_has_a_floor_whatever_its_gap() {
        let floors = [(0, 800.0), (100, 800.0), (400, 800.0), (240, 1e6), (480, 1e6)];
        assert_eq!(floors.map(|(outcomes, mean)| floor(outcomes, mean, 0.0625)), [1.0, 0.75, 0.0, 0.5, 0.0]);
    }

    /// Samples many decisions and counts how often each offer ranks first.
    #[test]
    fn reported_probabilities_match_sampled_frequencies() {
        let probabilities: SmallVec<f64, ITEMS_MAX> = [0.56, 0.25, 0.15].into_iter().collect();
        // Five offers are eligible and three are listed. Uniform sampling gives each a probability of 0.1 / 5.
        let sampler = ExplorationSampler::Weighted {
            share: 0.5,
            probabilities,
            unlisted_total: 0.04,
            uniform: SmallVec::from([0.02; 3]),
            per_unlisted: [0.02, 0.0],
        };
        let scored = |ix| ScoredOffer {
            ix,
            propensity: 0.0,
            context_weight: 1.0,
            value: 1.0,
            lever: 1.0,
            priority: 0.0,
        };
        let list = [scored(0), scored(1), scored(2)];
        let mut first_counts = [0u32; 3];
        let decisions = 40_000;
        for n in 0..decisions {
            let id = format!("d-{n}");
            first_counts[sampler.sample_position(&id, None, &list).unwrap_or(0)] += 1;
        }
        // No uniform sample is passed in, so the gap weights are renormalised over the remaining 0.9.
        for (position, expected) in [(1, 0.5 * 0.23 / 0.9), (2, 0.5 * 0.13 / 0.9)] {
            let frequency = f64::from(first_counts[position]) / f64::from(decisions);
            assert!((frequency - expected).abs() < 0.01, "{position}: {frequency} for {expected}");
        }
        let listed_total: f64 = (0..3).map(|best| sampler.shown_probability(best, 0)).sum();
        assert!(
            (listed_total + 2.0 * sampler.unlisted_probability(false) - 1.0).abs() < 1e-9,
            "{listed_total}: some offer is always first"
        );
        assert!((sampler.shown_probability(1, 1) - (0.5 + 0.5 * 0.56)).abs() < 1e-12);
        assert!((sampler.shown_probability(1, 2) - 0.5 * (0.15 + 0.04)).abs() < 1e-12);
    }
}
