//! The routes of this crate.

use crate::admin;
use node_api::node_status::{ClusterAnswer, StatusAnswer};
use node_web::route;
use node_web::routes::{JsonObject, Route};

pub(crate) const ROUTES: &[Route] = &[
    route!(Get, "/v1/cluster", "showCluster", Operate, admin::cluster)
        .summary("The cluster as this node sees it.")
        .gives::<ClusterAnswer>(),
    route!(Get, "/healthz", "health", Health, admin::healthz)
        .summary("The process answers.")
        .gives::<StatusAnswer>(),
    route!(Get, "/readyz", "ready", Health, admin::readyz)
        .summary("Customers are served.")
        .gives::<StatusAnswer>()
        .errors(&[503]),
    route!(Get, "/metrics", "metrics", Metrics, admin::metrics)
        .summary("Metrics in the text format of Prometheus.")
        .gives_as::<String>("text/plain"),
    route!(Get, "/openapi.json", "openapi", Describe, admin::openapi)
        .summary("This description.")
        .gives::<JsonObject>(),
];
