//! Model cards: each model's inputs, age, quality and baseline.

use actix_web::web;
use learning::InteractionTable;
use learning::active::PlaybookState;
use learning::binary_features::BinaryFeature;
use learning::calibration::Calibration;
use learning::upper::Report;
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

/// Tags that are named under one reason at most.
const NAMED_MAX: usize = 1_000;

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

/// The tags that these questions are about, as far as they are still answered.
pub(super) fn tags_asked(playbook: &Playbook, features: &[BinaryFeature]) -> Vec<Name> {
    let tag = |one: &BinaryFeature| match one {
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
    let first = ModelCard {
        reads: tag_ids(playbook, playbook.index.affinity.features.iter().map(|feature| feature.tag)),
        since: Some(Time(active.learning_since)),
        learned_from: active
            .evidence
            .as_ref()
            .map(|table| table.counts().iter().map(|(.., seen)| seen.shown()).sum()),
        ..tier(
            active,
            ModelChoice::Bayes,
            "Estimates the acceptance rate of each offer and channel, and adds the playbook's affinities.",
        )
    };
    let learned = active.interactions.iter().flat_map(|table| learned(active, table)).flatten();
    std::iter::once(first)
        .chain(learned)
        .chain(super::effect_card::card(active))
        .chain(playbook.models.iter().map(|model| imported(active, model)))
        .collect()
}

fn tier(active: &PlaybookState, tier: ModelChoice, does: &str) -> ModelCard {
    let decides = active.priors.uses_tier(tier);
    let table = active.interactions.as_ref().filter(|_| decides && tier != ModelChoice::Central);
    let calibrated = calibrated(table.map(|table| &table.upper.calibration));
    ModelCard { id: tier.as_str().into(), does: does.to_owned(), decides, ..calibrated }
}

/// A model's gain over another, with its interval. The verdict and the sentence follow from those figures alone.
pub(super) fn comparison(
    against: &'static str,
    unit: &str,
    judged: u64,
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
            "{relation} {against} on {judged} later outcomes: {gain:+.4} {unit} (95 % interval {low:+.4} to {high:+.4})"
        ),
        None => format!("not compared with {against} yet"),
    };
    let (against, unit, verdict) = (against.into(), unit.to_owned(), verdict.into());
    ModelGate { against, judged, gain, passed, unit, interval, verdict, summary, auc_against: None }
}

/// How a tier that predicts acceptances compares with the one below, and its AUC.
pub(super) fn tier_gate(table: &InteractionTable, tier: ModelChoice) -> (ModelGate, Option<f64>) {
    let (standing, upper) = (&table.body.check_result, table.upper.check_results);
    let [interactions, touchpoint, trees] = table.upper.report.accuracies;
    let (against, (judged, gain), passed, accuracy) = match tier {
        ModelChoice::Touchpoint => ("interactions", upper.touchpoint_gain, upper.touchpoint, touchpoint),
        ModelChoice::Trees => ("bayes", upper.trees_gain, upper.trees, trees),
        _ => ("bayes", (standing.evaluated, standing.gain), standing.passes_check, interactions),
    };
    let unit = "nats of log-likelihood per outcome";
    let gate = comparison(against, unit, judged as u64, gain, accuracy.gain_error, passed);
    (ModelGate { auc_against: accuracy.auc_below, ..gate }, accuracy.auc)
}

/// Leaves out tags that were closed to learning since.
pub(super) fn importance(playbook: &Playbook, shares: &[(TagNumber, f64)]) -> Vec<TagImportance> {
    let named = |(tag, share): &(TagNumber, f64)| {
        let tag = playbook.tags.get(tag).filter(|tag| tag.is_learnable())?;
        Some(TagImportance { tag: Name::clone(&tag.id), share: *share })
    };
    shares.iter().filter_map(named).collect()
}

