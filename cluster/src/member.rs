//! Runs the driver on a dedicated thread, with files, a clock and a transport.
//!
//! The thread is needed because each Raft step blocks on a disk flush. The input queue is bounded; when it is full, peer messages
//! are dropped, which Raft tolerates. The node supplies a [`Transport`] and delivers incoming messages.

mod files;

use crate::command::OperatorRequest;
use crate::driver::{Driver, Effects, OpenError};
use crate::error::ClusterError;
use crate::handle::{Answer, Done, Handle, Intake, Shared};
use crate::id::{Epoch, NodeId, ShardId};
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

/// Milliseconds on a clock that never goes back: the one by which this node's lease is checked.
pub type MonotonicMs = Arc<dyn Fn() -> u64 + Send + Sync>;

/// Where messages of other nodes go in. Cheap to clone.
#[derive(Clone)]
pub struct Inbox {
    queue: SyncSender<MemberInput>,
}

impl Inbox {
    /// Takes the bytes that a peer's transport sent. Never blocks: they are dropped when too much waits.
    pub fn receive(&self, message: Vec<u8>) {
        // Dropped or not, nobody needs to know: whatever matters is sent again.
        let _ = self.queue.try_send(MemberInput::Message(message));
    }
}

/// A member that runs.
pub struct Running {
    queue: SyncSender<MemberInput>,
    thread: Option<JoinHandle<()>>,
}

impl Running {
    /// Where messages of other nodes go in.
    pub fn inbox(&self) -> Inbox {
        Inbox { queue: self.queue.clone() }
    }

    /// Hands the lead over if this member has it, gives up the lease, and ends the thread. Shards that should move have to
    /// be drained before.
    pub fn stop(mut self) {
        self.end();
    }

    fn end(&mut self) {
        if let Some(thread) = self.thread.take() {
            // Fails only if the thread has already exited.
            let _ = self.queue.send(MemberInput::Stop);
            if thread.join().is_err() {
                error!("the cluster's thread had panicked");
            }
        }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.end();
    }
}

enum MemberInput {
    Message(Vec<u8>),
    Ask { ask: OperatorRequest, seen: Option<u64>, answer: Answer },
    Released { shard: ShardId, epoch: Epoch },
    Stop,
}

/// Starts the member stored in `dir` without waiting for admission; see [`Handle::standing`].
///
/// # Errors
/// [`ClusterError`]: the directory is another node's, in use, damaged or not writable.
pub fn start(
    dir: &Path,
    options: MemberOptions,
    transport: Box<dyn Transport>,
    clock: MonotonicMs,
) -> Result<(Handle, Running), ClusterError> {
    let files = Files::open(dir)?;
    start_on(Box::new(files), dir, options, transport, clock)
}

fn start_on(
    disk: Box<dyn Disk + Send>,
    dir: &Path,
    options: MemberOptions,
    transport: Box<dyn Transport>,
    clock: MonotonicMs,
) -> Result<(Handle, Running), ClusterError> {
    let (policy, tick_ms) = (options.policy.clone(), options.timings.tick_ms);
    let node = options.node.clone();
    let driver = Driver::open(options, disk, clock()).map_err(|error| cannot_open(dir, &node, error))?;
    let (queue, inputs) = sync_channel(QUEUE_MAX);
    let intake = Box::new(InputQueue(queue.clone()));
    let lease = driver.lease();
    let handle = Handle::with(driver.view(), Arc::clone(&lease), policy, Some(intake));
    let shared = handle.shared();
    let member = MemberThread {
        driver,
        inputs,
        transport,
        clock,
        tick_ms,
        shared,
        answers: BTreeMap::new(),
        tickets: 0,
        lease,
    };
    let spawned = std::thread::Builder::new().name("cluster".to_owned()).spawn(move || member.run());
    let thread =
        spawned.map_err(|error| ClusterError::Io { path: dir.to_owned(), detail: error.to_string() })?;
    Ok((handle, Running { queue, thread: Some(thread) }))
}

struct InputQueue(SyncSender<MemberInput>);

impl Intake for InputQueue {
    fn ask(&self, ask: OperatorRequest, seen: Option<u64>, answer: Answer) {
        let (refusal, input) = match self.0.try_send(MemberInput::Ask { ask, seen, answer }) {
            Ok(()) => return,
            Err(TrySendError::Full(input)) => (Refusal::Overloaded, input),
            Err(TrySendError::Disconnected(input)) => (Refusal::Stopping, input),
        };
        if let MemberInput::Ask { answer, .. } = input {
            answer(Err(refusal));
        }
    }

