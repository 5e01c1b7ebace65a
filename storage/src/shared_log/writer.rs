//! The local log: claiming it, appending to it, and publishing its watermark.
//!
//! A row is written before its turn is saved. It is pending, and holds the watermark back, until the turn is known to be committed or the
//! row is removed. Concurrent appends share a request.

use super::{HOUR_US, Head, LEASE, LogStage, SEGMENTS_MAX, Segment, SharedLog, lock};
use crate::{FactOffset, FactRow, StoreError, StoredFacts};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::Instant;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The limits of one request: the number of turns, and the bytes after which no turn is added.
const BATCH_MAX: (usize, usize) = (100, 1 << 20);
/// The row count and byte size at which a segment is full. ScyllaDB warns about partitions with 100,000 rows.
const SEGMENT_MAX: (usize, usize) = (90_000, 64 << 20);
/// A generous estimate of a row's size beyond its values.
const ROW_OVERHEAD_BYTES: usize = 64;
/// A log without appends for this long becomes idle, and then costs no requests.
const IDLE_AFTER: Duration = Duration::from_secs(3);
/// Attempts to claim a log. Each picks from twice as many candidates, so that nodes starting together soon pick different logs.
const CLAIM_ATTEMPTS: u32 = 12;

/// The log that this process has claimed.
pub(super) struct LocalLog {
    head: Head,
    /// Whether offsets may be assigned, because readers know that the log is open.
    is_open: bool,
    /// Whether readers may still consider the log open although it is not.
    needs_publishing: bool,
    /// All future offsets are greater than this.
    floor_us: i64,
    /// The offset of the last committed turn. `published_us` is the last stored watermark.
    committed_us: i64,
    published_us: i64,
    pending: BTreeMap<i64, PendingRow>,
    /// The rows and bytes in `head.segment`.
    segment_size: (usize, usize),
    leased_at: Instant,
    appended_at: Instant,
}

struct PendingRow {
    customer: Arc<str>,
    segment: Segment,
    outcome: Outcome,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    InFlight,
    /// The outcome must be read from the customer's partition.
    InDoubt,
    Committed,
    /// The row is to be removed.
    Failed,
}

/// A turn's facts, queued for the next append request.
pub(super) struct WaitingTurn {
    customer: Arc<str>,
    after_us: i64,
    facts: FactRow,
    reply: oneshot::Sender<Result<PendingFacts, StoreError>>,
}

/// Facts that are in the log while their turn is being saved. If dropped without an outcome, the turn is in doubt.
pub struct PendingFacts {
    pub offset: FactOffset,
    pub segment: Segment,
    local_log: Arc<Mutex<Option<LocalLog>>>,
    term: u32,
    outcome: Outcome,
}

impl PendingFacts {
    /// Records the save's result. A last-write-wins store also accepts a former owner's write, which may never become visible.
    pub fn finish(mut self, save_result: &Result<(), StoreError>, facts: &FactRow) {
        self.outcome = match save_result {
            Ok(()) if facts.owner.is_owner() => Outcome::Committed,
            Ok(()) | Err(StoreError::MaybeApplied(_)) => Outcome::InDoubt,
            Err(_) => Outcome::Failed,
        };
    }
}

impl Drop for PendingFacts {
    fn drop(&mut self) {
        if let Some(local) =
            lock(&self.local_log).as_mut().filter(|local| local.id() == (self.offset.log, self.term))
        {
            local.settle(self.offset.at_us, self.outcome);
        }
    }
}

