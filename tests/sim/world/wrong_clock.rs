//! Scripted faults of wall clocks under the callers' load.

use super::{Event, HEALED_WITHIN_MS, ProcessEvent, World, in_paused_time};
use crate::scenario::{Defects, Faults, MS, Scenario};
use cluster::OperatorRequest;
use cluster::clock::ClockVerdict;
use std::sync::atomic::Ordering;

/// Enough to leave the month in which the playbook's cap counts.
const ERROR_MS: i64 = 40 * 86_400_000;

#[test]
#[ignore = "long"]
fn a_wrong_clock_exceeds_no_cap_on_a_leader_or_in_a_larger_cluster() {
    [1, 2, 4, 5, 6, 7].into_iter().for_each(check);
}

#[test]
fn acting_on_a_wrong_clock_is_detected() {
    let violation = play(0, Defects { no_clock_comparison: true, ..Defects::default() }).unwrap_err();
    assert!(violation.contains("I4") || violation.contains("is gone"), "{violation}");
}

#[test]
fn a_jump_of_all_clocks_moves_no_shard() {
    let scenario = Scenario { loss_percent: 0, ..scenario(0) };
    in_paused_time(async {
        let mut world = World::new(&scenario, Defects::default());
        warm_up(&mut world).await.unwrap();
        let take_overs = world.report.take_overs;

        // The history's checks need the event ids, which a longer jump would expire.
        world.nodes.iter().for_each(|node| node.clock_jumps_ms.store(3_600_000, Ordering::Relaxed));
        pass(&mut world, 5_000).await.unwrap();

        assert!((0..scenario.node_count).all(|node| verdict(&world, node) == ClockVerdict::Passed));
        assert_eq!(world.report.take_overs, take_overs);
    });
}

#[test]
fn silence_of_the_others_neither_passes_a_clock_nor_pardons_it() {
    let scenario = Scenario { loss_percent: 0, ..scenario(0) };
    in_paused_time(async {
        let mut world = World::new(&scenario, Defects::default());
        warm_up(&mut world).await.unwrap();

        world.nodes[2].group = 1;
        world.nodes[2].clock_jumps_ms.store(ERROR_MS, Ordering::Relaxed);
        pass(&mut world, 5_000).await.unwrap();
        assert_eq!(verdict(&world, 2), ClockVerdict::Pending);

        world.nodes[2].group = 0;
        wait(&mut world, |world| verdict(world, 2) != ClockVerdict::Pending).await.unwrap();
        assert_eq!(verdict(&world, 2), ClockVerdict::Failed);

        world.crash(1);
        pass(&mut world, 5_000).await.unwrap();
        assert_eq!(verdict(&world, 2), ClockVerdict::Failed);
    });
}

/// Three, five or seven nodes, so that not every node is asked for its time.
fn scenario(seed: u64) -> Scenario {
    Scenario {
        node_count: 3 + 2 * (seed as usize % 3),
        shard_count: 16,
        cluster_version: 3,
        caller_count: 4,
        key_count: 12,
        contact_percent: 80,
        failure_percent: 0,
        loss_percent: 1,
        straggler_percent: 0,
        faults: Faults::None,
        faults_end_ms: 1_000_000,
        ..Scenario::from_seed(seed)
    }
}

fn check(seed: u64) {
    play(seed, Defects::default()).unwrap_or_else(|violation| panic!("seed {seed}: {violation}"));
}

/// The seed's lowest bits choose a freeze, a restart, and whose clock is wrong.
fn play(seed: u64, defects: Defects) -> Result<(), String> {
    let scenario = scenario(seed);
    let [is_frozen, restarts, is_leader] = [1, 2, 4].map(|bit| seed & bit != 0);
    in_paused_time(async {
        let mut world = World::new(&scenario, defects);
        warm_up(&mut world).await?;
        let leader = world.leader().ok_or("nobody leads")?;
        let wrong = if is_leader { leader } else { (leader + scenario.node_count - 1) % scenario.node_count };
        let right = (wrong + 1) % scenario.node_count;
        if is_frozen {
            ask(&mut world, right, OperatorRequest::Freeze);
            pass(&mut world, 1_000).await?;
        }

        world.nodes[wrong].clock_jumps_ms.store(ERROR_MS, Ordering::Relaxed);
        if restarts {
            world.crash(wrong);
            world.start(wrong);
        }
        pass(&mut world, 4_000).await?;
        for node in 0..scenario.node_count {
            let expected = if node == wrong { ClockVerdict::Failed } else { ClockVerdict::Passed };
            assert_eq!(verdict(&world, node), expected, "seed {seed}, node {node}");
        }

        ask(&mut world, right, OperatorRequest::Thaw);
        wait(&mut world, |world| owned_count(world, wrong) == 0 && world.all_served()).await?;

        world.nodes[wrong].clock_jumps_ms.store(0, Ordering::Relaxed);
        wait(&mut world, |world| verdict(world, wrong) == ClockVerdict::Passed).await?;
        world.heal();
        wait(&mut world, |world| world.healed == world.callers.len()).await?;
        world.settle().await?;
        world.audit()
    })
}

/// Runs until every node owns shards, and the customers have reached their cap.
async fn warm_up(world: &mut World<'_>) -> Result<(), String> {
    wait(world, |world| (0..world.nodes.len()).all(|node| owned_count(world, node) > 0)).await?;
    pass(world, 3_000).await
}

async fn pass(world: &mut World<'_>, duration_ms: u64) -> Result<(), String> {
    let until_us = world.now_us + duration_ms * MS;
    wait(world, |world| world.now_us >= until_us).await
}

async fn wait(world: &mut World<'_>, is_reached: impl Fn(&World) -> bool) -> Result<(), String> {
    let until_us = world.now_us + HEALED_WITHIN_MS * MS;
    while !is_reached(world) {
        if world.now_us > until_us {
            return Err(world.describe_unhealed());
        }
        world.step().await?;
    }
    Ok(())
}

fn ask(world: &mut World, node: usize, request: OperatorRequest) {
    world.after(0, Event::Message { node, what: ProcessEvent::Ask(request) });
}

fn verdict(world: &World, node: usize) -> ClockVerdict {
    world.nodes[node].process.as_ref().unwrap().lease.clock_status().verdict
}

fn owned_count(world: &World, node: usize) -> usize {
    let node = &world.nodes[node];
    node.process.as_ref().map_or(0, |process| process.view.state.placement.count_owned_by(&node.name))
}

mod slow {
    use super::*;

    #[test]
    fn a_wrong_clock_exceeds_no_cap_after_a_jump_or_a_restart_and_under_a_freeze() {
        [0, 3].into_iter().for_each(check);
    }
}
