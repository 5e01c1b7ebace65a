//! The champion/challenger check: compares the second model tier with the base tier and with the best constant offer, on outcomes
//! that arrived after training.
//!
//! Without weights the model equals the base tier, so it starts in the lead. If it performs worse, the base tier takes over until
//! the model predicts as well again. Old outcomes decay, so that drift is detected.

use crate::TrainingExample;
use playbook::affinity::logit;
use playbook::base::value::Name;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// An outcome's weight fades to a third after so many others.
const REMEMBERED: f64 = 2_000.0;
/// Fewer outcomes judge nothing.
const JUDGED_MIN: f64 = 1_500.0;
/// The significance threshold, in standard errors: high, because the test is repeated after every outcome.
const ERRORS_MIN: f64 = 3.0;
/// Offers that are held against the model at most.
const OFFERS_MAX: usize = 1_024;
/// Clips the importance weight of an impression.
const WEIGHT_MAX: f64 = 1_000.0;
/// The minimum effective sample size for evaluating a constant offer.
const CONSTANT_MIN: f64 = 50.0;
/// Sums are brought back to their size when the unit of the latest outcome has grown to this.
const UNIT_MAX: f64 = 1e12;
/// Predictions closer than one such band count as tied.
const BANDS_PER_LOGIT: f64 = 20.0;
/// An AUC needs so many acceptances and rejections, and an interval three times as many outcomes.
const REPORTED_MIN: f64 = 10.0;

/// The result of the champion/challenger check.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Standing {
    /// Whether it leads.
    pub leads: bool,
    /// Outcomes that it was judged on, as far as they are remembered.
    pub judged: f64,
    /// The log-likelihood gain per outcome over the base tier.
    pub gain: f64,
    /// What an offer that was shown first brought, on average.
    pub reward: f64,
    /// The best constant offer and its estimated reward; `None`: too few impressions.
    pub constant: Option<(Name, f64)>,
}

impl Default for Standing {
    fn default() -> Self {
        Standing { leads: true, judged: 0.0, gain: 0.0, reward: 0.0, constant: None }
    }
}

/// How well a tier predicted the outcomes that it was judged on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Accuracy {
    /// The standard error of its gain; `None`: too few outcomes.
    pub gain_error: Option<f64>,
    /// The area under its ROC curve; `None`: too few acceptances or rejections.
    pub auc: Option<f64>,
    /// The same of the tier below.
    pub auc_below: Option<f64>,
}

/// By band of predicted log-odds: the weights of rejections and of acceptances.
#[derive(Clone, Debug, Default)]
struct Ranking(BTreeMap<i32, [f64; 2]>);

impl Ranking {
    fn add(&mut self, unit: f64, predicted: f64, accepted: bool) {
        let band = (logit(predicted).clamp(-15.0, 15.0) * BANDS_PER_LOGIT).round() as i32;
        self.0.entry(band).or_default()[usize::from(accepted)] += unit;
    }

    fn auc(&self, unit: f64) -> Option<f64> {
        let (mut rejections, mut acceptances, mut ordered) = (0.0, 0.0, 0.0);
        for [rejected, accepted] in self.0.values() {
            ordered += accepted * (rejections + rejected / 2.0);
            (rejections, acceptances) = (rejections + rejected, acceptances + accepted);
        }
        (f64::min(rejections, acceptances) >= REPORTED_MIN * unit)
            .then(|| ordered / (rejections * acceptances))
    }
}

/// Sums of something over outcomes, of which late ones weigh more.
#[derive(Clone, Copy, Debug, Default)]
struct Sums {
    weights: f64,
    squared_weights: f64,
    values: f64,
    /// Of squared weight times value, and times its square.
    spread: [f64; 2],
}

impl Sums {
    fn add(&mut self, unit: f64, weight: f64, value: f64) {
        self.weights += unit * weight;
        self.squared_weights += unit * weight * weight;
        self.values += unit * weight * value;
        self.spread[0] += unit * weight * weight * value;
        self.spread[1] += unit * weight * weight * value * value;
    }

