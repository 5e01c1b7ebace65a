//! Measures how well scores have predicted their outcomes.
//!
//! An amount is not judged by its rank correlation. Where most customers spend nothing, a count of purchases has the best one, and says
//! nothing about how much anybody spends.

use super::rounded;
use playbook::base::sort::SharedSort;
use playbook::experiments::Measure;
use playbook::predictions::{DECILES, ScoreQuality};

/// The digits of a figure in a model's file.
const DIGITS: usize = 5;

/// The outcomes of one period.
pub struct Judge {
    pub(super) measure: Measure,
    labels: Vec<f64>,
    cap: f64,
}

impl Judge {
    pub fn new(measure: Measure, labels: &[f64]) -> Judge {
        Judge { measure, labels: labels.to_vec(), cap: amount_cap(labels) }
    }

    /// The AUC of a rate, or the share of an amount's deviance that the scores explain.
    pub fn accuracy(&self, scores: &[f64]) -> f64 {
        let accuracy = match self.measure {
            Measure::Rate => auc(scores, &self.labels),
            Measure::Amount => self.explained(scores),
        };
        if accuracy.is_finite() { rounded(accuracy, DIGITS) } else { 0.0 }
    }

    pub fn quality(&self, scores: &[f64]) -> ScoreQuality {
        let order = sorted_indices(scores);
        let decile = |ix: usize| {
            let members = &order[order.len() * ix / DECILES..order.len() * (ix + 1) / DECILES];
            let mean = |values: &[f64]| {
                members.iter().map(|ix| values[*ix]).sum::<f64>() / members.len().max(1) as f64
            };
            [scores, &self.labels].map(|values| rounded(mean(values), DIGITS))
        };
        ScoreQuality {
            customers: scores.len() as u64,
            accuracy: self.accuracy(scores),
            deciles: (0..DECILES).map(decile).collect(),
        }
    }

    /// By the Tweedie deviance. The scores are scaled to the period's level, since no input foresees a season.
    fn explained(&self, scores: &[f64]) -> f64 {
        let labels = || self.labels.iter().map(|label| label.min(self.cap));
        let total: f64 = labels().sum();
        let scale = total / scores.iter().sum::<f64>();
        let deviance = |label: f64, score: f64| (label.sqrt() - score.sqrt()).powi(2) / score.sqrt();

        let of_scores: f64 = labels().zip(scores).map(|(label, score)| deviance(label, score * scale)).sum();
        let of_mean: f64 = labels().map(|label| deviance(label, total / scores.len() as f64)).sum();
        1.0 - of_scores / of_mean
    }
}

/// The 99.9th percentile of the positive amounts. Larger ones count as this much.
pub(super) fn amount_cap(labels: &[f64]) -> f64 {
    let mut positive = Vec::from_iter(labels.iter().copied().filter(|label| *label > 0.0));
    positive.sort_unstable_by(f64::total_cmp);
    positive.get(positive.len().saturating_sub(1) * 999 / 1000).copied().unwrap_or(0.0)
}

/// Over all shuffles of the labels, the rank correlation has the mean 0 and the variance 1 / (n - 1).
pub(super) fn standard_errors_above_chance(scores: &[f64], labels: &[f64]) -> f64 {
    let [scores, labels] = [scores, labels].map(centred_ranks);
    let dot = |a: &[f64], b: &[f64]| a.iter().zip(b).map(|(a, b)| a * b).sum::<f64>();
    let spread = (dot(&scores, &scores) * dot(&labels, &labels)).sqrt();
    if spread > 0.0 { dot(&scores, &labels) / spread * (scores.len() as f64 - 1.0).sqrt() } else { 0.0 }
}

/// The share of the pairs of a customer with the outcome and one without that the scores put in the right order. A tie counts half.
pub(crate) fn auc(scores: &[f64], labels: &[f64]) -> f64 {
    let positives: f64 = labels.iter().sum();
    let rank_sum: f64 = centred_ranks(scores).iter().zip(labels).map(|(rank, label)| rank * label).sum();
    0.5 + rank_sum / (positives * (labels.len() as f64 - positives))
}

/// Equal values share their mean rank.
fn centred_ranks(values: &[f64]) -> Vec<f64> {
    let mut ranks = vec![0.0; values.len()];
    let mut below = 0;
    for tied in sorted_indices(values).chunk_by(|a, b| values[*a] == values[*b]) {
        let rank = below as f64 + (tied.len() as f64 - values.len() as f64) / 2.0;
        tied.iter().for_each(|ix| ranks[*ix] = rank);
        below += tied.len();
    }
    ranks
}

fn sorted_indices(values: &[f64]) -> Vec<usize> {
    let mut order = Vec::from_iter(0..values.len());
    order.shared_sort_by(|a, b| values[*a].total_cmp(&values[*b]));
    order
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accuracy_is_perfect_for_the_labels_and_chance_for_a_constant() {
        let rate = Judge::new(Measure::Rate, &[0.0, 0.0, 1.0, 1.0]);
        assert_eq!(rate.accuracy(&[0.1, 0.2, 0.3, 0.4]), 1.0);
        assert_eq!(rate.accuracy(&[0.1, 0.3, 0.3, 0.4]), 0.875);
        assert_eq!(rate.accuracy(&[0.5; 4]), 0.5);

        let amount = Judge::new(Measure::Amount, &[1.0, 4.0, 9.0, 9.0]);
        assert_eq!(amount.accuracy(&[2.0, 8.0, 18.0, 18.0]), 1.0, "the level does not count");
        assert_eq!(amount.accuracy(&[3.0; 4]), 0.0);
        assert!(amount.accuracy(&[9.0, 9.0, 4.0, 1.0]) < 0.0);
    }
}
