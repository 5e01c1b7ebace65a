//! Offline store maintenance: schema migration, compaction, copying all customers between stores, and recovery from a cluster that has lost
//! its quorum.

use actors::serving::shard::due_rows;
use cluster::{Release, ShardCount};
use engine::state::snapshot::Snapshot;
use engine::turn::entry::StoredEntry;
use node_runtime::options::NodeOptions;
use node_runtime::store::claim::{DRIFT_MARGIN_MS, LEASE_MS, RENEW_INTERVAL};
use node_runtime::store::{ACCESS_KEY, staging};
use node_runtime::version;
use playbook::base::customer_id::CustomerId;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use storage::key_value::{Change, HOLDS_KEY, update};
use storage::scylla::{
    Claim, Claimant, Heartbeats, Inspection, MigrationReport, inspect, migrate_checked, run_contract,
};
use storage::transfer::{CopyStats, CustomerDecoder, copy};
use storage::{Embedded, EmbeddedOptions, Scylla, ScyllaOptions, StoreError, TimerRow};
use tokio::time::{Instant, sleep};
use tracing::warn;

/// The holder of a keyspace while customers are copied into it. No node can have this name.
const EXPORT_HOLDER: &str = "rapport store export";
/// The holder of a keyspace while customers are copied out of it.
const IMPORT_HOLDER: &str = "rapport store import";
/// Short, because an operator is waiting and may have named the wrong server.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(8);
/// How long a command retries a request that timed out.
pub const RETRY_TIMEOUT: Duration = Duration::from_secs(20);

/// Migrates the configured keyspace to this release's schema. An [outdated](version) one is also finalised at this release.
///
/// # Errors
/// No server responds, the role lacks permission, this release is too old for the keyspace, or a node serves an outdated one.
pub fn migrate_store(options: &ScyllaOptions, replicas: u32) -> Result<MigrationReport, String> {
    #[cfg(feature = "test-util")]
    let options = &ScyllaOptions {
        has_test_schema: version::select_test_release(Some(&options.keyspace))?,
        ..options.clone()
    };
    run(migrate_checked(options, replicas, version::check_migration))
}

/// Reads the versions and settings of the configured servers and keyspace.
///
/// # Errors
/// No server responds, or the role may not log in.
pub fn inspect_store(options: &NodeOptions) -> Result<Inspection, String> {
    let clock = node_runtime::clock::wall();
    run(inspect(&options.scylla_options(), &|| clock().ms()))
}

