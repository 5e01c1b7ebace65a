//! Mean and variance of per-customer amounts, from their sum and sum of squares.
//!
//! A customer's purchases count as one amount, so correlation between them does not bias the standard error.

/// Sufficient statistics of per-customer amounts. A customer without an outcome counts as 0.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct AmountStats {
    pub customers: u64,
    /// The sum of their amounts.
    pub sum: f64,
    /// The sum of the squares of their amounts.
    pub squares: f64,
}

impl AmountStats {
    /// The mean per customer; 0 for an empty group.
    pub fn mean(self) -> f64 {
        if self.customers == 0 { 0.0 } else { self.sum / self.customers as f64 }
    }

    /// The sample variance; 0 for fewer than two customers.
    pub fn variance(self) -> f64 {
        if self.customers < 2 {
            return 0.0;
        }
        let n = self.customers as f64;
        ((self.squares - self.sum * self.sum / n) / (n - 1.0)).max(0.0)
    }

    /// Both groups as one.
    #[must_use]
    pub fn plus(self, other: AmountStats) -> Self {
        AmountStats {
            customers: self.customers + other.customers,
            sum: self.sum + other.sum,
            squares: self.squares + other.squares,
        }
    }

    /// The typical amount of a customer who has any; not finite if the amounts add up to 0.
    pub fn typical_amount(self) -> f64 {
        self.squares / self.sum.abs()
    }

    /// The standard error of the mean.
    pub fn standard_error(self) -> f64 {
        if self.customers == 0 { 0.0 } else { (self.variance() / self.customers as f64).sqrt() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mean_and_standard_error_match_the_amounts() {
        let amounts = [0.0, 0.0, 10.0, 30.0];
        let squares = amounts.iter().map(|amount: &f64| amount * amount).sum();
        let stats = AmountStats { customers: 4, sum: amounts.iter().sum(), squares };
        assert_eq!(stats.mean(), 10.0);
        assert!((stats.variance() - 200.0).abs() < 1e-9, "{}", stats.variance());
        assert!((stats.standard_error() - 50.0_f64.sqrt()).abs() < 1e-9);
        assert_eq!((AmountStats::default().mean(), AmountStats::default().standard_error()), (0.0, 0.0));
    }
}
