//! Assignment to holdouts, experiment arms and exploration, by hashing salts, customer ids and decision ids.
//!
//! Invariant I8: assignments never change. A salt and a customer give the same bucket on every node, for ever.

use crate::base::timestamp::Timestamp;
use crate::experiments::{Experiment, ExperimentArm, Explore, Holdout};
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The number of hash buckets for customers.
pub const BUCKETS: u64 = 10_000;

/// One seed per use keeps the hashes independent.
mod seed {
    pub const BUCKET: u64 = 1;
    pub const EXPLORE: u64 = 2;
    pub const PICK: u64 = 3;
    pub const TIE: u64 = 4;
    pub const RAMP: u64 = 5;
    pub const UNIFORM_EXPLORATION: u64 = 6;
    pub const OFFER_INDEX: u64 = 7;
    pub const INVERSION: u64 = 8;
    pub const PERIOD: u64 = 9;
    pub const RUN_CONTROL: u64 = 10;
}

/// The customer's bucket under a salt, 0 to 9,999: `hash(salt, customer) mod 10000`.
#[inline]
pub fn bucket(salt: &str, customer: &str) -> u64 {
    salted_hash(salt, customer, seed::BUCKET)
}

#[inline]
fn salted_hash(salt: &str, customer: &str, seed: u64) -> u64 {
    xxh3_64_with_seed(customer.as_bytes(), xxh3_64_with_seed(salt.as_bytes(), seed)) % BUCKETS
}

/// The first global holdout that contains the customer.
#[inline]
pub fn find_global_holdout<'a>(holdouts: &'a [Holdout], customer: &str) -> Option<&'a Holdout> {
    holdouts.iter().find(|holdout| holdout.matches.is_none() && is_in_holdout(holdout, customer))
}

/// Whether the customer is in the holdout.
#[inline]
pub fn is_in_holdout(holdout: &Holdout, customer: &str) -> bool {
    bucket(&holdout.salt, customer) < u64::from(holdout.buckets)
}

/// Whether the customer is in a campaign run's own control group. It is the same in every round, and independent of other groups.
#[inline]
pub fn is_in_run_control(run: &str, control_buckets: u16, customer: &str) -> bool {
    salted_hash(run, customer, seed::RUN_CONTROL) < u64::from(control_buckets)
}

/// An experiment and the customer's arm in it.
#[derive(Clone, Copy, Debug)]
pub struct AssignedArm<'a> {
    pub experiment: &'a Experiment,
    pub arm: &'a ExperimentArm,
}

/// The first open experiment that enrols the customer. Enrolment and arm use independent hashes, so raising the ramp moves nobody
/// to another arm.
pub fn assign_arm<'a>(
    experiments: &'a [Experiment],
    customer: &str,
    is_open: impl Fn(&Experiment) -> bool,
) -> Option<AssignedArm<'a>> {
    let is_enrolled = |experiment: &&Experiment| {
        experiment.enabled
            && salted_hash(&experiment.salt, customer, seed::RAMP) < experiment.ramp_buckets
            && is_open(experiment)
    };
    let experiment = experiments.iter().find(is_enrolled)?;
    let bucket = bucket(&experiment.salt, customer);
    let arm = experiment.arms.iter().find(|arm| bucket < arm.upto_bucket)?;
    Some(AssignedArm { experiment, arm })
}

/// The exploration rate at `now`, interpolated linearly from `start` to `steady` over the ramp.
#[inline]
pub fn explore_share(explore: Explore, learning_since: Timestamp, now: Timestamp) -> f64 {
    let elapsed = now.since_ms(learning_since).max(0) as f64;
    let progress = if explore.ramp_ms > 0 { (elapsed / explore.ramp_ms as f64).min(1.0) } else { 1.0 };
    explore.start + (explore.steady - explore.start) * progress
}

/// The zero-based rank of the candidate to put first, sampled uniformly below `pool_size` by the decision id; `None` if the decision does
/// not explore.
#[inline]
pub fn sample_explored_rank(decision_id: &str, share: f64, pool_size: usize) -> Option<usize> {
    if pool_size == 0 || !explores(decision_id, share) {
        return None;
    }
    Some(((rank_sample(decision_id) * pool_size as f64) as usize).min(pool_size - 1))
}

#[inline]
pub fn explores(decision_id: &str, share: f64) -> bool {
    hash_to_unit(decision_id, seed::EXPLORE) < share
}

/// Whether a decision is in the sampled share that inverts a model's choice.
#[inline]
pub fn is_inverted(decision_id: &str, share: f64) -> bool {
    hash_to_unit(decision_id, seed::INVERSION) < share
}

/// The number of the customer's period of this length. Periods begin at a different time for each customer.
pub fn period(customer: &str, length_ms: i64, at: Timestamp) -> i64 {
    (at.ms() + (hash_to_unit(customer, seed::PERIOD) * length_ms as f64) as i64).div_euclid(length_ms)
}

