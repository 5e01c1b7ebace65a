//! The one way to read the fact log: pages from a checkpoint on, with one treatment of facts that retention has removed.
//!
//! Leaves out where a checkpoint is stored: a consumer keeps it in the same record as the results that it stands for.

use node_api::fact::FactPosition;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use storage::{FactPlace, Store, StoreError, StoredFacts};
use tracing::warn;

/// How far each log has been consumed. The default is before the first fact.
///
/// Every start of a cluster's node adds a log, so one position covers all logs, and only those that are ahead of it have an entry.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "StoredCheckpoint", into = "StoredCheckpoint")]
pub struct Checkpoint {
    all_logs: Option<FactPlace>,
    ahead: BTreeMap<u32, FactPlace>,
}

impl Checkpoint {
    /// All logs are consumed up to and including this place.
    #[must_use]
    pub fn at(place: Option<FactPlace>) -> Self {
        Checkpoint { all_logs: place, ahead: BTreeMap::new() }
    }

    /// Up to where all logs are consumed.
    #[must_use]
    pub fn place(&self) -> Option<FactPlace> {
        self.all_logs
    }

    /// Whether the turn at this place has been consumed.
    #[must_use]
    pub fn covers(&self, place: FactPlace) -> bool {
        Some(place) <= self.all_logs.max(self.ahead.get(&place.log).copied())
    }

    /// Records that the log of this place is consumed up to it.
    pub fn advance_log(&mut self, place: FactPlace) {
        if !self.covers(place) {
            self.ahead.insert(place.log, place);
        }
    }

    /// Records that all logs are consumed up to this place.
    pub fn advance_all(&mut self, place: FactPlace) {
        self.all_logs = self.all_logs.max(Some(place));
        self.ahead.retain(|_, ahead| *ahead > place);
    }
}

/// The position in all logs, as releases stored it, and then one for each log that is ahead; separated by spaces.
#[derive(Serialize, Deserialize)]
struct StoredCheckpoint(String);

impl From<Checkpoint> for StoredCheckpoint {
    fn from(Checkpoint { all_logs, ahead }: Checkpoint) -> Self {
        let places = [all_logs.unwrap_or_default()].into_iter().chain(ahead.into_values());
        StoredCheckpoint(places.map(|place| FactPosition::behind(place).text()).collect::<Vec<_>>().join(" "))
    }
}

impl TryFrom<StoredCheckpoint> for Checkpoint {
    type Error = String;

    fn try_from(StoredCheckpoint(text): StoredCheckpoint) -> Result<Self, String> {
        let mut checkpoint = Checkpoint::default();
        for (index, position) in text.split(' ').enumerate() {
            let place = FactPosition::read_text(position)
                .map_err(|_| format!("{position:?} is no position"))?
                .after();
            match index {
                0 => checkpoint.all_logs = Some(place).filter(|place| *place != FactPlace::default()),
                _ => checkpoint.advance_log(place),
            }
        }
        Ok(checkpoint)
    }
}

/// Reads the fact log in order, each turn once.
pub struct Consumer {
    /// For the log.
    name: &'static str,
    checkpoint: Checkpoint,
    has_gap: bool,
}

impl Consumer {
    /// A consumer that resumes after a checkpoint.
    #[must_use]
    pub fn new(name: &'static str, checkpoint: Checkpoint) -> Self {
        Consumer { name, checkpoint, has_gap: false }
    }

    /// Covers all turns returned so far. It also advances while no facts are written.
    #[must_use]
    pub fn checkpoint(&self) -> &Checkpoint {
        &self.checkpoint
    }

    /// Whether retention has removed facts before this consumer read them.
    #[must_use]
    pub fn has_gap(&self) -> bool {
        self.has_gap
    }

    /// The next turns, at most `turns_max`; none when it has caught up. Continues after a gap, with one warning.
    ///
    /// # Errors
    /// The store's; the checkpoint stays.
    pub async fn poll(
        &mut self,
        store: &dyn Store,
        turns_max: usize,
    ) -> Result<Vec<StoredFacts>, StoreError> {
        let had_gap = self.has_gap;
        let turns = self.read(store, turns_max).await?;
        if self.has_gap && !had_gap {
            warn!(consumer = self.name, "facts expired before they were consumed");
        }
        Ok(turns)
    }

