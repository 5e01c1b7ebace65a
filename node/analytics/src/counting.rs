//! Counts the fact log on all nodes: reports, outcome counts and the size of the learner's sample.
//!
//! The node that is responsible for a log adds up its new facts to a [`Delta`](delta::Delta), and submits that as one row. One node,
//! the [`merger`], adds the deltas of all logs to the stored totals, in numbered rounds, and publishes the table of outcome counts
//! that all nodes decide by. A log has one delta in flight, which starts at the log's merged position. So a delta is merged once,
//! whichever node computed it and however often it was submitted. Leaves out what is made of the counts.

pub mod delta;
pub mod merger;
pub mod progress;
mod outcome_table;
mod upgrade;

use crate::learner::shared::LEARNER;
use crate::results::watch::{DRIFT, EXPERIMENTS};
use delta::Submission;
use merger::{Merged, Merger};
use node_runtime::consumer::Consumer;
use node_runtime::jobs::{Job, JobContext, JobResult, owner};
use node_web::Core;
use outcome_table::Publisher;
use progress::Progress;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout, timeout_at};

/// Notifies the jobs that read the totals after a round. No record has this key.
pub(crate) const MERGED: &str = "counts-merged";
/// The interval of a job that is woken by changes.
pub(crate) const UNWOKEN_EVERY: Duration = Duration::from_secs(60);

/// The jobs that count a log, and that merge.
const COUNTER: &str = "results";
const MERGER: &str = "counts";
/// Notifies the merger. No record has this key.
const SUBMITTED: &str = "counts-submitted";
/// How often a job checks what it has in memory.
const TICK: Duration = Duration::from_millis(250);
/// The bounds of the time between two rounds. It grows while facts keep coming, because each round costs a lightweight transaction.
const ROUND_PAUSE: (Duration, Duration) = (TICK, Duration::from_secs(4));
/// The bounds of the time between two checks whether a delta is merged.
const MERGE_CHECK: (Duration, Duration) = (Duration::from_millis(25), Duration::from_millis(500));
/// The delay before a restart.
const RETRY_AFTER: Duration = Duration::from_secs(2);

/// Starts the jobs that count, merge and fetch tables.
pub(crate) fn start_jobs(core: &Arc<Core>) {
    core.per_log(Job::periodic(COUNTER, TICK).retry_after(RETRY_AFTER), count_log);
    core.singleton(Job::periodic(MERGER, UNWOKEN_EVERY).watching(SUBMITTED).retry_after(RETRY_AFTER), merge);
    outcome_table::start_job(core);
}

/// Reports that a job has caught up, and waits at most `limit`. Returns whether the job was woken.
pub(crate) async fn is_woken_within(job: &JobContext, limit: Duration) -> bool {
    timeout(limit, job.idle()).await.is_ok()
}

/// Waits until a job is woken, and for at least `pause` unless a caller waits for it.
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
            Consumer::for_log(COUNTER, log, progress.position(log)).reporting_to(job, &core.clock);
        let mut submission = loop {
            let (active, now) = (core.node.require_playbook()?, (core.clock)());
            match Submission::read(store, &mut consumer, log, &active.playbook, now).await? {
                Some(submission) => break submission,
                None => job.idle().await,
            }
        };
        let mut delay = MERGE_CHECK.0;
        progress = loop {
            if let Some(progress) = submission.offer(store, (core.clock)()).await? {
                break progress;
            }
            notify(core, MERGER, SUBMITTED);
            sleep(delay).await;
            delay = MERGE_CHECK.1.min(delay * 2);
        };
        // All logs learn of a round at about the same time, so their next deltas are in time for the next one.
        let until = Instant::now() + Duration::from_millis(progress.pause_ms / 2);
        while !submission.is_full && !job.is_awaited() && Instant::now() < until {
            sleep(MERGE_CHECK.0).await;
        }
    }
}

/// Merges deltas and publishes tables. Starts over from what is stored whenever another node has done so.
async fn merge(core: &Core, job: &JobContext) -> JobResult {
    loop {
        let zone = core.node.require_playbook()?.playbook.tenant.zone.clone();
        let (store, days) = (Arc::clone(&core.store), core.options.reports_days);
        if let Some(merger) = Merger::begin(store, days, &zone, (core.clock)()).await? {
            merge_until_superseded(core, job, merger).await?;
        }
        sleep(TICK).await;
    }
}

async fn merge_until_superseded(core: &Core, job: &JobContext, mut merger: Merger) -> JobResult {
    let mut publisher = Publisher::begin(&*core.store).await?;
    let (mut busy_since, mut next_round) = (Instant::now(), Instant::now());
    // `begin` may have completed a round.
    let (mut has_deltas, mut has_merged) = (true, true);
    loop {
        let began = Instant::now();
        if has_deltas && (began >= next_round || core.jobs.is_expedited()) {
            has_deltas = false;
            if began > next_round + ROUND_PAUSE.1 {
                busy_since = began;
            }
            let pause = (busy_since.elapsed() / 2).clamp(ROUND_PAUSE.0, ROUND_PAUSE.1);
            let merged = merger.merge(pause, (core.clock)()).await;
            actors::serving::metrics::record_evidence_write(merged.is_ok());
            match merged? {
                Merged::Superseded => return Ok(()),
                Merged::Nothing => {}
                // Merging takes at most half of the time.
                Merged::Round => {
                    (has_merged, next_round) = (true, Instant::now() + pause.max(began.elapsed()));
                }
            }
        }
        if std::mem::take(&mut has_merged) {
            [LEARNER, EXPERIMENTS, DRIFT].into_iter().for_each(|job| notify(core, job, MERGED));
        }
        if !publisher.publish_if_due(&*core.store, &merger, (core.clock)(), job).await? {
            return Ok(());
        }
        has_deltas |= is_woken_within(job, TICK).await;
    }
}

/// Notifies a singleton that watches `key`, wherever it runs. The notification may be lost.
fn notify(core: &Core, singleton: &str, key: &str) {
    let ownership = core.node.ownership();
    let node = owner(singleton, ownership).node;
    if node == *ownership.node() {
        core.jobs.record_changed(key);
    } else if let Some((peers, member)) = core.router.peers().zip(ownership.view().state.members.get(&node)) {
        peers.send_record_change(&member.address, key);
    }
}
