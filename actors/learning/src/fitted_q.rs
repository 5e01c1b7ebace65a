//! Fitted-Q iteration (Ernst, Geurts and Wehenkel 2005): estimates each action's long-term value from logged transitions.
//!
//! Each round fits boosted trees to the reward plus the previous round's best value for the next state. Shared trees model the
//! state value, so the trees of a rare action only have to fit its advantage.

use crate::boosting::{FeatureSet, Residual, Tree, TreeParams};
use serde::{Deserialize, Serialize};
use std::collections::HashMap;
use xxhash_rust::xxh3::xxh3_64;

/// The maximum number of distinct actions.
pub const ACTIONS_MAX: usize = u64::BITS as usize;
/// Bounds the number of shared trees and of trees per action. States that repeat more often support more trees.
const TREES_MIN: usize = 10;
const TREES_MAX: usize = 50;
const GROWTH: TreeParams =
    TreeParams { depth: 4, learning_rate: 0.6, ridge: 10.0, child_weight_min: 20.0, gain_min: 0.0 };
/// What a split has to explain, in units of the targets' noise. The best of some dozen useless splits explains about as much.
const SPLIT_GAIN_MIN: f64 = 6.0;
/// Rounds go on until what lies further ahead weighs less than this.
const BEYOND: f64 = 0.02;
const ROUNDS_MAX: usize = 400;

/// One step.
#[derive(Clone, Copy, Debug)]
pub struct Transition {
    /// Where it began.
    pub state: FeatureSet,
    /// What was done.
    pub action: usize,
    /// What that brought at once.
    pub reward: f64,
    /// Where it led, and a bit for each action that is possible there; `None`: to the end.
    pub next: Option<(FeatureSet, u64)>,
}

/// A number for each state and action.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ActionValues {
    mean: f64,
    shared: Vec<Tree>,
    own: Vec<Vec<Tree>>,
}

/// Steps, with each of their states once.
pub struct Experience<'a> {
    steps: &'a [Transition],
    states: Vec<FeatureSet>,
    /// By step: the number of its state, and of the next.
    numbers: Vec<(usize, Option<usize>)>,
    feature_count: usize,
    actions: usize,
}

impl<'a> Experience<'a> {
    /// Steps whose states have so many features. Actions are numbered from 0, up to [`ACTIONS_MAX`].
    pub fn of(steps: &'a [Transition], feature_count: usize, actions: usize) -> Self {
        let (mut states, mut known) = (Vec::new(), HashMap::new());
        let mut number = |state: FeatureSet| {
            *known.entry(state).or_insert_with(|| {
                states.push(state);
                states.len() - 1
            })
        };
        let numbers =
            steps.iter().map(|step| (number(step.state), step.next.map(|next| number(next.0)))).collect();
        Experience { steps, states, numbers, feature_count, actions }
    }

    /// What actions are worth when the best are taken after them. Each step ahead counts `discount` times the one before.
    pub fn iterate(&self, discount: f64) -> ActionValues {
        self.evaluate(discount, None)
    }

    /// What each of these states is worth to a policy learned from such steps.
    ///
    /// The values of [`Experience::iterate`] are too high for that: it picks the actions whose errors are largest, and each round adds
    /// that again. So a policy is learned from each half of the steps and evaluated on the other (cross-fitting).
    pub fn cross_fitted_values(&self, discount: f64, states: &[FeatureSet]) -> Vec<f64> {
        let mut halves = [Vec::new(), Vec::new()];
        for (step, at) in self.steps.iter().zip(0_u64..) {
            halves[(xxh3_64(&at.to_le_bytes()) & 1) as usize].push(*step);
        }
        let [one, other] = halves.each_ref().map(|steps| {
            Experience::of(
                if steps.is_empty() { self.steps } else { steps },
                self.feature_count,
                self.actions,
            )
        });
        let mut means = vec![0.0; states.len()];
        for (training, judging) in [(&one, &other), (&other, &one)] {
            let policy = training.iterate(discount);
            let values = judging.evaluate(discount, Some(&policy));
            for (mean, state) in means.iter_mut().zip(states) {
                *mean += values.of(state)[best(&policy.of(state), u64::MAX).0] / 2.0;
            }
        }
        means
    }

    /// What actions are worth when those that are best by `policy` are taken after them; `None`: by these values themselves.
    fn evaluate(&self, discount: f64, policy: Option<&ActionValues>) -> ActionValues {
        let by_state =
            |values: &ActionValues| self.states.iter().map(|state| values.of(state)).collect::<Vec<_>>();
        let (policy, rewards) = (policy.map(by_state), || self.steps.iter().map(|step| step.reward));
        // Trees may promise anything where nobody has been.
        let [least, most] = [f64::min, f64::max].map(|end| rewards().fold(0.0, end) / (1.0 - discount));
        let mut values = self.fit(rewards());
        for _ in 0..(BEYOND.log(discount) as usize).min(ROUNDS_MAX) {
            let (worths, mut squares) = (by_state(&values), 0.0);
            let chosen = |state: usize, open| best(&policy.as_ref().unwrap_or(&worths)[state], open).0;
            let targets = self.steps.iter().zip(&self.numbers).map(|(step, (state, next))| {
                let ahead =
                    next.zip(step.next).map_or(0.0, |(next, (_, open))| worths[next][chosen(next, open)]);
                let target = step.reward + discount * ahead.clamp(least, most);
                squares += (target - worths[*state][step.action]).powi(2);
                target
            });
            let targets: Vec<f64> = targets.collect();
            let gain_min = SPLIT_GAIN_MIN * squares / targets.len() as f64;
            values = self.fit_by(targets.into_iter(), TreeParams { gain_min, ..GROWTH });
        }
        values
    }

