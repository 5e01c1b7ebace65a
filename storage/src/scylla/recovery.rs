//! Disaster recovery after a restore, or after most voters have lost their disks. The keyspace holds all that a new cluster needs to take over.
//!
//! Members record heartbeats and the highest committed epoch. Abandoning a cluster checks that no member is alive, then releases
//! the keyspace above any epoch that can have been used, so the new owners' timestamps beat all stored and in-flight writes. For
//! bootstrapping, see `ownership`.

use super::ownership::{OwnershipRow, RECOVERY};
use super::write_timestamp::EPOCH_END;
use super::{Scylla, outcome};
use crate::StoreError;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::sleep;

/// The cell that holds the highest epoch.
const EPOCHS: &str = "epochs";
/// The note of epochs is behind by the seconds in which a store took no writes; nobody agrees on so many owners of one shard in
/// that time.
const EPOCHS_UNRECORDED_MAX: u64 = 10_000;
/// Who gives no sign of life for so many seconds is not there. Members give one every two seconds; one that waits for a slow store may miss several.
pub(super) const SILENCE_S: u32 = 12;

/// The members that ever gave a sign of life, and when by the servers' clock, in seconds since 1970 in UTC. One that lives has given another
/// one a few seconds later.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Signs(BTreeMap<String, i64>);

impl Signs {
    /// A member that has given a sign since `before`.
    pub fn newer_than(&self, before: &Signs) -> Option<&str> {
        let (node, _) = self.0.iter().find(|(node, at)| before.0.get(*node) != Some(at))?;
        Some(node)
    }
}

/// The state of a keyspace whose owner is to be abandoned.
#[derive(Clone, Debug)]
pub struct Stranded {
    /// The node that founded the cluster.
    pub founder: String,
    /// The highest epoch that its members noted.
    pub epoch: u64,
    /// Above every epoch under which a shard can have had an owner.
    pub next_epoch: u64,
    pub shard_count: u32,
    held: OwnershipRow,
}

impl Scylla {
    /// Whether a quorum takes a write of this process: overwrites the node's sign of life. To be asked every two seconds by members of a
    /// cluster, which write nothing else regularly.
    ///
    /// Errors: no server, too few replicas, or a role that may only read.
    pub async fn takes_writes(&self, node: &str) -> Result<(), StoreError> {
        self.client.write(&self.statements.put_sign, (node, self.clock.now_s())).await
    }

    /// Who gave signs of life.
    ///
    /// Errors: the server did not answer.
    pub async fn signs(&self) -> Result<Signs, StoreError> {
        let answer = self.client.read(&self.statements.signs, ()).await?;
        let rows = answer.rows::<(String, i64)>().map_err(|error| outcome::decode_error(&error))?;
        let signs = rows.collect::<Result<_, _>>().map_err(|error| outcome::decode_error(&error))?;
        Ok(Signs(signs))
    }

    /// Records the highest epoch of any shard. The maximum wins, whatever the order of writes.
    ///
    /// Errors: as [`Scylla::takes_writes`].
    pub async fn record_epoch(&self, epoch: u64) -> Result<(), StoreError> {
        let (text, timestamp) = (epoch.to_string(), epoch as i64);
        self.client.write(&self.statements.put_marked_piece, (EPOCHS, 0, text.as_bytes(), timestamp)).await
    }

    /// A node that lives: waits for its next sign of life, some seconds where there is none.
    ///
    /// Errors: the server did not answer.
    pub async fn member_that_lives(&self) -> Result<Option<String>, StoreError> {
        let (before, held) = (self.signs().await?, self.holder().await?);
        if held.as_ref().and_then(|held| held.holder.as_deref()).is_none_or(|holder| holder == RECOVERY) {
            return Ok(None);
        }
        for _ in 0..SILENCE_S {
            sleep(Duration::from_secs(1)).await;
            if let Some(node) = self.signs().await?.newer_than(&before) {
                return Ok(Some(node.to_owned()));
            }
            // A standalone node renews its claim instead.
            if let Some(now) = self.holder().await?.filter(|now| Some(now) != held.as_ref()) {
                return Ok(now.node);
            }
        }
        Ok(None)
    }

