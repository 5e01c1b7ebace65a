//! Personal price plans: volume, price and duration.
//!
//! Amounts are fixed-point integers, counted in minor units such as 0.1 GB or a cent, so that presented, billed and reported amounts agree.
//! For evaluation, see `engine::decision::price_plan`.

use super::Formula;
use crate::base::value::Name;

/// The formulas that compute a personal plan for each customer.
#[derive(Debug)]
pub struct PricePlan {
    pub id: Name,
    /// The unit of the volume, such as `GB`.
    pub unit: Name,
    pub volume: BoundedNumber,
    /// The price for the entire duration, in minor currency units. May read `c.volume`.
    pub price: BoundedNumber,
    /// ISO 4217 code.
    pub currency: Name,
    /// The plan's validity, counted from the decision that first offered it.
    pub duration_ms: i64,
    /// The acceptance window, counted from the same decision.
    pub accept_within_ms: i64,
}

/// A formula's result, rounded and bounded as a fixed-point amount.
#[derive(Debug)]
pub struct BoundedNumber {
    /// Computes the unrounded amount, in whole units.
    pub formula: Formula,
    /// The precision: a minor unit is 10^-decimals of the unit.
    pub decimals: u8,
    /// The rounding step, in minor units.
    pub step: i64,
    pub rounding: Rounding,
    /// The lower bound, in minor units.
    pub min: i64,
    /// The upper bound, in minor units.
    pub max: i64,
    pub on_out_of_bounds: OutOfBounds,
}

/// The mode for rounding to a multiple of the step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rounding {
    /// Towards positive infinity.
    Up,
    /// Towards negative infinity.
    Down,
    /// To the nearest multiple, with ties rounded up.
    HalfUp,
}

/// How to handle a number outside its bounds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OutOfBounds {
    /// Do not offer the plan.
    Refuse,
    /// Use the nearest bound.
    Clamp,
}

/// The largest amount in minor units. Up to this, an `f64` represents every integer, and small sums do not overflow.
pub const MINOR_UNITS_MAX: i64 = 1_000_000_000_000_000;

/// Tolerance for snapping a quotient to an integer or a half. Floating-point error is far smaller.
const SNAP_TOLERANCE: f64 = 1e-9;

impl BoundedNumber {
    /// Rounds an amount to minor units; `None` if it is out of bounds and is not clamped.
    pub fn round_to_minor_units(&self, exact: f64) -> Option<i64> {
        let steps = exact * 10f64.powi(i32::from(self.decimals)) / self.step as f64;
        let rounded = match self.rounding {
            Rounding::Up => snap(steps, 1.0).ceil(),
            Rounding::Down => snap(steps, 1.0).floor(),
            Rounding::HalfUp => (snap(steps, 2.0) + 0.5).floor(),
        };
        let minor_units = rounded * self.step as f64;
        match self.on_out_of_bounds {
            OutOfBounds::Clamp => Some(minor_units.clamp(self.min as f64, self.max as f64) as i64),
            OutOfBounds::Refuse => {
                (self.min as f64..=self.max as f64).contains(&minor_units).then_some(minor_units as i64)
            }
        }
    }

    /// Converts minor units to whole units, as the nearest `f64`.
    pub fn to_major_units(&self, minor_units: i64) -> f64 {
        to_major_units(minor_units, self.decimals)
    }
}

/// Returns `minor_units / 10^decimals` as the nearest `f64`.
pub fn to_major_units(minor_units: i64, decimals: u8) -> f64 {
    minor_units as f64 / 10f64.powi(i32::from(decimals))
}

/// Snaps a number to a multiple of 1 / `grain` if it differs only by floating-point error.
fn snap(number: f64, grain: f64) -> f64 {
    let whole = (number * grain).round();
    if (number * grain - whole).abs() <= SNAP_TOLERANCE * whole.abs().max(1.0) {
        whole / grain
    } else {
        number
    }
}

/// The decimals of a currency's minor unit (ISO 4217). Defaults to two.
pub fn currency_decimals(currency: &str) -> u8 {
    match currency {
        "BIF" | "CLP" | "DJF" | "GNF" | "ISK" | "JPY" | "KMF" | "KRW" | "PYG" | "RWF" | "UGX" | "UYI"
        | "VND" | "VUV" | "XAF" | "XOF" | "XPF" => 0,
        "BHD" | "IQD" | "JOD" | "KWD" | "LYD" | "OMR" | "TND" => 3,
        "CLF" | "UYW" => 4,
        _ => 2,
    }
}

/// Converts a number to fixed point with the fewest decimals; `None` if it needs more than `decimals_max`.
pub fn to_shortest_fixed_point(number: f64, decimals_max: u8) -> Option<(i64, u8)> {
    (0..=decimals_max).find_map(|decimals| Some((exact_minor_units(number, decimals)?, decimals)))
}

/// Converts a number to minor units of 10^-decimals; `None` if the result is inexact or too large.
pub fn exact_minor_units(number: f64, decimals: u8) -> Option<i64> {
    let minor_units = number * 10f64.powi(i32::from(decimals));
    let whole = minor_units.round();
    let is_whole = (minor_units - whole).abs() <= SNAP_TOLERANCE * whole.abs().max(1.0);
    (is_whole && whole.abs() <= MINOR_UNITS_MAX as f64).then_some(whole as i64)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Dictionary;
    use crate::rules::Scope;

    fn bounded_number(step: i64, decimals: u8, rounding: Rounding) -> BoundedNumber {
        let formula = Formula::number("1", &Scope::new(&Dictionary::default())).expect("a formula");
        BoundedNumber {
            formula,
            decimals,
            step,
            rounding,
            min: 0,
            max: 1_000,
            on_out_of_bounds: OutOfBounds::Refuse,
        }
    }

    #[test]
    fn amounts_round_like_decimals() {
        let check = |exact: f64, step: i64, expected: [i64; 3]| {
            let all = [Rounding::Down, Rounding::HalfUp, Rounding::Up];
            let rounded = all.map(|rounding| bounded_number(step, 1, rounding).round_to_minor_units(exact));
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
    fn out_of_bounds_amounts_are_refused_or_clamped() {
        let check = |exact: f64, refused: Option<i64>, clamped: i64| {
            let bounded = |policy| BoundedNumber {
                min: 5,
                max: 90,
                on_out_of_bounds: policy,
                ..bounded_number(2, 0, Rounding::HalfUp)
            };
            assert_eq!(bounded(OutOfBounds::Refuse).round_to_minor_units(exact), refused, "{exact}");
            assert_eq!(bounded(OutOfBounds::Clamp).round_to_minor_units(exact), Some(clamped), "{exact}");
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
            assert_eq!(to_shortest_fixed_point(number, 6), expected, "{number}");
        };
        check(0.1, Some((1, 1)));
        check(0.25, Some((25, 2)));
        check(5.0, Some((5, 0)));
        check(1.0 / 3.0, None);
        check(1e16, None);
        assert_eq!(exact_minor_units(4.99, 2), Some(499));
        assert_eq!(exact_minor_units(4.995, 2), None);
        assert_eq!([to_major_units(23, 1), to_major_units(230, 2), to_major_units(7, 0)], [2.3, 2.3, 7.0]);
    }
}
