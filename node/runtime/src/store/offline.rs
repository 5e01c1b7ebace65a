//! What an operator does to stores while no node uses them: the schema, compaction, moving all customers from
//! one store to the other, and giving up a cluster that can't agree any more.

use crate::options::NodeOptions;
use crate::store::ACCESS_KEY;
use crate::store::claim::{DRIFT_MARGIN_MS, LEASE_MS, RENEW_INTERVAL};
use crate::version;
use actors::serving::shard::due_row;
use cluster::ShardCount;
use engine::command::entry::StoredEntry;
use engine::customer::snapshot::Snapshot;
use playbook::base::customer_id::CustomerId;
use playbook::base::version::ClusterVersion;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use storage::key_value::{Change, HOLDS_KEY, VERSION_KEY, update};
use storage::scylla::{Claim, Claimant, Inspection, Migrated, Signs, inspect, migrate_checked, run_contract};
use storage::transfer::{Copied, Customers, copy};
use storage::{DueRow, Embedded, EmbeddedOptions, Scylla, ScyllaOptions, StoreError};
use tokio::time::{Instant, sleep};
use tracing::warn;

/// The holder of a keyspace while customers are copied into it. No node can have this name.
const EXPORT: &str = "rapport store export";
/// The holder of a keyspace while customers are copied out of it.
const IMPORT: &str = "rapport store import";
/// For how long a command tries to connect: an operator waits, and may have named a wrong server.
const CONNECT_FOR: Duration = Duration::from_secs(8);
/// For how long it repeats a request that timed out.
pub const RETRY_FOR: Duration = Duration::from_secs(20);

/// Brings the keyspace of the options to this program's schema.
///
/// # Errors
/// Why not, and what to do: no server answers, the role may not, or this release is too old or too new for the keyspace.
pub fn migrate_store(options: &ScyllaOptions, replicas: u32) -> Result<Migrated, String> {
    version::select_release(Some(&options.keyspace))?;
    let options = ScyllaOptions { has_test_schema: ClusterVersion::TEST.is_supported(), ..options.clone() };
    block_on(Box::pin(migrate_checked(&options, replicas, version::check_migration)))?
        .map_err(|error| error.to_string())
}

/// Reads the versions and settings of the servers and the keyspace of the options.
///
/// # Errors
/// No server answers, or the role may not log in.
pub fn inspect_store(options: &NodeOptions) -> Result<Inspection, String> {
    let clock = crate::clock::wall();
    block_on(Box::pin(inspect(&options.scylla_options(), &|| clock().ms())))?
        .map_err(|error| error.to_string())
}

