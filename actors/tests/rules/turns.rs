//! Turns over a fault-injecting store: replies must agree with what was stored.

use crate::fixture::{id, map, playbook};
use ::playbook::base::consent::{ConsentRecord, ConsentState};
use ::playbook::base::value::Value;
use ::playbook::{Playbook, Timestamp};
use actix::Arbiter;
use actors::serving::call::{CallPriority, CallResponse, CustomerCall};
use actors::serving::creation::Creation;
use actors::serving::error::TurnError;
use actors::serving::options::RegionOptions;
use actors::serving::region::{Region, run_turns_on_current_thread};
use cluster::{Epoch, Handle, Lease, NodeId, Placement, ShardCount};
use engine::inputs::event::{Event, EventOutcome};
use engine::state::snapshot::Snapshot;
use engine::turn::{Command, Reply};
use futures_util::future::join_all;
use learning::active::{ActivePlaybook, PlaybookState};
use std::sync::Arc;
use std::time::Duration;
use storage::faulty::{Fault, Faulty, Operation};
use storage::memory::Memory;
use storage::{CustomerKey, CustomerStore, Fence, Save, Store, StoreError};
use tokio::sync::oneshot;
use tokio::time::Instant;

pub struct Bench {
    pub region: Region,
    pub store: Arc<Faulty>,
    pub ownership: Handle,
}

pub fn bench_with(options: RegionOptions) -> Bench {
    bench_over(options, Arc::new(Memory::default()), Epoch(1))
}

pub fn bench_over(options: RegionOptions, stored: Arc<dyn Store>, epoch: Epoch) -> Bench {
    bench_for(playbook(), options, stored, epoch)
}

pub fn bench_for(
    playbook: Arc<Playbook>,
    options: RegionOptions,
    stored: Arc<dyn Store>,
    epoch: Epoch,
) -> Bench {
    let store = Arc::new(Faulty::new(stored));
    let node = NodeId::new("n1").expect("a name");
    let shards = ShardCount::new(16).expect("a power of two");
    let placement = Placement::single_owner(&node, epoch, shards);
    let ownership = Handle::new(node, placement, Lease::until(u64::MAX, 0));
    let now = Timestamp::parse("2026-11-10T12:00:00Z").expect("a time");
    let active = ActivePlaybook::new(PlaybookState::new(playbook, now));
    let region = Region::start(options, store.clone(), active, Arc::new(move || now), ownership.clone());
    Bench { region, store, ownership }
}

pub fn bench() -> Bench {
    bench_with(RegionOptions::default())
}

impl Bench {
    pub async fn call(&self, customer: &str, command: Command) -> Result<CallResponse, TurnError> {
        self.call_within(10_000, customer, command).await
    }

    async fn call_within(
        &self,
        ms: u64,
        customer: &str,
        command: Command,
    ) -> Result<CallResponse, TurnError> {
        let deadline = Instant::now() + Duration::from_millis(ms);
        self.region
            .call(CustomerCall {
                customer: id(customer),
                via: None,
                traceparent: None,
                creation: Creation::Allowed,
                command: Arc::new(command),
                deadline,
                priority: CallPriority::Interactive,
            })
            .await
    }

    pub async fn record(&self, customer: &str, event: &str) -> Result<EventOutcome, TurnError> {
        let answer = self.call(customer, usage(event)).await?;
        match answer.reply {
            Reply::Events(mut outcomes) => Ok(outcomes.remove(0)),
            other => panic!("{other:?}"),
        }
    }

    pub async fn count(&self, customer: &str) -> Value {
        match self.call(customer, Command::View).await.expect("a view").reply {
            Reply::View(view) => {
                view.tags.iter().find(|tag| &*tag.id == "calls").map_or(Value::Null, |tag| tag.value.clone())
            }
            other => panic!("{other:?}"),
        }
    }
}

pub fn unavailable() -> Fault {
    Fault::FailBefore(StoreError::Unavailable("switched off".into()))
}

