//! Scripted changes of membership under the callers' load: zones, and the replacement of a member.

use super::{Event, HEALED_WITHIN_MS, ProcessEvent, World, in_paused_time};
use crate::scenario::{Defects, Faults, MS, Scenario};
use cluster::membership::Phase;
use cluster::state::State;
use cluster::{JoinState, OperatorRequest};

fn scenario(zones: &'static [&'static str]) -> Scenario {
    let faults_end_ms = 1_000_000;
    Scenario {
        node_count: zones.len(),
        zones,
        caller_count: 2,
        faults: Faults::None,
        faults_end_ms,
        ..Scenario::with_rejoins(1)
    }
}

#[test]
fn a_voter_in_a_crowded_zone_hands_over_to_a_member_in_an_unused_one() {
    let scenario = scenario(&["a/1", "a/2", "b/3", "c/4"]);
    in_paused_time(async {
        let mut world = World::new(&scenario, Defects::default());
        world.crash(3);
        world.run_until("three voters in two zones", |world| world.voter_zones() == "aab").await;
        world.start(3);
        world.run_until("a voter in each zone", |world| world.voter_zones() == "abc").await;
        world.run_for_leases(1).await;
        world.crash(0);
        world.crash(1);
        world.run_until("service without zone a", |world| world.all_served()).await;
    });
}

#[test]
fn a_member_without_its_disk_is_replaced_and_so_is_its_successor_when_the_old_disk_returns() {
    let scenario = scenario(&[""; 3]);
    in_paused_time(async {
        let mut world = World::new(&scenario, Defects::default());
        world.run_until_complete(3).await;
        let node = world.leader().unwrap();
        let old_disk = world.nodes[node].disk.clone();
        world.crash(node);
        world.nodes[node].wipe();
        world.start(node);
        world.run_until_complete(4).await;
        world.crash(node);
        world.nodes[node].disk = old_disk;
        world.start(node);
        world.run_until_complete(5).await;
    });
}

#[test]
fn a_minority_replaces_no_member() {
    let scenario = scenario(&[""; 3]);
    in_paused_time(async {
        let mut world = World::new(&scenario, Defects::default());
        world.run_until_complete(3).await;
        let [wiped, cut_off] = [1, 2].map(|offset| (world.leader().unwrap() + offset) % 3);
        world.nodes[cut_off].group = 1;
        world.crash(wiped);
        world.nodes[wiped].wipe();
        world.start(wiped);
        world.run_for_leases(5).await;
        assert_eq!(world.membership(wiped), Some(&JoinState::Joining));
        world.nodes[cut_off].group = 0;
        world.run_until_complete(4).await;
    });
}

#[test]
fn a_running_member_is_replaced_only_when_it_is_cut_off_and_then_stays_out() {
    let scenario = scenario(&[""; 4]);
    let old = 2;
    let new = 3;
    in_paused_time(async {
        let mut world = World::new(&scenario, Defects::default());
        world.crash(new);
        world.run_until_complete(3).await;
        world.nodes[new].name = world.nodes[old].name.clone();
        world.nodes[new].wipe();
        world.start(new);
        world.run_for_leases(4).await;
        assert_eq!(world.membership(new), Some(&JoinState::Joining));
        world.nodes[old].group = 1;
        world.run_until_complete(4).await;
        // The old process is refused and restarted, and must not displace its successor.
        world.nodes[old].group = 0;
        world.run_until("the old process to be refused", |world| world.membership(old).is_none()).await;
        world.run_for_leases(5).await;
        assert_eq!(
            [old, new].map(|node| world.membership(node)),
            [Some(&JoinState::Joining), Some(&JoinState::Member)]
        );
        world.run_until_complete(4).await;
    });
}

#[test]
fn a_removed_member_rejoins_with_its_disk_even_if_it_dies_while_doing_so() {
    let scenario = scenario(&[""; 3]);
    in_paused_time(async {
        let mut world = World::new(&scenario, Defects::default());
        world.run_until_complete(3).await;
        let node = world.nodes[2].name.clone();
        world.crash(2);
        world.run_for_leases(4).await;
        world.after(0, Event::Message { node: 0, what: ProcessEvent::Ask(OperatorRequest::Remove { node }) });
        world.run_for_leases(1).await;
        for written_per_mille in [0, 999, 0, 999] {
            world.start(2);
            world.nodes[2].disk.die_at_next_write(written_per_mille);
            world.run_until("a write", |world| world.membership(2).is_none()).await;
        }
        world.start(2);
        world.run_until_complete(4).await;
    });
}

impl World<'_> {
    async fn run_until(&mut self, description: &str, is_reached: impl Fn(&World) -> bool) {
        let until_us = self.now_us + HEALED_WITHIN_MS * MS;
        while !is_reached(self) {
            assert!(
                self.now_us < until_us,
                "waiting for {description}: {}\n{:?}",
                self.describe_unhealed(),
                self.committed_state()
            );
            self.step().await.unwrap();
        }
    }

    async fn run_for_leases(&mut self, count: u64) {
        let until_us = self.now_us + count * self.scenario.timings.lease_ms * MS;
        self.run_until("time to pass", |world| world.now_us >= until_us).await;
    }

    /// Runs until three members vote and own shards, the newest of which has this Raft id.
    async fn run_until_complete(&mut self, newest: u64) {
        let is_complete = |state: &State| {
            let serving = state.members.iter().filter(|(node, member)| {
                member.phase == Phase::Active
                    && state.voters.contains(&member.peer)
                    && state.placement.count_owned_by(node) > 0
            });
            serving.count() == 3 && state.voters.last().is_some_and(|peer| peer.0 == newest)
        };
        let what = format!("a cluster with member {newest}");
        self.run_until(&what, |world| world.committed_state().is_some_and(is_complete) && world.all_served())
            .await;
        // Until the followers know it too.
        self.run_for_leases(1).await;
    }

    /// The first letters of the voters' zones.
    fn voter_zones(&self) -> String {
        let Some(state) = self.committed_state() else { return String::new() };
        let voters = state.members.iter().filter(|(_, member)| state.voters.contains(&member.peer));
        voters.map(|(_, member)| &member.zone[..1]).collect()
    }

    fn committed_state(&self) -> Option<&State> {
        Some(&self.nodes[self.leader()?].process.as_ref()?.view.state)
    }

    fn membership(&self, node: usize) -> Option<&JoinState> {
        Some(&self.nodes[node].process.as_ref()?.view.join_state)
    }
}
