//! The champion/challenger check: compares the second model tier with the base tier and with the best constant offer, on outcomes
//! that arrived after training.
//!
//! Without weights the model equals the base tier, so it passes initially. If it performs worse, the base tier takes over until the model
//! predicts as well again. Old outcomes decay, so that drift is detected.

use learning::TrainingExample;
use learning::challenger::{Accuracy, ChallengerResult};
use playbook::affinity::logit;
use playbook::base::value::Name;
use std::collections::BTreeMap;

/// A prediction's weight decays to 1/e after this many further acceptances. At low response rates, they carry nearly all information.
const DECAY_ACCEPTANCES: f64 = 2_000.0;
/// With fewer acceptances, only a significant difference changes the verdict.
const ACCEPTANCES_MIN: u64 = 200;
/// With that many acceptances, a tier that predicts worse by this many standard errors is demoted. It is low, because the tier below is
/// then at least about as good.
const Z_SCORE_WORSE: f64 = 1.3;
/// A reward's weight decays to 1/e after this many further outcomes. Rewards depend on the ranking of their time, so they age faster.
const DECAY_OUTCOMES: f64 = 2_000.0;
/// The minimum effective sample size for a verdict.
const SAMPLE_SIZE_MIN: f64 = 1_500.0;
/// The significance threshold, in standard errors: high, because the test is repeated after every outcome.
const Z_SCORE_MIN: f64 = 3.0;
/// Maximum number of constant offers that the model is compared with.
const OFFERS_MAX: usize = 1_024;
/// Clips the importance weight of an impression.
const WEIGHT_MAX: f64 = 1_000.0;
/// The minimum effective sample size for evaluating a constant offer.
const CONSTANT_MIN: f64 = 50.0;
/// The sums are rescaled when the weight of the latest outcome exceeds this.
const SCALE_MAX: f64 = 1e12;
/// The AUC's resolution: predictions in the same bin count as tied.
const BINS_PER_LOGIT: f64 = 20.0;
/// Minimum acceptances, and rejections, for an AUC. An interval needs three times as many outcomes.
const REPORTED_MIN: f64 = 10.0;

/// The weights of rejections and acceptances, by bin of predicted log-odds.
#[derive(Clone, Debug, Default)]
struct ScoreHistogram(BTreeMap<i32, [f64; 2]>);

impl ScoreHistogram {
    fn add(&mut self, scale: f64, predicted: f64, accepted: bool) {
        let bin = (logit(predicted).clamp(-15.0, 15.0) * BINS_PER_LOGIT).round() as i32;
        self.0.entry(bin).or_default()[usize::from(accepted)] += scale;
    }

    fn auc(&self, scale: f64) -> Option<f64> {
        let mut rejections = 0.0;
        let mut acceptances = 0.0;
        let mut concordant = 0.0;
        for [rejected, accepted] in self.0.values() {
            concordant += accepted * (rejections + rejected / 2.0);
            (rejections, acceptances) = (rejections + rejected, acceptances + accepted);
        }
        (f64::min(rejections, acceptances) >= REPORTED_MIN * scale)
            .then(|| concordant / (rejections * acceptances))
    }
}

/// Weighted sums over outcomes, in which recent outcomes weigh more.
#[derive(Clone, Copy, Debug, Default)]
struct DecayingSums {
    weights: f64,
    squared_weights: f64,
    values: f64,
    /// The sums of `weight² * value` and `weight² * value²`.
    moments: [f64; 2],
}

impl DecayingSums {
    fn add(&mut self, scale: f64, weight: f64, value: f64) {
        self.weights += scale * weight;
        self.squared_weights += scale * weight * weight;
        self.values += scale * weight * value;
        self.moments[0] += scale * weight * weight * value;
        self.moments[1] += scale * weight * weight * value * value;
    }

    fn mean(&self) -> f64 {
        if self.weights > 0.0 { self.values / self.weights } else { 0.0 }
    }

    /// Standard error of the mean, squared.
    fn variance(&self, scale: f64) -> f64 {
        let mean = self.mean();
        let squared_deviations =
            self.moments[1] - 2.0 * mean * self.moments[0] + mean * mean * self.squared_weights;
        squared_deviations.max(0.0) * scale / (self.weights * self.weights).max(f64::MIN_POSITIVE)
    }

