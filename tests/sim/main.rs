//! Deterministic simulation: the real cluster code on one thread, with faults injected into a simulated network, clock, disk and
//! store.
//!
//! It runs `cluster::driver` (Raft and its log, leases, planner, handovers) and `actors::serving::region` (shards, turns,
//! customers, decisions, timers, quotas). It models processes, call forwarding, three last-write-wins replicas, and clients that record their
//! replies. All parameters derive from a seed; a failure prints how to reproduce it.
//!
//! Checked throughout: one owner per shard and epoch (I1), no acknowledged write is lost (I2), a customer's turns are serial
//! (I3), no cap is exceeded (I4), an arm never changes (I8), ids are idempotent (I9), a reply reflects all earlier acknowledged
//! writes (I10), and every sent message is recorded. After all faults heal, everything must be served again, every timer
//! must fire (I14), and the visible rows must be those of the committed turns.
//!
//! The fact log has its own simulation (`fact_log`), and so have consents between `retries`.
//!
//! Not covered: the effect of consents, refusals and the top recommendation (I5 to I7), which are tested within a turn; evidence; the router; and
//! how `storage::scylla` encodes a customer ([ADR 21](../../docs/adr/0021-the-simulator-runs-the-real-actors.md)).

#![allow(clippy::unwrap_used, reason = "a test may stop at what it did not expect")]

mod scenario;
mod world;
mod node;
mod disk;
mod actors;
mod replica;
mod store;
mod callers;
mod stock;
mod history;
mod linearizability;
mod late_write;
mod fact_log;
mod retries;

use scenario::{Defects, Scenario};
use std::hash::{BuildHasher, Hasher, RandomState};
use world::{Death, Report, drain, failover, in_paused_time, run};

/// Seeds that are run every time.
const FIXED: std::ops::Range<u64> = 0..24;
/// Seeds that are run over replicas that seldom agree.
const STRAGGLING_COUNT: u64 = 6;
/// Seeds that are run with slow writes.
const SLOW_WRITES_COUNT: u64 = 20;
/// Random seeds per run.
const FRESH_COUNT: u64 = 3;
/// Deaths whose consequences are timed, half of them of leaders.
const FAILOVERS: u64 = 6;
/// How many seeds it may take to notice that a rule of fencing is missing.
const NOTICED_WITHIN: u64 = 120;
/// Where leases are granted without the majority's word, or a new leader does not wait, only a window of some percent of a lease is
/// open: one in a few hundred seeds meets it. These hold one for each, found by `RAPPORT_SIM_SEEDS=0..900`; a scenario that changes has
/// others.
const NARROW: std::ops::Range<u64> = 350..570;

/// Set: a seed names a run over replicas that seldom agree.
const STRAGGLING: &str = "RAPPORT_SIM_STRAGGLING";
/// Set: a seed names a run with zones and automatic rejoining.
const REJOINING: &str = "RAPPORT_SIM_REJOINING";
/// Set: a seed names a run with slow writes.
const SLOW_WRITES: &str = "RAPPORT_SIM_SLOW_WRITES";
/// Set: a seed names a run with hedged requests.
const HEDGING: &str = "RAPPORT_SIM_HEDGING";
/// Set: a seed names a run with sick nodes.
const SICK_NODES: &str = "RAPPORT_SIM_SICK_NODES";
/// Set: a seed names a run with slow starts and late activations.
const SLOW_LOADS: &str = "RAPPORT_SIM_SLOW_LOADS";

/// The run that a seed names under these variables.
fn requested_scenario(seed: u64) -> Scenario {
    if std::env::var_os(SLOW_LOADS).is_some() {
        return Scenario::with_slow_loads(seed);
    }
    if std::env::var_os(SICK_NODES).is_some() {
        return Scenario::with_sick_nodes(seed);
    }
    if std::env::var_os(HEDGING).is_some() {
        return Scenario::with_hedging(seed);
    }
    match [STRAGGLING, REJOINING, SLOW_WRITES].map(|name| std::env::var_os(name).is_some()) {
        [true, _, _] => Scenario::with_stragglers(seed),
        [_, true, _] => Scenario::with_rejoins(seed),
        [_, _, true] => Scenario::with_slow_writes(seed),
        _ => Scenario::from_seed(seed),
    }
}

