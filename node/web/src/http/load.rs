//! The recent load of nodes and shards, collected from all members.

use super::cluster::require_member;
use crate::Core;
use crate::reply::{self, ApiResult};
use actix_web::web;
use cluster::ShardId;
use node_api::cluster::ShardsQuery;
use node_api::load::{ClusterLoadAnswer, MissingLoadAnswer, NodeLoadAnswer, ShardLoadAnswer};
use node_runtime::routing::relay::WorkKind;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// `GET /v1/cluster/load`
///
/// # Errors
/// 400 `bad_node` for a node that is not a member.
pub async fn show(core: web::Data<Core>, query: web::Query<ShardsQuery>) -> ApiResult<ClusterLoadAnswer> {
    let ownership = core.node.ownership();
    let only_owner = query.node.as_deref();
    if let Some(name) = only_owner {
        require_member(ownership, name)?;
    }

    let mut nodes = Vec::new();
    let mut missing = Vec::new();
    let mut totals = BTreeMap::<ShardId, Counts>::new();
    for (node, report) in core.router.survey::<LoadReport>(WorkKind::ShardLoad).await {
        let node = node.to_string();
        match report {
            Ok(report) => nodes.push(report.add_to(&mut totals, node)),
            Err(error) => missing.push(MissingLoadAnswer { node, reason: error.to_string() }),
        }
    }

    let state = &ownership.view().state;
    let mut shards = Vec::new();
    for (shard, owner, _) in state.placement.owners() {
        let Some(counts) = totals.get(&shard) else { continue };
        if only_owner.is_none_or(|name| name == owner.as_str()) {
            shards.push(ShardLoadAnswer {
                shard: shard.0,
                node: owner.to_string(),
                paused: state.placement.paused().contains(&shard),
                calls: counts.calls,
                turn_ms: counts.turn_ms(),
            });
        }
    }
    shards.sort_by_key(|shard| Reverse(shard.calls));

    let node = ownership.node().to_string();
    Ok(reply::json(&ClusterLoadAnswer { node, state_version: state.version, nodes, shards, missing }))
}

/// What one node has served recently.
#[derive(Serialize, Deserialize)]
pub(crate) struct LoadReport {
    window_ms: u64,
    shards: Vec<(ShardId, Counts)>,
}

impl LoadReport {
    pub(crate) fn new(core: &Core) -> LoadReport {
        let load = core.node.load();
        let mut shards = Vec::new();
        for shard in load.shards {
            shards.push((
                shard.shard,
                Counts { calls: shard.calls, turn_us: shard.turn_time.as_micros() as u64 },
            ));
        }
        LoadReport { window_ms: load.window.as_millis() as u64, shards }
    }

    /// Adds the counts to those of each shard, and returns their sum for the node.
    fn add_to(self, totals: &mut BTreeMap<ShardId, Counts>, node: String) -> NodeLoadAnswer {
        let mut sum = Counts::default();
        for (shard, counts) in self.shards {
            sum.add(counts);
            totals.entry(shard).or_default().add(counts);
        }
        NodeLoadAnswer { node, window_ms: self.window_ms, calls: sum.calls, turn_ms: sum.turn_ms() }
    }
}

#[derive(Clone, Copy, Default, Serialize, Deserialize)]
struct Counts {
    calls: u64,
    turn_us: u64,
}

impl Counts {
    fn add(&mut self, other: Counts) {
        self.calls += other.calls;
        self.turn_us += other.turn_us;
    }

    fn turn_ms(self) -> f64 {
        self.turn_us as f64 / 1_000.0
    }
}
