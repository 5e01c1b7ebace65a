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
pub(crate) const ROUND: Duration = Duration::from_millis(250);

/// Shards read in one round at most: after a start, 16,384 shards are read within some seconds.
pub(crate) const READS_PER_ROUND: usize = 1_024;

/// Shards read at once.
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
    fn count(&mut self, is_done: bool) {
        self.fired += usize::from(is_done);
        self.failed += usize::from(!is_done);
    }
}

impl Region {
    /// Reads and fires timers concurrently until the region stops. Each timer gets its own `entries`, since its row may name an
    /// alias of another node's customer.
    pub async fn run_timers<E: EntryRouter>(&self, entries: impl Fn() -> E) {
        tokio::join!(self.keep_reading(), self.keep_firing(entries));
    }

    async fn keep_reading(&self) {
        let mut rounds = rounds();
        while !self.is_stopping() {
            rounds.tick().await;
            self.read_due(&mut TimerRound::default()).await;
        }
    }

    async fn keep_firing<E: EntryRouter>(&self, entries: impl Fn() -> E) {
        let (mut rounds, mut round) = (rounds(), TimerRound::default());
        let mut rows = Vec::new().into_iter();
        let mut firing = FuturesUnordered::new();
        while !self.is_stopping() {
            tokio::select! {
                _ = rounds.tick(), if rows.len() == 0 => {
                    metrics::record_timers(round.fired, round.failed);
                    round = TimerRound::default();
                    rows = self.take_due().into_iter();
                }
                Some(is_done) = firing.next() => round.count(is_done),
            }
            let free = self.in_flight_max().saturating_sub(firing.len());
            firing.extend(rows.by_ref().take(free).map(|row| self.fire(row, entries())));
        }
    }

    /// Runs one complete round within the configured limits and returns its counts. Reaches only this node's customers.
    pub async fn fire_due_timers(&self) -> TimerRound {
        self.fire_due_timers_through(|| LocalEntries {
            region: self,
            deadline: Instant::now() + TIMER_TIMEOUT,
        })
        .await
    }

    /// Runs one round, reaching other nodes' customers through `entries`.
    pub async fn fire_due_timers_through<E: EntryRouter>(&self, entries: impl Fn() -> E) -> TimerRound {
        let mut round = TimerRound::default();
        self.read_due(&mut round).await;
        let due = self.take_due();
        round.is_full = due.len() == self.timers_per_round();
        let mut rows = due.into_iter();
        let mut firing: FuturesUnordered<_> =
            rows.by_ref().take(self.in_flight_max()).map(|row| self.fire(row, entries())).collect();
        while let Some(is_done) = firing.next().await {
            round.count(is_done);
            firing.extend(rows.next().map(|row| self.fire(row, entries())));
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
        (per_second * ROUND.as_millis() as usize / 1_000).max(1)
    }

    fn in_flight_max(&self) -> usize {
        self.shared.options.timers_in_flight_max.max(1)
    }

    /// Whether this node may act for its customers.
    fn may_fire(&self) -> bool {
        !self.is_stopping() && self.shared.ownership.lease().held_at(self.shared.uptime_ms())
    }

    /// The rows of one round.
    fn take_due(&self) -> Vec<Row> {
        match self.may_fire() {
            true => self.timers().take_due((self.shared.clock)().ms(), self.timers_per_round()),
            false => Vec::new(),
        }
    }

    async fn read_due(&self, round: &mut TimerRound) {
        if !self.may_fire() {
            return;
        }
        let (placement, us) = (self.shared.ownership.placement(), self.shared.ownership.node());
        self.timers().own(|shard| placement.owned(shard, us));
        let shards = self.timers().take_reads((self.shared.clock)().ms(), READS_PER_ROUND);
        let mut shards = shards.into_iter();
        let mut reading: FuturesUnordered<_> =
            shards.by_ref().take(READS_IN_FLIGHT).map(|read| self.read_shard(read)).collect();
        while let Some(read) = reading.next().await {
            round.shards_read += usize::from(read.is_ok());
            round.failed += usize::from(read.is_err());
            if let Some(next) = shards.next() {
                reading.push(self.read_shard(next));
            }
        }
    }

    async fn read_shard(&self, read: ShardRead) -> Result<(), StoreError> {
        let reading = self.shared.store.due(read.shard, read.until_ms, read.rows_max);
        let rows = match timeout(READ_TIMEOUT, reading).await {
            Ok(rows) => rows,
            Err(_) => Err(StoreError::Unavailable("reading due timers timed out".to_owned())),
        };
        let now_ms = (self.shared.clock)().ms();
        match rows {
            Ok(rows) => {
                let rows: Vec<Row> =
                    rows.into_iter().map(|row| Row::new(row.shard, row.at_ms, row.customer)).collect();
                self.timers().was_read(&read, &rows);
                Ok(())
            }
            Err(error) => {
                self.timers().was_not_read(&read, now_ms);
                Err(error)
            }
        }
    }

    /// Fires a timer and returns whether its row is finished. The next round drops the rows of shards that have moved.
    async fn fire<E: EntryRouter>(&self, row: Row, entries: E) -> bool {
        let fired = match CustomerId::new(&row.customer) {
            Some(customer) => {
                let command = Arc::new(Command::Timer(Timestamp::from_ms(row.at_ms)));
                crate::serving::identity::call(&entries, &customer, command).await
            }
            None => {
                Err(TurnError::Corrupt("a row of the timer index has no valid customer id".to_owned()).into())
            }
        };
        let is_due = |next_at: Option<Timestamp>| next_at.is_some_and(|at| at.ms() == row.at_ms);
        let is_done = match fired {
            Ok(CallResponse { reply: Reply::Woken { next_at }, .. }) => !is_due(next_at),
            Ok(_) => false,
            Err(_) => false,
        };
        let now_ms = (self.shared.clock)().ms();
        self.timers().was_fired(row, is_done, now_ms);
        is_done
    }

    fn timers(&self) -> MutexGuard<'_, TimerQueue> {
        self.shared.timers.queue()
    }
}

pub(crate) fn rounds() -> Interval {
    let mut rounds = interval(ROUND);
    rounds.set_missed_tick_behavior(MissedTickBehavior::Delay);
    rounds
}

/// This node's entries. Bypasses admission control, because timers have their own limits.
pub(crate) struct LocalEntries<'a> {
    region: &'a Region,
    deadline: Instant,
}

impl EntryRouter for LocalEntries<'_> {
    type Error = TurnError;

    async fn run_turn(&self, ask: EntryRequest) -> Result<CallResponse, TurnError> {
        let EntryRequest { customer, via, command } = ask;
        let (deadline, urgency) = (self.deadline, CallPriority::Bulk);
        self.region
            .call(CustomerCall { customer, via, traceparent: None, command, deadline, priority: urgency })
            .await
    }
}
