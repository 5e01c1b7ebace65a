//! The learned value of each action in a state.

use crate::boosting::{FeatureSet, Tree};
use serde::{Deserialize, Serialize};

/// A Q-function: a value for each state and action.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ActionValues {
    pub mean: f64,
    pub shared: Vec<Tree>,
    #[serde(rename = "own")]
    pub per_action: Vec<Vec<Tree>>,
}

impl ActionValues {
    /// The value of each action in a state.
    pub fn predict(&self, state: &FeatureSet) -> Vec<f64> {
        let shared = self.mean + sum_of(&self.shared, state);
        self.per_action.iter().map(|trees| shared + sum_of(trees, state)).collect()
    }

    /// Whether a stored model fits these numbers of features and actions.
    pub fn is_valid(&self, feature_count: usize, actions: usize) -> bool {
        let mut trees = self.per_action.iter().flatten().chain(&self.shared);
        self.per_action.len() == actions && trees.all(|tree| tree.is_valid(feature_count))
    }
}

pub fn sum_of(trees: &[Tree], state: &FeatureSet) -> f64 {
    trees.iter().map(|tree| tree.predict(state)).sum()
}
