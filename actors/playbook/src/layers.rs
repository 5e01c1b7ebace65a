//! The three layers of eligibility.

use crate::Rule;
use crate::offer::Offer;

/// The three layers of eligibility.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Layer {
    /// May have it.
    Eligible,
    /// Makes sense now.
    Applicable,
    /// Right for them.
    Suitable,
}

impl Layer {
    /// In the order in which they are asked.
    pub const ALL: [Layer; 3] = [Layer::Eligible, Layer::Applicable, Layer::Suitable];

    #[inline]
    pub fn rule(self, offer: &Offer) -> Option<&Rule> {
        match self {
            Layer::Eligible => offer.eligible.as_ref(),
            Layer::Applicable => offer.applicable.as_ref(),
            Layer::Suitable => offer.suitable.as_ref(),
        }
    }
}
