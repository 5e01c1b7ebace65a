//! Routes that list what needs attention, and dismiss an item.

use crate::attention;
use actix_web::{HttpRequest, web};
use node_api::attention::{AttentionAnswer, DismissalBody};
use node_web::Core;
use node_web::access::caller::Caller;
use node_web::masks::TagMask;
use node_web::reply::{self, ApiResult};
use node_web::request::Body;

/// `GET /v1/attention`
pub async fn list(request: HttpRequest, core: web::Data<Core>) -> ApiResult<AttentionAnswer> {
    Ok(reply::json(&attention::list(&core, &TagMask::from_request(&request, &core)).await?))
}

/// `POST /v1/attention/dismissals`
///
/// # Errors
/// 409 `not_finalized`, and request and store errors.
pub async fn dismiss(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    body: Body<DismissalBody>,
) -> ApiResult<AttentionAnswer> {
    let body = body.read(&core).await?;
    attention::dismiss(&core, &body, caller.name()).await?;
    list(request, core).await
}
