//! The routes of this crate.

use crate::{admin, bundle, health_check};
use node_web::route;
use node_web::routes::Route;

pub(crate) const ROUTES: &[Route] = &[
    route!(Get, "/v1/cluster", "showCluster", Operate, admin::cluster)
        .summary("Get the cluster's status as this node sees it."),
    route!(Get, "/v1/cluster/health", "checkCluster", Operate, health_check::check).summary(
        "Ask every member for its health, and name each problem with its remedy. The status is 200 with problems too.",
    ),
    route!(Get, "/v1/cluster/bundle", "collectSupportBundle", Operate, bundle::collect).summary(
        "Collect the status, options, metrics and recent warnings of all members, without secrets or customer data.",
    ),
    route!(Get, "/healthz", "health", Health, admin::healthz)
        .summary("Liveness probe: the process responds."),
    route!(Get, "/readyz", "ready", Health, admin::readyz)
        .summary("Readiness probe: the node serves customers.")
        .errors(&[503]),
    route!(Get, "/metrics", "metrics", Metrics, admin::metrics)
        .summary("Get metrics in the Prometheus text format.")
        .responds_with::<String>("text/plain"),
    route!(Get, "/openapi.json", "openapi", Describe, admin::openapi).summary("Get this OpenAPI document."),
];
