//! Scripted partial outages under the callers' load, with the timings of a real cluster. Each run ends with a check of its history.

use super::faults::Fault;
use super::health::{Outage, both_ways};
use super::{Event, ProcessEvent, World, in_paused_time};
use crate::scenario::{Defects, Faults, MS, Scenario};
use cluster::health::Sickness;
use cluster::placement::policy::Policy;
use cluster::{OperatorRequest, View};

/// The time after a cut from which all calls must succeed.
const RECOVERED_WITHIN_MS: u64 = 15_000;

#[test]
#[ignore = "long"]
fn calls_succeed_within_fifteen_seconds_of_a_cut_with_the_default_number_of_shards() {
    for seed in [0, 2] {
        recover_from_a_cut(&Scenario { shard_count: 16_384, ..scenario(seed) });
    }
}

#[test]
fn a_frozen_or_unfinalised_cluster_only_warns() {
    for cluster_version in [2, 3] {
        play(&Scenario { cluster_version, ..scenario(2) }, async |world| {
            if cluster_version == 3 {
                world.request(OperatorRequest::Freeze);
            }
            let epochs = world.epochs();
            world.outages.insert(Outage::Store { node: 1 });
            world.pass(20_000).await;
            assert_eq!(world.moves_max(&epochs), 0);
            world.assert_diagnosis(1, &Sickness::Store);

            world.request(OperatorRequest::Thaw);
            world.pass(3_000).await;
            assert_eq!(world.owned_by(1) == 0, cluster_version == 3);
        });
    }
}

/// Such a member still renews its lease, but learns of no handover.
#[test]
fn a_learner_that_the_leader_cannot_reach_loses_its_shards() {
    play(&Scenario { node_count: 4, ..scenario(3) }, async |world| {
        let leader = world.leader().unwrap();
        let state = &world.view(leader).state;
        let is_voter =
            |node: &usize| state.voters.contains(&state.members.get(&world.nodes[*node].name).unwrap().peer);
        let learner = (0..4).find(|node| !is_voter(node)).unwrap();

        world.outages.insert(Outage::Link { from: leader, to: learner });
        world.pass(RECOVERED_WITHIN_MS).await;
        assert_eq!(world.owned_by(learner), 0);
    });
}

#[test]
fn no_shard_moves_while_the_store_is_down_or_has_no_quorum() {
    endure_each(&HARDSHIPS[..2], 20);
}

#[test]
#[ignore = "long"]
fn no_shard_moves_in_ten_minutes_of_any_of_these() {
    endure_each(&HARDSHIPS, 600);
}

#[test]
fn a_stalling_member_moves_no_shard_more_than_four_times() {
    endure_stalls(1, 4);
}

#[test]
#[ignore = "long"]
fn a_stalling_leader_or_follower_moves_no_shard_more_than_four_times_in_ten_minutes() {
    (0..6).for_each(|seed| endure_stalls(seed, 40));
}

/// One node stalls for 4 s in every 15.
fn endure_stalls(seed: u64, stall_count: usize) {
    play(&Scenario { cluster_version: 4, pause_max_ms: 6_000, ..scenario(seed) }, async |world| {
        let node = (world.leader().unwrap() + seed as usize) % 3;
        let epochs = world.epochs();
        for _ in 0..stall_count {
            world.inject(Fault::StandStill { node, for_us: 4_000 * MS });
            world.pass(15_000).await;
        }
        assert!(world.moves_max(&epochs) <= 4, "seed {seed}: {} moves", world.moves_max(&epochs));

        world.pass(25_000).await;
        assert!(world.owned_by(node) >= 20, "{}", world.describe_unhealed());
    });
}

fn scenario(seed: u64) -> Scenario {
    Scenario {
        node_count: 3,
        shard_count: 64,
        handovers_max: Policy::default().handovers_max,
        cluster_version: 3,
        reports_health: true,
        pause_max_ms: 400,
        store_timeout_ms: 2_000,
        slow_write_max_ms: 6_000,
        faults: Faults::None,
        // A script ends its faults itself.
        faults_end_ms: 1_000_000,
        ..Scenario::calm(seed)
    }
}

