//! One part of a scan: a token range with a checkpoint.
//!
//! A checkpoint is one plain row with the cursor and the counters up to it, so no customer is counted twice, whichever write wins. Its
//! version begins with the epoch of the part's shard, so a former owner can't move it back.

use super::registry::{Scan, ScanCounters, merge_counters};
use super::{PartGroup, order, scan_page};
use crate::Core;
use cluster::Epoch;
use engine::state::Customer;
use futures_util::future::try_join_all;
use node_api::scan::{ListFilter, ScanPage};
use node_runtime::jobs::JobResult;
use node_runtime::store::kv::unreadable;
use playbook::TagNumber;
use serde::{Deserialize, Serialize};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;
use storage::{Row, RowRange, ScanCursor, StoreError, TokenRange, token_range};
use tokio::time::Instant;

/// Checkpoints in one partition, so that no partition takes the writes of all nodes.
const PARTS_PER_PARTITION: usize = 64;
/// The bits of a checkpoint's version below the epoch.
const SEQUENCE_BITS: u32 = 30;
/// How often a read-only scan stores a checkpoint, which bounds the work repeated after a failure.
const CHECKPOINT_INTERVAL: Duration = Duration::from_secs(1);

/// A part that this node is running.
pub struct ScanPart {
    core: Arc<Core>,
    group: Rc<PartGroup>,
    scan: Arc<Scan>,
    epoch: Epoch,
    checkpoint: Checkpoint,
    /// When the checkpoint was last stored, or `None` if every commit is stored.
    stored_at: Option<Instant>,
    /// The tokens to read, in ascending order. Those of other parts are ignored.
    ranges: Vec<TokenRange>,
    lists: Vec<TagNumber>,
}

pub struct PartPage<T> {
    /// The results of `map` for this page.
    pub items: Vec<T>,
    /// The number of customers in the page.
    pub scanned: usize,
    /// The tokens that it covers; `None` if there were none left.
    pub tokens: Option<TokenRange>,
    /// For [`ScanPart::commit`].
    pub end: PageEnd,
}

pub struct PageEnd {
    next: Option<String>,
    scanned: usize,
}

#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Checkpoint {
    pub number: usize,
    /// The last token that was read.
    pub cursor: Option<String>,
    /// Whether the range has been read to its end.
    pub is_at_end: bool,
    /// Whether the kind's function has returned, which it may do before the end.
    pub is_done: bool,
    #[serde(rename = "walked")]
    pub scanned: u64,
    #[serde(rename = "sums")]
    pub counters: ScanCounters,
    pub committed_at_ms: Option<i64>,
    /// The node that wrote it.
    pub node: String,
    #[serde(skip)]
    version: i64,
}

impl ScanPart {
    /// The scan, as it was when this node began to work on it.
    pub fn scan(&self) -> &Scan {
        &self.scan
    }

    /// Which of the scan's parts this is.
    pub fn number(&self) -> usize {
        self.checkpoint.number
    }

    /// The counters that this part has committed.
    pub fn counters(&self) -> &ScanCounters {
        &self.checkpoint.counters
    }

    /// When this part last committed, or else when the scan was started: no customer after the cursor was visited before that.
    pub fn committed_at_ms(&self) -> i64 {
        self.checkpoint.committed_at_ms.unwrap_or(self.scan.started_at_ms)
    }

    /// The share of the scan's parts that this node owns. The shares of all nodes add up to 1.
    pub fn node_share(&self) -> f64 {
        self.scan.owned_parts(&self.core).len().max(1) as f64 / self.scan.part_count() as f64
    }

    /// The parts of the scan that this node is running.
    pub fn group(&self) -> &Rc<PartGroup> {
        &self.group
    }

    /// This part's share of the calls that the scan may have in flight on the node: `node_min`, or `bulk_turns_max` if that is more.
    pub(super) fn concurrency(&self, node_min: usize) -> usize {
        node_min.max(self.core.options.bulk_turns_max).div_ceil(self.group.running_count())
    }

