//! Tasks: background work that a request starts, with progress and results that any node can read.
//!
//! A task runs as a supervised job on the node that accepted it. Its input is not stored, so it fails if that node stops. Each kind
//! has one record with the status of its latest tasks, and one record for each task's output. Erasure does not reach these records,
//! so an output must contain only aggregates.

use crate::Core;
use crate::access::token::new_id;
use crate::error::Problem;
use node_runtime::jobs::{Job, JobContext};
use node_runtime::store::kv::Document;
use parking_lot::Mutex;
use playbook::base::limits::FUTURE_MAX_MS;
use playbook::base::timestamp::DAY_MS;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::cell::Cell;
use std::marker::PhantomData;
use std::sync::Arc;
use std::time::Duration;
use storage::{StoreError, Ttl};
use tokio::time::sleep;
use tracing::info;

/// How often a running task stores its progress and checks whether it was stopped.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(1);
/// A task without a heartbeat for this long has failed. Allows for clock skew and short store outages.
const HEARTBEAT_TIMEOUT_MS: i64 = 30_000;
/// How long records are kept after their last write.
const RETENTION_MS: i64 = 7 * DAY_MS;

/// A kind of task, whose progress and results are a `T`. Its limits apply to the whole cluster.
pub struct TaskKind<T> {
    name: &'static str,
    concurrency: Concurrency,
    retained_max: usize,
    output: PhantomData<fn() -> T>,
}

/// The policy for starting a task while others of its kind are running.
pub enum Concurrency {
    /// The new task is rejected with this error.
    Exclusive(fn() -> Problem),
    /// This many keep running, and older ones are stopped.
    Newest(usize),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TaskState {
    Running,
    Done,
    Stopped,
    Failed(String),
}

pub struct Task<T> {
    pub id: String,
    pub state: TaskState,
    pub output: T,
}

#[derive(PartialEq, Serialize, Deserialize)]
struct Status {
    id: String,
    state: TaskState,
    heartbeat_at_ms: i64,
}

impl<T: Clone + Send + Sync + Serialize + DeserializeOwned + 'static> TaskKind<T> {
    /// `name` is the name of the job, and part of the stored keys.
    pub const fn new(name: &'static str, concurrency: Concurrency, retained_max: usize) -> Self {
        TaskKind { name, concurrency, retained_max, output: PhantomData }
    }

    /// Starts `work`, which updates the output as it proceeds and may be dropped at any point. Requires an actix system.
    pub async fn start(
        &'static self,
        core: Arc<Core>,
        output: T,
        work: impl AsyncFnOnce(&Core, &Mutex<T>) -> Result<(), Problem> + 'static,
    ) -> Result<Task<T>, Problem> {
        let id = new_id().map_err(|error| Problem::internal("internal", error))?;
        self.save(&core, &id, output.clone()).await?;
        let admitted = self.admit(&core, &id).await;
        for evicted in admitted.as_deref().unwrap_or(std::slice::from_ref(&id)) {
            // If this fails, the record expires.
            let _ = self.record(&core, evicted).delete().await;
        }
        admitted?;
        let task = Task { id: id.clone(), state: TaskState::Running, output: output.clone() };
        let jobs = core.jobs.clone();
        let work = Cell::new(Some(work));
        let output = Mutex::new(output);
        // After a panic or a store error the supervisor restarts the job, which then only stores the outcome.
        let outcome = Mutex::new(TaskState::Failed("internal error; see the node's log".to_owned()));
        jobs.on_demand(Job::continuous(self.name).draining(), async move |job: &JobContext| {
            if let Some(work) = work.take() {
                let state = tokio::select! {
                    result = Box::pin(work(&core, &output)) => TaskState::from_result(result),
                    () = self.send_heartbeats(&core, &id, &output) => return Ok(()),
                    () = job.stopping() => interrupted(),
                };
                *outcome.lock() = state;
            }
            let state = outcome.lock().clone();
            let last = output.lock().clone();
            self.save(&core, &id, last).await?;
            self.set_state(&core, &id, &state).await?;
            info!(kind = self.name, id = id.as_str(), ?state, "a task ended");
            Ok(())
        });
        Ok(task)
    }

    pub async fn get(&self, core: &Core, id: &str) -> Result<Option<Task<T>>, StoreError> {
        self.find(core, |status| status.id == id).await
    }

    pub async fn latest(&self, core: &Core) -> Result<Option<Task<T>>, StoreError> {
        self.find(core, |_| true).await
    }

