//! The routes of this crate, and their handlers.

pub mod access;
pub mod audit;
pub mod cluster;
pub mod jobs;
pub mod load;

use crate::route;
use crate::routes::Route;

pub(crate) const ROUTES: &[Route] = &[
    route!(Get, "/v1/cluster/plan", "planCluster", Operate, cluster::plan)
        .summary("Get the rebalancing plan: which shards should move, where and why, as this node sees it.")
        .errors(&[400, 409, 503]),
    route!(Get, "/v1/cluster/shards", "listShards", Operate, cluster::shards)
        .summary("List shard owners, as this node sees them.")
        .errors(&[400]),
    route!(Get, "/v1/cluster/load", "showClusterLoad", Operate, load::show)
        .summary("Get the last minute's calls and turn time of each node and shard. Asks every member.")
        .errors(&[400]),
    route!(Get, "/v1/cluster/version", "showClusterVersion", Operate, cluster::show_version)
        .summary("Get the cluster version and each member's release."),
    route!(Post, "/v1/cluster/{verb}", "changeCluster", Operate, cluster::change)
        .summary(
            "freeze: shards move only when their owner is down. thaw: resumes rebalancing. finalize: \
             completes an upgrade, which then cannot be rolled back.",
        )
        .errors(&[400, 404, 409, 503]),
    route!(Post, "/v1/cluster/nodes/{node}/{verb}", "changeNode", Operate, cluster::change_node)
        .summary(
            "drain: moves the node's shards away. undrain. remove: removes it permanently. cordon: it \
             accepts no more shards. uncordon.",
        )
        .errors(&[400, 404, 409, 503]),
    route!(Post, "/v1/cluster/shards/{shard}/{verb}", "changeShard", Operate, cluster::change_shard)
        .summary("move: to the node named by `to`. pause: stays where it is. unpause.")
        .errors(&[400, 404, 409, 503]),
    route!(Get, "/v1/access/tokens", "listTokens", Access, access::list)
        .summary("List tokens with their owner, role, expiry and last use.")
        .errors(&[503]),
    route!(Post, "/v1/access/tokens", "createToken", Access, access::create)
        .summary("Create a token. It is shown only once; only its hash is stored.")
        .errors(&[400, 409, 413, 422, 503]),
    route!(Delete, "/v1/access/tokens/{id}", "revokeToken", Access, access::revoke)
        .summary("Revoke a token, on every node within seconds. Idempotent.")
        .errors(&[400, 404, 409, 503]),
    route!(Post, "/v1/access/tokens/{id}/rotate", "rotateToken", Access, access::rotate)
        .summary("Rotate a token. The old one stays valid for a day.")
        .errors(&[400, 404, 409, 503]),
    route!(Get, "/v1/audit", "listAudit", Audit, audit::list)
        .partial()
        .summary("Read the audit log, newest first: user, role, action, customer and result.")
        .errors(&[400, 503]),
    route!(Get, "/v1/jobs", "listJobs", Metrics, jobs::list).partial().summary(
        "The background jobs of this node with their state, lag and last error, and the cluster's scans.",
    ),
    route!(Get, "/v1/jobs/{id}", "showJob", Report, jobs::show)
        .summary("The progress of a partitioned scan, such as a count or a campaign run.")
        .errors(&[400, 404, 503]),
    route!(Post, "/v1/jobs/{id}/cancel", "cancelJob", Release, jobs::cancel)
        .summary("Stop a partitioned scan on all nodes. Has no effect on a scan that has ended.")
        .errors(&[400, 404, 503]),
];
