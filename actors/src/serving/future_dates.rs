//! Remembers that this node has come across stored data that is dated after its clock.

use parking_lot::Mutex;
use playbook::base::timestamp::{DAY_MS, Timestamp};

/// The latest such date, and when one was last found.
#[derive(Default)]
pub struct FutureDates(Mutex<Option<(Timestamp, Timestamp)>>);

impl FutureDates {
    /// Checks the stored time of something that has happened.
    pub fn observe(&self, stored_at: Timestamp, now: Timestamp) {
        if stored_at.is_future_dated(now) {
            let latest = self.latest(now).map_or(stored_at, |latest| latest.max(stored_at));
            *self.0.lock() = Some((latest, now));
        }
    }

    /// `None` once the clock has caught up, and a day after the last finding: the date may be years away.
    pub fn latest(&self, now: Timestamp) -> Option<Timestamp> {
        let (latest, found_at) = (*self.0.lock())?;
        (latest.is_future_dated(now) && now.since_ms(found_at) < DAY_MS).then_some(latest)
    }
}