/// A sample in [0, 1) that selects which top candidate to explore.
#[inline]
pub fn rank_sample(decision_id: &str) -> f64 {
    hash_to_unit(decision_id, seed::PICK)
}

/// A sample in [0, 1) that decides whether to explore among all eligible offers.
#[inline]
pub fn uniform_exploration_sample(decision_id: &str) -> f64 {
    hash_to_unit(decision_id, seed::UNIFORM_EXPLORATION)
}

/// A uniformly sampled index below `offers`, which must be at least 1.
#[inline]
pub fn sample_offer_index(decision_id: &str, offers: usize) -> usize {
    ((hash_to_unit(decision_id, seed::OFFER_INDEX) * offers as f64) as usize).min(offers.saturating_sub(1))
}

/// The probability, over all decision ids, that the candidate at zero-based position `ranked_at` is shown at `shown_at`. With probability
/// `share`, a uniformly sampled candidate moves to the front.
pub fn shown_probability(ranked_at: usize, shown_at: usize, share: f64, pool_size: usize) -> f64 {
    if pool_size == 0 {
        return 1.0;
    }
    let matching_samples = if shown_at == 0 {
        1.0
    } else if ranked_at == shown_at {
        ranked_at as f64
    } else {
        // The candidate moved down one position because a lower-ranked one moved to the front.
        (pool_size.saturating_sub(ranked_at + 1)) as f64
    };
    let explored = share * matching_samples / pool_size as f64;
    if ranked_at == shown_at { (1.0 - share) + explored } else { explored }
}

/// Breaks ties of priority: the order is total and equal on every node.
#[inline]
pub fn tie_break(offer: &str, customer: &str) -> u64 {
    seeded_tie_break(tie_seed(offer), customer)
}

/// The part of [`tie_break`] that depends only on the offer.
#[inline]
pub fn tie_seed(offer: &str) -> u64 {
    xxh3_64_with_seed(offer.as_bytes(), seed::TIE)
}

/// [`tie_break`] for an offer's [`tie_seed`].
#[inline]
pub fn seeded_tie_break(seed: u64, customer: &str) -> u64 {
    xxh3_64_with_seed(customer.as_bytes(), seed)
}

/// Hashes a text to [0, 1).
#[inline]
fn hash_to_unit(text: &str, seed: u64) -> f64 {
    (xxh3_64_with_seed(text.as_bytes(), seed) >> 11) as f64 / (1u64 << 53) as f64
}

