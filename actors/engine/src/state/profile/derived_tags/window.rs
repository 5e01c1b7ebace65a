//! Sliding-window sums, counts, means and extremes, and exponentially decaying sums.
//!
//! A window has 30 buckets. Events expire with their bucket, so the effective length is up to a thirtieth shorter. Events may
//! arrive in any order.

use super::packed::{put_buckets, take_buckets};
use crate::state::encoding::compact::{Input, put_count, put_signed};
use playbook::base::arithmetic::Arithmetic;
use playbook::base::unreadable::Unreadable;
use playbook::{Timestamp, WindowFold};
use serde::{Deserialize, Serialize};
use std::ops::Range;

/// Above this many buckets, about two windows' worth, recording also drops expired ones.
const BUCKETS_MAX: usize = 64;

/// The length of one of a window's buckets.
pub fn bucket_ms(window_ms: i64) -> i64 {
    (window_ms / 30).max(1)
}

/// The first bucket that lies entirely within the window.
pub fn first_bucket(window_ms: i64, bucket_ms: i64, now: Timestamp) -> i64 {
    now.ms().saturating_sub(window_ms).div_euclid(bucket_ms) + 1
}

/// Divides a total among buckets, in hundredths, which take little space. The shares add up to it exactly.
pub fn even_shares(total: f64, buckets: Range<i64>) -> impl Iterator<Item = (i64, f64)> {
    let Range { start, end } = buckets;
    let before = move |bucket: i64| {
        if bucket == end {
            total
        } else {
            (total * ((bucket - start) as f64 / (end - start) as f64) * 100.0).round() / 100.0
        }
    };
    buckets
        .map(move |bucket| (bucket, Arithmetic::Decimal.sum(before(bucket + 1), -before(bucket))))
        .filter(|(_, share)| *share != 0.0)
}

/// A window that ends now.
#[derive(Clone, Copy, Debug)]
pub struct WindowEnd {
    pub window_ms: i64,
    pub now: Timestamp,
}

/// One aggregate per bucket.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SlidingWindow {
    bucket_ms: i64,
    /// (bucket index since 1970, aggregate), sorted.
    buckets: Vec<(i64, f64)>,
    newest: Timestamp,
}

impl SlidingWindow {
    pub fn new(window_ms: i64, at: Timestamp) -> Self {
        SlidingWindow { bucket_ms: bucket_ms(window_ms), buckets: Vec::new(), newest: at }
    }

    /// A sum that is `total` at `at`, and then falls as if its events had been evenly spaced.
    pub fn from_total(total: f64, window_ms: i64, at: Timestamp) -> Self {
        let empty = SlidingWindow::new(window_ms, at);
        let buckets = first_bucket(window_ms, empty.bucket_ms, at)..empty.bucket_of(at) + 1;
        SlidingWindow { buckets: even_shares(total, buckets).collect(), ..empty }
    }

    /// Records a number, rebucketing first if the window length has changed.
    pub fn record(&mut self, number: f64, at: Timestamp, window: WindowEnd, fold: WindowFold) {
        self.rebucket(window.window_ms, fold);
        self.put(number, at, fold);
        self.newest = self.newest.max(at);
        self.enforce_size_limit(window);
    }

    pub fn merge(&mut self, other: &SlidingWindow, window: WindowEnd, fold: WindowFold) {
        self.rebucket(window.window_ms, fold);
        self.put_all(other, fold);
        self.newest = self.newest.max(other.newest);
        self.enforce_size_limit(window);
    }

    fn rebucket(&mut self, window_ms: i64, fold: WindowFold) {
        if !self.is_bucketed_for(window_ms) {
            let old = std::mem::replace(self, SlidingWindow::new(window_ms, self.newest));
            self.put_all(&old, fold);
        }
    }

    fn put_all(&mut self, other: &SlidingWindow, fold: WindowFold) {
        for (bucket, number) in &other.buckets {
            self.put(*number, Timestamp::from_ms(bucket.saturating_mul(other.bucket_ms)), fold);
        }
    }