    fn mean(&self) -> f64 {
        if self.weights > 0.0 { self.values / self.weights } else { 0.0 }
    }

    /// Standard error of the mean, squared.
    fn variance(&self, unit: f64) -> f64 {
        let mean = self.mean();
        let spread = self.spread[1] - 2.0 * mean * self.spread[0] + mean * mean * self.squared_weights;
        spread.max(0.0) * unit / (self.weights * self.weights).max(f64::MIN_POSITIVE)
    }

    /// The effective sample size.
    fn count(&self, unit: f64) -> f64 {
        self.weights * self.weights / (self.squared_weights * unit).max(f64::MIN_POSITIVE)
    }

    fn shrink(&mut self, unit: f64) {
        let Sums { weights, squared_weights, values, spread: [first, second] } = self;
        [weights, squared_weights, values, first, second].into_iter().for_each(|sum| *sum /= unit);
    }
}

/// Evaluates a model by progressive validation: each outcome is predicted before it is trained on.
#[derive(Clone, Debug)]
pub struct ChallengerCheck {
    /// The weight of the latest outcome relative to those in the sums.
    unit: f64,
    gains: Sums,
    rewards: Sums,
    constants: BTreeMap<Name, Sums>,
    /// Of the tier below, and of this one.
    rankings: [Ranking; 2],
    leads: bool,
}

impl ChallengerCheck {
    /// Goes on from how it stood.
    pub fn new(leads: bool) -> ChallengerCheck {
        let (gains, rewards) = (Sums::default(), Sums::default());
        ChallengerCheck {
            unit: 1.0,
            gains,
            rewards,
            constants: BTreeMap::new(),
            rankings: Default::default(),
            leads,
        }
    }

    /// Records an outcome, with the acceptance probabilities that the two tiers predicted.
    pub fn judge(&mut self, example: &TrainingExample, first: f64, second: f64) {
        self.unit *= 1.0 + 1.0 / REMEMBERED;
        if self.unit > UNIT_MAX {
            let unit = std::mem::replace(&mut self.unit, 1.0);
            let all = [&mut self.gains, &mut self.rewards].into_iter().chain(self.constants.values_mut());
            all.for_each(|sums| sums.shrink(unit));
            self.rankings.iter_mut().flat_map(|it| it.0.values_mut()).flatten().for_each(|sum| *sum /= unit);
        }
        let likelihood = |p: f64| if example.accepted { p } else { 1.0 - p };
        let gain = (likelihood(second) / likelihood(first)).ln();
        if !gain.is_finite() {
            return;
        }
        let reward = if example.accepted { example.value } else { 0.0 };
        self.gains.add(self.unit, 1.0, gain);
        self.rewards.add(self.unit, 1.0, reward);
        for (ranking, predicted) in self.rankings.iter_mut().zip([first, second]) {
            ranking.add(self.unit, predicted, example.accepted);
        }
        if self.constants.len() < OFFERS_MAX || self.constants.contains_key(&example.offer) {
            let weight = (1.0 / example.shown_probability).min(WEIGHT_MAX);
            self.constants.entry(Name::clone(&example.offer)).or_default().add(self.unit, weight, reward);
        }
        self.decide();
    }

    fn decide(&mut self) {
        if self.gains.count(self.unit) < JUDGED_MIN {
            return;
        }
        let error = self.gains.variance(self.unit).sqrt();
        let is_worse = self.gains.mean() < -ERRORS_MIN * error;
        let is_better = self.gains.mean() > 0.0;
        let is_beaten = self.best_constant().is_some_and(|(_, constant)| {
            let error = (constant.variance(self.unit) + self.rewards.variance(self.unit)).sqrt();
            constant.mean() - self.rewards.mean() > ERRORS_MIN * error
        });
        // While the base tier decides, rewards are not the model's, so it recovers by predictive accuracy.
        self.leads = if self.leads { !is_worse && !is_beaten } else { is_better && !is_beaten };
    }

