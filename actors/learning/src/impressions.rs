//! Impression statistics that correct two biases of plain counts.
//!
//! Selection bias: offers go to customers with high affinities, so the acceptance rate differs from the prior. The affinities'
//! shift of the log-odds is kept as three power sums. Delayed feedback: a missing response is not a rejection until the response
//! window closes, so pending impressions are bucketed by closing time. Like the counts, all sums are order-independent.

use crate::prediction_counts::LoggedPrediction;
use playbook::base::timestamp::Timestamp;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Log-odds are summed in thousandths, because integer sums are independent of order.
const FIXED_POINT_SCALE: f64 = 1_000.0;
/// Larger shifts of the log-odds have no measurable effect on a probability.
const LOGIT_SHIFT_MAX: f64 = 12.0;
/// A response window is rounded up by at most an eighth, so that an offer has few distinct deadlines per channel.
const STEPS_PER_WINDOW: i64 = 8;
/// The minimum distance between two deadlines.
const TIME_STEP_MS_MIN: i64 = 250;

/// The attributes of one impression.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Impression {
    /// The shift of the acceptance log-odds by the customer's affinities.
    #[serde(rename = "lean")]
    pub logit_shift: f64,
    /// When the response window closes; `None`: the impression counts at once.
    #[serde(rename = "silent_at")]
    pub window_closes_at: Option<Timestamp>,
    /// The time of the decision that first presented the offer.
    pub decided_at: Option<Timestamp>,
    /// Whether the contact was outbound.
    pub is_outbound: bool,
    /// Since `ClusterVersion::V2`: the end of the response window that applied when the offer was presented.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub matures_at: Option<Timestamp>,
    /// Since `ClusterVersion::V2`: the prediction for an impression that is no repeat. Requires `matures_at`. A message lacks it if it was
    /// decided before cluster version 3.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prediction: Option<LoggedPrediction>,
}

impl Impression {
    /// When a missing response starts to count, for an offer shown at `at` with a response window of `within_ms`. An impression
    /// and its later responses get the same value.
    pub fn rounded_window_end(at: Timestamp, within_ms: i64) -> Timestamp {
        let step = (within_ms / STEPS_PER_WINDOW).max(TIME_STEP_MS_MIN);
        Timestamp::from_ms((at.ms() + within_ms).div_euclid(step).saturating_add(1).saturating_mul(step))
    }
}

/// Statistics over all impressions of an offer in a channel.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImpressionStats {
    /// Sums of the log-odds shifts, of their squares and of their cubes.
    #[serde(rename = "leans")]
    shift_sums: [i64; 3],
    /// Impressions and acceptances, by the end of their response window in milliseconds.
    #[serde(rename = "awaited")]
    pending: BTreeMap<i64, (i64, i64)>,
}

impl ImpressionStats {
    /// Adds impressions and acceptances with the same attributes. Negative counts subtract.
    pub fn add(&mut self, impression: Impression, shown: i64, accepted: i64) {
        let shift = if impression.logit_shift.is_finite() {
            impression.logit_shift.clamp(-LOGIT_SHIFT_MAX, LOGIT_SHIFT_MAX)
        } else {
            0.0
        };
        for (power, sum) in (1..).zip(&mut self.shift_sums) {
            *sum =
                sum.wrapping_add(shown.wrapping_mul((shift.powi(power) * FIXED_POINT_SCALE).round() as i64));
        }
        if let Some(window_end) = impression.window_closes_at {
            self.add_pending(window_end.ms(), (shown, accepted));
        }
    }

    pub fn merge(&mut self, other: &ImpressionStats) {
        for (sum, addend) in self.shift_sums.iter_mut().zip(other.shift_sums) {
            *sum = sum.wrapping_add(addend);
        }
        for (window_end, counts) in &other.pending {
            self.add_pending(*window_end, *counts);
        }
    }

    /// Counts the impressions whose response window has closed.
    pub fn close_response_windows(&mut self, now: Timestamp) {
        self.pending.retain(|window_end, _| *window_end > now.ms());
    }

    /// When the next response window closes.
    pub fn next_window_end(&self) -> Option<Timestamp> {
        self.pending.keys().next().map(|at| Timestamp::from_ms(*at))
    }

