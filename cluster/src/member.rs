//! Runs the driver on a dedicated thread, with files, a clock and a transport.
//!
//! The thread is needed because each Raft step blocks on a disk flush. The input queue is bounded; when it is full, peer messages
//! are dropped, which Raft tolerates. The node supplies a [`Transport`] and delivers incoming messages.

mod files;

use crate::command::OperatorRequest;
use crate::driver::{Driver, Effects, OpenError, stored_cluster};
use crate::error::ClusterError;
use crate::handle::{DriverQueue, Handle, RequestApplied, ResultCallback, Shared};
use crate::health::Health;
use crate::id::{ClusterId, Epoch, NodeId, ShardId};
use crate::lease::Lease;
use crate::options::MemberOptions;
use crate::raft::{Disk, DiskError};
use crate::state::Refusal;
use files::Files;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, TrySendError, sync_channel};
use std::thread::JoinHandle;
use std::time::Duration;
use tracing::{error, warn};

/// Input queue capacity: about one second of a busy leader's traffic.
const QUEUE_MAX: usize = 8_192;
/// Maximum inputs per pump. They share its disk writes.
const BATCH_MAX: usize = 512;

/// Carries bytes to other nodes.
pub trait Transport: Send {
    /// Sends a message to `address`, or drops it silently. Never blocks.
    fn send(&mut self, address: &str, message: Vec<u8>);
}

/// A monotonic clock in milliseconds. Must be the clock against which this node's lease is checked.
pub type MonotonicMs = Arc<dyn Fn() -> u64 + Send + Sync>;

/// Receives messages from other nodes. Cheap to clone.
#[derive(Clone)]
pub struct Inbox {
    queue: SyncSender<MemberInput>,
}

impl Inbox {
    /// Queues a peer's message without blocking. Drops it if the queue is full.
    pub fn receive(&self, message: Vec<u8>) {
        // Dropping is safe, because senders retry.
        let _ = self.queue.try_send(MemberInput::Message(message));
    }
}

/// The handle of a running member's thread.
pub struct RunningMember {
    queue: SyncSender<MemberInput>,
    thread: Option<JoinHandle<()>>,
}

impl RunningMember {
    pub fn inbox(&self) -> Inbox {
        Inbox { queue: self.queue.clone() }
    }

    /// Transfers leadership if this member has it, revokes the lease, and stops the thread. Drain the node first if its shards should move.
    pub fn stop(mut self) {
        self.shut_down();
    }

    fn shut_down(&mut self) {
        if let Some(thread) = self.thread.take() {
            // Fails only if the thread has already exited.
            let _ = self.queue.send(MemberInput::Stop);
            if thread.join().is_err() {
                error!("the cluster's thread had panicked");
            }
        }
    }
}

impl Drop for RunningMember {
    fn drop(&mut self) {
        self.shut_down();
    }
}

enum MemberInput {
    Message(Vec<u8>),
    Request { request: OperatorRequest, seen_version: Option<u64>, on_result: ResultCallback },
    Released { shard: ShardId, epoch: Epoch },
    Health(Health),
    Stop,
}

/// Starts the member stored in `dir` without waiting for admission; see [`Handle::join_state`].
///
/// # Errors
/// [`ClusterError`]: the directory is another node's, in use, damaged or not writable.
pub fn start(
    dir: &Path,
    options: MemberOptions,
    transport: Box<dyn Transport>,
    clock: MonotonicMs,
) -> Result<(Handle, RunningMember), ClusterError> {
    let files = Files::open(dir)?;
    start_on(Box::new(files), dir, options, transport, clock)
}

/// Deletes the member stored in `dir` if `is_obsolete` holds for its cluster, which is `None` if it was never admitted. Returns whether it
/// did. An unreadable member is left for [`start`] to report.
///
/// # Errors
/// [`ClusterError`]: the directory is in use or not writable.
pub fn discard_if(dir: &Path, is_obsolete: &dyn Fn(Option<ClusterId>) -> bool) -> Result<bool, ClusterError> {
    let mut files = Files::open(dir)?;
    let Ok(Some(identity)) = files.read_identity() else { return Ok(false) };
    if !stored_cluster(&identity).is_ok_and(is_obsolete) {
        return Ok(false);
    }
    files.discard().map_err(|error| ClusterError::Io { path: dir.to_owned(), detail: error.to_string() })?;
    Ok(true)
}

fn start_on(
    disk: Box<dyn Disk + Send>,
    dir: &Path,
    options: MemberOptions,
    transport: Box<dyn Transport>,
    clock: MonotonicMs,
) -> Result<(Handle, RunningMember), ClusterError> {
    let policy = options.policy.clone();
    let tick_ms = options.timings.tick_ms;
    let node = options.node.clone();
    let driver = Driver::open(options, disk, clock()).map_err(|error| to_cluster_error(dir, &node, error))?;
    let (queue, inputs) = sync_channel(QUEUE_MAX);
    let driver_queue = Box::new(InputQueue(queue.clone()));
    let lease = driver.lease();
    let handle = Handle::from_parts(driver.view(), Arc::clone(&lease), policy, Some(driver_queue));
    let shared = handle.shared();
    let member = MemberThread {
        driver,
        inputs,
        transport,
        clock,
        tick_ms,
        shared,
        callbacks: BTreeMap::new(),
        last_ticket: 0,
        lease,
    };
    let spawned = std::thread::Builder::new().name("cluster".to_owned()).spawn(move || member.run());
    let thread =
        spawned.map_err(|error| ClusterError::Io { path: dir.to_owned(), detail: error.to_string() })?;
    Ok((handle, RunningMember { queue, thread: Some(thread) }))
}

struct InputQueue(SyncSender<MemberInput>);

