//! The monitor's decisions on a real state.

use super::*;
use crate::command::{Admission, Command, Move, OperatorRequest, PROTOCOL, decode, encode};
use crate::id::{ClusterId, DiskId, Incarnation, ShardCount};
use crate::placement::planner::{PlannerInput, plan};
use crate::placement::policy::Policy;
use crate::release::Release;
use crate::state::State;
use std::collections::BTreeMap;

fn node(number: u64) -> NodeId {
    NodeId::new(&format!("n{number}")).expect("a valid name")
}

fn admission(number: u64, version: u16) -> Admission {
    Admission {
        node: node(number),
        disk: DiskId(number),
        incarnation: Incarnation(1),
        address: format!("h{number}:1"),
        zone: String::new(),
        protocol: PROTOCOL,
        release: Release { version, name: version.to_string() },
        cluster: None,
        store_cluster: ClusterId(7),
    }
}

/// Members `n1` and up, led by `n1`.
struct Bench {
    state: State,
    monitor: Monitor,
    health: BTreeMap<NodeId, Health>,
    now_ms: u64,
    completes_handovers: bool,
}

impl Bench {
    fn new(count: u64, version: u16) -> Bench {
        let shards = ShardCount::new(64).expect("a power of two");
        let mut bench = Bench {
            state: State::initial(ClusterId(7), shards, &admission(1, version)),
            monitor: Monitor::new(node(1), 2_000),
            health: (1..=count).map(|number| (node(number), Health::default())).collect(),
            now_ms: 0,
            completes_handovers: true,
        };
        for number in 2..=count {
            bench.apply(&Command::Admit(admission(number, version)));
            bench.apply(&Command::Ready { node: node(number), incarnation: Incarnation(1) });
        }
        bench.run(1);
        bench
    }

    fn apply(&mut self, command: &Command) {
        self.state.apply(command).expect("a valid command");
    }

    fn request(&mut self, request: OperatorRequest) {
        self.apply(&Command::Operator { request, seen_version: None });
    }

    fn health(&mut self, number: u64) -> &mut Health {
        self.health.get_mut(&node(number)).expect("a member")
    }

    /// Runs for so many seconds, and returns the evicted members.
    fn run(&mut self, seconds: u64) -> String {
        for _ in 0..2 * seconds {
            self.now_ms += 500;
            for (node, health) in &self.health {
                self.monitor.record(node.clone(), health.clone(), self.now_ms);
            }
            self.monitor.diagnose(&self.state, self.now_ms);
            if let Some(command) = self.monitor.decide(&self.state) {
                self.apply(&command);
            }
            self.move_shards();
        }
        let describe = |node: &NodeId| {
            Some(format!("{node} {}", self.state.members.get(node)?.eviction.reason.as_ref()?))
        };
        Vec::from_iter(self.health.keys().filter_map(describe)).join(", ")
    }

    fn move_shards(&mut self) {
        let State { members, placement, frozen, .. } = &self.state;
        let planned = plan(PlannerInput { members, placement, frozen: *frozen, policy: &Policy::default() });
        if !self.completes_handovers || planned.moves.is_empty() {
            return;
        }
        let shards = planned.moves.iter().map(|planned| (planned.shard, planned.epoch)).collect();
        let moves = planned.moves.into_iter().map(|planned| Move {
            shard: planned.shard,
            epoch: planned.epoch,
            to: planned.to,
        });
        self.apply(&Command::BeginHandovers(moves.collect()));
        self.apply(&Command::CompleteHandovers(shards));
    }

    fn owned(&self, number: u64) -> usize {
        self.state.placement.count_owned_by(&node(number))
    }
}

#[test]
fn a_tenth_is_evicted_one_at_a_time_and_a_recovered_member_makes_room() {
    let mut bench = Bench::new(20, 3);
    bench.completes_handovers = false;
    for number in [2, 3, 4] {
        bench.health(number).has_wrong_clock = true;
    }
    assert_eq!(bench.run(10), "n2 has a wrong clock");
    bench.completes_handovers = true;
    assert_eq!(bench.run(10), "n2 has a wrong clock, n3 has a wrong clock");
    assert_eq!(bench.monitor.sick().count(), 3);

    bench.state.update_eviction(&node(2), |eviction| eviction.count = 9);
    bench.health(2).has_wrong_clock = false;
    assert_eq!(bench.run(32), "n3 has a wrong clock, n4 has a wrong clock");
}

#[test]
fn a_stopped_member_with_a_long_lease_is_no_broken_link() {
    for (stopped, other) in [(2, 3), (3, 2)] {
        let mut bench = Bench::new(3, 4);
        bench.monitor = Monitor::new(node(1), 30_000);
        bench.run(1);

        bench.health.remove(&node(stopped));
        bench.health(other).unreachable.insert(node(stopped));
        bench.run(10);
        assert_eq!(bench.monitor.sick().count(), 0);
    }
}