fn check(seed: u64) -> Report {
    repeatable(&Scenario::from_seed(seed), "")
}

fn check_rejoining(seeds: std::ops::Range<u64>) {
    let reports = seeds.map(|seed| repeatable(&Scenario::with_rejoins(seed), &format!("{REJOINING}=1 ")));
    assert!(reports.map(|report| report.wiped).sum::<u64>() > 0, "no disk was lost");
}

fn check_sick_nodes(seeds: std::ops::Range<u64>) {
    let mut sum = Report::default();
    for seed in seeds {
        sum.add(&repeatable(&Scenario::with_sick_nodes(seed), &format!("{SICK_NODES}=1 ")));
    }
    println!("{sum:?}");
    assert!(sum.evictions > 0 && sum.acknowledged > 200, "{sum:?}");
}

fn check_straggling(seed: u64) -> Report {
    repeatable(&Scenario::with_stragglers(seed), &format!("{STRAGGLING}=1 "))
}

/// Runs it, and says how to see a failure again.
fn repeatable(scenario: &Scenario, with: &str) -> Report {
    let seed = scenario.seed;
    run(scenario, Defects::default()).unwrap_or_else(|violation| {
        panic!(
            "seed {seed}: {violation}\n  again: {with}RAPPORT_SIM_SEED={seed} ./tests/run --test sim one_seed --nocapture"
        )
    })
}

#[test]
fn nothing_acknowledged_is_lost_over_replicas_that_seldom_agree() {
    (0..STRAGGLING_COUNT).for_each(|seed| drop(check_straggling(seed)));
}

#[test]
#[ignore = "long"]
fn nothing_acknowledged_is_lost_in_many_runs_with_zones_and_rejoins() {
    check_rejoining(6..200);
}

#[test]
#[ignore = "long"]
fn nothing_acknowledged_is_lost_in_many_runs_with_sick_nodes() {
    check_sick_nodes(2..12);
}

#[test]
fn nothing_acknowledged_is_lost_under_fresh_seeds() {
    for _ in 0..FRESH_COUNT {
        check(RandomState::new().build_hasher().finish() >> 16);
    }
}

/// `RAPPORT_SIM_SEEDS=FROM..TO`: as many as one likes.
fn requested_seeds() -> Option<std::ops::Range<u64>> {
    let range = std::env::var("RAPPORT_SIM_SEEDS").ok()?;
    let (from, to) = range.split_once("..").expect("FROM..TO");
    let number = |text: &str| text.parse::<u64>().expect("FROM..TO are whole numbers");
    Some(number(from)..number(to))
}

#[test]
fn many_seeds() {
    tests::needs!("RAPPORT_SIM_SEEDS");
    let seeds = requested_seeds().expect("RAPPORT_SIM_SEEDS is set");
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    let failure = |seed| {
        let error = run(&requested_scenario(seed), Defects::default()).err()?;
        Some(format!("seed {seed}: {error}"))
    };

    let failed: Vec<String> = std::thread::scope(|scope| {
        let workers: Vec<_> = (0..threads)
            .map(|offset| seeds.clone().skip(offset).step_by(threads))
            .map(|share| scope.spawn(move || share.filter_map(failure).collect::<Vec<_>>()))
            .collect();
        workers.into_iter().flat_map(|worker| worker.join().unwrap()).collect()
    });
    assert!(failed.is_empty(), "{}", failed.join("\n"));
}

#[test]
fn one_seed() {
    tests::needs!("RAPPORT_SIM_SEED");
    let seed = std::env::var("RAPPORT_SIM_SEED").expect("RAPPORT_SIM_SEED is set");
    let seed = seed.parse().expect("RAPPORT_SIM_SEED is a whole number");
    let scenario = requested_scenario(seed);
    println!("{scenario:#?}");
    println!("{:?}", run(&scenario, Defects::default()).unwrap_or_else(|violation| panic!("{violation}")));
}

