//! Monte Carlo tests of interval coverage, and of error rates over thirty interim analyses.

use super::difference::{DesiredDirection, GroupVerdict, compare_means, compare_shares};
use super::means::AmountStats;
use super::shares::Share;
use crate::base::splitmix::SplitMix64;

const RUNS: u32 = 500;
const LOOKS: u64 = 30;
/// Customers of each group between two looks.
const CUSTOMERS: u64 = 150;
const RATE: f64 = 0.1;

fn successes(rng: &mut SplitMix64, customers: u64, rate: f64) -> u64 {
    (0..customers).filter(|_| rng.random_bool(rate)).count() as u64
}

/// What came of many comparisons.
#[derive(Debug, Default)]
struct Tally {
    /// Final intervals that cover the true value.
    covered: u32,
    /// Said at some look.
    better: u32,
    worse: u32,
    /// Called the same at the end.
    same: u32,
}

/// Two groups that grow from look to look; a verdict stands once it is said.
fn compare(lift: f64, customers: u64, seed: u64) -> Tally {
    let mut tally = Tally::default();
    let mut rng = SplitMix64::new(seed);
    for _ in 0..RUNS {
        let mut group = Share::default();
        let mut control = Share::default();
        let mut first_verdict = None;
        let mut last = None;
        for _ in 0..LOOKS {
            group.total += customers;
            control.total += customers;
            group.count += successes(&mut rng, customers, RATE + lift);
            control.count += successes(&mut rng, customers, RATE);
            let found = compare_shares(group, control, DesiredDirection::More.into()).expect("two groups");
            if matches!(found.verdict, GroupVerdict::Better | GroupVerdict::Worse) {
                first_verdict.get_or_insert(found.verdict);
            }
            last = Some(found);
        }
        let last = last.expect("looked");
        tally.covered += u32::from(last.interval.low <= lift && lift <= last.interval.high);
        tally.better += u32::from(first_verdict == Some(GroupVerdict::Better));
        tally.worse += u32::from(first_verdict == Some(GroupVerdict::Worse));
        tally.same += u32::from(last.verdict == GroupVerdict::Same);
    }
    tally
}

/// The minimum detectable effect at the final sample size.
fn minimum_detectable_effect(customers: u64) -> f64 {
    let all = customers * LOOKS;
    let share = Share { count: (all as f64 * RATE) as u64, total: all };
    compare_shares(share, share, DesiredDirection::More.into()).expect("two groups").detectable_effect
}

#[test]
fn intervals_have_95_percent_coverage() {
    for (lift, seed) in [(0.0, 1), (0.02, 2), (-0.02, 3)] {
        let tally = compare(lift, CUSTOMERS, seed);
        assert!((RUNS * 92 / 100..=RUNS * 98 / 100).contains(&tally.covered), "{lift}: {tally:?}");
    }
}

#[test]
fn false_positives_stay_rare_over_thirty_interim_analyses() {
    let tally = compare(0.0, CUSTOMERS, 4);
    assert!(tally.better + tally.worse <= RUNS / 20, "{tally:?}");
    // Rare events in few customers are the hardest.
    let tally = compare(0.0, 10, 5);
    assert!(tally.better + tally.worse <= RUNS / 20, "{tally:?}");
}

#[test]
fn twice_the_minimum_detectable_effect_is_found_in_both_directions() {
    let twice = 2.0 * minimum_detectable_effect(CUSTOMERS);
    let gain = compare(twice, CUSTOMERS, 6);
    assert!(gain.better >= RUNS * 8 / 10 && gain.worse == 0, "{gain:?}");
    let harm = compare(-twice.min(RATE * 0.9), CUSTOMERS, 7);
    assert!(harm.worse >= RUNS * 8 / 10 && harm.better == 0, "{harm:?}");
}

#[test]
fn the_minimum_detectable_effect_has_the_stated_power() {
    let tally = compare(minimum_detectable_effect(CUSTOMERS), CUSTOMERS, 8);
    assert!(tally.better >= RUNS * 7 / 10, "{tally:?}");
    assert_eq!(tally.same, 0, "a visible difference is never called none: {tally:?}");
}

/// Few spend much: the hardest case for means.
#[test]
fn false_positives_stay_rare_for_skewed_amounts() {
    let mut wrong = 0;
    let mut rng = SplitMix64::new(9);
    for _ in 0..RUNS {
        let mut groups = [AmountStats::default(); 2];
        let mut was_significant = false;
        for _ in 0..LOOKS {
            for group in &mut groups {
                group.customers += 60;
                for _ in 0..successes(&mut rng, 60, 0.05) {
                    let spent = 20.0 / (1.0 - rng.unit()).sqrt().max(0.05);
                    group.sum += spent;
                    group.squares += spent * spent;
                }
            }
            let found =
                compare_means(groups[0], groups[1], DesiredDirection::More.into()).expect("two groups");
            was_significant |= matches!(found.verdict, GroupVerdict::Better | GroupVerdict::Worse);
        }
        wrong += u32::from(was_significant);
    }
    assert!(wrong <= RUNS / 20, "{wrong}");
}

/// Customers of whom `rate` buy, for log-normal amounts with a mean of 1.
fn purchases(rng: &mut SplitMix64, customers: u64, rate: f64) -> AmountStats {
    let mut stats = AmountStats { customers, ..AmountStats::default() };
    let mut position = 0.0;
    loop {
        // The distance between buyers is geometric.
        position += ((1.0 - rng.unit()).ln() / (1.0 - rate).ln()).floor() + 1.0;
        if position > customers as f64 {
            return stats;
        }
        let normal = (-2.0 * (1.0 - rng.unit()).ln()).sqrt() * (std::f64::consts::TAU * rng.unit()).cos();
        let amount = (normal - 0.5).exp();
        stats.sum += amount;
        stats.squares += amount * amount;
    }
}

#[test]
fn a_small_control_group_with_rare_buyers_gives_no_false_claims() {
    const PLACEBOS: u32 = 1_000;
    let mut rng = SplitMix64::new(10);
    for customers in [5_000, 100_000] {
        let mut simulate = |added_rate: f64| {
            let treated = purchases(&mut rng, customers * 98 / 100, (0.01 + added_rate).min(0.99));
            let control = purchases(&mut rng, customers * 2 / 100, 0.01);
            compare_means(treated, control, DesiredDirection::More.into()).expect("two groups")
        };
        let [mut claims, mut uncovered, mut found] = [0; 3];
        for _ in 0..PLACEBOS {
            let placebo = simulate(0.0);
            claims += u32::from(matches!(placebo.verdict, GroupVerdict::Better | GroupVerdict::Worse));
            uncovered += u32::from(placebo.interval.low > 0.0 || placebo.interval.high < 0.0);
            found += u32::from(simulate(2.0 * placebo.detectable_effect).verdict == GroupVerdict::Better);
        }
        println!(
            "{customers} customers: {claims} claims, {uncovered} intervals without zero, {found} effects found"
        );
        assert!(claims.max(uncovered) <= PLACEBOS / 20 && found >= PLACEBOS * 8 / 10);
    }
}