    /// The effective sample size.
    fn count(&self, scale: f64) -> f64 {
        self.weights * self.weights / (self.squared_weights * scale).max(f64::MIN_POSITIVE)
    }

    fn rescale(&mut self, scale: f64) {
        let DecayingSums { weights, squared_weights, values, moments: [first, second] } = self;
        [weights, squared_weights, values, first, second].into_iter().for_each(|sum| *sum /= scale);
    }
}

/// Evaluates a model by progressive validation: each outcome is predicted before it is trained on.
#[derive(Clone, Debug)]
pub struct ChallengerCheck {
    /// The weight of the latest outcome relative to those in `gains` and `histograms`.
    scale: f64,
    /// The same for `rewards` and `constants`.
    reward_scale: f64,
    /// The acceptances so far, without decay.
    acceptances: u64,
    gains: DecayingSums,
    rewards: DecayingSums,
    /// Each offer's rewards, weighted to represent all decisions in which it could have been shown.
    constants: BTreeMap<Name, DecayingSums>,
    /// Whether any decision could have shown another offer.
    has_explored: bool,
    /// The histograms of the tier below and of this tier.
    histograms: [ScoreHistogram; 2],
    passes_check: bool,
}

impl ChallengerCheck {
    /// Resumes from the previous verdict.
    pub fn new(passes_check: bool) -> ChallengerCheck {
        let gains = DecayingSums::default();
        let rewards = DecayingSums::default();
        ChallengerCheck {
            scale: 1.0,
            reward_scale: 1.0,
            acceptances: 0,
            gains,
            rewards,
            constants: BTreeMap::new(),
            has_explored: false,
            histograms: Default::default(),
            passes_check,
        }
    }

    /// Records an outcome, with the acceptance probabilities that the two tiers predicted.
    pub fn record(&mut self, example: &TrainingExample, champion: f64, challenger: f64) {
        let likelihood = |p: f64| if example.accepted { p } else { 1.0 - p };
        let gain = (likelihood(challenger) / likelihood(champion)).ln();
        if !gain.is_finite() {
            return;
        }
        self.gains.add(self.scale, example.weight, gain);
        for (histogram, predicted) in self.histograms.iter_mut().zip([champion, challenger]) {
            histogram.add(self.scale * example.weight, predicted, example.accepted);
        }
        // The reward of a decision without a choice, such as a campaign's for one offer, says nothing about the ranking.
        let had_choice = example.shown_probability < 1.0;
        self.has_explored |= had_choice;
        if had_choice || !self.has_explored {
            self.record_reward(example);
        }
        if example.accepted {
            self.acceptances += 1;
            self.scale *= 1.0 + 1.0 / DECAY_ACCEPTANCES;
        }
        self.rescale();
        self.update_verdict();
    }

    fn record_reward(&mut self, example: &TrainingExample) {
        let reward = if example.accepted { example.value } else { 0.0 };
        self.rewards.add(self.reward_scale, example.weight, reward);
        if self.constants.len() < OFFERS_MAX || self.constants.contains_key(&example.offer) {
            let weight = example.weight * (1.0 / example.shown_probability).min(WEIGHT_MAX);
            let constant = self.constants.entry(Name::clone(&example.offer)).or_default();
            constant.add(self.reward_scale, weight, reward);
        }
        self.reward_scale *= 1.0 + 1.0 / DECAY_OUTCOMES;
    }

    fn rescale(&mut self) {
        if self.scale > SCALE_MAX {
            let scale = std::mem::replace(&mut self.scale, 1.0);
            self.gains.rescale(scale);
            let bins = self.histograms.iter_mut().flat_map(|histogram| histogram.0.values_mut());
            bins.flatten().for_each(|sum| *sum /= scale);
        }
        if self.reward_scale > SCALE_MAX {
            let scale = std::mem::replace(&mut self.reward_scale, 1.0);
            self.rewards.rescale(scale);
            self.constants.values_mut().for_each(|constant| constant.rescale(scale));
        }
    }

