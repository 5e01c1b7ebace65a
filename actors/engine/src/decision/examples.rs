//! Turns a logged decision and its outcome into a training example.

use crate::customer::Customer;
use crate::customer::tags::TagEntry;
use crate::decision::context::CaseFacts;
use crate::decision::log::LoggedDecision;
use crate::decision::propensity::{LearnedModel, OfferAtMoment, PropensityModel, affinities, probability};
use crate::decision::{Basis, Item};
use learning::active::Active;
use learning::{OfferModel, TrainingExample};
use playbook::affinity::logit;
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::Delivery;
use playbook::base::timestamp::Timestamp;
use playbook::base::unreadable::Unreadable;
use playbook::base::value::Name;
use playbook::{Playbook, TagNumber, TagValue};
use std::sync::Arc;

/// Longer strings are unlikely to be categorical values.
const TEXT_BYTES_MAX: usize = 64;

/// A training example with each model tier's prediction.
#[derive(Clone, Debug, PartialEq)]
pub struct ScoredExample {
    pub example: TrainingExample,
    /// The base tier's acceptance probability.
    pub first: f64,
    /// The same by each of the learned models.
    pub learned: Vec<f64>,
}

impl LoggedDecision {
    /// The training example for the first offer, under the active playbook; `None`: the offer was a repeat, or no longer exists.
    ///
    /// # Errors
    /// [`Unreadable`] when the logged customer can't be read.
    pub fn example(
        &self,
        customer: &CustomerId,
        active: &Active,
        models: &[Arc<OfferModel>],
        accepted: bool,
    ) -> Result<Option<ScoredExample>, Unreadable> {
        let (decision, playbook) = (&self.decision, &active.playbook);
        let Some((shown, offer_ix)) =
            self.impression().and_then(|item| Some((item, playbook.offer_ix(&item.offer)?)))
        else {
            return Ok(None);
        };
        let (hash, customer) = (customer.hash64(), self.customer(customer, playbook)?);
        let (offer, now) = (&playbook.offers[offer_ix], decision.at);
        let (request, basis) = (&self.request, decision.basis);
        let facts = CaseFacts { customer: &customer, playbook, request, basis, now, offer: Some(offer) };
        let mut lean = 0.0;
        affinities(&playbook.index.affinity, offer_ix, &facts, |_, part| lean += part);
        let channel = &*decision.channel;
        let learned = models.iter().map(|model| {
            let held = model.held(channel, |tag| facts.training_tag(tag));
            let learned = LearnedModel { model, held: &held, affinity: &playbook.index.affinity };
            let seen = OfferAtMoment { offer, offer_ix, channel, facts: &facts, seed: "" };
            learned.propensity(&seen)
        });
        let learned = learned.collect();
        let example = TrainingExample {
            customer: hash,
            offer: Name::clone(&offer.id),
            family: Name::clone(&offer.family),
            group: Name::clone(&offer.group),
            channel: Name::clone(&decision.channel),
            prior_logit: logit(offer.prior_in(channel)) + lean,
            tags: self.tags_seen(&customer, playbook),
            predicted: shown.propensity,
            shown_probability: shown.shown_probability,
            value: shown.value,
            accepted,
            weight: 1.0,
            oversampling: 0.0,
            at: now,
        };
        let first = probability(active.priors.prior_logit(offer_ix, channel) + lean);
        Ok(Some(ScoredExample { example, first, learned }))
    }

    /// The first item, if it counts as an impression. Repeats and decisions for later display do not.
    pub fn impression(&self) -> Option<&Item> {
        let is_showing = self.decision.lineage.is_none() && self.request.delivery != Delivery::Later;
        self.decision.items.first().filter(|_| is_showing)
    }

    /// The tags that may be learned from, as the decision saw them.
    ///
    /// # Errors
    /// [`Unreadable`] when the remembered customer can't be read.
    pub fn features(
        &self,
        id: &CustomerId,
        playbook: &Playbook,
    ) -> Result<Vec<(TagNumber, TagValue)>, Unreadable> {
        Ok(self.tags_seen(&self.customer(id, playbook)?, playbook))
    }

    pub(super) fn tags_seen(&self, customer: &Customer, playbook: &Playbook) -> Vec<(TagNumber, TagValue)> {
        match self.decision.basis {
            Basis::Full => training_tags(customer, playbook, self.decision.at),
            Basis::ContextOnly => Vec::new(),
        }
    }
}

/// The tags that may be learned from, of a customer who has consented to profiling; sorted by number.
pub fn training_tags(customer: &Customer, playbook: &Playbook, now: Timestamp) -> Vec<(TagNumber, TagValue)> {
    let tag = |entry: &TagEntry| {
        let value = customer.fresh_tag(entry.number, playbook, now)?;
        let is_long = matches!(value, TagValue::Text(text) if text.len() > TEXT_BYTES_MAX);
        (playbook.is_learnable(entry.number) && !is_long).then(|| (entry.number, value.clone()))
    };
    customer.tags.iter().filter_map(tag).collect()
}

impl CaseFacts<'_> {
    /// A tag as learned models see it. One used in training may have been excluded from learning since.
    pub(super) fn training_tag(&self, tag: TagNumber) -> Option<&TagValue> {
        let tag =
            self.playbook.tags.get(&tag).filter(|tag| self.basis == Basis::Full && tag.is_learnable())?;
        self.customer.declared_tag(tag, self.now)
    }
}