/// Runs the store contract in a scratch keyspace on the configured servers. `report` receives each rule's name and its error, if any.
///
/// # Errors
/// The keyspace could not be created, emptied or dropped.
pub fn run_store_contract(
    options: &NodeOptions,
    report: &mut dyn FnMut(&'static str, Option<String>),
) -> Result<(), String> {
    // The rules test correctness, so a slow server must not fail them.
    let request_timeout_ms = RETRY_TIMEOUT.as_millis() as u64;
    let options =
        ScyllaOptions { request_timeout_ms, keepalive_ms: request_timeout_ms, ..options.scylla_options() };
    run(run_contract(&options, &storage_contract::common_checks(), report))
}

/// Rewrites a stopped node's store, reclaiming space and removing all traces of erased customers.
///
/// # Errors
/// There is no store, a node has it open, or the disk is full. The message names the directory.
pub fn compact_store(data_dir: &Path) -> Result<storage::CompactionStats, String> {
    Embedded::compact(data_dir).map_err(|error| error.to_string())
}

/// Lets nodes without `staging` serve a stopped node's data directory, or else the configured keyspace. Returns whether the store was
/// marked as a staging copy.
pub fn clear_staging(options: &NodeOptions, data_dir: Option<&Path>) -> Result<bool, String> {
    run(async {
        let Some(data_dir) = data_dir else {
            let keyspace = connect(options).await?;
            return staging::clear(&keyspace).await;
        };
        let store = open_existing(data_dir)?;
        let was_marked = staging::clear(&store).await;
        store.close()?;
        was_marked
    })
}

/// Copies a stopped node's data directory into the configured keyspace, which no node may have served from. `progress` receives the number
/// of customers copied so far. After an error, copied data remains and a rerun resumes.
pub fn export_store(
    options: &NodeOptions,
    data_dir: &Path,
    progress: impl FnMut(u64),
) -> Result<CopyStats, String> {
    run(async {
        let from = open_existing(data_dir)?;
        let to = connect(options).await?;
        let history = to.ownership_history().await?;
        if let Some((epoch, node, _)) = history.iter().find(|(_, node, _)| node != EXPORT_HOLDER) {
            return Err(StoreError::Unavailable(format!(
                "node {node} has served from keyspace {} (epoch {epoch}): export into a new keyspace",
                options.keyspace
            )));
        }
        // Nodes will use the keyspace's shard count, so timers are written for those shards.
        let claimant = claimant(EXPORT_HOLDER, options.shard_count);
        copy_under_claim(&to, &claimant, |shard_count| copy_customers(&from, &to, shard_count, progress))
            .await
    })
}

/// Copies the configured keyspace, whose nodes must be stopped, into a data directory that no node has served from. After an error, copied
/// data remains.
pub fn import_store(
    options: &NodeOptions,
    data_dir: &Path,
    progress: impl FnMut(u64),
) -> Result<CopyStats, String> {
    run(async {
        if data_dir.join(cluster::solo::FILE).exists() {
            return Err(StoreError::Unavailable(format!(
                "{}: a node has served from it; import into a new directory",
                data_dir.display()
            )));
        }
        let from = connect(options).await?;
        let copy_task = async {
            let to = Embedded::open(data_dir, EmbeddedOptions::default())?;
            let copied = copy_customers(&from, &to, options.shard_count, progress).await;
            to.close()?;
            copied
        };
        match from.cluster().await? {
            Some(_) => copy_from_stopped_cluster(&from, copy_task).await,
            None => {
                copy_under_claim(&from, &claimant(IMPORT_HOLDER, options.shard_count), |_| copy_task).await
            }
        }
    })
}

/// Claims the keyspace for the duration of a copy, so that no node serves from it. `start_copy` receives the keyspace's shard count.
async fn copy_under_claim<C: Future<Output = Result<CopyStats, StoreError>>>(
    keyspace: &Scylla,
    claimant: &Claimant,
    start_copy: impl FnOnce(u32) -> C,
) -> Result<CopyStats, StoreError> {
    let mut claim = keyspace.claim(claimant).await?;
    let copy_task = start_copy(claim.shard_count);
    let copied = tokio::select! {
        copied = copy_task => copied,
        error = hold_claim(keyspace, &mut claim) => Err(error),
    };
    if let Err(error) = keyspace.release(&claim).await {
        warn!(%error, "could not release the keyspace: the next node waits until the lease has expired");
    }
    copied
}

/// Renews the claim until it is lost, and returns the cause.
async fn hold_claim(keyspace: &Scylla, claim: &mut Claim) -> StoreError {
    let mut renewed_at = Instant::now();
    loop {
        sleep(RENEW_INTERVAL).await;
        let requested_at = Instant::now();
        match keyspace.renew(claim).await {
            Ok(true) => renewed_at = requested_at,
            Ok(false) => {
                return StoreError::Unavailable(
                    "a node has claimed the keyspace while it was copied: stop it, and begin again with a new target".into(),
                );
            }
            Err(error) if renewed_at.elapsed() > Duration::from_millis(LEASE_MS) => return error,
            Err(error) => warn!(%error, "the store does not answer"),
        }
    }
}

/// Copies from a cluster's keyspace while all members are stopped. The cluster's claim is permanent, so this can't prevent a node from
/// starting; it detects one and fails instead.
async fn copy_from_stopped_cluster(
    keyspace: &Scylla,
    copy_task: impl Future<Output = Result<CopyStats, StoreError>>,
) -> Result<CopyStats, StoreError> {
    if let Some(node) = keyspace.find_live_member().await? {
        return Err(node_running_error(&node));
    }
    let heartbeats = keyspace.heartbeats().await?;
    let copied = tokio::select! {
        copied = copy_task => copied?,
        error = wait_for_running_member(keyspace, &heartbeats) => return Err(error),
    };
    match detect_running_member(&heartbeats, &keyspace.heartbeats().await?) {
        Some(error) => Err(error),
        None => Ok(copied),
    }
}

/// Waits for a new heartbeat from any member, and returns the corresponding error.
async fn wait_for_running_member(keyspace: &Scylla, before: &Heartbeats) -> StoreError {
    loop {
        sleep(RENEW_INTERVAL).await;
        match keyspace.heartbeats().await {
            Ok(current) => {
                if let Some(error) = detect_running_member(before, &current) {
                    return error;
                }
            }
            Err(error) => warn!(%error, "the store does not answer"),
        }
    }
}

fn detect_running_member(before: &Heartbeats, current: &Heartbeats) -> Option<StoreError> {
    current.newer_than(before).map(node_running_error)
}

fn node_running_error(node: &str) -> StoreError {
    StoreError::Unavailable(format!(
        "node {node} of the cluster runs: stop all nodes of the keyspace, and begin again with a new target"
    ))
}

/// The recovery plan for a cluster that has lost its quorum.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recovery {
    /// The node that created the cluster.
    pub founder: String,
    /// The highest epoch that the members recorded.
    pub epoch: u64,
    /// The next cluster's epochs start above this.
    pub next_epoch: u64,
}

/// Abandons the cluster that holds the configured keyspace, so that a new cluster can take over its customers. A dry run only returns the
/// plan.
///
/// # Errors
/// A member is still running, or the keyspace belongs to no cluster.
pub fn recover_cluster(options: &NodeOptions, mode: RecoveryMode) -> Result<Recovery, String> {
    run(async {
        let store = connect(options).await?;
        let stranded = store.inspect_stranded().await?;
        if mode == RecoveryMode::Apply {
            store.abandon_cluster(&stranded, (node_runtime::clock::wall())().ms()).await?;
        }
        Ok(Recovery { founder: stranded.founder, epoch: stranded.epoch, next_epoch: stranded.next_epoch })
    })
}

