//! Timers fire from the due index, with a fault-injecting store and a test clock.

use crate::fixture::{at, id, playbook};
use ::playbook::Playbook;
use ::playbook::Timestamp;
use actors::serving::call::{CallPriority, CallResponse, CustomerCall};
use actors::serving::creation::Creation;
use actors::serving::error::TurnError;
use actors::serving::identity::{EntryRequest, EntryRouter};
use actors::serving::options::RegionOptions;
use actors::serving::region::Region;
use actors::serving::region::timers::TimerRound;
use cluster::{Epoch, Handle, Lease, NodeId, Placement, ShardCount};
use engine::turn::Command;
use learning::active::{ActivePlaybook, PlaybookState};
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;
use storage::faulty::{Fault, Faulty, Gate, Operation};
use storage::memory::Memory;
use storage::{BULK_TIMERS_OFFSET, Fence, Store, StoreError, TimerRow};
use tokio::time::Instant;

const SHARDS: u32 = 4;

/// A node over a store, with a clock that stands until it is moved.
pub struct Bench {
    pub region: Region,
    /// What fails on demand.
    pub store: Arc<Faulty>,
    /// What is behind it, which never fails.
    pub stored: Arc<dyn Store>,
    pub ownership: Handle,
    pub playbook: ActivePlaybook,
    pub now_ms: Arc<AtomicI64>,
}

impl Bench {
    pub fn over(stored: Arc<dyn Store>, playbook: Arc<Playbook>, now: Timestamp, epoch: Epoch) -> Self {
        Bench::with(
            RegionOptions { thread_count: 1, ..RegionOptions::default() },
            stored,
            playbook,
            now,
            epoch,
        )
    }

    pub fn with(
        options: RegionOptions,
        stored: Arc<dyn Store>,
        playbook: Arc<Playbook>,
        now: Timestamp,
        epoch: Epoch,
    ) -> Self {
        let store = Arc::new(Faulty::new(Arc::clone(&stored)));
        let node = NodeId::new("n1").expect("a name");
        let shards = ShardCount::new(SHARDS).expect("a power of two");
        let placement = Placement::single_owner(&node, epoch, shards);
        let ownership = Handle::new(node, placement, Lease::until(u64::MAX, 0));
        let active = ActivePlaybook::new(PlaybookState::new(playbook, now));
        let now_ms = Arc::new(AtomicI64::new(now.ms()));
        let clock_ms = Arc::clone(&now_ms);
        let clock = Arc::new(move || Timestamp::from_ms(clock_ms.load(Ordering::Relaxed)));
        let region = Region::start(options, store.clone(), active.clone(), clock, ownership.clone());
        Bench { region, store, stored, ownership, playbook: active, now_ms }
    }

    pub fn wait(&self, ms: i64) {
        self.now_ms.fetch_add(ms, Ordering::Relaxed);
    }

    pub async fn call(
        &self,
        customer: &str,
        command: Command,
    ) -> Result<actors::serving::call::CallResponse, actors::serving::error::TurnError> {
        let deadline = Instant::now() + Duration::from_secs(10);
        let call = CustomerCall {
            customer: id(customer),
            via: None,
            traceparent: None,
            creation: Creation::Allowed,
            command: Arc::new(command),
            deadline,
            priority: CallPriority::Interactive,
        };
        self.region.call(call).await
    }

    /// Every row there is.
    pub async fn rows(&self) -> Vec<TimerRow> {
        let mut rows = Vec::new();
        for shard in (0..SHARDS).flat_map(|shard| [shard, shard + BULK_TIMERS_OFFSET]) {
            rows.extend(self.stored.due(shard, i64::MAX, 9_999).await.expect("rows"));
        }
        rows
    }

    /// Waits until exactly these rows are left. Rows are removed after the timer's turn has replied.
    pub async fn assert_rows(&self, expected: &[TimerRow]) {
        let deadline = Instant::now() + Duration::from_secs(10);
        while self.rows().await != expected {
            assert!(Instant::now() < deadline, "left: {:?}, expected: {expected:?}", self.rows().await);
            tokio::task::yield_now().await;
        }
    }

    fn row(&self, customer: &str, at: Timestamp) -> TimerRow {
        let shard = self.ownership.route(id(customer).hash64()).shard.0;
        TimerRow { shard, at_ms: at.ms(), customer: customer.into(), key: "wake".into() }
    }

    async fn put(&self, customer: &str, at: Timestamp) {
        self.stored.put_timers(Fence(1), vec![self.row(customer, at)]).await.expect("noted");
    }
}

fn noon() -> Timestamp {
    at("2026-11-10T12:00:00Z")
}

