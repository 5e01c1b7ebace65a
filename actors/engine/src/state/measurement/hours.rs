//! A histogram of engagements (seen, clicked, accepted) by local hour, for [`crate::decision::objectives::best_hour`].
//!
//! All 24 counts are halved when their total grows large, so old behaviour decays.

use playbook::base::sort::SharedSort;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;

/// The total at which all counts are halved: about a year of one engagement a day.
const ENGAGEMENTS_MAX: u32 = 400;
const HOURS: usize = 24;

/// Engagements by hour, omitting hours without any.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EngagementHours {
    /// Sorted by hour.
    #[serde(rename = "looks")]
    counts: Vec<(u8, u16)>,
}

impl EngagementHours {
    /// Counts an engagement at this local hour, 0 to 23.
    pub fn record(&mut self, hour: u8) {
        self.add(hour, 1);
        self.decay();
    }

    /// The total over all hours.
    pub fn count(&self) -> u32 {
        self.counts.iter().map(|(_, count)| u32::from(*count)).sum()
    }

    /// The hours with engagements, best first; empty if the total is below `total_min`. Counts are smoothed with a 1-2-1 kernel,
    /// since habits are inexact. Ties go to the earlier hour.
    pub fn by_engagement(&self, total_min: u32) -> Vec<u8> {
        if self.counts.is_empty() || self.count() < total_min {
            return Vec::new();
        }
        let mut smoothed = [0_u32; HOURS];
        for (hour, count) in &self.counts {
            let hour = usize::from(*hour);
            let count = u32::from(*count);
            for (neighbour, weight) in [(hour + HOURS - 1, 1), (hour, 2), (hour + 1, 1)] {
                smoothed[neighbour % HOURS] += weight * count;
            }
        }
        let mut hours: Vec<(u8, u32)> = (0..).zip(smoothed).filter(|(_, count)| *count > 0).collect();
        hours.shared_sort_by_key(|(_, count)| Reverse(*count));
        hours.into_iter().map(|(hour, _)| hour).collect()
    }

    /// Adds a merged customer's counts.
    pub fn absorb(&mut self, other: &EngagementHours) {
        for (hour, count) in &other.counts {
            self.add(*hour, *count);
        }
        self.decay();
    }

    fn add(&mut self, hour: u8, count: u16) {
        match self.counts.binary_search_by_key(&hour, |(other, _)| *other) {
            Ok(ix) => self.counts[ix].1 = self.counts[ix].1.saturating_add(count),
            Err(ix) => self.counts.insert(ix, (hour, count)),
        }
    }

    fn decay(&mut self) {
        while self.count() > ENGAGEMENTS_MAX {
            self.counts.iter_mut().for_each(|(_, count)| *count /= 2);
            self.counts.retain(|(_, count)| *count > 0);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hours(counts: &[(u8, u16)]) -> EngagementHours {
        let mut hours = EngagementHours::default();
        for (hour, count) in counts {
            (0..*count).for_each(|_| hours.record(*hour));
        }
        hours
    }

    #[test]
    fn the_best_hour_has_most_engagement_even_across_midnight() {
        let check = |counts: &[(u8, u16)], expected: &[u8]| {
            assert_eq!(hours(counts).by_engagement(5), expected, "{counts:?}");
        };
        check(&[], &[]);
        check(&[(18, 4)], &[]);
        check(&[(18, 5)], &[18, 17, 19]);
        check(&[(8, 3), (18, 2), (19, 3), (20, 2)], &[19, 18, 20, 8, 7, 9, 17, 21]);
        check(&[(23, 3), (1, 3)], &[0, 1, 23, 2, 22]);
        check(&[(7, 5), (20, 5)], &[7, 20, 6, 8, 19, 21]);
    }

    #[test]
    fn counts_stay_bounded_and_new_habits_win() {
        let mut hours = hours(&[(8, 2_000)]);
        assert!(hours.count() <= ENGAGEMENTS_MAX);
        for _ in 0..600 {
            hours.record(20);
        }
        assert_eq!(hours.by_engagement(5).first(), Some(&20));
        for _ in 0..50_000 {
            hours.record(3);
            assert!(hours.count() <= ENGAGEMENTS_MAX);
        }
        assert_eq!(hours.counts.iter().map(|(hour, _)| *hour).collect::<Vec<_>>().last(), Some(&3));
    }
}
