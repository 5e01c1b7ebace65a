//! The lag and errors of this node's sources, for operators.

use crate::metrics;
use parking_lot::Mutex;
use playbook::{Name, Timestamp};
use std::collections::BTreeMap;
use tracing::{info, warn};

/// The status of the active playbook's sources, by id.
#[derive(Default)]
pub struct SourceHealth(Mutex<BTreeMap<Name, SourceStatus>>);

/// The current status of a source.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SourceStatus {
    /// Partitions that this node reads.
    pub partitions: usize,
    /// Unread records in these partitions, as last reported by the brokers.
    pub lag: u64,
    /// Records that were read but can't be applied yet.
    pub waiting: usize,
    /// When an event was last applied.
    pub applied_at: Option<Timestamp>,
    /// The reason that the source, or some of its partitions, is stalled.
    pub last_error: Option<String>,
}

impl SourceHealth {
    pub fn statuses(&self) -> BTreeMap<Name, SourceStatus> {
        self.0.lock().clone()
    }

    /// Updates a source's status and its gauges.
    pub fn update(&self, source: &Name, change: impl FnOnce(&mut SourceStatus)) {
        let mut sources = self.0.lock();
        let status = sources.entry(Name::clone(source)).or_default();
        change(status);
        metrics::set_source_gauges(source, status.partitions, status.lag, status.last_error.is_none());
    }

    /// Sets or clears a source's error. Logs once when it stalls and once when it resumes.
    pub fn set_error(&self, source: &Name, error: Option<String>) {
        let previous = self.0.lock().get(source).and_then(|status| status.last_error.clone());
        match (&previous, &error) {
            (None, Some(error)) => warn!(%source, error, "a source is stalled"),
            (Some(_), None) => info!(%source, "the source has resumed"),
            _ => {}
        }
        self.update(source, |status| status.last_error = error);
    }

    /// Removes a source that this node no longer reads.
    pub fn remove(&self, source: &Name) {
        self.0.lock().remove(source);
        metrics::set_source_gauges(source, 0, 0, true);
    }
}
