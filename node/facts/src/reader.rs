//! Reads facts from a position on, for API clients and feeds.

use actors::serving::options::Clock;
use engine::state::fact;
use node_api::fact::{FactAnswer, FactFilter, FactPosition, fact_lines};
use node_runtime::consumer::{Checkpoint, Consumer};
use node_runtime::jobs::JobContext;
use playbook::Timestamp;
use playbook::base::unreadable::Unreadable;
use std::collections::VecDeque;
use std::sync::Arc;
use storage::{FactOffset, Store, StoreError, StoredFacts};

/// A watermark that is older than this has stalled. Ordinarily it is half a second old.
const STALLED_AFTER_MS: i64 = 5_000;

/// A cursor over the fact log.
pub struct FactReader {
    store: Arc<dyn Store>,
    position: Option<FactPosition>,
    filter: FactFilter,
    /// `None`: all logs, in order.
    log: Option<u32>,
    consumer: Consumer,
    /// Read from the store, but not returned in full.
    turns: VecDeque<StoredFacts>,
    /// The position after those turns.
    end: Option<FactPosition>,
    is_at_end: bool,
    /// Whether the last page was mostly full.
    is_behind: bool,
}

/// An error in reading the fact log.
#[derive(Debug, thiserror::Error)]
pub enum FactReadError {
    /// Unread facts have expired. The reader must start over.
    #[error("facts after this position were removed")]
    Expired,
    /// The store failed. A retry may succeed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// A stored turn can't be decoded. This needs an operator.
    #[error(transparent)]
    Corrupt(#[from] Unreadable),
}

impl FactReader {
    /// Creates a reader that resumes after `position`, or starts at the oldest retained fact.
    ///
    /// If it reads one `log`, facts carry their `revision`, by which a receiver can order facts from several logs.
    pub fn new(
        store: Arc<dyn Store>,
        position: Option<FactPosition>,
        filter: FactFilter,
        log: Option<u32>,
    ) -> Self {
        let checkpoint = Checkpoint::at(position.map(FactPosition::after));
        let consumer = match log {
            Some(log) => Consumer::for_log("reader", log, checkpoint.position_in(log)),
            None => Consumer::new("reader", checkpoint),
        };
        let turns = VecDeque::new();
        FactReader {
            store,
            position,
            filter,
            log,
            consumer,
            turns,
            end: position,
            is_at_end: false,
            is_behind: false,
        }
    }

    /// For a job that reads continuously: see [`Consumer::reporting_to`] and [`Consumer::reading_ahead`].
    #[must_use]
    pub fn for_job(self, job: &JobContext, clock: &Clock) -> Self {
        FactReader { consumer: self.consumer.reporting_to(job, clock).reading_ahead(), ..self }
    }

    /// Whether the last read found no turn.
    pub fn is_at_end(&self) -> bool {
        self.is_at_end
    }

    /// The time of the watermark, if it has stalled so that later facts cannot be read.
    pub fn stalled_since(&self, now: Timestamp) -> Option<Timestamp> {
        let watermark = self.consumer.watermark_us().map(|at_us| Timestamp::from_ms(at_us / 1_000));
        watermark.filter(|watermark| now.since_ms(*watermark) > STALLED_AFTER_MS)
    }

    /// The number of turns to read in order to get `facts` facts, without reading many more than needed.
    pub fn turns_for(&self, facts: usize) -> usize {
        if self.filter.is_all() { facts } else { usize::MAX }
    }

    /// The current position, or `None` if nothing has been read yet.
    pub fn position(&self) -> Option<FactPosition> {
        self.position
    }

    /// Reads up to `turns_max` turns, and returns at most `facts_max` matching facts. An empty result does not mean that the reader [is at
    /// the end](Self::is_at_end).
    ///
    /// # Errors
    /// See [`FactReadError`]. The position is then unchanged.
    pub async fn read_next(
        &mut self,
        turns_max: usize,
        facts_max: usize,
    ) -> Result<Vec<FactAnswer>, FactReadError> {
        if self.turns.is_empty() {
            self.is_at_end = self.fetch(turns_max).await? == 0;
        }

        let mut facts = Vec::new();
        for (index, turn) in self.turns.iter().enumerate() {
            let lines = fact_lines(turn, self.position, &self.filter, facts_max - facts.len())?;
            let revision =
                self.log.filter(|_| !lines.is_empty()).and_then(|_| fact::revision(&turn.personal));
            facts.extend(lines.into_iter().map(|line| FactAnswer { revision, ..line }));
            if facts.len() == facts_max {
                // Resume after the last fact, which may be in the middle of a turn.
                let last = facts.last().and_then(|last| FactPosition::parse(&last.position).ok());
                let is_finished = last == Some(FactPosition::after_turn(turn.offset));
                self.position = last.or(self.position);
                self.turns.drain(..index + usize::from(is_finished));
                return Ok(facts);
            }
        }

        self.turns.clear();
        self.position = self.end;
        Ok(facts)
    }

    /// Reads the next turns before they are needed, if the reader is behind. The next read meets any error again.
    pub async fn prefetch(&mut self, turns_max: usize) {
        if self.is_behind && self.turns.len() < turns_max {
            let _ = self.fetch(turns_max).await;
        }
    }

    /// Returns how many turns there were.
    async fn fetch(&mut self, turns_max: usize) -> Result<usize, FactReadError> {
        let before = self.consumer.checkpoint().clone();
        let turns =
            self.consumer.poll_complete(&*self.store, turns_max).await?.ok_or(FactReadError::Expired)?;
        if *self.consumer.checkpoint() != before {
            let in_log =
                self.log.zip(self.consumer.position_us()).map(|(log, at_us)| FactOffset { at_us, log });
            self.end = in_log.or(self.consumer.checkpoint().offset()).map(FactPosition::after_turn);
        }

        let count = turns.len();
        self.is_behind = count > turns_max / 2;
        self.turns.extend(turns);
        Ok(count)
    }
}
