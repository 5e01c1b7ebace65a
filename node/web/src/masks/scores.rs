//! Masks scores that depend on a hidden tag, since a reader of the playbook could solve them for its value.
//!
//! Such a factor is replaced and listed in `hidden`: the propensity (P) by its value without private tags, the context weight (C) by 1 and
//! the value (V) by 0. The rank is kept. The effect depends on P and V, and is omitted.

use super::TagMask;
use crate::access::rights::Right;
use engine::decision::ranking::propensity::probability;
use node_api::decision::{DecisionAnswer, ItemAnswer};
use node_api::enums::EnumStr;
use node_api::explanation::ExplanationAnswer;
use playbook::{Playbook, TagNumber};

const PROPENSITY: &str = "propensity";
const CONTEXT_WEIGHT: &str = "context_weight";
const VALUE: &str = "value";

impl TagMask {
    /// Masks the scores of a decision, by the active playbook. A hidden P is the offer's prior.
    pub fn mask_decision(&self, mut decision: DecisionAnswer) -> DecisionAnswer {
        if let Some(playbook) = self.playbook.as_deref().filter(|_| self.masks_scores()) {
            decision.items.iter_mut().for_each(|item| self.mask_item(item, &decision.channel, playbook));
        }
        decision
    }

    /// Masks the scores of an explanation, using the decision's playbook. The remaining contributions still add up to logit P.
    pub fn mask_explanation(
        &self,
        mut explanation: ExplanationAnswer,
        playbook: &Playbook,
    ) -> ExplanationAnswer {
        if !self.masks_scores() {
            return explanation;
        }
        let DecisionAnswer { items, channel, .. } = &mut explanation.decision;
        items.iter_mut().for_each(|item| self.mask_item(item, channel, playbook));
        for candidate in &mut explanation.candidates {
            let Some(score) = &mut candidate.score else { continue };
            score.hidden = self.hidden_factors(&candidate.offer, playbook);
            if score.hidden.is_empty() {
                continue;
            }
            if contains_factor(&score.hidden, PROPENSITY) {
                let is_public =
                    |id: &str| playbook.tag(id).is_none_or(|tag| !self.hides_number(tag.number, playbook));
                score.contributions.retain(|contribution| {
                    !["private", "bounds"].contains(&&*contribution.tag) && is_public(&contribution.tag)
                });
                let total: f64 =
                    score.contributions.iter().map(|contribution| contribution.contribution).sum();
                score.propensity = probability(score.prior_logit + total);
            }
            let factors =
                mask_factors(&score.hidden, &mut score.context_weight, &mut score.value) * score.lever;
            (score.priority, score.effect) = (score.propensity * factors, None);
            if let Some(item) = items.iter_mut().find(|item| item.offer == candidate.offer) {
                (item.propensity, item.priority) = (score.propensity, score.priority);
            }
        }
        explanation
    }

    /// Channels need the real scores, and can't read the playbook.
    pub fn masks_scores(&self) -> bool {
        !self.caller.has_right(Right::SeePrivate) && self.caller.has_right(Right::SeePlaybooks)
    }

    fn mask_item(&self, item: &mut ItemAnswer, channel: &str, playbook: &Playbook) {
        item.hidden = self.hidden_factors(&item.offer, playbook);
        if contains_factor(&item.hidden, PROPENSITY) {
            item.propensity = playbook.offer(&item.offer).map_or(0.0, |offer| offer.prior_in(channel));
        }
        if !item.hidden.is_empty() {
            item.effect = None;
            item.priority = item.propensity
                * mask_factors(&item.hidden, &mut item.context_weight, &mut item.value)
                * item.lever;
        }
    }

    /// The factors of an offer's priority that read a hidden tag. For a removed offer that is unknown, so all of them are assumed to.
    fn hidden_factors(&self, offer: &str, playbook: &Playbook) -> Vec<EnumStr> {
        let hides = |number| self.hides_number(number, playbook);
        let reads_hidden = playbook.offer_ix(offer).map(|ix| {
            let offer = &playbook.offers[ix];
            let affinity = &playbook.index.affinity;
            let weights = playbook.context_weights.iter().filter(|weight| {
                let scope = &weight.scope;
                let criteria =
                    [(&scope.group, &offer.group), (&scope.family, &offer.family), (&scope.offer, &offer.id)];
                criteria
                    .iter()
                    .all(|(required, actual)| required.as_ref().is_none_or(|required| required == *actual))
            });
            [
                affinity
                    .exact_row(ix as u32)
                    .any(|(feature, _)| affinity.features[feature as usize].tag.is_some_and(hides)),
                weights.flat_map(|weight| weight.when.reads_tags()).any(hides),
                offer.value_tags().any(hides),
            ]
        });
        let factors = [PROPENSITY, CONTEXT_WEIGHT, VALUE].into_iter();
        let factors = factors.zip(reads_hidden.unwrap_or_else(|| [self.hides_any(); 3]));
        factors.filter_map(|(name, is_hidden)| is_hidden.then_some(name.into())).collect()
    }

    /// A tag is hidden if either the active playbook or the decision's playbook hides it.
    fn hides_number(&self, number: TagNumber, playbook: &Playbook) -> bool {
        self.tags_by_number([number].into_iter()).chain(playbook.tags.get(&number)).any(|tag| self.hides(tag))
    }
}

/// Replaces C and V where they are hidden, and returns their product.
fn mask_factors(hidden: &[EnumStr], context_weight: &mut f64, value: &mut f64) -> f64 {
    if contains_factor(hidden, CONTEXT_WEIGHT) {
        *context_weight = 1.0;
    }
    if contains_factor(hidden, VALUE) {
        *value = 0.0;
    }
    *context_weight * *value
}

fn contains_factor(hidden: &[EnumStr], factor: &str) -> bool {
    hidden.iter().any(|name| name == factor)
}
