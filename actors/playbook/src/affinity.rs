//! Affinities: the terms of an offer's log-odds, each a weight times a feature's strength.
//!
//! For the conversion to a probability, see `engine::decision::ranking::propensity`.

use crate::{Name, TagNumber, TagValue};

/// Probabilities are clamped to `[PROBABILITY_MIN, 1 - PROBABILITY_MIN]`.
pub const PROBABILITY_MIN: f64 = 1e-6;

/// One term of the log-odds in the lowest model tier.
#[derive(Clone, Debug, PartialEq)]
pub enum Affinity {
    /// `weight * (clamp((x - center) / scale, -4, 4) - mean_logit)`, natural logarithm.
    Number {
        tag: TagNumber,
        /// Log-odds per unit.
        weight: f64,
        /// The value subtracted from the tag before scaling.
        center: f64,
        /// The size of one unit. Never 0.
        scale: f64,
        /// logit of the mean affinity, 0 for a mean of one half.
        mean_logit: f64,
    },
    /// `weight * (logit x - mean_logit)` of a tag that is a probability.
    Odds {
        tag: TagNumber,
        /// Log-odds per unit.
        weight: f64,
        /// The log-odds at which the term is zero.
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
    /// `weight` when the tag is a number that reaches the threshold, else 0. Only learned.
    AtLeast { tag: TagNumber, weight: f64, threshold: f64 },
    /// `weight` when the product is among the customer's latest purchases, else 0.
    Bought { product: Name, weight: f64 },
}

/// The source of a contribution to the log-odds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Term<'a> {
    Tag(TagNumber),
    /// A product that the customer bought.
    Purchase(&'a str),
    /// A labelled term that belongs to neither, such as an offer's popularity.
    Named(&'static str),
}

impl Affinity {
    /// The tag that it reads, if any.
    pub fn tag(&self) -> Option<TagNumber> {
        match self {
            Affinity::Number { tag, .. }
            | Affinity::Odds { tag, .. }
            | Affinity::Equals { tag, .. }
            | Affinity::AtLeast { tag, .. } => Some(*tag),
            Affinity::Bought { .. } => None,
        }
    }

    pub(crate) fn weight(&self) -> f64 {
        match self {
            Affinity::Number { weight, .. }
            | Affinity::Odds { weight, .. }
            | Affinity::Equals { weight, .. }
            | Affinity::AtLeast { weight, .. }
            | Affinity::Bought { weight, .. } => *weight,
        }
    }
}

/// Computes `clamp((x - center) / scale, -4, 4) - mean_logit`; `None` if the value is not numeric.
#[inline]
pub fn feature_strength(value: &TagValue, center: f64, scale: f64, mean_logit: f64) -> Option<f64> {
    Some(((tag_as_f64(value)? - center) / scale).clamp(-4.0, 4.0) - mean_logit)
}

/// Converts a numeric value to `f64`. Integers beyond 2^53 are rounded.
pub fn tag_as_f64(value: &TagValue) -> Option<f64> {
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
