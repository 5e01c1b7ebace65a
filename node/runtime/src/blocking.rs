//! Runs work on the runtime's pool of blocking threads.

use std::any::Any;
use tokio::task::{JoinError, JoinHandle};

/// Like [`tokio::task::spawn_blocking`], which generates about 10 KB of code for each closure. Here all share one type of task.
pub fn spawn_blocking<T: Send + 'static>(
    call: impl FnOnce() -> T + Send + 'static,
) -> impl Future<Output = Result<T, JoinError>> {
    let task = spawn_erased(Box::new(move || Box::new(call())));
    async { Ok(*task.await?.downcast().expect("the result of `call`")) }
}

#[inline(never)]
fn spawn_erased(call: Box<dyn FnOnce() -> Box<dyn Any + Send> + Send>) -> JoinHandle<Box<dyn Any + Send>> {
    tokio::task::spawn_blocking(call)
}
