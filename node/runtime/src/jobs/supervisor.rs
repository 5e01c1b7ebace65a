//! Supervises one instance of a job: places it, restarts it after a failure, and records its state.

use super::{Job, JobContext, JobFn, owner};
use crate::metrics;
use crate::routing::NodeState;
use futures_util::FutureExt;
use node_api::job::{JobAnswer, JobScope, JobState};
use parking_lot::{Mutex, MutexGuard};
use std::any::Any;
use std::panic::AssertUnwindSafe;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::{Notify, watch};
use tokio::task::AbortHandle;
use tokio::time::{Instant, sleep, timeout};
use tracing::{error, info, warn};

/// How often a node compares a job's placement with its view of the cluster. This reads only memory.
const PLACEMENT_CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// A restarted job that has run this long counts as healthy, even if it has not completed a pass.
const RECOVERED_AFTER: Duration = Duration::from_secs(30);
/// How often a watched record is read without a notification.
const REREAD_INTERVAL: Duration = Duration::from_secs(60);

/// Ties an instance to the owner of a key, or one that runs on every node to that node's clock.
pub(super) struct Placement {
    pub key: String,
    pub node: Arc<NodeState>,
}

impl Placement {
    /// The epoch under which this node should run the instance, or `None` if it should not.
    fn epoch(&self, job: &Job, scope: JobScope) -> Option<u64> {
        let ownership = self.node.ownership();
        if scope == JobScope::EveryNode {
            return ownership.lease().is_clock_trusted().then_some(0);
        }

        let owner = owner(&self.key, ownership);
        let epoch =
            if job.is_local { Some(0) } else { (owner.node == *ownership.node()).then_some(owner.epoch.0) };
        epoch.filter(|_| self.node.check_ready().is_ok())
    }
}

/// One instance of a job on this node.
pub(super) struct Instance {
    pub job: Job,
    scope: JobScope,
    placement: Option<Placement>,
    /// The latest round of [`super::Jobs::catch_up`].
    round: Arc<AtomicU64>,
    progress: Mutex<Progress>,
    wake: Notify,
    is_stopping: watch::Sender<bool>,
    task: OnceLock<AbortHandle>,
}

struct Progress {
    state: JobState,
    /// The round in which the current pass began.
    round_started: u64,
    /// The round in which the last completed pass began.
    round_completed: u64,
    /// When the job began the work that it has not completed yet.
    behind_since: Option<Instant>,
    /// When the job last read its record; `None` if there is a reason to read it again.
    record_read_at: Option<Instant>,
    /// A consumer's last report of its lag, and when it was made.
    consumer_lag: Option<(Duration, Instant)>,
    is_failing: bool,
    failure_count: u64,
    last_error: Option<String>,
}

impl Instance {
    pub fn start(
        job: Job,
        scope: JobScope,
        placement: Option<Placement>,
        round: Arc<AtomicU64>,
        run: JobFn,
    ) -> Arc<Instance> {
        let progress = Mutex::new(Progress {
            state: JobState::Running,
            round_started: 0,
            round_completed: 0,
            behind_since: None,
            record_read_at: None,
            consumer_lag: None,
            is_failing: false,
            failure_count: 0,
            last_error: None,
        });
        let wake = Notify::new();
        let is_stopping = watch::Sender::new(false);
        let task = OnceLock::new();
        let instance = Arc::new(Instance { job, scope, placement, round, progress, wake, is_stopping, task });
        let task = actix_web::rt::spawn(Arc::clone(&instance).supervise(run));
        instance.task.get_or_init(|| task.abort_handle());
        instance
    }

    async fn supervise(self: Arc<Self>, run: JobFn) {
        let Some(placement) = &self.placement else { return self.run_with_restarts(&run, 0).await };
        loop {
            self.begin_pass();
            let Some(epoch) = placement.epoch(&self.job, self.scope) else {
                self.progress().is_failing = false;
                self.progress().consumer_lag = None;
                self.wait(JobState::Standby, PLACEMENT_CHECK_INTERVAL).await;
                continue;
            };
            let moved = async {
                while placement.epoch(&self.job, self.scope) == Some(epoch) {
                    sleep(PLACEMENT_CHECK_INTERVAL).await;
                }
            };
            tokio::select! {
                () = self.run_with_restarts(&run, epoch) => return,
                () = moved => {}
            }
        }
    }

    /// Returns when the job is finished.
    async fn run_with_restarts(self: &Arc<Self>, run: &JobFn, epoch: u64) {
        self.progress().state = JobState::Running;
        self.begin_pass();
        self.progress().record_read_at = None;
        while !*self.is_stopping.borrow() {
            let pass = AssertUnwindSafe(run(JobContext { instance: Arc::clone(self), epoch })).catch_unwind();
            tokio::pin!(pass);
            let outcome = match timeout(RECOVERED_AFTER, &mut pass).await {
                Ok(outcome) => outcome,
                Err(_) => {
                    self.record_recovery();
                    pass.await
                }
            };
            // The pass may have used up the notification of a stop, which would then last until the next pass is due.
            let is_stopping = *self.is_stopping.borrow();
            match outcome {
                Ok(Ok(()))
                    if is_stopping || self.job.interval.is_none() || self.scope == JobScope::PerKey =>
                {
                    break;
                }
                Ok(Ok(())) => {
                    self.idle().await;
                    continue;
                }
                Ok(Err(error)) => self.record_failure("error", error.to_string()),
                Err(panic) => {
                    error!(job = self.job.name, key = self.key(), "a job panicked");
                    self.record_failure("panic", format!("panic: {}", panic_message(&*panic)));
                }
            }
            if !is_stopping {
                self.wait(JobState::Failing, self.job.retry).await;
            }
        }
        self.record_recovery();
        self.end_pass(JobState::Finished);
    }

