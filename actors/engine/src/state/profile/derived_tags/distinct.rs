//! Distinct count over a sliding window: exact for small sets, estimated for large ones.
//!
//! Up to [`EXACT_MAX`] hashes are kept, each with its latest bucket. Larger sets use a sliding HyperLogLog of 256 registers
//! (standard error 6.5 %). Each register keeps, newest first, the ranks that no newer bucket exceeds, so that old ones expire
//! with the window. The state does not depend on event order. Source: Flajolet et al., "HyperLogLog", 2007, including linear
//! counting for small cardinalities.

use super::window::{bucket_ms, first_bucket};
use playbook::Timestamp;
use serde::{Deserialize, Serialize};

/// The largest cardinality that is counted exactly.
pub const EXACT_MAX: usize = 128;
const REGISTER_BITS: u32 = 8;
const REGISTERS: usize = 1 << REGISTER_BITS;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Distinct {
    bucket_ms: i64,
    newest: Timestamp,
    seen: DistinctCount,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum DistinctCount {
    /// (hash, bucket in which it was seen last), sorted by hash.
    Exact(Vec<(u64, i64)>),
    /// For each register (bucket, rank), newest first and ranks growing.
    Sketch(Vec<Vec<(i64, u8)>>),
}

/// Without a window there is a single unbounded bucket.
fn bucket_length(window_ms: Option<i64>) -> i64 {
    window_ms.map_or(i64::MAX, bucket_ms)
}

impl Distinct {
    pub fn new(window_ms: Option<i64>, at: Timestamp) -> Self {
        Distinct { bucket_ms: bucket_length(window_ms), newest: at, seen: DistinctCount::Exact(Vec::new()) }
    }

    pub fn record(&mut self, hash: u64, at: Timestamp, window_ms: Option<i64>, now: Timestamp) {
        self.rebucket(bucket_length(window_ms));
        let bucket = at.ms().div_euclid(self.bucket_ms);
        self.newest = self.newest.max(at);
        match &mut self.seen {
            DistinctCount::Exact(items) => insert_exact(items, hash, bucket),
            DistinctCount::Sketch(registers) => insert_into_sketch(registers, hash, bucket),
        }
        self.remove_expired(window_ms, now);
        self.enforce_size_limit();
    }

    /// Set union.
    pub fn merge(&mut self, other: &Distinct, window_ms: Option<i64>, now: Timestamp) {
        let mut other = other.clone();
        other.rebucket(bucket_length(window_ms));
        self.rebucket(bucket_length(window_ms));
        self.newest = self.newest.max(other.newest);
        if let (DistinctCount::Exact(_), DistinctCount::Sketch(_)) = (&self.seen, &other.seen) {
            std::mem::swap(&mut self.seen, &mut other.seen);
        }
        match (&mut self.seen, &other.seen) {
            (DistinctCount::Exact(items), DistinctCount::Exact(others)) => {
                others.iter().for_each(|(hash, bucket)| insert_exact(items, *hash, *bucket));
            }
            (DistinctCount::Sketch(registers), DistinctCount::Exact(others)) => {
                others.iter().for_each(|(hash, bucket)| insert_into_sketch(registers, *hash, *bucket));
            }
            (DistinctCount::Sketch(registers), DistinctCount::Sketch(others)) => {
                for (ranks, others) in registers.iter_mut().zip(others) {
                    others.iter().for_each(|(bucket, rank)| update_register(ranks, *bucket, *rank));
                }
            }
            (DistinctCount::Exact(_), DistinctCount::Sketch(_)) => {}
        }
        self.remove_expired(window_ms, now);
        self.enforce_size_limit();
    }

    /// Switches to the sketch once the exact set is too large.
    fn enforce_size_limit(&mut self) {
        if let DistinctCount::Exact(items) = &self.seen
            && items.len() > EXACT_MAX
        {
            let mut registers = vec![Vec::new(); REGISTERS];
            items.iter().for_each(|(hash, bucket)| insert_into_sketch(&mut registers, *hash, *bucket));
            self.seen = DistinctCount::Sketch(registers);
        }
    }

    /// The distinct count in the window.
    pub fn value(&self, window_ms: Option<i64>, now: Timestamp) -> f64 {
        let first = self.first(window_ms, now);
        match &self.seen {
            DistinctCount::Exact(items) => items.iter().filter(|(_, bucket)| *bucket >= first).count() as f64,
            DistinctCount::Sketch(registers) => estimate(registers, first),
        }
    }

    /// The time of the newest event.
    pub fn newest(&self) -> Timestamp {
        self.newest
    }

    /// Drops values that have left the window.
    pub fn remove_expired(&mut self, window_ms: Option<i64>, now: Timestamp) {
        self.keep_from(self.first(window_ms, now));
    }

    /// Drops values seen before `at`, in whole buckets.
    pub fn discard_before(&mut self, at: Timestamp) {
        self.keep_from(at.ms().div_euclid(self.bucket_ms));
    }

    fn keep_from(&mut self, first: i64) {
        match &mut self.seen {
            DistinctCount::Exact(items) => items.retain(|(_, bucket)| *bucket >= first),
            DistinctCount::Sketch(registers) => {
                registers.iter_mut().for_each(|ranks| ranks.retain(|(bucket, _)| *bucket >= first));
            }
        }
    }

    fn first(&self, window_ms: Option<i64>, now: Timestamp) -> i64 {
        window_ms.map_or(i64::MIN, |window_ms| first_bucket(window_ms, self.bucket_ms, now))
    }

    fn rebucket(&mut self, bucket_ms: i64) {
        if self.bucket_ms == bucket_ms {
            return;
        }
        let old_ms = self.bucket_ms;
        let new_bucket = |bucket: i64| bucket.saturating_mul(old_ms).div_euclid(bucket_ms);
        match &mut self.seen {
            DistinctCount::Exact(items) => {
                items.iter_mut().for_each(|(_, bucket)| *bucket = new_bucket(*bucket));
            }
            DistinctCount::Sketch(registers) => {
                registers.iter_mut().flatten().for_each(|(bucket, _)| *bucket = new_bucket(*bucket));
            }
        }
        self.bucket_ms = bucket_ms;
    }
}

fn insert_exact(items: &mut Vec<(u64, i64)>, hash: u64, bucket: i64) {
    match items.binary_search_by_key(&hash, |(hash, _)| *hash) {
        Ok(ix) => items[ix].1 = items[ix].1.max(bucket),
        Err(ix) => items.insert(ix, (hash, bucket)),
    }
}

fn insert_into_sketch(registers: &mut [Vec<(i64, u8)>], hash: u64, bucket: i64) {
    let ranks = &mut registers[(hash >> (64 - REGISTER_BITS)) as usize];
    update_register(
        ranks,
        bucket,
        ((hash << REGISTER_BITS).leading_zeros().min(64 - REGISTER_BITS) + 1) as u8,
    );
}

fn update_register(ranks: &mut Vec<(i64, u8)>, bucket: i64, rank: u8) {
    if ranks.iter().any(|(other, higher)| *other >= bucket && *higher >= rank) {
        return;
    }
    ranks.retain(|(other, lower)| *other > bucket || *lower > rank);
    let ix = ranks.partition_point(|(other, _)| *other > bucket);
    ranks.insert(ix, (bucket, rank));
}

fn estimate(registers: &[Vec<(i64, u8)>], first: i64) -> f64 {
    let count = REGISTERS as f64;
    let mut sum = 0.0;
    let mut empty = 0;
    for ranks in registers {
        // Ranks grow with age: the oldest inside the window is the highest.
        let rank = ranks.iter().rev().find(|(bucket, _)| *bucket >= first).map_or(0, |(_, rank)| *rank);
        sum += (-f64::from(rank)).exp2();
        empty += i32::from(rank == 0);
    }
    let raw = 0.7213 / (1.0 + 1.079 / count) * count * count / sum;
    match empty {
        1.. if raw <= 2.5 * count => (count * (count / f64::from(empty)).ln()).round(),
        _ => raw.round(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use playbook::base::timestamp::DAY_MS;
    use proptest::prelude::*;
    use std::collections::HashSet;

    const WEEK: Option<i64> = Some(7 * DAY_MS);

    fn hash(value: u32) -> u64 {
        xxhash_rust::xxh3::xxh3_64(&value.to_le_bytes())
    }

    proptest! {
        #[test]
        fn small_sets_are_counted_exactly_in_any_order(
            mut seen in proptest::collection::vec((0..60u32, 0..20 * DAY_MS), 0..200), now in 0..20 * DAY_MS
        ) {
            let first = first_bucket(7 * DAY_MS, bucket_ms(7 * DAY_MS), Timestamp::from_ms(now));
            let inside = |at: i64| at.div_euclid(bucket_ms(7 * DAY_MS)) >= first;
            let expected = seen.iter().filter(|(_, at)| inside(*at)).map(|(element, _)| element).collect::<HashSet<_>>().len();
            for _ in 0..2 {
                let mut distinct = Distinct::new(WEEK, Timestamp::from_ms(0));
                for (element, at) in &seen {
                    distinct.record(hash(*element), Timestamp::from_ms(*at), WEEK, Timestamp::from_ms(now));
                }
                prop_assert_eq!(distinct.value(WEEK, Timestamp::from_ms(now)), expected as f64);
                seen.reverse();
            }
        }
    }

    #[test]
    fn large_sets_are_estimated_and_expire_with_the_window() {
        let check = |count: u32| {
            let mut distinct = Distinct::new(WEEK, Timestamp::from_ms(0));
            let mut reversed = distinct.clone();
            let at = |n: u32| Timestamp::from_ms(i64::from(n) * 7 * DAY_MS / i64::from(count));
            let now = at(count);
            (0..count).for_each(|n| distinct.record(hash(n), at(n), WEEK, now));
            (0..count).rev().for_each(|n| reversed.record(hash(n), at(n), WEEK, now));
            let estimated = distinct.value(WEEK, now);
            // The tolerance is 3.5 standard errors, plus one bucket that may have expired.
            assert!((estimated / f64::from(count) - 1.0).abs() < 0.23 + 1.0 / 30.0, "{count}: {estimated}");
            assert_eq!(reversed.value(WEEK, now), estimated, "the estimate is independent of order");
            let half = distinct.value(WEEK, now.plus_ms(7 * DAY_MS / 2));
            assert!((half / f64::from(count) - 0.5).abs() < 0.15, "{count}: {half}");
            assert_eq!(distinct.value(WEEK, now.plus_ms(8 * DAY_MS)), 0.0);
            let DistinctCount::Sketch(registers) = &distinct.seen else { panic!("a sketch") };
            assert!(registers.iter().map(Vec::len).sum::<usize>() < REGISTERS * 8);
        };
        check(500);
        check(20_000);
    }
}
