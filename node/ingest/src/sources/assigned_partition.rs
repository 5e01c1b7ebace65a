//! The pending records and retry state of a partition assigned to this node. Does not talk to the brokers.

use super::progress::{PartitionProgress, ReadMark};
use super::record::SourceRecord;
use std::time::Duration;
use tokio::time::Instant;

/// The initial retry delay. Doubles with each attempt that makes no progress.
const RETRY_MIN: Duration = Duration::from_millis(100);
const RETRY_MAX: Duration = Duration::from_secs(10);

/// A partition assigned to this group member.
#[derive(Default)]
pub(super) struct AssignedPartition {
    /// `None` until the partition's mark is loaded.
    pub progress: Option<PartitionProgress<SourceRecord>>,
    /// Records received before the mark was loaded.
    pub buffered: Vec<SourceRecord>,
    /// The last committed offset that the brokers confirmed.
    pub committed: Option<i64>,
    pub failed_attempts: u32,
    pub retry_at: Option<Instant>,
    pub is_paused: bool,
    /// The topic was recreated, and its mark has not been reset yet.
    pub has_old_mark: bool,
}

impl AssignedPartition {
    pub fn waiting(&self) -> impl Iterator<Item = &SourceRecord> {
        self.progress.iter().flat_map(PartitionProgress::waiting)
    }

    pub fn waiting_bytes(&self) -> usize {
        self.waiting().chain(&self.buffered).map(SourceRecord::bytes).sum()
    }

    pub fn is_due(&self, now: Instant) -> bool {
        self.has_waiting() && self.retry_at.is_none_or(|at| at <= now)
    }

    /// The settled position, if it is not committed yet.
    pub fn uncommitted(&self) -> Option<ReadMark> {
        let mark = self.progress.as_ref().filter(|_| !self.has_old_mark)?.committable();
        (mark.next > 0 && self.committed != Some(mark.next)).then_some(mark)
    }

    pub fn has_waiting(&self) -> bool {
        !self.buffered.is_empty() || self.waiting().next().is_some()
    }

    /// Updates the backoff after an attempt that settled `settled` records.
    pub fn record_attempt(&mut self, settled: usize, now: Instant) {
        let has_waiting = self.has_waiting();
        self.failed_attempts =
            if has_waiting && settled == 0 { self.failed_attempts.saturating_add(1) } else { 0 };
        let pause = RETRY_MIN.saturating_mul(1 << self.failed_attempts.min(10)).min(RETRY_MAX);
        self.retry_at = has_waiting.then(|| now + pause);
    }
}
