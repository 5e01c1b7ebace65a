//! Cluster administration: shard ownership, the rebalancing plan, and changes that need consensus.
//!
//! Reads return this node's view and name the node. Changes are forwarded to the leader. An impossible change is rejected with the reason
//! and the command to use instead.

use crate::error::Problem;
use crate::file_erasure::pending;
use crate::reply::{self, ApiResult, JsonResponse};
use crate::{Core, path_parameter};
use actix_web::web;
use cluster::command::OperatorRequest;
use cluster::membership::Phase;
use cluster::{NodeId, Release, ShardId};
use node_api::cluster::{
    ClusterChangeAnswer, ClusterChangeQuery, ClusterVersionAnswer, MovePlanAnswer, MovePlanQuery,
    NodeVersionAnswer, ShardsAnswer, ShardsQuery,
};
use node_runtime::routing::cluster_change::change_cluster;
use node_runtime::version;

path_parameter!(VerbPath, "verb");
path_parameter!(NodePath, "node");
path_parameter!(ShardPath, "shard");

/// `GET /v1/cluster/plan`
///
/// # Errors
/// With `drain`: 400 `bad_node`, or a rejection by the cluster.
pub async fn plan(core: web::Data<Core>, query: web::Query<MovePlanQuery>) -> ApiResult<MovePlanAnswer> {
    let ownership = core.node.ownership();
    let (version, plan) = match &query.drain {
        Some(node) => ownership.plan_after(&OperatorRequest::Drain { node: node_id(node)? })?,
        None => ownership.plan(),
    };
    Ok(reply::json(&MovePlanAnswer::new(ownership.node(), version, &plan)))
}

/// `GET /v1/cluster/shards`
///
/// # Errors
/// 400 `bad_node` for a node that is not a member.
pub async fn shards(core: web::Data<Core>, query: web::Query<ShardsQuery>) -> ApiResult<ShardsAnswer> {
    let ownership = core.node.ownership();
    let state = &ownership.view().state;
    let owner = query.node.as_deref();
    if let Some(name) = owner {
        require_member(ownership, name)?;
    }
    Ok(reply::json(&ShardsAnswer::new(ownership.node(), state.version, &state.placement, owner)))
}

/// `GET /v1/cluster/version`
pub async fn show_version(core: web::Data<Core>) -> JsonResponse<ClusterVersionAnswer> {
    let ownership = core.node.ownership();
    let view = ownership.view();
    let members = view.state.members.iter().filter(|(_, member)| member.phase != Phase::Left);
    let nodes = Vec::from_iter(members.map(|(node, member)| {
        let release = if node == ownership.node() { version::release() } else { member.release.clone() };
        NodeVersionAnswer { node: node.to_string(), release: release.name, supported: release.version }
    }));
    let Release { version, name } = version::finalized(ownership);
    let finalized = nodes.iter().all(|node| node.supported <= version);
    reply::json(&ClusterVersionAnswer { version, release: name, finalized, nodes })
}

/// `POST /v1/cluster/{verb}`: freeze, thaw, finalize.
pub async fn change(
    core: web::Data<Core>,
    query: web::Query<ClusterChangeQuery>,
    VerbPath(verb): VerbPath,
) -> ApiResult<ClusterChangeAnswer> {
    let command = match verb.as_str() {
        "freeze" => OperatorRequest::Freeze,
        "thaw" => OperatorRequest::Thaw,
        "finalize" => return finalize(&core, &query).await,
        other => return Err(unknown_verb(other, "freeze, thaw and finalize")),
    };
    apply_change(&core, command, &query).await
}