    fn best_constant(&self) -> Option<(&Name, &Sums)> {
        let judged = self.constants.iter().filter(|(_, sums)| sums.count(self.unit) >= CONSTANT_MIN);
        judged.max_by(|a, b| a.1.mean().total_cmp(&b.1.mean()))
    }

    /// How well the tier predicts now.
    pub fn accuracy(&self) -> Accuracy {
        let is_enough = self.gains.count(self.unit) >= 3.0 * REPORTED_MIN;
        let [auc_below, auc] = self.rankings.each_ref().map(|ranking| ranking.auc(self.unit));
        Accuracy { gain_error: is_enough.then(|| self.gains.variance(self.unit).sqrt()), auc, auc_below }
    }

    pub fn standing(&self) -> Standing {
        Standing {
            leads: self.leads,
            judged: self.gains.count(self.unit).min(REMEMBERED * 2.0),
            gain: self.gains.mean(),
            reward: self.rewards.mean(),
            constant: self.best_constant().map(|(offer, sums)| (Name::clone(offer), sums.mean())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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

    fn after(check: &mut ChallengerCheck, outcomes: u32, second: impl Fn(bool) -> f64) -> bool {
        for n in 0..outcomes {
            let accepted = n.is_multiple_of(4);
            check.judge(&example(n.is_multiple_of(9), "a", accepted), 0.25, second(accepted));
        }
        check.standing().leads
    }

    #[test]
    fn a_worse_model_is_demoted_until_it_recovers() {
        let mut check = ChallengerCheck::new(true);
        let drifting = |accepted| if accepted { 0.05 } else { 0.5 };
        assert!(after(&mut check, 500, drifting), "too few to judge");
        assert!(!after(&mut check, 3_000, drifting), "it was judged");
        assert!(after(&mut check, 12_000, |accepted| if accepted { 0.6 } else { 0.2 }), "it is well again");
        assert!(check.standing().gain > 0.0);
    }

    #[test]
    fn the_auc_is_the_share_of_pairs_in_the_right_order() {
        let mut check = ChallengerCheck::new(true);
        assert_eq!(check.accuracy(), Accuracy::default());
        // Acceptances get 0.6 three times in four, and rejections once in four.
        for n in 0..4_000u32 {
            let accepted = n.is_multiple_of(2);
            let predicted = if accepted == (n / 2).is_multiple_of(4) { 0.4 } else { 0.6 };
            check.judge(&example(false, "a", accepted), 0.5, predicted);
        }
        let Accuracy { gain_error, auc, auc_below } = check.accuracy();
        assert!((auc.unwrap() - 0.75).abs() < 0.005 && (auc_below.unwrap() - 0.5).abs() < 1e-9, "{auc:?}");
        // Gains have the standard deviation ln(1.5) * sqrt(3 / 16).
        let expected = 0.175_6 / check.standing().judged.sqrt();
        assert!((gain_error.unwrap() / expected - 1.0).abs() < 0.02, "{gain_error:?}");
    }

    #[test]
    fn a_model_that_one_offer_beats_does_not_lead() {
        let mut check = ChallengerCheck::new(true);
        for n in 0..6_000u32 {
            // The model shows `a`, of which one in ten is taken, and now and then `b`, of which half are.
            let explores = n.is_multiple_of(10);
            let accepted = if explores { n.is_multiple_of(20) } else { n % 10 == 1 };
            let offer = if explores { "b" } else { "a" };
            check.judge(&example(explores, offer, accepted), 0.2, 0.2);
        }
        let standing = check.standing();
        assert!(!standing.leads, "{standing:?}");
        assert_eq!(standing.constant.map(|(offer, _)| offer).as_deref(), Some("b"));
    }
}
