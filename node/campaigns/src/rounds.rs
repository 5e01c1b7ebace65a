//! Starts each run's rounds on time, and takes the results of their scans. One node does that for a run, and waits in between.

use super::metrics::RunMonitor;
use super::pass::KIND;
use super::registry::{INDEX_KEY, RunError, RunRegistry, is_over};
use super::rejects;
use super::run::{CampaignRun, RunStep};
use node_api::job::ScanState;
use node_delivery::gateway::holds::{HoldRegistry, run_key};
use node_runtime::jobs::{Job, JobContext, JobResult, StopPhase};
use node_web::Core;
use node_web::scan::{self, NewScan, Scan};
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;
use storage::ScanCursor;
use tracing::info;

/// How often a waiting run is compared with the clock and the holds. This reads only memory.
const CHECK_EVERY: Duration = Duration::from_millis(500);

/// Starts the job that has one instance for each open run.
pub(crate) fn start_job(core: &Arc<Core>) {
    core.singleton(Job::continuous("rejects_upgrade"), async |core, _| {
        Ok(rejects::ensure_upgraded(core).await?)
    });
    core.per_key(
        Job::periodic("campaigns", CHECK_EVERY)
            .watching(INDEX_KEY)
            .retry_after(CHECK_EVERY * 4)
            .stops(StopPhase::BeforeHandover),
        async |core| {
            Ok(registry(core).open_run_names().await?.into_iter().map(|run| (run_key(&run), run)).collect())
        },
        async |core, job, run: &String| start_rounds(core, job, run).await,
    );
}

pub fn registry(core: &Core) -> RunRegistry {
    RunRegistry::new(Arc::clone(&core.store))
}

/// What a run does now on this node: it also waits for a hold, and for a playbook.
pub fn step(core: &Core, run: &CampaignRun) -> RunStep {
    let (now, holds) = ((core.clock)(), core.node.holds());
    let Some(active) = core.node.playbook() else { return RunStep::Wait(now) };
    match run.next_step(now, &active.playbook) {
        RunStep::Ask if run.hold(&holds, &active.playbook).is_some() => RunStep::Wait(now),
        step => step,
    }
}

/// Changes a run, and has all nodes act on that.
pub async fn change(
    core: &Core,
    run: &str,
    edit: &(dyn Fn(&mut CampaignRun) -> Result<(), RunError> + Sync),
) -> Result<CampaignRun, RunError> {
    let changed = registry(core).update(run, edit).await?;
    announce(core, &changed).await?;
    Ok(changed)
}

/// Has all nodes act on a run as it is stored.
pub async fn announce(core: &Core, run: &CampaignRun) -> Result<(), RunError> {
    core.announce_change(INDEX_KEY);
    scan::notify_parts(core);
    publish_deadline(core, run).await
}

/// Ends a run if its end has come by its stored settings, which may be newer than the caller's.
pub async fn end_if_due(core: &Core, run: &str) -> JobResult<CampaignRun> {
    let (active, now) = (core.node.require_playbook()?, (core.clock)());
    let end = |run: &mut CampaignRun| {
        if let RunStep::End(why) = run.next_step(now, &active.playbook) {
            run.end(why);
        }
        Ok(())
    };
    Ok(change(core, run, &end).await?)
}

/// Takes the result of a scan that has ended.
pub async fn finish_pass(core: &Core, scan: &Scan) -> JobResult {
    let (active, now) = (core.node.require_playbook()?, (core.clock)());
    let finish = |run: &mut CampaignRun| {
        run.finish_pass(scan, now, &active.playbook.tenant.zone);
        Ok(())
    };
    change(core, run_of(scan), &finish).await?;
    Ok(())
}

/// The name of a scan's run.
pub fn run_of(scan: &Scan) -> &str {
    scan.params["run"].as_str().unwrap_or_default()
}

async fn start_rounds(core: &Core, job: &JobContext, name: &str) -> JobResult {
    let mut monitor = RunMonitor::new(name, (core.clock)());
    loop {
        let _read_below = job.record_may_have_changed();
        let run = registry(core).get(name).await?;
        // This repeats what a failed request may have left undone.
        publish_deadline(core, &run).await?;
        if is_over(&run) {
            registry(core).update(name, |_| Ok(())).await?;
            info!(run = name, "a campaign run has ended");
            return Ok(());
        }
        if let Some(id) = run.scan_id() {
            let (params, after) = (json!({"run": name}), run.cursor.clone().map(ScanCursor::from));
            let scan = scan::start(core, NewScan { id: &id, kind: KIND.name, params, after }).await?;
            if scan.state != ScanState::Running {
                finish_pass(core, &scan).await?;
                continue;
            }
        } else if run_is_due(core, &run) {
            begin_round(core, name).await?;
            continue;
        }
        job.idle().await;
        while !job.record_may_have_changed() && !run_is_due(core, &run) {
            monitor.update(core, &run).await;
            job.idle().await;
        }
    }
}

/// Whether a round is to begin, or the run to end. During a pass its parts end it.
fn run_is_due(core: &Core, run: &CampaignRun) -> bool {
    run.pass.is_none() && matches!(step(core, run), RunStep::Ask | RunStep::End(_))
}

async fn begin_round(core: &Core, name: &str) -> JobResult {
    let (active, now) = (core.node.require_playbook()?, (core.clock)());
    let begin = |run: &mut CampaignRun| {
        match run.next_step(now, &active.playbook) {
            RunStep::Ask if run.pass.is_none() => run.begin_round(),
            RunStep::End(why) => run.end(why),
            _ => {}
        }
        Ok(())
    };
    registry(core).update(name, begin).await?;
    Ok(())
}

async fn publish_deadline(core: &Core, run: &CampaignRun) -> Result<(), RunError> {
    if let Some(deadline) =
        run.deadline().filter(|deadline| core.node.holds().deadline(&run.run) != Some(deadline))
    {
        core.state::<HoldRegistry>()
            .set_run_deadline(&run.run, &deadline, (core.clock)(), &core.node)
            .await?;
    }
    Ok(())
}
