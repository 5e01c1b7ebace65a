//! Selects the terms of an offer's log-odds that are worth giving as a reason.

use crate::decision::Ranker;
use crate::decision::context::DecisionContext;
use crate::state::Revision;
use playbook::affinity::Term;

/// The log-odds from which a learned term is a reason: it raises the odds by about a third.
const LEARNED_MIN: f64 = 0.3;

/// Each with its log-odds, which are positive.
pub(crate) fn favouring_terms<'a>(
    cx: &'a DecisionContext<'_>,
    offer_ix: usize,
    ranker: &impl Ranker,
) -> Vec<(Term<'a>, f64)> {
    let names_only_causes = cx.revision >= Revision::R4;
    let learned = cx.learned_model();

    // Each with whether a written affinity speaks for it.
    let mut terms: Vec<(Term<'a>, f64, bool)> = Vec::with_capacity(32);
    let slope =
        learned.map_or(1.0, |learned| learned.model.affinity_slope(offer_ix, &cx.inputs.request.channel));
    ranker.affinities(cx, offer_ix, |term, share| terms.push((term, slope * share, share > 0.0)));

    if let Some(history) = cx.history() {
        let slope = learned.map_or(1.0, |learned| learned.features.history_slope());
        let add = |term, share| terms.push((term, slope * share, false));
        if names_only_causes {
            history.model.causes(offer_ix, history.features, add);
        } else {
            history.model.contributions(offer_ix, history.features, add);
        }
    }
    if let Some(learned) = learned {
        let add = |tag, share| terms.push((Term::Tag(tag), share, false));
        // Among a catalogue's offers, a shared weight tells who responds at all, and not why one of them was chosen.
        if names_only_causes && cx.history().is_some() {
            learned.model.own_contributions(offer_ix, learned.features, add);
        } else {
            learned.model.contributions(offer_ix, learned.features, add);
        }
    }

    terms.sort_by_key(|(term, ..)| *term);
    let reason = |parts: &[(Term<'a>, f64, bool)]| {
        let (term, sum) = (parts[0].0, parts.iter().map(|(_, share, _)| share).sum::<f64>());
        let is_written = parts.iter().any(|(.., is_written)| *is_written);
        let is_worth_saying =
            !names_only_causes || is_written || sum >= LEARNED_MIN && can_be_named(cx, term);
        (sum > 0.0 && is_worth_saying).then_some((term, sum))
    };
    terms.chunk_by(|a, b| a.0 == b.0).filter_map(reason).collect()
}

/// A tag needs a value, and a product a title.
fn can_be_named(cx: &DecisionContext<'_>, term: Term<'_>) -> bool {
    match term {
        Term::Tag(tag) => cx.inputs.training_tag(tag).is_some(),
        Term::Purchase(product) => {
            cx.inputs.playbook.offer(product).is_some_and(|offer| offer.title != offer.id)
        }
        Term::Named(_) => false,
    }
}