/// `POST /v1/cluster/nodes/{node}/{verb}`: drain, undrain, remove, cordon, uncordon.
///
/// # Errors
/// 404 `unknown_verb`, 400 `bad_node`, or a rejection by the cluster.
pub async fn change_node(
    core: web::Data<Core>,
    query: web::Query<ClusterChangeQuery>,
    NodePath(node): NodePath,
    VerbPath(verb): VerbPath,
) -> ApiResult<ClusterChangeAnswer> {
    let node = node_id(&node)?;
    let command = match verb.as_str() {
        "drain" => OperatorRequest::Drain { node },
        "undrain" => OperatorRequest::Undrain { node },
        "remove" => return remove(&core, node, &query).await,
        "cordon" => OperatorRequest::Cordon { node },
        "uncordon" => OperatorRequest::Uncordon { node },
        other => return Err(unknown_verb(other, "drain, undrain, remove, cordon and uncordon")),
    };
    apply_change(&core, command, &query).await
}

/// `POST /v1/cluster/shards/{shard}/{verb}`: move, pause, unpause.
///
/// # Errors
/// 404 `unknown_verb`, 400 `bad_shard` or `bad_node`, or a rejection by the cluster.
pub async fn change_shard(
    core: web::Data<Core>,
    query: web::Query<ClusterChangeQuery>,
    ShardPath(shard): ShardPath,
    VerbPath(verb): VerbPath,
) -> ApiResult<ClusterChangeAnswer> {
    let shard = shard.parse().map(ShardId).map_err(|_| {
        Problem::bad_request(
            "bad_shard",
            format!("{shard} is not the number of a shard; `rapport shard list` shows them"),
        )
    })?;
    let command = match verb.as_str() {
        "move" => {
            let to = query.to.as_deref().ok_or_else(|| {
                Problem::bad_request("bad_node", "specify the shard's new owner with ?to=NODE")
            })?;
            OperatorRequest::Move { shard, to: node_id(to)? }
        }
        "pause" => OperatorRequest::Pause { shard },
        "unpause" => OperatorRequest::Unpause { shard },
        other => return Err(unknown_verb(other, "move, pause and unpause")),
    };
    apply_change(&core, command, &query).await
}

/// Returns when the new version is active on this node. The other nodes follow automatically, even if this one fails.
async fn finalize(core: &Core, query: &ClusterChangeQuery) -> ApiResult<ClusterChangeAnswer> {
    let ownership = core.node.ownership();
    if !ownership.is_standalone() {
        change_cluster(ownership, OperatorRequest::Finalize, query.seen).await?;
        version::advance(&*core.store, ownership).await.map_err(|_| cluster::Refusal::Unconfirmed)?;
    }
    Ok(reply::json(&ClusterChangeAnswer { state_version: ownership.view().state.version, warning: None }))
}

async fn remove(core: &Core, node: NodeId, query: &ClusterChangeQuery) -> ApiResult<ClusterChangeAnswer> {
    let command = OperatorRequest::Remove { node: node.clone() };
    let committed = change_cluster(core.node.ownership(), command, query.seen).await?;
    let warning = pending::end_for_member(core, node.as_str()).await;
    Ok(reply::json(&ClusterChangeAnswer { state_version: committed.version, warning }))
}

async fn apply_change(
    core: &Core,
    command: OperatorRequest,
    query: &ClusterChangeQuery,
) -> ApiResult<ClusterChangeAnswer> {
    let committed = change_cluster(core.node.ownership(), command, query.seen).await?;
    Ok(reply::json(&ClusterChangeAnswer { state_version: committed.version, warning: None }))
}

pub(super) fn require_member(ownership: &cluster::Handle, name: &str) -> Result<(), Problem> {
    let is_member = ownership.status().members.iter().any(|member| member.node.as_str() == name);
    if is_member || name == ownership.node().as_str() {
        return Ok(());
    }

    let detail = format!("{name} is not a node of this cluster; `rapport node list` shows them");
    Err(Problem::bad_request("bad_node", detail))
}

fn node_id(text: &str) -> Result<NodeId, Problem> {
    NodeId::new(text).ok_or_else(|| {
        Problem::bad_request(
            "bad_node",
            format!("{text} can't be a node's name; `rapport node list` shows them"),
        )
    })
}

fn unknown_verb(verb: &str, valid_verbs: &str) -> Problem {
    Problem::not_found("unknown_verb", format!("unknown action {verb}; the actions are {valid_verbs}"))
}
