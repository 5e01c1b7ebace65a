//! What does a turn of a bulk load cost when calls are handed over in lots, beside calls one by one?
//!
//! Size: 2,048 customers, an event each; a region of two threads and 16,384 shards over a store in memory, so that what is
//! measured is the way to the turn and back, the turn, and no disk. One by one: 256 calls side by side, each waking a thread
//! to be heard and another to be answered. Lots: 256 calls each, two at a time, as streams and imports do it. Budget: lots
//! cost less; by how much tells what the hand-over costs. Judge the ratio.

use actix::System;
use actors::Timestamp;
use actors::base::customer_id::CustomerId;
use actors::base::value::Value;
use actors::command::event::{Event, EventOutcome};
use actors::command::{Command, Reply};
use actors::learning::active::{Active, ActivePlaybook};
use actors::playbook::Dictionary;
use actors::playbook::compile::compile;
use actors::serving::call::{Answer, CustomerCall, Urgency};
use actors::serving::error::TurnError;
use actors::serving::options::RegionOptions;
use actors::serving::region::Region;
use cluster::{Epoch, Handle, Lease, NodeId, Placement, ShardCount};
use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use futures_util::{StreamExt, stream};
use std::sync::Arc;
use std::time::Duration;
use storage::memory::Memory;
use tokio::time::Instant;

const CUSTOMERS: usize = 2_048;
const SIDE_BY_SIDE: usize = 256;
const LOTS_IN_PARALLEL: usize = 2;

const PLAYBOOK: &str = "tags:\n  - {id: calls, type: int}\nevents:\n  - type: usage\n    data: {mb: number}\n    updates:\n      \
                        - {tag: calls, count: true}\noffers:\n  - {id: o, value: {clv: 1}}\n";

fn region() -> Region {
    let compiled = compile(&[("bench.yaml".to_owned(), PLAYBOOK.to_owned())], &Dictionary::default());
    let Ok(compiled) = compiled else { panic!("the playbook is sound") };
    let now = Timestamp::parse("2026-11-10T12:00:00Z").expect("a time");
    let node = NodeId::new("n1").expect("a name");
    let placement = Placement::all_on(&node, Epoch(1), ShardCount::new(16_384).expect("a power of two"));
    let ownership = Handle::new(node, placement, Lease::until(u64::MAX, 0));
    let active = ActivePlaybook::new(Active::new(Arc::new(compiled.playbook), now));
    Region::start(RegionOptions::default(), Arc::new(Memory::new()), active, Arc::new(move || now), ownership)
}

fn calls(customers: &[CustomerId], round: u64) -> Vec<CustomerCall> {
    let deadline = Instant::now() + Duration::from_secs(60);
    let data = Value::Map([("mb".to_owned(), Value::Number(1.5))].into());
    let event = |id: String| Event {
        id: id.into(),
        source: "/bench".into(),
        kind: "usage".into(),
        at: None,
        data: data.clone(),
    };
    let call = |customer: &CustomerId| CustomerCall {
        customer: customer.clone(),
        via: None,
        command: Arc::new(Command::Events(vec![event(format!("e{round}"))])),
        deadline,
        urgency: Urgency::Bulk,
    };
    customers.iter().map(call).collect()
}

fn heard(answer: Result<Answer, TurnError>) {
    match answer.expect("served").reply {
        Reply::Events(outcomes) => assert_eq!(outcomes, [EventOutcome::Accepted]),
        other => panic!("{other:?}"),
    }
}

async fn one_by_one(region: &Region, calls: Vec<CustomerCall>) {
    let answers =
        stream::iter(calls.into_iter().map(|call| region.call(call))).buffer_unordered(SIDE_BY_SIDE);
    answers.for_each(|answer| async { heard(answer) }).await;
}

async fn in_lots(region: &Region, calls: Vec<CustomerCall>) {
    let mut calls = calls.into_iter().map(|call| (call, Epoch(0)));
    let lots: Vec<Vec<_>> = std::iter::from_fn(|| {
        let lot: Vec<_> = calls.by_ref().take(SIDE_BY_SIDE).collect();
        (!lot.is_empty()).then_some(lot)
    })
    .collect();
    let answers =
        stream::iter(lots.into_iter().map(|lot| region.call_batch(lot))).buffer_unordered(LOTS_IN_PARALLEL);
    answers.for_each(|lot| async { lot.into_iter().for_each(heard) }).await;
}

fn lots(criterion: &mut Criterion) {
    let system = System::new();
    let region = system.block_on(async { region() });
    let customers: Vec<CustomerId> =
        (0..CUSTOMERS).map(|n| CustomerId::new(&format!("c{n}")).expect("an id")).collect();
    let mut round = 0;
    let mut group = criterion.benchmark_group("2,048 turns");
    group.throughput(Throughput::Elements(CUSTOMERS as u64));
    group.bench_function("one by one", |bencher| {
        bencher.iter(|| {
            round += 1;
            system.block_on(one_by_one(&region, calls(&customers, round)));
        });
    });
    group.bench_function("in lots", |bencher| {
        bencher.iter(|| {
            round += 1;
            system.block_on(in_lots(&region, calls(&customers, round)));
        });
    });
    group.finish();
}

criterion_group!(benches, lots);
criterion_main!(benches);