    /// Stops a task, unless it has ended. Its output so far is kept.
    pub async fn stop(&self, core: &Core, task: &mut Task<T>) -> Result<(), StoreError> {
        if self.set_state(core, &task.id, &TaskState::Stopped).await? {
            task.state = TaskState::Stopped;
        }
        Ok(())
    }

    /// Reads the status before the output, the reverse of the write order, so a finished task has its results.
    async fn find(
        &self,
        core: &Core,
        matches: impl Fn(&Status) -> bool,
    ) -> Result<Option<Task<T>>, StoreError> {
        let statuses = self.statuses(core).get_or_default().await?;
        let Some(mut status) = statuses.into_iter().find(matches) else { return Ok(None) };
        status.fail_if_timed_out((core.clock)().ms());
        let output = self.record(core, &status.id).get().await?;
        Ok(output.map(|output| Task { id: status.id, state: status.state, output }))
    }

    /// Adds a task to the status list. Returns the ids of the evicted tasks.
    async fn admit(&self, core: &Core, id: &str) -> Result<Vec<String>, Problem> {
        let now_ms = (core.clock)().ms();
        let admit = |statuses: &mut Vec<Status>| -> Result<Vec<String>, Problem> {
            // An earlier attempt may have been applied.
            statuses.retain(|status| status.id != id);
            statuses.iter_mut().for_each(|status| status.fail_if_timed_out(now_ms));
            statuses
                .insert(0, Status { id: id.to_owned(), state: TaskState::Running, heartbeat_at_ms: now_ms });
            let running = statuses.iter_mut().filter(|status| status.state == TaskState::Running);
            match self.concurrency {
                Concurrency::Exclusive(busy) => (running.count() == 1).then_some(()).ok_or_else(busy)?,
                Concurrency::Newest(count) => {
                    running.skip(count).for_each(|status| status.state = TaskState::Stopped);
                }
            }
            let retained = statuses.len().min(self.retained_max);
            Ok(statuses.drain(retained..).map(|status| status.id).collect())
        };
        self.statuses(core).try_update(admit).await
    }

    /// Returns when the task is no longer listed as running. The next heartbeat repeats a failed write.
    async fn send_heartbeats(&self, core: &Core, id: &str, output: &Mutex<T>) {
        loop {
            sleep(HEARTBEAT_INTERVAL).await;
            if matches!(self.set_state(core, id, &TaskState::Running).await, Ok(false)) {
                return;
            }
            let progress = output.lock().clone();
            let _ = self.save(core, id, progress).await;
        }
    }

    /// Returns false, and changes nothing, unless the task is running.
    async fn set_state(&self, core: &Core, id: &str, state: &TaskState) -> Result<bool, StoreError> {
        let now_ms = (core.clock)().ms();
        let set = |statuses: &mut Vec<Status>| {
            let running =
                statuses.iter_mut().find(|status| status.id == id && status.state == TaskState::Running);
            let Some(status) = running else { return false };
            (status.state, status.heartbeat_at_ms) = (state.clone(), now_ms);
            true
        };
        self.statuses(core).update(set).await
    }

    async fn save(&self, core: &Core, id: &str, output: T) -> Result<(), StoreError> {
        let set = |stored: &mut Option<T>| {
            *stored = Some(output.clone());
            Ok::<_, StoreError>(())
        };
        self.record(core, id).update_option(set).await
    }

    /// The newest first.
    fn statuses<'a>(&self, core: &'a Core) -> Document<'a, Vec<Status>> {
        Document::new(&*core.store, &format!("tasks:{}", self.name)).with_ttl(ttl(core))
    }

    fn record<'a>(&self, core: &'a Core, id: &str) -> Document<'a, T> {
        Document::new(&*core.store, &format!("task:{}:{id}", self.name)).with_ttl(ttl(core))
    }
}

impl TaskState {
    pub fn from_result(result: Result<(), Problem>) -> Self {
        result.map_or_else(|problem| TaskState::Failed(problem.to_document().detail), |()| TaskState::Done)
    }
}

impl Status {
    fn fail_if_timed_out(&mut self, now_ms: i64) {
        let is_alive = (-FUTURE_MAX_MS..=HEARTBEAT_TIMEOUT_MS).contains(&(now_ms - self.heartbeat_at_ms));
        if self.state == TaskState::Running && !is_alive {
            self.state = interrupted();
        }
    }
}

fn interrupted() -> TaskState {
    TaskState::Failed("the node that ran it has stopped; start it again".to_owned())
}

fn ttl(core: &Core) -> Ttl {
    Ttl { now_ms: (core.clock)().ms(), duration_ms: RETENTION_MS }
}
