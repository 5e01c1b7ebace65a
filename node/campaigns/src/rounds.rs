//! Starts each run's rounds on time, and collects the results of their scans. One node does this for each run.

use super::metrics::RunMonitor;
use super::pass::KIND;
use super::registry::{INDEX_KEY, RunError, RunRegistry, is_over};
use super::rejects;
use super::run::{CampaignRun, RunStep};
use node_api::job::ScanState;
use node_delivery::gateway::holds::{HoldRegistry, run_key};
use node_runtime::jobs::{Job, JobContext, JobResult, StopPhase};
use node_web::Core;
use node_web::scan::{self, NewScan, Scan, ScanStart};
use playbook::Timestamp;
use playbook::arms::seeded_tie_break;
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;
use storage::ScanCursor;
use tracing::info;

/// How often a waiting run is compared with the clock and the holds. This reads only memory.
pub(crate) const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Starts the job that has one instance for each open run.
pub(crate) fn start_job(core: &Arc<Core>) {
    core.singleton(Job::continuous("rejects_upgrade"), async |core, _| {
        Ok(rejects::ensure_upgraded(core).await?)
    });
    core.per_key(
        Job::periodic("campaigns", CHECK_INTERVAL)
            .watching(INDEX_KEY)
            .retry_after(CHECK_INTERVAL * 4)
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

/// A run's next step on this node. Also waits while a hold applies or no playbook is active.
pub fn step(core: &Core, run: &CampaignRun) -> RunStep {
    let now = (core.clock)();
    let holds = core.node.holds();
    let Some(active) = core.node.playbook() else { return RunStep::Wait(now) };
    match run.next_step(now, &active.playbook) {
        RunStep::Evaluate if run.blocking_hold(&holds, &active.playbook).is_some() => RunStep::Wait(now),
        RunStep::Evaluate if run.gateway_wait(core).is_some_and(|at| (core.clock)() < at) => {
            RunStep::Wait(now)
        }
        step => step,
    }
}

/// Updates a run, and notifies all nodes.
pub async fn update_run(
    core: &Core,
    run: &str,
    edit: &(dyn Fn(&mut CampaignRun) -> Result<(), RunError> + Sync),
) -> Result<CampaignRun, RunError> {
    let changed = registry(core).update(run, edit).await?;
    announce(core, &changed).await?;
    Ok(changed)
}

/// Notifies all nodes that a run has changed.
pub async fn announce(core: &Core, run: &CampaignRun) -> Result<(), RunError> {
    core.announce_change(INDEX_KEY);
    scan::notify_parts(core);
    publish_deadline(core, run).await
}

/// Ends a run if it is due to end according to its stored settings, which may be newer than the caller's.
pub async fn end_if_due(core: &Core, run: &str) -> JobResult<CampaignRun> {
    let active = core.node.require_playbook()?;
    let now = (core.clock)();
    let end = |run: &mut CampaignRun| {
        if let RunStep::End(reason) = run.next_step(now, &active.playbook) {
            run.end(reason);
        }
        Ok(())
    };
    Ok(update_run(core, run, &end).await?)
}

/// Applies the result of a finished scan to its run.
pub async fn finish_pass(core: &Core, scan: &Scan) -> JobResult {
    let active = core.node.require_playbook()?;
    let now = (core.clock)();
    let finish = |run: &mut CampaignRun| {
        run.finish_pass(scan, now, &active.playbook.tenant.zone);
        Ok(())
    };
    update_run(core, run_of(scan), &finish).await?;
    Ok(())
}

/// The name of a scan's run.
pub fn run_of(scan: &Scan) -> &str {
    scan.params["run"].as_str().unwrap_or_default()
}

async fn start_rounds(core: &Core, job: &JobContext, name: &str) -> JobResult {
    let mut monitor = RunMonitor::new(core, name);
    let mut checked_at = (core.clock)();
    let mut checked_round = 0;
    loop {
        let _consumed_notification = job.record_may_have_changed();
        let run = registry(core).get(name).await?;
        if run.round != checked_round {
            // Seen from before a late round, the plan that follows it would look like that of a wrong clock.
            checked_at = (core.clock)();
            checked_round = run.round;
        }

        // Publish again, in case a request failed after updating the run.
        publish_deadline(core, &run).await?;
        if is_over(&run) {
            registry(core).update(name, |_| Ok(())).await?;
            info!(run = name, "a campaign run has ended");
            return Ok(());
        }
        if let Some(id) = run.scan_id() {
            let params = json!({"run": name});
            let start = match run.cursor.clone() {
                Some(cursor) => ScanStart::After(ScanCursor::from(cursor)),
                // Otherwise every budget would be spent on the same customers.
                None => ScanStart::Rotated(seeded_tie_break(run.round.into(), name) as u32),
            };
            let scan = scan::start(core, NewScan { id: &id, kind: KIND.name, params, start }).await?;
            if scan.state != ScanState::Running {
                finish_pass(core, &scan).await?;
                continue;
            }
        } else if run_is_due(core, &run) {
            begin_round(core, name).await?;
            continue;
        } else if correct_schedule(core, &run, &mut checked_at).await? {
            continue;
        }
        job.idle().await;
        while !job.record_may_have_changed() && !run_is_due(core, &run) {
            if correct_schedule(core, &run, &mut checked_at).await? {
                break;
            }
            monitor.update(&run).await;
            job.idle().await;
        }
    }
}

/// Whether a round should start or the run should end. During a pass, the scan's parts end the run.
fn run_is_due(core: &Core, run: &CampaignRun) -> bool {
    run.pass.is_none() && matches!(step(core, run), RunStep::Evaluate | RunStep::End(_))
}

/// Brings forward a round that a wrong clock has planned too late, once it is due. Returns whether it did.
async fn correct_schedule(core: &Core, run: &CampaignRun, checked_at: &mut Timestamp) -> JobResult<bool> {
    let Some(active) = core.node.playbook() else { return Ok(false) };
    let zone = &active.playbook.tenant.zone;
    let now = (core.clock)();
    let since = std::mem::replace(checked_at, now);
    if run.corrected_start(now, zone).is_some() {
        core.node.observe_stored_time(run.round_at, now);
    }
    if run.due_correction(since, now, zone).is_none() {
        return Ok(false);
    }

    let correct = |run: &mut CampaignRun| {
        if let Some(start) = run.due_correction(since, now, zone) {
            run.reschedule(start);
        }
        Ok(())
    };
    registry(core).update(&run.run, correct).await?;
    info!(run = run.run, planned_at = %run.round_at, "brought forward a round that a wrong clock had planned");
    Ok(true)
}

async fn begin_round(core: &Core, name: &str) -> JobResult {
    let active = core.node.require_playbook()?;
    let now = (core.clock)();
    let begin = |run: &mut CampaignRun| {
        match run.next_step(now, &active.playbook) {
            RunStep::Evaluate if run.pass.is_none() => run.begin_round(),
            RunStep::End(reason) => run.end(reason),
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
