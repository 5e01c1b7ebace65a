//! The exclusive claim on a keyspace: one writing process at a time, each with its own epoch.
//!
//! Epochs are claimed by compare-and-set. The holder increments a heartbeat counter. A claimant that sees it unchanged for a full
//! lease, on its own monotonic clock, knows that the lease has expired. A cluster manages ownership itself: its first node claims
//! the keyspace permanently, starting above every earlier epoch.

use super::{Scylla, outcome};
use crate::StoreError;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How often a claimant checks the holder's heartbeat.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// The prefix of a holder that is a cluster rather than a single data directory.
const CLUSTER_PREFIX: &str = "cluster of ";

/// The holder name while a recovery is in progress.
pub(super) const RECOVERY_HOLDER: &str = "rapport store recover";

/// The final heartbeat value of a cluster's claim, set once the cluster is bootstrapped.
const BOOTSTRAPPED: i64 = 1;

/// A node that claims the keyspace.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Claimant {
    /// The node's display name.
    pub node: String,
    /// Identifies the node's data directory. Holding its lock proves that the previous process is dead, so there is no lease to
    /// wait for.
    pub holder: String,
    /// The number of shards. Only the first claimant's value is used.
    pub shard_count: u32,
    /// How long a holder may act after a heartbeat.
    pub lease_ms: u64,
    /// The extra time that a claimant waits to allow for clock drift.
    pub drift_margin_ms: u64,
    /// The current Unix time in milliseconds, for the ownership history.
    pub at_ms: i64,
}

impl Claimant {
    /// Claims on behalf of the cluster that this node is about to bootstrap. Such a claim belongs to no process and never expires.
    #[must_use]
    pub fn for_cluster(self) -> Claimant {
        Claimant { holder: cluster_holder(&self.holder), ..self }
    }
}

/// The holder name of the cluster that is created from a data directory.
pub fn cluster_holder(directory: &str) -> String {
    format!("{CLUSTER_PREFIX}{directory}")
}

/// A claim that was granted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Claim {
    /// Unique to this claim.
    pub epoch: u64,
    /// The shard count set by the first claimant.
    pub shard_count: u32,
    heartbeat: i64,
}

/// The row of the `ownership` table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct OwnershipRow {
    pub epoch: i64,
    pub heartbeat: i64,
    pub holder: Option<String>,
    pub node: Option<String>,
    pub shard_count: i32,
}

impl OwnershipRow {
    pub fn is_held_by_cluster(&self) -> bool {
        self.holder.as_ref().is_some_and(|holder| holder.starts_with(CLUSTER_PREFIX))
    }
}

impl Scylla {
    /// Claims all shards under a new epoch, first waiting for the lease of a silent holder to expire.
    ///
    /// Errors: [`Unavailable`](StoreError::Unavailable), naming the holder, if it is alive; [`MaybeApplied`](StoreError::MaybeApplied) if
    /// the outcome is unknown, in which case claim again.
    pub async fn claim(&self, claimant: &Claimant) -> Result<Claim, StoreError> {
        let ownership = self.ensure_ownership_row(claimant).await?;
        if ownership.holder.as_deref() == Some(RECOVERY_HOLDER) {
            let reason =
                format!("the keyspace's recovery has not finished: wait, or run `{RECOVERY_HOLDER}` again");
            return Err(StoreError::Unavailable(reason));
        } else if ownership.is_held_by_cluster() {
            check_cluster_reclaim(&ownership, claimant)?;
        } else if claimant.holder.starts_with(CLUSTER_PREFIX)
            && self.past_holders().await?.contains(&claimant.holder)
        {
            // The new cluster would get the abandoned one's id and accept its members' messages.
            return Err(StoreError::Unavailable(
                "this data directory created the cluster that was abandoned: start this node with an empty \
                 --data-dir"
                    .into(),
            ));
        }
        if !is_free(&ownership, claimant) {
            self.wait_for_lease_expiry(&ownership, claimant).await?;
        }
        let epoch = ownership.epoch + 1;
        let statements = &self.statements;
        let values = (epoch, &*claimant.holder, &*claimant.node, ownership.epoch, ownership.heartbeat);
        let mut failing_since = None;
        let is_claimed = loop {
            match self.client.compare_and_set(&statements.claim, values).await {
                Ok(is_applied) if is_applied || failing_since.is_none() => break is_applied,
                // An earlier attempt may have been applied and its response lost.
                Ok(_) => {
                    let is_ours = |current: OwnershipRow| {
                        current.epoch == epoch && current.holder.as_ref() == Some(&claimant.holder)
                    };
                    break self.read_ownership().await?.is_some_and(is_ours);
                }
                Err(error) => self.client.pause_or_fail(error, &mut failing_since).await?,
            }
        };
        if !is_claimed {
            return Err(StoreError::Unavailable(
                "another node has just claimed the shards: stop one of the two".into(),
            ));
        }
        let row = (epoch, &*claimant.node, &*claimant.holder, claimant.at_ms);
        self.client.write(&statements.put_history, row).await?;
        Ok(Claim { epoch: epoch as u64, shard_count: ownership.shard_count as u32, heartbeat: 0 })
    }

    /// Sends a heartbeat. Returns `false` if another node has taken the shards, which ends this claim permanently.
    ///
    /// After an error, the lease keeps its previous expiry.
    pub async fn renew(&self, claim: &mut Claim) -> Result<bool, StoreError> {
        // Increment before sending: if a heartbeat is applied but not acknowledged, repeating its value would look like silence to a
        // claimant.
        claim.heartbeat += 1;
        self.client.compare_and_set(&self.statements.renew, (claim.heartbeat, claim.epoch as i64)).await
    }

