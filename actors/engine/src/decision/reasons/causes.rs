//! Selects the terms of an offer's log-odds that are worth giving as a reason.

use crate::decision::Ranker;
use crate::decision::context::DecisionContext;
use crate::state::Revision;
use playbook::affinity::Term;

/// The log-odds from which a learned term is a reason: it raises the odds by about a third.
const LEARNED_MIN: f64 = 0.3;
/// The same for a live weight beside a history: it triples the odds. Among a catalogue's offers and tags, smaller ones arise by chance.
const LIVE_MIN: f64 = 1.1;

/// Where a part of a term comes from, the most trusted first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Source {
    Written,
    History,
    Live,
}

/// Each with its log-odds, which are positive.
pub(crate) fn favouring_terms<'a>(
    cx: &'a DecisionContext<'_>,
    offer_ix: usize,
    ranker: &impl Ranker,
) -> Vec<(Term<'a>, f64)> {
    let names_only_causes = cx.revision >= Revision::R4;
    let learned = cx.learned_model();

    let mut terms: Vec<(Term<'a>, f64, Source)> = Vec::with_capacity(32);
    let slope =
        learned.map_or(1.0, |learned| learned.model.affinity_slope(offer_ix, &cx.inputs.request.channel));
    ranker.affinities(cx, offer_ix, |term, share| terms.push((term, slope * share, Source::Written)));

    if let Some(history) = cx.history() {
        let slope = learned.map_or(1.0, |learned| learned.features.history_slope());
        let add = |term, share| terms.push((term, slope * share, Source::History));
        if names_only_causes {
            history.model.causes(offer_ix, history.features, add);
        } else {
            history.model.contributions(offer_ix, history.features, add);
        }
    }
    if let Some(learned) = learned {
        let add = |tag, share| terms.push((Term::Tag(tag), share, Source::Live));
        // Among a catalogue's offers, a shared weight tells who responds at all, and not why one of them was chosen.
        if names_only_causes && cx.history().is_some() {
            learned.model.own_contributions(offer_ix, learned.features, add);
        } else {
            learned.model.contributions(offer_ix, learned.features, add);
        }
    }

    terms.sort_by_key(|(term, ..)| *term);
    let reason = |parts: &[(Term<'a>, f64, Source)]| {
        let (term, sum) = (parts[0].0, parts.iter().map(|(_, share, _)| share).sum::<f64>());
        let source = parts.iter().filter(|(_, share, _)| *share > 0.0).map(|(.., source)| *source).min()?;
        let sum_min = if source == Source::Live && cx.history().is_some() { LIVE_MIN } else { LEARNED_MIN };
        let is_worth_saying =
            !names_only_causes || source == Source::Written || sum >= sum_min && can_be_named(cx, term);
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
