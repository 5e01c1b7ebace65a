//! The load per shard and the log of slow calls, on paused time.

use crate::fixture::id;
use crate::turns::{Bench, bench_with, usage};
use actors::serving::call::{CallPriority, CustomerCall};
use actors::serving::creation::Creation;
use actors::serving::options::RegionOptions;
use futures_util::future::{join, join_all};
use std::fmt::{Debug, Write};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use storage::faulty::{Fault, Gate, Operation};
use tokio::time::{Instant, advance};
use tracing::field::Field;
use tracing::span::{Attributes, Id, Record};
use tracing::subscriber::NoSubscriber;
use tracing::{Dispatch, Event, Metadata, Subscriber};

fn bench() -> Bench {
    tokio::time::pause();
    bench_with(RegionOptions { thread_count: 0, ..RegionOptions::default() })
}

/// Sends events for a customer at once, while the store holds the first `operation` for `ms`. Returns the customer's shard.
async fn send(bench: &Bench, customer: &str, events: &[&str], operation: Operation, ms: u64) -> u32 {
    let gate = Gate::new();
    bench.store.queue(operation, Fault::HoldBefore(gate.clone()));
    let release = async {
        gate.wait_for_arrival().await;
        advance(Duration::from_millis(ms)).await;
        gate.open();
    };

    let calls = join_all(events.iter().map(|event| bench.call(customer, usage(event))));
    let (responses, ()) = join(calls, release).await;
    responses[0].as_ref().expect("served").shard
}

/// Each shard with its calls and milliseconds.
fn load(bench: &Bench) -> Vec<(u32, u64, u128)> {
    let shards = bench.region.load().shards;
    shards.iter().map(|load| (load.shard.0, load.calls, load.turn_time.as_millis())).collect()
}

#[actix::test]
async fn load_is_counted_per_shard_and_expires_after_a_minute() {
    let bench = bench();
    let shard = send(&bench, "ann", &["a", "b", "c"], Operation::Save, 70).await;
    assert_eq!(load(&bench), [(shard, 3, 70)], "time in the queue is not the shard's work");

    advance(Duration::from_secs(55)).await;
    send(&bench, "ann", &["d"], Operation::Save, 20).await;
    assert_eq!(load(&bench), [(shard, 4, 90)]);

    advance(Duration::from_secs(10)).await;
    assert_eq!(load(&bench), [(shard, 1, 20)]);
    assert_eq!(bench.region.load().window.as_secs(), 55);

    send(&bench, "ann", &["e"], Operation::Save, 5).await;
    assert_eq!(load(&bench), [(shard, 2, 25)], "a reused period starts empty");

    advance(Duration::from_secs(60)).await;
    assert!(load(&bench).is_empty());
}

#[actix::test]
async fn calls_that_share_a_turn_all_count() {
    let bench = bench();
    let call = |event| {
        bench.region.call(CustomerCall {
            customer: id("ann"),
            via: None,
            traceparent: None,
            creation: Creation::Allowed,
            command: Arc::new(usage(event)),
            deadline: Instant::now() + Duration::from_secs(10),
            priority: CallPriority::Bulk,
        })
    };
    join_all(["a", "b", "c", "d"].map(call)).await;
    assert_eq!((load(&bench)[0].1, bench.store.calls(Operation::Save)), (4, 2));
}

#[actix::test]
async fn a_slow_call_is_logged_with_its_stages_at_most_once_a_second() {
    // With a single dispatcher, `tracing` lets the thread of another test disable a call site for all.
    let _second = Dispatch::new(NoSubscriber::new());
    let log = Log::default();
    let _guard = tracing::subscriber::set_default(log.clone());
    let bench = bench();

    send(&bench, "ann", &["a"], Operation::Save, 499).await;
    let shard = send(&bench, "ann", &["b", "c", "d"], Operation::Save, 700).await;
    let other_shard = send(&bench, "bob", &["e"], Operation::Load, 1_200).await;

    let start = |shard| format!("message=a call was slow shard={shard} command=\"events\" outcome=\"done\"");
    let expected = [
        start(shard)
            + " total_ms=700 queue_ms=0 load_ms=0 apply_ms=0 index_ms=0 save_ms=700 effects_ms=0 omitted=0",
        start(other_shard)
            + " total_ms=1200 queue_ms=0 load_ms=1200 apply_ms=0 index_ms=0 save_ms=0 effects_ms=0 omitted=2",
    ];
    assert_eq!(*log.0.lock().expect("not poisoned"), expected);
}

/// Collects the fields of each slow call that is logged.
#[derive(Clone, Default)]
struct Log(Arc<Mutex<Vec<String>>>);

impl Subscriber for Log {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.target().ends_with("::slow_calls")
    }

    fn event(&self, event: &Event<'_>) {
        let mut line = String::new();
        event.record(&mut |field: &Field, value: &dyn Debug| {
            write!(line, " {field}={value:?}").expect("a string");
        });
        self.0.lock().expect("not poisoned").push(line.trim_start().to_owned());
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}

    fn record_follows_from(&self, _: &Id, _: &Id) {}

    fn enter(&self, _: &Id) {}

    fn exit(&self, _: &Id) {}
}