pub fn usage(id: &str) -> Command {
    Command::Events(vec![Event {
        id: id.into(),
        source: "/test".into(),
        kind: "usage".into(),
        at: None,
        data: map(&[("mb", Value::Int(1))]),
    }])
}

#[actix::test]
async fn turns_of_a_customer_are_served_one_at_a_time_in_order() {
    let bench = bench();
    let calls = (0..50).map(|n| bench.call("ann", usage(&format!("e{n}"))));
    let answers = join_all(calls).await;
    let revisions: Vec<u64> = answers.into_iter().map(|answer| answer.expect("served").revision).collect();
    assert_eq!(revisions, (1..=50).collect::<Vec<_>>());
    assert_eq!(bench.count("ann").await, Value::Int(50));
}

#[actix::test]
async fn threads_that_take_their_own_turns_share_a_customer_with_those_that_do_not() {
    let bench = Arc::new(bench());
    let threads: Vec<Arbiter> = (0..3).map(|_| Arbiter::new()).collect();
    let served = threads.iter().enumerate().map(|(number, thread)| {
        let bench = Arc::clone(&bench);
        let (done_tx, served) = oneshot::channel();
        thread.spawn(async move {
            if number > 0 {
                run_turns_on_current_thread();
            }
            let calls = (0..20).map(|n| bench.call("ann", usage(&format!("e{number}-{n}"))));
            let answers = join_all(calls).await.into_iter();
            let revisions: Vec<u64> = answers.map(|answer| answer.expect("served").revision).collect();
            done_tx.send(revisions).expect("somebody counts them");
        });
        served
    });
    let served = join_all(served).await.into_iter().map(|revisions| revisions.expect("the thread lives"));
    let mut revisions = Vec::new();
    for of_thread in served {
        assert!(of_thread.is_sorted(), "in the order of arrival: {of_thread:?}");
        revisions.extend(of_thread);
    }
    revisions.sort_unstable();
    assert_eq!(revisions, (1..=60).collect::<Vec<_>>(), "one turn at a time");
    assert_eq!(bench.count("ann").await, Value::Int(60));
    for thread in threads {
        thread.stop();
    }
}

#[actix::test]
async fn a_turn_that_may_be_saved_has_one_effect_when_it_is_repeated() {
    let faults = [Fault::ApplyThenUnknown, Fault::SkipThenUnknown, unavailable()];
    for (fault, applied) in faults.into_iter().zip([true, false, false]) {
        let bench = bench();
        assert_eq!(bench.record("ann", "e0").await, Ok(EventOutcome::Accepted));
        bench.store.queue(Operation::Save, fault);
        match bench.record("ann", "e1").await {
            Err(TurnError::MaybeApplied(_)) => {}
            Err(TurnError::Unavailable(_)) => assert!(!applied),
            other => panic!("an outcome that is not known was reported as {other:?}"),
        }
        let expected = if applied { EventOutcome::Duplicate } else { EventOutcome::Accepted };
        assert_eq!(bench.record("ann", "e1").await, Ok(expected));
        assert_eq!(bench.count("ann").await, Value::Int(2));
    }
}

#[actix::test]
async fn commands_queued_behind_a_failed_save_are_reported_as_not_started() {
    let bench = bench();
    bench.record("ann", "e0").await.expect("heard");
    let gate = storage::faulty::Gate::new();
    bench.store.queue(Operation::Save, Fault::HoldBefore(gate.clone()));
    let behind = async {
        gate.wait_for_arrival().await;
        tokio::join!(bench.record("ann", "e2"), bench.record("bob", "e1"))
    };
    let (first, (second, other)) = tokio::join!(bench.call_within(1_500, "ann", usage("e1")), behind);
    assert!(matches!(first, Err(TurnError::MaybeApplied(_))), "{first:?}");
    assert!(matches!(second, Err(TurnError::Unavailable(_))), "{second:?}");
    assert_eq!(other, Ok(EventOutcome::Accepted), "another customer is not meant");
    for event in ["e1", "e2"] {
        assert_eq!(bench.record("ann", event).await, Ok(EventOutcome::Accepted));
    }
    assert_eq!(bench.count("ann").await, Value::Int(3));
}

