//! The planner against what it promises, over random clusters.

use super::*;
use crate::id::{DiskId, Incarnation, PeerId, ShardCount};
use crate::membership::Member;
use crate::placement::Pause;
use proptest::prelude::*;

fn node(n: usize) -> NodeId {
    NodeId::new(&format!("n{n:03}")).expect("a name")
}

fn member(n: usize, phase: Phase) -> Member {
    Member {
        peer: PeerId(n as u64 + 1),
        disk: DiskId(n as u64),
        incarnation: Incarnation(1),
        phase,
        cordoned: false,
        eviction: Default::default(),
        release: crate::Release::first(),
        address: String::new(),
        zone: String::new(),
    }
}

struct World {
    members: Membership,
    placement: Placement,
    policy: Policy,
    frozen: bool,
}

impl World {
    fn new(shards: u32, phases: &[Phase]) -> World {
        let mut members = Membership::default();
        for (n, phase) in phases.iter().enumerate() {
            members.insert(node(n), member(n, *phase));
        }
        let shards = ShardCount::new(shards).expect("a power of two");
        let placement = Placement::single_owner(&node(0), Epoch(1), shards);
        World { members, placement, policy: Policy::default(), frozen: false }
    }

    fn plan(&self) -> Plan {
        plan(PlannerInput {
            members: &self.members,
            placement: &self.placement,
            frozen: self.frozen,
            policy: &self.policy,
        })
    }

    /// Carries out everything, at once.
    fn settle(&mut self) -> usize {
        let plan = self.plan();
        for shard_move in &plan.moves {
            assert_eq!(
                self.placement.owned_epoch(shard_move.shard, &shard_move.from),
                Some(shard_move.epoch),
                "moved twice, or from nobody"
            );
            assert!(self.placement.assign(shard_move.shard, &shard_move.to));
        }
        plan.moves.len()
    }

    fn check_even(&self) {
        let takers: Vec<&NodeId> =
            self.members.iter().filter(|(_, member)| member.accepts_shards()).map(|(node, _)| node).collect();
        let loads: Vec<usize> = takers.iter().map(|node| self.placement.count_owned_by(node)).collect();
        let band = self.policy.band(loads.iter().sum(), takers.len());
        let within = loads.iter().all(|load| (band.low..=band.high).contains(load));
        assert!(within, "{loads:?} outside {band:?}");
    }

    fn set(&mut self, n: usize, phase: Phase) {
        self.members.insert(node(n), member(n, phase));
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn loads_are_within_the_band_and_a_new_node_moves_no_more_than_its_share(nodes in 1usize..24, bits in 6u32..12) {
        let mut world = World::new(1 << bits, &vec![Phase::Active; nodes]);
        world.settle();
        world.check_even();
        prop_assert_eq!(world.settle(), 0, "what lies well stays");
        world.set(nodes, Phase::Active);
        let moved = world.settle();
        world.check_even();
        let shards = 1usize << bits;
        prop_assert!(moved <= (shards * 105).div_ceil(100 * (nodes + 1)), "{} of {}", moved, shards);
    }

    #[test]
    fn only_the_lost_nodes_shards_move_when_the_rest_is_even(nodes in 3usize..16, gone in 0usize..16, drained: bool) {
        let gone = gone % nodes;
        let mut world = World::new(1024, &vec![Phase::Active; nodes]);
        world.settle();
        let had = world.placement.count_owned_by(&node(gone));
        world.set(gone, if drained { Phase::Draining } else { Phase::Lost });
        let plan = world.plan();
        let reason = if drained { MoveReason::Draining } else { MoveReason::OwnerGone };
        let forced = plan.moves.iter().filter(|shard_move| shard_move.reason == reason).count();
        prop_assert_eq!(forced, had);
        prop_assert!(plan.moves.len() <= had + 1024 / 20, "{} for {}", plan.moves.len(), had);
        world.settle();
        prop_assert_eq!(world.placement.count_owned_by(&node(gone)), 0);
        world.check_even();
    }

    #[test]
    fn shards_move_at_most_once_and_only_to_eligible_nodes(
        phases in prop::collection::vec(0u8..6, 2..12), owners in prop::collection::vec(0usize..12, 256),
        paused in prop::collection::vec(0u32..256, 0..40), frozen: bool,
    ) {
        let kinds = [Phase::Active, Phase::Active, Phase::Draining, Phase::Lost, Phase::Left, Phase::Joining];
        let phases: Vec<Phase> = phases.iter().map(|kind| kinds[usize::from(*kind)]).collect();
        let mut world = World::new(256, &phases);
        world.frozen = frozen;
        for (shard, owner) in (0..256).zip(&owners) {
            world.placement.assign(ShardId(shard), &node(owner % phases.len()));
        }
        for shard in &paused {
            world.placement.set_paused(ShardId(*shard), Pause::On);
        }
        let plan = world.plan();
        prop_assert_eq!(&plan, &world.plan(), "the same situation, the same plan");
        let mut seen = BTreeSet::new();
        for shard_move in &plan.moves {
            prop_assert!(seen.insert(shard_move.shard), "twice");
            prop_assert!(world.members.get(&shard_move.to).is_some_and(Member::accepts_shards));
            prop_assert_ne!(&shard_move.from, &shard_move.to);
            let up = world.members.get(&shard_move.from).is_some_and(|member| member.phase.is_up());
            prop_assert_eq!(shard_move.reason == MoveReason::OwnerGone, !up);
            if up {
                prop_assert!(!frozen && !paused.contains(&shard_move.shard.0), "held back");
            }
        }
        if plan.moves.is_empty() && !phases.contains(&Phase::Active) {
            prop_assert!(plan.blockers.contains(&PlanBlocker::NoEligibleMember));
        }
    }
}

#[test]
fn a_shard_in_handover_is_not_planned_again() {
    let mut world = World::new(64, &[Phase::Active; 2]);
    let first = world.plan();
    assert_eq!(first.moves.len(), 31, "the low end of the band is enough");
    for shard_move in &first.moves[..10] {
        world.placement.begin_handover(shard_move.shard, &shard_move.to);
    }
    let second = world.plan();
    assert_eq!(second.moves.len(), 21);
    assert!(
        second.moves.iter().all(|shard_move| !world.placement.handovers().contains_key(&shard_move.shard))
    );
}

#[test]
fn a_cordoned_node_keeps_what_it_has_and_takes_nothing() {
    let mut world = World::new(64, &[Phase::Active; 3]);
    world.settle();
    let had = world.placement.count_owned_by(&node(1));
    world.members.get_mut(&node(1)).expect("a member").cordoned = true;
    world.set(2, Phase::Lost);
    world.settle();
    assert_eq!(world.placement.count_owned_by(&node(1)), had);
    assert_eq!(world.placement.count_owned_by(&node(0)), 64 - had);
}
