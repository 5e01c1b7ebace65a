//! The customer-independent parts of each offer's value (V) and lever (L), and the formulas to evaluate per decision.

use super::bits::Bits;
use super::rules::reads_the_offer;
use crate::base::sort::SharedSort;
use crate::fields::reads_the_plan;
use crate::offer::Offer;
use std::collections::HashMap;

/// Values beyond this are left to exact arithmetic, which may overflow.
const VALUE_MAX: f64 = 1e30;
/// Values below this are left to exact arithmetic, which may lose them.
const VALUE_MIN: f64 = 1e-30;

/// Into how many bands the offers are divided by their worth.
const BANDS: usize = 16;

/// A factor, classified so that the product can be bounded without computing it.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Factor {
    /// Positive and of ordinary size: its natural logarithm.
    Ordinary(f32),
    /// Zero or below: the product is too, and comes after all that are above.
    NotPositive,
    /// So large or small that it needs exact arithmetic.
    Odd,
}

impl Factor {
    /// Classifies a factor.
    #[inline]
    pub fn of(factor: f64) -> Factor {
        if (VALUE_MIN..VALUE_MAX).contains(&factor) {
            Factor::Ordinary(factor.ln() as f32)
        } else if (-VALUE_MAX..=0.0).contains(&factor) {
            Factor::NotPositive
        } else {
            Factor::Odd
        }
    }

    /// The logarithm as an upper bound: an odd factor may be anything, one that is not positive comes last. In sums, what is
    /// both odd and not positive is not a number, which no bound excludes.
    pub fn ceiling(self) -> f32 {
        match self {
            Factor::Ordinary(logarithm) => logarithm,
            Factor::NotPositive => f32::NEG_INFINITY,
            Factor::Odd => f32::INFINITY,
        }
    }
}

/// V x L by offer.
#[derive(Debug, Default)]
pub struct OfferWorth {
    /// Upper bound of the logarithm of V x L where V is known, else of L alone: with the offer's slack.
    pub ceilings: Box<[f32]>,
    /// Offers whose constant value is so large or small that it needs exact arithmetic.
    pub odd: Bits,
    /// Offers whose value is known and not above 0.
    pub worthless: Bits,
    /// Offers whose value depends on the customer or the context.
    pub varying: Bits,
    /// How many formulas varying offers have; those that read nothing of the offer are shared.
    pub formulas: u32,
    /// By offer, where `varying`: the number of its formula.
    pub formula_of: HashMap<u32, u32>,
    /// All offers in bands of equal size, the highest ceilings first.
    pub bands: Box<[Band]>,
}

/// Offers of similar worth.
#[derive(Debug)]
pub struct Band {
    /// No offer of this band or a later one has a higher ceiling.
    pub ceiling: f32,
    pub offers: Bits,
}

fn bands(ceilings: &[f32]) -> Box<[Band]> {
    // A ceiling that is not a number excludes nobody.
    let ceiling =
        |offer: u32| Some(ceilings[offer as usize]).filter(|it| !it.is_nan()).unwrap_or(f32::INFINITY);
    let mut order: Vec<u32> = (0..ceilings.len() as u32).collect();
    order.shared_sort_by(|a, b| ceiling(*b).total_cmp(&ceiling(*a)));
    let band = |members: &[u32]| {
        let mut offers = Bits::none(ceilings.len());
        members.iter().for_each(|offer| offers.insert(*offer));
        Band { ceiling: ceiling(members[0]), offers }
    };
    order.chunks(ceilings.len().div_ceil(BANDS).max(1)).map(band).collect()
}

impl OfferWorth {
    /// Reads the offers' values and levers.
    pub fn of(offers: &[Offer], slack: &[f32]) -> OfferWorth {
        let [mut odd, mut worthless, mut varying] = [(); 3].map(|()| Bits::none(offers.len()));
        let mut numbers: HashMap<&str, u32> = HashMap::new();
        let mut formulas = 0;
        let mut formula_of = HashMap::new();
        let mut ceilings = Vec::with_capacity(offers.len());
        for (ix, offer) in offers.iter().enumerate() {
            let ix = ix as u32;
            let lever = Factor::of(offer.lever_factor()).ceiling() + slack[ix as usize];
            let constant = match &offer.value {
                None => Some(0.0),
                Some(formula) => formula.constant(),
            };
            match (constant, &offer.value) {
                (Some(value), _) if value <= 0.0 => {
                    worthless.insert(ix);
                    ceilings.push(f32::NEG_INFINITY);
                }
                (Some(value), _) => {
                    if Factor::of(value) == Factor::Odd {
                        odd.insert(ix);
                    }
                    ceilings.push(Factor::of(value).ceiling() + lever);
                }
                (None, Some(formula)) => {
                    let is_own = reads_the_offer(formula.reads_context()) || reads_the_plan(formula, offer);
                    let shared = (!is_own).then_some(formula.text());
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
        OfferWorth {
            bands: bands(&ceilings),
            ceilings: ceilings.into(),
            odd,
            worthless,
            varying,
            formulas,
            formula_of,
        }
    }

    /// Bytes on the heap.
    pub fn bytes(&self) -> usize {
        self.ceilings.len() * 4 + self.bands.len() * self.ceilings.len() / 8 + self.formula_of.len() * 16
    }
}
