//! Compares a simulation with the expectations.

use super::expectations::{Expectation, ExpectationKind, ExpectedJourney, ExpectedState, RecordPattern};
use super::{Mismatch, Scenario, format_offset};
use crate::simulator::Simulator;
use crate::timeline::{Record, RecordKind, decided_offers, order_data};
use engine::state::orders::order::Order;
use engine::turn::{Command, Reply};
use node_api::value::to_json;
use playbook::base::customer_id::CustomerId;
use playbook::base::origin::Origin;
use playbook::{Name, Timestamp, Value};
use serde_json::Value as Json;

impl Scenario {
    /// Checks the tags and journey states that are expected at the simulator's current time.
    pub(super) fn check_states(&self, simulator: &Simulator) -> Vec<Mismatch> {
        let check = |expectation: &Expectation| {
            let ExpectationKind::State { at, customer, state } = &expectation.kind else { return None };
            let actual = match state {
                _ if *at != simulator.now => None,
                ExpectedState::Tags(tags) => differing_tags(tags, customer, simulator),
                ExpectedState::Journey(journey) => differing_journey(journey, customer, simulator),
            }?;
            Some(Mismatch {
                line: expectation.line,
                message: format!("expected {{{}}}, but {actual}", expectation.description),
            })
        };
        self.expectations.iter().filter_map(check).collect()
    }

    /// Gives each expectation records of its own. Reports those that lack some, and the messages and orders that are left over.
    pub(super) fn check_records(&self, timeline: &[Record]) -> Vec<Mismatch> {
        let candidates = Vec::from_iter(
            self.expectations.iter().map(|expectation| expectation.matching_records(timeline)),
        );
        let mut owners = vec![None; timeline.len()];
        let mut mismatches = Vec::new();
        for (index, expectation) in self.expectations.iter().enumerate() {
            let ExpectationKind::Records { count, .. } = expectation.kind else { continue };
            let found = (0..count)
                .take_while(|_| {
                    assign_record(index, &candidates, &mut owners, &mut vec![false; candidates.len()])
                })
                .count();
            if found < count {
                let share = if count > 1 { format!(" {} of", count - found) } else { String::new() };
                mismatches.push(Mismatch {
                    line: expectation.line,
                    message: format!("missing{share} {{{}}}", expectation.description),
                });
            }
        }
        for (record, owner) in timeline.iter().zip(owners) {
            if owner.is_none() && matches!(record.kind, RecordKind::Message(_) | RecordKind::Order(_)) {
                let customer = record.customer.as_ref().map_or("", |id| self.customer_name(id));
                let offset = format_offset(record.at, self.start);
                let message =
                    format!("unexpected {} at {offset} for {customer}: {}", record.kind.name(), record.kind);
                mismatches.push(Mismatch { line: self.line, message });
            }
        }
        mismatches
    }
}

/// Finds an augmenting path of the bipartite matching, so that a vague expectation does not take the only record of a precise one.
fn assign_record(
    expectation: usize,
    candidates: &[Vec<usize>],
    owners: &mut [Option<usize>],
    visited: &mut [bool],
) -> bool {
    if std::mem::replace(&mut visited[expectation], true) {
        return false;
    }
    let mut records = candidates[expectation].iter().copied();
    let free = records.clone().find(|record| owners[*record].is_none());
    let record = free.or_else(|| {
        records.find(|record| {
            let owner = owners[*record];
            owner.is_some_and(|owner| assign_record(owner, candidates, owners, visited))
        })
    });
    let Some(record) = record else { return false };
    owners[record] = Some(expectation);
    true
}

impl Expectation {
    fn matching_records(&self, timeline: &[Record]) -> Vec<usize> {
        let ExpectationKind::Records { at, customer, pattern, .. } = &self.kind else { return Vec::new() };
        let is_match = |record: &Record| {
            at.as_ref().is_none_or(|range| range.contains(&record.at))
                && (customer.is_none() || *customer == record.customer)
                && pattern.matches(&record.kind, timeline)
        };
        (0..timeline.len()).filter(|index| is_match(&timeline[*index])).collect()
    }
}

