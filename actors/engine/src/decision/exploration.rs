//! Exploration: samples the offer to rank first, and computes each offer's probability at its rank.
//!
//! The base tier samples uniformly from the best offers. A learned model uses inverse gap weighting (Foster and Rakhlin 2020):
//! the larger an offer's gap to the best, and the more data there is, the less often it is tried. An offer whose gap may be noise
//! is tried more often, and so is one with far fewer outcomes than the others. One sample in ten is uniform over all eligible
//! offers. Sampling is seeded by the decision id, so it can be replayed.

use crate::decision::Revision;
use crate::decision::Selection;
use crate::decision::arbitration::ScoredOffer;
use crate::decision::offer_checks::Case;
use learning::OfferModel;
use playbook::arms;
use playbook::base::limits::ITEMS_MAX;
use smallvec::SmallVec;

/// The share of samples that are uniform over all eligible offers.
const ANY_SHARE: f64 = 0.1;
/// Sampling concentrates on the best offer by this factor times the square root of the training outcomes.
const NARROWING: f64 = 10.0;
/// The pseudo-count of a new offer, which inherits from the others.
const OUTCOMES_AT_START: f64 = 20.0;
/// Once the best offer would have this many acceptances from another's impressions, that has only the floor of the uniform samples.
const FLOOR_ACCEPTANCES: f64 = 30.0;

/// The exploration distribution of one decision.
#[derive(Debug)]
pub(crate) enum Draw {
    /// Uniform over the best offers.
    Even { share: f64, pool: usize },
    /// Inverse gap weighting.
    Weighted {
        share: f64,
        /// The probability of each list position, given that the decision explores.
        probabilities: SmallVec<[f64; ITEMS_MAX]>,
        /// The total probability of the unlisted offers.
        beyond: f64,
        /// The probability of each unlisted offer.
        each_beyond: f64,
    },
}

impl Draw {
    /// The distribution for `list`, sorted best first, out of `may_be_shown` eligible offers.
    pub(crate) fn new(case: &Case<'_>, list: &[ScoredOffer], may_be_shown: usize, share: f64) -> Draw {
        let by_gap = match case.learned() {
            Some(learned) if !list.is_empty() => weigh_gaps(case, learned.model, list),
            None if case.explores_all_offers() && (1..may_be_shown).contains(&list.len()) => {
                SmallVec::from_elem(1.0 / list.len() as f64, list.len())
            }
            _ => return Draw::Even { share, pool: list.len() },
        };
        let each_beyond = ANY_SHARE / may_be_shown.max(list.len()) as f64;
        let probabilities = by_gap.iter().map(|chance| (1.0 - ANY_SHARE) * chance + each_beyond).collect();
        let beyond = each_beyond * may_be_shown.saturating_sub(list.len()) as f64;
        Draw::Weighted { share, probabilities, beyond, each_beyond }
    }

    /// The offer of all that may be shown which this decision tries; `None`: it tries one of the best, or none.
    pub(crate) fn any(&self, decision_id: &str, selection: &Selection) -> Option<usize> {
        match self {
            Draw::Weighted { share, .. }
                if arms::explores(decision_id, *share)
                    && arms::uniform_exploration_sample(decision_id) < ANY_SHARE =>
            {
                selection.sampled_ix
            }
            _ => None,
        }
    }

    /// The place in the list that leads instead of the first; `None`: this decision does not explore.
    pub(crate) fn place(&self, decision_id: &str, any: Option<usize>, list: &[ScoredOffer]) -> Option<usize> {
        match self {
            Draw::Even { share, pool } => arms::explored(decision_id, *share, *pool),
            Draw::Weighted { share, probabilities, each_beyond, .. } => {
                if !arms::explores(decision_id, *share) {
                    return None;
                }
                if let Some(place) = any.and_then(|any| list.iter().position(|one| one.ix == any)) {
                    return Some(place);
                }
                let mut left = arms::rank_sample(decision_id) * (1.0 - ANY_SHARE);
                let mut passed = |chance: &f64| {
                    left -= chance - each_beyond;
                    left >= 0.0
                };
                Some(
                    probabilities
                        .iter()
                        .take_while(|chance| passed(chance))
                        .count()
                        .min(probabilities.len() - 1),
                )
            }
        }
    }

    /// The probability, over all decision ids, with which the offer at place `best` of the list is shown at place `shown`.
    pub(crate) fn shown_probability(&self, best: usize, shown: usize) -> f64 {
        match self {
            Draw::Even { share, pool } => arms::shown_probability(best, shown, *share, *pool),
            Draw::Weighted { share, probabilities, beyond, .. } => {
                let stays = 1.0 - share;
                if shown == 0 {
                    return share * probabilities[best] + if best == 0 { stays } else { 0.0 };
                }
                // An offer stays where it is when a better one moves to the front, and goes one back when a later one does.
                let before: f64 = probabilities[..best].iter().sum();
                match best == shown {
                    true => stays + share * before,
                    false => share * (probabilities[best + 1..].iter().sum::<f64>() + beyond),
                }
            }
        }
    }

