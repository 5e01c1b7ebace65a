//! The lag and errors of this node's sources, for operators.

use crate::metrics;
use parking_lot::{Mutex, MutexGuard};
use playbook::{Name, Timestamp};
use std::collections::BTreeMap;
use tracing::{info, warn};

/// The status of the active playbook's sources, by id.
#[derive(Default)]
pub struct SourceHealth(Mutex<BTreeMap<Name, SourceStatus>>);

/// A source at a moment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SourceStatus {
    /// Partitions that this node reads.
    pub partitions: usize,
    /// Records of these partitions that are not read, as the brokers said last.
    pub lag: u64,
    /// Records that were read and can't be applied at this moment.
    pub waiting: usize,
    /// When an event was last applied.
    pub applied_at: Option<Timestamp>,
    /// Why the source stands still, or some of its partitions.
    pub last_error: Option<String>,
}

impl SourceHealth {
    pub fn statuses(&self) -> BTreeMap<Name, SourceStatus> {
        self.sources().clone()
    }

    /// Changes what is known of a source.
    pub fn note(&self, source: &Name, change: impl FnOnce(&mut SourceStatus)) {
        let mut sources = self.sources();
        let status = sources.entry(Name::clone(source)).or_default();
        change(status);
        metrics::set_source_gauges(source, status.partitions, status.lag, status.last_error.is_none());
    }

    /// A source stands still, or goes on again. The log says each once.
    pub fn note_error(&self, source: &Name, error: Option<String>) {
        let before = self.sources().get(source).and_then(|status| status.last_error.clone());
        match (&before, &error) {
            (None, Some(error)) => warn!(%source, error, "a source is stalled"),
            (Some(_), None) => info!(%source, "the source has resumed"),
            _ => {}
        }
        self.note(source, |status| status.last_error = error);
    }

    /// A source is not read here any more.
    pub fn forget(&self, source: &Name) {
        self.sources().remove(source);
        metrics::set_source_gauges(source, 0, 0, true);
    }

    fn sources(&self) -> MutexGuard<'_, BTreeMap<Name, SourceStatus>> {
        self.0.lock()
    }
}