/// Runs a script on a balanced cluster, heals it, and checks the history.
fn play(scenario: &Scenario, script: impl AsyncFnOnce(&mut World)) {
    in_paused_time(async {
        let mut world = World::new(scenario, Defects::default());
        let share = scenario.shard_count as usize / scenario.node_count;
        world.pass(3_000).await;
        while (0..scenario.node_count).any(|node| world.owned_by(node) < share * 9 / 10)
            || !world.view(0).state.placement.handovers().is_empty()
        {
            assert!(world.now_us < 60_000 * MS, "{}", world.describe_unhealed());
            world.pass(1_000).await;
        }
        // The fault meets any phase of the heartbeats.
        let phase_ms = world.rng.within(1_000, 3_000);
        world.pass(phase_ms).await;

        script(&mut world).await;

        world.heal();
        world.finish().await.unwrap_or_else(|violation| panic!("seed {}: {violation}", scenario.seed));
    });
}

/// By the seed: a follower or the leader is cut off from the store, or two followers from each other, in both directions or in one.
fn recover_from_a_cut(scenario: &Scenario) {
    play(scenario, async |world| {
        let leader = world.leader().unwrap();
        let mut followers = [(leader + 1) % 3, (leader + 2) % 3];
        followers
            .sort_by_key(|node| world.view(leader).state.members.get(&world.nodes[*node].name).unwrap().peer);
        let [older, newer] = followers;
        let link = Sickness::Link { peer: world.nodes[older].name.clone() };
        let (outages, sick, sickness) = match scenario.seed % 4 {
            0 => (vec![Outage::Store { node: older }], older, Sickness::Store),
            1 => (vec![Outage::Store { node: leader }], leader, Sickness::Store),
            2 => (both_ways(older, newer).to_vec(), newer, link),
            _ => (vec![Outage::Link { from: older, to: newer }], newer, link),
        };

        let healthy = world.report.clone();
        world.outages.extend(outages);
        world.pass(RECOVERED_WITHIN_MS).await;
        let recovered = world.report.clone();
        assert!(recovered.failed > healthy.failed, "the cut had no effect");
        assert_eq!(world.owned_by(sick), 0, "seed {}: {}", scenario.seed, world.describe_unhealed());
        world.assert_diagnosis(sick, &sickness);

        world.pass(5_000).await;
        assert_eq!(world.report.failed, recovered.failed, "seed {}", scenario.seed);
        assert!(world.report.acknowledged > recovered.acknowledged + 50);
    });
}

/// A fault that moving shards would not help against.
#[derive(Clone, Copy, Debug)]
enum Hardship {
    StoreDown,
    NoQuorum,
    OverloadOfOne,
    OverloadOfAll,
    FlappingBetweenFollowers,
    FlappingToTheLeader,
}

const HARDSHIPS: [Hardship; 6] = [
    Hardship::StoreDown,
    Hardship::NoQuorum,
    Hardship::OverloadOfOne,
    Hardship::OverloadOfAll,
    Hardship::FlappingBetweenFollowers,
    Hardship::FlappingToTheLeader,
];

fn endure_each(hardships: &[Hardship], seconds: u64) {
    for &hardship in hardships {
        // Customers remember only so many events.
        let scenario =
            Scenario { shard_count: 16, pause_max_ms: (10 * seconds).max(400), ..scenario(hardship as u64) };
        play(&scenario, async |world| endure(world, hardship, seconds).await);
    }
}

