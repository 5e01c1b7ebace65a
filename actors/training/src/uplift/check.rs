//! The champion/challenger check of the incremental model. Each trial is evaluated by a model that has not seen it.
//!
//! The check is read after every training, so it uses the reports' confidence sequence.

use super::{Estimate, TrialExample, Z_95};
use playbook::Name;
use playbook::statistics::sequence::half_width;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The two-sided significance level. Each of the three promotion criteria uses one side.
const ALPHA: f64 = 0.05;
/// The offers that are tested on their own.
const OFFERS_MAX: usize = 1_024;
/// An offer's own test ends when its trials have decayed below this weight, which makes room for new offers.
const OFFER_WEIGHT_MIN: f64 = 1e-3;

/// A model's prediction for a held-out trial.
#[derive(Clone, Copy, Debug, Default)]
pub struct Prediction {
    /// The net worth without the contact. A poor value only widens the intervals.
    pub baseline: f64,
    /// The effect of the contact before its cost, or `None` if there is no model yet.
    pub effect: Option<f64>,
}

impl Prediction {
    /// The trial's worth minus the worth that was predicted for its group.
    pub(super) fn residual(self, trial: &TrialExample) -> f64 {
        trial.worth - self.baseline - f64::from(trial.is_treated) * self.effect.unwrap_or(0.0)
    }
}

/// Sums of the trials' doubly robust effects.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct EffectCheck {
    average: EffectMoments,
    gain: EffectMoments,
    /// The average and the gain of each offer. In the totals, a harmful offer cancels a useful one.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    by_offer: BTreeMap<Name, [EffectMoments; 2]>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
struct EffectMoments {
    /// The effective sample size. It does not decay, so the bound keeps widening as the test is repeated.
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
    pub fn record(&mut self, trial: &TrialExample, prediction: Prediction) {
        let effect = prediction.effect.unwrap_or(0.0);
        let treated = f64::from(u8::from(trial.is_treated));
        let overlap = trial.probability * (1.0 - trial.probability);
        let residual = prediction.residual(trial);
        let value = trial.weight * (effect + residual * (treated - trial.probability) / overlap - trial.cost);
        let unchanged = EffectMoments { size: overlap, weights: trial.weight, ..EffectMoments::default() };
        let pooled = trial.weight * residual * residual / overlap;
        let contacted = EffectMoments { values: value, squares: value * value, pooled, ..unchanged };
        if !(contacted.squares + pooled).is_finite() {
            return;
        }
        let withheld = match prediction.effect {
            None => EffectMoments::default(),
            Some(effect) if effect > trial.cost => unchanged,
            Some(_) => EffectMoments { values: -value, ..contacted },
        };
        self.average.add(contacted);
        self.gain.add(withheld);
        self.add_to_offer(&trial.pools[2], [contacted, withheld]);
    }

    /// Adds the sums of other trials.
    pub fn add(&mut self, other: &EffectCheck) {
        self.average.add(other.average);
        self.gain.add(other.gain);
        other.by_offer.iter().for_each(|(offer, sums)| self.add_to_offer(offer, *sums));
    }

    /// Multiplies the weight of all trials so far.
    pub fn decay(&mut self, factor: f64) {
        for sums in self.by_offer.values_mut().flatten().chain([&mut self.average, &mut self.gain]) {
            sums.weights *= factor;
            sums.values *= factor;
            sums.squares *= factor * factor;
            sums.pooled *= factor * factor;
        }
        self.by_offer.retain(|_, [average, _]| average.weights >= OFFER_WEIGHT_MIN);
    }

    /// The effect of contacting everybody, less the cost.
    pub fn average(&self) -> Estimate {
        self.average.estimate()
    }

    /// The gain from withholding contacts as the model advises, over contacting everybody.
    pub fn gain(&self) -> Estimate {
        self.gain.estimate()
    }

    /// A model is promoted when the confidence sequence of either estimate is above zero. It is demoted when not even a fixed-horizon
    /// interval is, or when withholding contacts causes a loss.
    pub fn passes(&self, was_passing: bool) -> bool {
        let is_positive = |sums: EffectMoments| {
            sums.values > sums.deviation() * if was_passing { Z_95 } else { half_width(sums.size, ALPHA) }
        };
        (is_positive(self.gain) || is_positive(self.average) || self.passes_for_an_offer(was_passing))
            && self.is_harmless()
    }

    /// Like `passes`, but tests the Qini coefficient. With rare outcomes, it shows much sooner than the gain that a model has found real
    /// differences between customers.
    pub(super) fn passes_by_ranking(&self, qini: Estimate, was_passing: bool) -> bool {
        let z_score = if was_passing { Z_95 } else { half_width(self.average.size, ALPHA) };
        qini.mean > z_score * qini.error && self.is_harmless()
    }

    /// Whether one of several offers helps, or harms and is withheld, or gains from withholding. Bonferroni-corrected for their number.
    fn passes_for_an_offer(&self, was_passing: bool) -> bool {
        let offers = self.by_offer.len() as f64;
        offers > 1.0
            && self.by_offer.values().any(|[average, gain]| {
                let z_score_min = if was_passing {
                    (Z_95 * Z_95 + 2.0 * offers.ln()).sqrt()
                } else {
                    half_width(average.size, ALPHA / offers)
                };
                let effect = average.z_score_within(self.average);
                effect > z_score_min
                    || effect < -z_score_min && gain.values > 0.0
                    || gain.z_score_within(self.gain) > z_score_min
            })
    }

