//! Enforces the change freeze of an [`Embedding`](node_runtime::embedding::Embedding).
//!
//! Customer calls, reads, drafts and dry runs go on.

use crate::Core;
use crate::access::rights::Right;
use crate::error::Problem;
use crate::routes::{Method, Route};
use actix_web::HttpRequest;
use node_runtime::embedding::EMBEDDER_HEADER;

/// Refuses a change during a freeze. A handler calls this if only its body tells whether the request publishes.
///
/// # Errors
/// 409 `read_only`, with the reason for the freeze.
pub fn require_unfrozen(core: &Core, request: &HttpRequest) -> Result<(), Problem> {
    match core.embedding.freeze_reason() {
        Some(reason) if !request.headers().contains_key(EMBEDDER_HEADER) => {
            Err(Problem::conflict("read_only", reason))
        }
        _ => Ok(()),
    }
}

/// Applies the freeze to the routes that publish, launch, pause or administer.
pub(crate) fn check_route(core: &Core, route: &Route, request: &HttpRequest) -> Result<(), Problem> {
    use Right::{Access, Hold, Identify, LoadAudiences, LoadConsents, Operate, Publish, Release};

    let is_covered = matches!(
        route.right,
        Publish | Hold | Release | LoadConsents | LoadAudiences | Identify | Operate | Access
    );
    if !is_covered || matches!(route.method, Method::Get | Method::Options) {
        return Ok(());
    }

    // A route without dry runs rejects this parameter.
    let is_dry_run = request.query_string().split('&').any(|parameter| parameter == "dry_run=true");
    if is_dry_run { Ok(()) } else { require_unfrozen(core, request) }
}
