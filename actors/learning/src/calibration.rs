//! Calibration: observed outcomes, binned by predicted probability.

use crate::TrainingExample;
use serde::{Deserialize, Serialize};

/// Bin edges, denser at the low probabilities that most offers have.
const EDGES: [f64; 11] = [0.0, 0.01, 0.02, 0.05, 0.1, 0.2, 0.3, 0.4, 0.6, 0.8, 1.0];

/// The non-empty bins, lowest first.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Calibration(pub Vec<CalibrationBin>);

/// One calibration bin.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct CalibrationBin {
    /// The number of outcomes, weighted because acceptances are sampled more often than rejections.
    pub outcomes: u64,
    /// The mean predicted probability.
    pub predicted: f64,
    /// The observed acceptance rate.
    #[serde(rename = "seen")]
    pub observed: f64,
}

impl Calibration {
    pub fn from_examples<'a>(training_examples: impl Iterator<Item = &'a TrainingExample>) -> Calibration {
        let mut bins = vec![CalibrationBin::default(); EDGES.len() + 1];
        let mut weights = [0.0; EDGES.len() + 1];
        for example in training_examples {
            let index = bin_index(example.predicted);
            weights[index] += example.weight;
            let bin = &mut bins[index];
            let share = example.weight / weights[index];
            bin.outcomes = weights[index].round() as u64;
            bin.predicted += (example.predicted - bin.predicted) * share;
            bin.observed += (f64::from(example.accepted) - bin.observed) * share;
        }
        bins.retain(|bin| bin.outcomes > 0);
        Calibration(bins)
    }

    /// The expected calibration error: the mean distance between predicted and observed rates.
    pub fn error(&self) -> Option<f64> {
        let outcomes: u64 = self.0.iter().map(|bin| bin.outcomes).sum();
        let distances = self.0.iter().map(|bin| bin.outcomes as f64 * (bin.predicted - bin.observed).abs());
        (outcomes > 0).then(|| distances.sum::<f64>() / outcomes as f64)
    }
}

pub(crate) fn bin_index(predicted: f64) -> usize {
    EDGES.partition_point(|edge| *edge <= predicted)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn outcomes_are_binned_by_predicted_probability() {
        let training_examples =
            [(0.625, true), (0.125, false), (0.75, false)].map(|(predicted, accepted)| TrainingExample {
                predicted,
                accepted,
                ..TrainingExample::default()
            });
        let bins: Vec<_> = Calibration::from_examples(training_examples.iter())
            .0
            .iter()
            .map(|bin| (bin.outcomes, bin.predicted, bin.observed))
            .collect();
        assert_eq!(bins, [(1, 0.125, 0.0), (2, 0.6875, 0.5)]);
        assert_eq!(Calibration::from_examples(training_examples.iter()).error(), Some(0.5 / 3.0));
    }
}
