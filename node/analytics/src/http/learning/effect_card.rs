//! The card of the incremental model.

use super::cards::{comparison, importance, unused_tags};
use learning::active::PlaybookState;
use learning::tiers::TierFault;
use learning::uplift::{EffectModel, OUTCOMES_MIN, TRIALS_MIN};
use node_api::model::{ModelCard, ModelGate};
use node_api::time::Time;
use playbook::Name;

/// Builds the card, or returns `None` if the objective is not incremental.
pub(super) fn card(active: &PlaybookState) -> Option<ModelCard> {
    let playbook = &*active.playbook;
    playbook.objective.window_ms()?;
    let model = active.interactions.as_ref().and_then(|table| table.supplement.effects.as_ref());
    let card = ModelCard {
        id: "incremental".into(),
        does: format!(
            "Predicts how much a contact changes what a customer is worth. {}",
            describe_status(active, model)
        ),
        decides: active.priors.effects().is_some(),
        since: model.map(|model| Time(model.learned_at)),
        learned_from: Some(model.map_or(0, |model| model.treated + model.untreated)),
        ..ModelCard::default()
    };
    let Some(model) = model.filter(|model| model.has_enough_trials()) else { return Some(card) };
    let importance = importance(playbook, &model.rules.importance());
    let mut reads: Vec<Name> = importance.iter().map(|feature| Name::clone(&feature.tag)).collect();
    reads.sort_unstable();
    let unit = format!("{} per customer", playbook.tenant.currency);
    let trials = model.treated + model.untreated;
    let check = comparison(
        "contacting everybody",
        &unit,
        trials,
        model.gain.mean,
        Some(model.gain.error),
        model.passes_check,
    );
    Some(ModelCard {
        gate: Some(ModelGate {
            summary: check.summary.replace("later outcomes", "held-out trials"),
            ..check
        }),
        qini: Some(model.qini.mean),
        left_out: unused_tags(playbook, &reads, &model.examined),
        importance,
        reads,
        ..card
    })
}

fn describe_status(active: &PlaybookState, model: Option<&EffectModel>) -> String {
    let average = model.filter(|model| model.has_enough_trials()).map_or_else(String::new, |model| {
        let [low, high] = model.average.interval();
        let currency = &active.playbook.tenant.currency;
        format!(
            " Contacting everybody adds {:+.2} {currency} each (95 % interval {low:+.2} to {high:+.2}).",
            model.average.mean
        )
    });
    let reason = match (active.priors.effects_fault(), model) {
        (None, _) => return format!("Marketing is ranked by that.{average}"),
        (Some(fault @ (TierFault::Broken | TierFault::Slow)), _) => {
            format!("the table of models is {}", fault.as_str())
        }
        (Some(TierFault::Drifting), _) => "withholding contacts loses more than it gains".to_owned(),
        (_, None) => "no trial has matured".to_owned(),
        (_, Some(model)) if model.has_enough_trials() => {
            "the trials do not show yet that it would gain anything".to_owned()
        }
        (_, Some(EffectModel { treated, untreated, with_outcome, .. })) => format!(
            "{treated} treated and {untreated} untreated trials have matured, {with_outcome} of them with an outcome; it needs \
             {TRIALS_MIN}, {TRIALS_MIN} and {OUTCOMES_MIN}"
        ),
    };
    format!("Acceptance decides instead: {reason}.{average}")
}