    pub async fn idle(&self) {
        self.record_recovery();
        self.wait(JobState::Idle, self.job.interval.unwrap_or(Duration::MAX)).await;
    }

    /// Ends a pass, and begins the next after a notification or after `limit`.
    async fn wait(&self, state: JobState, limit: Duration) {
        self.end_pass(state);
        let _ = timeout(limit, self.wake.notified()).await;
        self.begin_pass();
    }

    fn begin_pass(&self) {
        let mut progress = self.progress();
        if progress.state != JobState::Standby {
            progress.state = JobState::Running;
        }
        progress.round_started = self.round.load(Ordering::Acquire);
        progress.behind_since.get_or_insert_with(Instant::now);
    }

    fn end_pass(&self, state: JobState) {
        let mut progress = self.progress();
        (progress.state, progress.round_completed) = (state, progress.round_started);
        if state != JobState::Failing {
            progress.behind_since = None;
        }
    }

    /// Logs only the first failure in a row: a store that is down fails every retry.
    fn record_failure(&self, kind: &'static str, error: String) {
        metrics::count_job_failure(self.job.name, kind);
        let mut progress = self.progress();
        if !std::mem::replace(&mut progress.is_failing, true) {
            warn!(job = self.job.name, key = self.key(), error, "a job failed and will be restarted");
        }
        progress.record_read_at = None;
        progress.failure_count += 1;
        progress.last_error = Some(error);
    }

    fn record_recovery(&self) {
        if std::mem::take(&mut self.progress().is_failing) {
            info!(job = self.job.name, key = self.key(), "a job has recovered");
        }
    }

    pub fn wake(&self) {
        self.progress().record_read_at = None;
        self.wake.notify_one();
    }

    pub fn take_change(&self) -> bool {
        let is_awaited = self.is_awaited();
        let mut progress = self.progress();
        let is_due = is_awaited || progress.record_read_at.is_none_or(|at| at.elapsed() >= REREAD_INTERVAL);
        if is_due {
            progress.record_read_at = Some(Instant::now());
        }
        is_due
    }

    pub fn report_lag(&self, lag: Duration) {
        self.progress().consumer_lag = Some((lag, Instant::now()));
    }

    pub fn is_awaited(&self) -> bool {
        !self.has_completed(self.round.load(Ordering::Acquire))
    }

    pub fn has_completed(&self, round: u64) -> bool {
        self.job.interval.is_none() || self.is_finished() || self.progress().round_completed >= round
    }

    pub fn is_finished(&self) -> bool {
        self.task.get().is_some_and(AbortHandle::is_finished)
    }

    pub fn begin_stop(&self) {
        self.is_stopping.send_replace(true);
        self.wake();
    }

    pub async fn stopping(&self) {
        // The sender is a field of `self`, so the channel stays open.
        let _ = self.is_stopping.subscribe().wait_for(|is_stopping| *is_stopping).await;
    }

    pub fn cancel(&self) {
        if let Some(task) = self.task.get() {
            task.abort();
        }
    }

    pub fn status(&self) -> JobAnswer {
        let owner = |placement: &Placement| {
            if self.job.is_local {
                placement.node.ownership().node().to_string()
            } else {
                owner(&placement.key, placement.node.ownership()).node.to_string()
            }
        };
        let millis = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
        let progress = self.progress();
        let lag = progress.behind_since.map_or(Duration::ZERO, |since| since.elapsed());
        JobAnswer {
            name: self.job.name.to_owned(),
            key: self.key().map(str::to_owned),
            scope: self.scope,
            owner: if self.scope == JobScope::EveryNode { None } else { self.placement.as_ref().map(owner) },
            state: if progress.is_failing { JobState::Failing } else { progress.state },
            lag_ms: self.job.interval.map(|_| millis(lag)),
            consumer_lag_ms: progress.consumer_lag.map(|(lag, at)| millis(lag + at.elapsed())),
            failure_count: progress.failure_count,
            last_error: progress.last_error.clone(),
        }
    }

    fn key(&self) -> Option<&str> {
        self.placement.as_ref().filter(|_| self.scope == JobScope::PerKey).map(|placement| &*placement.key)
    }

    fn progress(&self) -> MutexGuard<'_, Progress> {
        self.progress.lock()
    }
}

fn panic_message(panic: &(dyn Any + Send)) -> &str {
    let formatted = || panic.downcast_ref::<String>().map(String::as_str);
    panic.downcast_ref::<&str>().copied().or_else(formatted).unwrap_or("no message")
}
