//! The three layers of eligibility.

use crate::Rule;
use crate::offer::Offer;

/// One of an offer's three rules.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Layer {
    /// Whether the customer may have the offer.
    Eligible,
    /// Whether the offer is relevant now.
    Applicable,
    /// Whether the offer is in the customer's interest.
    Suitable,
}

impl Layer {
    /// All layers, in evaluation order.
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
