//! Spaces out messages that would all become due at once, by booking a time slot for each.
//!
//! The bookings are a node's own and are not stored. After a restart, new slots may overlap those booked before.

use crate::base::timestamp::Timestamp;
use crate::base::value::Name;
use parking_lot::Mutex;
use std::collections::BTreeMap;

const SECOND_US: i64 = 1_000_000;
/// The calendars of one key. Each has twice the rate of the one before, and takes what did not fit there.
const CALENDARS_MAX: u8 = 24;

/// The booked slots of one node, by campaign run.
#[derive(Debug)]
pub struct SendSlots {
    calendars: Mutex<BTreeMap<(Name, u8), Calendar>>,
    node_share: Mutex<f64>,
}

/// A request for one slot.
#[derive(Clone, Copy, Debug)]
pub struct SlotRequest<'a> {
    /// Requests with the same key share a rate.
    pub key: &'a Name,
    /// Slots per second on this node.
    pub per_second: f64,
    pub earliest: Timestamp,
    /// The rate is exceeded rather than this time.
    pub latest: Timestamp,
}

/// Disjoint booked periods: the end of each by its start, in microseconds.
#[derive(Debug, Default)]
struct Calendar(BTreeMap<i64, i64>);

impl Default for SendSlots {
    fn default() -> Self {
        SendSlots { calendars: Mutex::default(), node_share: Mutex::new(1.0) }
    }
}

impl SendSlots {
    /// The fraction of all customers that this node owns.
    pub fn node_share(&self) -> f64 {
        *self.node_share.lock()
    }

    /// Sets the node's share, and forgets the bookings that have passed.
    pub fn update(&self, node_share: f64, now: Timestamp) {
        *self.node_share.lock() = node_share;
        self.calendars.lock().retain(|_, calendar| {
            calendar.0.retain(|_, end_us| *end_us >= now.ms() * 1_000);
            !calendar.0.is_empty()
        });
    }

    /// Books the first free slot, which is a whole number of seconds after the earliest time.
    pub fn book(&self, request: SlotRequest<'_>) -> Timestamp {
        let SlotRequest { key, per_second, earliest, latest } = request;
        if latest <= earliest {
            return earliest;
        }
        let from_us = earliest.ms().div_euclid(1_000) * SECOND_US;
        let mut calendars = self.calendars.lock();
        for level in 0..CALENDARS_MAX {
            let calendar = calendars.entry((Name::clone(key), level)).or_default();
            let start_us = calendar.first_free_us(from_us);
            let slot = earliest.plus_ms((start_us - from_us) / SECOND_US * 1_000);
            if slot < latest {
                let length_us = SECOND_US as f64 / (per_second.max(1e-3) * f64::from(1_u32 << level));
                calendar.insert(start_us, length_us.ceil() as i64);
                return slot;
            }
        }
        earliest
    }
}

impl Calendar {
    fn first_free_us(&self, from_us: i64) -> i64 {
        self.0.range(..=from_us).next_back().map_or(from_us, |(_, end_us)| from_us.max(*end_us))
    }

    /// Adds a period that starts at a free time. Periods that it reaches are joined to it, and keep their length.
    fn insert(&mut self, start_us: i64, length_us: i64) {
        let mut end_us = start_us + length_us;
        while let Some((&next_start_us, &next_end_us)) = self.0.range(start_us..=end_us).next() {
            self.0.remove(&next_start_us);
            end_us += next_end_us - next_start_us;
        }
        let previous = self.0.range(..start_us).next_back().filter(|(_, end_us)| **end_us == start_us);
        let start_us = previous.map_or(start_us, |(start_us, _)| *start_us);
        self.0.insert(start_us, end_us);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Books `count` slots at 2 per second, and returns how many fall into each second from 0.
    fn book(slots: &SendSlots, count: usize, earliest_s: i64, latest_s: i64) -> Vec<usize> {
        let earliest = Timestamp::from_ms(earliest_s * 1_000);
        let latest = Timestamp::from_ms(latest_s * 1_000);
        let request = SlotRequest { key: &"run".into(), per_second: 2.0, earliest, latest };
        let mut counts = Vec::new();
        for _ in 0..count {
            let second = (slots.book(request).ms() / 1_000) as usize;
            counts.resize(counts.len().max(second + 1), 0);
            counts[second] += 1;
        }
        counts
    }

    #[test]
    fn slots_follow_the_rate_across_different_earliest_times() {
        let slots = SendSlots::default();
        assert_eq!(book(&slots, 4, 2, 99), [0, 0, 2, 2]);
        assert_eq!(book(&slots, 7, 0, 99), [2, 2, 0, 0, 2, 1]);
        slots.update(1.0, Timestamp::from_ms(60_000));
        assert!(slots.calendars.lock().is_empty());
    }

    #[test]
    fn the_rate_rises_rather_than_the_latest_time_being_missed() {
        assert_eq!(book(&SendSlots::default(), 6, 0, 3), [2, 2, 2]);
        assert_eq!(book(&SendSlots::default(), 18, 0, 3), [6, 6, 6]);
        assert_eq!(book(&SendSlots::default(), 3, 1, 0), [0, 3]);
    }
}
