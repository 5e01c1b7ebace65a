//! Reads the due index of this node's shards and fires the customers' timers.
//!
//! A shard is read on takeover and then about hourly, one hour ahead; turns report new timers directly. Pending timers thus cost
//! almost nothing. Only the customer's turn removes a row, so timers fire at least once, and repeats are harmless. After
//! downtime, overdue timers fire oldest first under a rate limit. A stuck timer occupies one slot and blocks no other.
//!
//! Service timers go before parked messages and bulk timers, which each keep a quarter of the rate. Each has its own slots.

use crate::serving::call::{CallPriority, CallResponse, CustomerCall};
use crate::serving::creation::Creation;
use crate::serving::error::TurnError;
use crate::serving::identity::{EntryRequest, EntryRouter};
use crate::serving::metrics;
use crate::serving::rate_limiter::RateLimiter;
use crate::serving::region::Region;
use crate::serving::region::unparking::Unparking;
use crate::serving::timers::queue::{Row, ShardRead, TimerQueue};
use crate::serving::timers::{self, CLASSES};
use cluster::Placement;
use engine::state::schedule::TimerClass;
use engine::turn::{Command, Reply};
use futures_util::stream::{FuturesUnordered, StreamExt};
use parking_lot::MutexGuard;
use playbook::base::customer_id::CustomerId;
use playbook::base::timestamp::Timestamp;
use std::sync::Arc;
use std::time::Duration;
use storage::StoreError;
use tokio::time::{Instant, Interval, MissedTickBehavior, interval, sleep, timeout};

/// The polling interval. A timer can be late by about this much.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// The polling interval while timers are due, at which a service timer overtakes a backlog.
const BUSY_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The sources take turns at being asked first.
const FIRST_SOURCES: [Source; 4] = [Source::Service, Source::Parked, Source::Service, Source::Bulk];
/// The order in which the others are asked.
const SOURCES: [Source; 3] = [Source::Service, Source::Parked, Source::Bulk];

/// Maximum shards read per round and class. At startup, 16,384 shards take a few seconds.
pub(crate) const READS_PER_ROUND: usize = 1_024;

/// Maximum concurrent shard reads.
pub(crate) const READS_IN_FLIGHT: usize = 16;

/// How long a fired timer waits for its turn.
pub const TIMER_TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) const READ_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TimerRound {
    pub shards_read: usize,
    /// Timers fired successfully.
    pub fired: usize,
    /// Failed reads and timers, which will be retried.
    pub failed: usize,
    /// Whether more timers were due than one round may fire.
    pub is_full: bool,
}

impl TimerRound {
    fn record(&mut self, is_done: bool) {
        self.fired += usize::from(is_done);
        self.failed += usize::from(!is_done);
    }
}

/// The timers that a loop has started.
#[derive(Default)]
struct StartedTimers {
    total: usize,
    /// By source.
    in_flight: [usize; SOURCES.len()],
}

#[derive(Clone, Copy)]
enum Source {
    Service,
    Parked,
    Bulk,
}

enum DueWork {
    Timer(TimerClass, Row),
    Parked(Unparking),
}

impl Region {
    /// Reads and fires timers concurrently until the region stops. Each timer gets its own router, since its row may name an
    /// alias of another node's customer.
    pub async fn run_timers<E: EntryRouter>(&self, new_router: impl Fn(CallPriority) -> E) {
        tokio::join!(
            self.read_loop(TimerClass::Service),
            self.read_loop(TimerClass::Bulk),
            self.read_parked_loop(),
            self.fire_loop(new_router)
        );
    }

    async fn read_loop(&self, class: TimerClass) {
        let mut ticker = poll_ticker();
        while !self.is_stopping() {
            ticker.tick().await;
            self.read_due(class, &mut TimerRound::default()).await;
            let lag_ms = self.timers(class).lag_ms((self.shared.clock)().ms());
            metrics::set_timer_lag(class, lag_ms);
        }
    }

    async fn read_parked_loop(&self) {
        let mut ticker = poll_ticker();
        while !self.is_stopping() {
            ticker.tick().await;
            self.read_parked().await;
        }
    }

