//! P: the probability that this customer accepts this offer in this channel.
//!
//! Every model expresses its log-odds as a prior plus additive contributions, so explanations always add up. The base tier is `logit P =
//! logit p0(offer, channel) + sum of w * (logit affinity - logit mean)`; missing tags add nothing.

use crate::effects::Basis;
use crate::profile::context::DecisionInputs;
use learning::history::{HistoryFeatures, HistoryModel, LatestPurchase};
use learning::offer_model::CustomerFeatures;
use learning::{OfferModel, PriorTable};
use playbook::RuleInputs;
pub use playbook::affinity::{PROBABILITY_MIN, Term, logit};
use playbook::index::affinity::AffinityIndex;
use playbook::offer::Offer;
use smallvec::SmallVec;

/// The natural logarithm of the smallest probability, rounded up, since it serves as an upper bound.
pub const PROPENSITY_LOGARITHM_MIN: f32 = -13.81;

/// The input to a propensity model: one offer, customer and context.
#[derive(Clone, Copy, Debug)]
pub struct PropensityInput<'a, F> {
    pub offer: &'a Offer,
    /// The offer's index in the playbook.
    pub offer_ix: usize,
    pub channel: &'a str,
    /// The customer data and context that the model may use.
    pub inputs: &'a F,
    /// The decision id, which seeds randomised models so that they can be replayed.
    pub seed: &'a str,
}

/// Predicts propensities. The base tier, linear models, trees and bandits all fit this interface.
pub trait PropensityModel<'a> {
    /// Names the model and its version in explanations.
    fn id(&self) -> String;

    /// The prior log-odds.
    fn prior_logit(&self, input: &PropensityInput<'_, impl RuleInputs>) -> f64;

    /// Calls `visit` with every contribution to the log-odds apart from the prior.
    fn contributions(&self, input: &PropensityInput<'_, impl RuleInputs>, visit: impl FnMut(Term<'a>, f64));

    /// The probability, within [1e-6, 1 - 1e-6]. Not a number only if weights overflow.
    fn propensity(&self, input: &PropensityInput<'_, impl RuleInputs>) -> f64 {
        let mut logit = self.prior_logit(input);
        self.contributions(input, |_, contribution| logit += contribution);
        probability(logit)
    }
}

/// The weights from history, with a customer's features.
#[derive(Clone, Copy, Debug)]
pub struct History<'a> {
    pub model: &'a HistoryModel,
    pub features: &'a HistoryFeatures,
}

/// The base tier: prior log-odds plus affinities and history.
#[derive(Clone, Copy, Debug)]
pub struct AffinityModel<'a> {
    pub priors: &'a PriorTable,
    pub affinity: &'a AffinityIndex,
    pub history: Option<History<'a>>,
}

impl<'a> PropensityModel<'a> for AffinityModel<'a> {
    fn id(&self) -> String {
        "affinity-1".to_owned()
    }

    fn prior_logit(&self, input: &PropensityInput<'_, impl RuleInputs>) -> f64 {
        self.priors.prior_logit(input.offer_ix, input.channel)
    }

    fn contributions(
        &self,
        input: &PropensityInput<'_, impl RuleInputs>,
        mut visit: impl FnMut(Term<'a>, f64),
    ) {
        affinities(self.affinity, input.offer_ix, input.inputs, &mut visit);
        if let Some(history) = self.history {
            history.model.contributions(input.offer_ix, history.features, visit);
        }
    }
}

/// A learned tier: trained effects on top of the playbook's priors and affinities, and the history.
#[derive(Clone, Copy, Debug)]
pub struct LearnedModel<'a> {
    pub model: &'a OfferModel,
    /// The customer's active features.
    pub features: &'a CustomerFeatures,
    pub affinity: &'a AffinityIndex,
    pub history: Option<History<'a>>,
}

impl<'a> LearnedModel<'a> {
    /// The log-odds for precomputed affinity terms. Bit-identical to those of [`PropensityModel::propensity`].
    pub fn logit_with(
        &self,
        (offer, offer_ix, channel): (&Offer, usize, &str),
        terms: impl Iterator<Item = f64>,
    ) -> f64 {
        let slope = self.model.affinity_slope(offer_ix, channel);
        let history = self
            .history
            .map(|history| self.features.history_slope() * history.model.logit(offer_ix, history.features));
        self.model.logit(
            (offer, offer_ix, channel),
            self.features,
            terms.map(|term| slope * term).chain(history),
        )
    }

