//! The exclusive claim on a keyspace: one writing process at a time, each with its own epoch.
//!
//! Epochs are claimed by compare-and-set. The holder increments a heartbeat counter. A claimant that sees it unchanged for a full
//! lease, on its own monotonic clock, knows that the lease has expired. A cluster manages ownership itself: its first node claims
//! the keyspace permanently, starting above every earlier epoch.

use super::{Scylla, outcome};
use crate::StoreError;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How often a claimant looks whether the holder still lives.
const LOOK_EVERY: Duration = Duration::from_millis(250);

/// How the holder of a keyspace begins when it is a cluster, not one data directory.
const CLUSTER: &str = "cluster of ";

/// The holder of a keyspace whose recovery has begun and not ended.
pub(super) const RECOVERY: &str = "rapport store recover";

/// The beat of a cluster's claim once the cluster is there: it does not beat any further.
const FOUNDED: i64 = 1;

/// Who wants the shards.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Claimant {
    /// The node's name, for people.
    pub node: String,
    /// Identifies the node's data directory. Holding its lock proves that the previous process is dead, so there is no lease to
    /// wait for.
    pub holder: String,
    /// Into how many shards the customers are cut; what the first claimant said stays.
    pub shard_count: u32,
    /// How long a holder that has shown a sign of life may act on it, milliseconds.
    pub lease_ms: u64,
    /// How much longer a claimant waits, because clocks run at different speeds, milliseconds.
    pub drift_margin_ms: u64,
    /// Now, milliseconds since 1970 in UTC, for the history.
    pub at_ms: i64,
}

impl Claimant {
    /// The same for the whole cluster that this node is about to found: held by no process, so not to be outlived.
    #[must_use]
    pub fn for_its_cluster(self) -> Claimant {
        Claimant { holder: format!("{CLUSTER}{}", self.holder), ..self }
    }
}

/// A claim that was granted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Claim {
    /// Nobody else ever had or will have this epoch.
    pub epoch: u64,
    /// As the first claimant said.
    pub shard_count: u32,
    beat: i64,
}

/// What is written of the holder.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct OwnershipRow {
    pub epoch: i64,
    pub beat: i64,
    pub holder: Option<String>,
    pub node: Option<String>,
    pub shard_count: i32,
}

impl OwnershipRow {
    pub fn is_a_clusters(&self) -> bool {
        self.holder.as_ref().is_some_and(|holder| holder.starts_with(CLUSTER))
    }
}