/// `reads` and `examined` are sorted.
pub(super) fn left_out(playbook: &Playbook, reads: &[Name], examined: &[TagNumber]) -> Vec<LeftOutTags> {
    let mut by_reason: BTreeMap<&'static str, BTreeSet<&Name>> = BTreeMap::new();
    for tag in playbook.tags.values().filter(|tag| tag.private || reads.binary_search(&tag.id).is_err()) {
        let reasons = [
            (tag.private, "private"),
            (!tag.learn, "learn_false"),
            (!tag.purposes().is_empty(), "purposes"),
            (tag.kind == TagKind::Time, "time"),
            (examined.binary_search(&tag.number).is_err(), "no_data"),
        ];
        let reason = reasons.into_iter().find(|(holds, _)| *holds).map_or("not_selected", |(_, word)| word);
        by_reason.entry(reason).or_default().insert(&tag.id);
    }
    let listed = |(reason, ids): (&'static str, BTreeSet<&Name>)| LeftOutTags {
        reason: reason.into(),
        count: ids.len() as u64,
        tags: ids.into_iter().take(if reason == "private" { 0 } else { NAMED_MAX }).cloned().collect(),
    };
    by_reason.into_iter().map(listed).collect()
}

fn learned(active: &PlaybookState, table: &InteractionTable) -> [Option<ModelCard>; 4] {
    let (playbook, body, upper) = (&*active.playbook, &table.body, &table.upper);
    let card = |which, does: &str, features: &[BinaryFeature], learned_from| ModelCard {
        reads: tags_asked(playbook, features),
        since: Some(Time(body.learned_at)),
        learned_from: Some(learned_from),
        ..tier(active, which, does)
    };
    let tier = |which, does: &str, features: &[BinaryFeature], learned_from, shares: &[(TagNumber, f64)]| {
        let (card, (gate, auc)) = (card(which, does, features, learned_from), tier_gate(table, which));
        // Tables of earlier releases do not say which tags were examined.
        let is_reported = upper.report != Report::default() || features.is_empty();
        let left_out = is_reported.then(|| left_out(playbook, &card.reads, &upper.report.examined));
        ModelCard {
            gate: Some(gate),
            auc,
            importance: importance(playbook, shares),
            left_out: left_out.unwrap_or_default(),
            changed_at: upper.drift.changed_at().map(Time),
            ..card
        }
    };
    let (does, shares) = ("Predicts which customers accept which offers.", &upper.report.importance[..]);
    let interactions = tier(ModelChoice::Interactions, does, &body.features, body.training_size, shares);
    let touchpoint =
        upper.touchpoints.values().map(|one| one.outcomes).reduce(u64::saturating_add).map(|outcomes| {
            tier(
                ModelChoice::Touchpoint,
                "Predicts who accepts what in each channel.",
                &body.features,
                outcomes,
                shares,
            )
        });
    let trees = upper.forest.as_ref().map(|forest| {
        let does = "Predicts who accepts what by boosted trees, as a fallback for the other models.";
        tier(ModelChoice::Trees, does, &forest.features, forest.training_size, &[])
    });
    let central = upper.central.as_ref().map(|policy| {
        let does =
            "Chooses what to send, or nothing, by its long-term effect. Also uses the contacts of the last \
             30 days.";
        let unit = playbook.objective.window_ms().map_or("units of the KPI", |_| &playbook.tenant.currency);
        let (unit, error) = (format!("{unit} per decision"), policy.gain_error);
        let gate =
            comparison("sending the best offer", &unit, policy.evaluated, policy.gain, error, policy.passes_check);
        ModelCard {
            since: Some(Time(policy.learned_at)),
            gate: Some(gate),
            ..card(ModelChoice::Central, does, &policy.features, policy.training_size)
        }
    });
    [Some(interactions), touchpoint, trees, central]
}

fn imported(active: &PlaybookState, model: &ImportedModel) -> ModelCard {
    let id = Name::clone(&active.playbook.tags[&model.tag].id);
    let gives = model
        .offer
        .as_ref()
        .map_or_else(|| format!("the tag {id}"), |offer| format!("the propensity of {offer}"));
    let outcomes = active.interactions.as_ref().zip(model.offer.as_ref());
    ModelCard {
        id,
        imported: true,
        does: format!("Provides {gives}, using {} externally trained trees.", model.trees.len()),
        decides: true,
        reads: tag_ids(&active.playbook, model.inputs.iter().map(|input| input.tag)),
        since: model.since.map(Time),
        ..calibrated(outcomes.and_then(|(table, offer)| table.upper.calibration_by_offer.get(offer)))
    }
}

/// A card with nothing but the calibration.
fn calibrated(calibration: Option<&Calibration>) -> ModelCard {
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
        for (gain, error, verdict, begins) in [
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
            let gate = comparison("bayes", "nats", 900, gain, error, true);
            assert!(gate.verdict == verdict && gate.summary.starts_with(begins), "{gate:?}");
        }
    }
}