    /// Fits trees to `targets`, one per step.
    pub fn fit(&self, targets: impl Iterator<Item = f64>) -> ActionValues {
        self.fit_by(targets, GROWTH)
    }

    fn fit_by(&self, targets: impl Iterator<Item = f64>, growth: TreeParams) -> ActionValues {
        let mut all = vec![Residual::default(); self.states.len()];
        let mut by_action = vec![all.clone(); self.actions];
        for ((step, (state, _)), target) in self.steps.iter().zip(&self.numbers).zip(targets) {
            for sum in [&mut all[*state], &mut by_action[step.action][*state]] {
                (sum.slope, sum.curvature) = (sum.slope + target, sum.curvature + 1.0);
            }
        }
        let mean = all.iter().map(|sum| sum.slope).sum::<f64>() / self.steps.len().max(1) as f64;
        let shared = self.boost(&all, growth, |_| mean);
        let own = by_action
            .iter()
            .map(|sums| self.boost(sums, growth, |state| mean + sum_of(&shared, state)))
            .collect();
        ActionValues { mean, shared, own }
    }

    /// Fits trees to each state's residuals from `predicted`.
    fn boost(
        &self,
        sums: &[Residual],
        growth: TreeParams,
        predicted: impl Fn(&FeatureSet) -> f64,
    ) -> Vec<Tree> {
        let seen = self.states.iter().zip(sums).filter(|(_, sum)| sum.curvature > 0.0);
        let rest = seen.map(|(state, sum)| {
            (*state, Residual { slope: sum.slope - sum.curvature * predicted(state), ..*sum })
        });
        let (rows, mut rest): (Vec<FeatureSet>, Vec<Residual>) = rest.unzip();
        let grow = |_| {
            let tree = Tree::grow(&rows, &rest, self.feature_count, growth);
            rows.iter()
                .zip(&mut rest)
                .for_each(|(row, rest)| rest.slope -= rest.curvature * tree.predict(row));
            tree
        };
        (0..(self.steps.len() / self.states.len().max(1) / TREES_MIN).clamp(TREES_MIN, TREES_MAX))
            .map(grow)
            .collect()
    }
}

impl ActionValues {
    /// The number of each action in a state.
    pub fn of(&self, state: &FeatureSet) -> Vec<f64> {
        let shared = self.mean + sum_of(&self.shared, state);
        self.own.iter().map(|trees| shared + sum_of(trees, state)).collect()
    }

    /// Whether a stored model fits these numbers of features and actions.
    pub fn is_sound(&self, feature_count: usize, actions: usize) -> bool {
        let mut trees = self.own.iter().flatten().chain(&self.shared);
        self.own.len() == actions && trees.all(|tree| tree.is_valid(feature_count))
    }
}

/// The best of the actions that have a bit in `open`, and its worth.
pub fn best(worths: &[f64], open: u64) -> (usize, f64) {
    let possible = worths.iter().copied().enumerate().filter(|(action, _)| open >> action & 1 == 1);
    possible.max_by(|a, b| a.1.total_cmp(&b.1)).unwrap_or_default()
}

fn sum_of(trees: &[Tree], state: &FeatureSet) -> f64 {
    trees.iter().map(|tree| tree.predict(state)).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Rewards are noise around 0, whatever is done, so every policy is worth 0.
    #[test]
    fn cross_fitted_values_do_not_mistake_luck_for_skill() {
        let random = |n: u64, what: u64| xxh3_64(&(4 * n + what + (1 << 40)).to_le_bytes());
        let state = |bits: u64| (0..4).filter(|bit| bits >> bit & 1 == 1).collect::<FeatureSet>();
        let step = |n: u64| Transition {
            state: state(random(n, 0)),
            action: (random(n, 1) % 4) as usize,
            reward: (random(n, 2) % 21) as f64 - 10.0,
            next: Some((state(random(n, 3)), 0b1111)),
        };
        let (steps, states): (Vec<_>, Vec<_>) =
            ((0..4_000).map(step).collect(), (0..16).map(state).collect());
        let experience = Experience::of(&steps, 4, 4);
        let values = experience.iterate(0.8);
        let in_sample = states.iter().map(|state| best(&values.of(state), u64::MAX).1).sum::<f64>() / 16.0;
        let cross_fitted = experience.cross_fitted_values(0.8, &states).iter().sum::<f64>() / 16.0;
        assert!(cross_fitted.abs() < 1.5, "{in_sample} and {cross_fitted}");
    }

    /// Picking yields 1 while the fruit is green and 5 once it has matured; waiting lets it mature.
    #[test]
    fn values_are_those_of_bellmans_equation() {
        let (green, ripe) = (FeatureSet::default(), FeatureSet::from_iter([0]));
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
            let found = Experience::of(&steps, 1, 2).iterate(discount).of(&green);
            assert!(found.iter().zip(expected).all(|(a, b)| (a - b).abs() < 0.01 + 0.03 * b), "{found:?}");
        };
        check(0.0, [0.0, 1.0]);
        check(0.9, [4.5 / 0.19, 1.0 + 0.9 * 4.5 / 0.19]);
    }
}