async fn endure(world: &mut World<'_>, hardship: Hardship, seconds: u64) {
    let leader = world.leader().unwrap();
    let [first, second] = [(leader + 1) % 3, (leader + 2) % 3];
    let epochs = world.epochs();
    let failed = world.report.failed;
    let end_us = world.now_us + seconds * 1_000 * MS;
    world.sensors.iter_mut().for_each(|sensors| sensors.notices_links_at_once = true);

    while world.now_us < end_us {
        match hardship {
            Hardship::StoreDown => world.outages.extend([0, 1, 2].map(Outage::Replica)),
            Hardship::NoQuorum => world.outages.extend([0, 1].map(Outage::Replica)),
            Hardship::OverloadOfOne => world.nodes[first].slow_writes_until_us = end_us,
            Hardship::OverloadOfAll => {
                world.nodes.iter_mut().for_each(|node| node.slow_writes_until_us = end_us);
            }
            _ if !world.outages.is_empty() => world.outages.clear(),
            Hardship::FlappingBetweenFollowers => world.outages.extend(both_ways(first, second)),
            Hardship::FlappingToTheLeader => world.outages.extend(both_ways(first, leader)),
        }
        world.pass(1_000).await;
    }
    assert!(world.report.failed > failed, "{hardship:?} had no effect");

    // One node takes longer than the others to find the store again.
    world.outages.clear();
    if matches!(hardship, Hardship::StoreDown) {
        world.outages.insert(Outage::Store { node: first });
    }
    world.pass(15_000).await;
    assert_eq!(world.moves_max(&epochs), 0, "{hardship:?}");
}

impl World<'_> {
    async fn pass(&mut self, ms: u64) {
        let until_us = self.now_us + ms * MS;
        while self.now_us < until_us {
            self.step().await.unwrap_or_else(|violation| panic!("seed {}: {violation}", self.scenario.seed));
        }
    }

    fn request(&mut self, request: OperatorRequest) {
        self.after(0, Event::Message { node: 0, what: ProcessEvent::Ask(request) });
    }

    fn view(&self, node: usize) -> &View {
        &self.nodes[node].process.as_ref().unwrap().view
    }

    fn owned_by(&self, node: usize) -> usize {
        self.view(self.leader().unwrap()).state.placement.count_owned_by(&self.nodes[node].name)
    }

    fn epochs(&self) -> Vec<u64> {
        self.view(self.leader().unwrap()).state.placement.owners().map(|(_, _, epoch)| epoch.0).collect()
    }

    /// The most moves of any shard since it had these epochs.
    fn moves_max(&self, epochs: &[u64]) -> u64 {
        self.epochs().iter().zip(epochs).map(|(now, then)| now - then).max().unwrap()
    }

    /// Every node must name this member as the only sick one.
    fn assert_diagnosis(&self, sick: usize, sickness: &Sickness) {
        for node in 0..self.scenario.node_count {
            let diagnosis = Vec::from_iter(&self.view(node).reachability.sick);
            assert_eq!(diagnosis, [(&self.nodes[sick].name, sickness)], "seed {}", self.scenario.seed);
        }
    }
}

mod slow {
    use super::*;

    #[test]
    fn calls_succeed_within_fifteen_seconds_of_a_cut() {
        for seed in 0..4 {
            recover_from_a_cut(&scenario(seed));
        }
    }

    #[test]
    fn an_eviction_outlasts_a_restart_and_an_election_and_ends_after_the_back_off() {
        play(&scenario(1), async |world| {
            let leader = world.leader().unwrap();
            let sick = (leader + 1) % 3;
            world.outages.insert(Outage::Store { node: sick });
            world.pass(RECOVERED_WITHIN_MS).await;
            world.outages.clear();

            for node in [sick, leader] {
                world.crash(node);
                world.start(node);
                world.pass(5_000).await;
            }
            world.pass(20_000).await;
            assert_eq!(world.owned_by(sick), 0);

            world.pass(20_000).await;
            assert!(world.owned_by(sick) >= 20, "{}", world.describe_unhealed());
        });
    }

    #[test]
    fn stalls_that_many_members_share_keep_nobody_out() {
        play(
            &Scenario { cluster_version: 4, node_count: 5, pause_max_ms: 6_000, ..scenario(1) },
            async |world| {
                let leader = world.leader().unwrap();
                for _ in 0..3 {
                    for node in [(leader + 1) % 5, (leader + 2) % 5] {
                        world.inject(Fault::StandStill { node, for_us: 4_000 * MS });
                    }
                    world.pass(10_000).await;
                }
                assert_eq!((world.lost.len(), world.report.evictions), (2, 0));
            },
        );
    }

    #[test]
    fn no_shard_moves_under_overload() {
        endure_each(&HARDSHIPS[2..4], 20);
    }

    #[test]
    fn no_shard_moves_while_a_link_fails_every_other_second() {
        endure_each(&HARDSHIPS[4..], 20);
    }
}
