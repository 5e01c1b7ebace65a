//! Supervised background jobs.
//!
//! A job is an asynchronous function that runs on every node ([`Jobs::on_every_node`]), on one node of the cluster
//! ([`Jobs::singleton`]), or once for each of a changing set of keys ([`Jobs::per_key`]). A job that returns an error or panics is
//! logged, counted and restarted. Between passes it waits for a change of a record that it watches, or for its interval.
//!
//! One rule places work on a node: [`owner`]. While a shard moves, two nodes may run the same job for a moment, so a job stores its
//! progress by compare-and-set.

mod supervisor;
#[cfg(test)]
mod tests;

use crate::metrics;
use crate::routing::NodeState;
use cluster::{Handle, Route};
use futures_util::future::LocalBoxFuture;
use node_api::job::{JobAnswer, JobScope, JobState, JobsHealth};
use parking_lot::{Mutex, MutexGuard};
use playbook::base::customer_id::CustomerId;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;
use supervisor::{Instance, Placement};
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep};

/// The bounds of the default delay before a failed job is restarted.
const RETRY_RANGE: (Duration, Duration) = (Duration::from_millis(500), Duration::from_secs(60));
/// How often a caller that waits for jobs checks them.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The outcome of one run of a job. After an error the job is restarted.
pub type JobResult<T = ()> = Result<T, Box<dyn std::error::Error>>;

type JobFn = Rc<dyn Fn(JobContext) -> LocalBoxFuture<'static, JobResult>>;

/// The node that runs the work with this key: the owner of the shard that the key hashes to.
pub fn owner(key: &str, ownership: &Handle) -> Route {
    ownership.route(CustomerId::hash_of(key))
}

/// Whether this node is the [`owner`] of a key.
pub fn is_owner(key: &str, ownership: &Handle) -> bool {
    owner(key, ownership).node == *ownership.node()
}

/// The point in a node's shutdown at which a job ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum StopPhase {
    /// Before the shards are handed over: jobs that bring in new work.
    BeforeHandover,
    /// While requests are still served. The default.
    AfterHandover,
    /// After the last request: jobs that requests depend on.
    AfterRequests,
    /// Just before the store closes: jobs that hold the node's shards.
    Last,
}

/// A job's name and schedule.
#[derive(Clone, Copy, Debug)]
pub struct Job {
    name: &'static str,
    interval: Option<Duration>,
    retry: Duration,
    record: Option<&'static str>,
    phase: StopPhase,
    drains: bool,
    is_local: bool,
}

impl Job {
    /// A job that works in passes, with at most `interval` between them. It ends a pass by returning `Ok`, or by calling
    /// [`JobContext::idle`] if it keeps state from one pass to the next.
    pub fn periodic(name: &'static str, interval: Duration) -> Job {
        let retry = interval.clamp(RETRY_RANGE.0, RETRY_RANGE.1);
        Job { interval: Some(interval), retry, ..Job::continuous(name) }
    }

    /// A job that waits for its own input, such as a queue. It is finished when it returns `Ok`, and [`Jobs::catch_up`] does not wait
    /// for it.
    pub fn continuous(name: &'static str) -> Job {
        let retry = RETRY_RANGE.0;
        let phase = StopPhase::AfterHandover;
        Job { name, interval: None, retry, record: None, phase, drains: false, is_local: false }
    }

    /// Starts a pass as soon as any node changes the key-value record with this key. A job with a short interval reads the record
    /// only when [`JobContext::record_may_have_changed`].
    #[must_use]
    pub fn watching(self, record: &'static str) -> Job {
        Job { record: Some(record), ..self }
    }

    /// Sets the delay before a restart.
    #[must_use]
    pub fn retry_after(self, retry: Duration) -> Job {
        Job { retry, ..self }
    }

    /// Sets when the job ends.
    #[must_use]
    pub fn stops(self, phase: StopPhase) -> Job {
        Job { phase, ..self }
    }

    /// For [`Jobs::per_key`]: an instance runs on each ready node that lists its key, regardless of the owner.
    #[must_use]
    pub fn local(self) -> Job {
        Job { is_local: true, ..self }
    }