    fn update_verdict(&mut self) {
        if self.gains.count(self.scale) < SAMPLE_SIZE_MIN {
            return;
        }
        let error = self.gains.variance(self.scale).sqrt();
        let has_enough_acceptances = self.acceptances >= ACCEPTANCES_MIN;
        let z_score = if has_enough_acceptances { Z_SCORE_WORSE } else { Z_SCORE_MIN };
        let is_worse = self.gains.mean() < -z_score * error;
        let is_better = self.gains.mean() > if has_enough_acceptances { 0.0 } else { Z_SCORE_MIN * error };
        let is_beaten = self.best_constant().is_some_and(|(offer, reward)| {
            let variance =
                self.constants[offer].variance(self.reward_scale) + self.rewards.variance(self.reward_scale);
            reward - self.rewards.mean() > Z_SCORE_MIN * variance.sqrt()
        });
        // While the base tier decides, rewards are not the model's, so it recovers by predictive accuracy.
        self.passes_check = if self.passes_check { !is_worse && !is_beaten } else { is_better && !is_beaten };
    }

    /// The offer that would earn most if everybody got it, and its mean reward. It earns nothing from customers on whom it could not be
    /// tried: among many offers, it is explored only on its likeliest buyers, who do not stand for the others.
    fn best_constant(&self) -> Option<(&Name, f64)> {
        let eligible =
            self.constants.iter().filter(|(_, sums)| sums.count(self.reward_scale) >= CONSTANT_MIN);
        let rewards =
            eligible.map(|(offer, sums)| (offer, sums.values / sums.weights.max(self.rewards.weights)));
        rewards.max_by(|a, b| a.1.total_cmp(&b.1))
    }

    /// How well the tier predicts now.
    pub fn accuracy(&self) -> Accuracy {
        let is_enough = self.gains.count(self.scale) >= 3.0 * REPORTED_MIN;
        let [auc_below, auc] = self.histograms.each_ref().map(|histogram| histogram.auc(self.scale));
        Accuracy { gain_error: is_enough.then(|| self.gains.variance(self.scale).sqrt()), auc, auc_below }
    }