#[actix::test]
async fn without_a_lease_nothing_is_acknowledged() {
    let bench = bench();
    bench.record("ann", "e0").await.expect("heard");
    let gate = storage::faulty::Gate::new();
    bench.store.queue(Operation::Save, Fault::HoldBefore(gate.clone()));
    let recorded = bench.record("ann", "e1");
    let lost = async {
        gate.wait_for_arrival().await;
        bench.ownership.lease().revoke();
        gate.release();
    };
    let (recorded, ()) = tokio::join!(recorded, lost);
    assert!(matches!(recorded, Err(TurnError::MaybeApplied(_))), "{recorded:?}");
    assert!(matches!(bench.record("ann", "e2").await, Err(TurnError::NotOwner { .. })));
}

#[actix::test]
async fn a_call_whose_deadline_has_passed_is_not_begun() {
    let bench = bench();
    let deadline = Instant::now();
    let late = bench
        .region
        .call(CustomerCall {
            customer: id("ann"),
            via: None,
            traceparent: None,
            creation: Creation::Allowed,
            command: Arc::new(usage("e1")),
            deadline,
            priority: CallPriority::Interactive,
        })
        .await;
    assert_eq!(late.expect_err("too late"), TurnError::DeadlinePassed);
    assert_eq!(bench.count("ann").await, Value::Null);
}

#[actix::test]
async fn one_customers_queue_is_bounded_and_the_others_are_served() {
    let bench = bench_with(RegionOptions { waiting_per_customer_max: 4, ..RegionOptions::default() });
    let gate = storage::faulty::Gate::new();
    bench.store.queue(Operation::Save, Fault::HoldBefore(gate.clone()));
    let flood = join_all((0..20).map(|n| bench.call("ann", usage(&format!("e{n}")))));
    let open = async {
        gate.wait_for_arrival().await;
        assert!(bench.record("bob", "e1").await.is_ok());
        gate.release();
    };
    let (answers, ()) = tokio::join!(flood, open);
    let served = answers.iter().filter(|answer| answer.is_ok()).count();
    let overloaded =
        answers.iter().filter(|answer| matches!(answer, Err(TurnError::Overloaded { .. }))).count();
    assert_eq!(served + overloaded, 20);
    assert!(overloaded > 0);
    assert_eq!(bench.count("ann").await, Value::Int(served as i64));
}

#[actix::test]
async fn passivated_customers_come_back_as_they_were() {
    let bench = bench_with(RegionOptions { resident_bytes_max: 20_000, ..RegionOptions::default() });
    for n in 0..300 {
        bench.record(&format!("customer {n}"), "e1").await.expect("heard");
    }
    let residency = bench.region.residency();
    // The last may still be served.
    assert!(residency.bytes <= 20_000 + 300, "{residency:?}");
    assert!(residency.customers > 0 && residency.customers < 300, "{residency:?}");
    for n in 0..300 {
        assert_eq!(bench.count(&format!("customer {n}")).await, Value::Int(1));
    }
}

/// The import runs past without anybody calling those in use in the meantime.
#[actix::test]
async fn bulk_import_does_not_evict_the_working_set() {
    let bench = bench_with(RegionOptions { resident_bytes_max: 60_000, ..RegionOptions::default() });
    let record_all = async |kind: &str, count: usize, event: &str| -> u64 {
        let loads = bench.store.calls(Operation::Load);
        for n in 0..count {
            bench.record(&format!("{kind} {n}"), event).await.expect("heard");
        }
        bench.store.calls(Operation::Load) - loads
    };
    for event in ["e1", "e2", "e3"] {
        record_all("hot", 40, event).await;
    }
    record_all("imported", 600, "e1").await;
    let missed = record_all("hot", 40, "e4").await;
    assert!(missed <= 2, "{missed} of 40 had to be read again");
    let imported = record_all("imported", 400, "e2").await;
    assert!(imported >= 300, "the check sees who was pushed out: {imported} of 400");
}

