//! Partial results: a list omits the records that it can't read, and reports that it is incomplete.
//!
//! The caller opts in with [`allow`], because the same readers serve exports, erasures and safety checks, which must fail instead.

use playbook::base::unreadable::Unreadable;
use std::cell::Cell;
use std::fmt::Display;
use storage::StoreError;
use tracing::warn;

tokio::task_local! {
    static IS_INCOMPLETE: Cell<bool>;
}

/// An error of reading one record.
pub trait ReadError: Display {
    /// Whether the record's content is at fault, so that a retry can't help.
    fn is_unreadable(&self) -> bool;
}

impl ReadError for StoreError {
    fn is_unreadable(&self) -> bool {
        matches!(self, StoreError::Corrupt(_))
    }
}

impl ReadError for Unreadable {
    fn is_unreadable(&self) -> bool {
        true
    }
}

/// Lets `work` skip unreadable records. Also returns whether it skipped any.
pub async fn allow<T>(work: impl Future<Output = T>) -> (T, bool) {
    IS_INCOMPLETE.scope(Cell::new(false), async { (work.await, IS_INCOMPLETE.with(Cell::get)) }).await
}

/// Within [`allow`], turns an unreadable record into `None`. Elsewhere it stays an error.
pub fn skip_unreadable<T, E: ReadError>(record: Result<T, E>) -> Result<Option<T>, E> {
    match record {
        Err(error) if try_skip(&error) => Ok(None),
        record => record.map(Some),
    }
}

/// Applies [`skip_unreadable`] to each record.
pub fn collect<T, E: ReadError>(records: impl IntoIterator<Item = Result<T, E>>) -> Result<Vec<T>, E> {
    records.into_iter().filter_map(|record| skip_unreadable(record).transpose()).collect()
}

fn try_skip(error: &dyn ReadError) -> bool {
    let is_skipped = error.is_unreadable() && IS_INCOMPLETE.try_with(|flag| flag.set(true)).is_ok();
    if is_skipped {
        warn!(%error, "skipped an unreadable record");
        crate::metrics::count_skipped_record();
    }
    is_skipped
}