    fn enforce_size_limit(&mut self, window: WindowEnd) {
        if self.buckets.len() > BUCKETS_MAX {
            self.remove_expired(window.window_ms, window.now);
        }
    }

    /// The aggregate; `None` if the window is empty.
    pub fn value(
        &self,
        window_ms: i64,
        fold: WindowFold,
        now: Timestamp,
        arithmetic: Arithmetic,
    ) -> Option<f64> {
        let first = first_bucket(window_ms, self.bucket_ms, now);
        let inside = self.buckets.iter().filter(|(bucket, _)| *bucket >= first);
        inside
            .map(|(_, number)| *number)
            .reduce(|aggregate, number| combine(fold, aggregate, number, arithmetic))
    }

    /// The time of the newest event.
    pub fn newest(&self) -> Timestamp {
        self.newest
    }

    /// Drops buckets that have left the window.
    pub fn remove_expired(&mut self, window_ms: i64, now: Timestamp) {
        let first = first_bucket(window_ms, self.bucket_ms, now);
        self.buckets.retain(|(bucket, _)| *bucket >= first);
    }

    /// Drops the buckets before the one that contains `at`.
    pub fn discard_before(&mut self, at: Timestamp) {
        let first = at.ms().div_euclid(self.bucket_ms);
        self.buckets.retain(|(bucket, _)| *bucket >= first);
    }

    /// Whether the buckets have the length that this window needs.
    pub fn is_bucketed_for(&self, window_ms: i64) -> bool {
        self.bucket_ms == bucket_ms(window_ms)
    }

    pub(super) fn write(&self, out: &mut Vec<u8>) {
        put_signed(out, self.bucket_ms);
        put_signed(out, self.newest.ms());
        put_buckets(out, &self.buckets, self.bucket_of(self.newest));
    }

    pub(super) fn read(input: &mut Input<'_>) -> Result<Self, Unreadable> {
        let bucket_ms = input.signed()?;
        let newest = Timestamp::from_ms(input.signed()?);
        let window = SlidingWindow { bucket_ms, buckets: Vec::new(), newest };
        Ok(SlidingWindow { buckets: take_buckets(input, window.bucket_of(newest))?, ..window })
    }

    /// Writes the buckets from the one that contains `from`, and the number of earlier ones. `predicted` should be close to the newest event.
    pub(super) fn write_changes(&self, out: &mut Vec<u8>, from: Timestamp, predicted: Timestamp) {
        let first = self.bucket_of(from);
        let unchanged = self.buckets.partition_point(|(bucket, _)| *bucket < first);
        put_signed(out, self.newest.since_ms(predicted));
        put_count(out, unchanged);
        if let Some((oldest, _)) = self.buckets[..unchanged].first() {
            put_signed(out, oldest.wrapping_sub(self.bucket_of(self.newest)));
        }
        put_buckets(out, &self.buckets[unchanged..], self.bucket_of(self.newest));
    }

    /// Applies what [`SlidingWindow::write_changes`] wrote of a later state of this window.
    pub(super) fn apply_changes(
        &mut self,
        input: &mut Input<'_>,
        predicted: Timestamp,
    ) -> Result<(), Unreadable> {
        self.newest = Timestamp::from_ms(predicted.ms().wrapping_add(input.signed()?));
        let unchanged = input.index()?;
        if unchanged > 0 {
            let oldest = input.signed()?.wrapping_add(self.bucket_of(self.newest));
            self.buckets.retain(|(bucket, _)| *bucket >= oldest);
        }
        if unchanged > self.buckets.len() {
            return Err(input.corrupt_error());
        }
        self.buckets.truncate(unchanged);
        self.buckets.extend(take_buckets(input, self.bucket_of(self.newest))?);
        Ok(())
    }

    fn bucket_of(&self, at: Timestamp) -> i64 {
        at.ms().div_euclid(self.bucket_ms.max(1))
    }

    fn put(&mut self, number: f64, at: Timestamp, fold: WindowFold) {
        let bucket = at.ms().div_euclid(self.bucket_ms);
        match self.buckets.binary_search_by_key(&bucket, |(number, _)| *number) {
            Ok(ix) => self.buckets[ix].1 = combine(fold, self.buckets[ix].1, number, Arithmetic::Decimal),
            Err(ix) => self.buckets.insert(ix, (bucket, number)),
        }
    }
}

