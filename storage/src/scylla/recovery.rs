//! Disaster recovery after most voters have lost their disks. The keyspace holds all that a new cluster needs to take over.
//!
//! Members record heartbeats and the highest committed epoch. Abandoning a cluster checks that no member is alive, then releases
//! the keyspace above any epoch that can have been used, so the new owners' timestamps beat all stored and in-flight writes. For
//! bootstrapping, see `ownership`.

use super::ownership::OwnershipRow;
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

/// The state of a keyspace whose cluster is to be abandoned.
#[derive(Clone, Debug)]
pub struct Stranded {
    /// The node that founded the cluster.
    pub founder: String,
    /// The highest epoch that its members noted.
    pub epoch: u64,
    /// Above every epoch under which a shard can have had an owner.
    pub next_epoch: u64,
    held: OwnershipRow,
}

impl Scylla {
    /// Whether a quorum takes a write of this process: overwrites the node's sign of life. To be asked every two seconds by members of a
    /// cluster, which write nothing else regularly.
    ///
    /// Errors: no server, too few replicas, or a role that may only read.
    pub async fn takes_writes(&self, node: &str) -> Result<(), StoreError> {
        self.link.write(&self.statements.put_sign, (node, self.clock.now_s())).await
    }

    /// Who gave signs of life.
    ///
    /// Errors: the server did not answer.
    pub async fn signs(&self) -> Result<Signs, StoreError> {
        let answer = self.link.read(&self.statements.signs, ()).await?;
        let rows = answer.rows::<(String, i64)>().map_err(|error| outcome::of_shape(&error))?;
        let signs = rows.collect::<Result<_, _>>().map_err(|error| outcome::of_shape(&error))?;
        Ok(Signs(signs))
    }

    /// Records the highest epoch of any shard. The maximum wins, whatever the order of writes.
    ///
    /// Errors: as [`Scylla::takes_writes`].
    pub async fn record_epoch(&self, epoch: u64) -> Result<(), StoreError> {
        let (text, timestamp) = (epoch.to_string(), epoch as i64);
        self.link.write(&self.statements.put_marked_piece, (EPOCHS, 0, text.as_bytes(), timestamp)).await
    }

    /// A member that lives: waits for its next sign of life, some seconds where there is none.
    ///
    /// Errors: the server did not answer.
    pub async fn member_that_lives(&self) -> Result<Option<String>, StoreError> {
        let before = self.signs().await?;
        for _ in 0..SILENCE_S {
            sleep(Duration::from_secs(1)).await;
            if let Some(node) = self.signs().await?.newer_than(&before) {
                return Ok(Some(node.to_owned()));
            }
        }
        Ok(None)
    }

    /// Looks at the keyspace of a cluster that may have to be given up. Changes nothing.
    ///
    /// Errors: [`Unavailable`](StoreError::Unavailable), with what to do instead.
    pub async fn stranded(&self) -> Result<Stranded, StoreError> {
        let refused = |why: &str| StoreError::Unavailable(why.to_owned());
        let held = self.holder().await?.filter(OwnershipRow::is_a_clusters);
        let held =
            held.ok_or_else(|| refused("the keyspace belongs to no cluster: any node may be started on it"))?;
        let noted = self.read_value(EPOCHS).await?.and_then(|text| text.parse().ok());
        let epoch: u64 = noted.ok_or_else(|| {
            refused(
                "no member of the cluster has recorded its epochs: start its founder again, or use \
                another keyspace",
            )
        })?;
        let next_epoch = epoch.max(held.epoch as u64) + EPOCHS_UNRECORDED_MAX;
        if next_epoch + EPOCHS_UNRECORDED_MAX >= EPOCH_END {
            return Err(refused("the epochs of this keyspace are used up"));
        }
        let founder = held.node.clone().unwrap_or_default();
        Ok(Stranded { founder, epoch, next_epoch, held })
    }

    /// Gives the cluster up: the keyspace is nobody's, and the next claim of it is above all epochs of before. Waits some seconds for a
    /// sign of life first.
    ///
    /// Errors: [`Unavailable`](StoreError::Unavailable) when a member lives, naming it, or when somebody was faster;
    /// [`MaybeApplied`](StoreError::MaybeApplied) when the server did not say: look again.
    pub async fn give_up(&self, stranded: &Stranded, at_ms: i64) -> Result<(), StoreError> {
        if let Some(node) = self.member_that_lives().await? {
            return Err(StoreError::Unavailable(format!(
                "node {node} of this cluster is running: stop all of its nodes first"
            )));
        }
        let (epoch, held) = (stranded.next_epoch as i64, &stranded.held);
        let values = (epoch, None::<&str>, "nobody", held.epoch, held.beat);
        if !self.link.compare_and_set(&self.statements.claim, values).await? {
            return Err(StoreError::Unavailable(
                "another node has just claimed the keyspace: check again".into(),
            ));
        }
        self.link.write(&self.statements.put_history, (epoch, "nobody", "", at_ms)).await
    }

    async fn read_value(&self, name: &str) -> Result<Option<String>, StoreError> {
        let answer = self.link.read(&self.statements.piece, (name, 0)).await?;
        let row = answer.maybe_first_row::<(Vec<u8>,)>().map_err(|error| outcome::of_shape(&error))?;
        Ok(row.map(|(body,)| String::from_utf8_lossy(&body).into_owned()))
    }
}
