//! The tags in which an offer's buyers differ from other customers, chosen one by one for what the earlier ones leave unexplained.

use super::sample::HistorySample;
use learning::binary_features::CUSTOMERS_MIN;
use playbook::affinity::logit;
use playbook::base::sort::SharedSort;
use playbook::index::bits::Bits;

/// Per offer: the features that are tried, and those that are kept.
const CANDIDATES_MAX: usize = 48;
const WEIGHTS_MAX: usize = 8;
/// The significance threshold, in standard errors, allowing for two thousand features.
const Z_SCORE_MIN: f64 = 4.0;
/// Shrinks a share among the buyers towards that of all customers, as a number of buyers.
const PRIOR_BUYERS: f64 = 10.0;
/// A feature that this share of the buyers has, and hardly anybody else, only restates the purchase.
const RESTATED_SHARE: f64 = 0.9;

/// An offer's log-odds by tags.
#[derive(Clone, Debug, Default)]
pub(super) struct AttributeWeights {
    /// Makes the odds average 1 over all customers.
    pub intercept: f32,
    /// By feature, the most significant first.
    pub weights: Vec<(u32, f32)>,
}

/// The customers who have each feature.
pub(super) struct Attributes<'a> {
    sample: &'a HistorySample,
    columns: Vec<Bits>,
    /// Their share of all customers.
    shares: Vec<f64>,
}

impl<'a> Attributes<'a> {
    pub fn new(sample: &'a HistorySample) -> Self {
        let mut columns = vec![Bits::empty(sample.buyers.len()); sample.features.len()];
        for (buyer, ix) in sample.buyers.iter().zip(0..) {
            buyer.features.iter().for_each(|feature| columns[feature as usize].insert(ix));
        }
        let shares = columns.iter().map(|column| column.len() as f64 / sample.buyers.len() as f64).collect();
        Attributes { sample, columns, shares }
    }

    /// `buyers` are indices of customers.
    pub fn fit(&self, buyers: impl ExactSizeIterator<Item = u32>) -> AttributeWeights {
        let buyer_count = buyers.len() as f64;
        let mut candidates = self.candidates(buyers);
        let mut fitted = AttributeWeights::default();

        while fitted.weights.len() < WEIGHTS_MAX {
            let significance = |candidate: &(usize, f64)| self.z_score(*candidate, buyer_count);
            let best = candidates.iter().max_by(|a, b| significance(a).total_cmp(&significance(b)));
            let Some(&(feature, excess)) = best.filter(|best| significance(best) >= Z_SCORE_MIN) else {
                break;
            };

            let share = self.shares[feature];
            let among_buyers = (share + excess).clamp(0.0, 1.0);
            let smoothed = (among_buyers * buyer_count + share * PRIOR_BUYERS) / (buyer_count + PRIOR_BUYERS);
            let weight = logit(smoothed) - logit(share);
            fitted.weights.push((feature as u32, weight as f32));
            fitted.intercept -= (share * weight.exp() + 1.0 - share).ln() as f32;

            for (other, other_excess) in &mut candidates {
                *other_excess -= excess * self.covariance(feature, *other) / (share * (1.0 - share));
            }
            candidates.retain(|(other, _)| *other != feature);
        }
        fitted
    }

    /// The significant features, each with the excess of its share among the buyers.
    fn candidates(&self, buyers: impl ExactSizeIterator<Item = u32>) -> Vec<(usize, f64)> {
        let buyer_count = buyers.len() as f64;
        if buyers.len() < CUSTOMERS_MIN {
            return Vec::new();
        }
        let mut counts = vec![0_u32; self.columns.len()];
        for buyer in buyers {
            self.sample.buyers[buyer as usize]
                .features
                .iter()
                .for_each(|feature| counts[feature as usize] += 1);
        }

        let customers = self.sample.buyers.len() as f64;
        let mut candidates = Vec::new();
        let mut restating = Vec::new();
        for (feature, count) in counts.into_iter().map(f64::from).enumerate() {
            let holders = self.shares[feature] * customers;
            let sides = [(count, holders), (buyer_count - count, customers - holders)];
            if sides.iter().any(|(bought, all)| *bought >= RESTATED_SHARE * all.max(buyer_count)) {
                restating.push(self.sample.features[feature].tag());
            }

            let candidate = (feature, count / buyer_count - self.shares[feature]);
            // With few buyers on the side that has more than expected, the normal approximation is too generous.
            let is_supported = sides.iter().all(|(_, all)| all.round() as usize >= CUSTOMERS_MIN)
                && sides[usize::from(candidate.1 < 0.0)].0 >= PRIOR_BUYERS;
            if is_supported && self.z_score(candidate, buyer_count) >= Z_SCORE_MIN {
                candidates.push(candidate);
            }
        }

        candidates.retain(|(feature, _)| !restating.contains(&self.sample.features[*feature].tag()));
        candidates
            .shared_sort_by(|a, b| self.z_score(*b, buyer_count).total_cmp(&self.z_score(*a, buyer_count)));
        candidates.truncate(CANDIDATES_MAX);
        candidates
    }

    fn z_score(&self, (feature, excess): (usize, f64), buyer_count: f64) -> f64 {
        let share = self.shares[feature];
        excess.abs() / (share * (1.0 - share) / buyer_count).sqrt()
    }

    fn covariance(&self, first: usize, second: usize) -> f64 {
        let words = self.columns[first].words().iter().zip(self.columns[second].words());
        let both: u32 = words.map(|(a, b)| (a & b).count_ones()).sum();
        f64::from(both) / self.sample.buyers.len() as f64 - self.shares[first] * self.shares[second]
    }
}
