//! Fitted-Q iteration (Ernst, Geurts and Wehenkel 2005): estimates each action's long-term value from logged transitions.
//!
//! Each round fits boosted trees to the reward plus the previous round's best value for the next state. Shared trees model the
//! state value, so the trees of a rare action only have to fit its advantage.

use crate::boosting::{Residual, TreeParams};
use learning::boosting::{FeatureSet, Tree};
use learning::fitted_q::{ActionValues, sum_of};
use std::collections::HashMap;
use xxhash_rust::xxh3::xxh3_64;

/// The maximum number of distinct actions.
pub const ACTIONS_MAX: usize = u64::BITS as usize;
/// Bounds the number of shared trees and of trees per action. States that repeat more often support more trees.
const TREES_MIN: usize = 10;
const TREES_MAX: usize = 50;
const TREE_PARAMS: TreeParams =
    TreeParams { depth: 4, learning_rate: 0.6, ridge: 10.0, child_weight_min: 20.0, gain_min: 0.0 };
/// The minimum gain of a split, in units of the targets' noise. The best of a few dozen useless splits gains about as much.
const SPLIT_GAIN_MIN: f64 = 6.0;
/// Iteration stops when the discounted weight of further steps falls below this.
const TAIL_WEIGHT: f64 = 0.02;
const ROUNDS_MAX: usize = 400;

/// One logged step.
#[derive(Clone, Copy, Debug)]
pub struct Transition {
    pub state: FeatureSet,
    pub action: usize,
    /// The immediate reward.
    pub reward: f64,
    /// The next state and a bit mask of its available actions, or `None` for a terminal step.
    pub next: Option<(FeatureSet, u64)>,
}

/// Transitions, with their states deduplicated.
pub struct TransitionBatch<'a> {
    steps: &'a [Transition],
    states: Vec<FeatureSet>,
    /// For each step, the indices of its state and of the next state.
    state_indices: Vec<(usize, Option<usize>)>,
    feature_count: usize,
    actions: usize,
}

impl<'a> TransitionBatch<'a> {
    /// Actions are numbered from 0, up to [`ACTIONS_MAX`].
    pub fn new(steps: &'a [Transition], feature_count: usize, actions: usize) -> Self {
        let mut states = Vec::new();
        let mut index_by_state = HashMap::new();
        let mut intern = |state: FeatureSet| {
            *index_by_state.entry(state).or_insert_with(|| {
                states.push(state);
                states.len() - 1
            })
        };
        let state_indices =
            steps.iter().map(|step| (intern(step.state), step.next.map(|next| intern(next.0)))).collect();
        TransitionBatch { steps, states, state_indices, feature_count, actions }
    }

    /// Estimates the optimal action values for the given discount factor.
    pub fn iterate(&self, discount: f64) -> ActionValues {
        self.evaluate(discount, None)
    }

    /// The value of each state under a policy learned from these transitions.
    ///
    /// The values of [`TransitionBatch::iterate`] are too high for that: it picks the actions whose errors are largest, and each round adds
    /// that again. So a policy is learned from each half of the steps and evaluated on the other (cross-fitting).
    pub fn cross_fitted_values(&self, discount: f64, states: &[FeatureSet]) -> Vec<f64> {
        let mut halves = [Vec::new(), Vec::new()];
        for (step, ix) in self.steps.iter().zip(0_u64..) {
            halves[(xxh3_64(&ix.to_le_bytes()) & 1) as usize].push(*step);
        }
        let [first, second] = halves.each_ref().map(|steps| {
            TransitionBatch::new(
                if steps.is_empty() { self.steps } else { steps },
                self.feature_count,
                self.actions,
            )
        });
        let mut means = vec![0.0; states.len()];
        for (training, holdout) in [(&first, &second), (&second, &first)] {
            let policy = training.iterate(discount);
            let values = holdout.evaluate(discount, Some(&policy));
            for (mean, state) in means.iter_mut().zip(states) {
                *mean += values.predict(state)[best_action(&policy.predict(state), u64::MAX).0] / 2.0;
            }
        }
        means
    }

    /// Estimates the action values of the greedy policy over `policy`, or over the estimates themselves if it is `None`.
    fn evaluate(&self, discount: f64, policy: Option<&ActionValues>) -> ActionValues {
        let by_state =
            |values: &ActionValues| self.states.iter().map(|state| values.predict(state)).collect::<Vec<_>>();
        let policy = policy.map(by_state);
        let rewards = || self.steps.iter().map(|step| step.reward);
        // Trees can predict anything for unvisited states, so values are clamped to the feasible range.
        let [min_value, max_value] =
            [f64::min, f64::max].map(|extremum| rewards().fold(0.0, extremum) / (1.0 - discount));
        let mut values = self.fit(rewards());
        for _ in 0..(TAIL_WEIGHT.log(discount) as usize).min(ROUNDS_MAX) {
            let q_values = by_state(&values);
            let mut squares = 0.0;
            let chosen = |state: usize, available| {
                best_action(&policy.as_ref().unwrap_or(&q_values)[state], available).0
            };
            let targets = self.steps.iter().zip(&self.state_indices).map(|(step, (state, next))| {
                let next_value = next
                    .zip(step.next)
                    .map_or(0.0, |(next, (_, available))| q_values[next][chosen(next, available)]);
                let target = step.reward + discount * next_value.clamp(min_value, max_value);
                squares += (target - q_values[*state][step.action]).powi(2);
                target
            });
            let targets: Vec<f64> = targets.collect();
            let gain_min = SPLIT_GAIN_MIN * squares / targets.len() as f64;
            values = self.fit_with(targets.into_iter(), TreeParams { gain_min, ..TREE_PARAMS });
        }
        values
    }