impl SharedLog<'_> {
    /// Writes the facts of a turn that is about to be saved, at an offset after `after_us`. After an error the turn must not be saved.
    pub async fn append(
        self,
        customer: Arc<str>,
        after_us: i64,
        facts: FactRow,
    ) -> Result<PendingFacts, StoreError> {
        let (reply, mut reply_rx) = oneshot::channel();
        lock(&self.state.waiting).push(WaitingTurn { customer, after_us, facts, reply });

        let cancelled = |_| StoreError::Unavailable("the write of the turn's facts was cancelled".into());
        loop {
            // A turn that another has written does not wait for the lock, which would pass through every earlier turn's thread first.
            let _append_guard = tokio::select! {
                biased;
                result = &mut reply_rx => return result.map_err(cancelled)?,
                guard = self.state.append_lock.lock() => guard,
            };
            // The reply may have arrived just before the lock.
            if reply_rx.is_empty() {
                self.send_batch().await;
            }
        }
    }

    /// Publishes the watermark of this node's log, and lets it go idle. A node without shards releases it.
    pub async fn publish(self, is_serving: bool) -> Result<(), StoreError> {
        self.remove_failed().await?;
        let should_release = |local: &mut LocalLog| {
            local.head.segment_count >= SEGMENTS_MAX || !is_serving && local.pending.is_empty()
        };
        if self.with_local_log(should_release) == Some(true) {
            return self.release().await;
        }
        let head = {
            let append_guard = self.state.append_lock.try_lock();
            let now_us = self.store.now_us();
            self.with_local_log(|local| local.head_to_publish(append_guard.is_ok(), now_us)).flatten()
        };
        let Some(head) = head else { return Ok(()) };
        self.put_head(&head).await?;
        let id = (head.log, head.term);
        self.with_local_log(|local| {
            if local.id() == id {
                local.published_us = local.published_us.max(head.watermark_us);
                local.needs_publishing &= local.head.sequence != head.sequence;
            }
        });
        // Renew early, so that no turn has to wait for the renewal.
        if head.is_active() { self.confirm_lease(id, LEASE / 2).await } else { Ok(()) }
    }

    /// Releases the local log. It becomes free at once, or after a successor has settled its pending turns. The next append claims another.
    pub async fn release(self) -> Result<(), StoreError> {
        let _append_guard = self.state.append_lock.lock().await;
        self.remove_failed().await?;
        let Some(mut local) = lock(&self.state.local_log).take() else { return Ok(()) };
        let head = Head { writer: String::new(), ..local.next_head(LogStage::Free, self.store.now_us()) };
        let head = if local.pending.is_empty() {
            head
        } else {
            Head { term: head.term + 1, sequence: 0, stage: LogStage::Recovering, ..head }
        };
        // Otherwise this node could consider the log abandoned while the head is being written.
        lock(&self.state.directory).insert(head.clone());
        self.put_head(&head).await?;
        self.store.notify_peers();
        Ok(())
    }

    /// Sends the oldest queued turns. The caller must hold `append_lock`, since recovery relies on one append in flight. The store may
    /// send that append to two servers: once it is acknowledged, a late copy only writes the same rows again.
    async fn send_batch(self) {
        let open_result = self.open().await;
        let batch: Vec<WaitingTurn> = {
            let mut waiting = lock(&self.state.waiting);
            let mut bytes = 0;
            waiting.retain(|turn| !turn.reply.is_closed());
            let fits = |turn: &&WaitingTurn| {
                let before = bytes;
                bytes += turn.size_bytes();
                before < BATCH_MAX.1
            };
            let count = waiting.iter().take(BATCH_MAX.0).take_while(fits).count();
            waiting.drain(..count).collect()
        };
        if batch.is_empty() {
            return;
        }

        let write_result = match open_result {
            Ok(()) => self.write(&batch).await,
            Err(error) => Err(error),
        };
        self.record_write(write_result.as_ref().err().cloned());
        match write_result {
            Ok(pending_facts) => {
                for (turn, mut pending) in batch.into_iter().zip(pending_facts) {
                    pending.outcome = Outcome::InDoubt;
                    if let Err(Ok(mut cancelled)) = turn.reply.send(Ok(pending)) {
                        cancelled.outcome = Outcome::Failed;
                    }
                }
            }
            Err(error) => {
                // The turns will not be saved, whether or not the rows were written.
                let error = match error {
                    StoreError::MaybeApplied(reason) => {
                        StoreError::Unavailable(format!("the turn's facts could not be written: {reason}"))
                    }
                    error => error,
                };
                batch.into_iter().for_each(|turn| drop(turn.reply.send(Err(error.clone()))));
            }
        }
    }

    async fn write(self, batch: &[WaitingTurn]) -> Result<Vec<PendingFacts>, StoreError> {
        // A failed write may still arrive, and a successor can fence only offsets after the last row that it finds.
        self.remove_failed().await?;
        let now_us = self.store.now_us();
        let reserved =
            self.with_local_log(|local| (local.id(), local.head.segment, local.reserve(batch, now_us)));
        let Some((id @ (log, term), last_segment, (segment, offsets))) = reserved else {
            return Err(taken_over_error());
        };
        let pending = |at_us: &i64| PendingFacts {
            offset: FactOffset { at_us: *at_us, log },
            segment,
            local_log: Arc::clone(&self.state.local_log),
            term,
            outcome: Outcome::Failed,
        };
        let pending: Vec<PendingFacts> = offsets.iter().map(pending).collect();
        self.confirm_lease(id, LEASE).await?;
        if segment != last_segment {
            self.store.put_segment(log, term, segment).await?;
            self.confirm_lease(id, LEASE).await?;
            self.with_local_log(|local| local.begin_segment(segment, batch));
        }
        let row = |(turn, pending): (&WaitingTurn, &PendingFacts)| StoredFacts {
            offset: pending.offset,
            customer: Some(Arc::clone(&turn.customer)),
            personal: Arc::clone(&turn.facts.personal),
            body: Arc::clone(&turn.facts.body),
        };
        let rows: Vec<StoredFacts> = batch.iter().zip(&pending).map(row).collect();
        self.store.put_turns(term, segment, rows).await?;
        // A successor waits out the lease before it reads, so it will find these rows.
        self.confirm_lease(id, LEASE).await?;
        Ok(pending)
    }

    /// Opens the local log, first claiming one if needed. Its next offset is beyond any that readers may have passed.
    async fn open(self) -> Result<(), StoreError> {
        for attempt in 0..CLAIM_ATTEMPTS {
            match self.with_local_log(|local| local.is_open) {
                Some(true) => return Ok(()),
                Some(false) => {}
                None => self.claim(attempt).await?,
            }
            let now_us = self.store.now_us();
            let node = lock(&self.state.node).clone();
            let opening = self.with_local_log(|local| {
                (local.needs_publishing, local.head.writer) = (true, node);
                local.next_head(LogStage::Open, now_us)
            });
            let Some(head) = opening else { continue };
            self.put_head(&head).await?;
            self.refresh().await?;
            self.store.notify_peers();
            let highest_us = lock(&self.state.directory).highest_us;
            let opened = self.with_local_log(|local| {
                (local.is_open, local.floor_us, local.appended_at) =
                    (true, local.floor_us.max(highest_us), Instant::now());
            });
            if opened.is_some() {
                return Ok(());
            }
        }
        Err(StoreError::Unavailable("other nodes claimed each free fact log first; try again".into()))
    }

    async fn claim(self, attempt: u32) -> Result<(), StoreError> {
        self.refresh().await?;
        let choice =
            xxh3_64_with_seed(lock(&self.state.node).as_bytes(), self.store.now_us().cast_unsigned());
        let is_free = |head: &Head| head.stage == LogStage::Free && head.segment_count < SEGMENTS_MAX;
        let free = (0..u32::MAX)
            .map(|log| self.cached_head(log))
            .filter(is_free)
            .nth((choice % (1 << attempt)) as usize);
        let Some(free) = free else { return Ok(()) };
        let head = Head { term: (free.term + 1) | 1, sequence: 0, stage: LogStage::Idle, ..free };
        if !self.store.claim(head.log, head.term).await? {
            // The winner's head will replace this one. If the winner has died, this head triggers the log's recovery.
            return self.put_head(&head).await;
        }
        *lock(&self.state.local_log) = Some(LocalLog::new(head));
        Ok(())
    }

    /// Fails if a successor has taken over the log. Rereads the head only if the last confirmation is `age_max` old.
    async fn confirm_lease(self, id: (u32, u32), age_max: Duration) -> Result<(), StoreError> {
        let age =
            || self.with_local_log(|local| (local.id() == id).then(|| local.leased_at.elapsed())).flatten();
        if age().ok_or_else(taken_over_error)? >= age_max {
            let started_at = Instant::now();
            self.renew_lease(&self.store.heads(Some(id.0)).await?.0, started_at);
        }
        age().map(drop).ok_or_else(taken_over_error)
    }

    /// Renews the lease from heads read at `started_at`, or drops the local log if its stored term is newer.
    pub(super) fn renew_lease(self, heads: &[Head], started_at: Instant) {
        lock(&self.state.local_log).take_if(|local| {
            let Some(stored) = heads.iter().find(|head| head.log == local.head.log) else { return false };
            local.leased_at = local.leased_at.max(started_at);
            stored.term > local.head.term
        });
    }

    async fn remove_failed(self) -> Result<(), StoreError> {
        while let Some((id, segment, offsets)) =
            self.with_local_log(|local| local.next_failed_batch()).flatten()
        {
            self.store.remove_turns(id.0, segment, offsets.clone()).await?;
            self.with_local_log(|local| {
                if local.id() == id {
                    local.pending.retain(|at_us, _| offsets.binary_search(at_us).is_err());
                }
            });
        }
        Ok(())
    }

    /// Returns the in-memory head of a log that this process has open. It is ahead of the published head.
    pub(super) fn local_head(self, log: u32) -> Option<Head> {
        let now_us = self.store.now_us();
        let head = |local: &mut LocalLog| {
            let watermark_us = local.watermark_us(now_us);
            // A successor does not know the offsets after the last committed turn, and may reuse them.
            Head { stage: LogStage::Open, last_us: local.committed_us, watermark_us, ..local.head.clone() }
        };
        self.with_local_log(|local| (local.is_open && local.head.log == log).then(|| head(local))).flatten()
    }

    pub(super) fn with_local_log<T>(self, access: impl FnOnce(&mut LocalLog) -> T) -> Option<T> {
        lock(&self.state.local_log).as_mut().map(access)
    }
}

