//! Compiles the `models` that have `predicts`, and their `trained_models`.
//!
//! Trees that no longer fit their model are left out with a warning. An error would block the change that protects a tag.

use super::context::CompileContext;
use super::events::TagOrigin;
use super::formulas::{Unordered, lost_restriction};
use crate::source::{Check, Located, Model, Source, Text, TrainedModel as RawTrees};
use playbook::addresses::AddressSource;
use playbook::base::sort::SharedSort;
use playbook::experiments::Measure;
use playbook::models::{ModelInput, ModelTree};
use playbook::outcomes::{OutcomeSource, ResultRules};
use playbook::predictions::{
    DECILES, LaterCheck, Prediction, ReachedStages, ScoreQuality, Target, TrainedModel,
};
use playbook::{Channel, Derived, LifeCycle, Name, Tag, TagKind, TagNumber, TagValue};
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// Each keeps its own rows in the sampled customers.
const PREDICTIONS_MAX: usize = 8;
const UNUSED_TREES: &str = "unused_trees";

pub struct PredictionDependencies<'a> {
    pub results: &'a ResultRules,
    pub life_cycle: Option<&'a LifeCycle>,
    pub channels: &'a BTreeMap<Name, Channel>,
    pub origins: &'a HashMap<TagNumber, TagOrigin>,
    pub formulas: &'a [Unordered],
}

/// Sorted by id.
pub fn predictions(
    source: &Source,
    dependencies: &PredictionDependencies<'_>,
    cx: &mut CompileContext<'_>,
) -> Vec<Prediction> {
    cx.check_unique(source.trained_models.iter().map(|trees| &trees.id), "trained model");
    let declared = Vec::from_iter(source.models.iter().filter(|model| model.predicts.is_some()));
    let computed = source.models.iter().filter_map(|model| model.decile.as_ref());
    cx.check_unique(computed, "the decile tag");
    if let Some(excess) = declared.get(PREDICTIONS_MAX) {
        cx.error(excess.id.at, "too many models have predicts", format!("use at most {PREDICTIONS_MAX}"));
        return Vec::new();
    }

    for trees in &source.trained_models {
        if !declared.iter().any(|model| model.id == trees.id) {
            let message = format!("no model {} has predicts, so its trees are not used", trees.id.value);
            cx.warning(UNUSED_TREES, trees.id.at, message, "delete them");
        }
    }
    declared.into_iter().filter_map(|raw| prediction(raw, source, dependencies, cx)).collect()
}

/// Whether the tag is the score or the decile of a model with `predicts`.
pub fn is_predicted(source: &Source, id: &Text) -> bool {
    let mut models = source.models.iter().filter(|model| model.predicts.is_some());
    models.any(|model| model.id == *id || model.decile.as_ref() == Some(id))
}

fn prediction(
    raw: &Model,
    source: &Source,
    dependencies: &PredictionDependencies<'_>,
    cx: &mut CompileContext<'_>,
) -> Option<Prediction> {
    let label = cx.enter("models", &raw.id.value);
    let tag = output_tag(&raw.id, TagKind::Number, &label, cx)?;
    let has_imported_keys = raw.offer.is_some()
        || raw.since.is_some()
        || raw.base.is_some()
        || raw.sigmoid.is_some()
        || raw.bits.is_some()
        || !raw.trees.is_empty();
    if has_imported_keys {
        let message = format!("{label} has predicts, and keys of an imported model");
        cx.error(raw.id.at, message, "keep only id, predicts, measure, inputs, decile and among");
    }

    let decile_tag = raw.decile.as_ref().and_then(|id| {
        let decile = output_tag(id, TagKind::Int, &label, cx)?;
        check_restricted_as(tag, decile, id, &label, cx);
        Some(decile.number)
    });
    let target = target(raw, dependencies.results, &label, cx)?;
    let reached = match (&dependencies.results.outcome(&target.outcome)?.source, dependencies.life_cycle) {
        (OutcomeSource::Stage(stage), Some(life_cycle)) => {
            // A missing score would show the stage.
            let stage_tag = cx.dictionary().id(life_cycle.tag).and_then(|id| cx.find_tag(id))?;
            if stage_tag.private && !tag.private {
                let message = format!("{label} predicts a stage of {}, which is private", stage_tag.id);
                cx.error(raw.id.at, message, format!("give {} private: true", tag.id));
            }
            Some(reached_stages(life_cycle, stage)?)
        }
        _ => None,
    };

    let mut prediction = Prediction {
        id: Name::clone(&tag.id),
        tag: tag.number,
        decile_tag,
        target,
        inputs: inputs(raw, tag, dependencies, &label, cx),
        has_listed_inputs: !raw.inputs.is_empty(),
        among: raw.among.as_ref().and_then(|id| among(id, tag, dependencies, &label, cx)),
        reached,
        trained: None,
    };
    if let Some(trees) = source.trained_models.iter().find(|trees| trees.id == raw.id) {
        prediction.trained = fitting_trees(trees, &prediction, cx);
    }
    Some(prediction)
}

