//! Warns of edits that invalidate part of what the models have learned. Accumulated examples can't be reinterpreted.

use learning::InteractionTable;
use node_api::uses::{Breakage, DISTURBS_MODEL, ItemUser, first_breakages};
use playbook::outcomes::OutcomeDefinition;
use playbook::{Formula, Name, Playbook, Rule};

/// A bulk edit would otherwise bury the other warnings.
const OFFERS_LISTED_MAX: usize = 20;

/// The warnings for a change from `active` to `next`, given the table of learned models.
pub(crate) fn model_warnings(table: &InteractionTable, active: &Playbook, next: &Playbook) -> Vec<Breakage> {
    if next.learning.strength().is_none() {
        return Vec::new();
    }
    let offers = table.learned_offers().filter_map(|id| {
        let setting = changed_setting(table, id, [active, next])?;
        let text = format!(
            "the model was trained with its former {setting}, so its predictions are off until new responses outweigh the old \
             ones; a new id would start afresh"
        );
        Some(ItemUser::new("offer", id, None).breakage(DISTURBS_MODEL, text))
    });
    let mut warnings = first_breakages(offers, OFFERS_LISTED_MAX);
    if table.supplement.effects.is_none() || next.objective.window_ms().is_none() {
        return warnings;
    }
    let added = next.results.outcomes.iter().filter(|outcome| active.results.outcome(&outcome.id).is_none());
    for outcome in active.results.outcomes.iter().chain(added) {
        let [before, after] =
            [active, next].map(|playbook| playbook.results.outcome(&outcome.id).and_then(valuation));
        if before != after {
            let text = "the incremental model valued its earlier trials differently; their weight halves every 30 days";
            warnings
                .push(ItemUser::new("outcome", &outcome.id, None).breakage(DISTURBS_MODEL, text.to_owned()));
        }
    }
    warnings
}

/// The first changed setting of an offer that its weights depend on.
fn changed_setting(table: &InteractionTable, id: &str, playbooks: [&Playbook; 2]) -> Option<&'static str> {
    let before = playbooks[0].offer(id)?;
    let after = playbooks[1].offer(id)?;
    let [affinities_before, affinities_after] = playbooks.map(|playbook| {
        let index = &playbook.index.affinity;
        let row = playbook.offer_ix(id).into_iter().flat_map(|ix| index.exact_row(ix as u32));
        Vec::from_iter(row.map(|(feature, weight)| (&index.features[feature as usize], weight)))
    });
    let has_same_affinities = affinities_before.len() == affinities_after.len()
        && affinities_before.iter().all(|term| affinities_after.contains(term));
    let has_same_prior = before.prior_default == after.prior_default && before.prior == after.prior;
    if !has_same_affinities {
        Some("affinities")
    } else if before.family != after.family {
        Some("family")
    } else {
        (!has_same_prior && table.pinned_prior(id).is_none()).then_some("prior")
    }
}

/// The settings that determine what an outcome adds to a trial; `None` if it has no worth.
fn valuation(outcome: &OutcomeDefinition) -> Option<(&str, Option<&Name>, Option<&str>, i64)> {
    let worth = outcome.worth.as_ref().map(Formula::text)?;
    Some((worth, outcome.event_type(), outcome.when.as_ref().map(Rule::text), outcome.within_ms))
}