impl LocalLog {
    fn new(head: Head) -> LocalLog {
        LocalLog {
            is_open: false,
            needs_publishing: true,
            floor_us: head.watermark_us.max(head.last_us),
            committed_us: head.last_us,
            published_us: head.last_us,
            pending: BTreeMap::new(),
            segment_size: SEGMENT_MAX,
            leased_at: Instant::now(),
            appended_at: Instant::now(),
            head,
        }
    }

    /// The log and the term.
    pub fn id(&self) -> (u32, u32) {
        (self.head.log, self.head.term)
    }

    pub fn has_unpublished(&self) -> bool {
        self.committed_us > self.published_us
    }

    pub fn in_doubt(&self) -> impl Iterator<Item = (FactOffset, Arc<str>)> {
        let rows = self.pending.iter().filter(|(_, row)| row.outcome == Outcome::InDoubt);
        rows.map(|(at_us, row)| (FactOffset { at_us: *at_us, log: self.head.log }, Arc::clone(&row.customer)))
    }

    pub fn settle(&mut self, at_us: i64, outcome: Outcome) {
        if outcome == Outcome::Committed {
            self.pending.remove(&at_us);
            self.committed_us = self.committed_us.max(at_us);
        } else if let Some(row) = self.pending.get_mut(&at_us) {
            row.outcome = outcome;
        }
    }

