//! The other members' part in a publication: they compile the playbook before it is committed, and learn of it before it is acknowledged.
//!
//! From then on their [fence](node_runtime::routing::activation_fence) holds calls back, for as long as the switch takes.

use crate::versions::build_features::check_build;
use crate::{PlaybookError, Playbooks};
use cluster::NodeId;
use cluster::options::Timings;
use futures_util::future::try_join_all;
use node_api::limits::elide_middle;
use node_runtime::jobs::Job;
use node_runtime::routing::Router;
use node_runtime::routing::relay::WorkKind;
use node_web::Core;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// A large catalogue takes seconds to compile.
const COMPILE_TIMEOUT: Duration = Duration::from_secs(15);
const SURVEY_PAUSE_MIN: Duration = Duration::from_millis(10);

pub(crate) fn start_job(core: &Arc<Core>) {
    if core.router.peers().is_none() {
        return;
    }

    core.serve_reports(WorkKind::Activation, |core| core.node.fence.agreed());
    core.on_every_node(Job::continuous("playbook_compile"), async |core, _| {
        let mut inbox = core.router.subscribe_relayed(WorkKind::Compile);
        while let Some((id, response)) = inbox.recv().await {
            let error = compile_error(core.state(), &String::from_utf8_lossy(&id)).await;
            // The publisher may have stopped waiting.
            let _ = response.send(error.unwrap_or_default().into_bytes());
        }
        Ok(())
    });
}

/// Leaves the playbook in the cache. A failure of the store says nothing about the playbook.
async fn compile_error(playbooks: &Playbooks, id: &str) -> Option<String> {
    let message = match playbooks.with_catalogue(id).await {
        Ok(playbook) => check_build(&playbook).err()?.to_string(),
        Err(PlaybookError::Unreadable(diagnostics)) => diagnostics,
        Err(_) => return None,
    };
    Some(elide_middle(message))
}

/// Fails if a member reports a compile error. A silent member does not prevent the publication.
pub(crate) async fn compile_everywhere(router: &Router, id: &str) -> Result<(), PlaybookError> {
    let compile = |node: NodeId| async move {
        let response = router.relay(&node, WorkKind::Compile, id.into(), COMPILE_TIMEOUT).await.ok();
        match response.filter(|error| !error.is_empty()) {
            Some(error) => {
                Err(PlaybookError::MemberFailed { node, error: String::from_utf8_lossy(&error).into() })
            }
            None => Ok(()),
        }
    };
    let all = try_join_all(running_peers(router).into_iter().map(compile));
    timeout(COMPILE_TIMEOUT, all).await.map_or(Ok(()), |result| result.map(drop))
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