fn output_tag<'a>(id: &Text, kind: TagKind, label: &str, cx: &mut CompileContext<'a>) -> Option<&'a Tag> {
    let tag = cx.tag(id, label)?;
    let source = cx.source;
    let has_formula = source.tags.iter().any(|raw| raw.id == *id && raw.formula.is_some());
    if tag.kind != kind || has_formula || tag.age_max_ms.is_some() {
        let fix = format!("give it type: {}, and neither formula nor max_age", kind.as_str());
        return cx.fail(id.at, format!("{label} can't write the tag {}", tag.id), fix);
    }
    Some(tag)
}

fn among(
    id: &Text,
    output: &Tag,
    dependencies: &PredictionDependencies<'_>,
    label: &str,
    cx: &mut CompileContext<'_>,
) -> Option<TagNumber> {
    let tag = cx.tag(id, label)?;
    let wrong_type = (tag.kind != TagKind::Bool).then_some("it is no bool");
    if let Some(problem) = wrong_type.or_else(|| unusable_because(tag, dependencies, cx)) {
        return cx.fail(
            id.at,
            format!("{label} can't choose its customers by {}: {problem}", tag.id),
            "name another tag",
        );
    }
    check_restricted_as(tag, output, id, label, cx);
    Some(tag.number)
}

fn check_restricted_as(input: &Tag, output: &Tag, id: &Text, label: &str, cx: &mut CompileContext<'_>) {
    if let Some((restriction, keys)) = lost_restriction(input, None, output) {
        let message = format!("{label}: {} is computed from {}, which {restriction}", output.id, input.id);
        cx.error(id.at, message, format!("give {} {keys}", output.id));
    }
}

fn target(raw: &Model, results: &ResultRules, label: &str, cx: &mut CompileContext<'_>) -> Option<Target> {
    let id = raw.predicts.as_ref()?;
    let source = cx.source;
    let declared = source.outcomes.iter().map(|outcome| outcome.id.value.as_str());
    let outcome = results.outcome(&cx.resolve(("outcomes", "outcome"), id, declared, label)?)?;

    let measure = measure(raw.measure.as_ref(), label, cx)?;
    if measure == Measure::Amount && (outcome.amount.is_none() || outcome.score.is_some()) {
        let message = format!("{label} predicts an amount, and outcome {} has none to add up", outcome.id);
        return cx.fail(id.at, message, "give the outcome an amount, or leave measure out");
    }
    Some(Target { outcome: Name::clone(&outcome.id), measure, horizon_ms: outcome.within_ms })
}

fn measure(text: Option<&Text>, label: &str, cx: &mut CompileContext<'_>) -> Option<Measure> {
    let Some(text) = text else { return Some(Measure::Rate) };
    Measure::from_name(&text.value).or_else(|| {
        cx.fail(text.at, format!("{label}: unknown measure {}", text.value), "write rate or amount")
    })
}

