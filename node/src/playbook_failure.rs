//! A node that can't compile the active playbook.
//!
//! A running node keeps its previous playbook, and only a few are evicted: if most nodes gave up their shards, the rest could not carry the load. A node that
//! starts has none, so it gets no shards, and drains those that it has kept. Both stay in the cluster, and accept a rollback.

use cluster::command::OperatorRequest;
use cluster::membership::Phase;
use node_api::limits::elide_middle;
use node_runtime::jobs::{Job, JobResult};
use node_runtime::routing::cluster_change::change_cluster;
use node_runtime::store::status_rows::{SHARE_EVERY, StatusRows};
use node_web::Core;
use std::cell::Cell;
use std::sync::Arc;
use tracing::error;

/// Each value is the text of a warning.
const ROWS: StatusRows = StatusRows { partition: "playbooks/failures" };

/// Records a failure, and logs it if it is new.
pub(crate) fn record(core: &Core, playbook_id: &str, diagnostics: &str) {
    let effect = match core.node.playbook() {
        Some(active) => format!("still decides with {}", active.playbook.id),
        None => "serves no customers".to_owned(),
    };
    let failure = format!(
        "{} can't compile the active playbook {playbook_id}, and {effect}: {}. Run `rapport playbook rollback ID`, or \
         install the release that published it",
        core.options.node_id,
        elide_middle(diagnostics.lines().next().unwrap_or_default().to_owned())
    );
    if core.node.playbook_failure().as_ref() != Some(&failure) {
        error!(playbook = playbook_id, diagnostics, "can't compile the active playbook");
        core.node.set_playbook_failure(Some(failure));
    }
}

/// The failures of all nodes.
pub(crate) async fn warnings(core: &Core) -> Vec<String> {
    let rows = ROWS.read_others(&*core.store, &core.router, (core.clock)()).await;
    let others = rows.iter().map(|row| String::from_utf8_lossy(&row.value).into_owned());
    core.node.playbook_failure().into_iter().chain(others).collect()
}

/// For members of a cluster.
pub(crate) fn start_job(core: &Arc<Core>) {
    let has_drained = Cell::new(false);
    core.on_every_node(Job::periodic("playbook_failure", SHARE_EVERY), async move |core, _| {
        if let Some(failure) = core.node.playbook_failure() {
            ROWS.share(&*core.store, &core.router, failure.into_bytes(), (core.clock)()).await?;
        }
        drain_without_playbook(core, &has_drained).await
    });
}

/// `has_drained` distinguishes this drain from an operator's, which must remain.
async fn drain_without_playbook(core: &Core, has_drained: &Cell<bool>) -> JobResult {
    let cluster = core.node.ownership();
    let node = cluster.node().clone();
    let is_active =
        cluster.view().state.members.get(&node).is_some_and(|member| member.phase == Phase::Active);
    if is_active && core.node.playbook().is_none() && core.node.playbook_failure().is_some() {
        // Set first, because an unconfirmed request may still take effect.
        has_drained.set(true);
        change_cluster(cluster, OperatorRequest::Drain { node }, None).await?;
    } else if has_drained.get() && core.node.check_ready().is_ok() {
        change_cluster(cluster, OperatorRequest::Undrain { node }, None).await?;
        has_drained.set(false);
    }
    Ok(())
}
