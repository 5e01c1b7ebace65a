//! Tracks impressions and acceptances that are logged after their response window has closed.
//!
//! Labels that are still on their way look like non-responses. The learner therefore delays all examples by the longest recent lateness,
//! and adds an hour to its sums again if that hour was incomplete. See ADR 42.

use super::accumulation::SETTLE_DELAY_MS;
use super::sample::{Entry, Stratum};
use crate::results::rows::Additive;
use engine::state::measurement::results::LATE_OUTCOME_MS;
use playbook::Timestamp;
use playbook::base::timestamp::{DAY_MS, HOUR_MS};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::Range;

/// The learner waits for responses as long as for outcomes. Later ones, as after an outage, count but cause no delay.
pub const LATENESS_MS_MAX: i64 = LATE_OUTCOME_MS;
/// How long a late arrival keeps the learner waiting. It covers a weekly file that is skipped once.
const MEMORY_MS: i64 = 21 * DAY_MS;
/// Late labels are material if there is one for this many acceptances in the sample.
const MATERIAL_DIVISOR: u64 = 50;

/// Late arrivals, by the hour in which they matured.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LateArrivals(BTreeMap<i64, LateHour>);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct LateHour {
    count: u64,
    lateness_ms_max: i64,
}

impl LateArrivals {
    /// Records an arrival, unless it is in time or too late to be remembered.
    pub fn record(&mut self, matures_at: Timestamp, lateness_ms: i64) {
        if (1..=MEMORY_MS).contains(&lateness_ms) {
            let hour = self.0.entry(matures_at.ms().div_euclid(HOUR_MS)).or_default();
            hour.add_all(&LateHour { count: 1, lateness_ms_max: lateness_ms });
        }
    }

    pub fn remove_expired(&mut self, now: Timestamp) {
        self.0.retain(|hour, _| now.ms() - hour * HOUR_MS <= MEMORY_MS);
    }

    /// How long after its maturity an example's label can be trusted.
    pub fn delay_ms(&self) -> i64 {
        let lateness = self.0.values().map(|hour| hour.lateness_ms_max);
        lateness.filter(|lateness_ms| *lateness_ms <= LATENESS_MS_MAX).max().unwrap_or(0)
    }

    /// The first of `hours` with more late arrivals than it has in `earlier`. The delay does not prevent further arrivals beyond
    /// [`LATENESS_MS_MAX`], so these count only if there are `too_late_min` of them.
    pub fn first_hour_to_relearn(
        &self,
        earlier: &LateArrivals,
        hours: Range<i64>,
        too_late_min: u64,
    ) -> Option<i64> {
        let added = self.added_since(earlier, hours);
        let is_too_late = |late: &LateHour| late.lateness_ms_max > LATENESS_MS_MAX;
        let too_late: u64 = added.values().filter(|late| is_too_late(late)).map(|late| late.count).sum();
        let first = added.iter().find(|(_, late)| too_late >= too_late_min || !is_too_late(late));
        first.map(|(hour, _)| *hour)
    }

    /// Takes back the arrivals in `hours` that `earlier` lacks, so that they are still new at the next comparison.
    pub fn postpone_added(&mut self, earlier: &LateArrivals, hours: Range<i64>) {
        for (hour, added) in self.added_since(earlier, hours) {
            self.0.entry(hour).or_default().count -= added.count;
        }
    }

    /// Those of `hours` that have new arrivals, with the number of new ones.
    fn added_since(&self, earlier: &LateArrivals, hours: Range<i64>) -> BTreeMap<i64, LateHour> {
        let mut added = BTreeMap::new();
        for (hour, late) in &self.0 {
            let count = late.count.saturating_sub(earlier.0.get(hour).map_or(0, |earlier| earlier.count));
            if count > 0 && hours.contains(hour) {
                added.insert(*hour, LateHour { count, ..*late });
            }
        }
        added
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

/// Detects labels that arrive after their examples have entered the sample's fit and the checks, where their absence looked like drift.
#[derive(Default)]
pub struct MissedLabels {
    /// The late arrivals at the previous read of the sample, and the maturity up to which it had examples.
    previous: Option<(LateArrivals, Timestamp)>,
    count: u64,
    /// Set until the learner has discarded what it concluded without them.
    pub are_material: bool,
}

impl MissedLabels {
    /// Follows a read of the sample. Returns whether a material number of labels has been missed since it last did so.
    pub fn update(&mut self, late: &LateArrivals, watermark: Timestamp, entries: &[Entry]) -> bool {
        let current = (late.clone(), watermark.plus_ms(-late.delay_ms()));
        let Some((earlier, read_until)) = self.previous.replace(current) else { return false };
        let read_hour = read_until.ms().div_euclid(HOUR_MS);
        for (hour, added) in late.added_since(&earlier, i64::MIN..read_hour + 1) {
            // Of the hour that was being read, the delay has covered all but the latest arrivals.
            if hour < read_hour || added.lateness_ms_max > earlier.delay_ms() + SETTLE_DELAY_MS {
                self.count += added.count;
            }
        }
        if self.count < material_count(entries) {
            return false;
        }

        self.count = 0;
        self.are_material = true;
        true
    }
}

/// How many late labels make a difference to a sample with these entries.
pub fn material_count(entries: &[Entry]) -> u64 {
    let accepted = entries.iter().filter(|entry| entry.pointer.stratum == Stratum::Accepted);
    let acceptances: u64 = accepted.map(|entry| 1 << entry.levels[Stratum::Accepted as usize]).sum();
    acceptances / MATERIAL_DIVISOR + 1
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
