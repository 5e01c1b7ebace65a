//! The erasures that members have yet to apply to their files.
//!
//! Each member has a queue of rows, which it deletes once its files are rewritten. A queue belongs to the node's name, so it also reaches a
//! node that returns with its files after the loss of its data directory, or after a restore.

use super::{other_members_with_files, passes, paths};
use crate::Core;
use crate::journal::SubjectKey;
use crate::personal_rows::{RowWrites, decode, deletion, encode};
use cluster::NodeId;
use cluster::membership::Phase;
use futures_util::future::join_all;
use node_runtime::jobs::{Job, JobResult};
use playbook::base::timestamp::{HOUR_MS, MINUTE_MS};
use playbook::{Name, Timestamp};
use serde::{Deserialize, Serialize};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;
use storage::{Row, RowRange, StoreError};
use tokio::time::{sleep, timeout};
use tracing::warn;

/// The partition with a row for each node that has a queue. Also the key under which erasures are announced.
const QUEUES: &str = "pending-erasures";
/// How often a queue is read, in case an announcement was lost or a file failed.
const POLL_INTERVAL: Duration = Duration::from_secs(60);
/// The first pause of a request that waits for the members. Each further one is twice as long.
const FIRST_PAUSE: Duration = Duration::from_millis(25);
/// The status of a node is needed most when its store does not answer.
const STATUS_WAIT_MAX: Duration = Duration::from_millis(500);
/// The erasures that one pass over the files applies; about 2 MB.
const BATCH_MAX: usize = 5_000;
/// Lines get their times from other nodes. Nodes warn of a greater clock skew.
const CLOCK_SKEW_MS: i64 = 5_000;
/// No row arrives this long after the time in its version.
const LATENESS_MAX_MS: i64 = 10 * MINUTE_MS;
/// How long a queue outlives its member, unless an operator removed that: nodes rejoin one by one, under their former names.
const REJOIN_GRACE_MS: i64 = HOUR_MS;

/// A row of a queue.
#[derive(Serialize, Deserialize)]
struct PendingErasure {
    /// The customer's ids, under the [`SubjectKey`].
    hashes: Vec<Name>,
    /// Later lines belong to a new customer with one of the ids.
    until: Timestamp,
}

/// One erasure in the queues of the other members.
pub(super) struct QueuedErasure {
    key: String,
    hashes: Vec<Name>,
    version: i64,
    members: Vec<NodeId>,
}

impl QueuedErasure {
    /// Queues an erasure without announcing it. If the request is interrupted, the members find it when they poll.
    pub(super) async fn begin(core: &Core, spellings: &BTreeSet<String>) -> Result<Self, StoreError> {
        let subject_key = SubjectKey::load_or_create(&*core.store).await?;
        let hashes = spellings.iter().map(|spelling| subject_key.hash(spelling)).collect();
        let version = RowWrites::new(core, 0).version;
        let key = format!("{version:016x}{}", core.options.node_id);
        let mut erasure = QueuedErasure { key, hashes, version, members: Vec::new() };
        // The customer is still stored, and is erased within a minute.
        erasure.write(core, MINUTE_MS).await?;
        Ok(erasure)
    }

    /// Queues it again now that the customer is erased from the store, and wakes the members.
    pub(super) async fn announce(&mut self, core: &Core) -> Result<(), StoreError> {
        self.write(core, CLOCK_SKEW_MS).await?;
        core.router.notify_peers(QUEUES);
        Ok(())
    }

    /// Waits for the running members, for half of a call's deadline at most. Returns the members that have not confirmed.
    pub(super) async fn wait(&self, core: &Core) -> Vec<NodeId> {
        let mut remaining = self.members.clone();
        let poll = async {
            let mut pause = FIRST_PAUSE;
            while remaining.iter().any(|node| phase(core, node.as_str()).is_up()) {
                sleep(pause).await;
                pause *= 2;
                let confirmed = join_all(remaining.iter().map(|node| self.is_applied(core, node))).await;
                let mut confirmed = confirmed.into_iter();
                remaining.retain(|_| confirmed.next() != Some(true));
            }
        };
        // After a timeout, the members are reported as pending.
        let _ = timeout(Duration::from_millis(core.options.deadline_ms / 2), poll).await;
        remaining
    }

    async fn write(&mut self, core: &Core, margin_ms: i64) -> Result<(), StoreError> {
        let until = (core.clock)().plus_ms(margin_ms);
        let value = encode(&PendingErasure { hashes: self.hashes.clone(), until });
        // A member may have deleted the first row, with the version after it.
        let mut writes = RowWrites::new(core, self.version + 1);
        self.version = writes.version;
        self.members = other_members_with_files(core);
        for node in &self.members {
            writes.put_shared(&[], QUEUES, node.as_str(), vec![1]);
            writes.put_shared(&[], &queue(node.as_str()), &self.key, value.clone());
        }
        writes.commit().await
    }

    async fn is_applied(&self, core: &Core, node: &NodeId) -> bool {
        let partition = queue(node.as_str());
        let rows = core.store.rows(RowRange::single(&partition, &self.key), (core.clock)().ms()).await;
        rows.is_ok_and(|rows| rows.is_empty())
    }
}