    /// The shutdown waits for the job to return, instead of cancelling it. The job watches [`JobContext::stopping`].
    #[must_use]
    pub fn draining(self) -> Job {
        Job { drains: true, ..self }
    }
}

/// A running job's link to its supervisor.
#[derive(Clone)]
pub struct JobContext {
    instance: Arc<Instance>,
    epoch: u64,
}

impl JobContext {
    /// Reports that the job has caught up, and waits for a change or for its interval.
    pub async fn idle(&self) {
        self.instance.idle().await;
    }

    /// Whether the [watched](Job::watching) record should be read again: at the start, after a notification or a failure, and once a minute
    /// in case a notification was lost. Returns `true` once per trigger.
    pub fn record_may_have_changed(&self) -> bool {
        self.instance.take_change()
    }

    /// Whether a caller of [`Jobs::catch_up`] waits for this pass. A job that defers writes does them now.
    pub fn is_awaited(&self) -> bool {
        self.instance.is_awaited()
    }

    /// Resolves when a [draining](Job::draining) job is to finish its work and return.
    pub async fn stopping(&self) {
        self.instance.stopping().await;
    }

    /// Reports how far this consumer of facts is behind. Its lag grows with the clock until the next report.
    pub fn report_lag(&self, lag: Duration) {
        self.instance.report_lag(lag);
    }

    /// The epoch under which this node owns the job's key; 0 for a job that runs on every node.
    pub fn epoch(&self) -> u64 {
        self.epoch
    }
}

/// The jobs of one node. Cheap to clone. Jobs run on the thread that starts them, which must have an actix system.
#[derive(Clone, Default)]
pub struct Jobs {
    instances: Arc<Mutex<Vec<Arc<Instance>>>>,
    /// Counts the calls of [`Jobs::catch_up`].
    round: Arc<AtomicU64>,
    /// Each guard of [`Jobs::expedite`] is a weak reference to this.
    expedited: Arc<()>,
    /// Likewise for [`Jobs::defer`].
    deferred: Arc<()>,
    /// Each thread of [`Jobs::start_on_new_thread`] ends when its sender is dropped.
    threads: Arc<Mutex<Vec<oneshot::Sender<()>>>>,
}

impl Jobs {
    /// Runs a job on this node, as every other node does.
    pub fn on_every_node(&self, job: Job, run: impl AsyncFn(&JobContext) -> JobResult + 'static) {
        self.start(job, JobScope::EveryNode, None, boxed(run));
    }

    /// Like [`Jobs::on_every_node`], for a job that changes shared data by the time. It is cancelled while the node's clock is not trusted.
    pub fn on_trusted_nodes(
        &self,
        job: Job,
        node: &Arc<NodeState>,
        run: impl AsyncFn(&JobContext) -> JobResult + 'static,
    ) {
        let placement = Placement { key: job.name.to_owned(), node: Arc::clone(node) };
        self.start(job, JobScope::EveryNode, Some(placement), boxed(run));
    }

    /// Runs a job that a request started on this node. It replaces finished jobs of the same name in the list.
    pub fn on_demand(&self, job: Job, run: impl AsyncFn(&JobContext) -> JobResult + 'static) {
        self.instances().retain(|other| other.job.name != job.name || !other.is_finished());
        self.on_every_node(job, run);
    }

    /// Runs a job while this node is ready and is the [`owner`] of the job's name. The job is cancelled when that ends.
    pub fn singleton(
        &self,
        job: Job,
        node: &Arc<NodeState>,
        run: impl AsyncFn(&JobContext) -> JobResult + 'static,
    ) {
        let placement = Placement { key: job.name.to_owned(), node: Arc::clone(node) };
        self.start(job, JobScope::Singleton, Some(placement), boxed(run));
    }

