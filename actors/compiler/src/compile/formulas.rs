//! Compiles the formulas of tags, and orders them with the models. A formula's tag must be at least as restricted as its inputs.

use super::context::CompileContext;
use super::events::TagOrigin;
use crate::source::{Source, Text};
use crate::text::FilePosition;
use playbook::computed::{Computation, ComputedTags};
use playbook::models::ImportedModel;
use playbook::predictions::Prediction;
use playbook::rules::expr::Expr;
use playbook::{Derived, Formula, Name, Playbook, Tag, TagNumber};
use std::collections::{BTreeSet, HashMap};

/// Every decision computes them all.
const FORMULAS_MAX: usize = 256;
/// The longest chain of computed tags that read each other. An event's rules evaluate it recursively.
const DEPTH_MAX: usize = 8;
/// The sections whose rules are evaluated only after all tags were refreshed.
const READ_AFTER_REFRESH: [&str; 15] = [
    "audiences",
    "calendar",
    "caps",
    "catalogues",
    "context_weights",
    "fit",
    "journeys",
    "models",
    "offers",
    "orders",
    "partners",
    "pauses",
    "quiet_hours",
    "tags",
    "texts",
];

/// A computed tag that has no position yet.
pub struct Unordered {
    pub number: TagNumber,
    computation: Computation,
    pub reads: Vec<TagNumber>,
    at: FilePosition,
}

pub fn formulas(
    source: &Source,
    origins: &HashMap<TagNumber, TagOrigin>,
    cx: &mut CompileContext<'_>,
) -> Vec<Unordered> {
    let mut unordered = Vec::new();
    for raw in &source.tags {
        let (Some(text), Some(tag)) = (&raw.formula, cx.find_tag(&raw.id.value)) else { continue };
        if unordered.len() == FORMULAS_MAX {
            cx.error(text.at, "too many tags have a formula", format!("use at most {FORMULAS_MAX}"));
            break;
        }
        let Some(formula) = formula(text, tag, origins, cx) else { continue };
        let reads = formula.reads_tags().collect();
        unordered.push(Unordered {
            number: tag.number,
            computation: Computation::Formula(formula),
            reads,
            at: text.at,
        });
    }
    unordered
}

pub fn computed_tags(
    mut unordered: Vec<Unordered>,
    models: &[ImportedModel],
    predictions: &[Prediction],
    cx: &mut CompileContext<'_>,
) -> ComputedTags {
    let mut add = |number, computation, reads| {
        unordered.push(Unordered { number, computation, reads, at: FilePosition::START });
    };
    for (ix, model) in models.iter().enumerate() {
        add(model.tag, Computation::Model(ix), model.inputs.iter().map(|input| input.tag).collect());
    }

    for (ix, prediction) in predictions.iter().enumerate() {
        let inputs = prediction.trained.iter().flat_map(|trained| &trained.inputs).map(|input| input.tag);
        let stage = prediction.reached.as_ref().map(|reached| reached.tag);
        add(prediction.tag, Computation::Score(ix), inputs.chain(stage).chain(prediction.among).collect());
        if let Some(tag) = prediction.decile_tag {
            add(tag, Computation::Decile(ix), vec![prediction.tag]);
        }
    }
    order(unordered, cx)
}

/// Tells decisions, journeys and events which tags they read through formulas.
pub fn link(playbook: &mut Playbook) {
    let Playbook { computed, read_tags, journeys, events, references, tags, .. } = playbook;
    let inputs = Vec::from_iter(read_tags.iter().flat_map(|tag| computed.formula_inputs(*tag)));
    read_tags.extend(inputs);
    journeys.listen_to_inputs(computed);

    for (kind, event) in events {
        let is_read = |tag: &&Tag| {
            references.users_of("tags", &tag.id).iter().any(|user| match user.section {
                "events" => user.id == *kind,
                section => !READ_AFTER_REFRESH.contains(&section),
            })
        };
        let formulas =
            computed.all().iter().filter_map(|tag| tags.get(&tag.number)).filter(|tag| tag.has_formula);
        let mut needed = BTreeSet::new();
        for tag in formulas.filter(is_read) {
            needed.insert(tag.number);
            needed.extend(computed.formula_inputs(tag.number));
        }

        event.formulas = needed.iter().filter_map(|tag| computed.position(*tag)).collect();
        event.formulas.sort_unstable();
        needed.retain(|number| tags.get(number).is_some_and(|tag| tag.derived.is_some()));
        event.formula_inputs = needed.into_iter().collect();
    }
}

