//! A set of code numbers, kept as ranges.

use serde::{Deserialize, Serialize};
use std::ops::Range;

/// Sorted ranges that are not empty and do not touch.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct RangeSet(Vec<(u64, u64)>);

impl RangeSet {
    pub fn ranges(&self) -> impl Iterator<Item = Range<u64>> {
        self.0.iter().map(|(start, end)| *start..*end)
    }

    pub fn len(&self) -> u64 {
        self.0.iter().map(|(start, end)| end - start).sum()
    }

    pub fn contains(&self, number: u64) -> bool {
        self.ranges().any(|range| range.contains(&number))
    }

    pub fn insert(&mut self, Range { start, end }: Range<u64>) {
        if start < end {
            self.0.insert(self.0.partition_point(|range| range.0 < start), (start, end));
            self.0.dedup_by(|next, last| {
                let touches = next.0 <= last.1;
                last.1 = if touches { last.1.max(next.1) } else { last.1 };
                touches
            });
        }
    }

    pub fn remove(&mut self, number: u64) {
        let Some(index) = self.ranges().position(|range| range.contains(&number)) else { return };
        let (start, end) = self.0.remove(index);
        self.insert(start..number);
        self.insert(number + 1..end);
    }

    /// Removes the lowest `count` numbers.
    pub fn take(&mut self, mut count: u64) -> RangeSet {
        let mut taken = RangeSet::default();
        self.0.retain_mut(|(start, end)| {
            let size = count.min(*end - *start);
            taken.insert(*start..*start + size);
            (*start, count) = (*start + size, count - size);
            start < end
        });
        taken
    }
}
