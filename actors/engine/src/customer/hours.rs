//! A histogram of engagements (seen, clicked, accepted) by local hour, for [`crate::decision::best_hour`].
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
pub struct Hours {
    /// Sorted by hour.
    looks: Vec<(u8, u16)>,
}

impl Hours {
    /// Counts an engagement at this local hour, 0 to 23.
    pub fn note(&mut self, hour: u8) {
        self.add(hour, 1);
        self.fade();
    }

    /// The total over all hours.
    pub fn count(&self) -> u32 {
        self.looks.iter().map(|(_, looks)| u32::from(*looks)).sum()
    }

    /// The hours with engagements, best first; empty if the total is below `looks_min`. Counts are smoothed with a 1-2-1 kernel,
    /// since habits are inexact. Ties go to the earlier hour.
    pub fn by_engagement(&self, looks_min: u32) -> Vec<u8> {
        if self.looks.is_empty() || self.count() < looks_min {
            return Vec::new();
        }
        let mut around = [0_u32; HOURS];
        for (hour, looks) in &self.looks {
            let (hour, looks) = (usize::from(*hour), u32::from(*looks));
            for (place, weight) in [(hour + HOURS - 1, 1), (hour, 2), (hour + 1, 1)] {
                around[place % HOURS] += weight * looks;
            }
        }
        let mut hours: Vec<(u8, u32)> = (0..).zip(around).filter(|(_, looks)| *looks > 0).collect();
        hours.shared_sort_by_key(|(_, looks)| Reverse(*looks));
        hours.into_iter().map(|(hour, _)| hour).collect()
    }

    /// Adds what is known of the same person under another id.
    pub fn absorb(&mut self, other: &Hours) {
        for (hour, looks) in &other.looks {
            self.add(*hour, *looks);
        }
        self.fade();
    }

    fn add(&mut self, hour: u8, looks: u16) {
        match self.looks.binary_search_by_key(&hour, |(known, _)| *known) {
            Ok(place) => self.looks[place].1 = self.looks[place].1.saturating_add(looks),
            Err(place) => self.looks.insert(place, (hour, looks)),
        }
    }

    fn fade(&mut self) {
        while self.count() > ENGAGEMENTS_MAX {
            self.looks.iter_mut().for_each(|(_, looks)| *looks /= 2);
            self.looks.retain(|(_, looks)| *looks > 0);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hours(looks: &[(u8, u16)]) -> Hours {
        let mut hours = Hours::default();
        for (hour, count) in looks {
            (0..*count).for_each(|_| hours.note(*hour));
        }
        hours
    }

    #[test]
    fn the_best_hour_has_most_engagement_even_across_midnight() {
        let check = |looks: &[(u8, u16)], expected: &[u8]| {
            assert_eq!(hours(looks).by_engagement(5), expected, "{looks:?}");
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
            hours.note(20);
        }
        assert_eq!(hours.by_engagement(5).first(), Some(&20));
        for _ in 0..50_000 {
            hours.note(3);
            assert!(hours.count() <= ENGAGEMENTS_MAX);
        }
        assert_eq!(hours.looks.iter().map(|(hour, _)| *hour).collect::<Vec<_>>().last(), Some(&3));
    }
}
