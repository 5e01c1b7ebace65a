//! The shared reader of the fact log. It pages from a checkpoint, and handles facts removed by retention uniformly.
//!
//! A consumer reads one log, on the node that is [responsible](per_log) for it, or all logs in order.
//!
//! Each consumer stores its own checkpoint, in the same record as the results that it covers.

pub mod lag;

use crate::jobs::{Job, JobContext, JobResult, Jobs};
use crate::routing::{NodeState, Router};
use crate::store::fact_log::ClusterView;
use actors::serving::options::Clock;
use node_api::fact::FactPosition;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use storage::shared_log::ReadAhead;
use storage::{FactOffset, LogInfo, Store, StoreError, StoredFacts};
use tracing::warn;

/// Runs an instance of a job for each log that this node consumes, with the log's number.
pub fn per_log(
    jobs: &Jobs,
    job: Job,
    store: &Arc<dyn Store>,
    router: &Arc<Router>,
    node: &Arc<NodeState>,
    run: impl AsyncFn(&JobContext, &u32) -> JobResult + 'static,
) {
    let store = Arc::clone(store);
    let list_router = Arc::clone(router);
    let list = async move || {
        Ok(assigned_logs(&*store, &list_router)
            .await?
            .into_iter()
            .map(|log| (LogInfo::key(log), log))
            .collect())
    };
    jobs.per_key(job.local(), node, list, run);
}

/// The logs that this node consumes: the one that it writes, and its share of those without a writer. Two nodes may briefly both claim a
/// log.
pub async fn assigned_logs(store: &dyn Store, router: &Router) -> Result<Vec<u32>, StoreError> {
    let node = router.node().ownership().node().as_str();
    let logs = log_consumers(store, router).await?;
    Ok(logs.into_iter().filter(|(_, consumer)| consumer == node).map(|(log, _)| log).collect())
}

/// All logs, each with the node that consumes it.
pub async fn log_consumers(store: &dyn Store, router: &Router) -> Result<Vec<(u32, String)>, StoreError> {
    let logs = store.fact_logs().await?;
    let cluster = ClusterView::new(router);
    Ok(logs.iter().map(|log| (log.log, log.consumer(&cluster))).collect())
}

/// How far each log has been consumed. The default is before the first fact.
///
/// One position covers all logs, and only those that are ahead of it have an entry.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "StoredCheckpoint", into = "StoredCheckpoint")]
pub struct Checkpoint {
    all_logs: Option<FactOffset>,
    ahead: BTreeMap<u32, FactOffset>,
}

impl Checkpoint {
    /// A checkpoint at which all logs are consumed up to and including `offset`.
    pub fn at(offset: Option<FactOffset>) -> Self {
        Checkpoint { all_logs: offset, ahead: BTreeMap::new() }
    }

    /// The offset up to which all logs are consumed.
    pub fn offset(&self) -> Option<FactOffset> {
        self.all_logs
    }

    /// The position up to which one log is consumed.
    pub fn position_in(&self, log: u32) -> Option<i64> {
        self.all_logs.max(self.ahead.get(&log).copied()).map(|offset| offset.position_in(log))
    }

    /// Whether the turn at `offset` has been consumed.
    pub fn covers(&self, offset: FactOffset) -> bool {
        Some(offset) <= self.all_logs.max(self.ahead.get(&offset.log).copied())
    }

    /// Records that the offset's log is consumed up to it.
    pub fn advance_log(&mut self, offset: FactOffset) {
        if !self.covers(offset) {
            self.ahead.insert(offset.log, offset);
        }
    }

    /// Records that all logs are consumed up to `offset`.
    pub fn advance_all(&mut self, offset: FactOffset) {
        self.all_logs = self.all_logs.max(Some(offset));
        self.ahead.retain(|_, ahead| *ahead > offset);
    }
}

/// Space-separated positions: first the one for all logs, in the format of earlier releases, then one for each log that is ahead.
#[derive(Serialize, Deserialize)]
struct StoredCheckpoint(String);

impl From<Checkpoint> for StoredCheckpoint {
    fn from(Checkpoint { all_logs, ahead }: Checkpoint) -> Self {
        let offsets = [all_logs.unwrap_or_default()].into_iter().chain(ahead.into_values());
        StoredCheckpoint(
            offsets.map(|offset| FactPosition::after_turn(offset).encode()).collect::<Vec<_>>().join(" "),
        )
    }
}

