//! Runs slow work off the HTTP worker threads.

use crate::error::Problem;
use actix_web::web;
use node_runtime::options::NodeOptions;
use std::sync::Arc;
use tokio::sync::Semaphore;

/// Does long work, a few pieces at a time: each may take many times its body's size in memory, and processors are
/// left for short calls.
pub struct LongWork {
    places: Arc<Semaphore>,
}

impl LongWork {
    /// As many pieces side by side as there are threads that serve customers.
    pub fn new(options: &NodeOptions) -> Self {
        LongWork { places: Arc::new(Semaphore::new(options.thread_count.min(Semaphore::MAX_PERMITS))) }
    }

    /// Does `work` when its turn comes.
    pub async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Problem> {
        let place = Arc::clone(&self.places).acquire_owned().await;
        let done = web::block(move || {
            // Kept until the work is done, whether or not its caller still waits.
            let _place = place;
            work()
        });
        done.await.map_err(|error| Problem::internal("internal", error.to_string()))
    }
}
