//! Model cards: each model's inputs, age, quality and baseline.

use actix_web::web;
use learning::InteractionTable;
use learning::active::PlaybookState;
use learning::binary_features::BinaryFeature;
use learning::calibration::Calibration;
use learning::supplement::Report;
use node_api::model::{CalibrationAnswer, LeftOutTags, ModelCard, ModelGate, ModelsAnswer, TagImportance};
use node_api::time::Time;
use node_web::error::Problem;
use node_web::reply::{self, ApiResult};
use node_web::{Core, path_parameter};
use playbook::models::ImportedModel;
use playbook::statistics::Z_95;
use playbook::{ModelChoice, Name, Playbook, TagKind, TagNumber};
use std::collections::{BTreeMap, BTreeSet};

path_parameter!(ModelPath, "id", "the model's id");

/// Maximum unused tags listed per reason.
const LISTED_TAGS_MAX: usize = 1_000;

/// `GET /v1/learning/models`
pub async fn list(core: web::Data<Core>) -> ApiResult<ModelsAnswer> {
    Ok(reply::json(&ModelsAnswer { models: cards(&core.node.require_playbook()?) }))
}

/// `GET /v1/learning/models/{id}`
pub async fn show(core: web::Data<Core>, ModelPath(id): ModelPath) -> ApiResult<ModelCard> {
    let card = cards(&core.node.require_playbook()?).into_iter().find(|card| *card.id == id);
    Ok(reply::json(
        &card.ok_or_else(|| Problem::not_found("unknown_model", format!("there is no model {id}")))?,
    ))
}

/// The tags that these features read, excluding any that may no longer be learned from.
pub(super) fn feature_tags(playbook: &Playbook, features: &[BinaryFeature]) -> Vec<Name> {
    let tag = |feature: &BinaryFeature| match feature {
        BinaryFeature::Tag(tag, _) if playbook.is_learnable(*tag) => Some(*tag),
        _ => None,
    };
    tag_ids(playbook, features.iter().filter_map(tag))
}

fn tag_ids(playbook: &Playbook, tags: impl Iterator<Item = TagNumber>) -> Vec<Name> {
    let tags = tags.filter_map(|tag| playbook.tags.get(&tag));
    let ids: BTreeSet<&str> = tags.map(|tag| if tag.private { "private" } else { &tag.id }).collect();
    ids.into_iter().map(Name::from).collect()
}

fn cards(active: &PlaybookState) -> Vec<ModelCard> {
    let playbook = &active.playbook;
    let history = if active.history().is_some() { " and the weights learned from history" } else { "" };
    let baseline = ModelCard {
        reads: tag_ids(playbook, playbook.index.affinity.features.iter().filter_map(|feature| feature.tag)),
        since: Some(Time(active.learning_since)),
        learned_from: active
            .outcome_counts
            .as_ref()
            .map(|table| table.counts().iter().map(|(.., outcomes)| outcomes.shown()).sum()),
        ..tier_card(
            active,
            ModelChoice::Bayes,
            &format!(
                "Estimates the acceptance rate of each offer and channel, and adds the playbook's affinities{history}."
            ),
        )
    };
    let learned = active.interactions.iter().flat_map(|table| learned_cards(active, table)).flatten();
    std::iter::once(baseline)
        .chain(learned)
        .chain(super::effect_card::card(active))
        .chain(playbook.models.iter().map(|model| imported_card(active, model)))
        .collect()
}

fn tier_card(active: &PlaybookState, tier: ModelChoice, description: &str) -> ModelCard {
    let is_in_use = active.priors.uses_tier(tier);
    let table = active.interactions.as_ref().filter(|_| is_in_use && tier != ModelChoice::Central);
    let calibrated = calibration_card(table.map(|table| &table.supplement.calibration));
    ModelCard { id: tier.as_str().into(), does: description.to_owned(), decides: is_in_use, ..calibrated }
}

