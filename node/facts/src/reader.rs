//! Reads what happened from a position on, for whoever asks and for feeds.

use actors::base::unreadable::Unreadable;
use node_api::fact::{FactAnswer, FactPosition, WantedFacts, lines_of};
use node_runtime::consumer::{Checkpoint, Consumer};
use std::sync::Arc;
use storage::{Store, StoreError};

/// Reads on from where it is.
pub struct FactReader {
    store: Arc<dyn Store>,
    position: Option<FactPosition>,
    wanted: WantedFacts,
}

/// Why nothing more can be read.
#[derive(Debug, thiserror::Error)]
pub enum FactReadError {
    /// The reader was away for too long, and has missed some. It begins anew.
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
    #[must_use]
    pub fn new(store: Arc<dyn Store>, position: Option<FactPosition>, wanted: WantedFacts) -> Self {
        FactReader { store, position, wanted }
    }

    /// How far it has come; `None`: it has seen nothing yet.
    #[must_use]
    pub fn position(&self) -> Option<FactPosition> {
        self.position
    }

    /// The next facts of so many turns, at most `facts_max`. None of them may be wanted: there are more as long as the position moves.
    ///
    /// # Errors
    /// See [`FactReadError`]; the position stays.
    pub async fn read_on(
        &mut self,
        turns_max: usize,
        facts_max: usize,
    ) -> Result<Vec<FactAnswer>, FactReadError> {
        let from = self.position;
        let mut consumer = Consumer::new("reader", Checkpoint::at(from.map(FactPosition::after)));
        let turns = consumer.poll_complete(&*self.store, turns_max).await?.ok_or(FactReadError::Expired)?;
        let mut facts = Vec::new();
        for turn in &turns {
            facts.extend(lines_of(turn, from, &self.wanted, facts_max - facts.len())?);
            if facts.len() == facts_max {
                // Behind the last one, which may stand in the middle of a turn.
                let last = facts.last().and_then(|last| FactPosition::read_text(&last.position).ok());
                self.position = last.or(from);
                return Ok(facts);
            }
        }
        self.position = consumer.checkpoint().place().map(FactPosition::behind);
        Ok(facts)
    }
}
