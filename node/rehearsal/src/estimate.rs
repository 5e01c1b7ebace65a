//! Scales the sum over a sample to the whole base (Horvitz-Thompson). Customers are the units, since one customer's texts are correlated.

use crate::report::Estimate;
use playbook::statistics::Z_95;

impl Estimate {
    /// A score interval, which stays above zero and is wider upwards for a few customers. `share` is the sampling probability.
    pub(crate) fn of_total(amounts: impl Iterator<Item = f64>, share: f64) -> Estimate {
        let [sum, squares] = sum_with_squares(amounts);
        if sum <= 0.0 {
            return Estimate::new(sum, 0.0, 0.0, share);
        }
        let shift = Z_95 * Z_95 * (1.0 - share) * squares / sum / 2.0;
        let margin = (shift * (2.0 * sum + shift)).sqrt();
        let estimate = Estimate::new(sum, shift, margin, share);
        Estimate { low: estimate.low.max(estimate.in_sample), ..estimate }
    }

    /// For amounts of either sign.
    pub(crate) fn of_difference(amounts: impl Iterator<Item = f64>, share: f64) -> Estimate {
        let [sum, squares] = sum_with_squares(amounts);
        Estimate::new(sum, 0.0, Z_95 * ((1.0 - share) * squares).sqrt(), share)
    }

    fn new(sum: f64, shift: f64, margin: f64, share: f64) -> Estimate {
        let [value, low, high] =
            [sum, sum + shift - margin, sum + shift + margin].map(|end| scale(end, share));
        Estimate { value, low, high, in_sample: scale(sum, 1.0) }
    }
}

/// Rounds away the errors of adding up costs.
pub(crate) fn scale(amount: f64, share: f64) -> f64 {
    (amount / share * 1e4).round() / 1e4 + 0.0
}

fn sum_with_squares(amounts: impl Iterator<Item = f64>) -> [f64; 2] {
    amounts.fold([0.0; 2], |[sum, squares], amount| [sum + amount, squares + amount * amount])
}

#[cfg(test)]
mod tests {
    use super::*;
    use playbook::base::splitmix::SplitMix64;

    #[test]
    fn a_sample_of_everybody_is_exact() {
        let exact = Estimate { value: 7.5, low: 7.5, high: 7.5, in_sample: 7.5 };
        assert_eq!(Estimate::of_total([5.0, 2.5].into_iter(), 1.0), exact);
        assert_eq!(Estimate::of_difference([10.0, -2.5].into_iter(), 1.0), exact);
    }

    #[test]
    fn intervals_cover_the_total_of_rare_and_of_common_amounts() {
        const SHARE: f64 = 0.05;
        let mut random = SplitMix64::new(1);
        for customer_count in [150, 4_000] {
            let amounts = Vec::from_iter((0..customer_count).map(|_| (1 + random.below(5).pow(2)) as f64));
            let total: f64 = amounts.iter().sum();
            let covers = |_: &u32| {
                let sampled = amounts.iter().copied().filter(|_| random.random_bool(SHARE));
                let Estimate { low, high, .. } = Estimate::of_total(sampled, SHARE);
                (low..=high).contains(&total)
            };
            let covered = (0..400).filter(covers).count();
            assert!((364..=394).contains(&covered), "{covered} of 400, for {customer_count} customers");
        }
    }
}
