//! Fits the lines that calibrate the history and imported models.

use crate::regression::Loss;
use learning::TrainingExample;
use learning::platt::{ImportedCalibration, Line, fingerprint};
use playbook::models::ImportedModel;
use playbook::{Name, Playbook};
use std::collections::BTreeMap;

/// The prior precisions of the change in level, around 0, and of the slope, around 1.
const PRECISIONS: [f64; 2] = [0.25, 10.0];
/// The slope stays positive, so that the order of the scores is kept.
const IMPORTED_SLOPES: (f64, f64) = (0.05, 3.0);
/// Outcomes come from first places, whose scores differ largely by noise. The flat slope that they show would let offers that the history
/// rates far lower overtake them.
const HISTORY_SLOPES: (f64, f64) = (0.7, 3.0);
const NEWTON_STEPS: usize = 12;

/// The history's line in each channel. It keeps the mean score, because the level is learned with the other weights.
///
/// Those weights are an offset. They put offers with low scores first that do well, which would otherwise look like a flat slope.
pub(crate) fn calibrate_history<'a>(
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

/// Calibrates each of the playbook's offer models.
pub(crate) fn calibrate_imported(
    playbook: &Playbook,
    examples: &[&TrainingExample],
) -> BTreeMap<Name, ImportedCalibration> {
    let calibrate = |model: &ImportedModel| {
        let offer = model.offer.as_ref()?;
        // Earlier outcomes may be the model's own training rows, which it predicts too well.
        let is_later =
            |example: &&TrainingExample| example.offer == *offer && Some(example.at) >= model.since;
        let own = examples.iter().copied().filter(is_later);
        let with_level = |line: Line, level| Line { intercept: line.intercept + level, ..line };
        let by_channel =
            fit_by_channel(own, IMPORTED_SLOPES, |example| (0.0, example.prior_logit), with_level);
        Some((Name::clone(offer), ImportedCalibration { model: fingerprint(model), by_channel }))
    };
    playbook.models.iter().filter_map(calibrate).collect()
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

        let lines = calibrate_history(examples.iter());
        for (channel, expected) in [("app", 0.8), ("sms", 1.5), ("web", HISTORY_SLOPES.0)] {
            let Line { intercept, slope } = lines[channel];
            assert!(
                (slope - expected).abs() < 0.08 && intercept.abs() < 0.03,
                "{channel}: {intercept}, {slope}"
            );
        }
    }
}
