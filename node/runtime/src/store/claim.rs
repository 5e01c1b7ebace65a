//! Claims a store's shards for a standalone node or a cluster.
//!
//! An embedded store's claim is a file beside it. A CQL store's claim is a row that must be renewed: a node that can't renew it stops
//! serving when its lease expires, and no other node serves before then. In a cluster, the first node claims the keyspace once, and the
//! members assign shards by consensus.

use super::NodeStore;
use super::data_dir::DataDirectory;
use crate::error::NodeError;
use crate::jobs::{Job, JobContext, Jobs, StopPhase};
use crate::options::NodeOptions;
use crate::routing::NodeState;
use crate::start_wait::StartWait;
use actors::serving::options::Uptime;
use cluster::{ClusterId, ClusterOptions, Epoch, Lease, NodeId, Placement, ShardCount};
use std::sync::Arc;
use std::time::Duration;
use storage::Scylla;
use storage::scylla::{Claim, Claimant};
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep, timeout};
use tracing::{error, warn};

/// The lease duration of a claim; long enough for a server to restart.
pub const LEASE_MS: u64 = 10_000;
/// The owner stops this long before its lease ends, to allow for clock drift.
pub const DRIFT_MARGIN_MS: u64 = 500;
/// How often the claim is renewed. Each renewal doubles as a health check of the store.
pub const RENEW_INTERVAL: Duration = Duration::from_secs(2);

/// How often a waiting node checks whether its cluster has been created.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The name of a cluster on a provided store, which has no keyspace to claim.
const IN_PROCESS: &str = "in process";

impl NodeStore {
    /// Claims every shard under a new epoch. `uptime` is the clock of the node's lease.
    pub async fn claim(
        &self,
        options: &NodeOptions,
        uptime: &Uptime,
        now_ms: i64,
    ) -> Result<ClaimedShards, NodeError> {
        let invalid = |option: &str| NodeError::Options(format!("{option} is wrong"));
        let node = NodeId::new(&options.node_id).ok_or_else(|| invalid("node_id"))?;
        let shard_count = ShardCount::new(options.shard_count).ok_or_else(|| invalid("shard_count"))?;
        let (store, directory) = match self {
            NodeStore::Embedded(_) | NodeStore::Provided(_) => {
                let ownership =
                    cluster::solo::claim(&options.data_dir, &ClusterOptions { node, shard_count })?;
                return Ok(ClaimedShards { ownership, renewal: None });
            }
            NodeStore::Scylla { store, directory } => (store, directory),
        };
        let claimant = Claimant {
            node: node.to_string(),
            holder: directory.holder.clone(),
            shard_count: shard_count.get(),
            lease_ms: LEASE_MS,
            drift_margin_ms: DRIFT_MARGIN_MS,
            at_ms: now_ms,
        };
        let requested_at_ms = uptime.ms();
        let claim = store.claim(&claimant).await.map_err(NodeError::Scylla)?;
        let unreadable = || NodeError::Unreadable(format!("the keyspace says {} shards", claim.shard_count));
        let shard_count = ShardCount::new(claim.shard_count).ok_or_else(unreadable)?;
        let placement = Placement::single_owner(&node, Epoch(claim.epoch), shard_count);
        let lease = Lease::until(requested_at_ms + LEASE_MS, DRIFT_MARGIN_MS);
        let renewal = Some(ClaimRenewal { store: Arc::clone(store), claim, uptime: uptime.clone() });
        Ok(ClaimedShards { ownership: cluster::Handle::new(node, placement, lease), renewal })
    }

    /// Returns the cluster's claim, for a node that is already a member.
    pub async fn rejoin_cluster(&self, options: &NodeOptions) -> Result<ClusterClaim, NodeError> {
        if let NodeStore::Provided(_) = self {
            return Ok(ClusterClaim::for_joining(options, IN_PROCESS));
        }
        let (store, _) = self.require_shared()?;
        match store.cluster().await.map_err(NodeError::Scylla)? {
            Some(claim) => Ok(ClusterClaim::for_joining(options, &claim)),
            None => Err(NodeError::Options(format!(
                "this data directory belongs to a cluster member, and keyspace {} belongs to no cluster: \
                 give the --keyspace and --scylla of that cluster; if `rapport cluster recover` abandoned \
                 it, start with auto_rejoin or an empty --data-dir",
                options.keyspace
            ))),
        }
    }

