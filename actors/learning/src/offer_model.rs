//! A learned tier, laid out to score the offers of one playbook.
//!
//! It adds linear weights (`offer_weights`) or trees to an offer's prior, affinities and history. An offer with an imported model gets
//! only a calibration, since that model already accounts for the customer's tags.

use crate::binary_features::{BinaryFeature, active_features};
use crate::boosting::FeatureSet;
use crate::forest::{Forest, OfferFeatures};
use crate::interactions::InteractionTable;
use crate::offer_weights::{ActiveWeights, OfferWeights};
use crate::pinned_priors::PinnedPrior;
use crate::platt::{ImportedCalibration, Line};
use crate::priors::PriorColumns;
use crate::tiers::Scorer;
use playbook::affinity::logit;
use playbook::base::value::Name;
use playbook::offer::Offer;
use playbook::{Playbook, TagNumber, TagValue};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A learned model for one playbook.
#[derive(Clone, Debug, PartialEq)]
pub struct OfferModel {
    table: Arc<InteractionTable>,
    scorer: Scorer,
    weights: OfferWeights,
    /// The playbook's priors.
    priors: PriorColumns,
    /// By offer index: its features for the trees.
    offer_features: Box<[OfferFeatures]>,
    /// The number of outcomes, by offer index. Empty if the table has no such counts.
    outcomes_by_offer: Box<[u32]>,
    /// By offer index: the pinned priors that differ from the playbook's.
    pinned_priors: BTreeMap<usize, PinnedPrior>,
    /// By offer index.
    imported: BTreeMap<usize, ImportedCalibration>,
}

/// A customer's active features.
#[derive(Clone, Debug, Default)]
pub struct CustomerFeatures {
    weights: ActiveWeights,
    /// The active features as a bit set, for trees.
    feature_set: FeatureSet,
    /// Calibrates the history's log-odds for the channel.
    history: Line,
}

impl CustomerFeatures {
    /// The factor of the history's contributions.
    #[inline]
    pub fn history_slope(&self) -> f64 {
        self.history.slope
    }
}

impl OfferModel {
    /// Lays out the parts of a table that `scorer` needs, for the playbook's offers.
    pub fn new(playbook: &Playbook, table: Arc<InteractionTable>, scorer: Scorer) -> OfferModel {
        let touchpoints = table.supplement.touchpoints.iter().filter(|_| scorer == Scorer::Touchpoint);
        let forest = table.supplement.forest.as_ref().filter(|_| scorer == Scorer::Trees);
        let offer_features = forest.map_or_else(Box::default, |forest| {
            playbook.offers.iter().map(|offer| forest.offer_features(offer)).collect()
        });
        let pinned_priors = playbook.offers.iter().enumerate().filter_map(|(ix, offer)| {
            Some((ix, table.pinned_prior(&offer.id).filter(|pinned| pinned.differs_from(offer))?.clone()))
        });

        OfferModel {
            scorer,
            weights: OfferWeights::new(playbook, &table, touchpoints),
            priors: PriorColumns::declared(playbook),
            offer_features,
            outcomes_by_offer: count_outcomes_by_offer(playbook, &table),
            pinned_priors: pinned_priors.collect(),
            imported: ImportedCalibration::by_offer(playbook, &table),
            table,
        }
    }

    /// The model's tier.
    pub fn scorer(&self) -> Scorer {
        self.scorer
    }

    /// The number of outcomes behind the model's scores in a channel.
    #[inline]
    pub fn outcomes(&self, channel: &str) -> u64 {
        let touchpoint =
            || self.table.supplement.touchpoints.get(channel).map_or(0, |touchpoint| touchpoint.outcomes);
        if self.scorer == Scorer::Touchpoint { touchpoint() } else { self.table.body.outcomes }
    }

    /// The number of outcomes of an offer, if the table has such counts.
    #[inline]
    pub fn offer_outcome_count(&self, offer_ix: usize) -> Option<u32> {
        self.outcomes_by_offer.get(offer_ix).copied()
    }