impl DriverQueue for InputQueue {
    fn submit(&self, request: OperatorRequest, seen_version: Option<u64>, on_result: ResultCallback) {
        let (refusal, input) =
            match self.0.try_send(MemberInput::Request { request, seen_version, on_result }) {
                Ok(()) => return,
                Err(TrySendError::Full(input)) => (Refusal::Overloaded, input),
                Err(TrySendError::Disconnected(input)) => (Refusal::Stopping, input),
            };
        if let MemberInput::Request { on_result, .. } = input {
            on_result(Err(refusal));
        }
    }

    fn confirm_handover(&self, shard: ShardId, epoch: Epoch) {
        // Sent only once, so block rather than drop it. The thread never waits for its callers.
        let _ = self.0.send(MemberInput::Released { shard, epoch });
    }

    fn report_health(&self, health: Health) {
        // Dropping is safe, because the next report follows.
        let _ = self.0.try_send(MemberInput::Health(health));
    }
}

struct MemberThread {
    driver: Driver,
    inputs: Receiver<MemberInput>,
    transport: Box<dyn Transport>,
    clock: MonotonicMs,
    tick_ms: u64,
    shared: Arc<Shared>,
    callbacks: BTreeMap<u64, ResultCallback>,
    last_ticket: u64,
    lease: Arc<Lease>,
}

impl MemberThread {
    fn run(mut self) {
        let mut exit_guard = ExitGuard {
            lease: Arc::clone(&self.lease),
            shared: Arc::clone(&self.shared),
            reason: "the cluster's thread panicked".to_owned(),
        };
        loop {
            let should_stop = self.process_inputs();
            if should_stop {
                self.driver.transfer_leadership();
            }
            match self.driver.pump((self.clock)()) {
                Ok(effects) => self.apply_effects(effects),
                Err(error) => {
                    error!(%error, "this node can't follow the cluster and has stopped serving");
                    exit_guard.reason = match error {
                        DiskError::Newer(detail) => {
                            format!("{detail}; install the version of rapport that the other nodes run")
                        }
                        error => {
                            format!(
                                "the cluster's files failed: {error}; check the disk of its data directory"
                            )
                        }
                    };
                    break;
                }
            }
            if should_stop {
                exit_guard.reason = "it was stopped".to_owned();
                break;
            }
        }
        drop(exit_guard);
        // Some requests were already forwarded, and the leader may still apply them.
        for (_, on_result) in std::mem::take(&mut self.callbacks) {
            on_result(Err(Refusal::Unconfirmed));
        }
    }

    /// Waits for an input or the next tick, and processes a batch of inputs. Returns whether the thread should stop.
    fn process_inputs(&mut self) -> bool {
        let first = match self.inputs.recv_timeout(Duration::from_millis(self.tick_ms)) {
            Ok(input) => Some(input),
            Err(RecvTimeoutError::Timeout) => None,
            Err(RecvTimeoutError::Disconnected) => return true,
        };
        let now_ms = (self.clock)();
        for input in input_batch(first, &self.inputs) {
            match input {
                MemberInput::Message(bytes) => self.driver.receive(now_ms, &bytes),
                MemberInput::Request { request, seen_version, on_result } => {
                    self.last_ticket += 1;
                    self.callbacks.insert(self.last_ticket, on_result);
                    self.driver.submit(now_ms, self.last_ticket, request, seen_version);
                }
                MemberInput::Released { shard, epoch } => self.driver.confirm_handover(shard, epoch),
                MemberInput::Health(health) => self.driver.set_health(health),
                MemberInput::Stop => return true,
            }
        }
        self.driver.tick(now_ms);
        false
    }

    fn apply_effects(&mut self, effects: Effects) {
        for (address, message) in effects.messages {
            self.transport.send(&address, message);
        }
        if let Some(view) = effects.view {
            self.shared.publish(view);
        }
        if let Some(until_ms) = effects.lease_until_ms {
            self.lease.renew_at((self.clock)(), until_ms);
        }
        for (ticket, result) in effects.results {
            self.complete_request(ticket, result);
        }
    }

    fn complete_request(&mut self, ticket: u64, result: Result<RequestApplied, Refusal>) {
        match self.callbacks.remove(&ticket) {
            Some(on_result) => on_result(result),
            None => warn!(ticket, "received a reply with no pending request"),
        }
    }
}

/// However the thread exits, revokes the lease and then publishes the exit, which would otherwise go unnoticed.
struct ExitGuard {
    lease: Arc<Lease>,
    shared: Arc<Shared>,
    reason: String,
}

impl Drop for ExitGuard {
    fn drop(&mut self) {
        self.lease.revoke();
        self.shared.publish_stopped(std::mem::take(&mut self.reason));
    }
}

/// Yields `first` and then queued inputs, at most [`BATCH_MAX`] in total. The rest stay queued.
fn input_batch(
    first: Option<MemberInput>,
    queue: &Receiver<MemberInput>,
) -> impl Iterator<Item = MemberInput> {
    first.into_iter().chain(queue.try_iter()).take(BATCH_MAX)
}

fn to_cluster_error(dir: &Path, node: &NodeId, error: OpenError) -> ClusterError {
    match error {
        OpenError::OtherNode { found, ours } => ClusterError::OtherNode { found, ours },
        OpenError::Disk(DiskError::Io(detail)) => ClusterError::Io { path: dir.to_owned(), detail },
        OpenError::Disk(DiskError::Damaged(detail)) => {
            ClusterError::RaftStateLost { path: dir.to_owned(), detail, node: node.clone() }
        }
        OpenError::Disk(DiskError::Newer(detail)) => ClusterError::Newer { path: dir.to_owned(), detail },
    }
}

#[cfg(test)]
mod tests;
