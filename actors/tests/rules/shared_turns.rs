//! Events from several requests share a turn, and each sender gets its own results.

use crate::fixture::id;
use crate::turns::{Bench, bench_with, unavailable, usage};
use actors::serving::call::{CallPriority, CustomerCall};
use actors::serving::creation::Creation;
use actors::serving::error::TurnError;
use actors::serving::options::RegionOptions;
use engine::inputs::event::EventOutcome::{self, Accepted, Duplicate};
use engine::turn::{Command, Reply};
use futures_util::future::join_all;
use playbook::base::limits::EVENTS_PER_TURN_MAX;
use playbook::base::value::Value;
use std::sync::Arc;
use std::time::Duration;
use storage::faulty::{Fault, Operation};
use tokio::time::Instant;

/// The revision and event outcomes returned to a sender.
type SenderResult = Result<(u64, Vec<EventOutcome>), TurnError>;

/// On the test's own thread, all calls stand in line before the first is served.
fn bench() -> Bench {
    bench_with(RegionOptions { thread_count: 0, ..RegionOptions::default() })
}

/// Events of a body, by their ids.
fn body(ids: &str) -> CustomerCall {
    let events = ids.split(' ').flat_map(|id| match usage(id) {
        Command::Events(events) => events,
        other => panic!("{other:?}"),
    });
    let command = Arc::new(Command::Events(events.collect()));
    let deadline = Instant::now() + Duration::from_secs(60);
    CustomerCall {
        customer: id("ann"),
        via: None,
        traceparent: None,
        creation: Creation::Allowed,
        command,
        deadline,
        priority: CallPriority::Bulk,
    }
}

async fn send_all(bench: &Bench, calls: Vec<CustomerCall>) -> Vec<SenderResult> {
    let hear = |call| async {
        let answer = bench.region.call(call).await?;
        let Reply::Events(outcomes) = answer.reply else { panic!("{answer:?}") };
        Ok((answer.revision, outcomes))
    };
    join_all(calls.into_iter().map(hear)).await
}

#[actix::test]
async fn bodies_that_wait_share_a_turn_in_their_order() {
    let bench = bench();
    let results = send_all(&bench, vec![body("a"), body("b a"), body("b c d"), body("d")]).await;
    let expected = [
        Ok((1, vec![Accepted])),
        Ok((2, vec![Accepted, Duplicate])),
        Ok((2, vec![Duplicate, Accepted, Accepted])),
        Ok((2, vec![Duplicate])),
    ];
    assert_eq!(results, expected);
    assert_eq!((bench.count("ann").await, bench.store.calls(Operation::Save)), (Value::Int(4), 2));
}

#[actix::test]
async fn a_shared_turn_ends_before_an_awaited_call_and_at_its_bound() {
    let check = async |calls: Vec<CustomerCall>, expected: &[u64]| {
        let results = send_all(&bench(), calls).await;
        assert_eq!(results.into_iter().map(|result| result.expect("served").0).collect::<Vec<_>>(), expected);
    };
    let awaited = CustomerCall { priority: CallPriority::Interactive, ..body("d") };
    check(vec![body("a"), body("b"), body("c"), awaited], &[1, 2, 2, 3]).await;
    let many: Vec<String> = (1..EVENTS_PER_TURN_MAX).map(|number| number.to_string()).collect();
    check(vec![body("a"), body(&many.join(" ")), body("b"), body("c")], &[1, 2, 2, 3]).await;
}

#[actix::test]
async fn departed_sender_does_not_affect_the_others() {
    let bench = bench();
    let late = CustomerCall { deadline: Instant::now(), ..body("c") };
    let results = send_all(&bench, vec![body("a"), body("b"), late, body("d"), body("e")]).await;
    let taken = |revision| Ok((revision, vec![Accepted]));
    assert_eq!(results, [taken(1), taken(2), Err(TurnError::DeadlinePassed), taken(3), taken(3)]);
    assert_eq!(bench.count("ann").await, Value::Int(4));
}

#[actix::test]
async fn every_sender_in_a_failed_turn_gets_an_accurate_result() {
    let check = async |fault: Fault, is_told: fn(&TurnError) -> bool, again: EventOutcome| {
        let bench = bench();
        bench.store.queue(Operation::Save, Fault::Pass);
        bench.store.queue(Operation::Save, fault);
        let results = send_all(&bench, vec![body("a"), body("b"), body("c")]).await;
        assert!(results[1..].iter().all(|result| result.as_ref().is_err_and(is_told)), "{results:?}");
        for event in ["b", "c"] {
            assert_eq!(bench.record("ann", event).await, Ok(again.clone()));
        }
        assert_eq!(bench.count("ann").await, Value::Int(3));
    };
    check(unavailable(), |error| matches!(error, TurnError::Unavailable(_)), Accepted).await;
    check(Fault::ApplyThenUnknown, |error| matches!(error, TurnError::MaybeApplied(_)), Duplicate).await;
}
