//! The background jobs of playbooks: scheduled activations, their preflight, the catalogue, the archive, and aliases for other spellings of ids.

use crate::catalogue::log::HEAD_KEY;
use crate::publishing::{normalized_aliases, schedule};
use crate::review::activation_preflight;
use crate::versions::catalogue_versions::has_outdated_prices;
use crate::{PlaybookError, Playbooks};
use node_runtime::jobs::{Job, is_owner};
use node_web::Core;
use playbook::base::timestamp::DAY_MS;
use std::sync::Arc;
use std::time::Duration;
use storage::StoreError;
use tokio::time::{Instant, sleep};

/// How often a node checks for a scheduled playbook that is due.
const SCHEDULE_INTERVAL: Duration = Duration::from_secs(1);
/// How often a node checks whether it has to read the catalogue again. Changes are pushed.
const CATALOGUE_INTERVAL: Duration = Duration::from_millis(500);
/// After compiling, a node pauses for this multiple of the compile time, so that frequent catalogue changes leave CPU time for decisions.
const PAUSE_FACTOR: u32 = 3;
/// The longest such pause, and the pause after a catalogue version that does not compile.
const PAUSE_MAX: Duration = Duration::from_secs(30);
/// How often the catalogue's log is compacted, if that is due.
const COMPACTION_INTERVAL: Duration = Duration::from_secs(3_600);
const BACKFILL_JOB: &str = "playbook_archive";
/// How often a node checks whether the backfill has become its job. The check reads nothing from the store.
const BACKFILL_EVERY: Duration = Duration::from_secs(5);

pub(crate) fn start(core: &Arc<Core>) {
    let job = Job::periodic(schedule::JOB, SCHEDULE_INTERVAL).watching(schedule::KEY);
    core.on_trusted_nodes(job, async |core, job| {
        let playbooks = core.state::<Playbooks>();
        let mut scheduled = Vec::new();
        loop {
            if job.record_may_have_changed() {
                scheduled = playbooks.scheduled().await?;
            }
            while let Some(id) = playbooks.activate_due(&scheduled, &core.router).await? {
                activation_preflight::request(core, &id).await;
                scheduled = playbooks.scheduled().await?;
            }
            job.idle().await;
        }
    });
    core.singleton(activation_preflight::job(), async |core, _| {
        activation_preflight::run_requested(core).await
    });
    let job = Job::periodic("catalogue", CATALOGUE_INTERVAL).watching(HEAD_KEY).retry_after(PAUSE_MAX);
    core.on_every_node(job, async |core, job| {
        let active_id = || core.node.playbook().map(|active| active.playbook.id.clone());
        // The active playbook at the start of the last successful pass. A playbook activated since may have an older catalogue version.
        let mut checked = None;
        loop {
            let started = Instant::now();
            core.state::<Playbooks>().editing.evict_idle();
            core.state::<Playbooks>().cache.evict_idle();
            let active = active_id();
            let is_repriced = core
                .node
                .playbook()
                .is_some_and(|state| has_outdated_prices(&state.playbook, (core.clock)()));
            if job.record_may_have_changed() || is_repriced || checked.as_ref() != Some(&active) {
                checked = match core.state::<Playbooks>().apply_catalogue(&core.node).await {
                    // An outage of the store is reported by other jobs, and needs no long pause.
                    Err(PlaybookError::Store(error)) if !matches!(error, StoreError::Corrupt(_)) => None,
                    result => result.map(|()| Some(active))?,
                };
                sleep((started.elapsed() * PAUSE_FACTOR).min(PAUSE_MAX).saturating_sub(CATALOGUE_INTERVAL))
                    .await;
            }
            job.idle().await;
        }
    });
    core.singleton(Job::periodic("catalogue_compaction", COMPACTION_INTERVAL), async |core, _| {
        let retention_ms = (i64::from(core.options.decision_rows_days) + 1) * DAY_MS;
        Ok(core.state::<Playbooks>().catalogue().compact(retention_ms).await?)
    });
    core.on_trusted_nodes(Job::periodic(BACKFILL_JOB, BACKFILL_EVERY), async |core, job| {
        let mut is_complete = false;
        loop {
            if !is_complete && is_owner(BACKFILL_JOB, core.node.ownership()) {
                core.state::<Playbooks>().archive.backfill().await?;
                is_complete = true;
            }
            job.idle().await;
        }
    });
    normalized_aliases::start_job(core);
    crate::publishing::members::start_job(core);
}
