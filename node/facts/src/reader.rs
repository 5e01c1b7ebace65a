//! Reads facts from a position on, for API clients and feeds.

use actors::serving::options::Clock;
use engine::customer::fact;
use node_api::fact::{FactAnswer, FactFilter, FactPosition, fact_lines};
use node_runtime::consumer::{Checkpoint, Consumer};
use node_runtime::jobs::JobContext;
use playbook::Timestamp;
use playbook::base::unreadable::Unreadable;
use std::sync::Arc;
use storage::{FactPlace, Store, StoreError};

/// A watermark that is older than this has stalled. Ordinarily it is half a second old.
const STALLED_AFTER_MS: i64 = 5_000;

/// Reads on from where it is.
pub struct FactReader {
    store: Arc<dyn Store>,
    position: Option<FactPosition>,
    wanted: FactFilter,
    /// `None`: all logs, in order.
    log: Option<u32>,
    reporting: Option<(JobContext, Clock)>,
    watermark_us: Option<i64>,
    is_at_end: bool,
}

/// Why nothing more can be read.
#[derive(Debug, thiserror::Error)]
pub enum FactReadError {
    /// Unread facts have expired. The reader must start over.
    #[error("facts after this position were removed")]
    Expired,
    /// It may succeed later.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// An operator has to look.
    #[error(transparent)]
    Damaged(#[from] Unreadable),
}

impl FactReader {
    /// One that goes on behind `position`, or begins with the first fact that is kept.
    pub fn new(store: Arc<dyn Store>, position: Option<FactPosition>, wanted: FactFilter) -> Self {
        FactReader {
            store,
            position,
            wanted,
            log: None,
            reporting: None,
            watermark_us: None,
            is_at_end: false,
        }
    }

    /// With a log: reads only that one, and gives facts their `revision`, by which a receiver can order those of several logs.
    #[must_use]
    pub fn of_log(self, log: Option<u32>) -> Self {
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

    /// Since when later facts cannot be read, if that is for longer than usual.
    pub fn stalled_since(&self, now: Timestamp) -> Option<Timestamp> {
        let watermark = self.watermark_us.map(|at_us| Timestamp::from_ms(at_us / 1_000));
        watermark.filter(|watermark| now.since_ms(*watermark) > STALLED_AFTER_MS)
    }

    /// How many turns to read for so many facts, so that few are read in vain.
    pub fn turns_for(&self, facts: usize) -> usize {
        if self.wanted.is_all() { facts } else { usize::MAX }
    }

    /// How far it has come; `None`: it has seen nothing yet.
    pub fn position(&self) -> Option<FactPosition> {
        self.position
    }

    /// The next facts of so many turns, at most `facts_max`. None of them may be wanted: there are more unless it [is at the end](Self::is_at_end).
    ///
    /// # Errors
    /// See [`FactReadError`]; the position stays.
    pub async fn read_on(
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
        let began = consumer.checkpoint().clone();
        let turns = consumer.poll_complete(&*self.store, turns_max).await?.ok_or(FactReadError::Expired)?;
        (self.watermark_us, self.is_at_end) = (consumer.watermark_us(), turns.is_empty());
        let mut facts = Vec::new();
        for turn in &turns {
            let revision = self.log.and_then(|_| fact::revision(&turn.personal));
            let lines = fact_lines(turn, from, &self.wanted, facts_max - facts.len())?;
            facts.extend(lines.into_iter().map(|line| FactAnswer { revision, ..line }));
            if facts.len() == facts_max {
                // Behind the last one, which may stand in the middle of a turn.
                let last = facts.last().and_then(|last| FactPosition::parse(&last.position).ok());
                self.position = last.or(from);
                return Ok(facts);
            }
        }
        if *consumer.checkpoint() != began {
            let of_log = self.log.zip(consumer.position_us()).map(|(log, at_us)| FactPlace { at_us, log });
            self.position = of_log.or(consumer.checkpoint().offset()).map(FactPosition::after_turn);
        }
        Ok(facts)
    }
}
