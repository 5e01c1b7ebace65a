//! The changes in customers' behaviour that training has found, and the weights that they leave to earlier examples.

use playbook::base::timestamp::Timestamp;
use serde::{Deserialize, Serialize};

/// Without a change, the weight of the oldest example relative to the newest.
const OLDEST_WEIGHT: f64 = 0.5;
/// The minimum weight that changes leave to an example.
const WEIGHT_MIN: f64 = 1e-4;

/// The changes that were found, in order of time.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Drift(pub Vec<ChangePoint>);

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct ChangePoint {
    pub at: Timestamp,
    /// Multiplies the weight of every earlier example.
    pub weight: f64,
}

impl Drift {
    /// The age weight of the example observed at each of `times`.
    pub fn weights(&self, times: &[Timestamp]) -> Vec<f64> {
        let (Some(oldest), Some(newest)) = (times.iter().min(), times.iter().max()) else {
            return Vec::new();
        };
        let age = |at: Timestamp| newest.since_ms(at) as f64 / newest.since_ms(*oldest).max(1) as f64;
        times.iter().map(|at| OLDEST_WEIGHT.powf(age(*at)) * self.retained_weight(*at)).collect()
    }

    /// The weight that an example from `at` retains after all later changes.
    pub fn retained_weight(&self, at: Timestamp) -> f64 {
        self.0
            .iter()
            .filter(|change| at < change.at)
            .map(|change| change.weight)
            .product::<f64>()
            .max(WEIGHT_MIN)
    }

    /// When the latest change happened.
    pub fn changed_at(&self) -> Option<Timestamp> {
        self.0.last().map(|change| change.at)
    }

    /// Whether it has a later change than an earlier model had.
    pub fn has_changed_since(&self, before: &Drift) -> bool {
        self.changed_at() > before.changed_at()
    }
}
