//! Counts the refusals in a row of each marketing run's messages on this node. `node_campaigns` adds up those of all nodes.

use engine::sending::dispatch_report::DispatchResult;
use parking_lot::Mutex;
use playbook::{Name, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Beyond this many runs all counts start again, since those of ended runs are never removed.
const RUNS_MAX: usize = 1_024;

#[derive(Debug, Default)]
pub struct RunRefusals(Mutex<BTreeMap<Name, Entry>>);

#[derive(Debug, Default)]
struct Entry {
    refusals: Refusals,
    is_changed: bool,
}

/// The refusals since the gateway last accepted a message of the run from this node. Since `ClusterVersion::V6`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refusals {
    pub accepted_at: Option<Timestamp>,
    pub first_at: Option<Timestamp>,
    pub count: u32,
    /// Their error, if it is always the same and so reveals nothing about a customer.
    pub error: Option<String>,
}

impl RunRefusals {
    pub(super) fn count(&self, run: &Name, result: &DispatchResult, now: Timestamp) {
        let mut runs = self.0.lock();
        if runs.len() > RUNS_MAX {
            runs.clear();
        }

        let Entry { refusals, is_changed } = runs.entry(Name::clone(run)).or_default();
        match result {
            DispatchResult::Sent => {
                *is_changed |= refusals.count > 0;
                *refusals = Refusals { accepted_at: Some(now), ..Refusals::default() };
            }
            DispatchResult::Refused { reason } => {
                if refusals.count == 0 {
                    refusals.first_at = Some(now);
                    refusals.error = Some(reason.clone());
                }
                refusals.count = refusals.count.saturating_add(1);
                refusals.error.take_if(|first| first != reason);
                *is_changed = true;
            }
            DispatchResult::NotSent { .. } | DispatchResult::Doubtful { .. } => {}
        }
    }

    /// Starts the run's count again.
    pub fn reset(&self, run: &str) {
        if let Some(entry) = self.0.lock().get_mut(run).filter(|entry| entry.refusals.count > 0) {
            *entry = Entry { refusals: Refusals::default(), is_changed: true };
        }
    }

    /// The counts that have changed since the last call.
    pub fn take_changes(&self) -> Vec<(Name, Refusals)> {
        let mut changes = Vec::new();
        for (run, entry) in self.0.lock().iter_mut() {
            if std::mem::take(&mut entry.is_changed) {
                changes.push((Name::clone(run), entry.refusals.clone()));
            }
        }
        changes
    }
}
