//! A priority queue of upcoming timers, and the schedule for rereading each shard. Does no I/O.
//!
//! The store is the source of truth: a missing row is found by the next read, and an extra one fires spuriously. A backlog too
//! large for memory is processed as a k-way merge: a shard is reread when its oldest unread row would be next.

use cluster::{Epoch, ShardId};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// How far ahead a shard is read: 1 hour, which is one bucket in a store that partitions timers by hour.
const LOOKAHEAD_MS: i64 = 3_600_000;
/// Maximum new rows per read.
const ROWS_PER_READ: usize = 512;
/// Maximum rows in memory, at about 100 bytes each. Beyond that, the rows due last are left for a later read.
const ROWS_MAX: usize = 100_000;
/// The initial delay of the exponential backoff after a failed timer or read.
const RETRY_MS: i64 = 5_000;
const RETRY_MS_MAX: i64 = 600_000;
/// This many failing timers do not count as overdue, so that a few unreadable customers delay nothing else.
const STUCK_ROWS_MAX: usize = 32;
/// Read as soon as possible.
const IMMEDIATELY: i64 = i64::MIN;

/// A row of the due index, unique per customer and time.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Row {
    pub shard: u32,
    pub at_ms: i64,
    pub customer: Arc<str>,
}

impl Row {
    pub fn new(shard: u32, at_ms: i64, customer: Arc<str>) -> Self {
        Row { shard, at_ms, customer }
    }
}

/// A shard to be read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShardRead {
    pub shard: u32,
    pub epoch: Epoch,
    /// Rows due before this time were already loaded.
    pub from_ms: i64,
    pub until_ms: i64,
    pub rows_max: usize,
}

/// Timer rows ordered by their next attempt, and each shard's read schedule.
pub struct TimerQueue {
    shards: Vec<ShardTimers>,
    rows: BTreeMap<Row, TimerAttempt>,
    waiting: BTreeSet<(i64, Row)>,
    /// The rows that have been taken but not finished, by their due time.
    started: BTreeSet<(i64, Row)>,
    /// Breaks ties between shards whose rows are equally old. Rotates, so that no shard starves.
    first_shard: usize,
}

struct TimerAttempt {
    /// `None` while in flight.
    at_ms: Option<i64>,
    failed_count: u32,
}

#[derive(Clone)]
struct ShardTimers {
    /// `None` if another node owns the shard.
    epoch: Option<Epoch>,
    /// When to read the shard again. Rows due earlier are in memory.
    read_at_ms: i64,
    /// During a read, the previous `read_at_ms`.
    reading_from_ms: Option<i64>,
    /// The end of the backoff after a failed read.
    not_before_ms: i64,
    row_count: usize,
    read_failed_count: u32,
}

impl ShardTimers {
    fn new(epoch: Option<Epoch>) -> Self {
        ShardTimers {
            epoch,
            read_at_ms: IMMEDIATELY,
            reading_from_ms: None,
            not_before_ms: i64::MIN,
            row_count: 0,
            read_failed_count: 0,
        }
    }
}

impl TimerQueue {
    pub fn new(shard_count: u32) -> Self {
        TimerQueue {
            shards: vec![ShardTimers::new(None); shard_count as usize],
            rows: BTreeMap::new(),
            waiting: BTreeSet::new(),
            started: BTreeSet::new(),
            first_shard: 0,
        }
    }

    /// Applies ownership changes: rereads shards with a new epoch, and drops the rows of lost shards. Returns the number of owned shards.
    pub fn update_ownership(&mut self, owned_epoch: impl Fn(ShardId) -> Option<Epoch>) -> u32 {
        let mut owned_count = 0;
        for ix in 0..self.shards.len() as u32 {
            let epoch = owned_epoch(ShardId(ix));
            owned_count += u32::from(epoch.is_some());
            if self.shards[ix as usize].epoch == epoch {
                continue;
            }
            let shard_range = Row::new(ix, i64::MIN, "".into())..Row::new(ix + 1, i64::MIN, "".into());
            let rows: Vec<Row> = self.rows.range(shard_range).map(|(row, _)| row.clone()).collect();
            rows.iter().for_each(|row| self.remove(row));
            self.shards[ix as usize] = ShardTimers::new(epoch);
        }
        owned_count
    }

