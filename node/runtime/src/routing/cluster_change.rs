//! Proposes a change to the cluster's consensus state, from any node.

use crate::effects;
use cluster::Handle;
use cluster::command::OperatorRequest;
use cluster::handle::RequestApplied;
use cluster::state::Refusal;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::timeout;

/// A backstop: the cluster's own timeout is shorter.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);

/// Proposes a change and waits until it is committed. With `seen_version`, the change applies only if the consensus state still has that
/// version.
///
/// # Errors
/// The reason for the rejection, or `Refusal::Unconfirmed` if the outcome is unknown.
pub async fn change_cluster(
    cluster: &Handle,
    change: OperatorRequest,
    seen_version: Option<u64>,
) -> Result<RequestApplied, Refusal> {
    let is_read = matches!(change, OperatorRequest::ReadBarrier);
    let (sender, receiver) = oneshot::channel();
    // The caller may have stopped waiting.
    cluster.submit_at_version(change, seen_version, Box::new(move |result| drop(sender.send(result))));
    let result = match timeout(RESPONSE_TIMEOUT, receiver).await {
        Ok(Ok(result)) => result,
        Ok(Err(_)) | Err(_) => Err(Refusal::Unconfirmed),
    };

    if !is_read && matches!(result, Ok(_) | Err(Refusal::Unconfirmed)) {
        effects::record();
    }
    result
}
