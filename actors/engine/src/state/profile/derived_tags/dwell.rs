//! The geofence that a customer is in, and since when.
//!
//! Positions jitter, so there is hysteresis: a customer stays inside until seen well outside. Location samples may arrive out of order; the
//! newest [`SAMPLES_MAX`] are replayed. Only the nearby geofences are stored, never positions.

use super::reorder_buffer::{OrderedStep, ReorderBuffer};
use playbook::Name;
use playbook::base::timestamp::{HOUR_MS, Timestamp};
use serde::{Deserialize, Serialize};

/// Size of the reorder buffer.
pub const SAMPLES_MAX: usize = 16;
/// Maximum geofences per sample; the nearest are kept.
pub const FENCES_MAX: usize = 4;
/// A stay expires after this long without a sample.
const STAY_TIMEOUT_MS: i64 = 6 * HOUR_MS;

/// The geofences around a customer at one time, nearest first.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct LocationSample {
    /// Geofences that contain the customer.
    pub inside: Vec<Name>,
    /// Geofences that the customer is just outside.
    pub near: Vec<Name>,
}

/// A continuous stay in one geofence.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Stay {
    pub fence: Name,
    /// First seen inside.
    pub since: Timestamp,
    /// Last seen there.
    pub seen_at: Timestamp,
}

impl OrderedStep<Option<Stay>> for LocationSample {
    fn apply(&self, state: &mut Option<Stay>, at: Timestamp) {
        if let Some(stay) = state
            && at.since_ms(stay.seen_at) <= STAY_TIMEOUT_MS
            && (self.inside.contains(&stay.fence) || self.near.contains(&stay.fence))
        {
            stay.seen_at = at;
            return;
        }
        *state = self.inside.first().map(|fence| Stay { fence: Name::clone(fence), since: at, seen_at: at });
    }
}

/// The customer's current stay, with a reorder buffer of recent samples.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Dwell(ReorderBuffer<Option<Stay>, LocationSample>);

impl Dwell {
    pub fn new() -> Self {
        Dwell(ReorderBuffer::new(None, None))
    }

    /// Records a sample. Returns `false` if it predates the reorder buffer.
    pub fn record(&mut self, sample: LocationSample, at: Timestamp) -> bool {
        self.0.record(at, sample, SAMPLES_MAX)
    }

    /// Merges both in time order. If both have settled samples, the one with the newest sample wins.
    pub fn merged_with(&self, other: &Dwell) -> Dwell {
        let newer = if other.newest_at() > self.newest_at() { other } else { self };
        self.0.merged_with(&other.0, SAMPLES_MAX).map_or_else(|| newer.clone(), Dwell)
    }

    /// The current stay, if its samples span at least `stay_ms` and it has not timed out.
    pub fn value(&self, stay_ms: i64, now: Timestamp) -> Option<Stay> {
        let stay = self.0.state()?;
        let is_long_enough = stay.seen_at.since_ms(stay.since) >= stay_ms;
        (is_long_enough && now.since_ms(stay.seen_at) <= STAY_TIMEOUT_MS).then_some(stay)
    }

    /// The time of the newest sample.
    pub fn newest_at(&self) -> Option<Timestamp> {
        self.0.newest_at()
    }
}

impl Default for Dwell {
    fn default() -> Self {
        Dwell::new()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use playbook::base::timestamp::MINUTE_MS;
    use proptest::prelude::*;

    fn minute(minutes: i64) -> Timestamp {
        Timestamp::from_ms(minutes * MINUTE_MS)
    }

    /// `i` inside the shop, `n` near it, `o` out of range, `b` inside the adjacent bar and near the shop.
    fn sample(code: char) -> LocationSample {
        let names = |names: &[&str]| names.iter().map(|name| Name::from(*name)).collect();
        let (inside, near) = match code {
            'i' => (names(&["shop"]), names(&["bar"])),
            'n' => (names(&[]), names(&["shop"])),
            'b' => (names(&["bar"]), names(&["shop"])),
            _ => (names(&[]), names(&[])),
        };
        LocationSample { inside, near }
    }

    fn stay(samples: &[(i64, char)], stay_ms: i64, now: i64) -> Option<(String, i64)> {
        let mut dwell = Dwell::new();
        for (minutes, code) in samples {
            dwell.record(sample(*code), minute(*minutes));
        }
        let stay = dwell.value(stay_ms, minute(now))?;
        Some((stay.fence.to_string(), stay.since.ms() / MINUTE_MS))
    }

    #[test]
    fn a_stay_continues_until_a_sample_well_outside() {
        let check = |codes: &str, expected: Option<(&str, i64)>| {
            let samples: Vec<(i64, char)> = (0..).zip(codes.chars()).collect();
            let found = stay(&samples, 0, codes.len() as i64);
            assert_eq!(found, expected.map(|(fence, since)| (fence.to_owned(), since)), "{codes}");
        };
        check("", None);
        check("n", None);
        check("oi", Some(("shop", 1)));
        check("oinin", Some(("shop", 1)));
        check("ino", None);
        check("inoi", Some(("shop", 3)));
        check("ib", Some(("shop", 0)));
        check("iob", Some(("bar", 2)));
    }

    #[test]
    fn a_stay_needs_a_minimum_duration_and_times_out() {
        let check = |samples: &[(i64, char)], now: i64, expected: bool| {
            assert_eq!(stay(samples, 10 * MINUTE_MS, now).is_some(), expected, "{samples:?} at {now}");
        };
        check(&[(0, 'i'), (9, 'i')], 9, false);
        check(&[(0, 'i'), (10, 'i')], 10, true);
        check(&[(0, 'i'), (10, 'i')], 10 + 6 * 60, true);
        check(&[(0, 'i'), (10, 'i')], 11 + 6 * 60, false);
        check(&[(0, 'i'), (7 * 60, 'i')], 7 * 60, false);
    }

    proptest! {
        #[test]
        fn late_samples_apply_in_event_time_order(
            codes in proptest::collection::vec(prop_oneof![Just('i'), Just('n'), Just('o'), Just('b')], 1..=SAMPLES_MAX),
            seed in any::<u64>(),
        ) {
            let in_order: Vec<(i64, char)> = (0..).map(|n| n * 7).zip(codes).collect();
            let mut shuffled = in_order.clone();
            shuffled.sort_by_key(|(n, _)| xxhash_rust::xxh3::xxh3_64_with_seed(&n.to_le_bytes(), seed));
            let now = in_order.len() as i64 * 7;
            prop_assert_eq!(stay(&in_order, 0, now), stay(&shuffled, 0, now));
        }
    }
}