#[test]
fn a_freeze_and_an_unfinalised_upgrade_allow_only_a_warning() {
    let mut frozen = Bench::new(3, 3);
    frozen.request(OperatorRequest::Freeze);
    for bench in [&mut Bench::new(3, 2), &mut frozen] {
        bench.health(2).store = StoreHealth::Unreachable;
        assert_eq!(bench.run(60), "");
        assert_eq!(Vec::from_iter(bench.monitor.sick()), [(&node(2), &Sickness::Store)]);
    }

    frozen.apply(&Command::Evict { node: node(2), reason: Sickness::Store });
    assert!(!frozen.state.members.is_evicted(&node(2)), "the freeze was committed first");
    frozen.request(OperatorRequest::Thaw);
    assert_eq!(frozen.run(1), "n2 can't reach the store");
}

#[test]
fn a_fault_of_the_store_is_not_blamed_on_a_member() {
    let mut bench = Bench::new(3, 3);
    bench.health(2).store = StoreHealth::Failing;
    assert_eq!(bench.run(60), "");

    for number in 1..=3 {
        bench.health(number).store = StoreHealth::Unreachable;
    }
    assert_eq!(bench.run(60), "");
    for number in 1..=2 {
        bench.health(number).store = StoreHealth::Healthy;
    }
    assert_eq!(bench.run(25), "", "the last member may still be reconnecting");
    assert_eq!(bench.run(10), "n3 can't reach the store");
}

#[test]
fn one_end_of_a_broken_link_gives_way() {
    let check = |links: &[(u64, u64)], expected: &str| {
        let mut bench = Bench::new(5, 3);
        for (from, to) in links {
            bench.health(*from).unreachable.insert(node(*to));
        }
        assert_eq!(bench.run(120), expected, "{links:?}");
        assert_eq!(bench.monitor.sick().count(), 1, "{links:?}");
    };
    check(&[(2, 3), (3, 2)], "n3 is cut off from n2");
    check(&[(2, 3)], "n3 is cut off from n2");
    check(&[(3, 2)], "n3 is cut off from n2");
    check(&[(3, 2), (4, 2), (5, 2)], "n2 is cut off from n3");
    check(&[(1, 2)], "n2 is cut off from n1");
}

#[test]
fn a_link_to_a_dead_member_is_not_broken() {
    let mut bench = Bench::new(3, 3);
    bench.health.remove(&node(2));
    bench.health(3).unreachable.insert(node(2));
    assert_eq!(bench.run(60), "");
}

#[test]
fn an_eviction_outlasts_a_restart_an_election_and_an_operators_requests() {
    let mut bench = Bench::new(3, 3);
    bench.health(2).has_wrong_clock = true;
    bench.run(5);

    bench.request(OperatorRequest::Drain { node: node(2) });
    bench.request(OperatorRequest::Undrain { node: node(2) });
    bench.request(OperatorRequest::Uncordon { node: node(2) });
    bench.apply(&Command::Admit(Admission { incarnation: Incarnation(2), ..admission(2, 3) }));
    bench.apply(&Command::Ready { node: node(2), incarnation: Incarnation(2) });
    bench.state = decode("a snapshot", &encode(&bench.state)).expect("a readable snapshot");
    bench.monitor = Monitor::new(node(3), 2_000);
    bench.health(2).has_wrong_clock = false;
    assert_eq!(bench.run(29), "n2 has a wrong clock");

    bench.request(OperatorRequest::Cordon { node: node(2) });
    assert_eq!(bench.run(2), "");
    assert_eq!(bench.owned(2), 0, "the cordon remains");
}

#[test]
fn a_sick_member_is_reinstated_when_no_other_accepts_shards() {
    let mut bench = Bench::new(3, 3);
    bench.health(2).unreachable.insert(node(3));
    assert_eq!(bench.run(5), "n3 is cut off from n2");
    bench.request(OperatorRequest::Cordon { node: node(1) });
    bench.request(OperatorRequest::Cordon { node: node(2) });
    assert_eq!(bench.run(1), "");
    assert_eq!(bench.run(60), "");
}

mod slow {
    use super::*;

    #[test]
    fn the_back_off_grows_with_each_eviction_and_is_forgotten_after_an_hour() {
        let mut bench = Bench::new(3, 3);
        for (backoff_s, healthy_s) in [(30, 0), (150, 0), (600, 0), (600, 3_600), (30, 0)] {
            bench.health(2).store = StoreHealth::Unreachable;
            assert_eq!(bench.run(2), "");
            assert_eq!(bench.run(2), "n2 can't reach the store");
            assert_eq!(bench.owned(2), 0);

            *bench.health(2) = Health::default();
            assert_eq!(bench.run(backoff_s - 1), "n2 can't reach the store");
            assert_eq!(bench.run(2 + healthy_s), "");
            assert!(bench.owned(2) >= 20);
        }
    }
}