    /// Reads only these tokens, which are in ascending order.
    pub fn restrict_to(&mut self, ranges: &[TokenRange]) {
        self.ranges = ranges.to_vec();
    }

    /// Permits skipping the customers who have been on none of these lists since the scan started. Empty: nobody is skipped.
    pub fn restrict_to_lists(&mut self, lists: Vec<TagNumber>) {
        self.lists = lists;
    }

    /// The part's tokens after the last commit, in the order of reading.
    pub fn unread(&self) -> Vec<TokenRange> {
        let mut unread = Vec::new();
        for span in self.checkpoint.remaining(&self.scan) {
            let overlap =
                |range: &TokenRange| *span.start().max(range.start())..=*span.end().min(range.end());
            unread.extend(self.ranges.iter().map(overlap).filter(|range| !range.is_empty()));
        }
        unread
    }

    /// Adds to the counters without moving the cursor. They are stored with the next commit, or when the part is finished.
    pub fn add_counters(&mut self, counters: &ScanCounters) {
        merge_counters(&mut self.checkpoint.counters, counters);
    }

    /// The page after the last commit, as [`scan_page`] reads it; `None` at the end of the part.
    pub async fn read<T: Send + 'static>(
        &self,
        rows_max: usize,
        map: impl Fn(Customer) -> Option<T> + Send + Sync + 'static,
    ) -> JobResult<Option<PartPage<T>>> {
        if self.checkpoint.is_at_end {
            return Ok(None);
        }
        self.require_ownership().await;
        let unread = self.unread();
        let Some(range) = unread.first() else {
            let end = PageEnd { next: None, scanned: 0 };
            return Ok(Some(PartPage { items: Vec::new(), scanned: 0, tokens: None, end }));
        };
        let filter = ListFilter { lists: self.lists.clone(), since_ms: self.scan.started_at_ms };
        // When the part wraps round, its cursor is beyond the range.
        let after =
            self.checkpoint.position(&self.scan).filter(|cursor| cursor.token() < Some(*range.start()));
        let page = ScanPage { tokens: range.clone(), after, rows_max: rows_max.max(1), filter };
        let (items, scanned, next) = scan_page(&self.core, page, map).await?;
        let last = next.clone().and_then(|next| ScanCursor::from(next).token()).unwrap_or(*range.end());
        let next = next.or_else(|| (unread.len() > 1).then(|| last.to_string()));
        Ok(Some(PartPage {
            items,
            scanned,
            tokens: Some(*range.start()..=last),
            end: PageEnd { next, scanned },
        }))
    }

    /// Atomically moves the cursor past a page and adds the page's counters.
    ///
    /// # Errors
    /// The store failed. Propagate the error: the part is then resumed from its stored checkpoint.
    pub async fn commit(&mut self, end: PageEnd, counters: &ScanCounters) -> JobResult {
        merge_counters(&mut self.checkpoint.counters, counters);
        self.checkpoint.scanned += end.scanned as u64;
        self.checkpoint.is_at_end = end.next.is_none();
        self.checkpoint.cursor = end.next;
        self.checkpoint.committed_at_ms = Some((self.core.clock)().ms());
        match self.stored_at {
            Some(at) if at.elapsed() < CHECKPOINT_INTERVAL => Ok(()),
            _ => self.store().await,
        }
    }

    /// Loads a part; `None` if it is finished.
    pub(super) async fn resume(
        core: &Arc<Core>,
        group: &Rc<PartGroup>,
        scan: &Arc<Scan>,
        (number, epoch): (usize, Epoch),
        is_read_only: bool,
    ) -> Result<Option<ScanPart>, StoreError> {
        let partition = partition(scan, number);
        let key = number.to_string();
        let rows = core.store.rows(RowRange::single(&partition, &key), (core.clock)().ms()).await?;
        let mut checkpoint = match rows.first() {
            Some(row) => Checkpoint::decode(row)?,
            None => Checkpoint { number, ..Checkpoint::default() },
        };
        checkpoint.version = checkpoint.version.max((epoch.0 << SEQUENCE_BITS) as i64);
        checkpoint.node.clone_from(&core.options.node_id);
        let core = Arc::clone(core);
        let group = Rc::clone(group);
        let scan = Arc::clone(scan);
        let stored_at = is_read_only.then(Instant::now);
        let ranges = vec![token_range(0, 1)];
        let part = ScanPart { core, group, scan, epoch, checkpoint, stored_at, ranges, lists: Vec::new() };
        Ok((!part.checkpoint.is_done).then_some(part))
    }

    /// Waits until the latest activation that this node knows of is in effect, and returns it.
    pub(super) async fn wait_for_playbook(&self) -> Option<u64> {
        loop {
            let activation = self.core.node.fence.agreed();
            if !self.core.node.fence.is_behind() {
                return activation;
            }
            self.group.idle().await;
        }
    }

    pub(super) async fn finish(&mut self) -> JobResult {
        self.checkpoint.is_done = true;
        self.store().await
    }

    async fn store(&mut self) -> JobResult {
        self.require_ownership().await;
        self.checkpoint.version += 1;
        let row = Row {
            partition: partition(&self.scan, self.number()),
            key: self.number().to_string(),
            version: self.checkpoint.version,
            value: serde_json::to_vec(&self.checkpoint)?,
            expires_at_ms: None,
        };
        self.core.store.write_rows(vec![row], (self.core.clock)().ms()).await?;
        self.stored_at = self.stored_at.map(|_| Instant::now());
        Ok(())
    }

    /// Never returns once the part has moved: the runner is about to drop it.
    async fn require_ownership(&self) {
        if !self.scan.is_owned(&self.core, self.number(), self.epoch) {
            std::future::pending::<()>().await;
        }
    }
}