/// The release at which the configured keyspace is finalised, if it has recorded one. Works in any data centre.
///
/// # Errors
/// The keyspace can't be read.
pub fn finalized_release(options: &NodeOptions) -> Result<Option<Release>, String> {
    run(async { version::recorded(&connect_anywhere(options).await?).await })
}

/// A node that serves the configured keyspace. Takes some seconds if there is none.
///
/// # Errors
/// The keyspace can't be read.
pub fn find_serving_node(options: &NodeOptions) -> Result<Option<String>, String> {
    run(async { connect_anywhere(options).await?.find_live_member().await })
}

/// Whether a recovery is applied or only previewed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecoveryMode {
    /// Abandon the cluster.
    Apply,
    /// Only report what would be done.
    DryRun,
}

async fn copy_customers(
    from: &dyn storage::Store,
    to: &dyn storage::Store,
    shard_count: u32,
    mut progress: impl FnMut(u64),
) -> Result<CopyStats, StoreError> {
    let invalid_count =
        || StoreError::Unavailable("shard_count must be a power of two up to 65536".to_owned());
    let shard_count = ShardCount::new(shard_count).ok_or_else(invalid_count)?;
    version::copy(from, to).await?;
    overwrite(from, to, ACCESS_KEY).await?;
    overwrite(from, to, HOLDS_KEY).await?;
    let now_ms = (node_runtime::clock::wall())().ms();
    copy(from, to, &CustomerKeys { shard_count }, now_ms, |copied| progress(copied.customers)).await
}

/// Overwrites a record in the target. Other records are copied only if missing, but the target's first start may have created tokens, and
/// holds may have changed since an interrupted copy.
async fn overwrite(from: &dyn storage::Store, to: &dyn storage::Store, key: &str) -> Result<(), StoreError> {
    let Some(source_value) = from.value(key).await? else { return Ok(()) };
    update(to, key, None, &mut |_| Ok(Change::Set(source_value.clone()))).await
}

/// The keys by which nodes will find the customers in the target.
struct CustomerKeys {
    shard_count: ShardCount,
}

impl CustomerDecoder for CustomerKeys {
    fn hash_of(&self, id: &str) -> u64 {
        CustomerId::new(id).map_or(0, |id| id.hash64())
    }

    fn due(&self, id: &Arc<str>, snapshot: &[u8]) -> Result<Vec<TimerRow>, StoreError> {
        let Some(id) = CustomerId::new(id) else { return Ok(Vec::new()) };
        let shard = self.shard_count.shard_of(id.hash64());
        let snapshot =
            Snapshot::check_entry(snapshot.into()).map_err(|error| StoreError::Corrupt(error.to_string()))?;
        Ok(due_rows(&id, &StoredEntry::open(&id, &snapshot), shard.0))
    }
}

/// Connects, and enables retries to tolerate a slow server.
async fn connect(options: &NodeOptions) -> Result<Scylla, StoreError> {
    let store = Scylla::connect_with_retry(options.scylla_options(), CONNECT_TIMEOUT, |_| {}).await?;
    store.retry_for(RETRY_TIMEOUT);
    version::adopt_store_version(&store).await?;
    Ok(store)
}

/// For reads only: it neither pins the data centre nor adopts the store's version.
async fn connect_anywhere(options: &NodeOptions) -> Result<Scylla, StoreError> {
    let store = Box::pin(Scylla::connect_in_any_datacenter(options.scylla_options())).await?;
    store.retry_for(RETRY_TIMEOUT);
    Ok(store)
}

/// Opens an existing store. A wrong path must not create a new one.
fn open_existing(data_dir: &Path) -> Result<Embedded, StoreError> {
    if !data_dir.join("store.db").is_file() {
        return Err(StoreError::Unavailable(format!("{}: there is no store", data_dir.display())));
    }
    Embedded::open(data_dir, EmbeddedOptions::default())
}

fn claimant(command: &str, shard_count: u32) -> Claimant {
    let at_ms = (node_runtime::clock::wall())().ms();
    Claimant {
        node: command.into(),
        holder: format!("{command} {} {at_ms}", std::process::id()),
        shard_count,
        lease_ms: LEASE_MS,
        drift_margin_ms: DRIFT_MARGIN_MS,
        at_ms,
    }
}

/// Runs a store operation to completion, and returns its error as the message for the operator.
pub(crate) fn run<T>(step: impl Future<Output = Result<T, StoreError>>) -> Result<T, String> {
    block_on(Box::pin(step))?.map_err(|error| error.to_string())
}

/// Runs a future to completion on this thread. Spawned tasks use all cores.
pub fn block_on<T>(work: impl Future<Output = T>) -> Result<T, String> {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
    Ok(runtime.map_err(|error| format!("the async runtime could not start: {error}"))?.block_on(work))
}
