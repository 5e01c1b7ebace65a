//! Gradient-boosted trees over binary features ([`learning::binary_features`]).
//!
//! Each tree fits the residuals of the previous ones (Friedman 2001), with second-order steps (Chen and Guestrin 2016). A row is
//! a bit set, so a split tests one bit and a histogram holds one sum per feature. Training is deterministic.

use learning::boosting::{FeatureSet, Tree, TreeNode};

/// The negative gradient and the curvature of the loss, for one row or summed over several.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Residual {
    /// The negative gradient.
    pub slope: f64,
    /// The second derivative; 1 per row for squared loss.
    pub curvature: f64,
}

impl Residual {
    fn plus(self, other: Residual) -> Residual {
        Residual { slope: self.slope + other.slope, curvature: self.curvature + other.curvature }
    }

    fn minus(self, other: Residual) -> Residual {
        Residual { slope: self.slope - other.slope, curvature: self.curvature - other.curvature }
    }
}

/// The hyperparameters of a tree.
#[derive(Clone, Copy, Debug)]
pub struct TreeParams {
    /// The maximum depth.
    pub depth: usize,
    /// The shrinkage applied to each leaf value.
    pub learning_rate: f64,
    /// The L2 penalty on leaf values.
    pub ridge: f64,
    /// The minimum curvature on each side of a split.
    pub child_weight_min: f64,
    /// The minimum reduction in the sum of squared errors for a split.
    pub gain_min: f64,
}

/// Fits a tree to the residuals.
pub fn grow(rows: &[FeatureSet], residuals: &[Residual], feature_count: usize, params: TreeParams) -> Tree {
    let leaf = |sum: Residual| {
        let value = params.learning_rate * sum.slope / (sum.curvature + params.ridge);
        TreeNode { feature: 0, left: 0, value: value as f32 }
    };
    let total = residuals.iter().fold(Residual::default(), |sum, residual| sum.plus(*residual));
    let mut nodes = vec![leaf(total)];
    let mut node_of_row = vec![0_u16; rows.len()];
    // The nodes of the deepest level, with the sums of their rows.
    let mut frontier = vec![(0_usize, total)];
    for _ in 0..params.depth {
        let active_sums = build_histograms(
            rows,
            residuals,
            &node_of_row,
            frontier[0].0,
            frontier.len() * feature_count,
            feature_count,
        );
        let mut next_frontier = Vec::new();
        for ((node, total), active_sums) in frontier.iter().zip(active_sums.chunks(feature_count.max(1))) {
            let Some((feature, active)) = best_split(*total, active_sums, params) else { continue };
            (nodes[*node].feature, nodes[*node].left) = (feature as u16, nodes.len() as u16);
            for side in [total.minus(active), active] {
                next_frontier.push((nodes.len(), side));
                nodes.push(leaf(side));
            }
        }
        if next_frontier.is_empty() {
            break;
        }
        for (row, node_ix) in rows.iter().zip(&mut node_of_row) {
            let node = nodes[usize::from(*node_ix)];
            if node.left > 0 {
                *node_ix = node.left + u16::from(row.contains(node.feature));
            }
        }
        frontier = next_frontier;
    }
    Tree(nodes)
}

/// For each node of the lowest level, from `first` on, and each feature: the sum over the rows in which it is active.
fn build_histograms(
    rows: &[FeatureSet],
    residuals: &[Residual],
    node_of_row: &[u16],
    first: usize,
    len: usize,
    feature_count: usize,
) -> Vec<Residual> {
    let mut active_sums = vec![Residual::default(); len];
    for ((row, residual), node_ix) in rows.iter().zip(residuals).zip(node_of_row) {
        let Some(offset) = usize::from(*node_ix).checked_sub(first) else { continue };
        let sums = &mut active_sums[offset * feature_count..][..feature_count];
        row.for_each(|feature| sums[feature] = sums[feature].plus(*residual));
    }
    active_sums
}

/// The split with the highest gain, and the sum of the rows in which its feature is active.
fn best_split(total: Residual, active_sums: &[Residual], params: TreeParams) -> Option<(usize, Residual)> {
    let explained = |sum: Residual| sum.slope * sum.slope / (sum.curvature + params.ridge);
    let mut best = (explained(total) * (1.0 + 1e-9) + params.gain_min, None);
    for (feature, active) in active_sums.iter().enumerate() {
        let inactive = total.minus(*active);
        let split_score = explained(*active) + explained(inactive);
        if active.curvature.min(inactive.curvature) >= params.child_weight_min && split_score > best.0 {
            best = (split_score, Some((feature, *active)));
        }
    }
    best.1
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Feature 0 matters only where feature 1 is inactive, which a linear model can't express.
    #[test]
    fn trees_find_an_interaction_of_two_features() {
        let rows: Vec<FeatureSet> =
            (0..800_u16).map(|n| (0..3).filter(|bit| n >> bit & 1 == 1).collect()).collect();
        let truth = |row: &FeatureSet| if row.contains(0) && !row.contains(1) { 3.0 } else { -1.0 };
        let params =
            TreeParams { depth: 2, learning_rate: 0.5, ridge: 1.0, child_weight_min: 5.0, gain_min: 0.0 };
        let mut predicted = vec![0.0; rows.len()];
        let mut trees = Vec::new();
        for _ in 0..20 {
            let residual = |(row, predicted): (&FeatureSet, &f64)| Residual {
                slope: truth(row) - predicted,
                curvature: 1.0,
            };
            let residuals: Vec<Residual> = rows.iter().zip(&predicted).map(residual).collect();
            let tree = grow(&rows, &residuals, 3, params);
            rows.iter().zip(&mut predicted).for_each(|(row, predicted)| *predicted += tree.predict(row));
            trees.push(tree);
        }
        for (row, predicted) in rows.iter().zip(&predicted) {
            assert!((predicted - truth(row)).abs() < 0.01, "{predicted} for {}", truth(row));
            let mut total = 0.0;
            for tree in &trees {
                let mut feature_sum = 0.0;
                total += tree.contributions(row, |_, contribution| feature_sum += contribution) + feature_sum;
            }
            assert!((total - predicted).abs() < 1e-6, "contributions sum to the prediction");
        }
        assert!(trees.iter().all(|tree| tree.is_valid(3)) && !trees[0].is_valid(1));
    }
}
