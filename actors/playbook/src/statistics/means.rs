//! Mean and variance of per-customer amounts, from their sum and sum of squares.
//!
//! A customer's purchases count as one amount, so correlation between them does not bias the standard error.

/// Amounts of some customers; who had none has 0.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Amounts {
    pub customers: u64,
    /// The sum of their amounts.
    pub sum: f64,
    /// The sum of the squares of their amounts.
    pub squares: f64,
}

impl Amounts {
    /// The mean per customer; 0 for an empty group.
    pub fn mean(self) -> f64 {
        if self.customers == 0 { 0.0 } else { self.sum / self.customers as f64 }
    }

    /// The sample's variance; of fewer than two customers it is 0.
    pub fn variance(self) -> f64 {
        if self.customers < 2 {
            return 0.0;
        }
        let n = self.customers as f64;
        ((self.squares - self.sum * self.sum / n) / (n - 1.0)).max(0.0)
    }

    /// The standard error of the mean.
    pub fn error(self) -> f64 {
        if self.customers == 0 { 0.0 } else { (self.variance() / self.customers as f64).sqrt() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mean_and_error_are_those_of_the_amounts() {
        let amounts = [0.0, 0.0, 10.0, 30.0];
        let squares = amounts.iter().map(|amount: &f64| amount * amount).sum();
        let all = Amounts { customers: 4, sum: amounts.iter().sum(), squares };
        assert_eq!(all.mean(), 10.0);
        assert!((all.variance() - 200.0).abs() < 1e-9, "{}", all.variance());
        assert!((all.error() - 50.0_f64.sqrt()).abs() < 1e-9);
        assert_eq!((Amounts::default().mean(), Amounts::default().error()), (0.0, 0.0));
    }
}
