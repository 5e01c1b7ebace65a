//! Reads facts from a position on, for API clients and feeds.

use actors::serving::options::Clock;
use engine::state::fact;
use node_api::fact::{FactAnswer, FactFilter, FactPosition, fact_lines};
use node_runtime::consumer::{Checkpoint, Consumer};
use node_runtime::jobs::JobContext;
use playbook::Timestamp;
use playbook::base::unreadable::Unreadable;
use std::sync::Arc;
use storage::{FactOffset, Store, StoreError};

/// A watermark that is older than this has stalled. Ordinarily it is half a second old.
const STALLED_AFTER_MS: i64 = 5_000;

/// A cursor over the fact log.
pub struct FactReader {
    store: Arc<dyn Store>,
    position: Option<FactPosition>,
    filter: FactFilter,
    /// `None`: all logs, in order.
    log: Option<u32>,
    reporting: Option<(JobContext, Clock)>,
    watermark_us: Option<i64>,
    is_at_end: bool,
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
    pub fn new(store: Arc<dyn Store>, position: Option<FactPosition>, filter: FactFilter) -> Self {
        FactReader {
            store,
            position,
            filter,
            log: None,
            reporting: None,
            watermark_us: None,
            is_at_end: false,
        }
    }

    /// Restricts the reader to one log, if given. Facts then carry their `revision`, by which a receiver can order facts from several logs.
    #[must_use]
    pub fn with_log(self, log: Option<u32>) -> Self {
        FactReader { log, ..self }
    }

    /// As [`Consumer::reporting_to`].
    #[must_use]
    pub fn reporting_to(self, job: &JobContext, clock: &Clock) -> Self {
        FactReader { reporting: Some((job.clone(), Arc::clone(clock))), ..self }
    }

    /// Whether the last read found no turn.
    pub fn is_at_end(&self) -> bool {
        self.is_at_end
    }

    /// The time of the watermark, if it has stalled so that later facts cannot be read.
    pub fn stalled_since(&self, now: Timestamp) -> Option<Timestamp> {
        let watermark = self.watermark_us.map(|at_us| Timestamp::from_ms(at_us / 1_000));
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
        let from = self.position;
        let checkpoint = Checkpoint::at(from.map(FactPosition::after));
        let mut consumer = match self.log {
            Some(log) => Consumer::for_log("reader", log, checkpoint.position_in(log)),
            None => Consumer::new("reader", checkpoint),
        };
        if let Some((job, clock)) = &self.reporting {
            consumer = consumer.reporting_to(job, clock);
        }
        let start_checkpoint = consumer.checkpoint().clone();
        let turns = consumer.poll_complete(&*self.store, turns_max).await?.ok_or(FactReadError::Expired)?;
        (self.watermark_us, self.is_at_end) = (consumer.watermark_us(), turns.is_empty());
        let mut facts = Vec::new();
        for turn in &turns {
            let revision = self.log.and_then(|_| fact::revision(&turn.personal));
            let lines = fact_lines(turn, from, &self.filter, facts_max - facts.len())?;
            facts.extend(lines.into_iter().map(|line| FactAnswer { revision, ..line }));
            if facts.len() == facts_max {
                // Resume after the last fact, which may be in the middle of a turn.
                let last = facts.last().and_then(|last| FactPosition::parse(&last.position).ok());
                self.position = last.or(from);
                return Ok(facts);
            }
        }
        if *consumer.checkpoint() != start_checkpoint {
            let log_position =
                self.log.zip(consumer.position_us()).map(|(log, at_us)| FactOffset { at_us, log });
            self.position = log_position.or(consumer.checkpoint().offset()).map(FactPosition::after_turn);
        }
        Ok(facts)
    }
}
