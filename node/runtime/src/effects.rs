//! Tracks whether a request may have changed anything, so that none of its later errors claims otherwise.
//!
//! The router, the [tracked store](crate::store::tracked) and changes of the cluster record their effects here, so a handler needs no
//! code for it. Work that a handler spawns is not tracked: the handler records its effects.

use crate::call_error::Applied;
use std::cell::Cell;

tokio::task_local! {
    static APPLIED: Cell<Applied>;
}

/// Runs a request, and tracks its effects.
pub fn track<F: Future>(request: F) -> impl Future<Output = F::Output> {
    APPLIED.scope(Cell::new(Applied::No), request)
}

/// Records that the current request may have changed something. Does nothing outside [`track`].
pub fn record() {
    let _ = APPLIED.try_with(|applied| applied.set(Applied::Maybe));
}

/// Whether the current request may have changed anything so far.
pub fn so_far() -> Applied {
    APPLIED.try_with(Cell::get).unwrap_or(Applied::No)
}