    /// Fits trees to `targets`, one per step.
    pub fn fit(&self, targets: impl Iterator<Item = f64>) -> ActionValues {
        self.fit_with(targets, TREE_PARAMS)
    }

    fn fit_with(&self, targets: impl Iterator<Item = f64>, params: TreeParams) -> ActionValues {
        let mut totals = vec![Residual::default(); self.states.len()];
        let mut by_action = vec![totals.clone(); self.actions];
        for ((step, (state, _)), target) in self.steps.iter().zip(&self.state_indices).zip(targets) {
            for sum in [&mut totals[*state], &mut by_action[step.action][*state]] {
                (sum.slope, sum.curvature) = (sum.slope + target, sum.curvature + 1.0);
            }
        }
        let mean = totals.iter().map(|sum| sum.slope).sum::<f64>() / self.steps.len().max(1) as f64;
        let shared = self.boost(&totals, params, |_| mean);
        let per_action = by_action
            .iter()
            .map(|sums| self.boost(sums, params, |state| mean + sum_of(&shared, state)))
            .collect();
        ActionValues { mean, shared, per_action }
    }

    /// Fits trees to each state's residuals from `predicted`.
    fn boost(
        &self,
        sums: &[Residual],
        params: TreeParams,
        predicted: impl Fn(&FeatureSet) -> f64,
    ) -> Vec<Tree> {
        let visited = self.states.iter().zip(sums).filter(|(_, sum)| sum.curvature > 0.0);
        let residuals = visited.map(|(state, sum)| {
            (*state, Residual { slope: sum.slope - sum.curvature * predicted(state), ..*sum })
        });
        let (rows, mut residuals): (Vec<FeatureSet>, Vec<Residual>) = residuals.unzip();
        let grow = |_| {
            let tree = crate::boosting::grow(&rows, &residuals, self.feature_count, params);
            rows.iter()
                .zip(&mut residuals)
                .for_each(|(row, residual)| residual.slope -= residual.curvature * tree.predict(row));
            tree
        };
        (0..(self.steps.len() / self.states.len().max(1) / TREES_MIN).clamp(TREES_MIN, TREES_MAX))
            .map(grow)
            .collect()
    }
}

/// The best action in the bit mask `available`, and its value.
pub fn best_action(q_values: &[f64], available: u64) -> (usize, f64) {
    let possible = q_values.iter().copied().enumerate().filter(|(action, _)| available >> action & 1 == 1);
    possible.max_by(|a, b| a.1.total_cmp(&b.1)).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Rewards are zero-mean noise for every action, so every policy has the value 0.
    #[test]
    fn cross_fitting_removes_maximisation_bias() {
        let random = |n: u64, stream: u64| xxh3_64(&(4 * n + stream + (1 << 40)).to_le_bytes());
        let state = |bits: u64| (0..4).filter(|bit| bits >> bit & 1 == 1).collect::<FeatureSet>();
        let step = |n: u64| Transition {
            state: state(random(n, 0)),
            action: (random(n, 1) % 4) as usize,
            reward: (random(n, 2) % 21) as f64 - 10.0,
            next: Some((state(random(n, 3)), 0b1111)),
        };
        let steps: Vec<_> = (0..4_000).map(step).collect();
        let states: Vec<_> = (0..16).map(state).collect();
        let experience = TransitionBatch::new(&steps, 4, 4);
        let values = experience.iterate(0.8);
        let in_sample =
            states.iter().map(|state| best_action(&values.predict(state), u64::MAX).1).sum::<f64>() / 16.0;
        let cross_fitted = experience.cross_fitted_values(0.8, &states).iter().sum::<f64>() / 16.0;
        assert!(cross_fitted.abs() < 1.5, "{in_sample} and {cross_fitted}");
    }

    /// Picking a fruit yields 1 while it is green and 5 once it is ripe; waiting lets it ripen.
    #[test]
    fn values_are_those_of_bellmans_equation() {
        let green = FeatureSet::default();
        let ripe = FeatureSet::from_iter([0]);
        let steps =
            [(green, 0, 0.0, ripe), (green, 1, 1.0, green), (ripe, 0, 0.0, ripe), (ripe, 1, 5.0, green)];
        let steps = steps
            .map(|(state, action, reward, next)| Transition {
                state,
                action,
                reward,
                next: Some((next, 0b11)),
            })
            .repeat(200);
        let check = |discount: f64, expected: [f64; 2]| {
            let found = TransitionBatch::new(&steps, 1, 2).iterate(discount).predict(&green);
            assert!(found.iter().zip(expected).all(|(a, b)| (a - b).abs() < 0.01 + 0.03 * b), "{found:?}");
        };
        check(0.0, [0.0, 1.0]);
        check(0.9, [4.5 / 0.19, 1.0 + 0.9 * 4.5 / 0.19]);
    }
}