    /// The same for a consumer that must miss nothing: `None` from a gap on.
    ///
    /// # Errors
    /// As [`Consumer::poll`].
    pub async fn poll_complete(
        &mut self,
        store: &dyn Store,
        turns_max: usize,
    ) -> Result<Option<Vec<StoredFacts>>, StoreError> {
        Ok(Some(self.read(store, turns_max).await?).filter(|_| !self.has_gap))
    }

    async fn read(&mut self, store: &dyn Store, turns_max: usize) -> Result<Vec<StoredFacts>, StoreError> {
        loop {
            let mut page = store.facts(self.checkpoint.place(), turns_max).await?;
            let is_at_end = page.turns.is_empty();
            page.turns.retain(|turn| !self.checkpoint.covers(turn.place));
            self.has_gap |= page.has_gap;
            // An empty log has no place to name.
            if page.next > FactPlace::default() {
                self.checkpoint.advance_all(page.next);
            }
            if is_at_end || !page.turns.is_empty() {
                return Ok(page.turns);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use storage::{DecisionLog, FactLog, Memory, RowsBefore};

    fn place(at_ms: i64, log: u32) -> FactPlace {
        FactPlace { at_us: at_ms * 1_000, log }
    }

    async fn store() -> Memory {
        let turn = |at_ms| StoredFacts {
            place: place(at_ms, 0),
            customer: None,
            personal: [].into(),
            body: [].into(),
        };
        let store = Memory::new();
        store.restore_facts((1..=5).map(turn).collect()).await.unwrap();
        store
    }

    fn times(turns: &[StoredFacts]) -> Vec<i64> {
        turns.iter().map(|turn| turn.place.at_us / 1_000).collect()
    }

    #[test]
    fn a_released_position_is_a_checkpoint_of_all_logs() {
        let released = format!("{:?}", FactPosition::behind(place(5, 2)).text());
        let mut checkpoint: Checkpoint = serde_json::from_str(&released).unwrap();
        assert_eq!(serde_json::to_string(&checkpoint).unwrap(), released);
        checkpoint.advance_log(place(9, 1));
        let mut checkpoint: Checkpoint = serde_json::from_value(serde_json::json!(checkpoint)).unwrap();
        let covered =
            [(5, 2), (5, 3), (9, 1), (10, 1), (6, 2)].map(|(at, log)| checkpoint.covers(place(at, log)));
        assert_eq!(covered, [true, false, true, false, false]);
        checkpoint.advance_all(place(9, 1));
        assert_eq!(checkpoint, Checkpoint::at(Some(place(9, 1))));
        assert!(serde_json::from_str::<Checkpoint>("\"17\"").is_err());
    }

    #[tokio::test]
    async fn turns_of_a_log_that_is_ahead_are_skipped() {
        let (store, mut checkpoint) = (store().await, Checkpoint::default());
        checkpoint.advance_log(place(3, 0));
        let mut consumer = Consumer::new("test", checkpoint);
        for expected in [&[4][..], &[5], &[]] {
            assert_eq!(times(&consumer.poll(&store, 2).await.unwrap()), expected);
        }
        assert_eq!(consumer.checkpoint(), &Checkpoint::at(Some(place(5, 0))));
    }

    #[tokio::test]
    async fn expired_facts_are_a_gap_only_after_a_checkpoint() {
        let store = store().await;
        store
            .forget(RowsBefore { contacts_ms: 0, decisions_ms: 0, plans_ms: 0, facts_ms: 4, records_ms: 0 })
            .await
            .unwrap();
        for (from, has_gap) in [(None, false), (Some(place(1, 0)), true), (Some(place(3, 0)), false)] {
            let mut consumer = Consumer::new("test", Checkpoint::at(from));
            assert_eq!(
                (times(&consumer.poll(&store, 9).await.unwrap()), consumer.has_gap()),
                (vec![4, 5], has_gap)
            );
            let complete =
                Consumer::new("test", Checkpoint::at(from)).poll_complete(&store, 9).await.unwrap();
            assert_eq!(complete.is_none(), has_gap);
        }
    }
}
