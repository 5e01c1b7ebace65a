//! Calibration: observed outcomes, binned by predicted probability.

use crate::TrainingExample;
use serde::{Deserialize, Serialize};

/// Where bands meet: close together where most offers are.
const EDGES: [f64; 11] = [0.0, 0.01, 0.02, 0.05, 0.1, 0.2, 0.3, 0.4, 0.6, 0.8, 1.0];

/// The bands that have outcomes, lowest first.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Calibration(pub Vec<CalibrationBand>);

/// One calibration bin.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct CalibrationBand {
    /// How many, by their sampling weights: acceptances are sampled more often than rejections.
    pub outcomes: u64,
    /// The mean predicted probability.
    pub predicted: f64,
    /// The share that was accepted.
    pub seen: f64,
}

impl Calibration {
    /// Of these outcomes.
    pub fn of<'a>(training_examples: impl Iterator<Item = &'a TrainingExample>) -> Calibration {
        let mut bands = vec![CalibrationBand::default(); EDGES.len() + 1];
        let mut weights = [0.0; EDGES.len() + 1];
        for example in training_examples {
            let index = EDGES.partition_point(|edge| *edge <= example.predicted);
            weights[index] += example.weight;
            let (band, share) = (&mut bands[index], example.weight / weights[index]);
            band.outcomes = weights[index].round() as u64;
            band.predicted += (example.predicted - band.predicted) * share;
            band.seen += (f64::from(example.accepted) - band.seen) * share;
        }
        bands.retain(|band| band.outcomes > 0);
        Calibration(bands)
    }

    /// The expected calibration error: the mean distance between predicted and observed rates.
    pub fn error(&self) -> Option<f64> {
        let outcomes: u64 = self.0.iter().map(|band| band.outcomes).sum();
        let distances = self.0.iter().map(|band| band.outcomes as f64 * (band.predicted - band.seen).abs());
        (outcomes > 0).then(|| distances.sum::<f64>() / outcomes as f64)
    }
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
        let bands: Vec<_> = Calibration::of(training_examples.iter())
            .0
            .iter()
            .map(|it| (it.outcomes, it.predicted, it.seen))
            .collect();
        assert_eq!(bands, [(1, 0.125, 0.0), (2, 0.6875, 0.5)]);
        assert_eq!(Calibration::of(training_examples.iter()).error(), Some(0.5 / 3.0));
    }
}