/// A model's gain over another, with its confidence interval. The verdict and the summary depend only on these figures.
pub(super) fn comparison(
    against: &'static str,
    unit: &str,
    evaluated: u64,
    gain: f64,
    standard_error: Option<f64>,
    passed: bool,
) -> ModelGate {
    let interval = standard_error.map(|error| [gain - Z_95 * error, gain + Z_95 * error]);
    let (verdict, relation) = match interval {
        Some([low, _]) if low > 0.0 => ("better", "better than"),
        Some([_, high]) if high < 0.0 => ("worse", "worse than"),
        _ => ("undecided", "not shown to differ from"),
    };
    let summary = match interval {
        Some([low, high]) => format!(
            "{relation} {against} on {evaluated} later outcomes: {gain:+.4} {unit} (95 % interval {low:+.4} to {high:+.4})"
        ),
        None => format!("not compared with {against} yet"),
    };
    let against = against.into();
    let unit = unit.to_owned();
    let verdict = verdict.into();
    ModelGate {
        against,
        judged: evaluated,
        gain,
        passed,
        unit,
        interval,
        verdict,
        summary,
        auc_against: None,
    }
}

/// Compares a propensity tier with the next lower tier, and returns the comparison and the tier's AUC.
pub(super) fn tier_comparison(table: &InteractionTable, tier: ModelChoice) -> (ModelGate, Option<f64>) {
    let evaluation = &table.body.check_result;
    let supplement = table.supplement.check_results;
    let [interactions, touchpoint, trees] = table.supplement.report.accuracies;
    let (against, (evaluated, gain), passed, accuracy) = match tier {
        ModelChoice::Touchpoint => {
            ("interactions", supplement.touchpoint_gain, supplement.touchpoint, touchpoint)
        }
        ModelChoice::Trees => ("bayes", supplement.trees_gain, supplement.trees, trees),
        _ => ("bayes", (evaluation.evaluated, evaluation.gain), evaluation.passes_check, interactions),
    };
    let unit = "nats of log-likelihood per outcome";
    let check = comparison(against, unit, evaluated as u64, gain, accuracy.gain_error, passed);
    (ModelGate { auc_against: accuracy.auc_below, ..check }, accuracy.auc)
}

/// Feature importance by tag, omitting tags that have since been excluded from learning.
pub(super) fn importance(playbook: &Playbook, shares: &[(TagNumber, f64)]) -> Vec<TagImportance> {
    let to_importance = |(tag, share): &(TagNumber, f64)| {
        let tag = playbook.tags.get(tag).filter(|tag| tag.is_learnable())?;
        Some(TagImportance { tag: Name::clone(&tag.id), share: *share })
    };
    shares.iter().filter_map(to_importance).collect()
}

/// The tags that a model does not use, grouped by reason. `reads` and `examined` must be sorted.
pub(super) fn unused_tags(playbook: &Playbook, reads: &[Name], examined: &[TagNumber]) -> Vec<LeftOutTags> {
    let mut by_reason: BTreeMap<&'static str, BTreeSet<&Name>> = BTreeMap::new();
    for tag in playbook.tags.values().filter(|tag| tag.private || reads.binary_search(&tag.id).is_err()) {
        let reasons = [
            (tag.private, "private"),
            (!tag.learn, "learn_false"),
            (!tag.purposes().is_empty(), "purposes"),
            (tag.kind == TagKind::Time, "time"),
            (examined.binary_search(&tag.number).is_err(), "no_data"),
        ];
        let reason =
            reasons.into_iter().find(|(applies, _)| *applies).map_or("not_selected", |(_, reason)| reason);
        by_reason.entry(reason).or_default().insert(&tag.id);
    }
    let to_group = |(reason, ids): (&'static str, BTreeSet<&Name>)| LeftOutTags {
        reason: reason.into(),
        count: ids.len() as u64,
        tags: ids.into_iter().take(if reason == "private" { 0 } else { LISTED_TAGS_MAX }).cloned().collect(),
    };
    by_reason.into_iter().map(to_group).collect()
}

