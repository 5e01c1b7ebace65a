//! Regression adjustment by a covariate from before the treatment (CUPED; Deng et al. 2013).
//!
//! Each result is replaced by what the covariate does not predict. One regression is fitted to both groups, without regard to who is in
//! which. Customers without a value form a case of their own, with its own mean.

use super::difference::{Comparison, Difference, compare_means};
use super::means::AmountStats;

/// With fewer customers, a coefficient would mostly fit their noise.
const CASE_CUSTOMERS_MIN: f64 = 30.0;
/// The share of the variance that always remains, so that a perfect fit does not make rounding errors significant.
const RESIDUAL_SHARE_MIN: f64 = 0.01;
/// A variance below this share of the mean square is a rounding error.
const NEGLIGIBLE_SHARE: f64 = 1e-10;

/// A group's results and covariates.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Sample {
    /// The results of all its customers.
    pub results: AmountStats,
    /// The covariate, over the customers who have a value.
    pub covariate: AmountStats,
    /// The sum of those customers' results.
    pub known_sum: f64,
    /// The sum of their results times their covariates.
    pub products: f64,
}

/// Compares the adjusted means; `None` if there is nothing to adjust by, or all customers have the same result.
pub fn compare_adjusted(samples: [Sample; 2], options: Comparison) -> Option<Difference> {
    let pooled = samples[0].results.plus(samples[1].results);
    let [group, other] = adjust(samples).filter(|_| varies(pooled))?;
    let typical_amount = options.typical_amount.or(Some(pooled.typical_amount()));
    compare_means(group, other, Comparison { typical_amount, ..options })
}

/// The adjusted results of both groups, whose total stays the same; `None` if too few customers have a value.
///
/// The adjusted sums are linear in the results: those of the parts of a net value add up to its own.
pub fn adjust(samples: [Sample; 2]) -> Option<[AmountStats; 2]> {
    let regression = Regression::fit(samples)?;
    Some(samples.map(|sample| regression.residuals(sample)))
}

fn varies(values: AmountStats) -> bool {
    values.variance() * values.customers as f64 > NEGLIGIBLE_SHARE * values.squares
}

/// Predicts a result's deviation from the overall mean. Both regressors are centred, which makes them orthogonal.
struct Regression {
    covariate_mean: f64,
    /// The share of customers with a value.
    known_share: f64,
    slope: f64,
    /// The mean result of customers with a value, minus that of the others.
    known_gap: f64,
}

impl Regression {
    fn fit([group, other]: [Sample; 2]) -> Option<Self> {
        let results = group.results.plus(other.results);
        let covariate = group.covariate.plus(other.covariate);
        let known = covariate.customers as f64;
        let missing = results.customers as f64 - known;
        if known < CASE_CUSTOMERS_MIN || missing < 0.0 {
            return None;
        }

        let known_sum = group.known_sum + other.known_sum;
        let covariance = (group.products + other.products - covariate.mean() * known_sum) / (known - 1.0);
        let has_missing_case = missing >= CASE_CUSTOMERS_MIN;
        Some(Regression {
            covariate_mean: covariate.mean(),
            known_share: known / (known + missing),
            slope: if varies(covariate) { covariance / covariate.variance() } else { 0.0 },
            known_gap: if has_missing_case {
                known_sum / known - (results.sum - known_sum) / missing
            } else {
                0.0
            },
        })
    }

    fn residuals(&self, sample: Sample) -> AmountStats {
        let Sample { results, covariate, known_sum, products } = sample;
        let customers = results.customers as f64;
        let known = covariate.customers as f64;
        let missing = customers - known;

        // The prediction is `intercept + slope * covariate` with a value, and `fallback` without one.
        let fallback = -self.known_gap * self.known_share;
        let intercept = fallback + self.known_gap - self.slope * self.covariate_mean;
        let predictions = intercept * known + self.slope * covariate.sum + fallback * missing;
        let prediction_squares = intercept.powi(2) * known
            + 2.0 * intercept * self.slope * covariate.sum
            + self.slope.powi(2) * covariate.squares
            + fallback.powi(2) * missing;
        let prediction_products =
            intercept * known_sum + self.slope * products + fallback * (results.sum - known_sum);

        let sum = results.sum - predictions;
        let squares = results.squares - 2.0 * prediction_products + prediction_squares;
        let squares_min =
            sum * sum / customers.max(1.0) + RESIDUAL_SHARE_MIN * results.variance() * customers;
        AmountStats { customers: results.customers, sum, squares: squares.max(squares_min) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::statistics::difference::{DesiredDirection, GroupVerdict};

    fn stats(values: impl Iterator<Item = f64>) -> AmountStats {
        let single = |value: f64| AmountStats { customers: 1, sum: value, squares: value * value };
        values.map(single).fold(AmountStats::default(), AmountStats::plus)
    }

    /// Takes each customer's covariate and result.
    fn sample(customers: impl Iterator<Item = (Option<f64>, f64)> + Clone) -> Sample {
        let known = customers.clone().filter_map(|(covariate, result)| Some((covariate?, result)));
        Sample {
            results: stats(customers.map(|(_, result)| result)),
            covariate: stats(known.clone().map(|(covariate, _)| covariate)),
            known_sum: known.clone().map(|(_, result)| result).sum(),
            products: known.map(|(covariate, result)| covariate * result).sum(),
        }
    }

    #[test]
    fn only_the_noise_remains_and_a_missing_value_has_its_own_mean() {
        // Each value occurs once with a noise of 20, and once with one of -20.
        let group = |values: u32, missing: u32| {
            let known = (0..values).map(|value| (Some(f64::from(value)), 3.0 * f64::from(value)));
            let customers = known.chain((0..missing).map(|_| (None, 500.0)));
            sample(customers.flat_map(|(value, result)| [(value, result + 20.0), (value, result - 20.0)]))
        };

        let [first, second] = adjust([group(40, 5), group(60, 25)]).expect("enough customers");
        assert!((first.mean() - second.mean()).abs() < 1e-9, "{first:?} {second:?}");
        for residuals in [first, second] {
            let mean_square = residuals.squares / residuals.customers as f64 - residuals.mean().powi(2);
            assert!((mean_square - 400.0).abs() < 1e-6, "{residuals:?}");
        }
    }

    #[test]
    fn degenerate_samples_give_no_verdict() {
        type Customer = fn(f64) -> (Option<f64>, f64);
        let verdict = |size: u32, customer: Customer| {
            let samples = [0..size, size..3 * size].map(|range| sample(range.map(f64::from).map(customer)));
            compare_adjusted(samples, DesiredDirection::More.into()).map(|difference| difference.verdict)
        };

        assert_eq!(verdict(9, |number| (Some(number), number)), None, "too few");
        assert_eq!(verdict(100, |number| (None, number)), None, "no values");
        assert_eq!(verdict(100, |number| (Some(number), 0.1)), None, "equal results");
        assert_eq!(
            verdict(100, |number| (Some(number), 0.1 * number)),
            Some(GroupVerdict::Same),
            "a perfect fit"
        );
        assert_eq!(
            verdict(100, |number| (Some(0.1), number % 2.0)),
            Some(GroupVerdict::TooEarly),
            "equal values"
        );
    }
}