    /// Schedules a newly stored row, unless a later read will load it.
    pub fn schedule(&mut self, epoch: Epoch, row: &Row) {
        let shard = &self.shards[row.shard as usize];
        let is_owned = shard.epoch == Some(epoch);
        if is_owned && (row.at_ms < shard.read_at_ms || shard.read_at_ms == IMMEDIATELY) {
            self.add(row);
        }
    }

    /// The shards due for a read, those with the oldest rows first. Rows added from now on are merged with the result.
    pub fn take_reads(&mut self, now_ms: i64, shards_max: usize) -> Vec<ShardRead> {
        // Skip shards whose unread rows are behind a full batch of older rows in memory.
        let next_ms = self.waiting.iter().nth(ROWS_PER_READ).map_or(i64::MAX, |(at_ms, _)| *at_ms);
        let count = self.shards.len();
        let is_due = |shard: &ShardTimers| {
            let may_be_read = shard.epoch.is_some() && shard.not_before_ms <= now_ms;
            may_be_read && shard.read_at_ms <= now_ms && shard.read_at_ms < next_ms
        };
        let rotation = (0..count).map(|offset| (self.first_shard + offset) % count);
        let mut due: Vec<usize> = rotation.filter(|ix| is_due(&self.shards[*ix])).collect();
        due.sort_by_key(|ix| self.shards[*ix].read_at_ms);
        due.truncate(shards_max);
        self.first_shard = due.last().map_or(self.first_shard, |last| (last + 1) % count);
        due.into_iter().filter_map(|ix| self.take_read(ix, now_ms)).collect()
    }

    fn take_read(&mut self, ix: usize, now_ms: i64) -> Option<ShardRead> {
        let shard = &mut self.shards[ix];
        let until_ms = now_ms.saturating_add(LOOKAHEAD_MS);
        let from_ms = std::mem::replace(&mut shard.read_at_ms, until_ms);
        shard.reading_from_ms = Some(from_ms);
        let rows_max = shard.row_count + ROWS_PER_READ;
        Some(ShardRead { shard: ix as u32, epoch: shard.epoch?, from_ms, until_ms, rows_max })
    }

    pub fn record_read(&mut self, read: &ShardRead, rows: &[Row]) {
        if self.shards[read.shard as usize].epoch != Some(read.epoch) {
            return;
        }
        let last_ms = rows.last().filter(|_| rows.len() >= read.rows_max).map(|row| row.at_ms);
        for row in rows {
            self.add(row);
        }
        let shard = &mut self.shards[read.shard as usize];
        shard.reading_from_ms = None;
        shard.read_failed_count = 0;
        if let Some(last_ms) = last_ms {
            shard.read_at_ms = shard.read_at_ms.min(last_ms);
        }
    }

    pub fn record_read_failure(&mut self, read: &ShardRead, now_ms: i64) {
        let shard = &mut self.shards[read.shard as usize];
        if shard.epoch == Some(read.epoch) {
            // Restore the read time, so that the shard's rows keep their order relative to other shards.
            shard.read_at_ms = shard.read_at_ms.min(read.from_ms);
            shard.reading_from_ms = None;
            shard.not_before_ms = now_ms.saturating_add(retry_ms(shard.read_failed_count));
            shard.read_failed_count += 1;
        }
    }

    /// Takes the oldest due row. It is in flight until [`TimerQueue::record_fired`].
    pub fn take_next(&mut self, now_ms: i64) -> Option<Row> {
        self.waiting.first().filter(|(at_ms, _)| *at_ms <= now_ms)?;
        let (_, row) = self.waiting.pop_first()?;
        self.rows.get_mut(&row)?.at_ms = None;
        self.started.insert((row.at_ms, row.clone()));
        Some(row)
    }

    /// Whether any row is due or in flight.
    pub fn has_due(&self, now_ms: i64) -> bool {
        self.rows.len() > self.waiting.len()
            || self.waiting.first().is_some_and(|(at_ms, _)| *at_ms <= now_ms)
    }

    /// For how long the oldest row that waits, in memory or unread, has been due.
    pub fn lag_ms(&self, now_ms: i64) -> i64 {
        let in_memory = self.waiting.first().map(|(at_ms, _)| *at_ms);
        let unread = self.shards.iter().map(|shard| shard.read_at_ms).filter(|at_ms| *at_ms != IMMEDIATELY);
        unread.chain(in_memory).min().map_or(0, |at_ms| now_ms.saturating_sub(at_ms).max(0))
    }

