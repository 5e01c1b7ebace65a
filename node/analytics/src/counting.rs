//! Aggregates the fact logs into report totals, outcome counts and the number of training examples.
//!
//! 1. Each fact log is assigned to one node, which sums the log's new facts into a [`Delta`](delta::Delta) and stores it as one row.
//! 2. A singleton job, the [`merger`], adds the pending deltas to the stored totals. Each such batch is a numbered *round*.
//! 3. The merger publishes the outcome counts as a learned table, which decisions use.
//!
//! A log has at most one pending delta, which starts at the offset where the last merged one ended. Each fact is therefore counted
//! exactly once, even if a delta is submitted twice or by another node.

pub mod delta;
pub mod merger;
pub mod progress;
mod outcome_table;
mod upgrade;

use crate::learner::shared::LEARNER;
use crate::results::watch::{DRIFT_JOB, EXPERIMENTS_JOB};
use delta::Submission;
use merger::{MergeOutcome, Merger};
use node_runtime::consumer::Consumer;
use node_runtime::jobs::{Job, JobContext, JobResult, owner};
use node_web::Core;
use outcome_table::Publisher;
use progress::Progress;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout, timeout_at};

/// The notification key that wakes the readers of the totals after a round. No record is stored under it.
pub(crate) const MERGED_KEY: &str = "counts-merged";
/// The fallback polling interval of a job that is normally woken by notifications.
pub(crate) const FALLBACK_INTERVAL: Duration = Duration::from_secs(60);

/// The names of the counting job and the merging job.
const COUNTER_JOB: &str = "results";
const MERGER_JOB: &str = "counts";
/// The notification key that wakes the merger. No record is stored under it.
const SUBMITTED_KEY: &str = "counts-submitted";
/// How often a job checks its in-memory state.
const TICK: Duration = Duration::from_millis(250);
/// The bounds of the time between two rounds. It grows while facts keep coming, because each round costs a lightweight transaction.
const ROUND_PAUSE: (Duration, Duration) = (TICK, Duration::from_secs(4));
/// The bounds of the time between two checks whether a delta is merged.
const MERGE_POLL_INTERVAL: (Duration, Duration) = (Duration::from_millis(25), Duration::from_millis(500));
/// The delay before a restart.
const RETRY_AFTER: Duration = Duration::from_secs(2);

/// Starts the jobs that aggregate facts, merge deltas and load newly published outcome counts.
pub(crate) fn start_jobs(core: &Arc<Core>) {
    core.per_log(Job::periodic(COUNTER_JOB, TICK).retry_after(RETRY_AFTER), count_log);
    core.singleton(
        Job::periodic(MERGER_JOB, FALLBACK_INTERVAL).watching(SUBMITTED_KEY).retry_after(RETRY_AFTER),
        merge,
    );
    outcome_table::start_job(core);
}

/// Reports that a job has caught up, and waits at most `limit`. Returns whether the job was woken.
pub(crate) async fn idle_with_timeout(job: &JobContext, limit: Duration) -> bool {
    timeout(limit, job.idle()).await.is_ok()
}

/// Waits for a notification, and debounces further ones until `pause` has elapsed, unless a caller is awaiting the job.
pub(crate) async fn wait_for_change(job: &JobContext, pause: Duration) {
    let until = Instant::now() + pause;
    job.idle().await;
    while !job.is_awaited() && timeout_at(until, job.idle()).await.is_ok() {}
}

/// Submits the deltas of one log, one after the other.
async fn count_log(core: &Core, job: &JobContext, log: u32) -> JobResult {
    let store = &*core.store;
    let mut progress = loop {
        match Progress::read(store).await? {
            Some(progress) => break progress,
            // The first merger is setting up the totals.
            None => sleep(TICK).await,
        }
    };
    loop {
        let mut consumer =
            Consumer::for_log(COUNTER_JOB, log, progress.position(log)).reporting_to(job, &core.clock);
        let mut submission = loop {
            let active = core.node.require_playbook()?;
            let now = (core.clock)();
            match Submission::read(store, &mut consumer, log, &active.playbook, now).await? {
                Some(submission) => break submission,
                None => job.idle().await,
            }
        };
        let mut delay = MERGE_POLL_INTERVAL.0;
        progress = loop {
            if let Some(progress) = submission.submit(store, (core.clock)()).await? {
                break progress;
            }
            notify(core, MERGER_JOB, SUBMITTED_KEY);
            sleep(delay).await;
            delay = MERGE_POLL_INTERVAL.1.min(delay * 2);
        };
        // All logs learn of a round at about the same time, so their next deltas are in time for the next one.
        let until = Instant::now() + Duration::from_millis(progress.pause_ms / 2);
        while !submission.is_full && !job.is_awaited() && Instant::now() < until {
            sleep(MERGE_POLL_INTERVAL.0).await;
        }
    }
}

/// Merges deltas and publishes tables. Reloads the stored state whenever another node has merged.
async fn merge(core: &Core, job: &JobContext) -> JobResult {
    loop {
        let zone = core.node.require_playbook()?.playbook.tenant.zone.clone();
        let store = Arc::clone(&core.store);
        let days = core.options.reports_days;
        if let Some(merger) = Merger::open(store, days, &zone, (core.clock)()).await? {
            merge_until_superseded(core, job, merger).await?;
        }
        sleep(TICK).await;
    }
}

async fn merge_until_superseded(core: &Core, job: &JobContext, mut merger: Merger) -> JobResult {
    let mut publisher = Publisher::open(&*core.store).await?;
    let mut busy_since = Instant::now();
    let mut next_round = Instant::now();
    // `Merger::open` may have completed a round.
    let mut has_deltas = true;
    let mut has_merged = true;
    loop {
        let started = Instant::now();
        if has_deltas && (started >= next_round || core.jobs.is_expedited()) {
            has_deltas = false;
            if started > next_round + ROUND_PAUSE.1 {
                busy_since = started;
            }
            let pause = (busy_since.elapsed() / 2).clamp(ROUND_PAUSE.0, ROUND_PAUSE.1);
            let merged = merger.merge(pause, (core.clock)()).await;
            actors::serving::metrics::record_counts_write(merged.is_ok());
            match merged? {
                MergeOutcome::Superseded => return Ok(()),
                MergeOutcome::Idle => {}
                // A log is behind, so its next delta is merged as soon as it arrives.
                MergeOutcome::Completed if merger.pause().is_zero() => {
                    (has_merged, next_round) = (true, Instant::now());
                }
                // Otherwise merging takes at most half of the time.
                MergeOutcome::Completed => {
                    (has_merged, next_round) = (true, Instant::now() + pause.max(started.elapsed()));
                }
            }
        }
        if std::mem::take(&mut has_merged) {
            [LEARNER, EXPERIMENTS_JOB, DRIFT_JOB].into_iter().for_each(|job| notify(core, job, MERGED_KEY));
        }
        if !publisher.publish_if_due(&*core.store, &merger, (core.clock)(), job).await? {
            return Ok(());
        }
        has_deltas |= idle_with_timeout(job, TICK).await;
    }
}

/// Notifies a singleton that watches `key`, wherever it runs. The notification may be lost.
pub(crate) fn notify(core: &Core, singleton: &str, key: &str) {
    let ownership = core.node.ownership();
    let node = owner(singleton, ownership).node;
    if node == *ownership.node() {
        core.jobs.record_changed(key);
    } else if let Some((peers, member)) = core.router.peers().zip(ownership.view().state.members.get(&node)) {
        peers.send_record_change(&member.address, key);
    }
}
