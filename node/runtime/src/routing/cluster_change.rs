//! A change that all nodes of the cluster have to agree on: asked for here, whichever node leads.

use cluster::Handle;
use cluster::command::Ask;
use cluster::handle::Done;
use cluster::state::Refusal;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::timeout;

/// The cluster answers within a time of its own, which is shorter.
const ANSWER_WAIT_MAX: Duration = Duration::from_secs(10);

/// Asks the cluster for a change and waits until it is agreed. With `seen_version` the change is made only
/// while the agreed state has that version.
///
/// # Errors
/// Why the cluster refused, or that nobody knows whether it agreed.
pub async fn change_cluster(
    cluster: &Handle,
    change: Ask,
    seen_version: Option<u64>,
) -> Result<Done, Refusal> {
    let (answer, answered) = oneshot::channel();
    // The caller may have stopped waiting.
    cluster.ask_seen(change, seen_version, Box::new(move |result| drop(answer.send(result))));
    match timeout(ANSWER_WAIT_MAX, answered).await {
        Ok(Ok(result)) => result,
        Ok(Err(_)) | Err(_) => Err(Refusal::Unconfirmed),
    }
}