    /// The due time of the earliest timer that may not have fired, or `i64::MIN` if an owned shard has not been read under its epoch.
    pub fn first_unfired_ms(&self, owned_epoch: impl Fn(ShardId) -> Option<Epoch>) -> i64 {
        let mut first_ms = self.waiting.first().map_or(i64::MAX, |(at_ms, _)| *at_ms);
        for (id, shard) in (0..).map(ShardId).zip(&self.shards) {
            if shard.epoch != owned_epoch(id) {
                return i64::MIN;
            }
            if shard.epoch.is_some() {
                first_ms = first_ms.min(shard.read_at_ms).min(shard.reading_from_ms.unwrap_or(i64::MAX));
            }
        }

        for (ix, (at_ms, row)) in self.started.iter().enumerate() {
            let has_failed = self.rows.get(row).is_some_and(|attempt| attempt.failed_count > 0);
            if !has_failed || ix == STUCK_ROWS_MAX {
                return first_ms.min(*at_ms);
            }
        }
        first_ms
    }

    /// Finishes a row in flight, or schedules its retry.
    pub fn record_fired(&mut self, row: Row, is_done: bool, now_ms: i64) {
        if is_done {
            return self.remove(&row);
        }
        let Some(attempt) = self.rows.get_mut(&row) else { return };
        let at_ms = now_ms.saturating_add(retry_ms(attempt.failed_count));
        attempt.at_ms = Some(at_ms);
        attempt.failed_count += 1;
        self.waiting.insert((at_ms, row));
    }

    pub fn remove(&mut self, row: &Row) {
        let Some(attempt) = self.rows.remove(row) else { return };
        self.shards[row.shard as usize].row_count -= 1;
        self.started.remove(&(row.at_ms, row.clone()));
        if let Some(at_ms) = attempt.at_ms {
            self.waiting.remove(&(at_ms, row.clone()));
        }
    }

    fn add(&mut self, row: &Row) {
        if self.rows.contains_key(row) {
            return;
        }
        if self.rows.len() >= ROWS_MAX {
            let Some((last_ms, _)) = self.waiting.last() else { return self.schedule_reread(row, row.at_ms) };
            if *last_ms <= row.at_ms {
                return self.schedule_reread(row, row.at_ms);
            }
            if let Some((at_ms, last)) = self.waiting.last().cloned() {
                self.remove(&last);
                self.schedule_reread(&last, at_ms);
            }
        }
        self.shards[row.shard as usize].row_count += 1;
        self.waiting.insert((row.at_ms, row.clone()));
        self.rows.insert(row.clone(), TimerAttempt { at_ms: Some(row.at_ms), failed_count: 0 });
    }

    /// Brings the shard's next read forward, for a row that does not fit in memory.
    fn schedule_reread(&mut self, row: &Row, at_ms: i64) {
        let shard = &mut self.shards[row.shard as usize];
        shard.read_at_ms = shard.read_at_ms.min(at_ms);
    }
}

