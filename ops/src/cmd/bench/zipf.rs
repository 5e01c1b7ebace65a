//! Few customers call often, most call rarely: ranks drawn by Zipf's law.
//!
//! Rejection-inversion (W. Hörmann, G. Derflinger: Rejection-inversion to generate variates from monotone discrete
//! distributions, 1996): constant time a draw, no table, any number of customers.

use crate::rng::Rng;

/// Draws ranks from 0 to count - 1; rank k is drawn in proportion to 1 / (k + 1)^exponent.
#[derive(Clone, Copy, Debug)]
pub struct Zipf {
    count: f64,
    exponent: f64,
    area_from: f64,
    area_to: f64,
    sure: f64,
}

impl Zipf {
    /// Over `count` ranks; none for no rank at all, or an exponent that is not a number from 0 to 10.
    pub fn new(count: u64, exponent: f64) -> Option<Self> {
        if count == 0 || !(0.0..=10.0).contains(&exponent) {
            return None;
        }
        let mut zipf = Zipf { count: count as f64, exponent, area_from: 0.0, area_to: 0.0, sure: 0.0 };
        zipf.area_from = zipf.area(1.5) - 1.0;
        zipf.area_to = zipf.area(zipf.count + 0.5);
        zipf.sure = 2.0 - zipf.area_inverse(zipf.area(2.5) - zipf.weight(2.0));
        Some(zipf)
    }

    /// A rank.
    pub fn draw(&self, rng: &mut Rng) -> u64 {
        loop {
            let area = self.area_to + rng.unit() * (self.area_from - self.area_to);
            let x = self.area_inverse(area);
            let rank = x.round().clamp(1.0, self.count);
            if rank - x <= self.sure || area >= self.area(rank + 0.5) - self.weight(rank) {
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
        let bent = (area * (1.0 - self.exponent)).max(-1.0);
        (ln_1p_over_x(bent) * area).exp()
    }
}

/// (e^x - 1) / x, also where x is next to nothing.
fn exp_m1_over_x(x: f64) -> f64 {
    if x.abs() > 1e-8 { x.exp_m1() / x } else { 1.0 + x / 2.0 }
}

/// ln(1 + x) / x, also where x is next to nothing.
fn ln_1p_over_x(x: f64) -> f64 {
    if x.abs() > 1e-8 { x.ln_1p() / x } else { 1.0 - x / 2.0 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranks_come_as_often_as_the_law_says() {
        for exponent in [0.0, 0.5, 0.9, 1.0, 1.3] {
            let (count, draws) = (50u64, 200_000);
            let zipf = Zipf::new(count, exponent).expect("a law");
            let mut rng = Rng::new(7, 1);
            let mut seen = vec![0f64; count as usize];
            for _ in 0..draws {
                seen[zipf.draw(&mut rng) as usize] += 1.0;
            }
            let whole: f64 = (1..=count).map(|rank| (rank as f64).powf(-exponent)).sum();
            for (at, seen) in seen.iter().enumerate() {
                let expected = f64::from(draws) * ((at + 1) as f64).powf(-exponent) / whole;
                let off = (seen - expected).abs() / expected.sqrt();
                assert!(off < 5.0, "exponent {exponent}, rank {at}: {seen} for {expected}");
            }
        }
    }

    #[test]
    fn one_customer_is_always_the_first_and_nonsense_is_no_law() {
        let zipf = Zipf::new(1, 0.9).expect("a law");
        assert_eq!(zipf.draw(&mut Rng::new(7, 1)), 0);
        for (count, exponent) in [(0, 1.0), (5, -0.1), (5, f64::NAN), (5, 11.0)] {
            assert!(Zipf::new(count, exponent).is_none(), "{count} {exponent}");
        }
    }
}