#[actix::test]
async fn a_shard_that_starts_on_a_full_node_caches_its_busy_customers() {
    let bench = bench_with(RegionOptions { resident_bytes_max: 60_000, ..RegionOptions::default() });
    let is_in_new_shard = |name: &String| bench.ownership.shard_count().shard_of(id(name).hash64()).0 == 0;
    let names = (0..).map(|n| format!("customer {n}"));
    for name in names.clone().filter(|name| !is_in_new_shard(name)).take(600) {
        bench.record(&name, "e1").await.expect("heard");
    }

    let mut loads = Vec::new();
    for event in ["e1", "e2", "e3"] {
        let before = bench.store.calls(Operation::Load);
        for name in names.clone().filter(is_in_new_shard).take(8) {
            bench.record(&name, event).await.expect("heard");
        }
        loads.push(bench.store.calls(Operation::Load) - before);
    }
    assert_eq!(loads, [8, 0, 0]);
    assert!(bench.region.residency().bytes <= 60_000 + 300, "{:?}", bench.region.residency());
}

#[actix::test]
async fn a_damaged_state_is_reported_and_can_be_erased_after_an_eviction_and_a_restart() {
    // One byte of invalid tags. Encoding copies the section and computes the checksum.
    let invalid = Snapshot::unchecked([&[2, 1, 1, 1, 0xff][..], &[0; 8]].concat());
    let with_valid_checksum = invalid.open(&id("ann")).encode();

    for bytes in [invalid.bytes().to_vec(), with_valid_checksum] {
        // The state is of epoch 1, so that epoch's owner has only evicted it.
        for epoch in [Epoch(1), Epoch(2)] {
            let store = Arc::new(Memory::default());
            let customer = CustomerKey { hash: id("ann").hash64(), id: "ann".into() };
            let (before, contacts, decisions, plans, facts) = Default::default();
            let snapshot = bytes.clone().into();
            let save = Save {
                customer: customer.clone(),
                fence: Fence(1),
                revision: 1,
                snapshot,
                before,
                contacts,
                decisions,
                plans,
                facts,
            };
            store.save(save).await.expect("saved");
            let bench = bench_over(RegionOptions::default(), store.clone(), epoch);

            for command in [usage("e1"), Command::View, Command::Export] {
                let result = bench.call("ann", command).await;
                assert!(
                    matches!(&result, Err(TurnError::Corrupt(why)) if why.contains("snapshot")),
                    "{result:?}"
                );
            }
            let erased = bench.call("ann", Command::Erase).await.expect("erased");
            assert!(matches!(erased.reply, Reply::Erased(_)), "{erased:?}");
            assert_eq!(store.load(&customer).await, Ok(None));
        }
    }
}

#[actix::test]
async fn a_bulk_turn_starts_after_the_call_that_is_waiting() {
    tokio::time::pause();
    let bench = bench_with(RegionOptions { thread_count: 0, ..RegionOptions::default() });
    let gate = storage::faulty::Gate::new();
    bench.store.queue(Operation::Save, Fault::HoldBefore(gate.clone()));

    let bulk_call = async {
        gate.wait_for_arrival().await;
        let call = CustomerCall {
            customer: id("bob"),
            via: None,
            traceparent: None,
            creation: Creation::Allowed,
            command: Arc::new(usage("e1")),
            deadline: Instant::now() + Duration::from_secs(10),
            priority: CallPriority::Bulk,
        };
        bench.region.call(call).await
    };
    let slow_save = async {
        tokio::time::sleep(Duration::from_millis(5)).await;
        let loads = bench.store.calls(Operation::Load);
        gate.open();
        loads
    };

    let (interactive, bulk, loads_meanwhile) = tokio::join!(bench.record("ann", "e1"), bulk_call, slow_save);
    assert!(interactive.is_ok() && bulk.is_ok());
    assert_eq!((loads_meanwhile, bench.store.calls(Operation::Load)), (1, 2));
}

