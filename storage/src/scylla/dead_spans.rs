//! Which of a customer's writes were never committed, by their timestamps.
//!
//! A write on a state that may not be final records the span from that state's timestamp to its own. The writes in between are
//! dead only if that write is itself committed. It may instead arrive after a later write has built on one of them:
//!
//! ```text
//! 10  committed
//! 11  builds on 10, times out
//! 12  builds on 10, times out, records (10, 12)
//! 13  builds on 11, which has arrived, and records (11, 13)
//!     12 arrives: 13 has superseded it, so its span hides only what lies before 11
//! ```

use std::cmp::Reverse;
use std::collections::BTreeSet;

/// Open intervals of write timestamps whose rows must be ignored. They are disjoint, and the latest comes first.
#[derive(Debug, Default)]
pub struct DeadSpans(Vec<(u64, u64)>);

impl DeadSpans {
    /// The stored `from` of a write that creates a customer. It counts as 0, also in earlier releases, but is unique, so that no later write
    /// overwrites the span.
    pub fn creation_key(timestamp: u64) -> i64 {
        -timestamp.cast_signed()
    }

    /// Follows the committed writes backwards through the recorded spans `(from, to)`, from the latest.
    ///
    /// A later write on the same base may have overwritten a committed write's span. That base is then the earliest `from` of the spans that
    /// reach the write: quorum reads are monotonic, so no later writer has read an older state, though it may have read none.
    pub fn resolve(recorded: impl IntoIterator<Item = (i64, i64)>) -> DeadSpans {
        let timestamp = |micros: i64| micros.max(0).cast_unsigned();
        let mut recorded =
            Vec::from_iter(recorded.into_iter().map(|(from, to)| (timestamp(from), timestamp(to))));
        recorded.sort_unstable_by_key(|(_, to)| Reverse(*to));
        let mut recorded = recorded.into_iter().peekable();

        let mut dead = Vec::new();
        let mut bases = BTreeSet::new();
        let mut committed = u64::MAX;
        while committed > 0 {
            let mut own_base = None;
            while let Some((from, to)) = recorded.next_if(|(_, to)| *to >= committed) {
                bases.insert(from);
                if to == committed && from < to {
                    own_base = Some(from);
                }
            }

            match own_base.or(bases.range(1..committed).next().or(bases.get(&0)).copied()) {
                Some(base) => {
                    dead.push((base, committed));
                    committed = base;
                }
                // It built on a final state, as did all writes back to the next span.
                None => committed = recorded.peek().map_or(0, |(_, to)| *to),
            }
        }
        DeadSpans(dead)
    }

    /// Also covers everything after the customer's last write.
    pub(super) fn and_after(mut self, last: u64) -> DeadSpans {
        self.0.retain(|(from, _)| *from < last);
        self.0.insert(0, (last, u64::MAX));
        self
    }

    pub fn covers(&self, timestamp: u64) -> bool {
        let ix = self.0.partition_point(|(from, _)| *from >= timestamp);
        self.0.get(ix).is_some_and(|(_, to)| timestamp < *to)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::collections::{BTreeMap, BTreeSet};

    #[test]
    fn a_superseded_span_hides_nothing_that_was_committed() {
        let spans = DeadSpans::resolve([(10, 14), (12, 15)]);
        assert_eq!(Vec::from_iter((9..=16).filter(|at| spans.covers(*at))), [11, 13, 14]);
    }

    #[test]
    fn a_superseded_creation_hides_nothing_that_was_committed() {
        // 16 read no customer, because the deletion at 12 had replaced 11. 14 has overwritten the span of 13.
        let created = |timestamp| (DeadSpans::creation_key(timestamp), timestamp as i64);
        let spans = DeadSpans::resolve([created(11), (11, 14), created(16), (13, 17)]);
        assert_eq!(Vec::from_iter((10..=18).filter(|at| spans.covers(*at))), [10, 12, 14, 15, 16]);
    }

    proptest! {
        /// Each write builds on the latest that has arrived, and arrives after a number of further writes, or never.
        #[test]
        fn exactly_the_uncommitted_writes_are_covered(delays in prop::collection::vec(0..6_u64, 1..24)) {
            let last = delays.len() as u64 + 1;
            let mut bases = BTreeMap::new();
            let mut recorded = BTreeMap::new();
            let mut stored = 0;
            let mut is_final = false;

            for now in 1..=last + 4 {
                if now <= last {
                    // The last write is acknowledged.
                    let delay = delays.get(now as usize - 1).copied().unwrap_or(0);
                    bases.insert(now, (stored, is_final, if delay == 5 { u64::MAX } else { now + delay }));
                    is_final = delay == 0;
                }
                for (write, (base, was_final, _)) in bases.iter().filter(|(_, write)| write.2 == now) {
                    stored = stored.max(*write);
                    if !was_final {
                        let to = recorded.entry(if *base == 0 { DeadSpans::creation_key(*write) } else { *base as i64 }).or_insert(*write);
                        *to = (*to).max(*write);
                    }
                }
            }

            let committed: BTreeSet<u64> =
                std::iter::successors(Some(last), |write| Some(bases.get(write)?.0)).collect();
            let spans = DeadSpans::resolve(recorded.into_iter().map(|(from, to)| (from, to as i64)));
            for write in 1..=last {
                prop_assert_eq!(spans.covers(write), !committed.contains(&write), "write {}", write);
            }
        }
    }
}
