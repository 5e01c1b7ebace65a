//! Tracks impressions and acceptances that are logged after their response window has closed.
//!
//! Labels that are still on their way look like non-responses. The learner therefore delays all examples by the longest recent lateness
//! (a watermark), and adds an hour to its sums again if that hour was incomplete. See ADR 42.

use crate::results::rows::Additive;
use engine::state::measurement::results::LATE_OUTCOME_MS;
use playbook::Timestamp;
use playbook::base::timestamp::{DAY_MS, HOUR_MS};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Responses may be reported as late as outcomes.
pub const LATENESS_MS_MAX: i64 = LATE_OUTCOME_MS;
/// How long a late arrival keeps the learner waiting. It covers a weekly file that is skipped once.
const MEMORY_MS: i64 = 21 * DAY_MS;

/// Since `ClusterVersion::V2`: late arrivals, by the hour in which they matured.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LateArrivals(BTreeMap<i64, LateHour>);

/// Since `ClusterVersion::V2`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct LateHour {
    count: u64,
    lateness_ms_max: i64,
}

impl LateArrivals {
    /// Records an arrival, unless it is in time or later than [`LATENESS_MS_MAX`].
    pub fn record(&mut self, matures_at: Timestamp, lateness_ms: i64) {
        if (1..=LATENESS_MS_MAX).contains(&lateness_ms) {
            let hour = self.0.entry(matures_at.ms().div_euclid(HOUR_MS)).or_default();
            hour.add_all(&LateHour { count: 1, lateness_ms_max: lateness_ms });
        }
    }

    pub fn remove_expired(&mut self, now: Timestamp) {
        self.0.retain(|hour, _| now.ms() - hour * HOUR_MS <= MEMORY_MS);
    }

    /// How long after its maturity an example's label can be trusted.
    pub fn delay_ms(&self) -> i64 {
        self.0.values().map(|hour| hour.lateness_ms_max).max().unwrap_or(0)
    }

    /// The earliest hour that has more late arrivals than it has in `earlier`.
    pub fn first_hour_changed_since(&self, earlier: &LateArrivals) -> Option<i64> {
        let earlier_count = |hour: &i64| earlier.0.get(hour).map_or(0, |late| late.count);
        self.0.iter().find(|(hour, late)| late.count > earlier_count(hour)).map(|(hour, _)| *hour)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl Additive for LateArrivals {
    fn add_all(&mut self, other: &Self) {
        self.0.add_all(&other.0);
    }
}

impl Additive for LateHour {
    fn add_all(&mut self, other: &Self) {
        self.count += other.count;
        self.lateness_ms_max = self.lateness_ms_max.max(other.lateness_ms_max);
    }
}
