//! Runs slow work off the HTTP worker threads.

use crate::error::Problem;
use actix_web::web;
use node_runtime::options::NodeOptions;
use std::sync::Arc;
use tokio::sync::Semaphore;

/// Runs blocking tasks with limited concurrency: each may need many times its body's size in memory, and short calls need spare CPUs.
pub struct BlockingPool {
    permits: Arc<Semaphore>,
}

impl BlockingPool {
    /// Allows one concurrent task per thread that serves customers.
    pub fn new(options: &NodeOptions) -> Self {
        BlockingPool { permits: Arc::new(Semaphore::new(options.thread_count.min(Semaphore::MAX_PERMITS))) }
    }

    /// Runs `work` once a permit is free.
    pub async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Problem> {
        let permit = Arc::clone(&self.permits).acquire_owned().await;
        let task = web::block(move || {
            // Kept until the work is done, whether or not its caller still waits.
            let _permit = permit;
            work()
        });
        task.await.map_err(|error| Problem::internal("internal", error.to_string()))
    }
}