    /// Whether withholding causes no loss, overall or for any offer.
    fn is_harmless(&self) -> bool {
        let alpha = ALPHA / self.by_offer.len().max(1) as f64;
        let is_loss =
            |[_, gain]: &[EffectMoments; 2]| gain.z_score_within(self.gain) < -half_width(gain.size, alpha);
        self.gain.values >= -Z_95 * self.gain.deviation() && !self.by_offer.values().any(is_loss)
    }

    fn add_to_offer(&mut self, offer: &Name, added: [EffectMoments; 2]) {
        if self.by_offer.len() < OFFERS_MAX || self.by_offer.contains_key(offer) {
            let sums = self.by_offer.entry(Name::clone(offer)).or_default();
            sums.iter_mut().zip(added).for_each(|(sums, added)| sums.add(added));
        }
    }
}

impl EffectMoments {
    fn add(&mut self, other: EffectMoments) {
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

    /// `values` in standard deviations. Its share of the variance of `all` is a floor, so that an offer without outcomes does not look certain.
    fn z_score_within(self, all: EffectMoments) -> f64 {
        let floor = all.deviation() * (self.weights / all.weights).sqrt();
        self.values / self.deviation().max(floor).max(f64::MIN_POSITIVE)
    }

    /// The error is widened, so that [`Estimate::interval`] is the confidence sequence.
    fn estimate(self) -> Estimate {
        if self.weights <= 0.0 {
            return Estimate::default();
        }
        let error = self.deviation() / self.weights * half_width(self.size, ALPHA) / Z_95;
        Estimate { mean: self.values / self.weights, error }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use playbook::Timestamp;

    /// A day of 200 trials, 95 % of them treated. One customer in ten buys for 100, and a contact adds `effect` on average.
    fn simulate_day(check: &mut EffectCheck, seed: &mut u64, effect: f64, predicted: f64) {
        check.decay((-1.0_f64 / 30.0).exp2());
        simulate_offer(check, seed, "offer", effect, predicted);
    }

    fn simulate_offer(check: &mut EffectCheck, seed: &mut u64, offer: &str, effect: f64, predicted: f64) {
        let mut uniform = || {
            *seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            (*seed >> 11) as f64 / (1_u64 << 53) as f64
        };
        let mut trial = TrialExample {
            customer: 0,
            at: Timestamp::MIN,
            channel: "sms".into(),
            pools: ["group", "family", offer].map(Name::from),
            tags: Vec::new(),
            expected: 1.0,
            probability: 0.95,
            is_treated: false,
            cost: 0.0,
            worth: 0.0,
            has_outcome: true,
            weight: 1.0,
        };
        for _ in 0..200 {
            trial.is_treated = uniform() < trial.probability;
            let buys = 100.0 * uniform() < if trial.is_treated { 10.0 + effect } else { 10.0 };
            trial.worth = if buys { 100.0 } else { 0.0 };
            check.record(&trial, Prediction { baseline: 10.0, effect: Some(predicted) });
        }
    }

    #[test]
    fn daily_checks_rarely_give_a_false_positive() {
        let mut seed = 1;
        let mut false_positives = [0, 0];
        for _ in 0..100 {
            let mut check = EffectCheck::default();
            let mut has_passed = [false; 2];
            for _ in 0..120 {
                simulate_day(&mut check, &mut seed, 0.0, -1.0);
                has_passed = [has_passed[0] || check.passes(false), has_passed[1] || check.passes(true)];
            }
            false_positives = [0, 1].map(|test| false_positives[test] + u32::from(has_passed[test]));
        }
        assert!(
            false_positives[0] <= 5 && false_positives[1] > 15,
            "false positives of the confidence sequence and of a fixed-horizon test: {false_positives:?}"
        );
    }

    #[test]
    fn a_significant_ranking_promotes_unless_withholding_causes_a_loss() {
        for (effect, z_score, expected) in
            [(0.0, 3.0, [false, true]), (0.0, 6.0, [true; 2]), (9.0, 6.0, [false; 2])]
        {
            let mut check = EffectCheck::default();
            let mut seed = 3;
            (0..60).for_each(|_| simulate_day(&mut check, &mut seed, effect, 1.0 - effect));
            let qini = Estimate { mean: z_score, error: 1.0 };
            assert_eq!(
                [false, true].map(|was_passing| check.passes_by_ranking(qini, was_passing)),
                expected,
                "{effect}, {z_score}"
            );
        }
    }

    #[test]
    fn a_model_is_demoted_when_evidence_decays_or_it_causes_a_loss() {
        let mut check = EffectCheck::default();
        let mut seed = 2;
        let mut passes = false;
        let phases =
            [(90, -8.0, -8.0, true), (300, 0.0, -8.0, false), (120, 9.0, 9.0, true), (60, 9.0, -1.0, false)];
        for (days, effect, predicted, expected) in phases {
            for _ in 0..days {
                simulate_day(&mut check, &mut seed, effect, predicted);
                passes = check.passes(passes);
            }
            let [low, high] = check.average().interval();
            assert!(passes == expected && (low..high).contains(&effect), "{effect}, {predicted}: {check:?}");
        }
    }

    #[test]
    fn offers_whose_effects_cancel_are_checked_separately() {
        for (effect, expected) in [(9.0, true), (0.0, false)] {
            let mut check = EffectCheck::default();
            let mut seed = 4;
            for _ in 0..120 {
                simulate_offer(&mut check, &mut seed, "useful", effect, 1.0);
                simulate_offer(&mut check, &mut seed, "harmful", -effect, 1.0);
            }
            assert!(check.average().interval()[0] < 0.0, "{check:?}");
            assert_eq!(check.passes(false), expected, "{check:?}");
        }
    }
}
