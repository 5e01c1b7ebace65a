//! Checks a journey's step graph.

use crate::compile::context::CompileContext;
use crate::source::journeys as raw;
use playbook::journeys::{Action, Journey, JourneyStep, StepTarget, WaitCondition};

/// Reports unreachable steps, and cycles without a wait.
pub fn check(journey: &Journey, raw: &raw::Journey, cx: &mut CompileContext<'_>) {
    let reachable = journey.reachable_from(0, JourneyStep::transitions);
    for (ix, step) in journey.steps.iter().enumerate().filter(|(ix, _)| !reachable.contains(ix)) {
        let message = format!("journey {}: step {} is unreachable", journey.id, step.id);
        cx.warning("unreachable_step", raw.path[ix].id.at, message, "add a transition to it, or remove it");
    }
    for (ix, step) in journey.steps.iter().enumerate() {
        let is_in_cycle = immediate_transitions(step)
            .into_iter()
            .flatten()
            .any(|next| next == ix || journey.reachable_from(next, immediate_transitions).contains(&ix));
        if is_in_cycle {
            let message = format!("journey {}: step {} is in a loop that never waits", journey.id, step.id);
            cx.error(raw.path[ix].id.at, message, "put a step with wait: {for: ..} in the loop");
            return;
        }
    }
}

/// The transitions that a step can take in the turn that enters it: a time may have passed, a condition may hold, an offer may
/// already be refused, an order may complete or fail.
fn immediate_transitions(step: &JourneyStep) -> Vec<StepTarget> {
    match &step.action {
        Action::Wait(wait) => match wait.condition {
            WaitCondition::Duration { .. } | WaitCondition::Event { .. } => Vec::new(),
            _ if wait.may_miss_date() => vec![wait.then, wait.otherwise],
            _ => vec![wait.then],
        },
        Action::Offer(offer) => vec![offer.reject],
        Action::Message(message) => vec![message.then, message.otherwise],
        // This includes orders: a file channel accepts one immediately.
        _ => step.transitions(),
    }
}