#[test]
fn a_seed_repeats_to_the_last_message() {
    for seed in [3, 4] {
        assert_eq!(check(seed), check(seed), "seed {seed}");
    }
}

#[test]
#[ignore = "long"]
fn fifty_nodes_join_share_lose_some_and_serve() {
    let report = run(&Scenario::fifty(), Defects::default())
        .unwrap_or_else(|violation| panic!("fifty nodes: {violation}"));
    assert!(report.members_max == 50 && report.lost >= 3 && report.acknowledged > 500, "{report:?}");
}

/// Sixteen thousand shards, as many as a cluster has by default: the shards go in batches, each of which is agreed on a few times.
#[test]
#[ignore = "long"]
fn a_node_of_many_shards_is_drained_in_seconds_and_few_steps() {
    let drained = drain(&Scenario::many_shards()).unwrap_or_else(|error| panic!("{error}"));
    println!("{drained:?}");
    assert!(drained.shards > 5_000, "{drained:?}");
    let batches = drained.shards as u64 / 64 + 1;
    assert!(drained.agreed <= 4 * batches && drained.took_ms <= 60 * batches, "{drained:?}");
}

/// Each rule of fencing, left out: the simulator has to notice.
fn assert_detected(defects: Defects, seeds: std::ops::Range<u64>, scenario: fn(u64) -> Scenario) {
    assert_detected_as("", defects, seeds, scenario);
}

/// Likewise, by a violation whose message contains `symptom`.
fn assert_detected_as(
    symptom: &str,
    defects: Defects,
    seeds: std::ops::Range<u64>,
    scenario: fn(u64) -> Scenario,
) {
    let seeds = requested_seeds().unwrap_or(seeds);
    for seed in seeds.clone() {
        if let Err(violation) = run(&scenario(seed), defects)
            && violation.contains(symptom)
        {
            println!("seed {seed}: {violation}");
            return;
        }
    }
    panic!("{defects:?} was not noticed as {symptom:?} in seeds {seeds:?}");
}

#[test]
fn a_superseded_span_that_hides_committed_rows_is_detected() {
    let defects = Defects { superseded_spans_count: true, ..Defects::default() };
    assert_detected_as("visible rows", defects, 0..SLOW_WRITES_COUNT, Scenario::with_slow_writes);
}

#[test]
#[ignore = "long"]
fn the_effects_of_a_former_owners_turn_are_detected() {
    let defects = Defects { no_lease_check_of_messages: true, ..Defects::default() };
    for symptom in ["never fires", "more units"] {
        assert_detected_as(symptom, defects, 0..NOTICED_WITHIN, Scenario::with_slow_writes);
    }
}

#[test]
#[ignore = "long"]
fn reply_without_a_lease_check_is_detected() {
    assert_detected(
        Defects { no_lease_check: true, ..Defects::default() },
        0..NOTICED_WITHIN,
        Scenario::from_seed,
    );
}

#[test]
#[ignore = "long"]
fn dispatch_without_a_lease_check_is_detected() {
    let breaks = Defects { no_lease_check_of_messages: true, ..Defects::default() };
    assert_detected(breaks, 0..NOTICED_WITHIN, Scenario::from_seed);
}

#[test]
#[ignore = "long"]
fn a_leader_that_does_not_wait_for_leases_is_noticed() {
    let mut breaks = Defects::default();
    breaks.flaws.no_wait_for_leases = true;
    assert_detected(breaks, 0..NOTICED_WITHIN, Scenario::from_seed);
}

#[test]
#[ignore = "long"]
fn a_new_leader_that_does_not_wait_is_noticed() {
    let mut breaks = Defects::default();
    breaks.flaws.no_wait_after_election = true;
    assert_detected(breaks, NARROW, Scenario::from_seed);
}

#[test]
#[ignore = "long"]
fn leases_granted_without_asking_a_majority_are_noticed() {
    let mut breaks = Defects::default();
    breaks.flaws.grants_without_majority = true;
    assert_detected(breaks, NARROW, Scenario::from_seed);
}

