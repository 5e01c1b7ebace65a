//! The other members' part in a publication: they compile the playbook before it is committed, and learn of it before it is acknowledged.
//!
//! From then on their [fence](node_runtime::routing::activation_fence) holds calls back, for as long as the switch takes.

use crate::versions::build_features::check_build;
use crate::{PlaybookError, Playbooks};
use cluster::NodeId;
use cluster::options::Timings;
use cluster::state::Refusal;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use node_api::limits::elide_middle;
use node_runtime::jobs::Job;
use node_runtime::routing::Router;
use node_runtime::routing::relay::{RelayedWork, WorkKind};
use node_web::Core;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tracing::warn;

/// How long a publication waits for every member. A large catalogue takes seconds to compile.
const COMPILE_TIMEOUT: Duration = Duration::from_secs(15);
/// How long it waits for a majority, which must be able to evict the others.
const MAJORITY_TIMEOUT: Duration = Duration::from_secs(120);
/// The pause before silent members are asked again.
const COMPILE_RETRY_PAUSE: Duration = Duration::from_secs(1);
const SURVEY_PAUSE_MIN: Duration = Duration::from_millis(10);

pub(crate) fn start_job(core: &Arc<Core>) {
    if core.router.peers().is_none() {
        return;
    }

    core.serve_reports(WorkKind::Activation, |core| core.node.fence.agreed());
    core.on_every_node(Job::continuous("playbook_compile"), async |core, _| {
        let mut inbox = core.router.subscribe_relayed(WorkKind::Compile);
        while let Some(RelayedWork { bytes: id, reply, .. }) = inbox.recv().await {
            // It would delay those that are still awaited. One that has begun is finished, so that a retry finds it in the cache.
            if reply.is_closed() {
                continue;
            }
            match compile_error(core.state(), &String::from_utf8_lossy(&id)).await {
                // The publisher may have stopped waiting.
                Ok(error) => drop(reply.send(error.unwrap_or_default().into_bytes())),
                // Any response would count as a success or as a compile error.
                Err(error) => warn!(%error, "could not read a playbook that is about to be activated"),
            }
        }
        Ok(())
    });
}

/// Leaves the playbook in the cache. An `Err` says nothing about the playbook.
async fn compile_error(playbooks: &Playbooks, id: &str) -> Result<Option<String>, PlaybookError> {
    let message = match playbooks.with_catalogue(id).await {
        Ok(playbook) => check_build(&playbook).err().map(|error| error.to_string()),
        Err(PlaybookError::Unreadable(diagnostics)) => Some(diagnostics),
        Err(error) => return Err(error),
    };
    Ok(message.map(elide_middle))
}

/// Waits until a majority of the running members, this one included, have compiled a playbook. Returns those that have not.
///
/// # Errors
/// [`PlaybookError::MemberFailed`], [`PlaybookError::MembersLate`] and [`PlaybookError::Refused`].
pub(crate) async fn compile_everywhere(router: &Router, id: &str) -> Result<Vec<String>, PlaybookError> {
    let compile = async |node| router.relay(&node, WorkKind::Compile, id.into(), COMPILE_TIMEOUT).await.ok();
    let has_leader = || router.node().ownership().view().leader.is_some();
    wait_for_majority(|| running_peers(router), has_leader, compile).await
}

