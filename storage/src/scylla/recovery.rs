//! Disaster recovery after a restore, or after most voters have lost their disks. The keyspace holds all that a new cluster needs to take over.
//!
//! Members record heartbeats and the highest committed epoch. Abandoning a cluster checks that no member is alive, then releases
//! the keyspace above any epoch that can have been used, so the new owners' timestamps beat all stored and in-flight writes. For
//! bootstrapping, see `ownership`.

use super::Scylla;
use super::ownership::{OwnershipRow, RECOVERY_HOLDER};
use super::write_timestamp::EPOCH_END;
use crate::StoreError;
use scylla::value::CqlValue;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::sleep;

/// The id of the row in `bodies` that holds the highest epoch.
const EPOCHS: &str = "epochs";
/// A safety margin for the recorded epoch, which lags while the store rejects writes. No shard changes owner this often in that time.
const EPOCHS_UNRECORDED_MAX: u64 = 10_000;
/// A member without a heartbeat for this long counts as stopped. Members write one every two seconds, but may miss several if the store is
/// slow.
pub const HEARTBEAT_TIMEOUT_S: u32 = 12;

/// The tables that transactions write, each with its partition key and a transaction that never applies.
const TRANSACTION_PROBES: [(&str, &str, &str); 7] = [
    ("fact_claims", "log", "DELETE FROM ks.fact_claims WHERE log = ? AND term = -1 IF EXISTS"),
    ("ownership", "one", "DELETE FROM ks.ownership WHERE one = ? IF epoch = -1"),
    ("records", "part", "DELETE FROM ks.records WHERE part = ? AND key = '-' IF expires_at = -1"),
    ("playbooks", "one", "DELETE FROM ks.playbooks WHERE one = ? AND id = '-' IF EXISTS"),
    ("activations", "one", "DELETE FROM ks.activations WHERE one = ? AND number = -1 IF EXISTS"),
    ("dictionary", "one", "DELETE FROM ks.dictionary WHERE one = ? IF version = -1"),
    ("totals", "name", "DELETE FROM ks.totals WHERE name = ? IF granted = -1"),
];
/// Per table. More than a cluster has fact logs.
const PROBED_PARTITIONS_MAX: usize = 1_000;

/// The last heartbeat of every past or present member, in Unix seconds by the servers' clock. A live member's entry changes within seconds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Heartbeats(BTreeMap<String, i64>);

impl Heartbeats {
    /// Returns a member whose heartbeat has changed since `before`.
    pub fn newer_than(&self, before: &Heartbeats) -> Option<&str> {
        let (node, _) = self.0.iter().find(|(node, at)| before.0.get(*node) != Some(at))?;
        Some(node)
    }
}

/// The state of a keyspace whose owner is to be abandoned.
#[derive(Clone, Debug)]
pub struct StrandedKeyspace {
    /// The node that bootstrapped the cluster.
    pub founder: String,
    /// The highest epoch that the members recorded.
    pub epoch: u64,
    /// An epoch above any that a shard can have used.
    pub next_epoch: u64,
    pub shard_count: u32,
    ownership: OwnershipRow,
}

impl Scylla {
    /// Writes the node's heartbeat, which also checks that a quorum accepts writes. Cluster members call this every two seconds, as their
    /// only regular write.
    ///
    /// Errors: no server, too few replicas, or a role that may only read.
    pub async fn write_heartbeat(&self, node: &str) -> Result<(), StoreError> {
        self.client.write(&self.statements.put_heartbeat, (node, self.clock.now_s())).await
    }

    pub async fn heartbeats(&self) -> Result<Heartbeats, StoreError> {
        let response = self.client.read(&self.statements.heartbeats, ()).await?;
        Ok(Heartbeats(response.decode_all::<(String, i64)>()?.into_iter().collect()))
    }

    /// Records the highest epoch of any shard. The maximum wins, whatever the order of writes.
    ///
    /// Errors: as [`Scylla::write_heartbeat`].
    pub async fn record_epoch(&self, epoch: u64) -> Result<(), StoreError> {
        let text = epoch.to_string();
        let timestamp = epoch as i64;
        self.client
            .write(&self.statements.put_chunk_with_timestamp, (EPOCHS, 0, text.as_bytes(), timestamp))
            .await
    }

    /// Waits for a heartbeat and returns the node that wrote it. Takes several seconds if no node is alive.
    pub async fn find_live_member(&self) -> Result<Option<String>, StoreError> {
        let before = self.heartbeats().await?;
        let ownership = self.read_ownership().await?;
        if ownership
            .as_ref()
            .and_then(|ownership| ownership.holder.as_deref())
            .is_none_or(|holder| holder == RECOVERY_HOLDER)
        {
            return Ok(None);
        }
        for _ in 0..HEARTBEAT_TIMEOUT_S {
            sleep(Duration::from_secs(1)).await;
            if let Some(node) = self.heartbeats().await?.newer_than(&before) {
                return Ok(Some(node.to_owned()));
            }
            // A standalone node renews its claim instead.
            if let Some(current) =
                self.read_ownership().await?.filter(|current| Some(current) != ownership.as_ref())
            {
                return Ok(current.node);
            }
        }
        Ok(None)
    }