fn learned_cards(active: &PlaybookState, table: &InteractionTable) -> [Option<ModelCard>; 4] {
    let playbook = &*active.playbook;
    let body = &table.body;
    let supplement = &table.supplement;
    let card = |choice, description: &str, features: &[BinaryFeature], learned_from| ModelCard {
        reads: feature_tags(playbook, features),
        since: Some(Time(body.learned_at)),
        learned_from: Some(learned_from),
        ..tier_card(active, choice, description)
    };
    let evaluated_card =
        |choice, description: &str, features: &[BinaryFeature], learned_from, shares: &[(TagNumber, f64)]| {
            let card = card(choice, description, features, learned_from);
            let (check, auc) = tier_comparison(table, choice);
            // Tables of earlier releases do not say which tags were examined.
            let is_reported = supplement.report != Report::default() || features.is_empty();
            let unused = is_reported.then(|| unused_tags(playbook, &card.reads, &supplement.report.examined));
            ModelCard {
                gate: Some(check),
                auc,
                importance: importance(playbook, shares),
                left_out: unused.unwrap_or_default(),
                changed_at: supplement.drift.changed_at().map(Time),
                ..card
            }
        };
    let description = "Predicts which customers accept which offers.";
    let shares = &supplement.report.importance[..];
    let interactions =
        evaluated_card(ModelChoice::Interactions, description, &body.features, body.training_size, shares);
    let touchpoint =
        supplement.touchpoints.values().map(|model| model.outcomes).reduce(u64::saturating_add).map(
            |outcomes| {
                evaluated_card(
                    ModelChoice::Touchpoint,
                    "Predicts who accepts what in each channel.",
                    &body.features,
                    outcomes,
                    shares,
                )
            },
        );
    let trees = supplement.forest.as_ref().map(|forest| {
        let description = "Predicts who accepts what by boosted trees, as a fallback for the other models.";
        evaluated_card(ModelChoice::Trees, description, &forest.features, forest.training_size, &[])
    });
    let central = supplement.central.as_ref().map(|policy| {
        let description =
            "Chooses what to send, or nothing, by its long-term effect. Also uses the contacts of the last \
             30 days.";
        let unit = playbook.objective.window_ms().map_or("units of the KPI", |_| &playbook.tenant.currency);
        let unit = format!("{unit} per decision");
        let error = policy.gain_error;
        let check =
            comparison("sending the best offer", &unit, policy.evaluated, policy.gain, error, policy.passes_check);
        ModelCard {
            since: Some(Time(policy.learned_at)),
            gate: Some(check),
            ..card(ModelChoice::Central, description, &policy.features, policy.training_size)
        }
    });
    [Some(interactions), touchpoint, trees, central]
}

fn imported_card(active: &PlaybookState, model: &ImportedModel) -> ModelCard {
    let id = Name::clone(&active.playbook.tags[&model.tag].id);
    let output = model
        .offer
        .as_ref()
        .map_or_else(|| format!("the tag {id}"), |offer| format!("the propensity of {offer}"));
    let outcomes = active.interactions.as_ref().zip(model.offer.as_ref());
    ModelCard {
        id,
        imported: true,
        does: format!("Provides {output}, using {} externally trained trees.", model.trees.len()),
        decides: true,
        reads: tag_ids(&active.playbook, model.inputs.iter().map(|input| input.tag)),
        since: model.since.map(Time),
        ..calibration_card(
            outcomes.and_then(|(table, offer)| table.supplement.calibration_by_offer.get(offer)),
        )
    }
}

/// A card with nothing but the calibration.
fn calibration_card(calibration: Option<&Calibration>) -> ModelCard {
    let bands = calibration.into_iter().flat_map(|calibration| &calibration.0);
    let bands = bands.map(|band| CalibrationAnswer {
        outcomes: band.outcomes,
        told: band.predicted,
        seen: band.observed,
    });
    let calibration_error = calibration.and_then(Calibration::error);
    ModelCard { calibration: bands.collect(), calibration_error, ..ModelCard::default() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_verdict_follows_from_the_interval() {
        for (gain, error, verdict, expected_prefix) in [
            (
                0.03,
                Some(0.01),
                "better",
                "better than bayes on 900 later outcomes: +0.0300 nats (95 % interval +0.0104 to",
            ),
            (-0.03, Some(0.01), "worse", "worse than bayes"),
            (-0.01, Some(0.01), "undecided", "not shown to differ from bayes"),
            (0.5, None, "undecided", "not compared with bayes yet"),
        ] {
            let check = comparison("bayes", "nats", 900, gain, error, true);
            assert!(check.verdict == verdict && check.summary.starts_with(expected_prefix), "{check:?}");
        }
    }
}
