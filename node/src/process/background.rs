//! A node on a thread of its own, for callers without an actix system: the demo, tests, benchmarks.

use super::{Exit, Node};
use actix_web::rt;
use node_delivery::gateway::Gateway;
use node_runtime::environment::Environment;
use node_runtime::error::NodeError;
use node_runtime::jobs::Jobs;
use node_runtime::options::NodeOptions;
use node_web::Core;
use playbook::Playbook;
use std::net::SocketAddr;
use std::sync::{Arc, Weak, mpsc};
use std::thread::JoinHandle;
use std::time::Duration;
use tokio::runtime::Builder;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep};

/// How often [`BackgroundNode::send_due`] checks for attempts in flight.
const POLL_INTERVAL: Duration = Duration::from_millis(1);

/// A node on a thread of its own.
pub struct BackgroundNode {
    address: SocketAddr,
    pub(crate) jobs: Jobs,
    core: Weak<Core>,
    system: rt::System,
    /// `None` once the node has been killed.
    thread: Option<NodeThread>,
}

struct NodeThread {
    exit: oneshot::Sender<Exit>,
    handle: JoinHandle<Result<(), NodeError>>,
}

impl BackgroundNode {
    /// Starts the thread and waits until the node answers HTTP. The environment has its clock, store and peer network.
    pub fn start_in(options: NodeOptions, environment: Environment) -> Result<BackgroundNode, NodeError> {
        let (started_tx, started_rx) = mpsc::sync_channel(1);
        let (exit, exit_requested) = oneshot::channel();
        let run = move || {
            rt::System::new().block_on(async move {
                let node = Node::start(options, environment).await?;
                let core = Arc::downgrade(&node.core);
                let system = rt::System::current();
                // If the receiver was dropped, so was the exit sender, and the node stops.
                let _ = started_tx.send((node.address(), node.core.jobs.clone(), core, system));
                node.serve_until(async { exit_requested.await.unwrap_or(Exit::Graceful) }).await
            })
        };
        let thread = std::thread::Builder::new().name("node".into()).spawn(run);
        let thread = thread.map_err(|error| NodeError::system("a thread", &error))?;
        match started_rx.recv() {
            Ok((address, jobs, core, system)) => {
                let thread = Some(NodeThread { exit, handle: thread });
                Ok(BackgroundNode { address, jobs, core, system, thread })
            }
            Err(_) => Err(join(thread).err().unwrap_or_else(thread_panicked)),
        }
    }

    /// The HTTP listening address.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// The node's jobs, for a caller that controls its clock.
    pub fn jobs(&self) -> &Jobs {
        &self.jobs
    }

    /// The active playbook, with the catalogue's offers; `None` before the first, and once the node has stopped.
    pub fn playbook(&self) -> Option<Arc<Playbook>> {
        Some(self.core.upgrade()?.node.playbook()?.playbook)
    }

    /// Runs the node's periodic jobs, and waits until they have caught up: see [`Jobs::catch_up`].
    ///
    /// # Errors
    /// Lists the jobs that failed, or that were still busy after `timeout`.
    pub fn catch_up(&self, timeout: Duration) -> Result<(), String> {
        let runtime =
            Builder::new_current_thread().enable_time().build().map_err(|error| error.to_string())?;
        runtime.block_on(async { self.jobs.catch_up(Instant::now() + timeout).await })
    }

    /// Fires the timers that are due, and waits for the results of all delivery attempts. Returns whether there were any of either.
    ///
    /// # Errors
    /// The node has stopped, or was still busy after `timeout`.
    pub fn send_due(&self, timeout: Duration) -> Result<bool, String> {
        let core = self.core.upgrade().ok_or("the node has stopped")?;
        let (done, result) = mpsc::channel();
        self.system.arbiter().spawn_fn(move || {
            drop(rt::spawn(async move {
                let mut was_busy = false;
                while !core.state::<Gateway>().is_idle() || core.router.fire_timers_once().await {
                    was_busy = true;
                    sleep(POLL_INTERVAL).await;
                }
                // The caller may have timed out.
                let _ = done.send(was_busy);
            }));
        });
        result.recv_timeout(timeout).map_err(|error| format!("timers or messages are still due: {error}"))
    }

    /// Whether the node has neither been killed nor exited.
    pub fn is_running(&self) -> bool {
        self.thread.as_ref().is_some_and(|thread| !thread.handle.is_finished())
    }

    /// How many shards the node owns.
    pub fn owned_shard_count(&self) -> usize {
        let Some(core) = self.core.upgrade() else { return 0 };
        let ownership = core.node.ownership();
        ownership.placement().count_owned_by(ownership.node())
    }

    /// Stops the node and waits for its thread.
    pub fn stop(mut self) -> Result<(), NodeError> {
        self.end(Exit::Graceful)
    }

    /// Ends the node as a crash would, and waits until its port is closed.
    pub(crate) fn kill(&mut self) {
        // A crashed process reports nothing.
        let _ = self.end(Exit::Crash);
    }

    fn end(&mut self, exit: Exit) -> Result<(), NodeError> {
        let Some(thread) = self.thread.take() else { return Ok(()) };
        // An error means that the node has already exited; joining returns the cause.
        let _ = thread.exit.send(exit);
        join(thread.handle)
    }
}

fn join(thread: JoinHandle<Result<(), NodeError>>) -> Result<(), NodeError> {
    thread.join().unwrap_or_else(|_| Err(thread_panicked()))
}

fn thread_panicked() -> NodeError {
    NodeError::System { resource: "to go on", detail: "the node's thread ended".into() }
}