    async fn fire_loop<E: EntryRouter>(&self, new_router: impl Fn(CallPriority) -> E) {
        let limiter = RateLimiter::full(POLL_INTERVAL);
        let per_second = f64::from(self.shared.options.timers_per_second_max);
        let started_at = Instant::now();
        let mut started = StartedTimers::default();
        let mut firing = FuturesUnordered::new();
        while !self.is_stopping() {
            while limiter.delay(started_at.elapsed()).is_zero()
                && let Some((source, work)) = self.take_next(&mut started)
            {
                limiter.reserve(started_at.elapsed(), per_second);
                firing.push(self.run_due(source, work, &new_router));
            }
            tokio::select! {
                biased;
                Some((source, _)) = firing.next() => started.in_flight[source as usize] -= 1,
                () = sleep(if self.has_due_timers() { BUSY_POLL_INTERVAL } else { POLL_INTERVAL }) => {}
            }
        }
    }

    /// Runs one complete round within the configured limits and returns its counts. Reaches only this node's customers.
    pub async fn fire_due_timers(&self) -> TimerRound {
        self.fire_due_timers_through(|priority| LocalRouter {
            region: self,
            deadline: Instant::now() + TIMER_TIMEOUT,
            priority,
        })
        .await
    }

    /// Runs one round, reaching other nodes' customers through routers from `new_router`.
    pub async fn fire_due_timers_through<E: EntryRouter>(
        &self,
        new_router: impl Fn(CallPriority) -> E,
    ) -> TimerRound {
        let mut round = TimerRound::default();
        for class in CLASSES {
            self.read_due(class, &mut round).await;
        }
        self.read_parked().await;

        let mut started = StartedTimers::default();
        let mut firing = FuturesUnordered::new();
        loop {
            while started.total < self.timers_per_round()
                && let Some((source, work)) = self.take_next(&mut started)
            {
                firing.push(self.run_due(source, work, &new_router));
            }
            let Some((source, is_done)) = firing.next().await else { break };
            started.in_flight[source as usize] -= 1;
            round.record(is_done);
        }
        round.is_full = started.total == self.timers_per_round();
        round
    }

    /// Whether any timer that has been read is due or still firing, or a backlog is being sent.
    pub fn has_due_timers(&self) -> bool {
        let now_ms = (self.shared.clock)().ms();
        CLASSES.into_iter().any(|class| self.timers(class).has_due(now_ms)) || self.has_moving_backlog()
    }

    /// The time up to which the timers of this node's shards in `placement` have fired. It is in the future while none is due, and a new
    /// timer may lower it. It is [`Timestamp::MIN`] until all of these shards have been read.
    pub fn timers_fired_until(&self, placement: &Placement) -> Timestamp {
        let local_node = self.shared.ownership.node();
        let owned_epoch = |shard| placement.owned_epoch(shard, local_node);
        let [service_ms, bulk_ms] = CLASSES.map(|class| self.timers(class).first_unfired_ms(owned_epoch));
        Timestamp::from_ms(service_ms.min(bulk_ms).saturating_sub(1))
    }

    fn timers_per_round(&self) -> usize {
        let per_second = self.shared.options.timers_per_second_max as usize;
        (per_second * POLL_INTERVAL.as_millis() as usize / 1_000).max(1)
    }

    /// Whether this node may act for its customers.
    pub(super) fn may_fire(&self) -> bool {
        !self.is_stopping() && self.shared.ownership.lease().may_act_at(self.shared.uptime_ms())
    }

    /// Dequeues the next work of a source that has a free slot, and counts it as started.
    fn take_next(&self, started: &mut StartedTimers) -> Option<(Source, DueWork)> {
        if !self.may_fire() {
            return None;
        }
        let now_ms = (self.shared.clock)().ms();
        let take_timer = |class| Some(DueWork::Timer(class, self.timers(class).take_next(now_ms)?));
        let take = |source| match source {
            _ if started.in_flight[source as usize] >= self.shared.options.timers_in_flight_max.max(1) => {
                None
            }
            Source::Service => take_timer(TimerClass::Service),
            Source::Parked => self.take_parked(now_ms).map(DueWork::Parked),
            Source::Bulk => take_timer(TimerClass::Bulk),
        };

        let first = FIRST_SOURCES[started.total % FIRST_SOURCES.len()];
        let (source, work) =
            [first].into_iter().chain(SOURCES).find_map(|source| Some((source, take(source)?)))?;
        started.total += 1;
        started.in_flight[source as usize] += 1;
        Some((source, work))
    }

