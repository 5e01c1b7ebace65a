//! Affinities: the terms of an offer's log-odds, each a weight times a feature's strength.
//!
//! For the conversion to a probability, see `engine::decision::propensity`.

use crate::{TagNumber, TagValue};

/// Probabilities are held within this and one minus this.
pub const PROBABILITY_MIN: f64 = 1e-6;

/// One term of the log-odds in the lowest model tier.
#[derive(Clone, Debug, PartialEq)]
pub enum Affinity {
    /// `weight * (clamp((x - center) / scale, -4, 4) - mean_logit)`, natural logarithm.
    Number {
        tag: TagNumber,
        /// Log-odds per unit.
        weight: f64,
        /// Where the term is zero.
        center: f64,
        /// One unit, never 0.
        scale: f64,
        /// logit of the mean affinity, 0 for a mean of one half.
        mean_logit: f64,
    },
    /// `weight * (logit x - mean_logit)` of a tag that is a probability.
    Odds {
        tag: TagNumber,
        /// Log-odds per unit.
        weight: f64,
        /// Where the term is zero.
        mean_logit: f64,
    },
    /// `weight` when the tag equals the value, else 0.
    Equals {
        tag: TagNumber,
        /// Log-odds shift.
        weight: f64,
        /// The value, of the tag's type.
        value: TagValue,
    },
}

/// The strength of a curve for a value: `clamp((x - center) / scale, -4, 4) - mean_logit`; `None`: the value is no number.
#[inline]
pub fn strength(value: &TagValue, center: f64, scale: f64, mean_logit: f64) -> Option<f64> {
    Some(((number(value)? - center) / scale).clamp(-4.0, 4.0) - mean_logit)
}

/// A value as a number, if it is one. Whole numbers beyond 2^53 are rounded.
pub fn number(value: &TagValue) -> Option<f64> {
    match value {
        TagValue::Int(int) => Some(*int as f64),
        TagValue::Number(number) => Some(*number),
        _ => None,
    }
}

/// Log-odds of a probability, natural logarithm.
#[inline]
pub fn logit(p: f64) -> f64 {
    let p = p.clamp(PROBABILITY_MIN, 1.0 - PROBABILITY_MIN);
    (p / (1.0 - p)).ln()
}
