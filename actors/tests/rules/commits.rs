//! What a turn may reply and do after a write with an unknown outcome, or once its lease has ended.

use crate::fixture::{grant, map, playbook_of, request, response};
use crate::turns::{Bench, bench_for};
use actors::serving::call::CallResponse;
use actors::serving::error::TurnError;
use actors::serving::options::RegionOptions;
use cluster::Epoch;
use engine::inputs::event::Event;
use engine::inputs::response::Response;
use engine::turn::{Command, Reply};
use playbook::Timestamp;
use playbook::base::consent::{ConsentRecord, ConsentState};
use playbook::base::decision_request::Direction;
use playbook::base::response::ResponseKind;
use std::sync::Arc;
use std::time::Duration;
use storage::faulty::{Fault, Gate, Operation};
use storage::{Memory, QuotaStore, StoreError};
use tokio::time::timeout;

const PLAYBOOK: &str = r#"
tenant: {zone: UTC, currency: EUR}
tags: [{id: unused, type: int}]
events: [{type: ordered, data: {}}]
offers:
  - {id: sample, kind: service, purpose: service, value: {clv: "10"}, content: {sms: {text: "A sample"}}}
caps:
  - {id: stock, match: "true", subject: offer_total, limit: 1}
journeys:
  - {id: notice, purpose: service, entry: {on: ordered}, steps: [{id: pause, wait: {for: 1h}, then: end}]}
quiet_hours: []
"#;

fn bench() -> Bench {
    bench_for(playbook_of(PLAYBOOK), RegionOptions::default(), Arc::new(Memory::new()), Epoch(1))
}

fn ordered() -> Command {
    let event =
        Event { id: "e1".into(), source: "/shop".into(), kind: "ordered".into(), at: None, data: map(&[]) };
    Command::Events(vec![event])
}

fn decide() -> Command {
    Command::Decide(Box::new(request("sms", Direction::Outbound)))
}

fn receipt(contact_id: &str, kind: ResponseKind) -> Command {
    Command::Respond(Response { contact_id: Some(contact_id.to_owned()), ..response(kind) })
}

/// The contact that a customer gets, if the unit is available.
async fn reserve(bench: &Bench, customer: &str) -> Option<String> {
    let Reply::Decision(decision) = bench.call(customer, decide()).await.expect("a reply").reply else {
        panic!("no decision")
    };
    decision.items.first()?.contact_id.clone()
}

/// Runs a command whose node loses its lease while the store works on `operation`.
async fn lose_lease_during(
    bench: &Bench,
    operation: Operation,
    command: Command,
) -> Result<CallResponse, TurnError> {
    let gate = Gate::new();
    bench.store.queue(operation, Fault::HoldBefore(gate.clone()));
    let revoke = async {
        timeout(Duration::from_secs(10), gate.wait_for_arrival()).await.expect("the turn calls the store");
        bench.ownership.lease().revoke();
        gate.open();
    };
    tokio::join!(bench.call("ann", command), revoke).0
}

#[actix::test]
async fn after_a_write_in_doubt_the_state_is_finalized_once_before_it_is_shown() {
    let rejected = Fault::FailBefore(StoreError::Unavailable("rejected".into()));
    for (operation, fault, command) in [
        (Operation::Save, Fault::ApplyThenUnknown, ordered()),
        (Operation::Save, Fault::SkipThenUnknown, ordered()),
        // Its decision may have been written ahead.
        (Operation::Save, rejected, decide()),
        (Operation::Erase, Fault::SkipThenUnknown, Command::Erase),
    ] {
        let bench = bench();
        bench.store.queue(operation, fault);
        bench.call("ann", command).await.unwrap_err();

        bench.store.queue(Operation::FinalizeState, Fault::SkipThenUnknown);
        let refused = bench.call("ann", Command::View).await;
        assert!(matches!(refused, Err(TurnError::Unavailable(_))), "{refused:?}");

        for customer in ["ann", "ann", "bob"] {
            bench.call(customer, Command::View).await.unwrap();
        }
        assert_eq!(bench.store.calls(Operation::FinalizeState), 2, "once in doubt, once applied");
    }
}

#[actix::test]
async fn a_write_that_always_fails_blocks_neither_an_opt_out_nor_an_erasure() {
    let withdrawal =
        ConsentRecord { state: ConsentState::Withdrawn, ..grant("marketing", Timestamp::from_ms(0)) };
    for command in [Command::PutConsents(vec![withdrawal]), Command::Erase] {
        let bench = bench();
        bench.call("ann", ordered()).await.unwrap();
        bench.store.set_fault_policy(|call| match call.operation {
            Operation::FinalizeState => Fault::SkipThenUnknown,
            _ => Fault::Pass,
        });
        bench.store.queue(Operation::Save, Fault::SkipThenUnknown);
        bench.call("ann", decide()).await.unwrap_err();

        bench.call("ann", command).await.unwrap();
        bench.call("ann", Command::View).await.expect("that write has made the state final");
    }
}

#[actix::test]
async fn a_turn_whose_timer_may_have_missed_the_next_owner_is_not_saved() {
    let bench = bench();
    let result = lose_lease_during(&bench, Operation::PutTimers, ordered()).await;
    assert!(matches!(result, Err(TurnError::NotOwner { .. })), "{result:?}");
    assert_eq!(bench.store.calls(Operation::Save), 0);
}

#[actix::test]
async fn a_former_owner_returns_no_unit() {
    let bench = bench();
    let contact = reserve(&bench, "ann").await.unwrap();

    let result = lose_lease_during(&bench, Operation::Save, receipt(&contact, ResponseKind::Failed)).await;
    assert!(matches!(result, Err(TurnError::MaybeApplied(_))), "{result:?}");

    bench.region.drain(10_000).await;
    assert_eq!(bench.store.granted_quota("stock@").await, Ok(1));
}

#[actix::test]
async fn a_save_that_may_have_been_applied_charges_what_it_owes() {
    let bench = bench();
    let contact = reserve(&bench, "ann").await.unwrap();
    bench.call("ann", receipt(&contact, ResponseKind::Failed)).await.unwrap();

    let result = lose_lease_during(&bench, Operation::Save, receipt(&contact, ResponseKind::Delivered)).await;
    assert!(matches!(result, Err(TurnError::MaybeApplied(_))), "{result:?}");

    bench.ownership.lease().renew(u64::MAX);
    assert_eq!(reserve(&bench, "bob").await, None);
}
