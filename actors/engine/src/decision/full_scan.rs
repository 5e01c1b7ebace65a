//! The reference ranker: checks every offer, then scores and sorts all survivors.
//!
//! It produces explanations and is the test oracle for the kernel. Its cost grows with the catalogue.

use crate::decision::arbitration::{
    Lead, Ranking, ScoredOffer, active_weights, arrange, by_priority, sample_candidate, score,
};
use crate::decision::incremental::rescored;
use crate::decision::offer_checks::Case;
use crate::decision::propensity::{PropensityModel, Term};
use crate::decision::reason::ExclusionReason;
use crate::decision::withheld::Withholding;
use crate::decision::{Ranker, Selection};
use playbook::TagNumber;
use playbook::base::limits::ITEMS_MAX;
use playbook::base::sort::SharedSort;

/// Ranks by scanning all offers.
#[derive(Clone, Copy, Debug, Default)]
pub struct FullScan;

impl Ranker for FullScan {
    fn select(&mut self, case: &Case<'_>, lead: Option<Lead<'_>>) -> Selection {
        let screened = screen_all(case);
        let ranking = rank(case, &screened.survivors, ITEMS_MAX, lead);
        let mut withheld = Withholding::default();
        for (ix, reason) in screened.dropped.iter().chain(&ranking.unscored) {
            withheld.note(case, &case.facts.playbook.offers[*ix], *reason, 1);
        }
        for (one, reason) in ranking.unlisted.iter().filter(|(_, reason)| reason.is_reported()) {
            withheld.note(case, &case.facts.playbook.offers[one.ix], *reason, 1);
        }
        let Ranking { lead, list, candidate_count, sampled_ix, .. } = ranking;
        Selection {
            lead,
            list,
            withheld,
            counterfactual: ghost(case, &screened),
            candidate_count,
            sampled_ix,
        }
    }

    fn contributions(&self, case: &Case<'_>, offer_ix: usize, mut each: impl FnMut(TagNumber, f64)) {
        let playbook = case.facts.playbook;
        let facts = case.facts.with(&playbook.offers[offer_ix]);
        case.model().contributions(&case.seen(offer_ix, &facts), |term, part| {
            if let Term::Tag(tag) = term {
                each(tag, part);
            }
        });
    }
}

/// All offers after the stages before the score.
pub(crate) struct ScreenedOffers {
    pub survivors: Vec<usize>,
    pub held_out: Vec<usize>,
    pub dropped: Vec<(usize, ExclusionReason)>,
}

pub(crate) fn screen_all(case: &Case<'_>) -> ScreenedOffers {
    let mut screened = ScreenedOffers { survivors: Vec::new(), held_out: Vec::new(), dropped: Vec::new() };
    for (ix, offer) in case.facts.playbook.offers.iter().enumerate() {
        match case.screen(offer) {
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

/// Scores these offers of the case and lists the best `limit`, the leading one included.
pub(crate) fn rank(case: &Case<'_>, survivors: &[usize], limit: usize, lead: Option<Lead<'_>>) -> Ranking {
    let weights = active_weights(case);
    let mut scored = Vec::with_capacity(survivors.len());
    let mut worthless = Vec::new();
    for ix in survivors {
        let offer = &case.facts.playbook.offers[*ix];
        let facts = case.facts.with(offer);
        let propensity = case.base_tier().propensity(&case.seen(*ix, &facts));
        match score(case, *ix, propensity, &weights) {
            Ok(one) => scored.push(one),
            Err(reason) => worthless.push((*ix, reason)),
        }
    }
    let may_be_shown = scored.len();
    let any = sample_candidate(case, may_be_shown).map(|place| scored[place].ix);
    scored.shared_sort_by(|a, b| by_priority(case, a, b));
    let again = |one: &ScoredOffer| match case.learned() {
        Some(model) => {
            let facts = case.facts.with(&case.facts.playbook.offers[one.ix]);
            rescored(case, one.with_propensity(model.propensity(&case.seen(one.ix, &facts))))
        }
        None => rescored(case, *one),
    };
    Ranking {
        unscored: worthless,
        candidate_count: may_be_shown,
        sampled_ix: any,
        ..arrange(case, scored, limit, lead, again)
    }
}

/// For a control group: the offer the customer would have got.
fn ghost(case: &Case<'_>, screened: &ScreenedOffers) -> Option<usize> {
    if screened.held_out.is_empty() {
        return None;
    }
    let would_be: Vec<usize> = screened.survivors.iter().chain(&screened.held_out).copied().collect();
    rank(case, &would_be, 1, None).list.first().map(|best| best.ix)
}
