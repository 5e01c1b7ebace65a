//! Tracks a partition's progress: pending records, redelivered records and the committable offset.
//!
//! Plain data without I/O, generic over the record type.

use std::collections::VecDeque;
use std::ops::Range;

/// Record timestamps more than a day in the future are ignored.
const FUTURE_MS_MAX: i64 = 86_400_000;

/// A record with a position in a partition.
pub trait PartitionRecord {
    fn offset(&self) -> i64;
    /// The record's timestamp, if it has one.
    fn timestamp_ms(&self) -> Option<i64>;
}

/// The high-water mark of a partition.
///
/// A rewound group and a recreated topic both restart at low offsets. Timestamps distinguish them: a record newer than all
/// consumed ones is new.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReadMark {
    /// The offset after the last record that was read.
    pub next: i64,
    /// The newest timestamp among the records read.
    pub newest_ms: i64,
}

/// The result of enqueueing records.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct EnqueueOutcome {
    /// The number of records skipped because they were read before.
    pub skipped: usize,
    /// Whether the topic turned out to have been recreated.
    pub is_new_topic: bool,
}

/// A partition that this node reads.
///
/// Every enqueued record is either waiting or settled, and [`PartitionProgress::committable`] never passes a waiting one.
#[derive(Debug)]
pub struct PartitionProgress<R> {
    mark: ReadMark,
    waiting: VecDeque<R>,
}

impl<R: PartitionRecord> PartitionProgress<R> {
    /// Resumes from a mark.
    pub fn new(mark: ReadMark) -> Self {
        PartitionProgress { mark, waiting: VecDeque::new() }
    }

    /// Enqueues records in order, skipping those that were read before.
    pub fn enqueue(&mut self, records: impl IntoIterator<Item = R>, now_ms: i64) -> EnqueueOutcome {
        let mut outcome = EnqueueOutcome::default();
        for record in records {
            let timestamp_ms =
                record.timestamp_ms().filter(|timestamp_ms| *timestamp_ms <= now_ms + FUTURE_MS_MAX);
            if record.offset() < self.mark.next {
                if timestamp_ms.is_none_or(|timestamp_ms| timestamp_ms <= self.mark.newest_ms) {
                    outcome.skipped += 1;
                    continue;
                }
                outcome.is_new_topic = true;
            }
            self.mark.next = record.offset() + 1;
            self.mark.newest_ms = self.mark.newest_ms.max(timestamp_ms.unwrap_or(0));
            self.waiting.push_back(record);
        }
        outcome
    }

    /// The unread offsets that these records skip. Offsets before a partition's first record do not count as a gap.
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

    /// Removes settled records and returns their number. `is_settled` yields one flag per waiting record, in order.
    pub fn settle(&mut self, is_settled: impl IntoIterator<Item = bool>) -> usize {
        let before = self.waiting.len();
        let mut is_settled = is_settled.into_iter();
        self.waiting.retain(|_| !is_settled.next().unwrap_or(false));
        before - self.waiting.len()
    }

    /// The position from which another consumer would resume: every earlier record is settled.
    pub fn committable(&self) -> ReadMark {
        let first = self.waiting.iter().map(PartitionRecord::offset).min();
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

    impl PartitionRecord for Record {
        fn offset(&self) -> i64 {
            self.0
        }

        fn timestamp_ms(&self) -> Option<i64> {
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
    fn redelivered_records_are_skipped_unless_the_topic_was_recreated() {
        let check = |record: Record, skipped: usize, is_new_topic: bool| {
            let mut partition = PartitionProgress::new(ReadMark { next: 10, newest_ms: 500 });
            let outcome = partition.enqueue([record], NOW);
            assert_eq!(outcome, EnqueueOutcome { skipped, is_new_topic }, "{record:?}");
            let next = if skipped == 0 { record.0 + 1 } else { 10 };
            partition.settle([true]);
            assert_eq!(partition.committable().next, next, "{record:?}");
        };
        check(Record(10, Some(400)), 0, false);
        check(Record(17, None), 0, false);
        check(Record(9, Some(500)), 1, false);
        check(Record(0, None), 1, false);
        check(Record(0, Some(501)), 0, true);
        // A timestamp far in the future does not indicate a recreated topic.
        check(Record(0, Some(i64::MAX)), 1, false);
    }

    proptest! {
        /// Records have offset gaps and unordered timestamps, they are settled in any order, and the reader crashes at random. The
        /// committed offset never passes an unsettled record, and all records are settled eventually.
        #[test]
        fn every_record_is_settled_before_its_offset_is_committed(
            steps in prop::collection::vec((1_i64..4, 0_i64..50, any::<u8>(), 0_u8..10), 1..60)
        ) {
            let log: Vec<Record> = steps.iter().scan(0, |offset, (gap, age, ..)| {
                *offset += gap;
                Some(Record(*offset, Some(NOW - age)))
            }).collect();
            let (mut settled, mut committed) = (BTreeSet::new(), ReadMark::default());
            let (mut partition, mut read_count) = (PartitionProgress::new(committed), 0);
            for (_, _, bits, crash_roll) in &steps {
                let until = (read_count + 3).min(log.len());
                let outcome = partition.enqueue(log[read_count..until].iter().copied(), NOW);
                prop_assert_eq!(outcome, EnqueueOutcome::default());
                read_count = until;
                let settled_flags: Vec<bool> = (0..partition.waiting().len()).map(|ix| bits >> (ix % 8) & 1 == 1).collect();
                settled.extend(partition.waiting().iter().zip(&settled_flags).filter(|(_, is_settled)| **is_settled).map(|(record, _)| record.0));
                partition.settle(settled_flags);
                committed = partition.committable();
                prop_assert!(log.iter().all(|record| record.0 >= committed.next || settled.contains(&record.0)));
                if *crash_roll == 0 {
                    partition = PartitionProgress::new(committed);
                    read_count = log.iter().position(|record| record.0 >= committed.next).unwrap_or(log.len());
                }
            }
            partition.enqueue(log[read_count..].iter().copied(), NOW);
            settled.extend(partition.waiting().iter().map(PartitionRecord::offset));
            partition.settle(std::iter::repeat(true));
            prop_assert_eq!(settled.len(), log.len());
            prop_assert_eq!(partition.committable().next, log.last().map_or(0, |last| last.0 + 1));
        }
    }
}