impl Scylla {
    /// Claims all shards under a new epoch. Waits out the lease of a holder that shows no sign of life.
    ///
    /// Errors: [`Unavailable`](StoreError::Unavailable) when another node holds them and lives, naming it;
    /// [`MaybeApplied`](StoreError::MaybeApplied) when the server did not say: claim again.
    pub async fn claim(&self, claimant: &Claimant) -> Result<Claim, StoreError> {
        let held = self.held(claimant).await?;
        if held.holder.as_deref() == Some(RECOVERY) {
            let why = format!("the keyspace's recovery has not finished: wait, or run `{RECOVERY}` again");
            return Err(StoreError::Unavailable(why));
        } else if held.is_a_clusters() {
            refuse_for_cluster(&held, claimant)?;
        } else if claimant.holder.starts_with(CLUSTER) && self.has_held(&claimant.holder).await? {
            // The new cluster would get the abandoned one's id and accept its members' messages.
            return Err(StoreError::Unavailable(
                "this data directory created the cluster that was abandoned: start this node with an empty \
                 --data-dir"
                    .into(),
            ));
        }
        if !is_free(&held, claimant) {
            self.outlive(&held, claimant).await?;
        }
        let (epoch, statements) = (held.epoch + 1, &self.statements);
        let values = (epoch, &*claimant.holder, &*claimant.node, held.epoch, held.beat);
        let mut failing_since = None;
        let is_claimed = loop {
            match self.client.compare_and_set(&statements.claim, values).await {
                Ok(is_applied) if is_applied || failing_since.is_none() => break is_applied,
                // An earlier attempt may have been applied, and its answer lost.
                Ok(_) => {
                    let is_ours = |now: OwnershipRow| {
                        now.epoch == epoch && now.holder.as_ref() == Some(&claimant.holder)
                    };
                    break self.holder().await?.is_some_and(is_ours);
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
        Ok(Claim { epoch: epoch as u64, shard_count: held.shard_count as u32, beat: 0 })
    }

    /// Sends a heartbeat. Returns `false` if another node has taken the shards, which ends this claim permanently.
    ///
    /// After an error, the lease keeps its previous expiry.
    pub async fn renew(&self, claim: &mut Claim) -> Result<bool, StoreError> {
        // Before anything is sent: a sign that was taken without a word, repeated, would be no sign to a claimant.
        claim.beat += 1;
        self.client.compare_and_set(&self.statements.renew, (claim.beat, claim.epoch as i64)).await
    }

    /// Gives the shards back, so that the next claimant need not wait.
    ///
    /// Errors: the server did not say; then the next one waits.
    pub async fn release(&self, claim: &Claim) -> Result<(), StoreError> {
        self.client.compare_and_set(&self.statements.release, (claim.epoch as i64,)).await.map(drop)
    }

    /// The cluster that the keyspace belongs to, as its founder claimed it: no other claim has this text. `None`: a single
    /// node's, or nobody's.
    ///
    /// Errors: the server did not answer.
    pub async fn cluster(&self) -> Result<Option<String>, StoreError> {
        let held = self.holder().await?.filter(OwnershipRow::is_a_clusters);
        Ok(held.and_then(|held| held.holder))
    }

    /// Notes that the cluster which claimed the keyspace is there. Repeating it changes nothing.
    ///
    /// Errors: the server did not say; noted again by the next member that starts.
    pub async fn record_founded(&self) -> Result<(), StoreError> {
        match self.holder().await? {
            Some(held) if held.is_a_clusters() && held.beat < FOUNDED => {
                self.client.compare_and_set(&self.statements.renew, (FOUNDED, held.epoch)).await.map(drop)
            }
            _ => Ok(()),
        }
    }

    /// Who began which epoch, the latest first, at most 100: (epoch, node, claimed_at_ms).
    ///
    /// Errors: the server did not answer.
    pub async fn ownership_history(&self) -> Result<Vec<(u64, String, i64)>, StoreError> {
        let answer = self.client.read(&self.statements.history, ()).await?;
        let rows = answer.rows::<(i64, String, i64)>().map_err(|error| outcome::decode_error(&error))?;
        let row = |row: Result<(i64, String, i64), _>| {
            row.map(|(epoch, node, at_ms)| (epoch as u64, node, at_ms))
                .map_err(|error| outcome::decode_error(&error))
        };
        rows.map(row).collect()
    }

    /// What is written of the holder; the first claimant ever writes the row it reads.
    async fn held(&self, claimant: &Claimant) -> Result<OwnershipRow, StoreError> {
        if let Some(held) = self.holder().await? {
            return Ok(held);
        }
        let shard_count = i32::try_from(claimant.shard_count).unwrap_or(i32::MAX);
        let mut failing_since = None;
        while let Err(error) =
            self.client.compare_and_set(&self.statements.put_first_ownership, (shard_count,)).await
        {
            self.client.pause_or_fail(error, &mut failing_since).await?;
        }
        let missing = || StoreError::Unavailable("the ownership row can't be read back; try again".into());
        self.holder().await?.ok_or_else(missing)
    }

    async fn has_held(&self, holder: &str) -> Result<bool, StoreError> {
        let answer = self.client.read(&self.statements.holders, ()).await?;
        let mut rows = answer.rows::<(String,)>().map_err(|error| outcome::decode_error(&error))?;
        Ok(rows.any(|row| row.is_ok_and(|(known,)| known == holder)))
    }

    pub(super) async fn holder(&self) -> Result<Option<OwnershipRow>, StoreError> {
        type Columns = (i64, i64, Option<String>, Option<String>, i32);
        let answer = self.client.read(&self.statements.ownership, ()).await?;
        let row = answer.maybe_first_row::<Columns>().map_err(|error| outcome::decode_error(&error))?;
        Ok(row.map(|(epoch, beat, holder, node, shard_count)| OwnershipRow {
            epoch,
            beat,
            holder,
            node,
            shard_count,
        }))
    }

    /// Waits until the holder's lease has certainly run out; an error when it lives.
    async fn outlive(&self, held: &OwnershipRow, claimant: &Claimant) -> Result<(), StoreError> {
        let node = held.node.as_deref().unwrap_or("another node");
        let wait_ms = claimant.lease_ms + claimant.drift_margin_ms;
        tracing::info!(%node, wait_ms, "waiting to see whether the current shard owner is alive");
        let until = Instant::now() + Duration::from_millis(wait_ms);
        while Instant::now() < until {
            sleep(LOOK_EVERY).await;
            match self.holder().await? {
                Some(now) if now.epoch == held.epoch && now.beat == held.beat => {
                    if is_free(&now, claimant) {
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

/// Only who founds a cluster may claim again for it, and only as long as it is not founded: afterwards it lives on its members'
/// disks, and one of them that lost its own must not begin another one on the same customers.
fn refuse_for_cluster(held: &OwnershipRow, claimant: &Claimant) -> Result<(), StoreError> {
    let why = if held.holder.as_ref() != Some(&claimant.holder) {
        "the keyspace belongs to a cluster: start this node with --peer and with --join HOST:PORT of one of its nodes, or use \
         another --keyspace"
    } else if held.beat >= FOUNDED {
        "the cluster of this keyspace was created from this data directory, which no longer has its state: \
         `rapport node remove` its member at another node, then start this node with --join and an empty \
         --data-dir"
    } else {
        return Ok(());
    };
    Err(StoreError::Unavailable(why.into()))
}

fn is_free(held: &OwnershipRow, claimant: &Claimant) -> bool {
    held.holder.as_ref().is_none_or(|holder| *holder == claimant.holder)
}