    /// Releases the claim, so that the next claimant need not wait. After an error, it may have to wait for the lease.
    pub async fn release(&self, claim: &Claim) -> Result<(), StoreError> {
        self.client.compare_and_set(&self.statements.release, (claim.epoch as i64,)).await.map(drop)
    }

    /// Returns the unique holder name of the cluster that owns the keyspace, or `None` if the keyspace is standalone or unclaimed.
    pub async fn cluster(&self) -> Result<Option<String>, StoreError> {
        let ownership = self.read_ownership().await?.filter(OwnershipRow::is_held_by_cluster);
        Ok(ownership.and_then(|ownership| ownership.holder))
    }

    /// Records that the claiming cluster has been bootstrapped. Idempotent; after an error, the next member to start records it.
    pub async fn record_bootstrapped(&self) -> Result<(), StoreError> {
        match self.read_ownership().await? {
            Some(ownership) if ownership.is_held_by_cluster() && ownership.heartbeat < BOOTSTRAPPED => self
                .client
                .compare_and_set(&self.statements.renew, (BOOTSTRAPPED, ownership.epoch))
                .await
                .map(drop),
            _ => Ok(()),
        }
    }

    /// Returns the last 100 claims as `(epoch, node, claimed_at_ms)`, newest first.
    pub async fn ownership_history(&self) -> Result<Vec<(u64, String, i64)>, StoreError> {
        let response = self.client.read(&self.statements.history, ()).await?;
        response.decode_with(|(epoch, node, at_ms): (i64, String, i64)| (epoch as u64, node, at_ms))
    }

    /// The holder of every claim so far, including the current one.
    pub async fn past_holders(&self) -> Result<Vec<String>, StoreError> {
        let response = self.client.read(&self.statements.holders, ()).await?;
        let rows = response.rows::<(String,)>().map_err(|error| outcome::decode_error(&error))?;
        Ok(rows.flatten().map(|(holder,)| holder).collect())
    }

    /// Reads the ownership row, creating it for the very first claimant.
    async fn ensure_ownership_row(&self, claimant: &Claimant) -> Result<OwnershipRow, StoreError> {
        if let Some(ownership) = self.read_ownership().await? {
            return Ok(ownership);
        }
        let shard_count = i32::try_from(claimant.shard_count).unwrap_or(i32::MAX);
        let mut failing_since = None;
        while let Err(error) =
            self.client.compare_and_set(&self.statements.put_first_ownership, (shard_count,)).await
        {
            self.client.pause_or_fail(error, &mut failing_since).await?;
        }
        let missing = || StoreError::Unavailable("the ownership row can't be read back; try again".into());
        self.read_ownership().await?.ok_or_else(missing)
    }

    pub(super) async fn read_ownership(&self) -> Result<Option<OwnershipRow>, StoreError> {
        type Columns = (i64, i64, Option<String>, Option<String>, i32);
        let response = self.client.read(&self.statements.ownership, ()).await?;
        let row = response.maybe_first_row::<Columns>()?;
        Ok(row.map(|(epoch, heartbeat, holder, node, shard_count)| OwnershipRow {
            epoch,
            heartbeat,
            holder,
            node,
            shard_count,
        }))
    }

    /// Waits until the holder's lease has certainly expired. Fails if the holder is alive.
    async fn wait_for_lease_expiry(
        &self,
        ownership: &OwnershipRow,
        claimant: &Claimant,
    ) -> Result<(), StoreError> {
        let node = ownership.node.as_deref().unwrap_or("another node");
        let wait_ms = claimant.lease_ms + claimant.drift_margin_ms;
        tracing::info!(%node, wait_ms, "waiting to see whether the current shard owner is alive");
        let deadline = Instant::now() + Duration::from_millis(wait_ms);
        while Instant::now() < deadline {
            sleep(POLL_INTERVAL).await;
            match self.read_ownership().await? {
                Some(current)
                    if current.epoch == ownership.epoch && current.heartbeat == ownership.heartbeat =>
                {
                    if is_free(&current, claimant) {
                        return Ok(());
                    }
                }
                _ => {
                    return Err(StoreError::Unavailable(format!(
                        "node {node} owns the shards and is running; one node serves a keyspace: stop it \
                         first, or use another --keyspace"
                    )));
                }
            }
        }
        Ok(())
    }
}

/// Only the bootstrapping node may repeat a cluster's claim, and only until the bootstrap completes. After that, the cluster's state is on
/// its members' disks, and a member that lost its state must not start a second cluster on the same customers.
fn check_cluster_reclaim(ownership: &OwnershipRow, claimant: &Claimant) -> Result<(), StoreError> {
    let reason = if ownership.holder.as_ref() != Some(&claimant.holder) {
        "the keyspace belongs to a cluster: start this node with --peer and with --join HOST:PORT of one of its nodes, or use \
         another --keyspace"
    } else if ownership.heartbeat >= BOOTSTRAPPED {
        "the cluster of this keyspace was created from this data directory, which no longer has its state: \
         `rapport node remove` its member at another node, then start this node with --join and an empty \
         --data-dir"
    } else {
        return Ok(());
    };
    Err(StoreError::Unavailable(reason.into()))
}

fn is_free(ownership: &OwnershipRow, claimant: &Claimant) -> bool {
    ownership.holder.as_ref().is_none_or(|holder| *holder == claimant.holder)
}