crate::string_enum! {
    /// The customer's measurement group for a decision.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    pub enum Arm {
        /// Offers were ranked by priority.
        Optimised = "optimised",
        /// The decision explored.
        Test = "test",
        /// Held out of marketing.
        Control = "control",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::timestamp::DAY_MS;
    use crate::base::value::Name;

    const GOLDEN_ARMS: [&str; 6] = ["arm 0", "arm 1", "arm 1", "arm 1", "arm 0", "arm 2"];

    #[test]
    fn buckets_are_even_and_never_flip() {
        let mut counts = [0u32; 10];
        for n in 0..100_000 {
            counts[(bucket("u-2026", &format!("customer {n}")) / 1000) as usize] += 1;
        }
        assert!(counts.iter().all(|count| (9_600..10_400).contains(count)), "{counts:?}");
        // Golden values: existing assignments must not change.
        for (salt, customer, expected) in
            [("u-2026", "wa-00001", 7854), ("u-2026", "wa-00002", 9543), ("x", "wa-00001", 2721)]
        {
            assert_eq!(bucket(salt, customer), expected, "{salt} {customer}");
        }
    }

    #[test]
    fn exploration_is_uniform_and_matches_its_share() {
        let mut counts_by_rank = [0u32; 4];
        let mut exploring = 0;
        for n in 0..40_000 {
            if let Some(position) = sample_explored_rank(&format!("d-{n}"), 0.1, 4) {
                counts_by_rank[position] += 1;
                exploring += 1;
            }
        }
        assert!((3_700..4_300).contains(&exploring), "{exploring}");
        assert!(counts_by_rank.iter().all(|count| (850..1150).contains(count)), "{counts_by_rank:?}");
    }

    #[test]
    fn shown_probabilities_match_an_exhaustive_count() {
        let share = 0.25;
        let pool = 5;
        for ranked_at in 0..pool {
            for shown_at in 0..pool {
                let expected: f64 = (0..pool)
                    .map(|sampled_rank| {
                        let position = if ranked_at == sampled_rank {
                            0
                        } else if ranked_at < sampled_rank {
                            ranked_at + 1
                        } else {
                            ranked_at
                        };
                        f64::from(position == shown_at)
                    })
                    .sum::<f64>()
                    * share
                    / pool as f64
                    + if ranked_at == shown_at { 1.0 - share } else { 0.0 };
                if expected > 0.0 {
                    let actual = shown_probability(ranked_at, shown_at, share, pool);
                    assert!(
                        (actual - expected).abs() < 1e-12,
                        "{ranked_at} at {shown_at}: {actual} for {expected}"
                    );
                }
            }
        }
    }

    fn experiment(shares: &[f64], ramp_buckets: u64) -> Experiment {
        let mut upto = 0.0;
        let arm = |(n, share): (usize, &f64)| {
            upto += share;
            let upto_bucket = (upto * BUCKETS as f64).round() as u64;
            ExperimentArm {
                id: format!("arm {n}").into(),
                upto_bucket,
                explore: None,
                list: vec![],
                levers: vec![],
                content: std::collections::BTreeMap::new(),
                variants: std::collections::BTreeMap::new(),
            }
        };
        let arms = shares.iter().enumerate().map(arm).collect();
        let id = "x".into();
        let salt = "x-2026".into();
        Experiment { id, salt, ramp_buckets, enabled: true, arms, ..Experiment::default() }
    }

    fn arm_of(experiments: &[Experiment], n: usize) -> Option<Name> {
        assign_arm(experiments, &format!("customer {n}"), |_| true)
            .map(|assigned| Name::clone(&assigned.arm.id))
    }

    /// Chi-square test with two degrees of freedom; 13.82 is the 99.9 % quantile. Moving 5 % of an arm exceeds it by far.
    #[test]
    fn arm_assignment_follows_the_shares_and_is_stable() {
        let shares = [0.5, 0.3, 0.2];
        let chi_square = |experiments: &[Experiment]| {
            let mut counts = [0.0f64; 3];
            for n in 0..100_000 {
                let arm = arm_of(experiments, n).expect("every customer is enrolled");
                assert_eq!(arm_of(experiments, n), Some(Name::clone(&arm)), "sticky");
                let position =
                    experiments[0].arms.iter().position(|candidate| candidate.id == arm).expect("an arm");
                counts[position] += 1.0;
            }
            let expected = shares.map(|share| share * 100_000.0);
            counts
                .iter()
                .zip(expected)
                .map(|(observed, expected_count)| (observed - expected_count).powi(2) / expected_count)
                .sum::<f64>()
        };
        assert!(chi_square(&[experiment(&shares, BUCKETS)]) < 13.82);
        assert!(
            chi_square(&[experiment(&[0.475, 0.325, 0.2], BUCKETS)]) > 100.0,
            "a skewed assignment is detected"
        );
        // Golden values: existing assignments must not change.
        let fixed = [experiment(&shares, BUCKETS)];
        let arms: Vec<_> = (0..6).filter_map(|n| arm_of(&fixed, n)).collect();
        assert_eq!(arms.iter().map(|arm| &**arm).collect::<Vec<_>>(), GOLDEN_ARMS);
    }

    #[test]
    fn larger_ramp_enrols_more_without_changing_arms() {
        let mut before: Vec<Option<Name>> = vec![None; 5_000];
        for percent in [0, 1, 2, 10, 50, 100] {
            let experiments = [experiment(&[0.5, 0.5], percent * BUCKETS / 100)];
            let mut enrolled = 0;
            for (n, arm) in before.iter_mut().enumerate() {
                let current = arm_of(&experiments, n);
                assert!(arm.is_none() || *arm == current, "customer {n} was moved at {percent} %");
                enrolled += usize::from(current.is_some());
                *arm = current;
            }
            let expected_count = percent as usize * 50;
            assert!(enrolled.abs_diff(expected_count) <= 120, "{enrolled} at {percent} %");
        }
        let disabled = Experiment { enabled: false, ..experiment(&[1.0], BUCKETS) };
        assert!((0..1_000).all(|n| arm_of(std::slice::from_ref(&disabled), n).is_none()), "switched off");
    }

    #[test]
    fn first_enrolling_experiment_wins_and_salts_are_independent() {
        let other = Experiment { id: "y".into(), salt: "y-2026".into(), ..experiment(&[1.0], BUCKETS) };
        let experiments = [experiment(&[1.0], BUCKETS / 2), other];
        let in_first = (0..10_000).filter(|n| {
            &*assign_arm(&experiments, &format!("customer {n}"), |_| true).expect("assigned").experiment.id
                == "x"
        });
        assert!((4_700..5_300).contains(&in_first.count()));
    }

    #[test]
    fn first_position_probabilities_sum_to_one() {
        for share in [0.0, 0.1, 0.5, 1.0] {
            for pool in 1..=13 {
                let sum: f64 = (0..pool).map(|ranked_at| shown_probability(ranked_at, 0, share, pool)).sum();
                assert!((sum - 1.0).abs() < 1e-12, "{sum} of {pool} with {share}");
            }
        }
    }

    #[test]
    fn exploration_share_decreases_linearly() {
        let explore = Explore { start: 0.5, steady: 0.1, ramp_ms: 60 * DAY_MS };
        for (days, expected) in [(-1, 0.5), (0, 0.5), (30, 0.3), (60, 0.1), (600, 0.1)] {
            let share = explore_share(explore, Timestamp::from_ms(0), Timestamp::from_ms(days * DAY_MS));
            assert!((share - expected).abs() < 1e-12, "day {days}: {share}");
        }
    }
}