/// So much has to come together that hardly a seed meets it, so it is brought about.
#[test]
fn a_first_touch_without_a_write_back_is_noticed() {
    let survives = |breaks| in_paused_time(late_write::survives(breaks));
    assert!(survives(Defects::default()));
    assert!(!survives(Defects { no_write_back: true, ..Defects::default() }));
}

#[test]
#[ignore = "long"]
fn wall_clock_write_timestamps_are_detected() {
    assert_detected(
        Defects { marks_by_clock: true, ..Defects::default() },
        0..NOTICED_WITHIN,
        Scenario::from_seed,
    );
}

mod slow {
    use super::*;

    #[test]
    fn nothing_acknowledged_is_lost_whatever_fails() {
        let mut sum = Report::default();
        for seed in FIXED {
            sum.add(&check(seed));
        }
        println!("{sum:?}");
        // A simulation in which little happens would prove little.
        assert!(sum.acknowledged > 5_000 && sum.take_overs > 500 && sum.handovers > 100, "{sum:?}");
        assert!(sum.contacts > 200 && sum.sent > 200, "{sum:?}");
        assert!(
            sum.crashes > 20 && sum.standstills > 20 && sum.partitions > 20 && sum.lost > 10 && sum.wiped > 5,
            "{sum:?}"
        );
    }

    #[test]
    fn nothing_acknowledged_is_lost_when_writes_arrive_late() {
        let mut sum = Report::default();
        for seed in 0..SLOW_WRITES_COUNT {
            sum.add(&repeatable(&Scenario::with_slow_writes(seed), &format!("{SLOW_WRITES}=1 ")));
        }
        println!("{sum:?}");
        assert!(sum.superseded > 200 && sum.released > 100 && sum.lost >= 8, "{sum:?}");
    }

    #[test]
    fn nothing_acknowledged_is_lost_when_requests_are_sent_twice() {
        let mut sum = Report::default();
        for seed in 0..6 {
            sum.add(&repeatable(&Scenario::with_hedging(seed), &format!("{HEDGING}=1 ")));
        }
        println!("{sum:?}");
        assert!(sum.hedged > 200 && sum.superseded > 20, "{sum:?}");
    }

    #[test]
    fn nothing_acknowledged_is_lost_with_zones_and_rejoins() {
        check_rejoining(0..6);
    }

    #[test]
    fn nothing_acknowledged_is_lost_when_sick_nodes_are_evicted() {
        check_sick_nodes(1..2);
    }

    #[test]
    fn nothing_acknowledged_is_lost_when_nodes_load_slowly() {
        for seed in 0..3 {
            repeatable(&Scenario::with_slow_loads(seed), &format!("{SLOW_LOADS}=1 "));
        }
    }

    /// In simulated time, so exact; real disks add some syncs of a few milliseconds.
    #[test]
    fn with_default_timings_a_dead_node_is_replaced_within_four_seconds_and_a_handover_pauses_for_milliseconds()
     {
        let mut times_ms = Vec::new();
        let mut pauses_us = Vec::new();
        for seed in 0..FAILOVERS {
            let whose = if seed % 2 == 0 { Death::OfTheLeader } else { Death::OfAnother };
            let timed =
                failover(&Scenario::calm(seed), whose).unwrap_or_else(|error| panic!("seed {seed}: {error}"));
            times_ms.push(timed.failover_ms);
            pauses_us.extend(timed.pauses_us);
        }
        println!("failover {times_ms:?} ms, every second one of a leader");
        times_ms.sort_unstable();
        pauses_us.sort_unstable();
        let median_ms = times_ms[times_ms.len() / 2];
        let pause_p99_us = pauses_us[pauses_us.len() * 99 / 100];
        println!("median {median_ms} ms; {} handovers, p99 {pause_p99_us} us", pauses_us.len());
        assert!(median_ms <= 4_000 && pauses_us.len() > 200 && pause_p99_us <= 100_000);
    }

    #[test]
    fn a_reply_on_state_that_a_late_write_replaces_is_detected() {
        let defects = Defects { no_rewrite_after_timeout: true, ..Defects::default() };
        assert_detected_as("not linearizable", defects, 0..SLOW_WRITES_COUNT, Scenario::with_slow_writes);
    }
}
