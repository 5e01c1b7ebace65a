//! Turns a logged decision and its outcome into a training example.

use crate::decision::ranking::propensity::{
    History, LearnedModel, PropensityInput, PropensityModel, affinities, history_features, probability,
};
use crate::effects::{Basis, Item, LoggedDecision};
use crate::measurement::predictions::TEXT_BYTES_MAX;
use crate::profile::context::DecisionInputs;
use crate::state::profile::tags::TagEntry;
use crate::state::{Customer, Revision};
use learning::active::PlaybookState;
use learning::prediction_counts::LoggedPrediction;
use learning::uplift::TrialExample;
use learning::{OfferModel, TrainingExample};
use playbook::affinity::logit;
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::Delivery;
use playbook::base::unreadable::Unreadable;
use playbook::{Name, Playbook, TagNumber, TagValue, Timestamp};
use std::sync::Arc;

/// A training example with each model tier's prediction.
#[derive(Clone, Debug, PartialEq)]
pub struct ScoredExample {
    pub example: TrainingExample,
    /// The base tier's acceptance probability.
    pub base_prediction: f64,
    /// Each learned model's acceptance probability.
    pub learned_predictions: Vec<f64>,
}

impl LoggedDecision {
    /// The training example for the first offer, under the active playbook; `None`: the offer was a repeat, or no longer exists.
    ///
    /// # Errors
    /// [`Unreadable`] when the logged customer can't be read.
    pub fn example(
        &self,
        customer: &CustomerId,
        active: &PlaybookState,
        models: &[Arc<OfferModel>],
        accepted: bool,
    ) -> Result<Option<ScoredExample>, Unreadable> {
        let decision = &self.decision;
        let playbook = &active.playbook;
        let Some((shown, offer_ix)) =
            self.impression().and_then(|item| Some((item, playbook.offer_ix(&item.offer)?)))
        else {
            return Ok(None);
        };
        let hash = customer.hash64();
        let customer = self.customer(customer, playbook)?;
        let offer = &playbook.offers[offer_ix];
        let now = decision.at;
        let request = &self.request;
        let basis = decision.basis;
        let inputs = DecisionInputs::new(&customer, playbook, request, basis, now).with_offer(offer);
        let mut affinity_logit = 0.0;
        affinities(&playbook.index.affinity, offer_ix, &inputs, |_, contribution| {
            affinity_logit += contribution;
        });
        let history =
            active.priors.ranking().history.as_deref().map(|model| (model, history_features(model, &inputs)));
        let history = history.as_ref().map(|(model, features)| History { model, features });
        let history_logit = history.map_or(0.0, |history| history.model.logit(offer_ix, history.features));

        let channel = &*decision.channel;
        let learned = models.iter().map(|model| {
            let features = model.customer_features(channel, |tag| inputs.training_tag(tag));
            let learned =
                LearnedModel { model, features: &features, affinity: &playbook.index.affinity, history };
            let input = PropensityInput { offer, offer_ix, channel, inputs: &inputs, seed: "" };
            learned.propensity(&input)
        });
        let learned_predictions = learned.collect();
        let pinned = active.interactions.as_ref().and_then(|table| table.pinned_prior(&offer.id));
        let prior = pinned.map_or_else(|| offer.prior_in(channel), |pinned| pinned.in_channel(channel));
        let example = TrainingExample {
            customer: hash,
            offer: Name::clone(&offer.id),
            family: Name::clone(&offer.family),
            group: Name::clone(&offer.group),
            channel: Name::clone(&decision.channel),
            prior_logit: logit(prior) + affinity_logit,
            history_logit,
            has_history: history.is_some_and(|history| history.model.knows(offer_ix)),
            weights_logit: active
                .priors
                .ranking()
                .weights_logit(offer_ix, channel, |tag| inputs.training_tag(tag)),
            is_imported: playbook.models.iter().any(|model| model.offer.as_ref() == Some(&offer.id)),
            tags: self.tags_at_decision(&customer, playbook),
            predicted: shown.propensity,
            shown_probability: shown.shown_probability,
            value: shown.value,
            accepted,
            weight: 1.0,
            oversampling: 0.0,
            at: now,
        };
        let base_prediction =
            probability(active.priors.prior_logit(offer_ix, channel) + affinity_logit + history_logit);
        Ok(Some(ScoredExample { example, base_prediction, learned_predictions }))
    }

    /// The first item, if it counts as an impression. Repeats and decisions for later display do not.
    pub fn impression(&self) -> Option<&Item> {
        let is_impression = self.decision.lineage.is_none() && self.request.delivery != Delivery::Prefetch;
        self.decision.items.first().filter(|_| is_impression)
    }

    /// The prediction for the impression. Earlier revisions have none, because their impressions were not counted with one.
    pub fn prediction(&self) -> Option<LoggedPrediction> {
        let item = self.impression().filter(|_| Revision(self.revision) >= Revision::R2)?;
        Some(LoggedPrediction::new(item.propensity, self.interactions.as_deref()))
    }

    /// The tags that may be learned from, as the decision saw them.
    ///
    /// # Errors
    /// [`Unreadable`] if the logged customer state cannot be decoded.
    pub fn features(
        &self,
        id: &CustomerId,
        playbook: &Playbook,
    ) -> Result<Vec<(TagNumber, TagValue)>, Unreadable> {
        Ok(self.tags_at_decision(&self.customer(id, playbook)?, playbook))
    }

    pub(crate) fn tags_at_decision(
        &self,
        customer: &Customer,
        playbook: &Playbook,
    ) -> Vec<(TagNumber, TagValue)> {
        match self.decision.basis {
            Basis::Full => training_tags(customer, playbook, self.decision.at),
            Basis::ContextOnly => Vec::new(),
        }
    }
}

/// The tags usable for training, sorted by number. The customer must have consented to profiling.
pub fn training_tags(customer: &Customer, playbook: &Playbook, now: Timestamp) -> Vec<(TagNumber, TagValue)> {
    let tag = |entry: &TagEntry| {
        let value = customer.fresh_tag(entry.number, playbook, now)?;
        let is_long = matches!(value, TagValue::Text(text) if text.len() > TEXT_BYTES_MAX);
        (playbook.is_learnable(entry.number) && !is_long).then(|| (entry.number, value.clone()))
    };
    customer.tags.iter().filter_map(tag).collect()
}

impl LoggedDecision {
    /// The decision's trial, if any, as a training example without an outcome yet.
    ///
    /// # Errors
    /// [`Unreadable`] if the logged customer state cannot be decoded.
    pub fn trial_example(
        &self,
        id: &CustomerId,
        playbook: &Playbook,
    ) -> Result<Option<TrialExample>, Unreadable> {
        let Some(trial) = &self.trial else { return Ok(None) };
        // A removed offer still provides data on the effect of contacts.
        let [group, family] =
            playbook.offer(&trial.offer).map_or([&trial.offer; 2], |offer| [&offer.group, &offer.family]);
        Ok(Some(TrialExample {
            customer: CustomerId::hash_of(id.as_str()),
            at: self.decision.at,
            channel: Name::clone(&self.decision.channel),
            pools: [group, family, &trial.offer].map(Name::clone),
            tags: self.features(id, playbook)?,
            expected: trial.expected,
            probability: trial.probability,
            is_treated: trial.is_treated,
            cost: playbook.results.contact_cost(&self.decision.channel, self.decision.direction),
            worth: 0.0,
            has_outcome: false,
            weight: 1.0,
        }))
    }
}
