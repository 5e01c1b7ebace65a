//! Who owns the shards of a store: one node alone, or a cluster.
//!
//! A file beside an embedded store is its claim. In a store over CQL the claim is a row at the servers that
//! has to be renewed: a node that can't renew it serves nothing when its lease has run out, and nobody else
//! does before. Where a cluster shares the store, its first node claims the keyspace once, and the members
//! agree on owners among themselves.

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

/// How long a node may act on a claim it has renewed, milliseconds: long enough for a server to restart.
pub const LEASE_MS: u64 = 10_000;
/// Clocks run at different speeds: the owner stops this much earlier, milliseconds.
pub const DRIFT_MARGIN_MS: u64 = 500;
/// How often the claim is renewed. Each time shows whether the store answers.
pub const RENEW_EVERY: Duration = Duration::from_secs(2);

/// How often a node that waits for the founder of its cluster looks again.
const LOOK_EVERY: Duration = Duration::from_millis(500);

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
        let wrong = |what: &str| NodeError::Options(format!("{what} is wrong"));
        let node = NodeId::new(&options.node_id).ok_or_else(|| wrong("node_id"))?;
        let shard_count = ShardCount::new(options.shard_count).ok_or_else(|| wrong("shard_count"))?;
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
        let asked_ms = uptime.ms();
        let claim = store.claim(&claimant).await.map_err(NodeError::Scylla)?;
        let unreadable = || NodeError::Unreadable(format!("the keyspace says {} shards", claim.shard_count));
        let shard_count = ShardCount::new(claim.shard_count).ok_or_else(unreadable)?;
        let placement = Placement::all_on(&node, Epoch(claim.epoch), shard_count);
        let lease = Lease::until(asked_ms + LEASE_MS, DRIFT_MARGIN_MS);
        let renewal = Some(ClaimRenewal { store: Arc::clone(store), claim, uptime: uptime.clone() });
        Ok(ClaimedShards { ownership: cluster::Handle::new(node, placement, lease), renewal })
    }

    /// The claim of the cluster that this node has been a member of.
    pub async fn rejoin_cluster(&self, options: &NodeOptions) -> Result<ClusterClaim, NodeError> {
        if let NodeStore::Provided(_) = self {
            return Ok(ClusterClaim::to_join(options, IN_PROCESS));
        }
        let (store, _) = self.require_shared()?;
        match store.cluster().await.map_err(NodeError::Scylla)? {
            Some(claim) => Ok(ClusterClaim::to_join(options, &claim)),
            None => Err(NodeError::Options(format!(
                "this data directory belongs to a cluster member, and keyspace {} belongs to no cluster: \
                 give the --keyspace and --scylla of that cluster; if `rapport cluster recover` abandoned \
                 it, start with an empty --data-dir",
                options.keyspace
            ))),
        }
    }

    /// The claim of the cluster that this node, which has never been a member, founds or joins. Only one of the nodes that start
    /// together founds it, the others wait for that.
    pub async fn enter_cluster(
        &self,
        options: &NodeOptions,
        now_ms: i64,
        wait: &StartWait,
    ) -> Result<ClusterClaim, NodeError> {
        if let NodeStore::Provided(_) = self {
            return Ok(ClusterClaim {
                join: options.seed_addresses(),
                ..ClusterClaim::to_join(options, IN_PROCESS)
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
        let claimant = claimant.for_its_cluster();
        let until = Instant::now() + Duration::from_secs(options.start_wait_s);
        loop {
            let claimed = match store.cluster().await {
                Ok(claimed) => claimed,
                Err(error) if Instant::now() < until => {
                    wait.note(&format!("the servers of the scylla store do not answer: {error}"));
                    sleep(LOOK_EVERY).await;
                    continue;
                }
                Err(error) => return Err(NodeError::Scylla(error)),
            };
            let is_ours = claimed.as_ref().is_none_or(|claim| *claim == claimant.holder);
            match (options.bootstrap_node(), claimed) {
                // An earlier start may have been cut short between its claim and the cluster's birth.
                (None, _) if is_ours || options.seed_addresses().is_empty() => {
                    let claim = store.claim(&claimant).await.map_err(NodeError::Scylla)?;
                    return Ok(ClusterClaim {
                        shard_count: claim.shard_count,
                        first_epoch: Epoch(claim.epoch),
                        cluster: ClusterId::named(&claimant.holder),
                        join: Vec::new(),
                    });
                }
                (_, Some(claim)) => return Ok(ClusterClaim::to_join(options, &claim)),
                (founder, None) => {
                    let reason = format!(
                        "keyspace {} has no cluster yet; the first node in --join creates it: start {}, and \
                         give all nodes the same --join, --keyspace and --scylla",
                        options.keyspace,
                        founder.unwrap_or_default()
                    );
                    if Instant::now() >= until {
                        return Err(NodeError::Options(reason));
                    }
                    wait.note(&reason);
                    sleep(LOOK_EVERY).await;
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

/// The claim of a keyspace by a cluster: what the cluster begins with.
pub struct ClusterClaim {
    /// Into how many shards the customers are cut.
    pub shard_count: u32,
    /// Above every epoch of the keyspace.
    pub first_epoch: Epoch,
    /// The cluster that the keyspace belongs to. It is named after the claim, so a member of another cluster
    /// can't serve the keyspace.
    pub cluster: ClusterId,
    /// Whom to ask to be let in; nobody for the founder.
    pub join: Vec<String>,
}

impl ClusterClaim {
    fn to_join(options: &NodeOptions, claim: &str) -> ClusterClaim {
        let mut join = options.seed_addresses();
        if join.is_empty() {
            // Without anybody to ask, a node that was never let in would found a second cluster. It asks itself in vain.
            join.extend(options.advertised_address().map(str::to_owned));
        }
        ClusterClaim {
            shard_count: options.shard_count,
            first_epoch: Epoch(1),
            cluster: ClusterId::named(claim),
            join,
        }
    }
}

/// The shards that this node has claimed.
pub struct ClaimedShards {
    /// Who owns which shard, for the rest of the node.
    pub ownership: cluster::Handle,
    /// What has to be renewed; nothing for a store that nobody shares.
    pub renewal: Option<ClaimRenewal>,
}

/// A claim that has to be renewed.
pub struct ClaimRenewal {
    store: Arc<Scylla>,
    claim: Claim,
    uptime: Uptime,
}

impl ClaimRenewal {
    /// Renews the claim until the node stops or another node has claimed the shards, and releases it at the stop.
    pub fn start_job(self, jobs: &Jobs, node: Arc<NodeState>) {
        let renewal = Mutex::new(self);
        jobs.on_every_node(Job::continuous("claim").stops(StopPhase::Last).draining(), async move |job| {
            renewal.lock().await.run(&node, job).await;
            Ok(())
        });
    }

    async fn run(&mut self, node: &NodeState, job: &JobContext) {
        while timeout(RENEW_EVERY, job.stopping()).await.is_err() {
            let asked_ms = self.uptime.ms();
            match self.store.renew(&mut self.claim).await {
                Ok(true) => {
                    node.ownership().lease().renew(asked_ms + LEASE_MS);
                    node.note_store(true);
                }
                Ok(false) => {
                    node.ownership().lease().give_up();
                    node.note_lost_claim();
                    error!(
                        epoch = self.claim.epoch,
                        "another node has claimed the shards: this node no longer serves customers"
                    );
                    return;
                }
                Err(error) => {
                    node.note_store(false);
                    warn!(%error, "the store does not answer");
                }
            }
        }
        if let Err(error) = self.store.release(&self.claim).await {
            warn!(%error, "could not release the shards: the next node waits until the lease has expired");
        }
    }
}