fn combine(fold: WindowFold, left: f64, right: f64, arithmetic: Arithmetic) -> f64 {
    match fold {
        WindowFold::Sum => arithmetic.sum(left, right),
        WindowFold::Min => left.min(right),
        WindowFold::Max => left.max(right),
    }
}

/// The mean over a sliding window.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Mean {
    sum: SlidingWindow,
    count: SlidingWindow,
}

impl Mean {
    pub fn new(window_ms: i64, at: Timestamp) -> Self {
        Mean { sum: SlidingWindow::new(window_ms, at), count: SlidingWindow::new(window_ms, at) }
    }

    pub fn record(&mut self, number: f64, at: Timestamp, window: WindowEnd) {
        self.sum.record(number, at, window, WindowFold::Sum);
        self.count.record(1.0, at, window, WindowFold::Sum);
    }

    pub fn merge(&mut self, other: &Mean, window: WindowEnd) {
        self.sum.merge(&other.sum, window, WindowFold::Sum);
        self.count.merge(&other.count, window, WindowFold::Sum);
    }

    /// The mean of the window's events; `None` when there are none in it.
    pub fn value(&self, window_ms: i64, now: Timestamp, arithmetic: Arithmetic) -> Option<f64> {
        let sum = self.sum.value(window_ms, WindowFold::Sum, now, arithmetic)?;
        Some(arithmetic.quotient(sum, self.count.value(window_ms, WindowFold::Sum, now, arithmetic)?))
    }

    /// The time of the newest event.
    pub fn newest(&self) -> Timestamp {
        self.sum.newest()
    }

    /// Drops buckets that have left the window.
    pub fn remove_expired(&mut self, window_ms: i64, now: Timestamp) {
        self.sum.remove_expired(window_ms, now);
        self.count.remove_expired(window_ms, now);
    }

    /// Drops the buckets before the one that contains `at`.
    pub fn discard_before(&mut self, at: Timestamp) {
        self.sum.discard_before(at);
        self.count.discard_before(at);
    }

    pub(super) fn windows(&self) -> [&SlidingWindow; 2] {
        [&self.sum, &self.count]
    }

    pub(super) fn windows_mut(&mut self) -> [&mut SlidingWindow; 2] {
        [&mut self.sum, &mut self.count]
    }

    pub(super) fn write(&self, out: &mut Vec<u8>) {
        self.sum.write(out);
        self.count.write(out);
    }

    pub(super) fn read(input: &mut Input<'_>) -> Result<Self, Unreadable> {
        Ok(Mean { sum: SlidingWindow::read(input)?, count: SlidingWindow::read(input)? })
    }
}

/// An exponentially decaying sum.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct DecayingSum {
    sum: f64,
    at: Timestamp,
}

impl DecayingSum {
    pub fn new(at: Timestamp) -> Self {
        DecayingSum { sum: 0.0, at }
    }

    /// Adds an amount. A late one is decayed first.
    pub fn record(&mut self, amount: f64, at: Timestamp, half_life_ms: i64) {
        if at >= self.at {
            self.sum = self.value(at, half_life_ms) + amount;
            self.at = at;
        } else {
            self.sum += amount * decay_factor(self.at.since_ms(at), half_life_ms);
        }
    }

    /// Lets the sum decay from `at` on.
    pub fn backdate(&mut self, at: Timestamp) {
        self.at = at;
    }

    pub fn merge(&mut self, other: &DecayingSum, half_life_ms: i64) {
        self.record(other.sum, other.at, half_life_ms);
    }

    pub fn value(&self, now: Timestamp, half_life_ms: i64) -> f64 {
        self.sum * decay_factor(now.since_ms(self.at).max(0), half_life_ms)
    }

    /// The time of the newest event.
    pub fn newest(&self) -> Timestamp {
        self.at
    }
}

fn decay_factor(elapsed_ms: i64, half_life_ms: i64) -> f64 {
    (-(elapsed_ms as f64) / half_life_ms as f64).exp2()
}
