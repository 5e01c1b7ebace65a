//! The scans of the cluster: a record for each, and one list that all nodes watch. Both are written only when a scan starts or ends.

use super::part::Checkpoint;
use super::runner::{ScanKind, kind_of};
use super::writing::SELECTED;
use crate::Core;
use crate::error::Problem;
use cluster::{Epoch, NodeId, ShardId};
use futures_util::future::{join_all, try_join_all};
use node_api::job::{ScanAnswer, ScanState};
use node_api::time::Time;
use node_runtime::random::random;
use node_runtime::store::kv::Document;
use node_runtime::store::partial;
use playbook::Timestamp;
use playbook::base::timestamp::DAY_MS;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::collections::BTreeMap;
use storage::{ScanCursor, StoreError, Ttl};

/// The key of the scan list.
pub(super) const LIST_KEY: &str = "scans";
/// How long a scan is kept after its end.
const RETENTION_MS: i64 = 7 * DAY_MS;
/// Maximum ended scans in the list.
const ENDED_LISTED_MAX: usize = 20;
/// Maximum parts per scan, unless that leaves a node fewer than [`PARTS_PER_NODE`] allows.
const PARTS_MAX: usize = 1_024;
/// The minimum and maximum parts per node. A node needs several, so that a lost node's work is spread over the others.
const PARTS_PER_NODE: (usize, usize) = (4, 16);
/// A part has one read in flight, so a large node may have this many for each thread instead.
const PARTS_PER_THREAD: usize = 2;

/// Maximum concurrent counts of one kind in a cluster. They share one throttle, so more would only be slower.
const COUNTS_MAX: usize = 8;

/// Named counters or histogram buckets, which can be summed across parts.
pub type ScanCounters = BTreeMap<String, u64>;

pub fn merge_counters(counters: &mut ScanCounters, other: &ScanCounters) {
    for (name, count) in other {
        let sum = counters.entry(name.clone()).or_default();
        *sum = sum.saturating_add(*count);
    }
}

pub struct NewScan<'a> {
    /// Its id, which appears in URLs.
    pub id: &'a str,
    /// The name of its [`ScanKind`].
    pub kind: &'static str,
    /// Parameters for the kind's functions.
    pub params: Json,
    pub start: ScanStart,
}

/// Where a scan starts.
pub enum ScanStart {
    Beginning,
    /// Customers up to this cursor are skipped.
    After(ScanCursor),
    /// This hash chooses the first parts, and the point at which each part starts before it wraps round.
    Rotated(u32),
}

/// A partitioned scan. Its counters and progress are stored at its end; until then [`get`] sums them from the checkpoints.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Scan {
    pub id: String,
    /// The name of its kind.
    pub kind: String,
    /// Parameters for the kind's functions.
    pub params: Json,
    /// Whether it has ended, and how.
    pub state: ScanState,
    pub started_at_ms: i64,
    pub ended_at_ms: Option<i64>,
    /// The counters, summed over all parts.
    #[serde(rename = "sums")]
    pub counters: ScanCounters,
    /// Customers read.
    #[serde(rename = "walked")]
    pub scanned: u64,
    /// The share of all tokens that was read.
    pub progress: f64,
    #[serde(rename = "walked_by_node")]
    scanned_by_node: ScanCounters,
    parts_done: usize,
    /// For each part, the shard whose owner runs it.
    shards: Vec<u32>,
    pub(super) after: Option<String>,
    /// Since `ClusterVersion::V4`. See [`ScanStart::Rotated`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) rotation: Option<u32>,
}

#[derive(Default, PartialEq, Serialize, Deserialize)]
pub(super) struct ScanList {
    pub open: Vec<String>,
    /// The latest first.
    ended: Vec<String>,
}

/// Starts a scan on all nodes. If one with this id is running or has ended lately, returns that instead.
///
/// # Errors
/// The store failed. Safe to retry.
pub async fn start(core: &Core, new: NewScan<'_>) -> Result<Scan, StoreError> {
    let (after, rotation) = match new.start {
        ScanStart::Beginning => (None, None),
        ScanStart::After(cursor) => (Some(cursor.as_str().to_owned()), None),
        ScanStart::Rotated(hash) => (None, Some(hash)),
    };
    let fresh = Scan {
        id: new.id.to_owned(),
        kind: new.kind.to_owned(),
        params: new.params,
        state: ScanState::Running,
        started_at_ms: (core.clock)().ms(),
        ended_at_ms: None,
        counters: ScanCounters::new(),
        scanned: 0,
        progress: 0.0,
        scanned_by_node: ScanCounters::new(),
        parts_done: 0,
        shards: assign_shards(
            core.node.ownership().placement().owners().map(|(shard, node, _)| (shard, node)),
            core.options.thread_count,
        ),
        after,
        rotation,
    };
    let create = |stored: &mut Option<Scan>| Ok::<_, StoreError>(stored.get_or_insert(fresh.clone()).clone());
    let scan = record(core, new.id).update_option(create).await?;
    if scan.state == ScanState::Running {
        let open = |list: &mut ScanList| {
            if !list.open.contains(&scan.id) {
                list.open.push(scan.id.clone());
            }
        };
        list_record(core).update(open).await?;
    }
    Ok(scan)
}

