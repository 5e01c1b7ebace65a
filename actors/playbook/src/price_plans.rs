//! Personal price plans: volume, price and duration.
//!
//! Amounts are fixed-point integers, counted in *parts* such as 0.1 GB or a cent, so that presented, billed and reported amounts
//! agree. For evaluation, see `engine::decision::price_plan`.

use super::Formula;
use crate::base::value::Name;

/// A kind of plan: the formulas that make one for each customer.
#[derive(Debug)]
pub struct PricePlan {
    pub id: Name,
    /// What its volume is counted in, such as `GB`.
    pub unit: Name,
    /// How much it holds.
    pub volume: BoundedNumber,
    /// What it costs for the whole time, in the currency's smallest parts. May read `c.volume`.
    pub price: BoundedNumber,
    /// ISO 4217 code.
    pub currency: Name,
    /// It is valid this long, from the decision that first offered it.
    pub lasts_ms: i64,
    /// It can be accepted this long after that decision.
    pub accept_within_ms: i64,
}

/// A number by formula, rounded and kept within bounds. Its parts are tenths, hundredths and so on of its unit.
#[derive(Debug)]
pub struct BoundedNumber {
    /// The exact number, in the unit.
    pub formula: Formula,
    /// The precision: a part is 10^-decimals of the unit.
    pub decimals: u8,
    /// What it is rounded to a multiple of, in parts.
    pub step: i64,
    pub rounding: Rounding,
    /// The least there is, in parts.
    pub min: i64,
    /// The most there is, in parts.
    pub max: i64,
    pub outside: OutOfBounds,
}

/// How a number becomes a multiple of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rounding {
    /// The multiple not below it.
    Up,
    /// The multiple not above it.
    Down,
    /// The nearest; halfway, the one above.
    HalfUp,
}

/// What becomes of a number outside its bounds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OutOfBounds {
    /// There is no such plan.
    Refuse,
    /// It becomes the nearest bound.
    Clamp,
}

/// Amounts of more parts than this are refused: up to here a double holds every whole number, and sums of a few do not overflow.
pub const PARTS_MAX: i64 = 1_000_000_000_000_000;

/// Tolerance for snapping a quotient to an integer or a half. Floating-point error is far smaller.
const NEAR: f64 = 1e-9;

impl BoundedNumber {
    /// The amount in parts; `None` when it lies outside and such plans are refused.
    pub fn parts_of(&self, exact: f64) -> Option<i64> {
        let steps = exact * 10f64.powi(i32::from(self.decimals)) / self.step as f64;
        let rounded = match self.rounding {
            Rounding::Up => settled(steps, 1.0).ceil(),
            Rounding::Down => settled(steps, 1.0).floor(),
            Rounding::HalfUp => (settled(steps, 2.0) + 0.5).floor(),
        };
        let parts = rounded * self.step as f64;
        match self.outside {
            OutOfBounds::Clamp => Some(parts.clamp(self.min as f64, self.max as f64) as i64),
            OutOfBounds::Refuse => {
                (self.min as f64..=self.max as f64).contains(&parts).then_some(parts as i64)
            }
        }
    }

    /// So many parts in the unit: the double nearest to the decimal number.
    pub fn in_unit(&self, parts: i64) -> f64 {
        in_unit(parts, self.decimals)
    }
}

/// So many parts of 10^-decimals: the double nearest to the decimal number.
pub fn in_unit(parts: i64, decimals: u8) -> f64 {
    parts as f64 / 10f64.powi(i32::from(decimals))
}

/// Snaps a number to a multiple of 1 / `grain` if it differs only by floating-point error.
fn settled(number: f64, grain: f64) -> f64 {
    let whole = (number * grain).round();
    match (number * grain - whole).abs() <= NEAR * whole.abs().max(1.0) {
        true => whole / grain,
        false => number,
    }
}