    /// Fails if the transactions that nodes need do. On ScyllaDB, a restored Paxos table breaks them on each partition that it has a row for.
    pub async fn try_transactions(&self) -> Result<(), StoreError> {
        for (table, key, transaction) in TRANSACTION_PROBES {
            let transaction = self.client.prepare(transaction).await?;
            let query = format!("SELECT DISTINCT {key} FROM ks.{table} LIMIT {PROBED_PARTITIONS_MAX}");
            for partition in self.client.read_all::<(CqlValue,)>(&query).await? {
                self.client.compare_and_set(&transaction, partition).await.map_err(|error| {
                    unavailable(&format!(
                        "a transaction on table {table} failed: {error}. If the backup's `*$paxos` tables were loaded, drop the keyspace \
                         and restore it without them"
                    ))
                })?;
            }
        }
        Ok(())
    }

    /// Fails if a node serves the keyspace. Takes some seconds.
    pub async fn require_stopped(&self) -> Result<(), StoreError> {
        match self.find_live_member().await? {
            Some(node) => Err(unavailable(&format!(
                "node {node} of this cluster is running: stop all of its nodes first"
            ))),
            None => Ok(()),
        }
    }

    /// Reads the state of a keyspace whose cluster may have to be abandoned. Read-only.
    ///
    /// Errors: [`Unavailable`](StoreError::Unavailable), with what to do instead.
    pub async fn inspect_stranded(&self) -> Result<StrandedKeyspace, StoreError> {
        if self.cluster().await?.is_none() {
            return Err(unavailable("the keyspace belongs to no cluster: any node may be started on it"));
        }
        if self.read_value(EPOCHS).await?.is_none() {
            return Err(unavailable("the cluster has not recorded its epochs: run `rapport store recover`"));
        }
        self.last_owner().await
    }

    /// Like [`Self::inspect_stranded`], but the owner need not be a cluster.
    pub async fn last_owner(&self) -> Result<StrandedKeyspace, StoreError> {
        let ownership = self.read_ownership().await?;
        let ownership =
            ownership.ok_or_else(|| unavailable("the table ownership is empty: restore all tables first"))?;
        let recorded = self.read_value(EPOCHS).await?.and_then(|text| text.parse::<u64>().ok());
        let epoch = recorded.unwrap_or(0).max(ownership.epoch as u64);
        let founder = ownership.node.clone().unwrap_or_default();
        let shard_count = ownership.shard_count as u32;
        Ok(StrandedKeyspace { founder, epoch, next_epoch: epoch_above(epoch)?, shard_count, ownership })
    }

    /// Abandons the cluster: releases the keyspace so that the next claim is above all earlier epochs. First waits several seconds for
    /// heartbeats.
    ///
    /// Errors: [`Unavailable`](StoreError::Unavailable) if a member is alive or another claim came first;
    /// [`MaybeApplied`](StoreError::MaybeApplied) if the outcome is unknown, in which case inspect again.
    pub async fn abandon_cluster(&self, stranded: &StrandedKeyspace, at_ms: i64) -> Result<(), StoreError> {
        self.require_stopped().await?;
        self.replace_holder(&stranded.ownership, None, stranded.next_epoch, at_ms).await
    }

    /// Takes the keyspace from its stopped owner. No node can start until [`end_recovery`](Self::end_recovery), even after a crash.
    pub async fn begin_recovery(&self, owner: &StrandedKeyspace, at_ms: i64) -> Result<(), StoreError> {
        self.replace_holder(&owner.ownership, Some(RECOVERY_HOLDER), owner.next_epoch, at_ms).await
    }

    /// Releases the keyspace above the recorded epochs and the highest one found in its data.
    pub async fn end_recovery(
        &self,
        owner: &StrandedKeyspace,
        found_epoch: u64,
        at_ms: i64,
    ) -> Result<(), StoreError> {
        let ownership =
            OwnershipRow { epoch: owner.next_epoch as i64, heartbeat: 0, ..owner.ownership.clone() };
        self.replace_holder(&ownership, None, epoch_above(found_epoch.max(owner.epoch))?, at_ms).await
    }

    async fn replace_holder(
        &self,
        ownership: &OwnershipRow,
        holder: Option<&str>,
        epoch: u64,
        at_ms: i64,
    ) -> Result<(), StoreError> {
        let values = (epoch as i64, holder, "nobody", ownership.epoch, ownership.heartbeat);
        if !self.client.compare_and_set(&self.statements.claim, values).await? {
            return Err(unavailable("another node has just claimed the keyspace: check again"));
        }
        self.client.write(&self.statements.put_history, (epoch as i64, "nobody", "", at_ms)).await
    }

    async fn read_value(&self, name: &str) -> Result<Option<String>, StoreError> {
        let response = self.client.read(&self.statements.chunk, (name, 0)).await?;
        let row = response.maybe_first_row::<(Vec<u8>,)>()?;
        Ok(row.map(|(body,)| String::from_utf8_lossy(&body).into_owned()))
    }
}

/// Returns an epoch above any unrecorded successor of `epoch`.
fn epoch_above(epoch: u64) -> Result<u64, StoreError> {
    let next = Some(epoch + EPOCHS_UNRECORDED_MAX).filter(|next| next + EPOCHS_UNRECORDED_MAX < EPOCH_END);
    next.ok_or_else(|| unavailable("the epochs of this keyspace are used up"))
}

fn unavailable(reason: &str) -> StoreError {
    StoreError::Unavailable(reason.to_owned())
}
