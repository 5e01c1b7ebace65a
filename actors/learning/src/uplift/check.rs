//! The champion/challenger check of the incremental model. Each trial is evaluated by a model that has not seen it.
//!
//! The check is read after every training, so it uses the reports' confidence sequence.

use super::{Estimate, TrialExample, Z};
use playbook::statistics::sequence::half_width;
use serde::{Deserialize, Serialize};

/// Each of the three ways to take the lead uses one side of this.
const ALPHA: f64 = 0.05;

/// What a model expects of a trial that it has not seen.
#[derive(Clone, Copy, Debug, Default)]
pub struct Prediction {
    /// The net worth without the contact. A poor value only widens the intervals.
    pub baseline: f64,
    /// What the contact adds, before its cost; `None`: there is no model yet.
    pub effect: Option<f64>,
}

/// Sums of the trials' doubly robust effects.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct EffectCheck {
    average: Sums,
    gain: Sums,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Sums {
    /// The effective sample size. It does not decay, so the bound keeps widening with the number of looks.
    size: f64,
    weights: f64,
    values: f64,
    squares: f64,
    /// The variance over both assignments, so that a small group without outcomes does not look certain. It leaves out the
    /// noise of sampling, which differs between the groups.
    pooled: f64,
}

impl EffectCheck {
    /// Evaluates a matured trial.
    pub fn judge(&mut self, trial: &TrialExample, prediction: Prediction) {
        let (effect, treated) = (prediction.effect.unwrap_or(0.0), f64::from(u8::from(trial.is_treated)));
        let overlap = trial.probability * (1.0 - trial.probability);
        let residual = trial.worth - prediction.baseline - treated * effect;
        let value = trial.weight * (effect + residual * (treated - trial.probability) / overlap - trial.cost);
        let unchanged = Sums { size: overlap, weights: trial.weight, ..Sums::default() };
        let pooled = trial.weight * residual * residual / overlap;
        let contacted = Sums { values: value, squares: value * value, pooled, ..unchanged };
        if !(contacted.squares + pooled).is_finite() {
            return;
        }
        self.average.add(contacted);
        if prediction.effect.is_some() {
            self.gain.add(if effect > trial.cost { unchanged } else { Sums { values: -value, ..contacted } });
        }
    }

    /// Adds the sums of other trials.
    pub fn add(&mut self, other: &EffectCheck) {
        self.average.add(other.average);
        self.gain.add(other.gain);
    }

    /// Multiplies the weight of all trials so far.
    pub fn decay(&mut self, factor: f64) {
        for sums in [&mut self.average, &mut self.gain] {
            sums.weights *= factor;
            sums.values *= factor;
            sums.squares *= factor * factor;
            sums.pooled *= factor * factor;
        }
    }

    /// The effect of contacting everybody, less the cost.
    pub fn average(&self) -> Estimate {
        self.average.estimate()
    }

    /// What the model's withholding gains over contacting everybody.
    pub fn gain(&self) -> Estimate {
        self.gain.estimate()
    }

    /// A model takes the lead when the confidence sequence of either estimate is above zero. It loses the lead when not even a
    /// fixed-horizon interval is, or when its withholding causes a loss.
    pub fn leads(&self, led_before: bool) -> bool {
        let is_positive = |sums: Sums| {
            sums.values > sums.deviation() * if led_before { Z } else { half_width(sums.size, ALPHA) }
        };
        (is_positive(self.gain) || is_positive(self.average)) && self.is_harmless()
    }

    /// The same by the Qini coefficient of these trials. Where outcomes are rare, it shows much sooner than the gain that a model has
    /// found real differences between customers.
    pub(super) fn leads_by_ranking(&self, qini: Estimate, led_before: bool) -> bool {
        let errors = if led_before { Z } else { half_width(self.average.size, ALPHA) };
        qini.mean > errors * qini.error && self.is_harmless()
    }

    fn is_harmless(&self) -> bool {
        self.gain.values >= -Z * self.gain.deviation()
    }
}

