//! Batched calls: each gets the same result as it would alone.

use crate::fixture::id;
use crate::turns::{Bench, bench, bench_with, unavailable, usage};
use actors::serving::call::{CallPriority, CallResponse, CustomerCall};
use actors::serving::creation::Creation;
use actors::serving::error::TurnError;
use actors::serving::options::RegionOptions;
use cluster::Epoch;
use engine::inputs::event::EventOutcome;
use engine::turn::Reply;
use playbook::base::value::Value;
use proptest::prelude::*;
use std::sync::Arc;
use std::time::Duration;
use storage::faulty::{Fault, Operation};
use tokio::time::Instant;

/// Sends one event to each of these customers, in one batch.
async fn record_all(
    bench: &Bench,
    events: &[(String, String)],
    within_ms: u64,
) -> Vec<Result<CallResponse, TurnError>> {
    let deadline = Instant::now() + Duration::from_millis(within_ms);
    let call = |(customer, event): &(String, String)| {
        let command = Arc::new(usage(event));
        (
            CustomerCall {
                customer: id(customer),
                via: None,
                traceparent: None,
                creation: Creation::Allowed,
                command,
                deadline,
                priority: CallPriority::Interactive,
            },
            Epoch(0),
        )
    };
    bench.region.call_batch(events.iter().map(call).collect()).await
}

fn outcome(answer: Result<CallResponse, TurnError>) -> Result<EventOutcome, TurnError> {
    match answer?.reply {
        Reply::Events(mut outcomes) => Ok(outcomes.remove(0)),
        other => panic!("{other:?}"),
    }
}

fn everyone(count: usize, event: &str) -> Vec<(String, String)> {
    (0..count).map(|n| (format!("c{n}"), event.to_owned())).collect()
}

async fn compare(batches: Vec<Vec<(u8, u8)>>) {
    let together = bench();
    let alone = bench();
    for lot in batches {
        // A customer is in a lot once.
        let mut events: Vec<(String, String)> = Vec::new();
        for (customer, event) in lot {
            let customer = format!("c{customer}");
            if events.iter().all(|(known, _)| *known != customer) {
                events.push((customer, format!("e{event}")));
            }
        }
        let answers = record_all(&together, &events, 10_000).await;
        assert_eq!(answers.len(), events.len());
        for (answer, (customer, event)) in answers.into_iter().zip(&events) {
            let answer = answer.expect("served");
            let single = alone.call(customer, usage(event)).await.expect("served");
            assert_eq!(
                (&answer.customer, answer.revision, answer.shard),
                (&single.customer, single.revision, single.shard)
            );
            assert_eq!(outcome(Ok(answer)), outcome(Ok(single)), "{customer} {event}");
        }
    }
    for n in 0..40 {
        let customer = format!("c{n}");
        assert_eq!(together.count(&customer).await, alone.count(&customer).await, "{customer}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]
    #[test]
    fn batch_gives_the_same_replies_as_single_calls(
        lots in proptest::collection::vec(proptest::collection::vec((0..40u8, 0..6u8), 0..60), 1..6)
    ) {
        actix::System::new().block_on(compare(lots));
    }
}

#[actix::test]
async fn a_turn_that_fails_fails_alone() {
    let bench = bench();
    bench.store.set_fault_policy(|call| match (call.operation, call.customer) {
        (Operation::Save, Some(key)) if &*key.id == "c3" => unavailable(),
        (Operation::Save, Some(key)) if &*key.id == "c5" => Fault::ApplyThenUnknown,
        _ => Fault::Pass,
    });
    let answers = record_all(&bench, &everyone(30, "e1"), 10_000).await;
    for (n, answer) in answers.into_iter().enumerate() {
        match (n, outcome(answer)) {
            (3, Err(TurnError::Unavailable(_))) | (5, Err(TurnError::MaybeApplied(_))) => {}
            (3 | 5, other) => panic!("{n}: {other:?}"),
            (_, other) => assert_eq!(other, Ok(EventOutcome::Accepted), "{n}"),
        }
    }
    bench.store.heal();
    for (n, answer) in record_all(&bench, &everyone(30, "e1"), 10_000).await.into_iter().enumerate() {
        let expected = if n == 3 { EventOutcome::Accepted } else { EventOutcome::Duplicate };
        assert_eq!(outcome(answer), Ok(expected), "{n}: said again, one effect");
    }
    for n in 0..30 {
        assert_eq!(bench.count(&format!("c{n}")).await, Value::Int(1));
    }
}

#[actix::test]
async fn oversized_batch_is_served_up_to_capacity() {
    let bench = bench_with(RegionOptions { in_flight_max: 4, ..RegionOptions::default() });
    for round in 0..3 {
        let answers = record_all(&bench, &everyone(10, &format!("e{round}")), 10_000).await;
        let refused =
            |answer: &Result<CallResponse, TurnError>| matches!(answer, Err(TurnError::Overloaded { .. }));
        assert_eq!(
            answers.iter().map(refused).collect::<Vec<_>>(),
            [[false; 4].as_slice(), &[true; 6]].concat()
        );
    }
    assert_eq!(bench.region.residency().calls, 0, "every call was counted out");
}

#[actix::test]
async fn batch_has_no_effect_when_late_or_during_shutdown() {
    let bench = bench();
    let answers = record_all(&bench, &everyone(5, "e1"), 0).await;
    assert!(answers.iter().all(|answer| matches!(answer, Err(TurnError::DeadlinePassed))), "{answers:?}");
    assert!(record_all(&bench, &[], 10_000).await.is_empty());
    assert_eq!(bench.count("c1").await, Value::Null);
    bench.region.drain(1_000).await;
    let answers = record_all(&bench, &everyone(5, "e1"), 1_000).await;
    assert!(answers.iter().all(|answer| matches!(answer, Err(TurnError::Overloaded { .. }))), "{answers:?}");
}
