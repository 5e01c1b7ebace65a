//! Checks a journey's step graph.

use super::place_of;
use crate::compile::context::LookUp;
use crate::source::journeys as written;
use playbook::journeys::{Action, Journey, JourneyStep, StepTarget, WaitCondition};
use std::collections::BTreeSet;

/// Reports unreachable steps, and cycles without a wait.
pub fn check(journey: &Journey, written: &written::Journey, look_up: &mut LookUp<'_>) {
    let reached = reached_from(0, journey, all_transitions);
    for (ix, step) in journey.steps.iter().enumerate().filter(|(ix, _)| !reached.contains(ix)) {
        let what = format!("journey {}: step {} is unreachable", journey.id, step.id);
        look_up.warning(place_of(written, ix), what, "add a transition to it, or remove it");
    }
    for (ix, step) in journey.steps.iter().enumerate() {
        let comes_back = immediate_transitions(step)
            .into_iter()
            .flatten()
            .any(|next| next == ix || reached_from(next, journey, immediate_transitions).contains(&ix));
        if comes_back {
            let what = format!("journey {}: step {} is in a loop that never waits", journey.id, step.id);
            look_up.error(place_of(written, ix), what, "put a step with wait: {for: ..} in the loop");
            return;
        }
    }
}

fn reached_from(
    start: usize,
    journey: &Journey,
    ways: impl Fn(&JourneyStep) -> Vec<StepTarget>,
) -> BTreeSet<usize> {
    let (mut reached, mut open) = (BTreeSet::from([start]), vec![start]);
    while let Some(ix) = open.pop() {
        for next in ways(&journey.steps[ix]).into_iter().flatten() {
            if reached.insert(next) {
                open.push(next);
            }
        }
    }
    reached
}

fn all_transitions(step: &JourneyStep) -> Vec<StepTarget> {
    match &step.action {
        Action::Wait(wait) => vec![wait.then, wait.otherwise],
        Action::Branch(ways) => ways.iter().map(|(_, then)| *then).collect(),
        Action::Offer(offer) => {
            let capped = offer.capped.and_then(|later| later.then);
            vec![offer.accept, offer.reject, offer.ignore.then, capped]
        }
        Action::Message(message) => {
            vec![message.then, message.otherwise, message.capped.and_then(|later| later.then)]
        }
        Action::Order(order) => vec![order.then, order.otherwise.flatten()],
        Action::SetTag { then, .. } | Action::Goal { then, .. } => vec![*then],
        Action::Exit { .. } => Vec::new(),
    }
}

/// The transitions that a step can take in the turn that enters it: a time may have passed, a condition may hold, an offer may
/// already be refused, an order may complete or fail.
fn immediate_transitions(step: &JourneyStep) -> Vec<StepTarget> {
    match &step.action {
        Action::Wait(wait) => match wait.condition {
            WaitCondition::TimeInTag(_) => vec![wait.then, wait.otherwise],
            WaitCondition::Time(_) | WaitCondition::Condition(_) => vec![wait.then],
            WaitCondition::Duration { .. } | WaitCondition::Event { .. } => Vec::new(),
        },
        Action::Offer(offer) => vec![offer.reject],
        Action::Message(message) => vec![message.then, message.otherwise],
        // A file takes an order before anybody has looked.
        _ => all_transitions(step),
    }
}