impl Sums {
    fn add(&mut self, other: Sums) {
        self.size += other.size;
        self.weights += other.weights;
        self.values += other.values;
        self.squares += other.squares;
        self.pooled += other.pooled;
    }

    /// The standard deviation of `values`.
    fn deviation(self) -> f64 {
        self.squares.max(self.pooled).sqrt()
    }

    /// The error is widened, so that [`Estimate::interval`] is the confidence sequence.
    fn estimate(self) -> Estimate {
        if self.weights <= 0.0 {
            return Estimate::default();
        }
        let error = self.deviation() / self.weights * half_width(self.size, ALPHA) / Z;
        Estimate { mean: self.values / self.weights, error }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use playbook::Timestamp;

    /// A day of 200 trials, 95 % of them treated. One customer in ten buys for 100, and a contact adds `effect` on average.
    fn play_day(check: &mut EffectCheck, seed: &mut u64, effect: f64, predicted: f64) {
        let mut uniform = || {
            *seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            (*seed >> 11) as f64 / (1_u64 << 53) as f64
        };
        let mut trial = TrialExample {
            customer: 0,
            at: Timestamp::MIN,
            channel: "sms".into(),
            pools: Default::default(),
            tags: Vec::new(),
            expected: 1.0,
            probability: 0.95,
            is_treated: false,
            cost: 0.0,
            worth: 0.0,
            has_outcome: true,
            weight: 1.0,
        };
        check.decay((-1.0_f64 / 30.0).exp2());
        for _ in 0..200 {
            trial.is_treated = uniform() < trial.probability;
            let buys = 100.0 * uniform() < if trial.is_treated { 10.0 + effect } else { 10.0 };
            trial.worth = if buys { 100.0 } else { 0.0 };
            check.judge(&trial, Prediction { baseline: 10.0, effect: Some(predicted) });
        }
    }

    #[test]
    fn daily_looks_seldom_find_an_effect_that_is_not_there() {
        let (mut seed, mut runs) = (1, [0, 0]);
        for _ in 0..100 {
            let (mut check, mut has_led) = (EffectCheck::default(), [false; 2]);
            for _ in 0..120 {
                play_day(&mut check, &mut seed, 0.0, -1.0);
                has_led = [has_led[0] || check.leads(false), has_led[1] || check.leads(true)];
            }
            runs = [0, 1].map(|test| runs[test] + u32::from(has_led[test]));
        }
        assert!(runs[0] <= 5 && runs[1] > 15, "by the sequence, and by a fixed-horizon test: {runs:?}");
    }

    #[test]
    fn a_significant_ranking_gives_the_lead_unless_withholding_causes_a_loss() {
        for (effect, errors, expected) in
            [(0.0, 3.0, [false, true]), (0.0, 6.0, [true; 2]), (9.0, 6.0, [false; 2])]
        {
            let (mut check, mut seed) = (EffectCheck::default(), 3);
            (0..60).for_each(|_| play_day(&mut check, &mut seed, effect, 1.0 - effect));
            let qini = Estimate { mean: errors, error: 1.0 };
            assert_eq!(
                [false, true].map(|led| check.leads_by_ranking(qini, led)),
                expected,
                "{effect}, {errors}"
            );
        }
    }

    #[test]
    fn the_lead_ends_with_its_evidence_and_with_a_loss() {
        let (mut check, mut seed, mut leads) = (EffectCheck::default(), 2, false);
        let phases =
            [(90, -8.0, -8.0, true), (300, 0.0, -8.0, false), (120, 9.0, 9.0, true), (60, 9.0, -1.0, false)];
        for (days, effect, predicted, expected) in phases {
            for _ in 0..days {
                play_day(&mut check, &mut seed, effect, predicted);
                leads = check.leads(leads);
            }
            let [low, high] = check.average().interval();
            assert!(leads == expected && (low..high).contains(&effect), "{effect}, {predicted}: {check:?}");
        }
    }
}
