//! The background jobs of this node and the scans of the cluster, for operators.

use crate::reply::{self, ApiResult, JsonResponse};
use crate::scan::{self, Scan};
use crate::{Core, path_parameter};
use actix_web::web;
use node_api::job::{JobsAnswer, ScanAnswer};
use std::time::Duration;
use tokio::time::timeout;

path_parameter!(JobPath, "id", "the job's id");

/// How long the list waits for the store. Operators need the node's own jobs most when the store is down.
const STORE_TIMEOUT: Duration = Duration::from_secs(5);

/// `GET /v1/jobs`
pub async fn list(core: web::Data<Core>) -> JsonResponse<JobsAnswer> {
    let scans = timeout(STORE_TIMEOUT, scan::list(&core)).await.ok().and_then(Result::ok);
    let scans = scans.map(|scans| scans.iter().map(Scan::to_response).collect());
    reply::json(&JobsAnswer { node: core.options.node_id.clone(), jobs: core.jobs.statuses(), scans })
}

/// `GET /v1/jobs/{id}`
pub async fn show(core: web::Data<Core>, JobPath(id): JobPath) -> ApiResult<ScanAnswer> {
    Ok(reply::json(&scan::get(&core, &id).await?.ok_or_else(|| scan::not_found(&id))?.to_response()))
}

/// `POST /v1/jobs/{id}/cancel`
pub async fn cancel(core: web::Data<Core>, JobPath(id): JobPath) -> ApiResult<ScanAnswer> {
    Ok(reply::json(&scan::cancel(&core, &id).await?.ok_or_else(|| scan::not_found(&id))?.to_response()))
}