    /// The probability with which an offer that is not in the list is shown first.
    pub(crate) fn beyond(&self) -> f64 {
        match self {
            Draw::Even { .. } => 0.0,
            Draw::Weighted { share, each_beyond, .. } => share * each_beyond,
        }
    }
}

/// The probability of each position of a list that is not empty.
fn weigh_gaps(case: &Case<'_>, model: &OfferModel, list: &[ScoredOffer]) -> SmallVec<[f64; ITEMS_MAX]> {
    let (best, narrow) = (&list[0], NARROWING * (model.outcomes(&case.facts.request.channel) as f64).sqrt());
    let gap = |one: &ScoredOffer| (best.propensity * (1.0 - one.priority / best.priority)).max(0.0);
    let with_outcomes = |one: &ScoredOffer| Some((*one, model.outcomes_of(one.ix)?));
    let mean = list.iter().filter_map(|one| model.outcomes_of(one.ix)).map(f64::from).sum::<f64>()
        / list.len() as f64;
    let weight = |one: &ScoredOffer| {
        let doubt = with_outcomes(best).zip(with_outcomes(one)).map_or(0.0, |(best, one)| doubt(best, one));
        let outcomes = model.outcomes_of(one.ix).filter(|_| case.revision >= Revision::R1);
        let floor = outcomes.map_or(0.0, |outcomes| floor(outcomes, mean, best.propensity));
        doubt.max(floor).max(1.0 / (list.len() as f64 + narrow * gap(one)))
    };
    let mut weights: SmallVec<[f64; ITEMS_MAX]> = list.iter().map(weight).collect();
    let others: f64 = weights[1..].iter().sum();
    weights.iter_mut().for_each(|weight| *weight /= others.max(1.0));
    weights[0] = (1.0 - others).max(0.0);
    weights
}

/// The least weight of an offer with so many outcomes, where the listed ones have `mean`. An offer that is clearly worse on average
/// may be the best for a minority, and only its own outcomes can show that.
fn floor(outcomes: u32, mean: f64, best_propensity: f64) -> f64 {
    let enough = (mean / 2.0).min(FLOOR_ACCEPTANCES / best_propensity);
    (1.0 - f64::from(outcomes) / enough.max(1.0)).max(0.0)
}

/// How plausibly the gap between two offers is noise, given their outcome counts: 1 at no gap, with Gaussian decay in standard
/// errors.
fn doubt(best: (ScoredOffer, u32), other: (ScoredOffer, u32)) -> f64 {
    let variance = |(one, outcomes): (ScoredOffer, u32)| {
        one.priority.powi(2) * (1.0 / one.propensity - 1.0) / (f64::from(outcomes) + OUTCOMES_AT_START)
    };
    let gap = (best.0.priority - other.0.priority).max(0.0);
    (-gap * gap / (2.0 * (variance(best) + variance(other)))).exp()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gap_is_doubted_while_either_offer_has_few_outcomes() {
        let check = |best: (f64, u32), other: (f64, u32), expected: f64| {
            let known = |(propensity, outcomes): (f64, u32)| {
                let (context_weight, value, lever, priority) = (1.0, 7.0, 1.0, 7.0 * propensity);
                (ScoredOffer { ix: 0, propensity, context_weight, value, lever, priority }, outcomes)
            };
            let doubt = doubt(known(best), known(other));
            assert!((doubt - expected).abs() < 1e-3, "{best:?} {other:?}: {doubt}");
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

    /// Draws as many decisions as it takes, and counts where each offer was shown.
    #[test]
    fn reported_probabilities_match_sampled_frequencies() {
        let probabilities: SmallVec<[f64; ITEMS_MAX]> = [0.56, 0.25, 0.15].into_iter().collect();
        // Five offers may be shown, three are in the list: 0.1 / 5 of the draws go to each.
        let draw = Draw::Weighted { share: 0.5, probabilities, beyond: 0.04, each_beyond: 0.02 };
        let scored = |ix| ScoredOffer {
            ix,
            propensity: 0.0,
            context_weight: 1.0,
            value: 1.0,
            lever: 1.0,
            priority: 0.0,
        };
        let list = [scored(0), scored(1), scored(2)];
        let mut first = [0u32; 3];
        let decisions = 40_000;
        for n in 0..decisions {
            let id = format!("d-{n}");
            first[draw.place(&id, None, &list).unwrap_or(0)] += 1;
        }
        // Without draws for any offer, the others share their part.
        for (place, expected) in [(1, 0.5 * 0.23 / 0.9), (2, 0.5 * 0.13 / 0.9)] {
            let seen = f64::from(first[place]) / f64::from(decisions);
            assert!((seen - expected).abs() < 0.01, "{place}: {seen} for {expected}");
        }
        let leads: f64 = (0..3).map(|best| draw.shown_probability(best, 0)).sum();
        assert!((leads + 2.0 * draw.beyond() - 1.0).abs() < 1e-9, "{leads}: some offer is always first");
        assert!((draw.shown_probability(1, 1) - (0.5 + 0.5 * 0.56)).abs() < 1e-12);
        assert!((draw.shown_probability(1, 2) - 0.5 * (0.15 + 0.04)).abs() < 1e-12);
    }
}