/// Decimals of a currency's smallest part (ISO 4217); two for those not listed.
pub fn currency_decimals(currency: &str) -> u8 {
    match currency {
        "BIF" | "CLP" | "DJF" | "GNF" | "ISK" | "JPY" | "KMF" | "KRW" | "PYG" | "RWF" | "UGX" | "UYI"
        | "VND" | "VUV" | "XAF" | "XOF" | "XPF" => 0,
        "BHD" | "IQD" | "JOD" | "KWD" | "LYD" | "OMR" | "TND" => 3,
        "CLF" | "UYW" => 4,
        _ => 2,
    }
}

/// A number as whole parts with the fewest decimals, at most `decimals_max`; `None` when it has more.
pub fn parts_with_decimals(number: f64, decimals_max: u8) -> Option<(i64, u8)> {
    (0..=decimals_max).find_map(|decimals| Some((exact_parts(number, decimals)?, decimals)))
}

/// A number as whole parts of 10^-decimals; `None` when it is no whole count of them, or too many.
pub fn exact_parts(number: f64, decimals: u8) -> Option<i64> {
    let parts = number * 10f64.powi(i32::from(decimals));
    let whole = parts.round();
    let is_whole = (parts - whole).abs() <= NEAR * whole.abs().max(1.0);
    (is_whole && whole.abs() <= PARTS_MAX as f64).then_some(whole as i64)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Dictionary;
    use crate::rules::Scope;

    fn measure(step: i64, decimals: u8, rounding: Rounding) -> BoundedNumber {
        let formula = Formula::number("1", &Scope::new(&Dictionary::default())).expect("a formula");
        BoundedNumber { formula, decimals, step, rounding, min: 0, max: 1_000, outside: OutOfBounds::Refuse }
    }

    #[test]
    fn amounts_are_rounded_as_written_on_paper() {
        let check = |exact: f64, step: i64, expected: [i64; 3]| {
            let all = [Rounding::Down, Rounding::HalfUp, Rounding::Up];
            let rounded = all.map(|rounding| measure(step, 1, rounding).parts_of(exact));
            assert_eq!(rounded, expected.map(Some), "{exact} in steps of {step} tenths");
        };
        check((2.2 + 2.3 + 2.4) / 3.0, 1, [23, 23, 23]);
        check(0.1 + 0.2, 1, [3, 3, 3]);
        check(2.25, 1, [22, 23, 23]);
        check(2.249, 1, [22, 22, 23]);
        check(2.34, 5, [20, 25, 25]);
        check(2.25, 5, [20, 25, 25]);
        check(0.0, 5, [0, 0, 0]);
    }

    #[test]
    fn what_lies_outside_is_refused_or_becomes_the_bound() {
        let check = |exact: f64, refused: Option<i64>, clamped: i64| {
            let within =
                |outside| BoundedNumber { min: 5, max: 90, outside, ..measure(2, 0, Rounding::HalfUp) };
            assert_eq!(within(OutOfBounds::Refuse).parts_of(exact), refused, "{exact}");
            assert_eq!(within(OutOfBounds::Clamp).parts_of(exact), Some(clamped), "{exact}");
        };
        check(6.0, Some(6), 6);
        check(4.0, None, 5);
        check(-1e300, None, 5);
        check(90.0, Some(90), 90);
        check(91.0, None, 90);
        check(1e300, None, 90);
    }

    #[test]
    fn steps_and_bounds_are_decimals() {
        let check = |number: f64, expected: Option<(i64, u8)>| {
            assert_eq!(parts_with_decimals(number, 6), expected, "{number}");
        };
        check(0.1, Some((1, 1)));
        check(0.25, Some((25, 2)));
        check(5.0, Some((5, 0)));
        check(1.0 / 3.0, None);
        check(1e16, None);
        assert_eq!(exact_parts(4.99, 2), Some(499));
        assert_eq!(exact_parts(4.995, 2), None);
        assert_eq!([in_unit(23, 1), in_unit(230, 2), in_unit(7, 0)], [2.3, 2.3, 7.0]);
    }
}
