//! Impression statistics that correct two biases of plain counts.
//!
//! Selection bias: offers go to customers with high affinities, so the acceptance rate differs from the prior. The affinities'
//! shift of the log-odds is kept as three power sums. Delayed feedback: a missing response is not a rejection until the response
//! window closes, so pending impressions are bucketed by closing time. Like the counts, all sums are order-independent.

use playbook::base::timestamp::Timestamp;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Log-odds are summed up in thousandths: whole numbers add up alike in any order.
const STEPS: f64 = 1_000.0;
/// Larger shifts of the log-odds have no measurable effect on a probability.
const LEAN_MAX: f64 = 12.0;
/// A response window is rounded up by an eighth at most, so that a pair has few distinct deadlines.
const TIME_PARTS: i64 = 8;
/// The shortest step between two times, in milliseconds: 250 ms.
const TIME_STEP_MS_MIN: i64 = 250;

/// The attributes of one impression.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Impression {
    /// What the customer's affinities add to the log-odds of an acceptance.
    pub lean: f64,
    /// When the response window closes; `None`: the impression counts at once.
    pub silent_at: Option<Timestamp>,
    /// When the decision was taken that first presented the offer.
    pub decided_at: Option<Timestamp>,
    /// Whether we began the contact.
    pub is_outbound: bool,
}

impl Impression {
    /// When a missing response starts to count, for an offer shown at `at` with a response window of `within_ms`. An impression
    /// and its later responses get the same value.
    pub fn silent_at(at: Timestamp, within_ms: i64) -> Timestamp {
        let step = (within_ms / TIME_PARTS).max(TIME_STEP_MS_MIN);
        Timestamp::from_ms((at.ms() + within_ms).div_euclid(step).saturating_add(1).saturating_mul(step))
    }
}

/// All impressions of an offer in a channel.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Audience {
    /// Sums of the leans, of their squares and of their cubes.
    leans: [i64; 3],
    /// Impressions and acceptances, by the end of their response window in milliseconds.
    awaited: BTreeMap<i64, (i64, i64)>,
}

impl Audience {
    /// Adds impressions and acceptances with the same attributes. Negative counts subtract.
    pub fn add(&mut self, impression: Impression, shown: i64, accepted: i64) {
        let lean = if impression.lean.is_finite() { impression.lean.clamp(-LEAN_MAX, LEAN_MAX) } else { 0.0 };
        for (power, sum) in (1..).zip(&mut self.leans) {
            *sum = sum.wrapping_add(shown.wrapping_mul((lean.powi(power) * STEPS).round() as i64));
        }
        if let Some(silent_at) = impression.silent_at {
            self.add_awaited(silent_at.ms(), (shown, accepted));
        }
    }

    /// Adds another's.
    pub fn merge(&mut self, other: &Audience) {
        for (sum, more) in self.leans.iter_mut().zip(other.leans) {
            *sum = sum.wrapping_add(more);
        }
        for (silent_at, counts) in &other.awaited {
            self.add_awaited(*silent_at, *counts);
        }
    }

    /// Counts the impressions whose response window has closed.
    pub fn settle(&mut self, now: Timestamp) {
        self.awaited.retain(|silent_at, _| *silent_at > now.ms());
    }

    /// When the next response window closes.
    pub fn next_silence(&self) -> Option<Timestamp> {
        self.awaited.keys().next().map(|at| Timestamp::from_ms(*at))
    }

    /// Impressions whose response window is open, and how many of them are already accepted.
    pub fn awaited(&self) -> (u64, u64) {
        let sum = self.awaited.values().fold((0, 0), |sum, one| (sum.0 + one.0, sum.1 + one.1));
        (sum.0.max(0) as u64, sum.1.clamp(0, sum.0.max(0)) as u64)
    }

    /// Whether it says no more than the counts do.
    pub fn is_plain(&self) -> bool {
        *self == Audience::default()
    }

    /// Two customers that stand for all `shown`: what affinities add to the log-odds of each, and the share that each stands for.
    /// They have the mean, the spread and the skew of all; where affinities take only two values, they are these.
    pub fn two_for_all(&self, shown: u64) -> [(f64, f64); 2] {
        if shown == 0 || self.leans == [0; 3] {
            return [(0.0, 1.0), (0.0, 0.0)];
        }
        let [mean, squares, cubes] = self.leans.map(|sum| sum as f64 / STEPS / shown as f64);
        let variance = squares - mean * mean;
        // Less is rounding.
        if variance < 1e-4 {
            return [(mean, 1.0), (mean, 0.0)];
        }
        let spread = variance.sqrt();
        let skew = (cubes - 3.0 * mean * variance - mean.powi(3)) / spread.powi(3);
        let root = (skew * skew + 4.0).sqrt();
        let (above, below) = (f64::midpoint(skew, root), f64::midpoint(skew, -root));
        let share = -below / (above - below);
        [(mean + spread * above, share), (mean + spread * below, 1.0 - share)]
    }

    fn add_awaited(&mut self, silent_at: i64, counts: (i64, i64)) {
        let sum = self.awaited.entry(silent_at).or_default();
        *sum = (sum.0.wrapping_add(counts.0), sum.1.wrapping_add(counts.1));
        if *sum == (0, 0) {
            self.awaited.remove(&silent_at);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(leans: &[(f64, i64)]) -> Audience {
        let mut audience = Audience::default();
        for (lean, shown) in leans {
            audience.add(Impression { lean: *lean, ..Impression::default() }, *shown, 0);
        }
        audience
    }

    #[test]
    fn two_customers_stand_for_all() {
        let check = |leans: &[(f64, i64)], expected: [(f64, f64); 2]| {
            let shown = leans.iter().map(|one| one.1).sum::<i64>() as u64;
            let found = of(leans).two_for_all(shown);
            let close =
                |(a, b): (&(f64, f64), &(f64, f64))| (a.0 - b.0).abs() < 0.01 && (a.1 - b.1).abs() < 0.01;
            assert!(found.iter().zip(&expected).all(close), "{found:?} for {expected:?}");
        };
        check(&[], [(0.0, 1.0), (0.0, 0.0)]);
        check(&[(1.5, 200)], [(1.5, 1.0), (1.5, 0.0)]);
        check(&[(1.5, 100), (0.0, 900)], [(1.5, 0.1), (0.0, 0.9)]);
        check(&[(2.0, 50), (-1.0, 50)], [(2.0, 0.5), (-1.0, 0.5)]);
    }

    #[test]
    fn silence_counts_when_the_time_to_answer_is_over() {
        let shown_at = Timestamp::from_ms(10_000);
        let silent_at = Impression::silent_at(shown_at, 8_000);
        assert!((18_000..=19_000).contains(&silent_at.ms()), "an eighth later at most: {}", silent_at.ms());
        let mut audience = Audience::default();
        let impression = Impression { silent_at: Some(silent_at), ..Impression::default() };
        audience.add(impression, 3, 0);
        audience.add(impression, 0, 1);
        assert_eq!((audience.awaited(), audience.next_silence()), ((3, 1), Some(silent_at)));
        audience.settle(silent_at.plus_ms(-1));
        assert_eq!(audience.awaited(), (3, 1));
        audience.settle(silent_at);
        assert!(audience.is_plain());
    }
}
