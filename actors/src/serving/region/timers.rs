//! Reads the due index of this node's shards and fires the customers' timers.
//!
//! A shard is read on takeover and then about hourly, one hour ahead; turns report new timers directly. Pending timers thus cost
//! almost nothing. Only the customer's turn removes a row, so timers fire at least once, and repeats are harmless. After
//! downtime, overdue timers fire oldest first under a rate limit. A stuck timer occupies one slot and blocks no other.

use crate::serving::call::{CallPriority, CallResponse, CustomerCall};
use crate::serving::error::TurnError;
use crate::serving::identity::{EntryRequest, EntryRouter};
use crate::serving::metrics;
use crate::serving::region::Region;
use crate::serving::timers::queue::{Row, ShardRead, TimerQueue};
use engine::command::{Command, Reply};
use futures_util::stream::{FuturesUnordered, StreamExt};
use parking_lot::MutexGuard;
use playbook::base::customer_id::CustomerId;
use playbook::base::timestamp::Timestamp;
use std::sync::Arc;
use std::time::Duration;
use storage::StoreError;
use tokio::time::{Instant, Interval, MissedTickBehavior, interval, timeout};

/// The polling interval. A timer can be late by about this much.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Maximum shards read per round. At startup, 16,384 shards take a few seconds.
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

impl Region {
    /// Reads and fires timers concurrently until the region stops. Each timer gets its own router, since its row may name an
    /// alias of another node's customer.
    pub async fn run_timers<E: EntryRouter>(&self, new_router: impl Fn() -> E) {
        tokio::join!(self.read_loop(), self.fire_loop(new_router));
    }

    async fn read_loop(&self) {
        let mut ticker = poll_ticker();
        while !self.is_stopping() {
            ticker.tick().await;
            self.read_due(&mut TimerRound::default()).await;
        }
    }

    async fn fire_loop<E: EntryRouter>(&self, new_router: impl Fn() -> E) {
        let mut ticker = poll_ticker();
        let mut round = TimerRound::default();
        let mut rows = Vec::new().into_iter();
        let mut firing = FuturesUnordered::new();
        while !self.is_stopping() {
            tokio::select! {
                _ = ticker.tick(), if rows.len() == 0 => {
                    metrics::record_timers(round.fired, round.failed);
                    round = TimerRound::default();
                    rows = self.take_due().into_iter();
                }
                Some(is_done) = firing.next() => round.record(is_done),
            }
            let free_slots = self.in_flight_max().saturating_sub(firing.len());
            firing.extend(rows.by_ref().take(free_slots).map(|row| self.fire(row, new_router())));
        }
    }

    /// Runs one complete round within the configured limits and returns its counts. Reaches only this node's customers.
    pub async fn fire_due_timers(&self) -> TimerRound {
        self.fire_due_timers_through(|| LocalRouter {
            region: self,
            deadline: Instant::now() + TIMER_TIMEOUT,
        })
        .await
    }

    /// Runs one round, reaching other nodes' customers through routers from `new_router`.
    pub async fn fire_due_timers_through<E: EntryRouter>(&self, new_router: impl Fn() -> E) -> TimerRound {
        let mut round = TimerRound::default();
        self.read_due(&mut round).await;
        let due = self.take_due();
        round.is_full = due.len() == self.timers_per_round();
        let mut rows = due.into_iter();
        let mut firing: FuturesUnordered<_> =
            rows.by_ref().take(self.in_flight_max()).map(|row| self.fire(row, new_router())).collect();
        while let Some(is_done) = firing.next().await {
            round.record(is_done);
            firing.extend(rows.next().map(|row| self.fire(row, new_router())));
        }
        metrics::record_timers(round.fired, round.failed);
        round
    }

    /// Whether any timer that has been read is due or still firing.
    pub fn has_due_timers(&self) -> bool {
        self.timers().has_due((self.shared.clock)().ms())
    }

    fn timers_per_round(&self) -> usize {
        let per_second = self.shared.options.timers_per_second_max as usize;
        (per_second * POLL_INTERVAL.as_millis() as usize / 1_000).max(1)
    }

    fn in_flight_max(&self) -> usize {
        self.shared.options.timers_in_flight_max.max(1)
    }

    /// Whether this node may act for its customers.
    fn may_fire(&self) -> bool {
        !self.is_stopping() && self.shared.ownership.lease().is_valid_at(self.shared.uptime_ms())
    }

    /// Dequeues the due rows for one round.
    fn take_due(&self) -> Vec<Row> {
        if self.may_fire() {
            self.timers().take_due((self.shared.clock)().ms(), self.timers_per_round())
        } else {
            Vec::new()
        }
    }

    async fn read_due(&self, round: &mut TimerRound) {
        if !self.may_fire() {
            return;
        }
        let placement = self.shared.ownership.placement();
        let local_node = self.shared.ownership.node();
        self.timers().update_ownership(|shard| placement.owned_epoch(shard, local_node));
        let shards = self.timers().take_reads((self.shared.clock)().ms(), READS_PER_ROUND);
        let mut shards = shards.into_iter();
        let mut reads: FuturesUnordered<_> =
            shards.by_ref().take(READS_IN_FLIGHT).map(|read| self.read_shard(read)).collect();
        while let Some(result) = reads.next().await {
            round.shards_read += usize::from(result.is_ok());
            round.failed += usize::from(result.is_err());
            if let Some(next) = shards.next() {
                reads.push(self.read_shard(next));
            }
        }
    }

    async fn read_shard(&self, read: ShardRead) -> Result<(), StoreError> {
        let query = self.shared.store.due(read.shard, read.until_ms, read.rows_max);
        let rows = match timeout(READ_TIMEOUT, query).await {
            Ok(rows) => rows,
            Err(_) => Err(StoreError::Unavailable("reading due timers timed out".to_owned())),
        };
        let now_ms = (self.shared.clock)().ms();
        match rows {
            Ok(rows) => {
                let rows: Vec<Row> =
                    rows.into_iter().map(|row| Row::new(row.shard, row.at_ms, row.customer)).collect();
                self.timers().record_read(&read, &rows);
                Ok(())
            }
            Err(error) => {
                self.timers().record_read_failure(&read, now_ms);
                Err(error)
            }
        }
    }

    /// Fires a timer and returns whether its row is finished. The next round drops the rows of shards that have moved.
    async fn fire<E: EntryRouter>(&self, row: Row, router: E) -> bool {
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
        let is_done = match result {
            Ok(CallResponse { reply: Reply::TimerFired { next_at }, .. }) => !is_due(next_at),
            Ok(_) => false,
            Err(_) => false,
        };
        let now_ms = (self.shared.clock)().ms();
        self.timers().record_fired(row, is_done, now_ms);
        is_done
    }

    fn timers(&self) -> MutexGuard<'_, TimerQueue> {
        self.shared.timers.queue()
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
}

impl EntryRouter for LocalRouter<'_> {
    type Error = TurnError;

    async fn run_turn(&self, request: EntryRequest) -> Result<CallResponse, TurnError> {
        let EntryRequest { customer, via, command } = request;
        let deadline = self.deadline;
        let priority = CallPriority::Bulk;
        self.region.call(CustomerCall { customer, via, traceparent: None, command, deadline, priority }).await
    }
}
