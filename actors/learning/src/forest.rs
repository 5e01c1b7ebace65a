//! The fallback for the second model tier: boosted trees that predict acceptance.
//!
//! They start from the playbook's prediction and split on customer features and on the offer's id, family and group. So they
//! generalise to new offers and capture feature interactions. They share no weights with the second tier, and fail independently
//! of it.

use crate::binary_features::BinaryFeature;
use crate::boosting::{FEATURE_SET_MAX, FeatureSet, Tree};
use playbook::base::value::Name;
use playbook::offer::Offer;
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

/// A binary feature of an offer.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum OfferFeature {
    /// The offer is in this group.
    Group(Name),
    /// The offer is in this family.
    Family(Name),
    /// The offer has this id.
    Offer(Name),
}

/// Boosted trees for log-odds.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Forest {
    /// The customer features.
    pub features: Vec<BinaryFeature>,
    /// The offer features, numbered after the customer features.
    pub offers: Vec<OfferFeature>,
    pub trees: Vec<Tree>,
    /// The number of training examples.
    #[serde(rename = "learned_from")]
    pub training_size: u64,
}

/// The indices of an offer's active features.
pub type OfferFeatures = SmallVec<u16, 3>;

impl Forest {
    pub fn feature_count(&self) -> usize {
        self.features.len() + self.offers.len()
    }

    pub fn features_for(&self, offer: &Name, family: &Name, group: &Name) -> OfferFeatures {
        let index_of = |feature| self.offers.iter().position(|other| *other == feature);
        let indices = features_of(offer, family, group).into_iter().filter_map(index_of);
        indices.map(|index| (self.features.len() + index) as u16).collect()
    }

    /// An offer's active features.
    pub fn offer_features(&self, offer: &Offer) -> OfferFeatures {
        self.features_for(&offer.id, &offer.family, &offer.group)
    }

    /// The log-odds shift for a customer and an offer.
    pub fn predict(&self, feature_set: &FeatureSet) -> f64 {
        self.trees.iter().map(|tree| tree.predict(feature_set)).sum()
    }

    /// Decomposes the prediction: calls `visit` with every customer feature on the path and its share.
    /// Returns the remainder: the intercept and the offer's share.
    pub fn contributions(&self, feature_set: &FeatureSet, mut visit: impl FnMut(&BinaryFeature, f64)) -> f64 {
        let mut remainder = 0.0;
        for tree in &self.trees {
            let mut offer_share = 0.0;
            let root_value = tree.contributions(feature_set, |feature, share| {
                match self.features.get(usize::from(feature)) {
                    Some(feature) => visit(feature, share),
                    None => offer_share += share,
                }
            });
            remainder += root_value + offer_share;
        }
        remainder
    }

    /// Validates a forest that was read from the store.
    pub fn is_valid(&self) -> bool {
        let feature_count = self.feature_count();
        feature_count <= FEATURE_SET_MAX && self.trees.iter().all(|tree| tree.is_valid(feature_count))
    }
}

pub fn features_of(offer: &Name, family: &Name, group: &Name) -> [OfferFeature; 3] {
    [
        OfferFeature::Group(Name::clone(group)),
        OfferFeature::Family(Name::clone(family)),
        OfferFeature::Offer(Name::clone(offer)),
    ]
}