    /// Impressions whose response window is open, and how many of them are already accepted.
    pub fn pending(&self) -> (u64, u64) {
        let sum = self.pending.values().fold((0, 0), |sum, counts| (sum.0 + counts.0, sum.1 + counts.1));
        (sum.0.max(0) as u64, sum.1.clamp(0, sum.0.max(0)) as u64)
    }

    /// Whether it holds no information beyond the plain counts.
    pub fn is_empty(&self) -> bool {
        *self == ImpressionStats::default()
    }

    /// Approximates the log-odds shifts of the `shown` impressions by two `(shift, share)` points with the same mean, variance and skew. It
    /// is exact if the shifts take only two values.
    pub fn two_point_distribution(&self, shown: u64) -> [(f64, f64); 2] {
        if shown == 0 || self.shift_sums == [0; 3] {
            return [(0.0, 1.0), (0.0, 0.0)];
        }
        let [mean, squares, cubes] = self.shift_sums.map(|sum| sum as f64 / FIXED_POINT_SCALE / shown as f64);
        let variance = squares - mean * mean;
        // A smaller variance is rounding error.
        if variance < 1e-4 {
            return [(mean, 1.0), (mean, 0.0)];
        }
        let std_dev = variance.sqrt();
        let skew = (cubes - 3.0 * mean * variance - mean.powi(3)) / std_dev.powi(3);
        let root = (skew * skew + 4.0).sqrt();
        let above = f64::midpoint(skew, root);
        let below = f64::midpoint(skew, -root);
        let share = -below / (above - below);
        [(mean + std_dev * above, share), (mean + std_dev * below, 1.0 - share)]
    }

    fn add_pending(&mut self, window_end: i64, counts: (i64, i64)) {
        let sum = self.pending.entry(window_end).or_default();
        *sum = (sum.0.wrapping_add(counts.0), sum.1.wrapping_add(counts.1));
        if *sum == (0, 0) {
            self.pending.remove(&window_end);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stats_from(shifts: &[(f64, i64)]) -> ImpressionStats {
        let mut stats = ImpressionStats::default();
        for (shift, shown) in shifts {
            stats.add(Impression { logit_shift: *shift, ..Impression::default() }, *shown, 0);
        }
        stats
    }

    #[test]
    fn two_points_approximate_the_shift_distribution() {
        let check = |shifts: &[(f64, i64)], expected: [(f64, f64); 2]| {
            let shown = shifts.iter().map(|shift| shift.1).sum::<i64>() as u64;
            let found = stats_from(shifts).two_point_distribution(shown);
            let is_close =
                |(a, b): (&(f64, f64), &(f64, f64))| (a.0 - b.0).abs() < 0.01 && (a.1 - b.1).abs() < 0.01;
            assert!(found.iter().zip(&expected).all(is_close), "{found:?} for {expected:?}");
        };
        check(&[], [(0.0, 1.0), (0.0, 0.0)]);
        check(&[(1.5, 200)], [(1.5, 1.0), (1.5, 0.0)]);
        check(&[(1.5, 100), (0.0, 900)], [(1.5, 0.1), (0.0, 0.9)]);
        check(&[(2.0, 50), (-1.0, 50)], [(2.0, 0.5), (-1.0, 0.5)]);
    }

    #[test]
    fn a_missing_response_counts_when_the_window_closes() {
        let shown_at = Timestamp::from_ms(10_000);
        let window_end = Impression::rounded_window_end(shown_at, 8_000);
        assert!(
            (18_000..=19_000).contains(&window_end.ms()),
            "rounded up by at most an eighth: {}",
            window_end.ms()
        );
        let mut stats = ImpressionStats::default();
        let impression = Impression { window_closes_at: Some(window_end), ..Impression::default() };
        stats.add(impression, 3, 0);
        stats.add(impression, 0, 1);
        assert_eq!((stats.pending(), stats.next_window_end()), ((3, 1), Some(window_end)));
        stats.close_response_windows(window_end.plus_ms(-1));
        assert_eq!(stats.pending(), (3, 1));
        stats.close_response_windows(window_end);
        assert!(stats.is_empty());
    }
}