    fn released(&self, shard: ShardId, epoch: Epoch) {
        // Sent only once, so block rather than drop it. The thread never waits for its callers.
        let _ = self.0.send(MemberInput::Released { shard, epoch });
    }
}

struct MemberThread {
    driver: Driver,
    inputs: Receiver<MemberInput>,
    transport: Box<dyn Transport>,
    clock: MonotonicMs,
    tick_ms: u64,
    shared: Arc<Shared>,
    answers: BTreeMap<u64, Answer>,
    tickets: u64,
    lease: Arc<Lease>,
}

impl MemberThread {
    fn run(mut self) {
        let mut end = GiveUpAtEnd {
            lease: Arc::clone(&self.lease),
            shared: Arc::clone(&self.shared),
            why: "the cluster's thread panicked".to_owned(),
        };
        loop {
            let stop = self.take_inputs();
            if stop {
                self.driver.transfer_leadership();
            }
            match self.driver.pump((self.clock)()) {
                Ok(effects) => self.carry_out(effects),
                Err(error) => {
                    error!(%error, "this node can't follow the cluster and has stopped serving");
                    end.why = match error {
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
            if stop {
                end.why = "it was stopped".to_owned();
                break;
            }
        }
        drop(end);
        // Some were forwarded, and the leader may still apply them.
        for (_, answer) in std::mem::take(&mut self.answers) {
            answer(Err(Refusal::Unconfirmed));
        }
    }

    /// Waits for an input or the next tick, and takes what else is there. `true` when this was the last.
    fn take_inputs(&mut self) -> bool {
        let mut next = match self.inputs.recv_timeout(Duration::from_millis(self.tick_ms)) {
            Ok(input) => Some(input),
            Err(RecvTimeoutError::Timeout) => None,
            Err(RecvTimeoutError::Disconnected) => return true,
        };
        let now_ms = (self.clock)();
        for _ in 0..BATCH_MAX {
            let Some(input) = next else { break };
            match input {
                MemberInput::Message(bytes) => self.driver.receive(now_ms, &bytes),
                MemberInput::Ask { ask, seen, answer } => {
                    self.tickets += 1;
                    self.answers.insert(self.tickets, answer);
                    self.driver.submit(now_ms, self.tickets, ask, seen);
                }
                MemberInput::Released { shard, epoch } => self.driver.confirm_handover(shard, epoch),
                MemberInput::Stop => return true,
            }
            next = self.inputs.try_recv().ok();
        }
        self.driver.tick(now_ms);
        false
    }

    fn carry_out(&mut self, effects: Effects) {
        for (address, message) in effects.messages {
            self.transport.send(&address, message);
        }
        if let Some(view) = effects.view {
            self.shared.publish(view);
        }
        if let Some(until_ms) = effects.lease_until_ms {
            self.lease.renew(until_ms);
        }
        for (ticket, result) in effects.results {
            self.answer(ticket, result);
        }
    }

    fn answer(&mut self, ticket: u64, result: Result<Done, Refusal>) {
        match self.answers.remove(&ticket) {
            Some(answer) => answer(result),
            None => warn!(ticket, "received a reply with no pending request"),
        }
    }
}

/// However the thread exits, revokes the lease and then publishes the exit, which would otherwise go unnoticed.
struct GiveUpAtEnd {
    lease: Arc<Lease>,
    shared: Arc<Shared>,
    why: String,
}

impl Drop for GiveUpAtEnd {
    fn drop(&mut self) {
        self.lease.give_up();
        self.shared.end(std::mem::take(&mut self.why));
    }
}

fn cannot_open(dir: &Path, node: &NodeId, error: OpenError) -> ClusterError {
    match error {
        OpenError::OtherNode { found, ours } => ClusterError::OtherNode { found, ours },
        OpenError::Disk(DiskError::Io(detail)) => ClusterError::Io { path: dir.to_owned(), detail },
        OpenError::Disk(DiskError::Damaged(detail)) => {
            ClusterError::Forgotten { path: dir.to_owned(), detail, node: node.clone() }
        }
        OpenError::Disk(DiskError::Newer(detail)) => ClusterError::Newer { path: dir.to_owned(), detail },
    }
}

#[cfg(test)]
mod tests;