fn bench() -> Bench {
    Bench::over(Arc::new(Memory::default()), playbook(), noon(), Epoch(1))
}

#[actix::test]
async fn a_timer_row_fires_when_due_and_is_deleted() {
    let bench = bench();
    bench.put("ann", noon().plus_ms(-5)).await;
    bench.put("bob", noon().plus_ms(60_000)).await;
    assert_eq!(bench.region.fire_due_timers().await.fired, 1, "what was missed is woken");
    bench.assert_rows(&[bench.row("bob", noon().plus_ms(60_000))]).await;
    bench.wait(59_999);
    assert_eq!(bench.region.fire_due_timers().await, TimerRound::default());
    bench.wait(1);
    assert_eq!(bench.region.fire_due_timers().await.fired, 1);
    bench.assert_rows(&[]).await;
}

#[actix::test]
async fn spurious_timer_changes_nothing() {
    let bench = bench();
    let before = bench.call("ann", Command::View).await.expect("a view");
    bench.put("ann", noon()).await;
    assert_eq!(bench.region.fire_due_timers().await.fired, 1);
    let after = bench.call("ann", Command::View).await.expect("a view");
    assert_eq!((before.reply, before.revision), (after.reply, after.revision));
    assert_eq!(bench.store.calls(Operation::Save), 0);
}

#[actix::test]
async fn a_failed_timer_fires_again() {
    let bench = bench();
    bench.put("ann", noon()).await;
    let away = || Fault::FailBefore(StoreError::Unavailable("switched off".into()));
    for operation in [Operation::Due, Operation::Load, Operation::RemoveTimers] {
        bench.store.queue(operation, away());
    }
    let mut rounds = 0;
    while !bench.rows().await.is_empty() {
        bench.region.fire_due_timers().await;
        bench.wait(60_000);
        rounds += 1;
        assert!(rounds < 150, "the row is never woken");
    }
    assert!(rounds > 2, "{rounds}: each fault was met");
}

/// Timers fire oldest first, under a rate limit and an in-flight limit that leave capacity for callers.
#[actix::test]
async fn timer_backlog_fires_at_the_configured_rate() {
    let options = RegionOptions {
        timers_per_second_max: 40,
        timers_in_flight_max: 3,
        thread_count: 1,
        ..RegionOptions::default()
    };
    let bench = Bench::with(options, Arc::new(Memory::default()), playbook(), noon(), Epoch(1));
    for n in 0..25 {
        bench.put(&format!("customer {n}"), noon().plus_ms(n - 25)).await;
    }
    let mut fired = Vec::new();
    for _ in 0..3 {
        let round = bench.region.fire_due_timers().await;
        fired.push((round.fired, round.is_full));
    }
    assert_eq!(fired, [(10, true), (10, true), (5, false)]);
}

/// A node that is alone.
pub struct Alone<'a>(pub &'a Bench, pub CallPriority);

impl EntryRouter for Alone<'_> {
    type Error = TurnError;

    async fn run_turn(&self, ask: EntryRequest) -> Result<CallResponse, TurnError> {
        let EntryRequest { customer, via, command } = ask;
        let deadline = Instant::now() + Duration::from_secs(10);
        self.0
            .region
            .call(CustomerCall {
                customer,
                via,
                traceparent: None,
                creation: Creation::Allowed,
                command,
                deadline,
                priority: self.1,
            })
            .await
    }
}

#[actix::test]
async fn a_stuck_timer_blocks_no_other() {
    let bench = bench();
    let later = noon().plus_ms(60_000);
    bench.put("ann", noon()).await;
    bench.put("bob", later).await;
    let gate = Gate::new();
    bench.store.queue(Operation::Load, Fault::HoldBefore(gate.clone()));
    let others_are_woken = async {
        gate.wait_for_arrival().await;
        bench.wait(60_000);
        bench.assert_rows(&[bench.row("ann", noon())]).await;
        gate.open();
        bench.assert_rows(&[]).await;
    };
    tokio::select! {
        () = bench.region.run_timers(|priority| Alone(&bench, priority)) => panic!("it goes on until the region stops"),
        () = others_are_woken => {}
    }
}

#[actix::test]
async fn no_timer_fires_without_a_lease_and_the_next_owner_fires_them() {
    let stored: Arc<dyn Store> = Arc::new(Memory::default());
    let former = Bench::over(Arc::clone(&stored), playbook(), noon(), Epoch(1));
    former.put("ann", noon()).await;
    former.ownership.lease().revoke();
    assert_eq!(former.region.fire_due_timers().await, TimerRound::default());
    let next = Bench::over(stored, playbook(), noon(), Epoch(2));
    assert_eq!(next.region.fire_due_timers().await.fired, 1);
    next.assert_rows(&[]).await;
}
