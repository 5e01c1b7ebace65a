//! A linear function, as regressions fit it and tables store it.

use serde::{Deserialize, Serialize};

/// A linear function of features.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Linear {
    #[serde(rename = "start")]
    pub intercept: f64,
    /// By feature; empty where there is only an intercept.
    pub weights: Vec<f64>,
}

impl Linear {
    /// Evaluates the function for the given active features.
    pub fn value(&self, active: &[u16]) -> f64 {
        self.intercept
            + active.iter().filter_map(|feature| self.weights.get(usize::from(*feature))).sum::<f64>()
    }

    pub fn add(&mut self, other: &Linear) {
        self.intercept += other.intercept;
        self.weights.iter_mut().zip(&other.weights).for_each(|(sum, weight)| *sum += weight);
    }
}