/// Runs the store contract in a scratch keyspace on those servers. `report` gets each rule's name, and why it failed if it did.
///
/// # Errors
/// The keyspace could not be created, emptied or dropped.
pub fn run_store_contract(
    options: &NodeOptions,
    report: &mut dyn FnMut(&'static str, Option<String>),
) -> Result<(), String> {
    // The rules are about results, so a slow server must not fail them.
    let request_timeout_ms = RETRY_FOR.as_millis() as u64;
    let options =
        ScyllaOptions { request_timeout_ms, keepalive_ms: request_timeout_ms, ..options.scylla_options() };
    block_on(Box::pin(run_contract(&options, report)))?.map_err(|error| error.to_string())
}

/// Rewrites a stopped node's store, reclaiming space and removing all traces of erased customers.
///
/// # Errors
/// There is no store, a node has it open, or the disk is full. The message names the directory.
pub fn compact_store(data_dir: &Path) -> Result<storage::Compacted, String> {
    Embedded::compact(data_dir).map_err(|error| error.to_string())
}

/// Copies a stopped node's data directory into the keyspace of the options, which nobody has served from.
/// `progress` is given the number of customers copied so far. Repeating it goes on where it was cut short.
///
/// # Errors
/// Why not, and what to do. What was copied until then stays.
pub fn export_store(
    options: &NodeOptions,
    data_dir: &Path,
    progress: impl FnMut(u64),
) -> Result<Copied, String> {
    block_on(async {
        let from = open_existing(data_dir)?;
        let to = connect(options).await?;
        let history = to.ownership_history().await?;
        if let Some((epoch, node, _)) = history.iter().find(|(_, node, _)| node != EXPORT) {
            return Err(StoreError::Unavailable(format!(
                "node {node} has served from keyspace {} (epoch {epoch}): export into a new keyspace",
                options.keyspace
            )));
        }
        // Nodes will cut the customers into as many shards as the keyspace says, so timers are written for
        // those shards.
        let claimant = claimant(EXPORT, options.shard_count);
        copy_under_claim(&to, &claimant, |shard_count| copy_customers(&from, &to, shard_count, progress))
            .await
    })?
    .map_err(|error| error.to_string())
}

/// Copies the keyspace of the options, which no node serves now, into a data directory that nobody has served
/// from.
///
/// # Errors
/// Why not, and what to do. What was copied until then stays.
pub fn import_store(
    options: &NodeOptions,
    data_dir: &Path,
    progress: impl FnMut(u64),
) -> Result<Copied, String> {
    block_on(async {
        if data_dir.join(cluster::solo::FILE).exists() {
            return Err(StoreError::Unavailable(format!(
                "{}: a node has served from it; import into a new directory",
                data_dir.display()
            )));
        }
        let from = connect(options).await?;
        let copying = async {
            let to = Embedded::open(data_dir, EmbeddedOptions::default())?;
            let copied = copy_customers(&from, &to, options.shard_count, progress).await;
            to.close()?;
            copied
        };
        match from.cluster().await? {
            Some(_) => copy_from_stopped_cluster(&from, copying).await,
            None => copy_under_claim(&from, &claimant(IMPORT, options.shard_count), |_| copying).await,
        }
    })?
    .map_err(|error| error.to_string())
}

/// Copies while the keyspace is claimed for that, so that no node serves from it. `copying` is given the
/// number of shards into which the keyspace's customers are cut.
async fn copy_under_claim<C: Future<Output = Result<Copied, StoreError>>>(
    keyspace: &Scylla,
    claimant: &Claimant,
    copying: impl FnOnce(u32) -> C,
) -> Result<Copied, StoreError> {
    let mut claim = keyspace.claim(claimant).await?;
    let copying = copying(claim.shard_count);
    let copied = tokio::select! {
        copied = copying => copied,
        lost = hold_claim(keyspace, &mut claim) => Err(lost),
    };
    if let Err(error) = keyspace.release(&claim).await {
        warn!(%error, "could not release the keyspace: the next node waits until the lease has expired");
    }
    copied
}

/// Renews the claim until it is lost; says why.
async fn hold_claim(keyspace: &Scylla, claim: &mut Claim) -> StoreError {
    let mut renewed_at = Instant::now();
    loop {
        sleep(RENEW_INTERVAL).await;
        let asked_at = Instant::now();
        match keyspace.renew(claim).await {
            Ok(true) => renewed_at = asked_at,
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

/// Copies from a cluster's keyspace while all of its members are stopped. The claim is the cluster's for
/// good, so this can't keep a node from starting: it notices one instead.
async fn copy_from_stopped_cluster(
    keyspace: &Scylla,
    copying: impl Future<Output = Result<Copied, StoreError>>,
) -> Result<Copied, StoreError> {
    if let Some(node) = keyspace.member_that_lives().await? {
        return Err(node_runs(&node));
    }
    let signs = keyspace.signs().await?;
    let copied = tokio::select! {
        copied = copying => copied?,
        lives = find_running_member(keyspace, &signs) => return Err(lives),
    };
    match new_sign_of_life(&signs, &keyspace.signs().await?) {
        Some(lives) => Err(lives),
        None => Ok(copied),
    }
}

/// Waits until a member gives another sign of life; the error that this is.
async fn find_running_member(keyspace: &Scylla, before: &Signs) -> StoreError {
    loop {
        sleep(RENEW_INTERVAL).await;
        match keyspace.signs().await {
            Ok(now) => {
                if let Some(lives) = new_sign_of_life(before, &now) {
                    return lives;
                }
            }
            Err(error) => warn!(%error, "the store does not answer"),
        }
    }
}

fn new_sign_of_life(before: &Signs, now: &Signs) -> Option<StoreError> {
    now.newer_than(before).map(node_runs)
}

fn node_runs(node: &str) -> StoreError {
    StoreError::Unavailable(format!(
        "node {node} of the cluster runs: stop all nodes of the keyspace, and begin again with a new target"
    ))
}

/// A cluster that can't agree any more, and what comes after it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recovery {
    /// The node that founded the cluster.
    pub founder: String,
    /// The highest epoch that its members noted.
    pub epoch: u64,
    /// What the next owners begin above.
    pub next_epoch: u64,
}

/// Gives up the cluster that holds the keyspace of the options, so that a new one can be founded on its
/// customers. Without `sure` only says what would be done.
///
/// # Errors
/// Why not, and what to do: a member runs, or the keyspace is no cluster's.
pub fn recover_cluster(options: &NodeOptions, sure: Sure) -> Result<Recovery, String> {
    block_on(async {
        let store = connect(options).await?;
        let stranded = store.stranded().await?;
        if sure == Sure::Yes {
            store.give_up(&stranded, (crate::clock::wall())().ms()).await?;
        }
        Ok(Recovery { founder: stranded.founder, epoch: stranded.epoch, next_epoch: stranded.next_epoch })
    })?
    .map_err(|error: StoreError| error.to_string())
}

/// Whether an operator who has seen what would be done wants it done.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sure {
    /// Do it.
    Yes,
    /// Only say it.
    NotYet,
}

async fn copy_customers(
    from: &dyn storage::Store,
    to: &dyn storage::Store,
    shard_count: u32,
    mut progress: impl FnMut(u64),
) -> Result<Copied, StoreError> {
    let unfit = || StoreError::Unavailable("shard_count must be a power of two up to 65536".to_owned());
    let shard_count = ShardCount::new(shard_count).ok_or_else(unfit)?;
    version::adopt(from).await?;
    overwrite(from, to, VERSION_KEY).await?;
    overwrite(from, to, ACCESS_KEY).await?;
    overwrite(from, to, HOLDS_KEY).await?;
    let now_ms = (crate::clock::wall())().ms();
    copy(from, to, &CustomerKeys { shard_count }, now_ms, |copied| progress(copied.customers)).await
}

/// Overwrites a record in the target. Others are copied only where there is none, but a first start of the target may have made tokens
/// of its own, and holds may have changed since an interrupted copy.
async fn overwrite(from: &dyn storage::Store, to: &dyn storage::Store, key: &str) -> Result<(), StoreError> {
    let Some(theirs) = from.value(key).await? else { return Ok(()) };
    update(to, key, None, &mut |_| Ok(Change::Set(theirs.clone()))).await
}

/// The keys by which nodes will find the customers in the target.
struct CustomerKeys {
    shard_count: ShardCount,
}

impl Customers for CustomerKeys {
    fn hash_of(&self, id: &str) -> u64 {
        CustomerId::new(id).map_or(0, |id| id.hash64())
    }

    fn due(&self, id: &Arc<str>, snapshot: &[u8]) -> Result<Option<DueRow>, StoreError> {
        let Some(id) = CustomerId::new(id) else { return Ok(None) };
        let shard = self.shard_count.shard_of(id.hash64());
        let snapshot =
            Snapshot::check_entry(snapshot.into()).map_err(|error| StoreError::Corrupt(error.to_string()))?;
        Ok(due_row(&id, &StoredEntry::open(&id, &snapshot), shard.0))
    }
}

/// Connects, and lets later requests outlast a slow server.
async fn connect(options: &NodeOptions) -> Result<Scylla, StoreError> {
    let store = Scylla::connect_when_there(options.scylla_options(), CONNECT_FOR, |_| {}).await?;
    store.retry_for(RETRY_FOR);
    version::adopt(&store).await?;
    Ok(store)
}

/// A store that is there; a wrong path must not become a new one.
fn open_existing(data_dir: &Path) -> Result<Embedded, StoreError> {
    if !data_dir.join("store.db").is_file() {
        return Err(StoreError::Unavailable(format!("{}: there is no store", data_dir.display())));
    }
    Embedded::open(data_dir, EmbeddedOptions::default())
}

fn claimant(command: &str, shard_count: u32) -> Claimant {
    let at_ms = (crate::clock::wall())().ms();
    Claimant {
        node: command.into(),
        holder: format!("{command} {} {at_ms}", std::process::id()),
        shard_count,
        lease_ms: LEASE_MS,
        drift_margin_ms: DRIFT_MARGIN_MS,
        at_ms,
    }
}

/// Runs to the end on this thread. Spawned tasks use all cores.
pub fn block_on<T>(work: impl Future<Output = T>) -> Result<T, String> {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
    Ok(runtime.map_err(|error| format!("the async runtime could not start: {error}"))?.block_on(work))
}
