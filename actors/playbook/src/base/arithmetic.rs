//! Exact arithmetic on decimal amounts that are stored as `f64`.
//!
//! An `f64` identifies a decimal number of up to 15 digits, but the sum of two may miss the decimal sum by a few units in the last place.
//! Correcting each result keeps that error from accumulating, so a sum does not depend on the order of its terms.

/// Results are exact up to 13 digits. The remaining precision tells a rounding error from a number such as 1/3, which is left alone.
const SIGNIFICAND_MAX: f64 = 1e13;
/// Twice the largest relative error of one operation and its operands.
const ERROR_MAX: f64 = 4.0 * f64::EPSILON;
const POWERS_OF_TEN: [f64; 14] = [1e0, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Arithmetic {
    /// Plain floating point, with which decisions before release 0.3 replay.
    Binary,
    /// `0.1 + 0.2 == 0.3`.
    Decimal,
}

impl Arithmetic {
    pub fn sum(self, left: f64, right: f64) -> f64 {
        let sum = left + right;
        self.correct(sum, sum.abs().max(left.abs()).max(right.abs()))
    }

    pub fn product(self, left: f64, right: f64) -> f64 {
        let product = left * right;
        self.correct(product, product.abs())
    }

    pub fn quotient(self, dividend: f64, divisor: f64) -> f64 {
        let quotient = dividend / divisor;
        self.correct(quotient, quotient.abs())
    }

    /// Returns the decimal number within the rounding error of `result`, if there is one. That error is proportional to `magnitude`.
    fn correct(self, result: f64, magnitude: f64) -> f64 {
        if self == Arithmetic::Binary {
            return result;
        }
        // Counts are the most common sums, and a whole number is its own decimal.
        if result == result as i32 as f64 {
            return result + 0.0;
        }
        let Some(scale) = POWERS_OF_TEN.iter().rfind(|scale| magnitude * **scale < SIGNIFICAND_MAX) else {
            return result;
        };
        // Adding zero turns -0 into 0.
        let decimal = (result * scale).round() / scale + 0.0;
        if (decimal - result).abs() <= magnitude * ERROR_MAX { decimal } else { result }
    }
}