#[actix::test]
async fn draining_finishes_in_flight_calls_and_accepts_no_more() {
    let bench = bench();
    let gate = storage::faulty::Gate::new();
    bench.store.queue(Operation::Save, Fault::HoldBefore(gate.clone()));
    let drain = async {
        gate.wait_for_arrival().await;
        gate.release();
        bench.region.drain(5_000).await
    };
    let (recorded, left) = tokio::join!(bench.record("ann", "e1"), drain);
    assert_eq!((recorded, left), (Ok(EventOutcome::Accepted), 0));
    assert!(matches!(bench.record("ann", "e2").await, Err(TurnError::Overloaded { .. })));
}

#[actix::test]
async fn an_erased_customer_is_a_new_one() {
    let bench = bench();
    bench.record("ann", "e1").await.expect("heard");
    let erased = bench.call("ann", Command::Erase).await.expect("erased");
    assert!(matches!(erased.reply, Reply::Erased(receipt) if receipt.removed[0] == 1));
    assert_eq!(bench.count("ann").await, Value::Null);
    assert_eq!(bench.record("ann", "e1").await, Ok(EventOutcome::Accepted));
    let again = bench.call("ann", Command::View).await.expect("a view");
    assert_eq!(again.revision, 1);
}

#[actix::test]
async fn a_customer_that_would_grow_too_large_is_refused_and_stays_as_it_was() {
    let bench = bench();
    bench.record("ann", "e1").await.expect("heard");
    let huge = Command::PutConsents(
        (0..500)
            .map(|n| ConsentRecord {
                purpose: "marketing".into(),
                channel: "sms".into(),
                state: ConsentState::Granted,
                basis: Some(format!("{n:4000}")),
                source: None,
                text_version: None,
                at: Timestamp::from_ms(n),
                expires_at: None,
                zone_shift_ms: 0,
                dating: playbook::base::consent::Dating::Stated,
            })
            .collect(),
    );
    let refused = bench.call("ann", huge).await.expect("an answer");
    assert!(matches!(refused.reply, Reply::Refused(refusal) if refusal.code == "customer_too_large"));
    assert_eq!(bench.call("ann", Command::View).await.expect("a view").revision, 1);
}

#[actix::test]
async fn a_former_owners_customer_is_taken_over_once_and_before_anything_of_it_is_shown() {
    let stored: Arc<dyn Store> = Arc::new(Memory::default());
    let former = bench_over(RegionOptions::default(), Arc::clone(&stored), Epoch(1));
    for customer in ["ann", "bob"] {
        former.record(customer, "e1").await.expect("heard");
        former.call(customer, Command::View).await.expect("a view");
    }
    assert_eq!(former.store.calls(Operation::FinalizeState), 0, "what we wrote ourselves is ours");

    let successor = bench_over(RegionOptions::default(), stored, Epoch(2));
    let unknown = Fault::FailBefore(StoreError::MaybeApplied("no answer".into()));
    successor.store.queue(Operation::FinalizeState, unknown);
    let refused = successor.call("ann", Command::View).await;
    assert!(matches!(refused, Err(TurnError::Unavailable(_))), "{refused:?}");
    for _ in 0..3 {
        assert_eq!(successor.count("ann").await, Value::Int(1));
    }
    assert_eq!(successor.store.calls(Operation::FinalizeState), 2, "once refused, once done");
    successor.record("bob", "e2").await.expect("heard");
    assert_eq!(successor.count("bob").await, Value::Int(2));
    assert_eq!(successor.store.calls(Operation::FinalizeState), 2, "a save takes over as well");
    assert_eq!(successor.store.calls(Operation::Load), 3);

    former.region.drain(0).await;
    let former = bench_over(RegionOptions::default(), successor.store.clone(), Epoch(1));
    let late = former.call("bob", Command::View).await;
    assert!(matches!(late, Err(TurnError::NotOwner { .. })), "{late:?}");
}