/// Starts a scan that a caller asks for, or joins the running one with the same parameters.
///
/// # Errors
/// 409 `too_many_counts`, or a store error.
pub async fn start_count(core: &Core, kind: &'static str, params: Json) -> Result<Scan, Problem> {
    let mut running = running(core).await?;
    running.retain(|scan| scan.kind == kind);
    let id = match running.iter().find(|scan| scan.params == params) {
        Some(existing) => existing.id.clone(),
        None if running.len() >= COUNTS_MAX => {
            let detail = format!("{COUNTS_MAX} counts are running; wait for one, or cancel one");
            return Err(Problem::conflict("too_many_counts", detail));
        }
        None => {
            let bytes = random().map_err(|error| Problem::internal("internal", error))?;
            format!("{kind}-{:016x}", u64::from_be_bytes(bytes))
        }
    };
    Ok(start(core, NewScan { id: &id, kind, params, start: ScanStart::Beginning }).await?)
}

/// A scan with its current counters and progress.
pub async fn get(core: &Core, id: &str) -> Result<Option<Scan>, StoreError> {
    let running = match record(core, id).peek().await? {
        Some(scan) if scan.state == ScanState::Running => scan,
        other => return Ok(other),
    };
    let checkpoints = Checkpoint::read_all(core, &running).await?;
    // Checkpoints are deleted after the end, so they were complete only if the scan is still running.
    let Some(mut scan) = record(core, id).peek().await? else { return Ok(None) };
    if scan.state == ScanState::Running {
        checkpoints.iter().for_each(|checkpoint| scan.add_checkpoint(checkpoint));
    }
    Ok(Some(scan))
}

/// Like [`get`], for the route of one kind.
///
/// # Errors
/// 404 `unknown_job`, also for a scan of another kind, or a store error.
pub async fn require(core: &Core, kind: &ScanKind, id: &str) -> Result<Scan, Problem> {
    get(core, id).await?.filter(|scan| scan.kind == kind.name).ok_or_else(|| not_found(id))
}

/// The running scans, and then the latest that have ended.
pub async fn list(core: &Core) -> Result<Vec<Scan>, StoreError> {
    let ScanList { open, ended } = list_record(core).peek_or_default().await?;
    let scans = partial::collect(join_all(open.iter().chain(&ended).map(|id| get(core, id))).await)?;
    Ok(scans.into_iter().flatten().collect())
}

/// The running scans, without their counters and progress.
pub async fn running(core: &Core) -> Result<Vec<Scan>, StoreError> {
    let open = list_record(core).peek_or_default().await?.open;
    let scans = try_join_all(open.iter().map(|id| record(core, id).peek())).await?;
    Ok(scans.into_iter().flatten().filter(|scan| scan.state == ScanState::Running).collect())
}

/// Stops a scan on all nodes, and keeps its committed results. Has no effect on a scan that has ended.
///
/// # Errors
/// The store or the kind's `on_end` failed. Safe to retry.
pub async fn cancel(core: &Core, id: &str) -> Result<Option<Scan>, StoreError> {
    match get(core, id).await? {
        Some(scan) => end(core, scan, ScanState::Cancelled).await.map(Some),
        None => Ok(None),
    }
}

/// Notifies the waiting parts of all scans on all nodes.
pub fn notify_parts(core: &Core) {
    core.announce_change(LIST_KEY);
}

/// 404 `unknown_job`.
pub fn not_found(id: &str) -> Problem {
    Problem::not_found("unknown_job", format!("there is no scan {id:?}; `rapport job list` shows the latest"))
}

/// Ends a scan with its current counters, unless it has already ended. It is removed from the open list last, so that nodes retry any step
/// that fails.
pub(super) async fn end(core: &Core, mut scan: Scan, state: ScanState) -> Result<Scan, StoreError> {
    if scan.state == ScanState::Running {
        let now_ms = (core.clock)().ms();
        let ended = Scan { state, ended_at_ms: Some(now_ms), ..scan };
        let store_end = |stored: &mut Option<Scan>| {
            stored.take_if(|stored| stored.state == ScanState::Running);
            Ok::<_, StoreError>(stored.get_or_insert(ended.clone()).clone())
        };
        let expiring = record(core, &ended.id).with_ttl(Ttl { now_ms, duration_ms: RETENTION_MS });
        scan = expiring.update_option(store_end).await?;
    }
    if let Some(on_end) = kind_of(core, &scan).and_then(|kind| kind.on_end) {
        on_end(core, &scan).await.map_err(|error| StoreError::Unavailable(error.to_string()))?;
    }
    Checkpoint::delete_all(core, &scan).await?;
    close(core, &scan.id).await?;
    Ok(scan)
}

