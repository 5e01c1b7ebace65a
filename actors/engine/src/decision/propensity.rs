//! P: the probability that this customer accepts this offer in this channel.
//!
//! Every model expresses its log-odds as a prior plus additive contributions, so explanations always add up. The base tier (RULES
//! "Arbitration") is `logit P = logit p0(offer, channel) + sum of w * (logit affinity - logit mean)`; missing tags add nothing.

use learning::offer_model::CustomerFeatures;
use learning::{OfferModel, PriorTable};
pub use playbook::affinity::{PROBABILITY_MIN, logit};
use playbook::index::affinity::AffinityIndex;
use playbook::offer::Offer;
use playbook::{Facts, TagNumber};
use smallvec::SmallVec;

/// The natural logarithm of the smallest probability, rounded down.
pub const PROPENSITY_LOGARITHM_MIN: f32 = -13.82;

/// One offer for one customer at one moment, as a model sees it.
#[derive(Clone, Copy, Debug)]
pub struct OfferAtMoment<'a, F> {
    pub offer: &'a Offer,
    /// Its place in the playbook.
    pub offer_ix: usize,
    /// Where it would be shown.
    pub channel: &'a str,
    /// What may be known of customer and moment.
    pub facts: &'a F,
    /// The decision id, which seeds randomised models so that they can be replayed.
    pub seed: &'a str,
}

/// A part of the log-odds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Term {
    Tag(TagNumber),
    /// Something that is no single tag's: an interaction, a draw. Named for people.
    Named(&'static str),
}

/// Predicts propensities. The base tier, linear models, trees and bandits all fit this interface.
pub trait PropensityModel {
    /// Names the model and its version in explanations.
    fn id(&self) -> String;

    /// The log-odds it starts from.
    fn prior_logit(&self, seen: &OfferAtMoment<'_, impl Facts>) -> f64;

    /// Calls `each` with every part of the log-odds beyond the prior's.
    fn contributions(&self, seen: &OfferAtMoment<'_, impl Facts>, each: impl FnMut(Term, f64));

    /// The probability, within [1e-6, 1 - 1e-6]. Not a number only if weights overflow.
    fn propensity(&self, seen: &OfferAtMoment<'_, impl Facts>) -> f64 {
        let mut logit = self.prior_logit(seen);
        self.contributions(seen, |_, contribution| logit += contribution);
        probability(logit)
    }
}

/// The base tier: prior log-odds plus affinities.
#[derive(Clone, Copy, Debug)]
pub struct AffinityModel<'a> {
    /// The priors it starts from.
    pub priors: &'a PriorTable,
    /// What offers look at.
    pub affinity: &'a AffinityIndex,
}

impl PropensityModel for AffinityModel<'_> {
    fn id(&self) -> String {
        "affinity-1".to_owned()
    }

    fn prior_logit(&self, seen: &OfferAtMoment<'_, impl Facts>) -> f64 {
        self.priors.prior_logit(seen.offer_ix, seen.channel)
    }

    fn contributions(&self, seen: &OfferAtMoment<'_, impl Facts>, mut each: impl FnMut(Term, f64)) {
        let each = |tag, contribution| each(Term::Tag(tag), contribution);
        affinities(self.affinity, seen.offer_ix, seen.facts, each);
    }
}

/// A learned tier: trained effects on top of the playbook's priors and affinities.
#[derive(Clone, Copy, Debug)]
pub struct LearnedModel<'a> {
    pub model: &'a OfferModel,
    /// The customer's active features.
    pub held: &'a CustomerFeatures,
    /// What offers look at.
    pub affinity: &'a AffinityIndex,
}

impl LearnedModel<'_> {
    /// The probability, when the affinities add these terms: as [`PropensityModel::propensity`], to the last bit.
    pub fn propensity_with(
        &self,
        (offer, offer_ix, channel): (&Offer, usize, &str),
        terms: impl Iterator<Item = f64>,
    ) -> f64 {
        probability(self.model.logit((offer, offer_ix, channel), self.held, terms))
    }
}

impl PropensityModel for LearnedModel<'_> {
    fn id(&self) -> String {
        format!("{}-1", self.model.scorer().tier().word())
    }

    fn prior_logit(&self, seen: &OfferAtMoment<'_, impl Facts>) -> f64 {
        self.model.start(seen.offer, seen.offer_ix, seen.channel, self.held)
    }

    fn contributions(&self, seen: &OfferAtMoment<'_, impl Facts>, mut each: impl FnMut(Term, f64)) {
        affinities(self.affinity, seen.offer_ix, seen.facts, |tag, part| each(Term::Tag(tag), part));
        self.model.contributions(seen.offer_ix, self.held, |tag, part| each(Term::Tag(tag), part));
    }

    fn propensity(&self, seen: &OfferAtMoment<'_, impl Facts>) -> f64 {
        let mut terms: SmallVec<[f64; 32]> = SmallVec::new();
        affinities(self.affinity, seen.offer_ix, seen.facts, |_, part| terms.push(part));
        self.propensity_with((seen.offer, seen.offer_ix, seen.channel), terms.into_iter())
    }
}

/// The highest tier in use.
#[derive(Clone, Copy, Debug)]
pub enum TopTier<'a> {
    /// Priors and affinities.
    First(AffinityModel<'a>),
    Learned(LearnedModel<'a>),
}

impl PropensityModel for TopTier<'_> {
    fn id(&self) -> String {
        match self {
            TopTier::First(model) => model.id(),
            TopTier::Learned(model) => model.id(),
        }
    }

    fn prior_logit(&self, seen: &OfferAtMoment<'_, impl Facts>) -> f64 {
        match self {
            TopTier::First(model) => model.prior_logit(seen),
            TopTier::Learned(model) => model.prior_logit(seen),
        }
    }

    fn contributions(&self, seen: &OfferAtMoment<'_, impl Facts>, each: impl FnMut(Term, f64)) {
        match self {
            TopTier::First(model) => model.contributions(seen, each),
            TopTier::Learned(model) => model.contributions(seen, each),
        }
    }
}

/// Calls `each` with what each affinity of the offer at a place in the playbook adds to the log-odds.
pub fn affinities(
    index: &AffinityIndex,
    offer_ix: usize,
    facts: &impl Facts,
    mut each: impl FnMut(TagNumber, f64),
) {
    for (feature, weight) in index.exact_row(offer_ix as u32) {
        let feature = &index.features[feature as usize];
        if let Some(strength) = facts.tag(feature.tag).and_then(|value| feature.strength(value)) {
            each(feature.tag, weight * strength);
        }
    }
}

/// The probability of log-odds, within [1e-6, 1 - 1e-6].
pub fn probability(logit: f64) -> f64 {
    (1.0 / (1.0 + (-logit).exp())).clamp(PROBABILITY_MIN, 1.0 - PROBABILITY_MIN)
}

#[cfg(test)]
mod tests;