/// A warning for each node that is not running and has pending erasures; none if the store does not answer in time.
pub async fn warnings(core: &Core) -> Vec<String> {
    let read = async {
        let mut warnings = Vec::new();
        for Row { key: node, .. } in queues(core).await? {
            if !phase(core, &node).is_up() && has_pending(core, &node).await? {
                warnings.push(format!(
                    "the files of {node} may still name erased customers; start the node, or remove it and delete them"
                ));
            }
        }
        Ok::<_, StoreError>(warnings)
    };
    timeout(STATUS_WAIT_MAX, read).await.ok().and_then(Result::ok).unwrap_or_default()
}

/// Ends the pending erasures of a removed member. Returns the warning that names its files, if the playbook has any.
pub(crate) async fn end_for_member(core: &Core, node: &str) -> Option<String> {
    let had_pending = delete_queue(core, node).await.unwrap_or_else(|error| {
        warn!(node, %error, "could not end the pending erasures of a removed node; a job will");
        true
    });
    let files = Vec::from_iter(paths(core, node)).join(", ");
    if files.is_empty() {
        return None;
    }
    let state = if had_pending { ", which may still name erased customers" } else { "" };
    let warning = format!(
        "erasures no longer reach the files of {node}{state}. Delete those that only it had, a journal once it is older than your \
         oldest backup: {files}"
    );
    warn!(message = warning);
    Some(warning)
}

pub(crate) fn start_jobs(core: &Arc<Core>) {
    if core.node.ownership().is_standalone() {
        return;
    }
    let job = Job::periodic("pending_erasures", POLL_INTERVAL).watching(QUEUES);
    core.on_every_node(job, async |core, _| apply_queue(core).await);
    let absent_since = RefCell::new(BTreeMap::<String, Timestamp>::new());
    core.singleton(Job::periodic("abandoned_erasures", POLL_INTERVAL), async move |core, _| {
        let now = (core.clock)();
        let previous = absent_since.take();
        for Row { key: node, .. } in queues(core).await? {
            if phase(core, &node) != Phase::Left {
                continue;
            }
            let since = previous.get(&node).copied().unwrap_or(now);
            if now.since_ms(since) >= REJOIN_GRACE_MS {
                end_for_member(core, &node).await;
            }
            absent_since.borrow_mut().insert(node, since);
        }
        Ok(())
    });
}

/// Applies and deletes the erasures in this node's queue.
async fn apply_queue(core: &Core) -> JobResult {
    let partition = queue(&core.options.node_id);
    let now_ms = (core.clock)().ms();
    let mut from = String::new();
    loop {
        let range = RowRange { from: &from, limit: BATCH_MAX, ..RowRange::all(&partition) };
        let rows = core.store.rows(range, now_ms).await?;
        let Some(last) = rows.last() else { break };
        from = format!("{}\u{1}", last.key);
        // Without a playbook, the node does not know its files.
        if core.node.playbook().is_none() {
            return Err("erasures wait for an active playbook".into());
        }
        let mut erased_until = HashMap::new();
        for row in &rows {
            let PendingErasure { hashes, until } = decode(row)?;
            for hash in hashes {
                let latest = erased_until.entry(hash).or_insert(until);
                *latest = until.max(*latest);
            }
        }
        let key = SubjectKey::load_or_create(&*core.store).await?;
        passes::erase_matching(core, move |id| erased_until.get(&key.hash(id)).copied()).await?;
        core.store.write_rows(rows.into_iter().map(deletion).collect(), now_ms).await?;
    }
    if !from.is_empty() {
        // One tombstone replaces those of the old rows, which a CQL server would read at every pass.
        core.store.delete_partition(&partition, (now_ms - LATENESS_MAX_MS) * 1_000).await?;
    }
    Ok(())
}

/// Returns whether the queue held erasures.
async fn delete_queue(core: &Core, node: &str) -> Result<bool, StoreError> {
    let Some(entry) = queues(core).await?.into_iter().find(|entry| entry.key == node) else {
        return Ok(false);
    };
    let had_pending = has_pending(core, node).await?;
    // The entry has the version of the queue's newest row.
    core.store.delete_partition(&queue(node), entry.version).await?;
    core.store.write_rows(vec![deletion(entry)], (core.clock)().ms()).await?;
    Ok(had_pending)
}

async fn queues(core: &Core) -> Result<Vec<Row>, StoreError> {
    if core.node.ownership().is_standalone() {
        return Ok(Vec::new());
    }
    core.store.rows(RowRange::all(QUEUES), (core.clock)().ms()).await
}

async fn has_pending(core: &Core, node: &str) -> Result<bool, StoreError> {
    let partition = queue(node);
    let first = RowRange { limit: 1, ..RowRange::all(&partition) };
    Ok(!core.store.rows(first, (core.clock)().ms()).await?.is_empty())
}

/// A node that the cluster does not know counts as removed.
fn phase(core: &Core, node: &str) -> Phase {
    let view = core.node.ownership().view();
    NodeId::new(node)
        .and_then(|node| view.state.members.get(&node))
        .map_or(Phase::Left, |member| member.phase)
}

/// The partition of a node's queue.
fn queue(node: &str) -> String {
    format!("{QUEUES}/{node}")
}