    /// Assigns offsets to a batch, in the last segment or a new one.
    fn reserve(&mut self, batch: &[WaitingTurn], now_us: i64) -> (Segment, Vec<i64>) {
        let next_offset = |turn: &WaitingTurn| {
            self.floor_us = now_us.max(turn.after_us.max(self.floor_us) + 1);
            self.floor_us
        };
        let offsets: Vec<i64> = batch.iter().map(next_offset).collect();
        let first_us = offsets.first().copied().unwrap_or(now_us);
        let (rows, bytes) = self.segment_size;
        // Readers detect missed, expired facts per segment, so no segment spans more than an hour.
        let is_old = first_us - self.head.segment.start_us() >= HOUR_US;
        let segment = if rows >= SEGMENT_MAX.0 || bytes >= SEGMENT_MAX.1 || is_old {
            self.segment_size = SEGMENT_MAX;
            Segment::starting_at(first_us)
        } else {
            self.add_to_segment_size(batch);
            self.head.segment
        };
        for (at_us, turn) in offsets.iter().zip(batch) {
            let customer = Arc::clone(&turn.customer);
            self.pending.insert(*at_us, PendingRow { customer, segment, outcome: Outcome::InFlight });
        }
        (self.head.last_us, self.appended_at) = (self.floor_us, Instant::now());
        (segment, offsets)
    }

    fn begin_segment(&mut self, segment: Segment, batch: &[WaitingTurn]) {
        if self.head.segment_count == 0 {
            self.head.first_us = segment.start_us();
        }
        (self.head.segment, self.segment_size) = (segment, (0, 0));
        self.head.segment_count += 1;
        self.add_to_segment_size(batch);
    }

