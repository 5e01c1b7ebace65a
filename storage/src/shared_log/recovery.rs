//! Settles turns with unknown outcomes, in this node's log and in abandoned ones, and restores copied facts.
//!
//! The customer's partition decides whether a turn committed: once the owner has finalised it, it either has the turn's offset or
//! never will. Nothing here holds a lock that appending, publishing or reading needs.

use super::directory::CACHE_AGE_MAX;
use super::reader::{Cursor, segment_containing};
use super::writer::Outcome;
use super::{Head, LEASE, LogCluster, LogStage, SETTLE_EVERY, Segment, SharedLog, lock};
use crate::{FactOffset, LogInfo, StoreError, StoredFacts};
use futures_util::future::{join_all, try_join_all};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;
use tracing::info;

/// A log counts as abandoned once its head is unchanged for this long: the first value if its writer owns shards, otherwise the second.
const ABANDONED_AFTER: (Duration, Duration) = (Duration::from_secs(10), Duration::from_secs(2));
/// The delay before the next candidate takes over an abandoned log, in case the first cannot reach the store.
const NEXT_CANDIDATE_AFTER: Duration = Duration::from_secs(10);
/// The number of turns settled concurrently, or restored in one request.
const TURNS_PER_BATCH: usize = 64;

impl SharedLog<'_> {
    /// The number of turns in the local log whose outcome is unknown.
    pub fn count_in_doubt(self) -> usize {
        self.with_local_log(|local| local.in_doubt().count()).unwrap_or(0)
    }

    /// Resolves the local log's in-doubt turns. Those whose customers are unreachable are left for the next call.
    pub async fn resolve_local_in_doubt(self, cluster: &dyn LogCluster) -> Result<(), StoreError> {
        let in_doubt = self.with_local_log(|local| (local.id(), local.in_doubt().collect::<Vec<_>>()));
        let Some((id, in_doubt)) = in_doubt else { return Ok(()) };
        let settle = async |(offset, customer): &(FactOffset, Arc<str>)| {
            let outcome = if self.is_committed(cluster, customer, *offset).await? {
                Outcome::Committed
            } else {
                Outcome::Failed
            };
            self.with_local_log(|local| (local.id() == id).then(|| local.settle(offset.at_us, outcome)));
            Ok::<(), StoreError>(())
        };
        let mut result = Ok(());
        for turns in in_doubt.chunks(TURNS_PER_BATCH) {
            result = join_all(turns.iter().map(&settle)).await.into_iter().fold(result, Result::and);
        }
        result
    }

    /// Recovers the abandoned logs for which this node is the successor.
    pub async fn recover(self, cluster: &dyn LogCluster) -> Result<(), StoreError> {
        let is_suspect =
            |(head, _): &(Head, _)| head.stage != LogStage::Free && !cluster.is_serving(&head.writer);
        let has_suspects = lock(&self.state.directory).heads.values().any(is_suspect);
        self.refresh_if_older(if has_suspects { SETTLE_EVERY / 2 } else { CACHE_AGE_MAX }).await?;
        let abandoned: Vec<Head> = {
            let directory = lock(&self.state.directory);
            let local_log = self.with_local_log(|local| local.id().0);
            let silence =
                |since| directory.read_at.map_or(Duration::ZERO, |at| at.saturating_duration_since(since));
            let others = directory.heads.values().filter(|(head, _)| Some(head.log) != local_log);
            let due = others.filter(|(head, since)| is_successor(cluster, head, silence(*since)));
            due.map(|(head, _)| head.clone()).collect()
        };
        join_all(abandoned.into_iter().map(|head| self.recover_log(cluster, head)))
            .await
            .into_iter()
            .collect()
    }

    async fn recover_log(self, cluster: &dyn LogCluster, mut head: Head) -> Result<(), StoreError> {
        if head.stage != LogStage::Recovering || head.writer != cluster.node() {
            info!(log = head.log, writer = head.writer, "recovering an abandoned fact log");
            if head.stage == LogStage::Idle {
                head.idle_until_us = self.store.now_us();
            }
            (head.term, head.stage) = ((head.term + 1) & !1, LogStage::Recovering);
            (head.sequence, head.writer) = (head.sequence + 1, cluster.node().to_owned());
            self.put_head(&head).await?;
        }
        // The writer may still be alive. Once its lease expires, it rereads the head before saving any turn.
        sleep(LEASE * 3 / 2).await;
        let mut cursor = Cursor::new(head.log, head.watermark_us, i64::MAX);
        loop {
            cursor.read(self.store, TURNS_PER_BATCH).await?;
            let rows = std::mem::take(&mut cursor.rows);
            let Some((segment, last)) = rows.last() else { break };
            join_all(rows.iter().map(|(segment, turn)| self.resolve_in_doubt_row(cluster, *segment, turn)))
                .await
                .into_iter()
                .collect::<Result<(), _>>()?;
            head.segment_count += i32::from(*segment > head.segment);
            (head.segment, head.last_us) = (head.segment.max(*segment), head.last_us.max(last.offset.at_us));
            (head.watermark_us, head.sequence) = (last.offset.at_us, head.sequence + 1);
            self.put_head(&head).await?;
            self.refresh_if_older(CACHE_AGE_MAX).await?;
            let cached = self.cached_head(head.log);
            // Another successor was faster.
            if (cached.term, cached.stage) != (head.term, LogStage::Recovering) {
                return Ok(());
            }
        }
        // The writer's last request may still be in flight.
        for segment in cursor.finished {
            self.store.truncate_segment(head.log, head.term, segment, head.watermark_us).await?;
        }
        self.store.truncate_log(head.log, head.term, Segment::starting_at(head.watermark_us)).await?;
        let watermark_us = head.watermark_us.max(head.last_us);
        let sequence = u32::MAX / 2;
        self.put_head(&Head { stage: LogStage::Free, writer: String::new(), watermark_us, sequence, ..head })
            .await?;
        self.store.notify_peers();
        Ok(())
    }

    async fn resolve_in_doubt_row(
        self,
        cluster: &dyn LogCluster,
        segment: Segment,
        turn: &StoredFacts,
    ) -> Result<(), StoreError> {
        // The row was anonymised through the customer's marker, so its turn was committed.
        let Some(customer) = &turn.customer else { return Ok(()) };
        if self.is_committed(cluster, customer, turn.offset).await? {
            return Ok(());
        }
        self.store.remove_turns(turn.offset.log, segment, vec![turn.offset.at_us]).await
    }

    async fn is_committed(
        self,
        cluster: &dyn LogCluster,
        customer: &Arc<str>,
        offset: FactOffset,
    ) -> Result<bool, StoreError> {
        if !cluster.finalize_state(customer).await {
            let log = offset.log;
            return Err(StoreError::Unavailable(format!(
                "fact log {log} waits for a customer whose owner does not answer"
            )));
        }
        self.store.is_committed(customer, offset).await
    }

    /// See [`FactLog::restore_facts`](crate::FactLog::restore_facts). Returns the segment of each turn.
    pub async fn restore(self, turns: &[StoredFacts]) -> Result<BTreeMap<FactOffset, Segment>, StoreError> {
        self.release().await?;
        self.refresh().await?;
        let mut logs = BTreeMap::<u32, BTreeMap<Segment, Vec<StoredFacts>>>::new();
        let mut segments = BTreeMap::new();
        let mut turns: Vec<&StoredFacts> = turns.iter().collect();
        turns.sort_by_key(|turn| turn.offset);
        for turn in turns {
            let FactOffset { at_us, log } = turn.offset;
            let last_us = self.cached_head(turn.offset.log).last_us;
            let log_segments = logs.entry(log).or_default();
            // All rows that one call appends to a log share one new segment.
            let segment = match log_segments.keys().next_back().copied() {
                _ if at_us <= last_us => segment_containing(self.store, log, at_us).await?,
                Some(segment) if segment.start_us() > last_us => segment,
                _ => Segment::starting_at(at_us),
            };
            log_segments.entry(segment).or_default().push(turn.clone());
            segments.insert(turn.offset, segment);
        }
        let logs: Vec<_> =
            logs.into_iter().map(|(log, rows)| self.restore_log(self.cached_head(log), rows)).collect();
        try_join_all(logs).await?;
        Ok(segments)
    }

    async fn restore_log(
        self,
        mut head: Head,
        rows: BTreeMap<Segment, Vec<StoredFacts>>,
    ) -> Result<(), StoreError> {
        for (segment, turns) in rows {
            // Write under the next term, which no truncation has covered.
            self.store.put_segment(head.log, head.term + 1, segment).await?;
            for turns in turns.chunks(TURNS_PER_BATCH) {
                self.store.put_turns(head.term + 1, segment, turns.to_vec()).await?;
            }
            head.first_us =
                segment.start_us().min(if head.segment_count == 0 { i64::MAX } else { head.first_us });
            head.last_us = turns.iter().map(|turn| turn.offset.at_us).fold(head.last_us, i64::max);
            head.segment_count += i32::from(segment > head.segment);
            head.segment = head.segment.max(segment);
        }
        if !head.is_active() {
            head.watermark_us = head.watermark_us.max(head.last_us);
        }
        self.put_head(&Head { sequence: head.sequence + 1, ..head }).await
    }
}

/// Whether this node should recover a non-local log whose head has been unchanged for `silence`.
fn is_successor(cluster: &dyn LogCluster, head: &Head, silence: Duration) -> bool {
    let silence_max = match head.stage {
        LogStage::Free => return false,
        // The log is left over from before a restart, or from an interrupted recovery.
        _ if head.writer == cluster.node() => return true,
        _ if !cluster.is_serving(&head.writer) => ABANDONED_AFTER.1,
        LogStage::Idle => return false,
        LogStage::Open | LogStage::Recovering => ABANDONED_AFTER.0,
    };
    let Some(overdue) = silence.checked_sub(silence_max) else { return false };
    let key = match overdue.as_secs() / NEXT_CANDIDATE_AFTER.as_secs() {
        0 => LogInfo::key(head.log),
        candidate => format!("{}:{candidate}", LogInfo::key(head.log)),
    };
    cluster.owner(&key) == cluster.node()
}
