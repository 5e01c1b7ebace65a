//! This process's own log: claiming it, appending to it, and publishing how far it can be read.
//!
//! A row is written before its turn is saved. It is pending, and holds the watermark back, until the turn is known to have happened or
//! the row is removed. Turns that wait at the same time share a request.

use super::{HOUR_US, Head, LEASE, LogStage, SEGMENTS_MAX, Segment, SharedLog, lock};
use crate::{FactOffset, FactRow, StoreError, StoredFacts};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::Instant;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// Turns in one request at most, and the bytes after which no turn is added to it.
const BATCH_MAX: (usize, usize) = (100, 1 << 20);
/// The rows or bytes from which a segment takes no further batch. ScyllaDB warns of partitions with 100,000 rows.
const SEGMENT_MAX: (usize, usize) = (90_000, 64 << 20);
/// What a row takes besides its values, generously.
const ROW_OVERHEAD_BYTES: usize = 64;
/// A log without appends for so long becomes idle, and costs no requests.
const IDLE_AFTER: Duration = Duration::from_secs(3);
/// Attempts to get a log. Each chooses among twice as many, so that nodes that start together soon differ.
const CLAIM_ATTEMPTS: u32 = 12;

/// The log that this process has claimed.
pub(super) struct OwnLog {
    head: Head,
    /// Whether places may be given: readers know that it is open.
    is_open: bool,
    /// While it is not open: whether readers may still take it for open.
    needs_publishing: bool,
    /// No further turn gets a place up to here.
    floor_us: i64,
    /// The last turn that happened, and the last watermark that was stored.
    happened_us: i64,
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
    Happened,
    /// The row is to be removed.
    Failed,
}

/// Facts that wait for a request.
pub(super) struct WaitingTurn {
    customer: Arc<str>,
    after_us: i64,
    facts: FactRow,
    answer: oneshot::Sender<Result<PendingFacts, StoreError>>,
}

/// Facts in the log whose turn is being saved. Dropped without an outcome, they are in doubt.
pub struct PendingFacts {
    /// Where they stand.
    pub place: FactOffset,
    /// The segment that holds them.
    pub segment: Segment,
    own: Arc<Mutex<Option<OwnLog>>>,
    term: u32,
    outcome: Outcome,
}

impl PendingFacts {
    /// Takes the outcome of the save. A store that orders writes also accepts a former owner's, which may never show.
    pub fn finish(mut self, saved: &Result<(), StoreError>, facts: &FactRow) {
        self.outcome = match saved {
            Ok(()) if facts.owner.is_owner() => Outcome::Happened,
            Ok(()) | Err(StoreError::MaybeApplied(_)) => Outcome::InDoubt,
            Err(_) => Outcome::Failed,
        };
    }
}

impl Drop for PendingFacts {
    fn drop(&mut self) {
        if let Some(own) = lock(&self.own).as_mut().filter(|own| own.id() == (self.place.log, self.term)) {
            own.settle(self.place.at_us, self.outcome);
        }
    }
}

