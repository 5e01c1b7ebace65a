//! Sparse Bayesian regression on all tags: which of them matter, for which offers, and by how much.
//!
//! A prediction is a sum over the pools that a row belongs to, such as all rows, its family and its offer. Each pool has a mean
//! and an effect for each tag. Most effects are zero: they have a spike-and-slab prior (`effect`), whose parameters are estimated
//! from all tags together (empirical Bayes). Effects are updated one tag at a time (Carbonetto and Stephens 2012). Training is
//! deterministic. [`OnlineRegression`] fits the same model batch by batch.
//!
//! For interactions between tags, see [`crate::boosting`]; for weighting by age, [`crate::drift`].

mod effect;
mod features;
mod solver;

pub(crate) use features::is_anonymous;
pub use solver::sums::OnlineRegression;
pub(crate) use solver::sums::{HALF_LIFE_MS, RETAINED_AFTER_CHANGE};

use learning::binary_features::{BinaryFeature, FeatureInputs};
use learning::linear::Linear;
use playbook::TagNumber;
use playbook::base::value::Name;
use std::collections::BTreeMap;

/// The maximum number of tags for which an offer has weights of its own, which bounds the cost of scoring it.
pub const OWN_TAGS_MAX: usize = 30;

/// The loss function, which determines what is predicted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Loss {
    /// The log-odds of a target that is 0 or 1.
    Logistic,
    /// The mean of a number.
    Squared,
}

/// The pools of a row from coarse to fine, such as group, family and offer.
pub type Pools<'a> = [Option<&'a Name>; 3];

/// A training example.
#[derive(Clone, Copy, Debug)]
pub struct Row<'a> {
    /// A hash of the customer's id.
    pub customer: u64,
    /// The channel and the tags.
    pub inputs: FeatureInputs<'a>,
    /// The pools whose effects apply to this row.
    pub pools: Pools<'a>,
    /// The prediction before anything is learned.
    pub offset: f64,
    /// Whether the offset already holds an estimate of the finest pool's mean, from other data.
    pub is_estimated: bool,
    /// The observed value.
    pub target: f64,
    /// Its sampling weight, on any scale.
    pub weight: f64,
}

/// A fitted model.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Regression {
    /// The selected features: channels first, then by tag.
    pub features: Vec<BinaryFeature>,
    /// The terms shared by all rows.
    pub shared: Linear,
    /// Each pool's additional terms. A coarse pool is omitted if it holds all rows, or the same rows as a finer one.
    pub pools: [BTreeMap<Name, Linear>; 3],
    /// Each selected tag's share of the variance that tags explain, largest first.
    pub importance: Vec<(TagNumber, f64)>,
    /// The tags that were candidates: enough rows have them, and they vary.
    pub examined: Vec<TagNumber>,
    /// Each row's approximate leave-one-out prediction, including its offset.
    pub held_out: Vec<f64>,
    /// The effective number of parameters.
    pub parameters: f64,
}

impl Regression {
    /// Time and memory grow with rows times tags, up to a fixed bound, however many pools there are.
    pub fn fit(rows: &[Row<'_>], loss: Loss) -> Regression {
        if rows.is_empty() { Regression::default() } else { solver::fit(rows, loss) }
    }

    /// The function for the rows of these pools, with a weight for every feature.
    pub fn sum(&self, pools: Pools<'_>) -> Linear {
        let mut sum = self.shared.clone();
        self.pools
            .iter()
            .zip(pools)
            .filter_map(|(level, name)| level.get(name?))
            .for_each(|pool| sum.add(pool));
        sum
    }
}

impl Loss {
    /// The residual of a prediction, and the curvature of the loss there.
    pub(crate) fn residual(self, target: f64, prediction: f64) -> (f64, f64) {
        match self {
            Loss::Squared => (target - prediction, 1.0),
            Loss::Logistic => {
                let probability = 1.0 / (1.0 + (-prediction).exp());
                (target - probability, (probability * (1.0 - probability)).max(1e-6))
            }
        }
    }
}

#[cfg(test)]
mod tests;
