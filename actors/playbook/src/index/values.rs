//! The customer-independent parts of each offer's value (V) and lever (L), and the formulas to evaluate per decision.

use super::affinity::AffinityIndex;
use super::bits::Bits;
use super::rows::Rows;
use super::rules::depends_on_offer;
use crate::offer::Offer;
use std::collections::HashMap;

/// Values beyond this are left to exact arithmetic, which may overflow.
const VALUE_MAX: f64 = 1e30;
/// Values below this are left to exact arithmetic, which may underflow.
const VALUE_MIN: f64 = 1e-30;

/// A factor, classified so that the product can be bounded without computing it.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Factor {
    /// Positive and of ordinary size: its natural logarithm.
    Ordinary(f32),
    /// Zero or negative, so the product ranks below all positive ones.
    NotPositive,
    /// So large or small that it needs exact arithmetic.
    Extreme,
}

impl Factor {
    #[inline]
    pub fn classify(factor: f64) -> Factor {
        if (VALUE_MIN..VALUE_MAX).contains(&factor) {
            Factor::Ordinary(factor.ln() as f32)
        } else if (-VALUE_MAX..=0.0).contains(&factor) {
            Factor::NotPositive
        } else {
            Factor::Extreme
        }
    }

    /// An upper bound on the logarithm: infinite for an extreme factor, and negative infinity for a non-positive one. The sum of the two is
    /// NaN, which is never pruned.
    pub fn ceiling(self) -> f32 {
        match self {
            Factor::Ordinary(logarithm) => logarithm,
            Factor::NotPositive => f32::NEG_INFINITY,
            Factor::Extreme => f32::INFINITY,
        }
    }
}

/// V x L by offer.
#[derive(Debug, Default)]
pub struct ValueIndex {
    /// Offers whose constant value is so large or small that it needs exact arithmetic.
    pub extreme: Bits,
    /// Offers whose value is constant and not positive.
    pub non_positive: Bits,
    /// Offers whose value depends on the customer or the context.
    pub varying: Bits,
    /// The number of distinct formulas of `varying` offers. Formulas that do not read the offer are shared.
    pub formulas: u32,
    /// The formula number of each `varying` offer.
    pub formula_of: HashMap<u32, u32>,
    /// Whether any offer [replaces](Offer::replaces_family) others. The rows have its whole value.
    pub has_replacements: bool,
    /// All offers, the most valuable first.
    pub rows: Rows,
    /// By offer: its row's ceiling, or infinity if it has affinities or a varying value. Empty if most offers have.
    pub plain_ceilings: Box<[f32]>,
}

impl ValueIndex {
    /// Reads the offers' values and levers.
    pub fn new(offers: &[Offer], affinity: &AffinityIndex) -> ValueIndex {
        let [mut extreme, mut non_positive, mut varying] = [(); 3].map(|()| Bits::empty(offers.len()));
        let mut numbers: HashMap<&str, u32> = HashMap::new();
        let mut formulas = 0;
        let mut formula_of = HashMap::new();
        let mut ceilings = Vec::with_capacity(offers.len());
        for (ix, offer) in offers.iter().enumerate() {
            let ix = ix as u32;
            let lever = Factor::classify(offer.lever_factor()).ceiling() + affinity.slack[ix as usize];
            let constant = match &offer.value {
                None => Some(0.0),
                Some(formula) => formula.constant(),
            };
            match (constant, &offer.value) {
                (Some(value), _) if value <= 0.0 => {
                    non_positive.insert(ix);
                    ceilings.push(f32::NEG_INFINITY);
                }
                (Some(value), _) => {
                    if Factor::classify(value) == Factor::Extreme {
                        extreme.insert(ix);
                    }
                    ceilings.push(Factor::classify(value).ceiling() + lever);
                }
                (None, Some(formula)) => {
                    let is_offer_specific = depends_on_offer(formula.reads_context());
                    let shared = (!is_offer_specific).then_some(formula.text());
                    let number = match shared.and_then(|text| numbers.get(text)) {
                        Some(number) => *number,
                        None => {
                            formulas += 1;
                            numbers.extend(shared.map(|text| (text, formulas - 1)));
                            formulas - 1
                        }
                    };
                    formula_of.insert(ix, number);
                    varying.insert(ix);
                    ceilings.push(lever);
                }
                (None, None) => unreachable!("an offer without a formula has a known value"),
            }
        }

        let rows = Rows::new(&ceilings, affinity);
        for (ix, ceiling) in (0..).zip(&mut ceilings) {
            if varying.contains(ix) || affinity.exact_row(ix).next().is_some() {
                *ceiling = f32::INFINITY;
            }
        }
        if 2 * ceilings.iter().filter(|ceiling| **ceiling == f32::INFINITY).count() > offers.len() {
            ceilings.clear();
        }

        ValueIndex {
            rows,
            has_replacements: offers.iter().any(Offer::replaces_family),
            plain_ceilings: ceilings.into(),
            extreme,
            non_positive,
            varying,
            formulas,
            formula_of,
        }
    }
}