/// The stage, and those that are reached only through it and have no move back to it.
fn reached_stages(life_cycle: &LifeCycle, stage: &str) -> Option<ReachedStages> {
    let predicted = life_cycle.stages.iter().position(|candidate| *candidate.name == *stage)?;
    let moves_from = |from: usize| {
        let transitions = life_cycle.transitions.iter();
        transitions.filter(move |step| step.from.is_empty() || step.from.contains(&from)).map(|step| step.to)
    };

    let mut earlier = BTreeSet::new();
    let mut pending = vec![0];
    while let Some(ix) = pending.pop() {
        if (ix != predicted || predicted == 0) && earlier.insert(ix) {
            pending.extend(moves_from(ix));
        }
    }

    let is_reached =
        |ix: usize| ix == predicted || !earlier.contains(&ix) && !moves_from(ix).any(|to| to == predicted);
    let stages = life_cycle.stages.iter().enumerate().filter(|(ix, _)| is_reached(*ix));
    Some(ReachedStages {
        tag: life_cycle.tag,
        values: stages.map(|(_, stage)| TagValue::Enum(stage.value)).collect(),
    })
}

/// The listed inputs, or else every tag that it may read, except the stage and what identifies a customer.
fn inputs(
    raw: &Model,
    output: &Tag,
    dependencies: &PredictionDependencies<'_>,
    label: &str,
    cx: &mut CompileContext<'_>,
) -> Vec<TagNumber> {
    let mut inputs = BTreeSet::new();
    for id in &raw.inputs {
        let Some(tag) = cx.tag(id, label) else { continue };
        if let Some(problem) = unusable_because(tag, dependencies, cx) {
            cx.error(id.at, format!("{label} can't learn from {}: {problem}", tag.id), "leave it out");
        }
        check_restricted_as(tag, output, id, label, cx);
        inputs.insert(tag.number);
    }

    if raw.inputs.is_empty() {
        let stage = dependencies.life_cycle.map(|life_cycle| life_cycle.tag);
        let is_default = |tag: &&Tag| {
            unusable_because(tag, dependencies, cx).is_none()
                && lost_restriction(tag, None, output).is_none()
                && !is_identifier(tag, dependencies, cx.source)
                && stage.is_none_or(|stage| !sources(tag.number, dependencies.formulas).contains(&stage))
        };
        let declared = cx.source.tags.iter().filter_map(|raw| cx.find_tag(&raw.id.value));
        inputs.extend(declared.filter(is_default).map(|tag| tag.number));
    }
    inputs.into_iter().collect()
}

fn unusable_because(
    tag: &Tag,
    dependencies: &PredictionDependencies<'_>,
    cx: &CompileContext<'_>,
) -> Option<&'static str> {
    let sources = sources(tag.number, dependencies.formulas);
    let outputs = cx.source.models.iter().flat_map(|model| model.decile.iter().chain([&model.id]));
    let mut scores = outputs.filter_map(|id| cx.tag_number(&id.value));
    // The stored rows would outlive the withdrawal that deletes a location.
    let is_location = |number: &TagNumber| {
        dependencies
            .origins
            .get(number)
            .is_some_and(|origin| matches!(origin.derived, Some(Derived::Dwell { .. })))
    };

    let checks = [
        (!tag.learn, "it has learn: false"),
        (tag.kind == TagKind::Time, "it is a time; use a formula tag with days_since()"),
        (scores.any(|score| sources.contains(&score)), "it comes from a model"),
        (sources.iter().any(is_location), "it is a location"),
    ];
    checks.into_iter().find(|(applies, _)| *applies).map(|(_, problem)| problem)
}

/// A name or an address. Training recognises other identifiers by their values.
fn is_identifier(tag: &Tag, dependencies: &PredictionDependencies<'_>, source: &Source) -> bool {
    let mut of_tenant =
        source.tenant.iter().flat_map(|tenant| [&tenant.phone_tag, &tenant.email_tag]).flatten();
    tag.personalises && tag.kind == TagKind::Text
        || of_tenant.any(|id| *id.value == *tag.id)
        || dependencies.channels.values().any(|channel| channel.to == Some(AddressSource::Tag(tag.number)))
}

/// The tag, and those from which formulas compute it.
fn sources(tag: TagNumber, formulas: &[Unordered]) -> BTreeSet<TagNumber> {
    let mut sources = BTreeSet::new();
    let mut pending = vec![tag];
    while let Some(next) = pending.pop() {
        if sources.insert(next) {
            pending.extend(
                formulas.iter().filter(|formula| formula.number == next).flat_map(|formula| &formula.reads),
            );
        }
    }
    sources
}

