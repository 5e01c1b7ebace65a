//! The reference ranker: checks every offer, then scores and sorts all survivors.
//!
//! It produces explanations and is the test oracle for the kernel. Its cost grows with the catalogue.

use crate::decision::context::DecisionContext;
use crate::decision::objectives::incremental::rescore_by_effect;
use crate::decision::ranking::arbitration::{
    Lead, Ranking, ScoredOffer, active_weights, arrange, by_priority, score,
};
use crate::decision::ranking::exploration::CandidatePool;
use crate::decision::ranking::propensity::{PropensityModel, Term, affinities};
use crate::decision::reasons::reason::ExclusionReason;
use crate::decision::reasons::withheld::WithheldCounts;
use crate::decision::{Ranker, Selection};
use playbook::base::limits::ITEMS_MAX;
use playbook::base::sort::SharedSort;
use playbook::index::bits::Bits;

/// Ranks by scanning all offers.
#[derive(Clone, Copy, Debug, Default)]
pub struct FullScan;

impl Ranker for FullScan {
    fn prepare(&mut self, _: &DecisionContext<'_>) {}

    fn rank(&mut self, cx: &DecisionContext<'_>, lead: Option<Lead<'_>>) -> Selection {
        let screened = screen_all(cx);
        let ranking = rank(cx, &screened.survivors, ITEMS_MAX, lead);
        let mut withheld = WithheldCounts::default();
        for (ix, reason) in screened.dropped.iter().chain(&ranking.unscored) {
            withheld.record(cx, &cx.inputs.playbook.offers[*ix], *reason, 1);
        }
        for (candidate, reason) in ranking.unlisted.iter().filter(|(_, reason)| reason.is_reported()) {
            withheld.record(cx, &cx.inputs.playbook.offers[candidate.ix], *reason, 1);
        }
        let Ranking { lead, list, pool, .. } = ranking;
        Selection { lead, list, withheld, counterfactual: counterfactual_offer(cx, &screened), pool }
    }

    fn affinities<'a>(&self, cx: &'a DecisionContext<'_>, offer_ix: usize, visit: impl FnMut(Term<'a>, f64)) {
        let inputs = cx.inputs.with_offer(&cx.inputs.playbook.offers[offer_ix]);
        affinities(&cx.inputs.playbook.index.affinity, offer_ix, &inputs, visit);
    }
}

/// All offers, grouped by the result of the stages that precede scoring.
pub(crate) struct ScreenedOffers {
    pub survivors: Vec<usize>,
    pub held_out: Vec<usize>,
    pub dropped: Vec<(usize, ExclusionReason)>,
}

pub(crate) fn screen_all(cx: &DecisionContext<'_>) -> ScreenedOffers {
    let mut screened = ScreenedOffers { survivors: Vec::new(), held_out: Vec::new(), dropped: Vec::new() };
    for (ix, offer) in cx.inputs.playbook.offers.iter().enumerate() {
        match cx.screen(offer) {
            Ok(()) => screened.survivors.push(ix),
            Err(reason) => {
                if reason == ExclusionReason::Holdout {
                    screened.held_out.push(ix);
                }
                screened.dropped.push((ix, reason));
            }
        }
    }
    screened
}

/// Scores the `survivors` and lists the best `limit`, including the lead.
pub(crate) fn rank(
    cx: &DecisionContext<'_>,
    survivors: &[usize],
    limit: usize,
    lead: Option<Lead<'_>>,
) -> Ranking {
    let weights = active_weights(cx);
    let mut scored = Vec::with_capacity(survivors.len());
    let mut unscored = Vec::new();
    for ix in survivors {
        let offer = &cx.inputs.playbook.offers[*ix];
        let inputs = cx.inputs.with_offer(offer);
        let input = cx.model_input(*ix, &inputs);
        let propensity = match cx.ranking_model() {
            Some(model) => model.propensity(&input),
            None => cx.base_tier().propensity(&input),
        };
        match score(cx, *ix, propensity, &weights) {
            Ok(candidate) => scored.push(candidate),
            Err(reason) => unscored.push((*ix, reason)),
        }
    }

    let mut candidates = Bits::empty(cx.inputs.playbook.offers.len());
    scored.iter().for_each(|candidate| candidates.insert(candidate.ix as u32));
    let pool = CandidatePool::new(cx, &candidates);

    scored.shared_sort_by(|a, b| by_priority(cx, a, b));
    let model_score = |candidate: &ScoredOffer| match cx.rescoring_model() {
        Some(model) => {
            let inputs = cx.inputs.with_offer(&cx.inputs.playbook.offers[candidate.ix]);
            rescore_by_effect(
                cx,
                candidate.with_propensity(model.propensity(&cx.model_input(candidate.ix, &inputs))),
            )
        }
        None => rescore_by_effect(cx, *candidate),
    };
    Ranking { unscored, pool, ..arrange(cx, scored, limit, lead, model_score) }
}

/// For a control group: the offer the customer would have got.
fn counterfactual_offer(cx: &DecisionContext<'_>, screened: &ScreenedOffers) -> Option<usize> {
    if screened.held_out.is_empty() {
        return None;
    }
    let candidates: Vec<usize> = screened.survivors.iter().chain(&screened.held_out).copied().collect();
    rank(cx, &candidates, 1, None).list.first().map(|best| best.ix)
}
