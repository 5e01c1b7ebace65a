//! Samples ranks from a Zipf distribution, so that a few customers or offers come up often and most rarely.
//!
//! Uses rejection-inversion (W. Hörmann, G. Derflinger: Rejection-inversion to generate variates from monotone discrete distributions,
//! 1996), which takes constant time per sample and needs no table, for any number of customers.

use crate::rng::Rng;

/// Samples ranks from 0 to count - 1; the probability of rank k is proportional to 1 / (k + 1)^exponent.
#[derive(Clone, Copy, Debug)]
pub struct Zipf {
    count: f64,
    exponent: f64,
    area_from: f64,
    area_to: f64,
    accept_threshold: f64,
}

impl Zipf {
    /// Returns `None` if `count` is 0 or the exponent is not between 0 and 10.
    pub fn new(count: u64, exponent: f64) -> Option<Self> {
        if count == 0 || !(0.0..=10.0).contains(&exponent) {
            return None;
        }
        let mut zipf =
            Zipf { count: count as f64, exponent, area_from: 0.0, area_to: 0.0, accept_threshold: 0.0 };
        zipf.area_from = zipf.area(1.5) - 1.0;
        zipf.area_to = zipf.area(zipf.count + 0.5);
        zipf.accept_threshold = 2.0 - zipf.area_inverse(zipf.area(2.5) - zipf.weight(2.0));
        Some(zipf)
    }

    pub fn sample(&self, rng: &mut Rng) -> u64 {
        loop {
            let area = self.area_to + rng.unit() * (self.area_from - self.area_to);
            let x = self.area_inverse(area);
            let rank = x.round().clamp(1.0, self.count);
            if rank - x <= self.accept_threshold || area >= self.area(rank + 0.5) - self.weight(rank) {
                return rank as u64 - 1;
            }
        }
    }

    fn weight(&self, x: f64) -> f64 {
        (-self.exponent * x.ln()).exp()
    }

    /// The integral of the weight from 1 to `x`.
    fn area(&self, x: f64) -> f64 {
        let log = x.ln();
        exp_m1_over_x((1.0 - self.exponent) * log) * log
    }

    fn area_inverse(&self, area: f64) -> f64 {
        let scaled = (area * (1.0 - self.exponent)).max(-1.0);
        (ln_1p_over_x(scaled) * area).exp()
    }
}

/// (e^x - 1) / x, numerically stable near 0.
fn exp_m1_over_x(x: f64) -> f64 {
    if x.abs() > 1e-8 { x.exp_m1() / x } else { 1.0 + x / 2.0 }
}

/// ln(1 + x) / x, numerically stable near 0.
fn ln_1p_over_x(x: f64) -> f64 {
    if x.abs() > 1e-8 { x.ln_1p() / x } else { 1.0 - x / 2.0 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rank_frequencies_match_the_distribution() {
        for exponent in [0.0, 0.5, 0.9, 1.0, 1.3] {
            let count = 50u64;
            let sample_count = 200_000;
            let zipf = Zipf::new(count, exponent).expect("valid parameters");
            let mut rng = Rng::new(7, 1);
            let mut frequencies = vec![0f64; count as usize];
            for _ in 0..sample_count {
                frequencies[zipf.sample(&mut rng) as usize] += 1.0;
            }
            let total_weight: f64 = (1..=count).map(|rank| (rank as f64).powf(-exponent)).sum();
            for (rank, observed) in frequencies.iter().enumerate() {
                let expected = f64::from(sample_count) * ((rank + 1) as f64).powf(-exponent) / total_weight;
                let z_score = (observed - expected).abs() / expected.sqrt();
                assert!(z_score < 5.0, "exponent {exponent}, rank {rank}: {observed}, expected {expected}");
            }
        }
    }

    #[test]
    fn single_rank_samples_zero_and_invalid_parameters_are_rejected() {
        let zipf = Zipf::new(1, 0.9).expect("valid parameters");
        assert_eq!(zipf.sample(&mut Rng::new(7, 1)), 0);
        for (count, exponent) in [(0, 1.0), (5, -0.1), (5, f64::NAN), (5, 11.0)] {
            assert!(Zipf::new(count, exponent).is_none(), "{count} {exponent}");
        }
    }
}