impl TryFrom<StoredCheckpoint> for Checkpoint {
    type Error = String;

    fn try_from(StoredCheckpoint(text): StoredCheckpoint) -> Result<Self, String> {
        let mut checkpoint = Checkpoint::default();
        for (index, position) in text.split(' ').enumerate() {
            let offset = FactPosition::parse(position)
                .map_err(|_| format!("{position:?} is not a valid position"))?
                .after();
            match index {
                0 => checkpoint.all_logs = Some(offset).filter(|offset| *offset != FactOffset::default()),
                _ => checkpoint.advance_log(offset),
            }
        }
        Ok(checkpoint)
    }
}

/// Reads the fact log in order, each turn once.
pub struct Consumer {
    /// The name used in log messages.
    name: &'static str,
    /// `None`: all logs.
    log: Option<u32>,
    checkpoint: Checkpoint,
    has_gap: bool,
    /// The watermark at the last poll.
    watermark_us: Option<i64>,
    reporting: Option<(JobContext, Clock)>,
    ahead: Option<ReadAhead>,
}

impl Consumer {
    /// A consumer that resumes after a checkpoint.
    pub fn new(name: &'static str, checkpoint: Checkpoint) -> Self {
        Consumer {
            name,
            log: None,
            checkpoint,
            has_gap: false,
            watermark_us: None,
            reporting: None,
            ahead: None,
        }
    }

    /// A consumer of one log that resumes after `after_us`, or starts at the oldest retained fact.
    pub fn for_log(name: &'static str, log: u32, after_us: Option<i64>) -> Self {
        let ahead = after_us.map(|at_us| (log, FactOffset { at_us, log })).into_iter().collect();
        Consumer { log: Some(log), ..Consumer::new(name, Checkpoint { all_logs: None, ahead }) }
    }

    /// Makes each poll report the job's lag, which grows with the clock between polls.
    #[must_use]
    pub fn reporting_to(self, job: &JobContext, clock: &Clock) -> Self {
        Consumer { reporting: Some((job.clone(), Arc::clone(clock))), ..self }
    }

    /// For a long-lived consumer of all logs: see [`ReadAhead`].
    #[must_use]
    pub fn reading_ahead(self) -> Self {
        Consumer { ahead: Some(ReadAhead::default()), ..self }
    }

    /// The checkpoint of a [single-log](Consumer::for_log) consumer. It does not advance while no facts are written.
    pub fn position_us(&self) -> Option<i64> {
        self.checkpoint.position_in(self.log?)
    }

    /// The watermark at the last poll, from which facts were not yet readable. `None` if all were readable.
    pub fn watermark_us(&self) -> Option<i64> {
        self.watermark_us
    }

    /// Covers all turns returned so far.
    pub fn checkpoint(&self) -> &Checkpoint {
        &self.checkpoint
    }

    /// Whether retention has removed facts before this consumer read them.
    pub fn has_gap(&self) -> bool {
        self.has_gap
    }

    /// The next turns, at most `turns_max`; none when it has caught up. Continues after a gap, with one warning.
    ///
    /// # Errors
    /// The store failed. The checkpoint is unchanged.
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

    /// Like `poll`, for a consumer that must miss nothing: returns `None` once there is a gap.
    pub async fn poll_complete(
        &mut self,
        store: &dyn Store,
        turns_max: usize,
    ) -> Result<Option<Vec<StoredFacts>>, StoreError> {
        let turns = self.read(store, turns_max).await?;
        Ok((!self.has_gap).then_some(turns))
    }

