//! Platt scaling: an intercept and a slope that turn a given score into the log-odds that live outcomes show.
//!
//! It calibrates the history's scores and those of imported models, in each channel.

use crate::regression::Loss;
use crate::{InteractionTable, TrainingExample};
use playbook::models::ImportedModel;
use playbook::{Name, Playbook};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use xxhash_rust::xxh3::xxh3_64;

/// The prior precisions of the change in level, around 0, and of the slope, around 1.
const PRECISIONS: [f64; 2] = [0.25, 10.0];
/// The slope stays positive, so that the order of the scores is kept.
const IMPORTED_SLOPES: (f64, f64) = (0.05, 3.0);
/// Outcomes come from first places, whose scores differ largely by noise. The flat slope that they show would let offers that the history
/// rates far lower overtake them.
const HISTORY_SLOPES: (f64, f64) = (0.7, 3.0);
const NEWTON_STEPS: usize = 12;

/// Since `ClusterVersion::V3`. The default changes nothing.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Line {
    pub intercept: f64,
    pub slope: f64,
}

/// Since `ClusterVersion::V3`: the calibration of an offer's imported model.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ImportedCalibration {
    /// The fingerprint of the model that it was fitted to.
    model: u64,
    by_channel: BTreeMap<Name, Line>,
}

impl Default for Line {
    fn default() -> Self {
        Line { intercept: 0.0, slope: 1.0 }
    }
}

impl Line {
    #[inline]
    pub fn apply(self, score: f64) -> f64 {
        self.intercept + self.slope * score
    }

    /// The history's line in each channel. It keeps the mean score, because the level is learned with the other weights.
    ///
    /// Those weights are an offset. They put offers with low scores first that do well, which would otherwise look like a flat slope.
    pub(crate) fn of_history<'a>(
        examples: impl Iterator<Item = &'a TrainingExample>,
    ) -> BTreeMap<Name, Line> {
        let scored = examples.filter(|example| example.history_logit != 0.0);
        fit_by_channel(
            scored,
            HISTORY_SLOPES,
            |example| (example.prior_logit + example.weights_logit, example.history_logit),
            |line, _| line,
        )
    }
}

impl ImportedCalibration {
    /// Calibrates each of the playbook's offer models.
    pub(crate) fn fit(playbook: &Playbook, examples: &[&TrainingExample]) -> BTreeMap<Name, Self> {
        let calibrate = |model: &ImportedModel| {
            let offer = model.offer.as_ref()?;
            let own = examples.iter().copied().filter(|example| example.offer == *offer);
            let with_level = |line: Line, level| Line { intercept: line.intercept + level, ..line };
            let by_channel =
                fit_by_channel(own, IMPORTED_SLOPES, |example| (0.0, example.prior_logit), with_level);
            Some((Name::clone(offer), ImportedCalibration { model: fingerprint(model), by_channel }))
        };
        playbook.models.iter().filter_map(calibrate).collect()
    }

    /// By offer index. A model that the table was not fitted to is taken as it is. Empty for a table of an earlier release, which adds its
    /// weights to imported models too.
    pub(crate) fn by_offer(playbook: &Playbook, table: &InteractionTable) -> BTreeMap<usize, Self> {
        let calibration = |model: &ImportedModel| {
            let offer = model.offer.as_ref()?;
            let stored = table.supplement.extension.as_ref()?.imported.get(offer);
            let current = stored.filter(|stored| stored.model == fingerprint(model));
            Some((playbook.offer_ix(offer)?, current.cloned().unwrap_or_default()))
        };
        playbook.models.iter().filter_map(calibration).collect()
    }

    pub(crate) fn in_channel(&self, channel: &str) -> Line {
        self.by_channel.get(channel).copied().unwrap_or_default()
    }
}

/// Changes with every import, which sets `since`.
fn fingerprint(model: &ImportedModel) -> u64 {
    let since = model.since.map_or(0, playbook::Timestamp::ms);
    let parts = [
        since as u64,
        model.base.to_bits(),
        model.tag.0.into(),
        model.inputs.len() as u64,
        model.trees.len() as u64,
    ];
    xxh3_64(parts.map(u64::to_le_bytes).as_flattened())
}

/// `split` gives an example's offset and score. `finish` gets the line that keeps the mean score, and the change in level.
fn fit_by_channel<'a>(
    examples: impl Iterator<Item = &'a TrainingExample>,
    (slope_min, slope_max): (f64, f64),
    split: impl Fn(&TrainingExample) -> (f64, f64),
    finish: impl Fn(Line, f64) -> Line,
) -> BTreeMap<Name, Line> {
    let mut by_channel: BTreeMap<&Name, Vec<&TrainingExample>> = BTreeMap::new();
    examples.for_each(|example| by_channel.entry(&example.channel).or_default().push(example));

    let fit = |examples: &[&TrainingExample]| {
        let weights: f64 = examples.iter().map(|example| example.weight).sum();
        let mean = examples.iter().map(|example| example.weight * split(example).1).sum::<f64>() / weights;
        let (mut level, mut slope) = (0.0, 1.0);
        for _ in 0..NEWTON_STEPS {
            let mut gradient = [-PRECISIONS[0] * level, PRECISIONS[1] * (1.0 - slope)];
            let [mut of_level, mut of_slope] = PRECISIONS;
            let mut mixed = 0.0;
            for example in examples {
                let (offset, score) = split(example);
                let centred = score - mean;
                let prediction = offset + example.oversampling + mean + level + slope * centred;
                let (residual, curvature) = Loss::Logistic.residual(f64::from(example.accepted), prediction);
                gradient = [gradient[0] + residual, gradient[1] + residual * centred];
                of_level += curvature;
                mixed += curvature * centred;
                of_slope += curvature * centred * centred;
            }

            // Steps are limited, since Newton's method overshoots where acceptances are rare.
            let slope_step =
                (of_level * gradient[1] - mixed * gradient[0]) / (of_level * of_slope - mixed * mixed);
            let next_slope = (slope + slope_step.clamp(-0.25, 0.25)).clamp(slope_min, slope_max);
            level += ((gradient[0] - mixed * (next_slope - slope)) / of_level).clamp(-1.0, 1.0);
            slope = next_slope;
        }
        finish(Line { intercept: mean * (1.0 - slope), slope }, level)
    };
    by_channel.into_iter().map(|(channel, examples)| (Name::clone(channel), fit(&examples))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use playbook::base::splitmix::SplitMix64;

    #[test]
    fn each_channel_gets_the_slope_of_its_outcomes() {
        let mut rng = SplitMix64::new(1);
        let mut examples = Vec::new();
        for (channel, level, slope) in [("app", 2.0, 0.8), ("sms", 0.0, 1.5), ("web", 1.0, 0.0)] {
            for _ in 0..20_000 {
                let history_logit = 4.0 * rng.unit() - 2.0;
                let accepted = rng.random_bool(1.0 / (1.0 + f64::exp(3.0 - level - slope * history_logit)));
                let channel = channel.into();
                examples.push(TrainingExample {
                    channel,
                    prior_logit: -3.0,
                    history_logit,
                    accepted,
                    ..Default::default()
                });
            }
        }

        let lines = Line::of_history(examples.iter());
        for (channel, expected) in [("app", 0.8), ("sms", 1.5), ("web", HISTORY_SLOPES.0)] {
            let Line { intercept, slope } = lines[channel];
            assert!(
                (slope - expected).abs() < 0.08 && intercept.abs() < 0.03,
                "{channel}: {intercept}, {slope}"
            );
        }
    }
}
