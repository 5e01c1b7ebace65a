//! Checks `adjust_by` of holdouts and experiments. Whether a salt has been used before is checked on activation.

use super::context::CompileContext;
use super::events::TagOrigin;
use crate::source::{Source, Text};
use playbook::experiments::ADJUSTED_MAX;
use playbook::{Derived, TagKind, TagNumber};
use std::collections::HashMap;

pub fn check(source: &Source, origins: &HashMap<TagNumber, TagOrigin>, cx: &mut CompileContext<'_>) {
    let holdouts = source.holdouts.iter().map(|raw| ("holdouts", &raw.id, &raw.adjust_by));
    let experiments = source.experiments.iter().map(|raw| ("experiments", &raw.id, &raw.adjust_by));
    let adjusted = holdouts.chain(experiments).filter_map(|(kind, id, tag)| Some((kind, id, tag.as_ref()?)));

    for (position, (kind, id, tag)) in adjusted.enumerate() {
        let label = cx.enter(kind, &id.value) + ": adjust_by";
        check_tag(tag, &label, origins, cx);

        if position == ADJUSTED_MAX {
            let message = format!("{label}: at most {ADJUSTED_MAX} holdouts and experiments can have it");
            cx.error(tag.at, message, "remove those that have ended");
        }
        // Without outcomes, a journey does not record its first treatment.
        if kind == "holdouts" && source.outcomes.is_empty() {
            cx.error(tag.at, format!("{label} has no outcome to adjust"), "declare one under outcomes");
        }
    }
}

fn check_tag(id: &Text, label: &str, origins: &HashMap<TagNumber, TagOrigin>, cx: &mut CompileContext<'_>) {
    let Some(tag) = cx.tag(id, label) else { return };
    let derived = origins.get(&tag.number).and_then(|origin| origin.derived.as_ref());

    let problem = if !matches!(tag.kind, TagKind::Int | TagKind::Number | TagKind::Bool) {
        "is neither a number nor a bool"
    } else if !tag.is_learnable() {
        "is private, bound to purposes or has learn: false, so models may not read it"
    } else if !tag.can_be_covariate() || matches!(derived, Some(Derived::Dwell { .. })) {
        "must be deleted when its consent is withdrawn"
    } else {
        return;
    };
    let fix = "name a number that models may read, such as the revenue of the last three months";
    cx.error(id.at, format!("{label}: tag {} {problem}", tag.id), fix);
}
