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

/// Open intervals of write timestamps whose rows must be ignored. They are disjoint, and the latest comes first.
#[derive(Debug, Default)]
pub struct DeadSpans(Vec<(u64, u64)>);

impl DeadSpans {
    /// Follows the committed writes backwards through the recorded spans `(from, to)`.
    ///
    /// The latest span is that of a committed write. Such a write built on the earliest `from` of the spans that reach it: quorum
    /// reads are monotonic, so no later writer has read an older state. That also holds if a later writer has overwritten its span.
    pub fn resolve(recorded: impl IntoIterator<Item = (u64, u64)>) -> DeadSpans {
        let mut recorded = Vec::from_iter(recorded);
        recorded.sort_unstable_by_key(|(_, to)| Reverse(*to));

        let mut dead: Vec<(u64, u64)> = Vec::new();
        for (from, to) in recorded {
            match dead.last_mut() {
                None => dead.push((from, to)),
                Some((base, _)) if from >= *base => {}
                Some((base, committed)) if to >= *committed => *base = from,
                Some(&mut (base, _)) => dead.push((from, to.min(base))),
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
                        let to = recorded.entry(*base).or_insert(*write);
                        *to = (*to).max(*write);
                    }
                }
            }

            let committed: BTreeSet<u64> =
                std::iter::successors(Some(last), |write| Some(bases.get(write)?.0)).collect();
            let spans = DeadSpans::resolve(recorded);
            for write in 1..=last {
                prop_assert_eq!(spans.covers(write), !committed.contains(&write), "write {}", write);
            }
        }
    }
}
