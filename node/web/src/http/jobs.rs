//! The background jobs of this node, for operators.

use crate::{Core, reply};
use actix_web::{HttpResponse, web};
use node_api::job::JobsAnswer;

/// `GET /v1/jobs`
pub async fn list(core: web::Data<Core>) -> HttpResponse {
    reply::json(&JobsAnswer { node: core.options.node_id.clone(), jobs: core.jobs.statuses() })
}
