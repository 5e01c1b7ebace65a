//! Sorts the stored weights of a playbook's offers into affinities, and purchases that count for a limited time.

use super::{HistoryBody, HistoryFeature, OfferHistory};
use crate::binary_features::TagTest;
use crate::interactions::log_odds;
use playbook::index::affinity::AffinityIndex;
use playbook::{Affinity, Name, Playbook};
use std::collections::HashMap;

#[derive(Debug, Default)]
pub(super) struct Weights {
    pub index: AffinityIndex,
    /// By offer and affinity: the average customer's strength, or `None` if the affinity is no reason.
    pub cause_means: Vec<Vec<Option<f32>>>,
    /// Sorted by offer.
    pub sequels: Vec<Sequel>,
    /// Indices into `sequels`.
    pub sequels_by_product: HashMap<Name, Vec<usize>>,
}

/// An offer that follows the purchase of a product.
#[derive(Debug)]
pub(super) struct Sequel {
    pub offer_ix: usize,
    pub product: Name,
    pub within_days: i32,
    pub weight: f64,
    pub cause_mean: Option<f32>,
}

impl Weights {
    /// `histories` is by offer index. Leaves out the products that the playbook has since excluded from learning.
    pub fn new(playbook: &Playbook, body: &HistoryBody, histories: &[Option<&OfferHistory>]) -> Weights {
        let mut weights = Weights { cause_means: vec![Vec::new(); histories.len()], ..Weights::default() };
        let mut rows = vec![Vec::new(); histories.len()];

        for (offer_ix, history) in histories.iter().enumerate() {
            let Some(history) = history else { continue };
            for (&(feature, weight), place) in history.weights.iter().zip(0..u32::BITS) {
                let weight = log_odds(weight);
                let mean = body.feature_means.as_ref().map_or(0.0, |means| means[feature as usize]);
                let cause_mean =
                    history.details.is_none_or(|details| details.causes >> place & 1 == 1).then_some(mean);

                let affinity = match body.features[feature as usize].clone() {
                    HistoryFeature::Bought(product) | HistoryFeature::BoughtWithin(product, _)
                        if !playbook.is_learnable_product(&product) =>
                    {
                        continue;
                    }
                    HistoryFeature::Tag(_, TagTest::Known) => continue,
                    HistoryFeature::BoughtWithin(product, days) => {
                        weights.add_sequel(Sequel {
                            offer_ix,
                            product,
                            within_days: days.into(),
                            weight,
                            cause_mean,
                        });
                        continue;
                    }
                    HistoryFeature::Bought(product) => Affinity::Bought { product, weight },
                    HistoryFeature::Tag(tag, TagTest::AtLeast(threshold)) => {
                        Affinity::AtLeast { tag, weight, threshold }
                    }
                    HistoryFeature::Tag(tag, TagTest::Is(value)) => Affinity::Equals { tag, weight, value },
                    HistoryFeature::Number { tag, center, scale } => {
                        Affinity::Number { tag, weight, center, scale, mean_logit: 0.0 }
                    }
                };
                rows[offer_ix].push(affinity);
                weights.cause_means[offer_ix].push(cause_mean);
            }
        }
        Weights { index: AffinityIndex::without_slots(&rows), ..weights }
    }

    pub fn has_any_for(&self, offer_ix: usize) -> bool {
        !self.cause_means[offer_ix].is_empty()
            || self.sequels.binary_search_by_key(&offer_ix, |sequel| sequel.offer_ix).is_ok()
    }

    /// An offer's sequels among the `active` ones, which are ascending.
    pub fn sequels_of<'a>(&'a self, offer_ix: usize, active: &[usize]) -> impl Iterator<Item = &'a Sequel> {
        let first = active.partition_point(|ix| self.sequels[*ix].offer_ix < offer_ix);
        active[first..]
            .iter()
            .map(|ix| &self.sequels[*ix])
            .take_while(move |sequel| sequel.offer_ix == offer_ix)
    }

    fn add_sequel(&mut self, sequel: Sequel) {
        self.sequels_by_product.entry(Name::clone(&sequel.product)).or_default().push(self.sequels.len());
        self.sequels.push(sequel);
    }
}
