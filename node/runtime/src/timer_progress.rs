//! How far the customers' timers have fired, across the cluster.
//!
//! Each node keeps one row with the time before its next timer. That time may be an hour ahead, so an idle node rarely writes. A row is
//! valid only for the shards and epochs that it was written for: a new owner of a shard has to read its timers first.

use crate::routing::NodeState;
use cluster::{NodeId, Placement};
use playbook::Timestamp;
use playbook::base::msgpack;
use playbook::base::splitmix::SplitMix64;
use playbook::base::timestamp::DAY_MS;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use storage::{Row, RowRange, Store, StoreError};

const PARTITION: &str = "timers/progress";
/// Removes the rows of former members.
const ROW_TTL_MS: i64 = 7 * DAY_MS;

/// The value of a node's row.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct TimerProgress {
    /// A hash of the node's shards and their epochs.
    shards: u64,
    fired_until: Timestamp,
}

/// Keeps this node's row up to date.
#[derive(Clone, Copy, Debug, Default)]
pub struct Reporter {
    stored: Option<TimerProgress>,
    /// How far the timers have actually got. One that is later set for an earlier time does not take that back, or some node of a large
    /// cluster would always be behind.
    reached: Option<TimerProgress>,
}

/// The node whose timers are furthest behind.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SlowestNode {
    pub node: NodeId,
    /// [`Timestamp::MIN`] if that is not known yet.
    pub fired_until: Timestamp,
}

impl Reporter {
    /// Writes the row if its time is wrong or has passed.
    pub async fn report(
        &mut self,
        store: &dyn Store,
        node: &NodeState,
        now: Timestamp,
    ) -> Result<(), StoreError> {
        let placement = node.ownership().placement();
        let id = node.ownership().node();
        let Some(shards) = shard_hashes(&placement).remove(id) else { return Ok(()) };
        let mut fired_until = node.timers_fired_until(&placement);
        if let Some(reached) = self.reached.filter(|reached| reached.shards == shards) {
            fired_until = fired_until.max(reached.fired_until);
        }
        self.reached = Some(TimerProgress { shards, fired_until: fired_until.min(now) });

        let is_valid = |stored: TimerProgress| {
            stored.shards == shards && (now.min(fired_until)..=fired_until).contains(&stored.fired_until)
        };
        if self.stored.is_some_and(is_valid) {
            return Ok(());
        }

        let progress = TimerProgress { shards, fired_until };
        let previous = store.rows(RowRange::single(PARTITION, id.as_str()), now.ms()).await?;
        let row = Row {
            partition: PARTITION.to_owned(),
            key: id.to_string(),
            version: previous.first().map_or(0, |row| row.version + 1).max(now.ms() * 1_000),
            value: msgpack::to_vec_named(&progress),
            expires_at_ms: Some(now.ms() + ROW_TTL_MS),
        };
        store.write_rows(vec![row], now.ms()).await?;
        self.stored = Some(progress);
        Ok(())
    }
}

/// Compares all owners of shards.
pub async fn slowest_node(
    store: &dyn Store,
    node: &NodeState,
    now: Timestamp,
) -> Result<SlowestNode, StoreError> {
    let view = node.ownership().view();
    let local = node.ownership().node();
    let placement = &view.state.placement;
    let mut slowest = SlowestNode { node: local.clone(), fired_until: node.timers_fired_until(placement) };

    let mut others = shard_hashes(placement);
    others.remove(local);
    if others.is_empty() {
        return Ok(slowest);
    }

    let rows = store.rows(RowRange::all(PARTITION), now.ms()).await?;
    let values: BTreeMap<&str, &[u8]> = rows.iter().map(|row| (&*row.key, &*row.value)).collect();
    for (id, shards) in others {
        let progress =
            values.get(id.as_str()).and_then(|value| msgpack::from_slice::<TimerProgress>(value).ok());
        let fired_until = match progress {
            Some(progress) if progress.shards == shards => progress.fired_until,
            _ => Timestamp::MIN,
        };
        if fired_until < slowest.fired_until {
            slowest = SlowestNode { node: id.clone(), fired_until };
        }
    }
    Ok(slowest)
}

fn shard_hashes(placement: &Placement) -> BTreeMap<&NodeId, u64> {
    let mut hashes = BTreeMap::new();
    for (shard, node, epoch) in placement.owners() {
        *hashes.entry(node).or_default() ^= SplitMix64::spread((u64::from(shard.0) << 32) ^ epoch.0);
    }
    hashes
}