/// Moves a scan from the open list to the ended list.
pub(super) async fn close(core: &Core, id: &str) -> Result<(), StoreError> {
    let close = |list: &mut ScanList| {
        if let Some(index) = list.open.iter().position(|open| open == id) {
            list.ended.retain(|ended| ended != id);
            list.ended.insert(0, list.open.remove(index));
            list.ended.truncate(ENDED_LISTED_MAX);
        }
    };
    list_record(core).update(close).await
}

pub(super) fn record<'a>(core: &'a Core, id: &str) -> Document<'a, Scan> {
    Document::new(&*core.store, &format!("scan:{id}"))
}

pub(super) fn list_record(core: &Core) -> Document<'_, ScanList> {
    Document::new(&*core.store, LIST_KEY)
}

impl Scan {
    /// The number of its parts.
    pub fn part_count(&self) -> usize {
        self.shards.len()
    }

    /// The API representation. It omits the parameters and the other counters, which may be private.
    pub fn to_response(&self) -> ScanAnswer {
        let time = |ms| Time(Timestamp::from_ms(ms));
        ScanAnswer {
            id: self.id.clone(),
            kind: self.kind.clone(),
            state: self.state,
            started_at: time(self.started_at_ms),
            ended_at: self.ended_at_ms.map(time),
            progress: (self.progress * 1e4).round() / 1e4,
            walked: self.scanned,
            walked_by_node: self.scanned_by_node.clone(),
            parts: self.part_count(),
            parts_done: self.parts_done,
            outcomes: self.outcomes(),
        }
    }

    /// The counters of [`count_outcomes`](super::writing::count_outcomes). A kind that has more puts a colon into their names.
    fn outcomes(&self) -> ScanCounters {
        let mut counters = self.counters.clone();
        let has_outcomes = counters.remove(SELECTED).is_some();
        counters.retain(|name, _| has_outcomes && !name.contains(':'));
        counters
    }

    pub(super) fn is_done(&self) -> bool {
        self.parts_done == self.part_count()
    }

    /// The parts of this node in the order of their start, each with the epoch of its shard.
    pub(super) fn owned_parts(&self, core: &Core) -> Vec<(usize, Epoch)> {
        let placement = core.node.ownership().placement();
        let node = core.node.ownership().node();
        let owned = |(number, shard)| Some((number, placement.owned_epoch(shard_id(core, shard), node)?));
        let mut parts = Vec::from_iter(self.shards.iter().copied().enumerate().filter_map(owned));

        let first = self.rotation.unwrap_or(0) as usize % parts.len().max(1);
        parts.rotate_left(first);
        parts
    }

    pub(super) fn is_owned(&self, core: &Core, number: usize, epoch: Epoch) -> bool {
        core.node.ownership().owned_epoch(shard_id(core, self.shards[number])) == Some(epoch)
    }

    fn add_checkpoint(&mut self, checkpoint: &Checkpoint) {
        merge_counters(&mut self.counters, &checkpoint.counters);
        self.scanned += checkpoint.scanned;
        *self.scanned_by_node.entry(checkpoint.node.clone()).or_default() += checkpoint.scanned;
        let part_count = self.part_count();
        self.progress = (self.progress + checkpoint.progress(self) / part_count as f64).min(1.0);
        self.parts_done += usize::from(checkpoint.is_done);
    }
}

/// The store may have been copied to a cluster with fewer shards.
fn shard_id(core: &Core, stored: u32) -> ShardId {
    ShardId(stored % core.node.ownership().shard_count().get())
}

/// Chooses a shard for each part, so that all nodes get the same number of parts. Hashing would not achieve that for so few.
fn assign_shards<'a>(owners: impl Iterator<Item = (ShardId, &'a NodeId)>, thread_count: usize) -> Vec<u32> {
    let mut by_node: BTreeMap<&NodeId, Vec<u32>> = BTreeMap::new();
    owners.for_each(|(shard, node)| by_node.entry(node).or_default().push(shard.0));
    let (min, max) = PARTS_PER_NODE;
    let max = max.max(thread_count.saturating_mul(PARTS_PER_THREAD));
    let per_node = if by_node.len() > 1 { (PARTS_MAX / by_node.len()).clamp(min, max) } else { min };
    let round = |index: usize| by_node.values().map(move |shards| shards[index * shards.len() / per_node]);
    (0..per_node).flat_map(round).collect()
}
