//! The routes of this crate.

use crate::admin;
use node_web::route;
use node_web::routes::Route;

pub(crate) const ROUTES: &[Route] = &[
    route!(Get, "/v1/cluster", "showCluster", Operate, admin::cluster)
        .summary("Get the cluster's status as this node sees it."),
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