impl SharedLog<'_> {
    /// Writes the facts of a turn that is about to be saved, at a place after `after_us`. After an error the turn must not be saved.
    pub async fn append(
        self,
        customer: Arc<str>,
        after_us: i64,
        facts: FactRow,
    ) -> Result<PendingFacts, StoreError> {
        let (answer, mut answered) = oneshot::channel();
        lock(&self.state.waiting).push(WaitingTurn { customer, after_us, facts, answer });
        loop {
            let _sending = self.state.append_lock.lock().await;
            match answered.try_recv() {
                Ok(answer) => return answer,
                Err(oneshot::error::TryRecvError::Empty) => self.send_batch().await,
                Err(oneshot::error::TryRecvError::Closed) => {
                    return Err(StoreError::Unavailable(
                        "the write of the turn's facts was cancelled".into(),
                    ));
                }
            }
        }
    }

    /// Publishes the watermark of this node's log, and lets it go idle. A node without shards releases it.
    pub async fn publish(self, is_serving: bool) -> Result<(), StoreError> {
        self.remove_failed().await?;
        let is_done = |own: &mut OwnLog| {
            own.head.segment_count >= SEGMENTS_MAX || !is_serving && own.pending.is_empty()
        };
        if self.with_own(is_done) == Some(true) {
            return self.release().await;
        }
        let head = {
            let (sending, now_us) = (self.state.append_lock.try_lock(), self.store.now_us());
            self.with_own(|own| own.head_to_publish(sending.is_ok(), now_us)).flatten()
        };
        let Some(head) = head else { return Ok(()) };
        self.put_head(&head).await?;
        let id = (head.log, head.term);
        self.with_own(|own| {
            if own.id() == id {
                own.published_us = own.published_us.max(head.watermark_us);
                own.needs_publishing &= own.head.sequence != head.sequence;
            }
        });
        // Ahead of time, so that no turn waits for it.
        if head.is_active() { self.confirm_lease(id, LEASE / 2).await } else { Ok(()) }
    }

    /// Hands the own log over: it is free at once, or after a successor has settled its pending turns. The next append claims another.
    pub async fn release(self) -> Result<(), StoreError> {
        let _sending = self.state.append_lock.lock().await;
        self.remove_failed().await?;
        let Some(mut own) = lock(&self.state.local_log).take() else { return Ok(()) };
        let head = Head { writer: String::new(), ..own.next_head(LogStage::Free, self.store.now_us()) };
        let head = match own.pending.is_empty() {
            true => head,
            false => Head { term: head.term + 1, sequence: 0, stage: LogStage::Recovering, ..head },
        };
        // Else this node could take the log for abandoned while the head is on its way.
        lock(&self.state.directory).insert(head.clone());
        self.put_head(&head).await?;
        self.store.notify_peers();
        Ok(())
    }

    /// Sends the oldest of the turns that wait. The caller holds `sending`.
    async fn send_batch(self) {
        let opened = self.open().await;
        let batch: Vec<WaitingTurn> = {
            let (mut waiting, mut bytes) = (lock(&self.state.waiting), 0);
            waiting.retain(|turn| !turn.answer.is_closed());
            let fits = |turn: &&WaitingTurn| {
                let before = bytes;
                bytes += turn.size_bytes();
                before < BATCH_MAX.1
            };
            let count = waiting.iter().take(BATCH_MAX.0).take_while(fits).count();
            waiting.drain(..count).collect()
        };
        let written = match opened {
            Ok(()) => self.write(&batch).await,
            Err(error) => Err(error),
        };
        match written {
            Ok(written) => {
                for (turn, mut pending) in batch.into_iter().zip(written) {
                    pending.outcome = Outcome::InDoubt;
                    if let Err(Ok(mut unheard)) = turn.answer.send(Ok(pending)) {
                        unheard.outcome = Outcome::Failed;
                    }
                }
            }
            Err(error) => {
                // Whatever became of the rows, the turns are not saved.
                let error = match error {
                    StoreError::MaybeApplied(why) => {
                        StoreError::Unavailable(format!("the turn's facts could not be written: {why}"))
                    }
                    error => error,
                };
                batch.into_iter().for_each(|turn| drop(turn.answer.send(Err(error.clone()))));
            }
        }
    }

    async fn write(self, batch: &[WaitingTurn]) -> Result<Vec<PendingFacts>, StoreError> {
        // A failed write may yet arrive. A successor can rule that out only after the last row that it finds.
        self.remove_failed().await?;
        let now_us = self.store.now_us();
        let reserved = self.with_own(|own| (own.id(), own.head.segment, own.reserve(batch, now_us)));
        let Some((id @ (log, term), last_segment, (segment, places))) = reserved else {
            return Err(taken_over());
        };
        let pending = |at_us: &i64| PendingFacts {
            place: FactOffset { at_us: *at_us, log },
            segment,
            own: Arc::clone(&self.state.local_log),
            term,
            outcome: Outcome::Failed,
        };
        let pending: Vec<PendingFacts> = places.iter().map(pending).collect();
        self.confirm_lease(id, LEASE).await?;
        if segment != last_segment {
            self.store.put_segment(log, term, segment).await?;
            self.confirm_lease(id, LEASE).await?;
            self.with_own(|own| own.begin_segment(segment, batch));
        }
        let row = |(turn, pending): (&WaitingTurn, &PendingFacts)| StoredFacts {
            offset: pending.place,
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

    /// Opens the own log, after claiming one if there is none. Its next place lies after all that readers may have passed.
    async fn open(self) -> Result<(), StoreError> {
        for attempt in 0..CLAIM_ATTEMPTS {
            match self.with_own(|own| own.is_open) {
                Some(true) => return Ok(()),
                Some(false) => {}
                None => self.claim(attempt).await?,
            }
            let (now_us, node) = (self.store.now_us(), lock(&self.state.node).clone());
            let opening = self.with_own(|own| {
                (own.needs_publishing, own.head.writer) = (true, node);
                own.next_head(LogStage::Open, now_us)
            });
            let Some(head) = opening else { continue };
            self.put_head(&head).await?;
            self.refresh().await?;
            self.store.notify_peers();
            let highest_us = lock(&self.state.directory).highest_us;
            let opened = self.with_own(|own| {
                (own.is_open, own.floor_us, own.appended_at) =
                    (true, own.floor_us.max(highest_us), Instant::now());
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
            // The winner's head replaces this one. If the winner has died, this one has the log recovered.
            return self.put_head(&head).await;
        }
        *lock(&self.state.local_log) = Some(OwnLog::new(head));
        Ok(())
    }

    /// Fails if a successor had taken the log over `age_max` ago. Reads the head only if that is not known.
    async fn confirm_lease(self, id: (u32, u32), age_max: Duration) -> Result<(), StoreError> {
        let age = || self.with_own(|own| (own.id() == id).then(|| own.leased_at.elapsed())).flatten();
        if age().ok_or_else(taken_over)? >= age_max {
            let began = Instant::now();
            self.renew_lease(&self.store.heads(Some(id.0)).await?.0, began);
        }
        age().map(drop).ok_or_else(taken_over)
    }

    /// Takes heads from a read that began at this moment, and gives the own log up if it is in a later term.
    pub(super) fn renew_lease(self, heads: &[Head], began: Instant) {
        lock(&self.state.local_log).take_if(|own| {
            let Some(stored) = heads.iter().find(|head| head.log == own.head.log) else { return false };
            own.leased_at = own.leased_at.max(began);
            stored.term > own.head.term
        });
    }

    async fn remove_failed(self) -> Result<(), StoreError> {
        while let Some((id, segment, places)) = self.with_own(|own| own.failed()).flatten() {
            self.store.remove_turns(id.0, segment, places.clone()).await?;
            self.with_own(|own| {
                if own.id() == id {
                    own.pending.retain(|at_us, _| places.binary_search(at_us).is_err());
                }
            });
        }
        Ok(())
    }

    /// The head of a log that this process has open, which is ahead of the published one.
    pub(super) fn own_head(self, log: u32) -> Option<Head> {
        let now_us = self.store.now_us();
        let head = |own: &mut OwnLog| {
            let watermark_us = own.watermark_us(now_us);
            // A successor knows nothing of places after the last turn that happened, and may give them again.
            Head { stage: LogStage::Open, last_us: own.happened_us, watermark_us, ..own.head.clone() }
        };
        self.with_own(|own| (own.is_open && own.head.log == log).then(|| head(own))).flatten()
    }

    pub(super) fn with_own<T>(self, access: impl FnOnce(&mut OwnLog) -> T) -> Option<T> {
        lock(&self.state.local_log).as_mut().map(access)
    }
}

impl OwnLog {
    fn new(head: Head) -> OwnLog {
        OwnLog {
            is_open: false,
            needs_publishing: true,
            floor_us: head.watermark_us.max(head.last_us),
            happened_us: head.last_us,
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
        self.happened_us > self.published_us
    }

    pub fn in_doubt(&self) -> impl Iterator<Item = (FactOffset, Arc<str>)> {
        let rows = self.pending.iter().filter(|(_, row)| row.outcome == Outcome::InDoubt);
        rows.map(|(at_us, row)| (FactOffset { at_us: *at_us, log: self.head.log }, Arc::clone(&row.customer)))
    }

    pub fn settle(&mut self, at_us: i64, outcome: Outcome) {
        if outcome == Outcome::Happened {
            self.pending.remove(&at_us);
            self.happened_us = self.happened_us.max(at_us);
        } else if let Some(row) = self.pending.get_mut(&at_us) {
            row.outcome = outcome;
        }
    }

    /// Gives places to a batch, in the last segment or in a new one.
    fn reserve(&mut self, batch: &[WaitingTurn], now_us: i64) -> (Segment, Vec<i64>) {
        let next_place = |turn: &WaitingTurn| {
            self.floor_us = now_us.max(turn.after_us.max(self.floor_us) + 1);
            self.floor_us
        };
        let places: Vec<i64> = batch.iter().map(next_place).collect();
        let (first_us, (rows, bytes)) = (places.first().copied().unwrap_or(now_us), self.segment_size);
        // Readers find out by the segments whether they have missed expired facts, so none spans more than an hour.
        let is_old = first_us - self.head.segment.start_us() >= HOUR_US;
        let segment = if rows >= SEGMENT_MAX.0 || bytes >= SEGMENT_MAX.1 || is_old {
            self.segment_size = SEGMENT_MAX;
            Segment::starting_at(first_us)
        } else {
            self.count(batch);
            self.head.segment
        };
        for (at_us, turn) in places.iter().zip(batch) {
            let customer = Arc::clone(&turn.customer);
            self.pending.insert(*at_us, PendingRow { customer, segment, outcome: Outcome::InFlight });
        }
        (self.head.last_us, self.appended_at) = (self.floor_us, Instant::now());
        (segment, places)
    }

    fn begin_segment(&mut self, segment: Segment, batch: &[WaitingTurn]) {
        if self.head.segment_count == 0 {
            self.head.first_us = segment.start_us();
        }
        (self.head.segment, self.segment_size) = (segment, (0, 0));
        self.head.segment_count += 1;
        self.count(batch);
    }

    fn count(&mut self, batch: &[WaitingTurn]) {
        self.segment_size.0 += batch.len();
        self.segment_size.1 += batch.iter().map(WaitingTurn::size_bytes).sum::<usize>();
    }

    /// The first rows to be removed that share a segment.
    fn failed(&self) -> Option<((u32, u32), Segment, Vec<i64>)> {
        let failed = self.pending.iter().filter(|(_, row)| row.outcome == Outcome::Failed);
        let segment = failed.clone().next()?.1.segment;
        let places = failed.filter(|(_, row)| row.segment == segment).map(|(at_us, _)| *at_us);
        Some((self.id(), segment, places.take(BATCH_MAX.0).collect()))
    }

    /// `is_quiet`: nobody is appending or opening.
    fn head_to_publish(&mut self, is_quiet: bool, now_us: i64) -> Option<Head> {
        if self.is_open && is_quiet && self.pending.is_empty() && self.appended_at.elapsed() >= IDLE_AFTER {
            (self.is_open, self.needs_publishing) = (false, true);
        }
        match self.is_open {
            true => Some(self.next_head(LogStage::Open, now_us)),
            false => (self.needs_publishing && is_quiet).then(|| self.next_head(LogStage::Idle, now_us)),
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

fn taken_over() -> StoreError {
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
            answer: oneshot::channel().0,
        };
        (0..count).map(turn).collect()
    }

    #[test]
    fn the_watermark_stops_before_the_first_pending_turn() {
        let mut own = OwnLog::new(Head { watermark_us: 100, ..Head::default() });
        assert_eq!(own.reserve(&batch(3, 1), 50).1, [101, 102, 103]);
        own.settle(102, Outcome::Happened);
        assert_eq!(own.watermark_us(1_000), 100);
        own.settle(101, Outcome::Happened);
        own.settle(103, Outcome::Failed);
        assert_eq!(own.next_head(LogStage::Open, 1_000).watermark_us, 102, "its row is still there");
        assert_eq!(own.reserve(&batch(1, 1), 50).1, [1_001], "after all that may have been published");
    }

    #[test]
    fn no_segment_exceeds_100_mb_or_100_000_rows() {
        for (body_bytes, turns_at_once, batches) in [(10, 100, 2_000), (1_500, 100, 1_000), (1 << 20, 1, 200)]
        {
            let (mut own, batch) = (OwnLog::new(Head::default()), batch(turns_at_once, body_bytes));
            let mut rows = BTreeMap::<Segment, usize>::new();
            for _ in 0..batches {
                let (segment, _) = own.reserve(&batch, 1);
                if segment != own.head.segment {
                    own.begin_segment(segment, &batch);
                }
                own.pending.clear();
                *rows.entry(segment).or_default() += turns_at_once;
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