    pub fn result(&self) -> ChallengerResult {
        ChallengerResult {
            passes_check: self.passes_check,
            evaluated: self.gains.count(self.scale),
            gain: self.gains.mean(),
            reward: self.rewards.mean(),
            constant: self.best_constant().map(|(offer, reward)| (Name::clone(offer), reward)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use playbook::base::splitmix::SplitMix64;

    fn example(explores: bool, offer: &str, accepted: bool) -> TrainingExample {
        let shown_probability = if explores { 0.1 } else { 0.9 };
        TrainingExample {
            offer: offer.into(),
            shown_probability,
            value: 1.0,
            accepted,
            ..TrainingExample::default()
        }
    }

    fn passes_after(check: &mut ChallengerCheck, outcomes: u32, challenger: impl Fn(bool) -> f64) -> bool {
        for n in 0..outcomes {
            let accepted = n.is_multiple_of(4);
            check.record(&example(n.is_multiple_of(9), "a", accepted), 0.25, challenger(accepted));
        }
        check.result().passes_check
    }

    #[test]
    fn a_worse_model_is_demoted_until_it_recovers() {
        let mut check = ChallengerCheck::new(true);
        let drifting = |accepted| if accepted { 0.05 } else { 0.5 };
        assert!(passes_after(&mut check, 500, drifting), "too few outcomes for a verdict");
        assert!(!passes_after(&mut check, 3_000, drifting), "the worse model is demoted");
        assert!(
            passes_after(&mut check, 12_000, |accepted| if accepted { 0.6 } else { 0.2 }),
            "the model recovers"
        );
        assert!(check.result().gain > 0.0);
    }

    #[test]
    fn the_auc_is_the_share_of_pairs_in_the_right_order() {
        let mut check = ChallengerCheck::new(true);
        assert_eq!(check.accuracy(), Accuracy::default());
        // Acceptances get 0.6 three times in four, and rejections once in four.
        for n in 0..4_000u32 {
            let accepted = n.is_multiple_of(2);
            let predicted = if accepted == (n / 2).is_multiple_of(4) { 0.4 } else { 0.6 };
            check.record(&example(false, "a", accepted), 0.5, predicted);
        }
        let Accuracy { gain_error, auc, auc_below } = check.accuracy();
        assert!((auc.unwrap() - 0.75).abs() < 0.005 && (auc_below.unwrap() - 0.5).abs() < 1e-9, "{auc:?}");
        // Gains have the standard deviation ln(1.5) * sqrt(3 / 16).
        let expected = 0.175_6 / check.result().evaluated.sqrt();
        assert!((gain_error.unwrap() / expected - 1.0).abs() < 0.02, "{gain_error:?}");
    }

    #[test]
    fn a_model_that_a_constant_offer_beats_fails_the_check() {
        let mut check = ChallengerCheck::new(true);
        for n in 0..6_000u32 {
            // The model mostly shows `a`, with an acceptance rate of about 10 %, and explores `b`, with 50 %.
            let explores = n.is_multiple_of(10);
            let accepted = if explores { n.is_multiple_of(20) } else { n % 10 == 1 };
            let offer = if explores { "b" } else { "a" };
            check.record(&example(explores, offer, accepted), 0.2, 0.2);
        }
        let result = check.result();
        assert!(!result.passes_check, "{result:?}");
        assert_eq!(result.constant.map(|(offer, _)| offer).as_deref(), Some("b"));
    }

    #[test]
    fn offers_for_few_customers_and_campaigns_demote_no_model() {
        // The probability and acceptance rate of `other`. The remaining decisions show `a` or explore `b`, both with 20 %.
        for (shown_probability, rate) in [(0.9, 0.8), (1.0, 0.8), (1.0, 0.0)] {
            let mut rng = SplitMix64::new(1);
            let mut check = ChallengerCheck::new(true);
            for _ in 0..10_000 {
                let outcome = if rng.random_bool(0.7) {
                    TrainingExample { shown_probability, ..example(false, "other", rng.random_bool(rate)) }
                } else {
                    let explores = rng.random_bool(0.1);
                    example(explores, if explores { "b" } else { "a" }, rng.random_bool(0.2))
                };
                check.record(&outcome, 0.2, 0.2);
            }
            assert!(check.passes_check, "{shown_probability}, {rate}: {:?}", check.result());
        }
    }

    #[test]
    fn an_offer_that_was_tried_only_on_likely_buyers_demotes_no_model() {
        let mut rng = SplitMix64::new(1);
        let mut check = ChallengerCheck::new(true);
        for _ in 0..20_000 {
            // A fifth of the visitors have `popular` among their best offers, and accept it ten times as often as others accept theirs.
            let is_likely_buyer = rng.random_bool(0.2);
            let (offer, shown_probability, rate) = if is_likely_buyer && rng.random_bool(0.3) {
                ("popular".to_owned(), 0.3, 0.2)
            } else if is_likely_buyer {
                ("related".to_owned(), 0.7, 0.2)
            } else {
                (rng.below(3_000).to_string(), 0.9, 0.02)
            };
            let outcome = example(false, &offer, rng.random_bool(rate));
            check.record(&TrainingExample { shown_probability, ..outcome }, rate, rate);
            assert!(check.passes_check, "{:?}", check.result());
        }
    }

    /// The share of 1,000 looks at which a challenger leads, in a million outcomes of 20 offers at 1 %. Its log-odds differ from the
    /// champion's with a standard deviation of 0.15, of which `signal` is true. One non-response in 32 is sampled, as on a node.
    fn share_of_looks_led(signal: f64, seed: u64) -> f64 {
        let mut rng = SplitMix64::new(seed);
        let mut check = ChallengerCheck::new(true);
        let probability = |shift: f64| 1.0 / (1.0 + 99.0 * (-shift).exp());
        let mut looks_led = 0;
        for _ in 0..1_000 {
            for _ in 0..1_000 {
                let shift = 0.15 * 12_f64.sqrt() * (rng.unit() - 0.5);
                let accepted = rng.random_bool(probability(signal * shift));
                let weight = if accepted { 1.0 } else { 32.0 };
                if rng.random_bool(1.0 / weight) {
                    let outcome = example(true, &rng.below(20).to_string(), accepted);
                    check.record(&TrainingExample { weight, ..outcome }, 0.01, probability(shift));
                }
            }
            looks_led += u32::from(check.passes_check);
        }
        f64::from(looks_led) / 1_000.0
    }

    #[test]
    fn at_a_low_response_rate_noise_loses_the_lead_and_a_good_model_keeps_it() {
        let [noise, good] =
            [0.0, 1.0].map(|signal| (1..=3).map(|seed| share_of_looks_led(signal, seed)).sum::<f64>() / 3.0);
        println!("noise led at {noise:.3} of the looks, a good model at {good:.3}");
        assert!(noise < 0.1 && good > 0.9);
    }
}
