//! How far a partition was read: which records wait, which were seen before, and what may be committed.
//!
//! Plain data; a record is anything that has a place. Leaves out who reads, applies and commits.

use std::collections::VecDeque;
use std::ops::Range;

/// A record that claims to be newer than now by more than this says nothing about its age: a day.
const FUTURE_MS_MAX: i64 = 86_400_000;

/// Anything that has a place in a partition.
pub trait Placed {
    fn offset(&self) -> i64;
    /// When it was written, in milliseconds; `None`: it does not say.
    fn written_ms(&self) -> Option<i64>;
}

/// The high-water mark of a partition.
///
/// A rewound group and a recreated topic both restart at low offsets. Timestamps distinguish them: a record newer than all
/// consumed ones is new.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReadMark {
    /// The offset behind the last record that was read.
    pub next: i64,
    /// When the newest of them was written, in milliseconds.
    pub newest_ms: i64,
}

/// What became of records that arrived.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Arrived {
    /// Records that were read before.
    pub skipped: usize,
    /// Whether the topic turned out to be another one of the same name.
    pub is_new_topic: bool,
}

/// A partition that this node reads.
///
/// Every record that arrived either waits or is settled, and [`PartitionProgress::committable`] never passes one that
/// waits.
#[derive(Debug)]
pub struct PartitionProgress<R> {
    mark: ReadMark,
    waiting: VecDeque<R>,
}

impl<R: Placed> PartitionProgress<R> {
    /// Goes on behind a mark.
    pub fn new(mark: ReadMark) -> Self {
        PartitionProgress { mark, waiting: VecDeque::new() }
    }

    /// Takes records in their order, and leaves out those that were read before.
    pub fn arrive(&mut self, records: impl IntoIterator<Item = R>, now_ms: i64) -> Arrived {
        let mut arrived = Arrived::default();
        for record in records {
            let written = record.written_ms().filter(|written| *written <= now_ms + FUTURE_MS_MAX);
            if record.offset() < self.mark.next {
                if written.is_none_or(|written| written <= self.mark.newest_ms) {
                    arrived.skipped += 1;
                    continue;
                }
                arrived.is_new_topic = true;
            }
            self.mark.next = record.offset() + 1;
            self.mark.newest_ms = self.mark.newest_ms.max(written.unwrap_or(0));
            self.waiting.push_back(record);
        }
        arrived
    }

    /// The offsets that these records leave out, behind those that were read. Nothing is left out before a partition's first record.
    pub fn gaps(&self, records: &[R]) -> Vec<Range<i64>> {
        let mut next = self.mark.next;
        let gap = |record: &R| {
            let expected = std::mem::replace(&mut next, record.offset() + 1).max(self.mark.next);
            (expected > 0 && expected < record.offset()).then(|| expected..record.offset())
        };
        records.iter().filter_map(gap).collect()
    }

    /// The records that are not settled, in their order.
    pub fn waiting(&self) -> &VecDeque<R> {
        &self.waiting
    }

    /// Settles records: `is_settled` says so for each that waits, in their order. How many were.
    pub fn settle(&mut self, is_settled: impl IntoIterator<Item = bool>) -> usize {
        let before = self.waiting.len();
        let mut is_settled = is_settled.into_iter();
        self.waiting.retain(|_| !is_settled.next().unwrap_or(false));
        before - self.waiting.len()
    }

    /// From where somebody else would have to read on: every record before it is settled.
    pub fn committable(&self) -> ReadMark {
        let first = self.waiting.iter().map(Placed::offset).min();
        ReadMark { next: first.map_or(self.mark.next, |first| first.min(self.mark.next)), ..self.mark }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::collections::BTreeSet;

    #[derive(Clone, Copy, Debug, PartialEq)]
    struct Record(i64, Option<i64>);

    impl Placed for Record {
        fn offset(&self) -> i64 {
            self.0
        }

        fn written_ms(&self) -> Option<i64> {
            self.1
        }
    }

    const NOW: i64 = 1_000_000;

    #[test]
    fn gaps_are_the_unread_offsets_that_records_leave_out() {
        let gaps = |next: i64, offsets: &[i64]| {
            let records: Vec<Record> = offsets.iter().map(|offset| Record(*offset, None)).collect();
            PartitionProgress::new(ReadMark { next, newest_ms: 0 }).gaps(&records)
        };
        assert_eq!(gaps(10, &[15, 16, 20]), [10..15, 17..20]);
        assert!(gaps(10, &[3, 7, 10, 11]).is_empty() && gaps(0, &[40, 41]).is_empty());
    }

    #[test]
    fn what_was_read_before_is_skipped_unless_the_topic_is_another_one() {
        let check = |record: Record, skipped: usize, is_new_topic: bool| {
            let mut partition = PartitionProgress::new(ReadMark { next: 10, newest_ms: 500 });
            let arrived = partition.arrive([record], NOW);
            assert_eq!(arrived, Arrived { skipped, is_new_topic }, "{record:?}");
            let next = if skipped == 0 { record.0 + 1 } else { 10 };
            partition.settle([true]);
            assert_eq!(partition.committable().next, next, "{record:?}");
        };
        check(Record(10, Some(400)), 0, false);
        check(Record(17, None), 0, false);
        check(Record(9, Some(500)), 1, false);
        check(Record(0, None), 1, false);
        check(Record(0, Some(501)), 0, true);
        // A clock that is years ahead proves nothing.
        check(Record(0, Some(i64::MAX)), 1, false);
    }

    proptest! {
        /// Records arrive with gaps and times in any order, are settled in any order, and the reader dies at any moment: what was
        /// committed never passes a record that nobody settled, and in the end all are.
        #[test]
        fn every_record_is_settled_before_its_offset_is_committed(
            steps in prop::collection::vec((1_i64..4, 0_i64..50, any::<u8>(), 0_u8..10), 1..60)
        ) {
            let log: Vec<Record> = steps.iter().scan(0, |offset, (gap, age, ..)| {
                *offset += gap;
                Some(Record(*offset, Some(NOW - age)))
            }).collect();
            let (mut settled, mut committed) = (BTreeSet::new(), ReadMark::default());
            let (mut partition, mut read) = (PartitionProgress::new(committed), 0);
            for (_, _, bits, dies) in &steps {
                let until = (read + 3).min(log.len());
                let arrived = partition.arrive(log[read..until].iter().copied(), NOW);
                prop_assert_eq!(arrived, Arrived::default());
                read = until;
                let which: Vec<bool> = (0..partition.waiting().len()).map(|ix| bits >> (ix % 8) & 1 == 1).collect();
                settled.extend(partition.waiting().iter().zip(&which).filter(|(_, is)| **is).map(|(one, _)| one.0));
                partition.settle(which);
                committed = partition.committable();
                prop_assert!(log.iter().all(|one| one.0 >= committed.next || settled.contains(&one.0)));
                if *dies == 0 {
                    partition = PartitionProgress::new(committed);
                    read = log.iter().position(|one| one.0 >= committed.next).unwrap_or(log.len());
                }
            }
            partition.arrive(log[read..].iter().copied(), NOW);
            settled.extend(partition.waiting().iter().map(Placed::offset));
            partition.settle(std::iter::repeat(true));
            prop_assert_eq!(settled.len(), log.len());
            prop_assert_eq!(partition.committable().next, log.last().map_or(0, |last| last.0 + 1));
        }
    }
}
