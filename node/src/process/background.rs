//! A node on a thread of its own, for callers without an actix system: the demo, tests, benchmarks.

use super::Node;
use actix_web::rt;
use node_runtime::environment::Environment;
use node_runtime::error::NodeError;
use node_runtime::jobs::Jobs;
use node_runtime::options::NodeOptions;
use std::net::SocketAddr;
use std::sync::mpsc;
use std::thread::JoinHandle;
use std::time::Duration;
use tokio::runtime::Builder;
use tokio::sync::oneshot;
use tokio::time::Instant;

/// A node on a thread of its own.
pub struct Background {
    address: SocketAddr,
    jobs: Jobs,
    stop: oneshot::Sender<()>,
    thread: JoinHandle<Result<(), NodeError>>,
}

impl Background {
    /// Starts the thread and waits until the node answers HTTP.
    pub fn start(options: NodeOptions) -> Result<Background, NodeError> {
        Background::start_in(options, Environment::system())
    }

    /// The same with other clocks, another store or another peer network.
    pub fn start_in(options: NodeOptions, environment: Environment) -> Result<Background, NodeError> {
        let (started, starting) = mpsc::sync_channel(1);
        let (stop, stopped) = oneshot::channel();
        let run = move || {
            rt::System::new().block_on(async move {
                let node = Node::start(options, environment).await?;
                // The receiver is gone only when nobody waits for this node any more: then it stops.
                let _ = started.send((node.address(), node.core.jobs.clone()));
                node.serve_until(async { drop(stopped.await) }).await
            })
        };
        let thread = std::thread::Builder::new().name("node".into()).spawn(run);
        let thread = thread.map_err(|error| NodeError::system("a thread", &error))?;
        match starting.recv() {
            Ok((address, jobs)) => Ok(Background { address, jobs, stop, thread }),
            Err(_) => Err(join(thread).err().unwrap_or_else(thread_panicked)),
        }
    }

    /// Where HTTP is answered.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Runs the node's periodic jobs, and waits until they have caught up: see [`Jobs::catch_up`].
    ///
    /// # Errors
    /// The jobs that failed, or that were still busy after `patience`.
    pub fn catch_up(&self, patience: Duration) -> Result<(), String> {
        let runtime =
            Builder::new_current_thread().enable_time().build().map_err(|error| error.to_string())?;
        runtime.block_on(async { self.jobs.catch_up(Instant::now() + patience).await })
    }

    /// Stops the node and waits for its thread.
    pub fn stop(self) -> Result<(), NodeError> {
        // An error means that the node has ended by itself; its thread says why.
        let _ = self.stop.send(());
        join(self.thread)
    }
}

fn join(thread: JoinHandle<Result<(), NodeError>>) -> Result<(), NodeError> {
    thread.join().unwrap_or_else(|_| Err(thread_panicked()))
}

fn thread_panicked() -> NodeError {
    NodeError::System { what: "to go on", detail: "the node's thread ended".into() }
}