    /// Fails if a node serves the keyspace. Takes some seconds.
    pub async fn require_stopped(&self) -> Result<(), StoreError> {
        match self.member_that_lives().await? {
            Some(node) => {
                Err(refused(&format!("node {node} of this cluster is running: stop all of its nodes first")))
            }
            None => Ok(()),
        }
    }

    /// Looks at the keyspace of a cluster that may have to be given up. Changes nothing.
    ///
    /// Errors: [`Unavailable`](StoreError::Unavailable), with what to do instead.
    pub async fn stranded(&self) -> Result<Stranded, StoreError> {
        if self.cluster().await?.is_none() {
            return Err(refused("the keyspace belongs to no cluster: any node may be started on it"));
        }
        if self.read_value(EPOCHS).await?.is_none() {
            return Err(refused("the cluster has not recorded its epochs: run `rapport store recover`"));
        }
        self.last_owner().await
    }

    /// The same for any owner.
    pub async fn last_owner(&self) -> Result<Stranded, StoreError> {
        let held = self.holder().await?;
        let held = held.ok_or_else(|| refused("the table ownership is empty: restore all tables first"))?;
        let recorded = self.read_value(EPOCHS).await?.and_then(|text| text.parse::<u64>().ok());
        let epoch = recorded.unwrap_or(0).max(held.epoch as u64);
        let (founder, shard_count) = (held.node.clone().unwrap_or_default(), held.shard_count as u32);
        Ok(Stranded { founder, epoch, next_epoch: epoch_above(epoch)?, shard_count, held })
    }

    /// Gives the cluster up: the keyspace is nobody's, and the next claim of it is above all epochs of before. Waits some seconds for a
    /// sign of life first.
    ///
    /// Errors: [`Unavailable`](StoreError::Unavailable) when a member lives, naming it, or when somebody was faster;
    /// [`MaybeApplied`](StoreError::MaybeApplied) when the server did not say: look again.
    pub async fn give_up(&self, stranded: &Stranded, at_ms: i64) -> Result<(), StoreError> {
        self.require_stopped().await?;
        self.replace_holder(&stranded.held, None, stranded.next_epoch, at_ms).await
    }

    /// Takes the keyspace from its stopped owner. No node can start until [`end_recovery`](Self::end_recovery), even after a crash.
    pub async fn begin_recovery(&self, owner: &Stranded, at_ms: i64) -> Result<(), StoreError> {
        self.replace_holder(&owner.held, Some(RECOVERY), owner.next_epoch, at_ms).await
    }

    /// Releases the keyspace above the recorded epochs and the highest one found in its data.
    pub async fn end_recovery(
        &self,
        owner: &Stranded,
        found_epoch: u64,
        at_ms: i64,
    ) -> Result<(), StoreError> {
        let held = OwnershipRow { epoch: owner.next_epoch as i64, beat: 0, ..owner.held.clone() };
        self.replace_holder(&held, None, epoch_above(found_epoch.max(owner.epoch))?, at_ms).await
    }

    async fn replace_holder(
        &self,
        held: &OwnershipRow,
        holder: Option<&str>,
        epoch: u64,
        at_ms: i64,
    ) -> Result<(), StoreError> {
        let values = (epoch as i64, holder, "nobody", held.epoch, held.beat);
        if !self.client.compare_and_set(&self.statements.claim, values).await? {
            return Err(refused("another node has just claimed the keyspace: check again"));
        }
        self.client.write(&self.statements.put_history, (epoch as i64, "nobody", "", at_ms)).await
    }

    async fn read_value(&self, name: &str) -> Result<Option<String>, StoreError> {
        let answer = self.client.read(&self.statements.piece, (name, 0)).await?;
        let row = answer.maybe_first_row::<(Vec<u8>,)>().map_err(|error| outcome::decode_error(&error))?;
        Ok(row.map(|(body,)| String::from_utf8_lossy(&body).into_owned()))
    }
}

/// An epoch above all that can have followed this one without being recorded.
fn epoch_above(epoch: u64) -> Result<u64, StoreError> {
    let next = Some(epoch + EPOCHS_UNRECORDED_MAX).filter(|next| next + EPOCHS_UNRECORDED_MAX < EPOCH_END);
    next.ok_or_else(|| refused("the epochs of this keyspace are used up"))
}

fn refused(why: &str) -> StoreError {
    StoreError::Unavailable(why.to_owned())
}
