//! An offer's log-odds by the model that ranks all offers: exactly for one, and approximately for all.

use super::Scratch;
use crate::decision::context::DecisionContext;
use playbook::index::OfferIndex;

/// Up to this many candidates, scoring each costs less than a pass over all offers.
const FEW_CANDIDATES: usize = 32;
/// Bounds the rounding error of sums of ordinary size, and the relative one of others.
const SLACK_MIN: f32 = 2e-4;
const RELATIVE_SLACK: f32 = 1e-6;

/// Computes `offsets`, if there are learned weights.
pub fn prepare(cx: &DecisionContext<'_>, index: &OfferIndex, scratch: &mut Scratch) {
    let model = cx.ranking_model();
    if model.is_none() && cx.history().is_none() {
        scratch.offsets.clear();
        scratch.offset_slack = 0.0;
        return;
    }

    let mut offsets = std::mem::take(&mut scratch.offsets);
    offsets.resize(index.offer_count, 0.0);
    let mut slack = SLACK_MIN;
    let candidates = if scratch.held_out.is_empty() { &scratch.survivors } else { &scratch.held_out };
    let has_few = candidates.len() <= FEW_CANDIDATES;
    if !has_few {
        match model {
            Some(learned) => {
                slack += learned.model.fill(&cx.inputs.request.channel, learned.features, &mut offsets);
            }
            None => offsets.iter_mut().zip(cx.priors()).for_each(|(offset, prior)| *offset = *prior as f32),
        }
        if let Some(history) = cx.history() {
            let slope = model.map_or(1.0, |learned| learned.features.history_slope());
            slack += history.model.add_to(history.features, slope, &mut offsets);
        }
    }

    let mut set_exactly = |offer: u32| {
        let offset =
            exact_logit(cx, index, scratch, offer) - affinity_terms(index, scratch, offer).sum::<f64>();
        offsets[offer as usize] = offset as f32;
        slack += RELATIVE_SLACK * (offset as f32).abs();
    };
    if has_few {
        candidates.iter().for_each(set_exactly);
    } else {
        cx.ranking().exceptions.iter().for_each(|offer| set_exactly(*offer));
    }
    (scratch.offsets, scratch.offset_slack) = (offsets, slack);
}

/// With the same additions in the same order as the full scan.
pub fn exact_logit(cx: &DecisionContext<'_>, index: &OfferIndex, scratch: &Scratch, offer: u32) -> f64 {
    let ix = offer as usize;
    let terms = affinity_terms(index, scratch, offer);
    if let Some(learned) = cx.ranking_model() {
        return learned.logit_with((&cx.inputs.playbook.offers[ix], ix, &cx.inputs.request.channel), terms);
    }

    let mut logit = terms.fold(cx.priors()[ix], |sum, term| sum + term);
    if let Some(history) = cx.history() {
        history.model.contributions(ix, history.features, |_, contribution| logit += contribution);
    }
    logit
}

/// A feature that the customer lacks has zero strength, so it does not change a sum.
pub fn affinity_terms(index: &OfferIndex, scratch: &Scratch, offer: u32) -> impl Iterator<Item = f64> {
    index.affinity.exact_row(offer).map(|(feature, weight)| weight * scratch.strengths[feature as usize])
}
