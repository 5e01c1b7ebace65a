//! The job that runs this node's parts of each open scan. There is no coordinator: the node that finishes last ends the scan.

use super::PartGroup;
use super::part::ScanPart;
use super::registry::{self, LIST_KEY, Scan};
use crate::Core;
use cluster::{Epoch, OperatorRequest};
use futures_util::future::LocalBoxFuture;
use futures_util::{StreamExt, TryStreamExt, stream};
use node_api::job::ScanState;
use node_runtime::jobs::{Job, JobContext, JobResult, StopPhase};
use node_runtime::routing::cluster_change::change_cluster;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// How often a node compares its parts with its view of the cluster. This reads only memory.
const PLACEMENT_CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// The delay before a failed part is resumed.
const RETRY_AFTER: Duration = Duration::from_secs(2);

/// The behaviour of one kind of scan. A [`Feature`](crate::feature::Feature) lists its kinds.
pub struct ScanKind {
    /// Its name, which is stored with each scan.
    pub name: &'static str,
    /// Without side effects, checkpoints are stored about once a second. Otherwise every commit is stored.
    pub is_read_only: bool,
    /// Reads and commits the pages of one part, which is finished when this returns `Ok`. It may be dropped at any point, and is then
    /// called again from the stored checkpoint, perhaps on another node. So its side effects must be idempotent.
    pub run: for<'a> fn(&'a Core, &'a mut ScanPart) -> LocalBoxFuture<'a, JobResult>,
    /// Called at least once after a scan was completed or cancelled.
    pub on_end: Option<EndHook>,
}

type EndHook = for<'a> fn(&'a Core, &'a Scan) -> LocalBoxFuture<'a, JobResult>;

pub(crate) fn start_job(core: &Arc<Core>) {
    let job =
        Job::periodic("scans", PLACEMENT_CHECK_INTERVAL).watching(LIST_KEY).local().retry_after(RETRY_AFTER);
    let shared = Arc::clone(core);
    core.per_key(
        job.stops(StopPhase::BeforeHandover),
        async |core| {
            let open = registry::list_record(core).peek_or_default().await?.open;
            Ok(open.into_iter().map(|id| (id.clone(), id)).collect())
        },
        async move |_, job, id: &String| run_scan(&shared, job, id).await,
    );
}

pub(super) fn kind_of(core: &Core, scan: &Scan) -> Option<&'static ScanKind> {
    core.routes.features().iter().flat_map(|feature| feature.scans).find(|kind| kind.name == scan.kind)
}

async fn run_scan(core: &Arc<Core>, job: &JobContext, id: &str) -> JobResult {
    learn_activation(core, job).await;
    loop {
        let _read_below = job.record_may_have_changed();
        let Some(scan) = registry::record(core, id).peek().await?.map(Arc::new) else {
            return Ok(registry::close(core, id).await?);
        };
        let owned = scan.owned_parts(core);
        if !owned.is_empty() {
            let kind = kind_of(core, &scan).ok_or("this release lacks the scan's kind; cancel the scan")?;
            let group = Rc::new(PartGroup::new(job));
            let parts = stream::iter(&owned).map(|part| run_part(core, &group, kind, &scan, *part));
            parts.buffer_unordered(core.read_throttle.slot_count()).try_collect::<()>().await?;
            let current = registry::get(core, id).await?;
            if let Some(finished) = current.filter(|scan| scan.is_done() || scan.state != ScanState::Running)
            {
                registry::end(core, finished, ScanState::Complete).await?;
                return Ok(());
            }
        }
        job.idle().await;
        while scan.owned_parts(core) == owned && !job.record_may_have_changed() {
            job.idle().await;
        }
    }
}

/// Runs a part until it is finished or has moved to another node.
async fn run_part(
    core: &Arc<Core>,
    group: &Rc<PartGroup>,
    kind: &ScanKind,
    scan: &Arc<Scan>,
    (number, epoch): (usize, Epoch),
) -> JobResult {
    let _running = group.join();
    let moved = async {
        while scan.is_owned(core, number, epoch) {
            sleep(PLACEMENT_CHECK_INTERVAL).await;
        }
    };
    let work = async {
        let part = ScanPart::resume(core, group, scan, (number, epoch), kind.is_read_only).await?;
        let Some(mut part) = part else { return Ok(()) };
        // Check the state after loading the checkpoint, since checkpoints are deleted when a scan ends.
        if registry::record(core, &scan.id)
            .peek()
            .await?
            .is_none_or(|current| current.state != ScanState::Running)
        {
            return Ok(());
        }
        part.wait_for_playbook().await;
        (kind.run)(core, &mut part).await?;
        part.finish().await
    };
    tokio::select! {
        biased;
        () = moved => Ok(()),
        outcome = work => outcome,
    }
}

/// Waits until this node knows of every activation so far, including the one that may have caused the scan.
async fn learn_activation(core: &Core, job: &JobContext) {
    let cluster = core.node.ownership();
    if !cluster.is_standalone() {
        while change_cluster(cluster, OperatorRequest::ReadBarrier, None).await.is_err() {
            job.idle().await;
        }
    }
}