fn retry_ms(failed_count: u32) -> i64 {
    RETRY_MS.saturating_mul(1_i64 << failed_count.min(20)).min(RETRY_MS_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const OWNED_EPOCH: Epoch = Epoch(1);

    /// An in-memory timer index.
    #[derive(Default)]
    struct FakeStore(BTreeSet<Row>);

    impl FakeStore {
        fn read(&self, read: &ShardRead) -> Vec<Row> {
            let due = self.0.iter().filter(|row| row.shard == read.shard && row.at_ms < read.until_ms);
            due.take(read.rows_max).cloned().collect()
        }
    }

    impl TimerQueue {
        fn take_due(&mut self, now_ms: i64, rows_max: usize) -> Vec<Row> {
            std::iter::from_fn(|| self.take_next(now_ms)).take(rows_max).collect()
        }
    }

    fn row(shard: u32, at_ms: i64, customer: u32) -> Row {
        Row::new(shard, at_ms, format!("c{customer}").into())
    }

    fn owned_queue() -> TimerQueue {
        let mut queue = TimerQueue::new(2);
        queue.update_ownership(|_| Some(OWNED_EPOCH));
        queue
    }

    /// Runs one round and returns the timers fired.
    fn run_round(queue: &mut TimerQueue, store: &mut FakeStore, now_ms: i64, timers_max: usize) -> Vec<Row> {
        for read in queue.take_reads(now_ms, 9) {
            let rows = store.read(&read);
            queue.record_read(&read, &rows);
        }
        let due = queue.take_due(now_ms, timers_max);
        for row in &due {
            store.0.remove(row);
            queue.record_fired(row.clone(), true, now_ms);
        }
        due
    }

    #[test]
    fn unread_running_and_many_failing_timers_count_as_unfired() {
        let first_unfired = |queue: &TimerQueue| queue.first_unfired_ms(|_| Some(OWNED_EPOCH));
        let store = FakeStore((0..40).map(|number| row(0, i64::from(number), number)).collect());
        let mut queue = owned_queue();
        let reads = queue.take_reads(100, 9);
        assert_eq!(first_unfired(&queue), i64::MIN, "the shards are being read");

        for read in &reads {
            queue.record_read(read, &store.read(read));
        }
        let rows = queue.take_due(100, 40);
        assert_eq!(first_unfired(&queue), 0, "all are in flight");

        for row in &rows {
            queue.record_fired(row.clone(), false, 100);
        }
        assert_eq!(first_unfired(&queue), STUCK_ROWS_MAX as i64);

        rows[STUCK_ROWS_MAX..].iter().for_each(|row| queue.remove(row));
        assert_eq!(first_unfired(&queue), 100 + RETRY_MS, "a few stuck timers are due at their retry");
        assert_eq!(queue.first_unfired_ms(|_| Some(Epoch(2))), i64::MIN, "another owner may have added rows");
    }

    #[derive(Clone, Debug)]
    enum Step {
        Schedule(Row),
        /// A row stored by a previous owner, and found after the takeover.
        Inherit(Row),
        Wait(i64),
        TakeOver,
    }

    fn steps() -> impl Strategy<Value = Vec<Step>> {
        let rows = || {
            (0..2_u32, -9..9_i64, 0..5_u32)
                .prop_map(|(shard, hours, customer)| row(shard, hours * LOOKAHEAD_MS / 2, customer))
        };
        let step = prop_oneof![
            4 => rows().prop_map(Step::Schedule),
            1 => rows().prop_map(Step::Inherit),
            2 => (-2..5_i64).prop_map(|hours| Step::Wait(hours * LOOKAHEAD_MS / 3)),
            1 => Just(Step::TakeOver),
        ];
        proptest::collection::vec(step, 1..60)
    }

    proptest! {
        #[test]
        fn timers_fire_when_due_and_never_early(steps in steps(), timers_max in 1..4_usize) {
            let (mut queue, mut store) = (owned_queue(), FakeStore::default());
            let (mut now_ms, mut epoch) = (0, OWNED_EPOCH);
            for step in steps {
                match step {
                    Step::Schedule(row) => {
                        store.0.insert(row.clone());
                        queue.schedule(epoch, &row);
                    }
                    Step::Inherit(row) => {
                        store.0.insert(row);
                        epoch = Epoch(epoch.0 + 1);
                        queue.update_ownership(|_| Some(epoch));
                    }
                    Step::Wait(ms) => now_ms += ms,
                    Step::TakeOver => {
                        epoch = Epoch(epoch.0 + 1);
                        queue.update_ownership(|_| Some(epoch));
                    }
                }
                for fired in run_round(&mut queue, &mut store, now_ms, timers_max) {
                    prop_assert!(fired.at_ms <= now_ms, "{fired:?} before {now_ms}");
                }
            }
            for _ in 0..99 {
                run_round(&mut queue, &mut store, now_ms, timers_max);
            }
            let overdue: Vec<_> = store.0.iter().filter(|row| row.at_ms <= now_ms).collect();
            prop_assert!(overdue.is_empty(), "never fired: {overdue:?}");
        }
    }

    #[test]
    fn a_shard_with_nothing_due_is_read_once_an_hour() {
        let mut queue = owned_queue();
        let mut reads = 0;
        for minute in 0..600 {
            for read in queue.take_reads(minute * 60_000, 9) {
                reads += 1;
                queue.record_read(&read, &[]);
            }
        }
        assert_eq!(reads, 2 * 10, "two shards, ten hours");
    }

    #[test]
    fn failed_timers_back_off_without_blocking_others() {
        let mut queue = owned_queue();
        let mut store = FakeStore::default();
        let failing: Vec<Row> = (0..2 * ROWS_PER_READ as u32).map(|n| row(0, 1, n)).collect();
        store.0.extend(failing.iter().cloned());
        store.0.insert(row(0, 2, 99_999));
        let mut failed_attempts = 0;
        let mut fired = Vec::new();
        for second in 0..600 {
            let now_ms = second * 1_000;
            for read in queue.take_reads(now_ms, 9) {
                let rows = store.read(&read);
                queue.record_read(&read, &rows);
            }
            for row in queue.take_due(now_ms, 9_999) {
                let is_done = row.at_ms == 2;
                failed_attempts += usize::from(!is_done);
                if is_done {
                    fired.push(row.clone());
                    store.0.remove(&row);
                }
                queue.record_fired(row, is_done, now_ms);
            }
        }
        assert_eq!(fired, [row(0, 2, 99_999)]);
        assert!(
            (5..=8).contains(&(failed_attempts / failing.len())),
            "{failed_attempts} attempts in ten minutes"
        );
    }

    #[test]
    fn rows_of_lost_shards_are_dropped() {
        let mut queue = owned_queue();
        queue.schedule(OWNED_EPOCH, &row(1, 5, 1));
        queue.schedule(Epoch(7), &row(1, 5, 2));
        queue.update_ownership(|shard| (shard.0 == 0).then_some(OWNED_EPOCH));
        assert_eq!(queue.take_due(9, 9), []);
        assert_eq!(queue.take_reads(9, 9).iter().map(|read| read.shard).collect::<Vec<_>>(), [0]);
    }

    /// After long downtime, the backlog is spread over all shards and exceeds the queue's capacity.
    #[test]
    fn overdue_timers_fire_oldest_first_across_shards() {
        const SHARDS: u32 = 512;
        const ROWS: usize = ROWS_MAX + ROWS_MAX / 4;
        let check = |at_ms: fn(u32) -> i64| {
            let mut queue = TimerQueue::new(SHARDS);
            queue.update_ownership(|_| Some(OWNED_EPOCH));
            let mut stored: Vec<BTreeSet<Row>> = vec![BTreeSet::new(); SHARDS as usize];
            for n in 0..ROWS as u32 {
                stored[(n % SHARDS) as usize].insert(row(n % SHARDS, at_ms(n), n));
            }
            let mut reads = 0;
            let mut fired = Vec::new();
            while fired.len() < ROWS {
                for read in queue.take_reads(0, SHARDS as usize) {
                    reads += 1;
                    let rows = stored[read.shard as usize].iter().take(read.rows_max).cloned();
                    queue.record_read(&read, &rows.collect::<Vec<_>>());
                }
                let due = queue.take_due(0, ROWS_PER_READ);
                assert!(!due.is_empty(), "{} timers fired before the queue stalled", fired.len());
                for row in due {
                    stored[row.shard as usize].remove(&row);
                    fired.push(row.at_ms);
                    queue.record_fired(row, true, 0);
                }
            }
            assert!(fired.is_sorted(), "the oldest first");
            assert!(reads <= 5 * SHARDS as usize, "{reads} reads for a backlog only slightly above capacity");
        };
        check(|n| i64::from(n) - 1_000_000);
        check(|_| -1);
    }

    /// The later timers are dropped from memory and read again.
    #[test]
    fn a_full_queue_keeps_the_earliest_timers() {
        let mut queue = owned_queue();
        queue.take_reads(0, 9);
        for n in 0..(ROWS_MAX + 100) as u32 {
            queue.schedule(OWNED_EPOCH, &row(0, 1_000_000 - i64::from(n), n));
        }
        assert_eq!(queue.rows.len(), ROWS_MAX);
        let first = 1_000_000 - (ROWS_MAX + 100) as i64 + 1;
        assert_eq!(queue.take_due(2_000_000, 1), [row(0, first, (ROWS_MAX + 99) as u32)]);
        assert!(queue.shards[0].read_at_ms <= 1_000_000);
    }
}