/// `compile` returns a member's compile error, which is empty after a success. `None` is silence.
async fn wait_for_majority(
    running_peers: impl Fn() -> Vec<NodeId>,
    has_leader: impl Fn() -> bool,
    compile: impl AsyncFn(NodeId) -> Option<Vec<u8>>,
) -> Result<Vec<String>, PlaybookError> {
    let deadline = Instant::now() + MAJORITY_TIMEOUT;
    let mut compiled = BTreeSet::new();
    loop {
        let peers = running_peers();
        let late = |compiled: &BTreeSet<NodeId>| {
            Vec::from_iter(peers.iter().filter(|node| !compiled.contains(*node)).cloned())
        };

        let ask = async |node: NodeId| (node.clone(), compile(node).await);
        let mut responses = FuturesUnordered::from_iter(late(&compiled).into_iter().map(ask));
        let round_end = deadline.min(Instant::now() + COMPILE_TIMEOUT);
        while let Ok(Some((node, response))) = timeout_at(round_end, responses.next()).await {
            match response {
                Some(error) if error.is_empty() => drop(compiled.insert(node)),
                Some(error) => {
                    let error = String::from_utf8_lossy(&error).into();
                    return Err(PlaybookError::MemberFailed { node, error });
                }
                None => {}
            }
        }

        let late = Vec::from_iter(late(&compiled).iter().map(NodeId::to_string));
        if late.len() * 2 <= peers.len() {
            return Ok(late);
        }
        // Without a leader, dead members still count as running, and nothing could be committed.
        if !has_leader() {
            return Err(PlaybookError::Refused(Refusal::NoLeader));
        }
        if Instant::now() + COMPILE_RETRY_PAUSE >= deadline {
            return Err(PlaybookError::MembersLate(late));
        }
        sleep(COMPILE_RETRY_PAUSE).await;
    }
}

/// Waits until every ready member knows of this node's latest activation. That takes one lease at most, because a lease that is granted
/// after a commit is valid only once the commit is applied.
pub(crate) async fn wait_until_known(router: &Router) {
    let Some(activation) = router.node().fence.agreed() else { return };
    let ask_until_known = async {
        let mut unaware = running_peers(router);
        let mut pause = SURVEY_PAUSE_MIN;
        while !unaware.is_empty() {
            sleep(pause).await;
            pause *= 2;
            for (node, report) in router.survey::<Option<u64>>(WorkKind::Activation).await {
                if report.is_ok_and(|known| known >= Some(activation)) {
                    unaware.retain(|other| *other != node);
                }
            }
        }
    };

    let Timings { lease_ms, margin_ms, .. } = Timings::default();
    let _ = timeout(Duration::from_millis(lease_ms + margin_ms), ask_until_known).await;
}

fn running_peers(router: &Router) -> Vec<NodeId> {
    let view = router.node().ownership().view();
    let running =
        view.state.members.iter().filter(|(node, member)| **node != view.node && member.phase.is_up());
    running.map(|(node, _)| node.clone()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each peer `n0`, `n1`, … has compiled after so many seconds. Returns the outcome, and the seconds that it took.
    async fn publish(ready_after_s: &[u64]) -> (String, u64) {
        let began = Instant::now();
        let peers = Vec::from_iter((0..ready_after_s.len()).filter_map(|n| NodeId::new(&format!("n{n}"))));
        let compile = async |node: NodeId| {
            let number = peers.iter().position(|peer| *peer == node)?;
            tokio::time::sleep_until(began + Duration::from_secs(ready_after_s[number])).await;
            Some(Vec::new())
        };

        let outcome = match wait_for_majority(|| peers.clone(), || true, compile).await {
            Ok(late) => format!("late: {}", late.join(", ")),
            Err(PlaybookError::MembersLate(late)) => format!("refused: {}", late.join(", ")),
            Err(error) => panic!("{error}"),
        };
        (outcome, began.elapsed().as_secs())
    }

    #[tokio::test(start_paused = true)]
    async fn a_publication_waits_for_a_majority_and_names_the_others() {
        for (ready_after_s, outcome, seconds) in [
            (&[][..], "late: ", 0),
            (&[1, 2], "late: ", 2),
            (&[1, 999], "late: n1", 15),
            (&[40, 40], "late: ", 40),
            (&[999, 999], "refused: n0, n1", 120),
            // Half is no majority.
            (&[999], "refused: n0", 120),
            (&[1, 999, 999], "refused: n1, n2", 120),
            (&[1, 1, 999, 999], "late: n2, n3", 15),
        ] {
            assert_eq!(publish(ready_after_s).await, (outcome.to_owned(), seconds), "{ready_after_s:?}");
        }
    }
}
