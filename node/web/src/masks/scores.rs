//! Masks scores that depend on a hidden tag, since a reader of the playbook could solve them for its value.
//!
//! Such a factor is replaced and listed in `hidden`: P by its value without private tags, C by 1 and V by 0. The rank is kept.
//! The effect depends on P and V, and is omitted.

use super::TagMask;
use crate::access::rights::Right;
use engine::decision::propensity::probability;
use node_api::decision::{DecisionAnswer, ItemAnswer};
use node_api::explanation::ExplanationAnswer;
use node_api::words::Word;
use playbook::{Playbook, TagNumber};

const PROPENSITY: &str = "propensity";
const CONTEXT_WEIGHT: &str = "context_weight";
const VALUE: &str = "value";

impl TagMask {
    /// Masks the scores of a decision, by the active playbook. A hidden P is the offer's prior.
    pub fn decision(&self, mut answer: DecisionAnswer) -> DecisionAnswer {
        if let Some(playbook) = self.playbook.as_deref().filter(|_| self.masks_scores()) {
            answer.items.iter_mut().for_each(|item| self.item(item, &answer.channel, playbook));
        }
        answer
    }

    /// Masks the scores of an explanation, by the playbook that decided. The remaining contributions still add up to logit P.
    pub fn explanation(&self, mut answer: ExplanationAnswer, playbook: &Playbook) -> ExplanationAnswer {
        if !self.masks_scores() {
            return answer;
        }
        let DecisionAnswer { items, channel, .. } = &mut answer.decision;
        items.iter_mut().for_each(|item| self.item(item, channel, playbook));
        for candidate in &mut answer.candidates {
            let Some(score) = &mut candidate.score else { continue };
            score.hidden = self.hidden_factors(&candidate.offer, playbook);
            if score.hidden.is_empty() {
                continue;
            }
            if has(&score.hidden, PROPENSITY) {
                let is_public =
                    |id: &str| playbook.tag(id).is_none_or(|tag| !self.hides_number(tag.number, playbook));
                score
                    .contributions
                    .retain(|part| !["private", "bounds"].contains(&&*part.tag) && is_public(&part.tag));
                let parts: f64 = score.contributions.iter().map(|part| part.contribution).sum();
                score.propensity = probability(score.prior_logit + parts);
            }
            let factors = replace(&score.hidden, &mut score.context_weight, &mut score.value) * score.lever;
            (score.priority, score.effect) = (score.propensity * factors, None);
            if let Some(item) = items.iter_mut().find(|item| item.offer == candidate.offer) {
                (item.propensity, item.priority) = (score.propensity, score.priority);
            }
        }
        answer
    }

    /// Channels need the real scores, and can't read the playbook.
    fn masks_scores(&self) -> bool {
        !self.caller.has_right(Right::SeePrivate) && self.caller.has_right(Right::SeePlaybooks)
    }

    fn item(&self, item: &mut ItemAnswer, channel: &str, playbook: &Playbook) {
        item.hidden = self.hidden_factors(&item.offer, playbook);
        if has(&item.hidden, PROPENSITY) {
            item.propensity = playbook.offer(&item.offer).map_or(0.0, |offer| offer.prior_in(channel));
        }
        if !item.hidden.is_empty() {
            item.effect = None;
            item.priority = item.propensity
                * replace(&item.hidden, &mut item.context_weight, &mut item.value)
                * item.lever;
        }
    }

    /// The factors of an offer's priority that read a hidden tag. Of an offer that is gone, any may have.
    fn hidden_factors(&self, offer: &str, playbook: &Playbook) -> Vec<Word> {
        let hides = |number| self.hides_number(number, playbook);
        let reads_hidden = playbook.offer_ix(offer).map(|ix| {
            let (offer, affinity) = (&playbook.offers[ix], &playbook.index.affinity);
            let weights = playbook.context_weights.iter().filter(|weight| {
                let scope = &weight.scope;
                let parts =
                    [(&scope.group, &offer.group), (&scope.family, &offer.family), (&scope.offer, &offer.id)];
                parts.iter().all(|(wanted, own)| wanted.as_ref().is_none_or(|wanted| wanted == *own))
            });
            [
                affinity
                    .exact_row(ix as u32)
                    .any(|(feature, _)| hides(affinity.features[feature as usize].tag)),
                weights.flat_map(|weight| weight.when.reads_tags()).any(hides),
                offer.value.iter().flat_map(|value| value.reads_tags()).any(hides),
            ]
        });
        let factors = [PROPENSITY, CONTEXT_WEIGHT, VALUE].into_iter();
        let factors = factors.zip(reads_hidden.unwrap_or_else(|| [self.hides_something(); 3]));
        factors.filter_map(|(name, is_hidden)| is_hidden.then_some(name.into())).collect()
    }

    /// A tag is hidden if the active playbook hides it, or the one that decided.
    fn hides_number(&self, number: TagNumber, playbook: &Playbook) -> bool {
        self.declared([number].into_iter()).chain(playbook.tags.get(&number)).any(|tag| self.hides(tag))
    }
}

/// Replaces C and V where they are hidden, and returns their product.
fn replace(hidden: &[Word], context_weight: &mut f64, value: &mut f64) -> f64 {
    if has(hidden, CONTEXT_WEIGHT) {
        *context_weight = 1.0;
    }
    if has(hidden, VALUE) {
        *value = 0.0;
    }
    *context_weight * *value
}

fn has(hidden: &[Word], factor: &str) -> bool {
    hidden.iter().any(|name| name == factor)
}