    /// The contributions other than affinities.
    fn learned_contributions(&self, offer_ix: usize, mut visit: impl FnMut(Term<'a>, f64)) {
        if let Some(history) = self.history {
            let slope = self.features.history_slope();
            history.model.contributions(offer_ix, history.features, |term, share| visit(term, slope * share));
        }
        self.model.contributions(offer_ix, self.features, |tag, share| visit(Term::Tag(tag), share));
    }
}

impl<'a> PropensityModel<'a> for LearnedModel<'a> {
    fn id(&self) -> String {
        format!("{}-1", self.model.scorer().tier().as_str())
    }

    fn prior_logit(&self, input: &PropensityInput<'_, impl RuleInputs>) -> f64 {
        self.model.baseline_logit(input.offer, input.offer_ix, input.channel, self.features)
    }

    fn contributions(
        &self,
        input: &PropensityInput<'_, impl RuleInputs>,
        mut visit: impl FnMut(Term<'a>, f64),
    ) {
        let slope = self.model.affinity_slope(input.offer_ix, input.channel);
        affinities(self.affinity, input.offer_ix, input.inputs, |term, share| visit(term, slope * share));
        self.learned_contributions(input.offer_ix, visit);
    }

    fn propensity(&self, input: &PropensityInput<'_, impl RuleInputs>) -> f64 {
        let mut terms: SmallVec<f64, 32> = SmallVec::new();
        affinities(self.affinity, input.offer_ix, input.inputs, |_, contribution| terms.push(contribution));
        probability(self.logit_with((input.offer, input.offer_ix, input.channel), terms.into_iter()))
    }
}

/// The highest tier in use.
#[derive(Clone, Copy, Debug)]
pub enum TopTier<'a> {
    /// Priors and affinities.
    Base(AffinityModel<'a>),
    Learned(LearnedModel<'a>),
}

impl<'a> PropensityModel<'a> for TopTier<'a> {
    fn id(&self) -> String {
        match self {
            TopTier::Base(model) => model.id(),
            TopTier::Learned(model) => model.id(),
        }
    }

    fn prior_logit(&self, input: &PropensityInput<'_, impl RuleInputs>) -> f64 {
        match self {
            TopTier::Base(model) => model.prior_logit(input),
            TopTier::Learned(model) => model.prior_logit(input),
        }
    }

    fn contributions(&self, input: &PropensityInput<'_, impl RuleInputs>, visit: impl FnMut(Term<'a>, f64)) {
        match self {
            TopTier::Base(model) => model.contributions(input, visit),
            TopTier::Learned(model) => model.contributions(input, visit),
        }
    }
}

/// Calls `visit` with the contribution of each of the offer's affinities to the log-odds.
pub fn affinities<'a>(
    index: &'a AffinityIndex,
    offer_ix: usize,
    inputs: &impl RuleInputs,
    mut visit: impl FnMut(Term<'a>, f64),
) {
    for (feature, weight) in index.exact_row(offer_ix as u32) {
        let feature = &index.features[feature as usize];
        if let Some(strength) = feature.strength_for(inputs) {
            visit(feature.term(), weight * strength);
        }
    }
}

/// What the history reads of a customer: nothing without consent to profiling.
pub fn history_features(model: &HistoryModel, inputs: &DecisionInputs<'_>) -> HistoryFeatures {
    if inputs.basis != Basis::Full {
        return HistoryFeatures::default();
    }

    let purchases = inputs.customer.new_purchases(inputs.playbook, inputs.now);
    let purchases =
        purchases.iter().filter_map(|(product, purchase)| LatestPurchase::new(product, purchase.days()));
    model.customer_features(inputs.now.utc_day(), purchases, |tag| inputs.training_tag(tag))
}

/// The probability of log-odds, within [1e-6, 1 - 1e-6].
pub fn probability(logit: f64) -> f64 {
    (1.0 / (1.0 + (-logit).exp())).clamp(PROBABILITY_MIN, 1.0 - PROBABILITY_MIN)
}

#[cfg(test)]
mod tests;