    /// Also returns whether the work is finished.
    async fn run_due<E: EntryRouter>(
        &self,
        source: Source,
        work: DueWork,
        new_router: &impl Fn(CallPriority) -> E,
    ) -> (Source, bool) {
        let is_done = match work {
            DueWork::Timer(class, row) => self.fire(class, row, new_router(timers::priority(class))).await,
            DueWork::Parked(unparking) => self.unpark(unparking, new_router).await,
        };
        (source, is_done)
    }

    async fn read_due(&self, class: TimerClass, round: &mut TimerRound) {
        if !self.may_fire() {
            return;
        }
        let placement = self.shared.ownership.placement();
        let local_node = self.shared.ownership.node();
        let now = (self.shared.clock)();
        let owned_count =
            self.timers(class).update_ownership(|shard| placement.owned_epoch(shard, local_node));
        if class == TimerClass::Bulk {
            let node_share = f64::from(owned_count.max(1)) / f64::from(placement.shard_count().get());
            self.shared.send_slots.update(node_share, now);
        }
        let shards = self.timers(class).take_reads(now.ms(), READS_PER_ROUND);
        let mut shards = shards.into_iter();
        let mut reads: FuturesUnordered<_> =
            shards.by_ref().take(READS_IN_FLIGHT).map(|read| self.read_shard(class, read)).collect();
        while let Some(result) = reads.next().await {
            round.shards_read += usize::from(result.is_ok());
            round.failed += usize::from(result.is_err());
            if let Some(next) = shards.next() {
                reads.push(self.read_shard(class, next));
            }
        }
    }

    async fn read_shard(&self, class: TimerClass, read: ShardRead) -> Result<(), StoreError> {
        let store = self.shared.store_for(timers::priority(class));
        let query = store.due(timers::stored_shard(read.shard, class), read.until_ms, read.rows_max);
        let rows = match timeout(READ_TIMEOUT, query).await {
            Ok(rows) => rows,
            Err(_) => Err(StoreError::Unavailable("reading due timers timed out".to_owned())),
        };
        let now_ms = (self.shared.clock)().ms();
        match rows {
            Ok(rows) => {
                let rows: Vec<Row> =
                    rows.into_iter().map(|row| Row::new(read.shard, row.at_ms, row.customer)).collect();
                self.timers(class).record_read(&read, &rows);
                Ok(())
            }
            Err(error) => {
                self.timers(class).record_read_failure(&read, now_ms);
                Err(error)
            }
        }
    }

    /// Fires a timer and returns whether its row is finished. The next round drops the rows of shards that have moved.
    async fn fire<E: EntryRouter>(&self, class: TimerClass, row: Row, router: E) -> bool {
        let result = match CustomerId::new(&row.customer) {
            Some(customer) => {
                let command = Arc::new(Command::Timer(Timestamp::from_ms(row.at_ms)));
                crate::serving::identity::call(&router, &customer, command).await
            }
            None => {
                Err(TurnError::Corrupt("a row of the timer index has no valid customer id".to_owned()).into())
            }
        };
        let is_due = |next_at: Option<Timestamp>| next_at.is_some_and(|at| at.ms() == row.at_ms);
        let (is_done, outcome) = match result.map(|response| response.reply) {
            Ok(Reply::TimerFired { next_at }) if !is_due(next_at) => (true, "done"),
            _ => (false, "failed"),
        };
        metrics::record_timer(outcome);
        let now_ms = (self.shared.clock)().ms();
        self.timers(class).record_fired(row, is_done, now_ms);
        is_done
    }

    fn timers(&self, class: TimerClass) -> MutexGuard<'_, TimerQueue> {
        self.shared.timers.queue(class)
    }
}

pub(crate) fn poll_ticker() -> Interval {
    let mut ticker = interval(POLL_INTERVAL);
    ticker.set_missed_tick_behavior(MissedTickBehavior::Delay);
    ticker
}

/// Routes to this node's entries only. Bypasses admission control, because timers have their own limits.
pub(crate) struct LocalRouter<'a> {
    region: &'a Region,
    deadline: Instant,
    priority: CallPriority,
}

impl EntryRouter for LocalRouter<'_> {
    type Error = TurnError;

    async fn run_turn(&self, request: EntryRequest) -> Result<CallResponse, TurnError> {
        let EntryRequest { customer, via, command } = request;
        let deadline = self.deadline;
        let priority = self.priority;
        self.region
            .call(CustomerCall {
                customer,
                via,
                traceparent: None,
                creation: Creation::Allowed,
                command,
                deadline,
                priority,
            })
            .await
    }
}
