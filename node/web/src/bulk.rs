//! Ends the bulk work of a request that nobody can rely on any more.

use crate::Core;
use crate::client_stream::ClientPresence;
use crate::error::Problem;
use actix_web::HttpRequest;
use actors::serving::error::TurnError;
use node_runtime::call_error::CallError;

/// Runs `work` until the request's client has gone, or this node's lease has lapsed.
///
/// A node that froze would otherwise finish the work when it thaws: on top of later imports, and reviving customers that were erased meanwhile.
pub async fn while_awaited<T>(
    core: &Core,
    request: &HttpRequest,
    work: impl Future<Output = Result<T, Problem>>,
) -> Result<T, Problem> {
    let is_awaited = || !request.conn_data().is_some_and(ClientPresence::has_left);
    core.router.while_leased(is_awaited, Box::pin(work)).await.unwrap_or_else(|| {
        let detail =
            "the client has closed its connection, or this node's lease has lapsed; send the rows again";
        Err(CallError::from(TurnError::MaybeApplied(detail.to_owned())).into())
    })
}
