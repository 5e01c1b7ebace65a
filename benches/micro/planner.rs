//! The time to plan shard moves, compared with computing every shard's position on the hash ring.
//!
//! Size: 16,384 shards and 200 nodes: all shards on the first node (a cluster just grown), one node lost, one node new,
//! nothing to do. Budget: 50 ms each, half a minute in all.

use cluster::command::{Admission, Command, Move, PROTOCOL};
use cluster::placement::planner::{Plan, PlannerInput, plan};
use cluster::placement::policy::Policy;
use cluster::ring::Ring;
use cluster::state::State;
use cluster::{ClusterId, DiskId, Incarnation, NodeId, ShardCount};
use criterion::{Criterion, criterion_group, criterion_main};
use std::hint::black_box;

const SHARDS: u32 = 16_384;
const NODES: usize = 200;

fn node(n: usize) -> NodeId {
    NodeId::new(&format!("n{n:03}")).expect("a name")
}

fn admission(n: usize) -> Admission {
    Admission {
        node: node(n),
        disk: DiskId(n as u64),
        incarnation: Incarnation(1),
        address: format!("h{n}:7080"),
        zone: String::new(),
        protocol: PROTOCOL,
        release: cluster::Release::first(),
        cluster: None,
        store_cluster: ClusterId(1),
    }
}

fn apply(state: &mut State, command: &Command) {
    state.apply(command).expect("the command is valid");
}

fn grow(state: &mut State, nodes: std::ops::Range<usize>) {
    for n in nodes {
        apply(state, &Command::Admit(admission(n)));
        apply(state, &Command::Ready { node: node(n), incarnation: Incarnation(1) });
    }
}

fn plan_moves(state: &State) -> Plan {
    let policy = Policy::default();
    plan(PlannerInput {
        members: &state.members,
        placement: &state.placement,
        frozen: state.frozen,
        policy: &policy,
    })
}

/// Plans the moves and applies them.
fn settle(state: &mut State) {
    let moves = plan_moves(state).moves;
    let completed = moves.iter().map(|shard_move| (shard_move.shard, shard_move.epoch)).collect();
    let started = moves.into_iter().map(|shard_move| Move {
        shard: shard_move.shard,
        epoch: shard_move.epoch,
        to: shard_move.to,
    });
    apply(state, &Command::BeginHandovers(started.collect()));
    apply(state, &Command::CompleteHandovers(completed));
}

fn planner(c: &mut Criterion) {
    let shard_count = ShardCount::new(SHARDS).expect("a power of two");
    let mut grown = State::initial(ClusterId(1), shard_count, &admission(0));
    grow(&mut grown, 1..NODES);
    let mut settled = grown.clone();
    settle(&mut settled);
    let mut one_lost = settled.clone();
    apply(&mut one_lost, &Command::Lost { node: node(7), incarnation: Incarnation(1) });
    let mut one_new = settled.clone();
    grow(&mut one_new, NODES..NODES + 1);

    let mut group = c.benchmark_group("planner");
    group.sample_size(20);
    for (name, state) in
        [("all on one", grown), ("one lost", one_lost), ("one new", one_new), ("nothing to do", settled)]
    {
        println!("{name}: {} moves", plan_moves(&state).moves.len());
        group.bench_function(name, |b| b.iter(|| plan_moves(black_box(&state))));
    }
    let nodes: Vec<NodeId> = (0..NODES).map(node).collect();
    group.bench_function("the ring alone", |b| {
        b.iter(|| Ring::new(black_box(&nodes)).propose_all(shard_count).len());
    });
    group.finish();
}

criterion_group!(benches, planner);
criterion_main!(benches);
