//! The customer's trials of the incremental objective that may still get an outcome.

use playbook::Name;
use playbook::base::timestamp::{DAY_MS, Timestamp};
use serde::{Deserialize, Serialize};

/// An outcome that happened in time may be reported this much later.
pub const LATE_OUTCOME_MS: i64 = 3 * DAY_MS;
/// About 25 bytes each. Further decisions are randomised too, but are not trials.
const TRIALS_MAX: usize = 32;

/// Oldest first.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct OpenTrials(Vec<OpenTrial>);

/// The offer, the time, and whether an outcome has followed.
type OpenTrial = (Name, Timestamp, bool);

impl OpenTrials {
    /// The time of the offer's latest trial.
    pub fn last_at(&self, offer: &Name) -> Option<Timestamp> {
        self.0.iter().rfind(|(existing, ..)| existing == offer).map(|(_, at, _)| *at)
    }

    /// Records a trial. Returns `false` if the list is full.
    pub fn try_start(&mut self, offer: &Name, now: Timestamp, window_ms: i64) -> bool {
        self.0.retain(|(_, at, _)| now.since_ms(*at) <= window_ms + LATE_OUTCOME_MS);
        let has_room = self.0.len() < TRIALS_MAX;
        self.0.extend(has_room.then(|| (Name::clone(offer), now, false)));
        has_room
    }

    /// Records an outcome, and returns the trials for which it is the first.
    pub fn record_outcome(&mut self, happened_at: Timestamp, within_ms: i64) -> Vec<(Name, Timestamp)> {
        let mut matched = Vec::new();
        for (offer, at, has_outcome) in &mut self.0 {
            if !*has_outcome && (0..=within_ms).contains(&happened_at.since_ms(*at)) {
                *has_outcome = true;
                matched.push((Name::clone(offer), *at));
            }
        }
        matched
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}