    /// Evaluates the model's features for a customer.
    pub fn customer_features<'a>(
        &self,
        channel: &str,
        tag: impl FnMut(TagNumber) -> Option<&'a TagValue>,
    ) -> CustomerFeatures {
        if let Some(forest) = self.forest() {
            let feature_set = active_features(&forest.features, channel, tag).into_iter().collect();
            return CustomerFeatures { feature_set, ..CustomerFeatures::default() };
        }

        let extension = self.table.supplement.extension.as_ref();
        let history = extension.and_then(|extension| extension.history_lines.get(channel));
        CustomerFeatures {
            weights: self.weights.active(channel, tag),
            feature_set: FeatureSet::default(),
            history: history.copied().unwrap_or_default(),
        }
    }

    /// The worst case for scoring: all features are active.
    pub(super) fn all_active(&self) -> CustomerFeatures {
        let feature_count = self.forest().map_or(0, |forest| forest.features.len());
        CustomerFeatures {
            weights: self.weights.all_active(),
            feature_set: (0..feature_count as u16).collect(),
            history: Line::default(),
        }
    }

    /// The factor of an offer's affinities: 1, unless they are an imported model's score.
    #[inline]
    pub fn affinity_slope(&self, offer_ix: usize, channel: &str) -> f64 {
        self.imported.get(&offer_ix).map_or(1.0, |imported| imported.in_channel(channel).slope)
    }

    /// The log-odds of an acceptance, given the `terms` of affinities and history, each multiplied by its slope.
    pub fn logit(
        &self,
        (offer, offer_ix, channel): (&Offer, usize, &str),
        customer: &CustomerFeatures,
        terms: impl Iterator<Item = f64>,
    ) -> f64 {
        if let Some(forest) = self.forest().filter(|_| !self.imported.contains_key(&offer_ix)) {
            let baseline = terms.fold(self.prior_logit(offer, offer_ix, channel), |sum, term| sum + term);
            return baseline + forest.predict(&self.feature_set(offer_ix, customer));
        }

        let baseline = self.baseline_logit(offer, offer_ix, channel, customer);
        let mut logit = terms.fold(baseline, |sum, term| sum + term);
        self.contributions(offer_ix, customer, |_, weight| logit += weight);
        logit
    }

    /// An offer's baseline log-odds in a channel: the playbook's prior plus the learned customer-independent terms.
    pub fn baseline_logit(
        &self,
        offer: &Offer,
        offer_ix: usize,
        channel: &str,
        customer: &CustomerFeatures,
    ) -> f64 {
        if let Some(imported) = self.imported.get(&offer_ix) {
            return imported.in_channel(channel).apply(logit(offer.prior_default));
        }

        let prior_logit = self.prior_logit(offer, offer_ix, channel);
        let Some(forest) = self.forest() else {
            return self.weights.add_baseline(
                prior_logit + customer.history.intercept,
                offer_ix,
                &customer.weights,
            );
        };
        let mut channel_effect = 0.0;
        let baseline = forest.contributions(&self.feature_set(offer_ix, customer), |feature, share| {
            channel_effect += if feature.tag().is_none() { share } else { 0.0 };
        });
        prior_logit + baseline + channel_effect
    }

    /// Calls `visit` with each tag's contribution to an offer's log-odds.
    pub fn contributions(
        &self,
        offer_ix: usize,
        customer: &CustomerFeatures,
        mut visit: impl FnMut(TagNumber, f64),
    ) {
        if self.imported.contains_key(&offer_ix) {
            return;
        }
        let Some(forest) = self.forest() else {
            return self.weights.contributions(offer_ix, &customer.weights, visit);
        };

        let mut by_tag: BTreeMap<u32, f64> = BTreeMap::new();
        forest.contributions(&self.feature_set(offer_ix, customer), |feature, share| {
            if let Some(tag) = feature.tag() {
                *by_tag.entry(tag.0).or_default() += share;
            }
        });
        by_tag.into_iter().for_each(|(tag, share)| visit(TagNumber(tag), share));
    }

    /// Like [`Self::contributions`], without the weights that all offers share. Trees have no such part.
    pub fn own_contributions(
        &self,
        offer_ix: usize,
        customer: &CustomerFeatures,
        visit: impl FnMut(TagNumber, f64),
    ) {
        if self.forest().is_some() || self.imported.contains_key(&offer_ix) {
            self.contributions(offer_ix, customer, visit);
        } else {
            self.weights.own_contributions(offer_ix, &customer.weights, visit);
        }
    }

    /// Approximates [`OfferModel::logit`] of a linear tier without `terms`, for all offers but those with a pinned prior or an imported
    /// model. Returns a bound on the error.
    pub fn fill(&self, channel: &str, customer: &CustomerFeatures, logits: &mut [f32]) -> f32 {
        for (logit, prior) in logits.iter_mut().zip(self.priors.column(channel)) {
            *logit = (prior + customer.history.intercept) as f32;
        }
        self.weights.add_to(&customer.weights, 1.0, logits)
    }

    /// The indices of the offers whose pinned prior differs from the playbook's.
    pub(crate) fn pinned_offers(&self) -> impl Iterator<Item = usize> {
        self.pinned_priors.keys().copied()
    }

    pub(crate) fn read_tags(&self) -> impl Iterator<Item = TagNumber> {
        self.forest()
            .map_or(&self.table.body.features, |forest| &forest.features)
            .iter()
            .filter_map(BinaryFeature::tag)
    }

    pub(crate) fn weights(&self) -> &OfferWeights {
        &self.weights
    }

    #[inline]
    fn prior_logit(&self, offer: &Offer, offer_ix: usize, channel: &str) -> f64 {
        let pinned = self.pinned_priors.get(&offer_ix);
        logit(pinned.map_or_else(|| offer.prior_in(channel), |pinned| pinned.in_channel(channel)))
    }

    #[inline]
    fn forest(&self) -> Option<&Forest> {
        self.table.supplement.forest.as_ref().filter(|_| self.scorer == Scorer::Trees)
    }

    fn feature_set(&self, offer_ix: usize, customer: &CustomerFeatures) -> FeatureSet {
        let mut feature_set = customer.feature_set;
        self.offer_features[offer_ix].iter().for_each(|feature| feature_set.insert(*feature));
        feature_set
    }
}

fn count_outcomes_by_offer(playbook: &Playbook, table: &InteractionTable) -> Box<[u32]> {
    let counts: BTreeMap<&Name, &u32> =
        table.body.offers.keys().zip(&table.supplement.outcomes_by_offer).collect();
    let offers = playbook.offers.iter().filter(|_| !counts.is_empty());
    offers.map(|offer| counts.get(&offer.id).map_or(0, |count| **count)).collect()
}