    /// Creates or joins a cluster, for a node that has never been a member. Of the nodes that start together, one creates the cluster and
    /// the others wait.
    pub async fn create_or_join_cluster(
        &self,
        options: &NodeOptions,
        now_ms: i64,
        wait: &StartWait,
    ) -> Result<ClusterClaim, NodeError> {
        if let NodeStore::Provided(_) = self {
            return Ok(ClusterClaim {
                join: options.seed_addresses(),
                ..ClusterClaim::for_joining(options, IN_PROCESS)
            });
        }
        let (store, directory) = self.require_shared()?;
        let claimant = Claimant {
            node: options.node_id.clone(),
            holder: directory.holder.clone(),
            shard_count: options.shard_count,
            lease_ms: LEASE_MS,
            drift_margin_ms: DRIFT_MARGIN_MS,
            at_ms: now_ms,
        };
        let claimant = claimant.for_cluster();
        let deadline = Instant::now() + Duration::from_secs(options.start_wait_s);
        loop {
            let existing_claim = match store.cluster().await {
                Ok(existing_claim) => existing_claim,
                Err(error) if Instant::now() < deadline => {
                    wait.report(&format!("the servers of the scylla store do not answer: {error}"));
                    sleep(POLL_INTERVAL).await;
                    continue;
                }
                Err(error) => return Err(NodeError::Scylla(error)),
            };
            let is_ours = existing_claim.as_ref().is_none_or(|claim| *claim == claimant.holder);
            match (options.bootstrap_node(), existing_claim) {
                // An earlier start may have been interrupted between claiming the keyspace and creating the cluster.
                (None, _) if is_ours || options.seed_addresses().is_empty() => {
                    let claim = store.claim(&claimant).await.map_err(NodeError::Scylla)?;
                    return Ok(ClusterClaim {
                        shard_count: claim.shard_count,
                        first_epoch: Epoch(claim.epoch),
                        cluster: ClusterId::from_name(&claimant.holder),
                        join: Vec::new(),
                    });
                }
                (_, Some(claim)) => return Ok(ClusterClaim::for_joining(options, &claim)),
                (bootstrap_node, None) => {
                    let reason = format!(
                        "keyspace {} has no cluster yet; the first node in --join creates it: start {}, and \
                         give all nodes the same --join, --keyspace and --scylla",
                        options.keyspace,
                        bootstrap_node.unwrap_or_default()
                    );
                    if Instant::now() >= deadline {
                        return Err(NodeError::Options(reason));
                    }
                    wait.report(&reason);
                    sleep(POLL_INTERVAL).await;
                }
            }
        }
    }

    fn require_shared(&self) -> Result<(&Arc<Scylla>, &DataDirectory), NodeError> {
        match self {
            NodeStore::Scylla { store, directory } => Ok((store, directory)),
            NodeStore::Embedded(_) | NodeStore::Provided(_) => Err(NodeError::Options(
                "a cluster needs the store that its nodes share: --store scylla".into(),
            )),
        }
    }
}

/// A cluster's claim on a keyspace, with its initial parameters.
pub struct ClusterClaim {
    /// The number of shards.
    pub shard_count: u32,
    /// Higher than every epoch used in the keyspace.
    pub first_epoch: Epoch,
    /// The cluster that the keyspace belongs to. It is named after the claim, so a member of another cluster
    /// can't serve the keyspace.
    pub cluster: ClusterId,
    /// The seed addresses; empty for the node that creates the cluster.
    pub join: Vec<String>,
}

impl ClusterClaim {
    fn for_joining(options: &NodeOptions, claim: &str) -> ClusterClaim {
        let mut join = options.seed_addresses();
        if join.is_empty() {
            // With no seeds, a node that was never admitted would create a second cluster. Its own address serves as a seed that never
            // admits it.
            join.extend(options.advertised_address().map(str::to_owned));
        }
        ClusterClaim {
            shard_count: options.shard_count,
            first_epoch: Epoch(1),
            cluster: ClusterId::from_name(claim),
            join,
        }
    }
}

/// The shards that this node has claimed.
pub struct ClaimedShards {
    /// The handle through which the node reads shard ownership.
    pub ownership: cluster::Handle,
    /// The claim to renew, or `None` if the store is not shared.
    pub renewal: Option<ClaimRenewal>,
}

/// A claim that has to be renewed.
pub struct ClaimRenewal {
    store: Arc<Scylla>,
    claim: Claim,
    uptime: Uptime,
}

impl ClaimRenewal {
    /// Renews the claim until shutdown or until another node claims the shards. Releases it on shutdown.
    pub fn start_job(self, jobs: &Jobs, node: Arc<NodeState>) {
        let renewal = Mutex::new(self);
        jobs.on_every_node(Job::continuous("claim").stops(StopPhase::Last).draining(), async move |job| {
            renewal.lock().await.run(&node, job).await;
            Ok(())
        });
    }

    async fn run(&mut self, node: &NodeState, job: &JobContext) {
        let mut has_failed = false;
        while timeout(RENEW_INTERVAL, job.stopping()).await.is_err() {
            let requested_at_ms = self.uptime.ms();
            match self.store.renew(&mut self.claim).await {
                Ok(true) => {
                    node.ownership().lease().renew_at(self.uptime.ms(), requested_at_ms + LEASE_MS);
                    node.set_store_reachable(true);
                    has_failed = false;
                }
                Ok(false) => {
                    node.ownership().lease().revoke();
                    node.mark_claim_lost();
                    error!(
                        epoch = self.claim.epoch,
                        "another node has claimed the shards: this node no longer serves customers"
                    );
                    return;
                }
                Err(error) => {
                    // One slow server fails one renewal, and the next goes to another.
                    node.set_store_reachable(!has_failed);
                    has_failed = true;
                    warn!(%error, "the store does not answer");
                }
            }
        }
        if let Err(error) = self.store.release(&self.claim).await {
            warn!(%error, "could not release the shards: the next node waits until the lease has expired");
        }
    }
}