    fn add_to_segment_size(&mut self, batch: &[WaitingTurn]) {
        self.segment_size.0 += batch.len();
        self.segment_size.1 += batch.iter().map(WaitingTurn::size_bytes).sum::<usize>();
    }

    /// Returns the next batch of failed rows, all in one segment.
    fn next_failed_batch(&self) -> Option<((u32, u32), Segment, Vec<i64>)> {
        let failed = self.pending.iter().filter(|(_, row)| row.outcome == Outcome::Failed);
        let segment = failed.clone().next()?.1.segment;
        let offsets = failed.filter(|(_, row)| row.segment == segment).map(|(at_us, _)| *at_us);
        Some((self.id(), segment, offsets.take(BATCH_MAX.0).collect()))
    }

    /// `is_quiet` means that no append or open is in progress.
    fn head_to_publish(&mut self, is_quiet: bool, now_us: i64) -> Option<Head> {
        if self.is_open && is_quiet && self.pending.is_empty() && self.appended_at.elapsed() >= IDLE_AFTER {
            (self.is_open, self.needs_publishing) = (false, true);
        }
        if self.is_open {
            Some(self.next_head(LogStage::Open, now_us))
        } else {
            (self.needs_publishing && is_quiet).then(|| self.next_head(LogStage::Idle, now_us))
        }
    }

    fn next_head(&mut self, stage: LogStage, now_us: i64) -> Head {
        self.floor_us = self.floor_us.max(now_us);
        (self.head.stage, self.head.watermark_us) = (stage, self.watermark_us(now_us));
        self.head.sequence += 1;
        self.head.clone()
    }

    fn watermark_us(&self, now_us: i64) -> i64 {
        self.pending.keys().next().map_or(self.floor_us.max(now_us), |first_us| first_us - 1)
    }
}

impl WaitingTurn {
    fn size_bytes(&self) -> usize {
        self.customer.len() + self.facts.personal.len() + self.facts.body.len() + ROW_OVERHEAD_BYTES
    }
}

fn taken_over_error() -> StoreError {
    StoreError::Unavailable(
        "this node was silent for so long that its fact log was taken over; try again".into(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::OwnerCheck;

    fn batch(count: usize, body_bytes: usize) -> Vec<WaitingTurn> {
        let body: Arc<[u8]> = vec![0; body_bytes].into();
        let facts = FactRow { at_ms: 0, personal: [].into(), body, owner: OwnerCheck::always() };
        let turn = |_| WaitingTurn {
            customer: "c".into(),
            after_us: 0,
            facts: facts.clone(),
            reply: oneshot::channel().0,
        };
        (0..count).map(turn).collect()
    }

    #[test]
    fn the_watermark_stops_before_the_first_pending_turn() {
        let mut local = LocalLog::new(Head { watermark_us: 100, ..Head::default() });
        assert_eq!(local.reserve(&batch(3, 1), 50).1, [101, 102, 103]);
        local.settle(102, Outcome::Committed);
        assert_eq!(local.watermark_us(1_000), 100);
        local.settle(101, Outcome::Committed);
        local.settle(103, Outcome::Failed);
        assert_eq!(
            local.next_head(LogStage::Open, 1_000).watermark_us,
            102,
            "the failed row has not been removed yet"
        );
        assert_eq!(local.reserve(&batch(1, 1), 50).1, [1_001], "should exceed any published watermark");
    }

    #[test]
    fn no_segment_exceeds_100_mb_or_100_000_rows() {
        for (body_bytes, batch_size, batches) in [(10, 100, 2_000), (1_500, 100, 1_000), (1 << 20, 1, 200)] {
            let mut local = LocalLog::new(Head::default());
            let batch = batch(batch_size, body_bytes);
            let mut rows = BTreeMap::<Segment, usize>::new();
            for _ in 0..batches {
                let (segment, _) = local.reserve(&batch, 1);
                if segment != local.head.segment {
                    local.begin_segment(segment, &batch);
                }
                local.pending.clear();
                *rows.entry(segment).or_default() += batch_size;
            }
            let largest = rows.values().copied().max().unwrap();
            assert!(
                largest < 100_000 && largest * (body_bytes + ROW_OVERHEAD_BYTES) < 100_000_000,
                "{rows:?}"
            );
            assert!((3..=4).contains(&rows.len()), "{rows:?}");
        }
    }
}