    /// Runs one singleton for each key that `list` returns, with that key's settings. An instance is cancelled when its key is gone,
    /// and restarted when its settings change or when it returns while its key is still listed. A failing `list` cancels none.
    /// If the job watches a record, `list` is called only when that may have changed.
    pub fn per_key<T: Clone + PartialEq + 'static>(
        &self,
        job: Job,
        node: &Arc<NodeState>,
        list: impl AsyncFn() -> JobResult<BTreeMap<String, T>> + 'static,
        run: impl AsyncFn(&JobContext, &T) -> JobResult + 'static,
    ) {
        let jobs = self.clone();
        let node = Arc::clone(node);
        let run = Rc::new(run);
        let running = RefCell::new(BTreeMap::<String, (T, Arc<Instance>)>::new());
        let listed = RefCell::new(BTreeMap::new());
        self.on_every_node(job, async move |context| {
            if job.record.is_none() || context.record_may_have_changed() {
                listed.replace(list().await?);
            }
            let desired = listed.borrow().clone();
            let mut running = running.borrow_mut();
            running.retain(|key, (settings, instance)| {
                let keep = desired.get(key) == Some(settings) && !instance.is_finished();
                if !keep {
                    jobs.remove(instance);
                }
                keep
            });
            for (key, settings) in desired {
                running.entry(key).or_insert_with_key(|key| {
                    let placement = Placement { key: key.clone(), node: Arc::clone(&node) };
                    let run = Rc::clone(&run);
                    let instance_settings = settings.clone();
                    let run = boxed(async move |context: &JobContext| run(context, &instance_settings).await);
                    (settings, jobs.start(job, JobScope::PerKey, Some(placement), run))
                });
            }
            Ok(())
        });
    }

    /// Calls `start` on a new thread, on which the jobs that it starts then run, and waits until it has returned. For jobs whose work
    /// would delay timers and gateways.
    pub fn start_on_new_thread(&self, name: &str, start: impl FnOnce() + Send + 'static) {
        let (started_sender, started) = std::sync::mpsc::channel::<()>();
        let (stop_sender, stopped) = oneshot::channel();
        self.threads.lock().push(stop_sender);
        let run = async move {
            start();
            drop(started_sender);
            let _ = stopped.await;
        };
        let thread = std::thread::Builder::new().name(name.to_owned());
        thread
            .spawn(move || actix_web::rt::System::new().block_on(run))
            .expect("a starting node can create a thread");
        // Nothing is sent: this returns when the sender is dropped.
        let _ = started.recv();
    }

    /// Notifies the jobs that watch this record. Returns whether there are any.
    pub fn record_changed(&self, key: &str) -> bool {
        let instances = self.instances();
        let watching = instances.iter().filter(|instance| instance.job.record == Some(key));
        watching.map(|instance| instance.wake()).count() > 0
    }

    /// Starts a job's next pass now instead of after its interval.
    pub fn wake(&self, name: &str) {
        self.instances()
            .iter()
            .filter(|instance| instance.job.name == name)
            .for_each(|instance| instance.wake());
    }

    /// Triggers all jobs that watch a record, because notifications may have been lost.
    pub fn any_record_changed(&self) {
        self.instances()
            .iter()
            .filter(|instance| instance.job.record.is_some())
            .for_each(|instance| instance.wake());
    }

    /// Triggers every periodic job, and waits until each has completed a pass that began after this call. Work that one job
    /// passes to another needs another call.
    ///
    /// # Errors
    /// The jobs that failed in that pass, or were still busy at `deadline`.
    pub async fn catch_up(&self, deadline: Instant) -> Result<(), String> {
        let _expedited = self.expedite();
        let round = self.round.fetch_add(1, Ordering::AcqRel) + 1;
        self.instances().iter().for_each(|instance| instance.wake());
        let is_behind = |instance: &Instance| !instance.has_completed(round);
        while self.instances().iter().any(|instance| is_behind(instance)) && Instant::now() < deadline {
            sleep(POLL_INTERVAL).await;
        }
        let describe = |instance: &Arc<Instance>| {
            let JobAnswer { name, key, state, last_error, .. } = instance.status();
            let reason = match state {
                JobState::Failing => last_error?,
                _ => is_behind(instance).then(|| "still busy".to_owned())?,
            };
            Some(format!("{}: {reason}", key.unwrap_or(name)))
        };
        let problems: Vec<String> = self.instances().iter().filter_map(describe).collect();
        if problems.is_empty() { Ok(()) } else { Err(problems.join("; ")) }
    }

    /// Until the guard is dropped, a job that others wait for does not pause to batch its work.
    #[must_use]
    pub fn expedite(&self) -> Weak<()> {
        Arc::downgrade(&self.expedited)
    }

    /// Whether a guard of [`Jobs::expedite`] exists, as during [`Jobs::catch_up`].
    pub fn is_expedited(&self) -> bool {
        Arc::weak_count(&self.expedited) > 0
    }

    /// Until the guard is dropped, a costly job that paces itself by real time works only for [`Jobs::catch_up`]. A simulation thus sets the
    /// pace by its own clock.
    #[must_use]
    pub fn defer(&self) -> Weak<()> {
        Arc::downgrade(&self.deferred)
    }

    /// Whether a guard of [`Jobs::defer`] exists.
    pub fn is_deferred(&self) -> bool {
        Arc::weak_count(&self.deferred) > 0
    }

    /// The state of every job, by name and key.
    pub fn statuses(&self) -> Vec<JobAnswer> {
        let mut statuses: Vec<JobAnswer> =
            self.instances().iter().map(|instance| instance.status()).collect();
        statuses.sort_by(|a, b| (&a.name, &a.key).cmp(&(&b.name, &b.key)));
        statuses
    }

    /// A summary without keys or error messages, fit for callers who have no token.
    pub fn health(&self) -> JobsHealth {
        let failing = self.statuses().into_iter().filter(|job| job.state == JobState::Failing);
        let failing: BTreeSet<String> = failing.map(|job| job.name).collect();
        JobsHealth { healthy: failing.is_empty(), failing: failing.into_iter().collect() }
    }

    /// Sets the gauges of all jobs.
    pub fn update_metrics(&self) {
        for instances in self.statuses().chunk_by(|a, b| a.name == b.name) {
            let failing = instances.iter().filter(|job| job.state == JobState::Failing).count();
            let lag_ms = instances.iter().filter_map(|job| job.lag_ms).max().unwrap_or(0);
            metrics::set_job_gauges(&instances[0].name, failing, lag_ms);
            let consumer_lag_ms = instances.iter().filter_map(|job| job.consumer_lag_ms).max();
            metrics::set_consumer_lag(&instances[0].name, consumer_lag_ms.unwrap_or(0));
        }
    }

    /// Cancels a job until the node restarts.
    pub fn cancel(&self, name: &str) {
        let matching =
            Vec::from_iter(self.instances().iter().filter(|instance| instance.job.name == name).cloned());
        matching.iter().for_each(|instance| self.remove(instance));
    }

    /// Ends the jobs of this phase and of earlier ones. Draining jobs have until `deadline`.
    pub async fn stop(&self, phase: StopPhase, deadline: Instant) {
        let due = |instance: &&Arc<Instance>| instance.job.phase <= phase;
        let ending: Vec<Arc<Instance>> = self.instances().iter().filter(due).cloned().collect();
        for instance in &ending {
            if instance.job.drains { instance.begin_stop() } else { self.remove(instance) }
        }
        while ending.iter().any(|instance| !instance.is_finished()) && Instant::now() < deadline {
            sleep(POLL_INTERVAL).await;
        }
        ending.iter().for_each(|instance| self.remove(instance));
        if phase == StopPhase::Last {
            self.threads.lock().clear();
        }
    }

    fn start(&self, job: Job, scope: JobScope, placement: Option<Placement>, run: JobFn) -> Arc<Instance> {
        let instance = Instance::start(job, scope, placement, Arc::clone(&self.round), run);
        self.instances().push(Arc::clone(&instance));
        instance
    }

    fn remove(&self, instance: &Arc<Instance>) {
        instance.cancel();
        self.instances().retain(|other| !Arc::ptr_eq(other, instance));
    }

    fn instances(&self) -> MutexGuard<'_, Vec<Arc<Instance>>> {
        self.instances.lock()
    }
}

fn boxed(run: impl AsyncFn(&JobContext) -> JobResult + 'static) -> JobFn {
    let run = Rc::new(run);
    Rc::new(move |context| {
        let run = Rc::clone(&run);
        Box::pin(async move { run(&context).await })
    })
}