impl RecordPattern {
    fn matches(&self, record: &RecordKind, timeline: &[Record]) -> bool {
        match (self, record) {
            (
                RecordPattern::Message { channel, contains, offer, journey, to },
                RecordKind::Message(message),
            ) => {
                *channel == message.channel
                    && contains.iter().all(|text| contains_text(&message.content, text))
                    && allows(offer, Some(&message.offer))
                    && allows(
                        journey,
                        message.origin.as_ref().and_then(Origin::step).map(|(journey, _)| journey),
                    )
                    && (to.is_none() || *to == message.to)
            }
            (RecordPattern::Order { order: name, data, offer, journey, state }, RecordKind::Order(order)) => {
                *name == order.order
                    && data.as_ref().is_none_or(|data| is_subset(data, &order_data(order)))
                    && allows(offer, order.offer.as_ref())
                    && allows(journey, order.journey.as_ref().map(|instance| &instance.journey))
                    && state
                        .as_deref()
                        .is_none_or(|state| state == latest_state(order, timeline).state.as_str())
            }
            (RecordPattern::Decision { channel, offers }, RecordKind::Decision(logged)) => {
                *channel == logged.decision.channel && *offers == decided_offers(logged)
            }
            (RecordPattern::Withheld { code }, record) => record.code() == Some(code.as_str()),
            _ => false,
        }
    }
}

/// The order after its last change.
pub fn latest_state<'a>(order: &'a Order, timeline: &'a [Record]) -> &'a Order {
    let changed = timeline.iter().rev().find_map(|record| match &record.kind {
        RecordKind::OrderState(changed) if changed.key == order.key => Some(&**changed),
        _ => None,
    });
    changed.unwrap_or(order)
}

fn differing_tags(expected: &[(String, Value)], id: &CustomerId, simulator: &Simulator) -> Option<String> {
    let Reply::View(view) = simulator.try_command(simulator.customer(id).customer_id(), &Command::View)
    else {
        return Some("the customer can't be read".to_owned());
    };
    let differences = expected.iter().filter_map(|(name, value)| {
        let tag = view.tags.iter().find(|tag| *tag.id == **name && !tag.stale);
        let actual = tag.map_or(Json::Null, |tag| to_json(&tag.value));
        (!is_subset(&to_json(value), &actual)).then(|| format!("{name} is {actual}"))
    });
    Some(differences.collect::<Vec<_>>().join(", ")).filter(|text| !text.is_empty())
}

fn differing_journey(expected: &ExpectedJourney, id: &CustomerId, simulator: &Simulator) -> Option<String> {
    let customer = simulator.customer(id);
    let details = |wanted_event: &str| -> Vec<Name> {
        let records = simulator
            .timeline
            .iter()
            .filter(|record| record.customer.as_ref() == Some(customer.customer_id()));
        let details = records.filter_map(|record| match &record.kind {
            RecordKind::Journey { journey, event, detail }
                if *journey == expected.journey && **event == *wanted_event =>
            {
                Some(Name::clone(detail))
            }
            _ => None,
        });
        details.collect()
    };
    let running = customer.journeys.running().filter(|instance| instance.journey == expected.journey);
    let steps = Vec::from_iter(running.map(|instance| Name::clone(&instance.step)));
    let reason = details("ended").pop();
    let goals = details("goal");
    let (state, description) = match &reason {
        _ if !steps.is_empty() => ("running", format!("it is running at step {}", steps.join(", "))),
        Some(reason) => ("ended", format!("it has ended with reason {reason}")),
        None => ("not_entered", "it was not entered".to_owned()),
    };
    let is_met = expected.state.as_deref().is_none_or(|expected| expected == state)
        && expected.step.as_ref().is_none_or(|step| steps.contains(step))
        && expected.goal.as_ref().is_none_or(|goal| goals.contains(goal))
        && allows(&expected.reason, reason.as_ref());
    (!is_met).then(|| format!("{description}; goals: [{}]", goals.join(", ")))
}

fn allows(expected: &Option<Name>, actual: Option<&Name>) -> bool {
    expected.is_none() || expected.as_ref() == actual
}

/// A no-break space, as in a formatted price, counts as a space.
fn contains_text(content: &Json, expected: &str) -> bool {
    let plain = |text: &str| text.replace(['\u{a0}', '\u{202f}'], " ");
    match content {
        Json::String(text) => plain(text).contains(&plain(expected)),
        Json::Array(items) => items.iter().any(|item| contains_text(item, expected)),
        Json::Object(fields) => fields.values().any(|value| contains_text(value, expected)),
        _ => false,
    }
}

/// Compares only the expected keys of a map, and numbers and times by their values.
fn is_subset(expected: &Json, actual: &Json) -> bool {
    match (expected, actual) {
        (Json::Object(fields), Json::Object(_)) => {
            fields.iter().all(|(key, value)| is_subset(value, &actual[key]))
        }
        (Json::Number(left), Json::Number(right)) if left.is_f64() || right.is_f64() => {
            left.as_f64() == right.as_f64()
        }
        (Json::String(left), Json::String(right)) if left != right => {
            Timestamp::parse(left).is_some_and(|at| Timestamp::parse(right) == Some(at))
        }
        _ => expected == actual,
    }
}