impl Checkpoint {
    /// The checkpoints of all parts that have stored one.
    pub async fn read_all(core: &Core, scan: &Scan) -> Result<Vec<Checkpoint>, StoreError> {
        let partitions = partitions(scan);
        let now_ms = (core.clock)().ms();
        let reads = partitions.iter().map(|partition| core.store.rows(RowRange::all(partition), now_ms));
        try_join_all(reads).await?.iter().flatten().map(Checkpoint::decode).collect()
    }

    pub async fn delete_all(core: &Core, scan: &Scan) -> Result<(), StoreError> {
        let partitions = partitions(scan);
        let now_us = (core.clock)().ms().saturating_mul(1_000);
        let deletions = partitions.iter().map(|partition| core.store.delete_partition(partition, now_us));
        try_join_all(deletions).await.map(drop)
    }

    /// The share of its range that has been read.
    pub fn progress(&self, scan: &Scan) -> f64 {
        let length = |range: &TokenRange| range.end().abs_diff(*range.start()) as f64;
        let remaining: f64 = self.remaining(scan).iter().map(length).sum();
        (1.0 - remaining / length(&token_range(self.number, scan.part_count()))).max(0.0)
    }

    fn position(&self, scan: &Scan) -> Option<ScanCursor> {
        self.cursor.as_ref().or(scan.after.as_ref()).cloned().map(ScanCursor::from)
    }

    fn remaining(&self, scan: &Scan) -> Vec<TokenRange> {
        if self.is_at_end {
            return Vec::new();
        }
        let last_read = self.position(scan).and_then(|cursor| cursor.token());
        order::remaining(&token_range(self.number, scan.part_count()), scan.rotation.unwrap_or(0), last_read)
    }

    fn decode(row: &Row) -> Result<Checkpoint, StoreError> {
        let decoded = serde_json::from_slice(&row.value);
        let checkpoint = decoded.map_err(|error| unreadable(&row.partition, &error.to_string()))?;
        Ok(Checkpoint { version: row.version, ..checkpoint })
    }
}

/// The name includes the start time, because an id may be reused after its partitions were deleted.
fn partition(scan: &Scan, number: usize) -> String {
    format!("scan/{}/{}/{}", scan.id, scan.started_at_ms, number / PARTS_PER_PARTITION)
}

fn partitions(scan: &Scan) -> Vec<String> {
    (0..scan.part_count()).step_by(PARTS_PER_PARTITION).map(|number| partition(scan, number)).collect()
}
