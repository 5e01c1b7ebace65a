//! Weights training examples by their age, and forgets those from before a change in customers' behaviour.
//!
//! Without drift, a model's residuals are distributed alike before and after any point in time. The point at which they differ most, in
//! their mean or in their slope on the prediction, is tested for a structural break (Andrews 1993). Examples from before a break are
//! down-weighted until their bias equals the variance that they save, so a small change discards little data.

use crate::regression::{Loss, RETAINED_AFTER_CHANGE, Regression, Row};
use learning::drift::{ChangePoint, Drift};
use playbook::base::sort::SharedSort;
use playbook::base::timestamp::Timestamp;

/// The statistic, chi-squared with two degrees of freedom, that shows a change: high, since each training tests every moment.
const STATISTIC_MIN: f64 = 28.0;
/// The minimum examples and Fisher information (about ten acceptances' worth) on each side of a change.
const SIDE_MIN: (f64, f64) = (50.0, 10.0);
/// The test detects effects that vanished, but not new ones, so the measured squared bias is multiplied by this.
const BIAS_FACTOR: f64 = 3.0;
/// Maximum number of stored change points.
const CHANGES_MAX: usize = 16;

/// Weighted sums over the examples on one side of a moment: of the curvature `h`, the residual `r` and the prediction `x`.
#[derive(Clone, Copy, Default)]
struct Side {
    count: f64,
    weight: f64,
    /// `h`, `h x`, `h x x`.
    information: [f64; 3],
    /// `r`, `r x`.
    score: [f64; 2],
    /// `h`, with the weight squared.
    noise: f64,
}

/// A drift with only the last change point that the accumulated sums detected.
pub(crate) fn from_last_change(changed_at: Option<Timestamp>) -> Drift {
    Drift(changed_at.map(|at| ChangePoint { at, weight: RETAINED_AFTER_CHANGE }).into_iter().collect())
}

/// Fits the rows, observed at `times`, with weights for their age, and again if they show a new change. Also returns the changes.
pub fn fit(known: &Drift, rows: &[Row<'_>], times: &[Timestamp], loss: Loss) -> (Regression, Drift) {
    let oldest = times.iter().min();
    let mut drift = Drift(known.0.iter().filter(|change| Some(&change.at) > oldest).copied().collect());
    let weighted = |drift: &Drift| -> Vec<Row<'_>> {
        let with_weights = rows.iter().zip(drift.weights(times));
        with_weights.map(|(row, weight)| Row { weight: row.weight * weight, ..*row }).collect()
    };
    let rows = weighted(&drift);
    let model = Regression::fit(&rows, loss);
    let Some(change) = find_change(&rows, times, drift.changed_at(), &model, loss) else {
        return (model, drift);
    };
    drift.0.push(change);
    if drift.0.len() > CHANGES_MAX {
        let merged = drift.0.remove(0);
        drift.0[0].weight *= merged.weight;
    }
    (Regression::fit(&weighted(&drift), loss), drift)
}

/// Tests only the examples `since` the last change: those before it are known to differ.
fn find_change(
    rows: &[Row<'_>],
    times: &[Timestamp],
    since: Option<Timestamp>,
    model: &Regression,
    loss: Loss,
) -> Option<ChangePoint> {
    let residual = |ix: usize| loss.residual(rows[ix].target, model.held_out[ix]);
    let sum = |term: &dyn Fn(usize) -> f64| {
        (0..rows.len()).map(|ix| rows[ix].weight.powi(2) * term(ix)).sum::<f64>()
    };
    // Everything is measured in units of the noise.
    let variance = (sum(&|ix| residual(ix).0.powi(2)) / sum(&|ix| residual(ix).1)).max(1e-12);
    let unit = if loss == Loss::Squared { variance.sqrt() } else { 1.0 };
    let dispersion = variance / (unit * unit);
    let mean_weight = rows.iter().map(|row| row.weight).sum::<f64>() / rows.len() as f64;
    let add = |side: &mut Side, ix: usize, sign: f64| {
        let (residual, curvature) = residual(ix);
        let weight = rows[ix].weight / mean_weight;
        let x = model.held_out[ix] / unit;
        let signed = sign * weight;
        side.count += sign;
        side.weight += signed;
        side.information.iter_mut().zip([1.0, x, x * x]).for_each(|(sum, x)| *sum += signed * curvature * x);
        side.score.iter_mut().zip([1.0, x]).for_each(|(sum, x)| *sum += signed * residual / unit * x);
        side.noise += signed * weight * curvature * dispersion;
    };
    let mut order: Vec<usize> = (0..rows.len()).filter(|ix| Some(times[*ix]) >= since).collect();
    order.shared_sort_by_key(|ix| times[*ix]);
    let mut before = Side::default();
    let mut after = Side::default();
    order.iter().for_each(|ix| add(&mut after, *ix, 1.0));
    let mut best = (STATISTIC_MIN, None);
    for pair in order.windows(2) {
        add(&mut before, pair[0], 1.0);
        add(&mut after, pair[0], -1.0);
        if times[pair[0]] == times[pair[1]] || !before.is_enough() || !after.is_enough() {
            continue;
        }
        let (statistic, squared_bias) = before.compare(&after);
        if statistic > best.0 {
            let weight = 1.0
                / (1.0 + BIAS_FACTOR * squared_bias * before.effective_size() / model.parameters.max(1.0));
            best = (statistic, Some(ChangePoint { at: times[pair[1]], weight }));
        }
    }
    best.1
}

impl Side {
    /// The variance of a score, divided by its information.
    fn dispersion(&self) -> f64 {
        self.noise / self.information[0]
    }

    fn is_enough(&self) -> bool {
        self.count >= SIDE_MIN.0 && self.information[0] / self.dispersion() >= SIDE_MIN.1
    }

    /// The effective sample size.
    fn effective_size(&self) -> f64 {
        self.weight / self.dispersion()
    }

    /// Regresses the residuals on the predictions: their mean, the mean residual, the slope, and its information.
    fn line(&self) -> [f64; 4] {
        let mean = self.information[1] / self.information[0];
        // Where predictions hardly vary, the slope stays near zero.
        let spread = (self.information[2] - mean * self.information[1]).max(0.0) + 4.0 * self.dispersion();
        [mean, self.score[0] / self.information[0], (self.score[1] - mean * self.score[0]) / spread, spread]
    }

    /// The test statistic of the difference, and the squared bias of an earlier example in units of the noise.
    fn compare(&self, after: &Side) -> (f64, f64) {
        let [mean, level, slope, spread] = self.line();
        let later = after.line();
        let distance = later[0] - mean;
        let slope_variance = self.dispersion() / spread;
        let level = later[1] - level - slope * distance;
        let slope = later[2] - slope;
        let level_variance = self.dispersion() / self.information[0]
            + after.dispersion() / after.information[0]
            + distance * distance * slope_variance;
        let statistic =
            level * level / level_variance + slope * slope / (slope_variance + after.dispersion() / later[3]);
        (statistic, (level * level * after.information[0] + slope * slope * later[3]) / after.weight)
    }
}
