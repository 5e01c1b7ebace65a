//! Runs calls that block on the network: name resolution and librdkafka.
//!
//! A runtime that shuts down waits for its own blocking tasks. These run in a pool of the process instead, so a
//! name server or broker that hangs does not delay a node's shutdown.

use std::io;
use std::sync::LazyLock;
use tokio::runtime::{Builder, Runtime};

/// Each message in flight to Kafka takes a thread. This leaves some for name resolution beside many stalled channels.
const THREADS_MAX: usize = 2_048;

/// Only its blocking pool is used. Threads start on demand and end when idle.
static POOL: LazyLock<io::Result<Runtime>> = LazyLock::new(|| {
    Builder::new_current_thread().max_blocking_threads(THREADS_MAX).thread_name("outbound").build()
});

/// Runs `call` on another thread. The call continues if the future is dropped.
///
/// # Errors
/// The pool could not be created, or the call panicked.
pub(super) async fn run<T: Send + 'static>(call: impl FnOnce() -> T + Send + 'static) -> io::Result<T> {
    let pool = POOL.as_ref().map_err(|error| io::Error::other(error.to_string()))?;
    Ok(pool.spawn_blocking(call).await?)
}