fn fitting_trees(
    raw: &RawTrees,
    prediction: &Prediction,
    cx: &mut CompileContext<'_>,
) -> Option<TrainedModel> {
    let label = format!("the trained model {}", raw.id.value);
    let mut trained = trained_model(raw, &label, cx)?;

    let input = |text: &Text| {
        let (id, value) =
            text.value.split_once('=').map_or((&*text.value, None), |(id, value)| (id, Some(value)));
        let tag = cx.find_tag(id).filter(|tag| prediction.inputs.binary_search(&tag.number).is_ok());
        tag.and_then(|tag| ModelInput::new(tag, value, cx.dictionary())).ok_or_else(|| id.to_owned())
    };
    let problem = match raw.inputs.iter().map(input).collect() {
        _ if trained.target != prediction.target => "predicts another outcome, measure or period".to_owned(),
        Err(id) => format!("reads {id}, which its model can no longer read"),
        Ok(inputs) => {
            trained.inputs = inputs;
            for id in
                trained.inputs.iter().filter_map(|input| cx.dictionary().id(input.tag)).collect::<Vec<_>>()
            {
                cx.refer("tags", id);
            }
            return Some(trained);
        }
    };
    let message = format!("{label} {problem}, so nobody has a score");
    cx.warning(UNUSED_TREES, raw.id.at, message, "train it again with `rapport learning predict`");
    None
}

/// Without its inputs.
fn trained_model(raw: &RawTrees, label: &str, cx: &mut CompileContext<'_>) -> Option<TrainedModel> {
    let target = Target {
        outcome: raw.predicts.value.as_str().into(),
        measure: measure(raw.measure.as_ref(), label, cx)?,
        horizon_ms: cx.duration(&raw.within, label)?,
    };
    let check = raw.check.as_ref().map(|check| later_check(check, cx));
    let cuts = values(&raw.cuts);
    let trees: Result<Vec<_>, _> =
        raw.trees.iter().map(|text| ModelTree::parse(&text.value, raw.inputs.len())).collect();

    let is_whole = !raw.trees.is_empty()
        && raw.typical.len() == raw.inputs.len()
        && cuts.len() == DECILES - 1
        && cuts.is_sorted()
        && check.as_ref().is_none_or(Option::is_some);
    let (Ok(trees), Some(until), true) = (trees, cx.timestamp(&raw.until.value, raw.until.at), is_whole)
    else {
        return cx.fail(raw.id.at, format!("{label} is damaged"), "delete it, and train it again");
    };

    let mut importance =
        Vec::from_iter(raw.importance.iter().map(|(tag, share)| (Name::from(tag.as_str()), share.value)));
    importance.shared_sort_by(|a, b| b.1.total_cmp(&a.1));
    Some(TrainedModel {
        target,
        until,
        fingerprint: TrainedModel::fingerprint_of(
            raw.inputs.iter().chain(&raw.trees).map(|text| &*text.value),
        ),
        inputs: Vec::new(),
        typical: values(&raw.typical),
        base: raw.base.value,
        trees,
        cuts,
        importance,
        check: check.flatten(),
    })
}

fn later_check(raw: &Check, cx: &mut CompileContext<'_>) -> Option<LaterCheck> {
    let deciles = raw.predicted.iter().zip(&raw.observed);
    let scores = ScoreQuality {
        customers: raw.customers.value.try_into().ok()?,
        accuracy: raw.accuracy.value,
        deciles: deciles.map(|(predicted, observed)| [predicted.value, observed.value]).collect(),
    };
    let from = cx.timestamp(&raw.from.value, raw.from.at)?;
    let best_input = (raw.best_input.value.as_str().into(), raw.best_input_accuracy.value);
    (scores.deciles.len() == DECILES).then_some(LaterCheck { from, scores, best_input })
}

fn values(numbers: &[Located<f64>]) -> Vec<f64> {
    numbers.iter().map(|number| number.value).collect()
}