    async fn read(&mut self, store: &dyn Store, turns_max: usize) -> Result<Vec<StoredFacts>, StoreError> {
        loop {
            let after = self.checkpoint.offset();
            let mut page = match (self.log, store.shared_log(), &mut self.ahead) {
                (Some(log), ..) => store.facts_of_log(log, self.position_us(), turns_max).await?,
                (None, Some(logs), Some(ahead)) => logs.read_all_ahead(after, turns_max, ahead).await?,
                (None, ..) => store.facts(after, turns_max).await?,
            };
            let is_at_end = page.turns.is_empty();
            if let Some((job, clock)) = &self.reporting {
                let oldest_us = page.turns.first().map(|turn| turn.offset.at_us).or(page.watermark_us);
                let lag_ms = oldest_us.map_or(0, |oldest_us| clock().ms() - oldest_us / 1_000);
                job.report_lag(Duration::from_millis(u64::try_from(lag_ms).unwrap_or(0)));
            }
            page.turns.retain(|turn| !self.checkpoint.covers(turn.offset));
            (self.has_gap, self.watermark_us) = (self.has_gap || page.has_gap, page.watermark_us);
            match self.log {
                // An empty log has no offset to advance to.
                _ if page.next.at_us <= 0 => {}
                Some(_) => self.checkpoint.advance_log(page.next),
                None => self.checkpoint.advance_all(page.next),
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
    use storage::{DecisionLog, FactLog, Memory, RetentionCutoffs};

    fn offset_at(at_ms: i64, log: u32) -> FactOffset {
        FactOffset { at_us: at_ms * 1_000, log }
    }

    async fn store() -> Memory {
        let turn = |at_ms| StoredFacts {
            offset: offset_at(at_ms, 0),
            customer: None,
            personal: [].into(),
            body: [].into(),
        };
        let store = Memory::new();
        store.restore_facts((1..=5).map(turn).collect()).await.unwrap();
        store
    }

    fn times(turns: &[StoredFacts]) -> Vec<i64> {
        turns.iter().map(|turn| turn.offset.at_us / 1_000).collect()
    }

    #[test]
    fn a_released_position_is_a_checkpoint_of_all_logs() {
        let released = format!("{:?}", FactPosition::after_turn(offset_at(5, 2)).encode());
        let mut checkpoint: Checkpoint = serde_json::from_str(&released).unwrap();
        assert_eq!(serde_json::to_string(&checkpoint).unwrap(), released);
        checkpoint.advance_log(offset_at(9, 1));
        let mut checkpoint: Checkpoint = serde_json::from_value(serde_json::json!(checkpoint)).unwrap();
        let covered =
            [(5, 2), (5, 3), (9, 1), (10, 1), (6, 2)].map(|(at, log)| checkpoint.covers(offset_at(at, log)));
        assert_eq!(covered, [true, false, true, false, false]);
        checkpoint.advance_all(offset_at(9, 1));
        assert_eq!(checkpoint, Checkpoint::at(Some(offset_at(9, 1))));
        assert!(serde_json::from_str::<Checkpoint>("\"17\"").is_err());
    }

    #[tokio::test]
    async fn turns_of_a_log_that_is_ahead_are_skipped() {
        let store = store().await;
        let mut checkpoint = Checkpoint::default();
        checkpoint.advance_log(offset_at(3, 0));
        let mut consumer = Consumer::new("test", checkpoint);
        for expected in [&[4][..], &[5], &[]] {
            assert_eq!(times(&consumer.poll(&store, 2).await.unwrap()), expected);
        }
        assert_eq!(consumer.checkpoint(), &Checkpoint::at(Some(offset_at(5, 0))));
    }

    #[tokio::test]
    async fn a_consumer_of_one_log_resumes_from_a_checkpoint_of_all_logs() {
        let store = store().await;
        let first = store.facts(None, 9).await.unwrap().turns;
        let other = first
            .into_iter()
            .map(|turn| StoredFacts { offset: FactOffset { log: 2, ..turn.offset }, ..turn });
        store.restore_facts(other.collect()).await.unwrap();
        let checkpoint = Checkpoint::at(Some(offset_at(3, 1)));
        for (log, expected) in [(0, &[4, 5][..]), (2, &[3, 4, 5])] {
            let mut consumer = Consumer::for_log("test", log, checkpoint.position_in(log));
            assert_eq!(times(&consumer.poll(&store, 9).await.unwrap()), expected);
            assert_eq!(
                (consumer.poll(&store, 9).await.unwrap().len(), consumer.position_us()),
                (0, Some(5_000))
            );
        }
    }

    #[tokio::test]
    async fn expired_facts_are_a_gap_only_after_a_checkpoint() {
        let store = store().await;
        store.purge_expired(RetentionCutoffs { facts_ms: 4, ..RetentionCutoffs::default() }).await.unwrap();
        for (from, has_gap) in [(None, false), (Some(offset_at(1, 0)), true), (Some(offset_at(3, 0)), false)]
        {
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