/// Whether the output serves a purpose for which the input may not be read.
pub(super) fn escapes_purposes(input: &Tag, output: &Tag) -> bool {
    !input.purposes().is_empty()
        && (output.purposes().is_empty()
            || output.purposes().iter().any(|purpose| !input.purposes().contains(purpose)))
}

fn formula(
    text: &Text,
    tag: &Tag,
    origins: &HashMap<TagNumber, TagOrigin>,
    cx: &mut CompileContext<'_>,
) -> Option<Formula> {
    let label = cx.enter("tags", &tag.id);
    let compiled = Formula::for_tag(&text.value, cx.scope(), tag.number);
    let formula = cx.ok_or_report(compiled, text, &label)?;

    let reads_more = formula.expr().any_node(|node| {
        matches!(node, Expr::Context(_) | Expr::HasContext(_) | Expr::Owns(_) | Expr::Responded(_))
    });
    let mut calendar_tags =
        cx.source.tenant.iter().flat_map(|tenant| [&tenant.zone_tag, &tenant.bill_day_tag]).flatten();
    let checks = [
        (
            reads_more,
            "its formula reads more than tags and the clock",
            "use c.*, owns() and responded() in rules",
        ),
        (
            tag.age_max_ms.is_some(),
            "it has a formula and max_age",
            "give max_age to the tags that the formula reads",
        ),
        (tag.owns, "it has a formula and owns", "keep one of them"),
        (
            calendar_tags.any(|id| *id.value == *tag.id),
            "a formula can't set the zone or the billing day",
            "import that tag",
        ),
    ];
    for (_, message, fix) in checks.into_iter().filter(|(has_failed, ..)| *has_failed) {
        cx.error(text.at, format!("{label}: {message}"), fix);
    }

    for number in formula.reads_tags() {
        let Some(input) = cx.dictionary().id(number).and_then(|id| cx.find_tag(id)) else { continue };
        let derived = origins.get(&number).and_then(|origin| origin.derived.as_ref());
        if let Some((restriction, keys)) = lost_restriction(input, derived, tag) {
            let message = format!("{label}: its formula reads {}, which {restriction}", input.id);
            cx.error(text.at, message, format!("give {} {keys}", tag.id));
        }
    }
    Some(formula)
}

/// A restriction of the input that the output lacks, and the keys that add it.
pub(super) fn lost_restriction(
    input: &Tag,
    derived: Option<&Derived>,
    output: &Tag,
) -> Option<(&'static str, &'static str)> {
    let consent = |tag: &Tag| -> Option<Name> { tag.basis.as_ref()?.consent.clone() };
    // A covariate outlives the withdrawal that deletes a location.
    let keeps_location = matches!(derived, Some(Derived::Dwell { .. })) && output.can_be_covariate();
    let checks = [
        (input.private && !output.private, "is private", "private: true"),
        (!input.is_explained && output.is_explained, "is never explained", "explain: false"),
        (!input.learn && output.learn, "no model may read", "learn: false"),
        (escapes_purposes(input, output), "is bound to purposes", "the same basis and purposes"),
        (
            consent(input).is_some() && consent(input) != consent(output),
            "needs a consent",
            "the same basis and consent",
        ),
        (keeps_location, "is a location", "learn: false"),
    ];
    checks.into_iter().find(|(is_lost, ..)| *is_lost).map(|(_, restriction, keys)| (restriction, keys))
}

fn order(mut unordered: Vec<Unordered>, cx: &mut CompileContext<'_>) -> ComputedTags {
    let mut computed = ComputedTags::default();
    for _ in 0..DEPTH_MAX {
        let waiting = BTreeSet::from_iter(unordered.iter().map(|tag| tag.number));
        for tag in unordered.extract_if(.., |tag| !tag.reads.iter().any(|input| waiting.contains(input))) {
            computed.push(tag.number, tag.computation, &tag.reads);
        }
    }

    for tag in unordered {
        let id = cx.dictionary().id(tag.number).cloned().unwrap_or_default();
        let message =
            format!("tag {id} is computed from a cycle of tags, or from a chain of more than {DEPTH_MAX}");
        cx.error(tag.at, message, "compute it from imported tags, or those of events");
    }
    computed
}
