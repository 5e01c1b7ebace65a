//! A partition that this node reads: the records that wait, and when they are tried again. Leaves out the brokers.

use super::progress::{PartitionProgress, ReadMark};
use super::record::SourceRecord;
use std::time::Duration;
use tokio::time::Instant;

/// From one try of a partition's records to the next. Doubles with each try in vain.
const RETRY_MIN: Duration = Duration::from_millis(100);
const RETRY_MAX: Duration = Duration::from_secs(10);

/// A partition of this member's.
#[derive(Default)]
pub(super) struct OwnPartition {
    /// `None` until its mark was read.
    pub progress: Option<PartitionProgress<SourceRecord>>,
    /// Records that came before that.
    pub arrived: Vec<SourceRecord>,
    /// Up to where the brokers have confirmed a commit.
    pub committed: Option<i64>,
    pub tried_in_vain: u32,
    pub try_at: Option<Instant>,
    pub is_paused: bool,
    /// The topic was recreated, and its mark has not been reset yet.
    pub has_old_mark: bool,
}

impl OwnPartition {
    pub fn waiting(&self) -> impl Iterator<Item = &SourceRecord> {
        self.progress.iter().flat_map(PartitionProgress::waiting)
    }

    pub fn waiting_bytes(&self) -> usize {
        self.waiting().chain(&self.arrived).map(SourceRecord::bytes).sum()
    }

    pub fn is_due(&self, now: Instant) -> bool {
        self.has_waiting() && self.try_at.is_none_or(|at| at <= now)
    }

    /// Up to where it is settled, if the brokers don't know it yet.
    pub fn uncommitted(&self) -> Option<ReadMark> {
        let mark = self.progress.as_ref().filter(|_| !self.has_old_mark)?.committable();
        (mark.next > 0 && self.committed != Some(mark.next)).then_some(mark)
    }

    pub fn has_waiting(&self) -> bool {
        !self.arrived.is_empty() || self.waiting().next().is_some()
    }

    /// Its records were tried, and so many were settled.
    pub fn note_try(&mut self, settled: usize, now: Instant) {
        let waits = self.has_waiting();
        self.tried_in_vain = if waits && settled == 0 { self.tried_in_vain.saturating_add(1) } else { 0 };
        let pause = RETRY_MIN.saturating_mul(1 << self.tried_in_vain.min(10)).min(RETRY_MAX);
        self.try_at = waits.then(|| now + pause);
    }
}
