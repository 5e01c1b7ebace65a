//! Wakes customers when something of theirs is due: reads the due index of the shards this node owns, and asks.
//!
//! A shard is read once when it becomes ours and then about once an hour, an hour ahead; what its turns note meanwhile is heard
//! from them. So ten million timers cost their own wakes and little more. Rows are removed by the customer's turn, so a wake
//! that fails, or is lost with the process, comes again: at least once, and harmless when repeated. After a standstill all
//! that is overdue is woken, the oldest first, so many a second. A wake that is stuck takes one place and holds up no other.
//!
//! Leaves out what a wake does (the customer).

use crate::serving::call::{Answer, CustomerCall, Urgency};
use crate::serving::error::TurnError;
use crate::serving::identity::{Ask, Entries};
use crate::serving::metrics;
use crate::serving::region::Region;
use crate::serving::timers::queue::{Row, ShardRead, TimerQueue};
use engine::command::{Command, Reply};
use futures_util::stream::{FuturesUnordered, StreamExt};
use playbook::base::customer_id::CustomerId;
use playbook::base::timestamp::Timestamp;
use std::sync::{Arc, MutexGuard};
use std::time::Duration;
use storage::StoreError;
use tokio::time::{Instant, Interval, MissedTickBehavior, interval, timeout};

/// How often is looked what is due: 250 ms. A timer is late by about as much.
pub(crate) const ROUND: Duration = Duration::from_millis(250);

/// Shards read in one round at most: after a start, 16,384 shards are read within some seconds.
pub(crate) const READS_PER_ROUND: usize = 1_024;

/// Shards read at once.
pub(crate) const READS_IN_FLIGHT: usize = 16;

/// A wake waits this long for its turn.
pub const WAKE_PATIENCE: Duration = Duration::from_secs(10);

/// A read that takes longer failed.
pub(crate) const READ_PATIENCE: Duration = Duration::from_secs(5);

/// What one round did.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TimerRound {
    pub shards_read: usize,
    /// Customers woken.
    pub woken: usize,
    /// Reads and wakes that failed; they come again.
    pub failed: usize,
    /// Whether more was due than the round may wake.
    pub is_full: bool,
}

impl TimerRound {
    fn count(&mut self, is_done: bool) {
        self.woken += usize::from(is_done);
        self.failed += usize::from(!is_done);
    }
}

impl Region {
    /// Wakes whoever is due, until the region stops. A row may stand under an alias, and its customer be another node's: each
    /// wake begins with a way of its own to all entries. What is read and what is woken do not wait for each other.
    pub async fn keep_waking<E: Entries>(&self, entries: impl Fn() -> E) {
        tokio::join!(self.keep_reading(), self.keep_waking_rows(entries));
    }

    async fn keep_reading(&self) {
        let mut rounds = rounds();
        while !self.is_stopping() {
            rounds.tick().await;
            self.read_due(&mut TimerRound::default()).await;
        }
    }

    async fn keep_waking_rows<E: Entries>(&self, entries: impl Fn() -> E) {
        let (mut rounds, mut round) = (rounds(), TimerRound::default());
        let mut rows = Vec::new().into_iter();
        let mut waking = FuturesUnordered::new();
        while !self.is_stopping() {
            tokio::select! {
                _ = rounds.tick(), if rows.len() == 0 => {
                    metrics::wakes(round.woken, round.failed);
                    round = TimerRound::default();
                    rows = self.take_due().into_iter();
                }
                Some(is_done) = waking.next() => round.count(is_done),
            }
            let free = self.in_hand_max().saturating_sub(waking.len());
            waking.extend(rows.by_ref().take(free).map(|row| self.wake(row, entries())));
        }
    }

    /// One round to its end, for those who count: reads shards whose turn it is, and wakes what is due, within the bounds of the
    /// options. Finds customers of this node alone.
    pub async fn wake_due(&self) -> TimerRound {
        self.wake_due_through(|| LocalEntries { region: self, deadline: Instant::now() + WAKE_PATIENCE })
            .await
    }

    /// The same for a node that is not alone.
    pub async fn wake_due_through<E: Entries>(&self, entries: impl Fn() -> E) -> TimerRound {
        let mut round = TimerRound::default();
        self.read_due(&mut round).await;
        let due = self.take_due();
        round.is_full = due.len() == self.wakes_per_round();
        let mut rows = due.into_iter();
        let mut waking: FuturesUnordered<_> =
            rows.by_ref().take(self.in_hand_max()).map(|row| self.wake(row, entries())).collect();
        while let Some(is_done) = waking.next().await {
            round.count(is_done);
            waking.extend(rows.next().map(|row| self.wake(row, entries())));
        }
        metrics::wakes(round.woken, round.failed);
        round
    }

    fn wakes_per_round(&self) -> usize {
        let per_second = self.shared.options.wakes_per_second_max as usize;
        (per_second * ROUND.as_millis() as usize / 1_000).max(1)
    }

    fn in_hand_max(&self) -> usize {
        self.shared.options.wakes_in_hand_max.max(1)
    }

    /// Whether this node may act for its customers.
    fn may_wake(&self) -> bool {
        !self.is_stopping() && self.shared.ownership.lease().held_at(self.shared.uptime_ms())
    }

    /// The rows of one round.
    fn take_due(&self) -> Vec<Row> {
        match self.may_wake() {
            true => self.timers().take_due((self.shared.clock)().ms(), self.wakes_per_round()),
            false => Vec::new(),
        }
    }

    async fn read_due(&self, round: &mut TimerRound) {
        if !self.may_wake() {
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
        let rows = match timeout(READ_PATIENCE, reading).await {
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

    /// Whether the row is done with. Rows of shards that went to another node meanwhile are forgotten with the next round.
    async fn wake<E: Entries>(&self, row: Row, entries: E) -> bool {
        let woken = match CustomerId::new(&row.customer) {
            Some(customer) => {
                let command = Arc::new(Command::Wake(Timestamp::from_ms(row.at_ms)));
                crate::serving::identity::call(&entries, &customer, command).await
            }
            None => {
                Err(TurnError::Corrupt("a row of the timer index has no valid customer id".to_owned()).into())
            }
        };
        let is_due = |next_at: Option<Timestamp>| next_at.is_some_and(|at| at.ms() == row.at_ms);
        let is_done = match woken {
            Ok(Answer { reply: Reply::Woken { next_at }, .. }) => !is_due(next_at),
            Ok(_) => false,
            Err(_) => false,
        };
        let now_ms = (self.shared.clock)().ms();
        self.timers().was_woken(row, is_done, now_ms);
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

/// The entries of this node, asked without admission: wakes have bounds of their own.
pub(crate) struct LocalEntries<'a> {
    region: &'a Region,
    deadline: Instant,
}

impl Entries for LocalEntries<'_> {
    type Error = TurnError;

    async fn ask(&self, ask: Ask) -> Result<Answer, TurnError> {
        let Ask { customer, via, command } = ask;
        let (deadline, urgency) = (self.deadline, Urgency::Bulk);
        self.region.call(CustomerCall { customer, via, traceparent: None, command, deadline, urgency }).await
    }
}
