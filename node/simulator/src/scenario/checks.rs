//! Compares a simulation with the expectations.

use super::expectations::{Expectation, ExpectationKind, ExpectedJourney, ExpectedState, RecordPattern};
use super::{Mismatch, Scenario, format_offset};
use crate::simulator::Simulator;
use crate::timeline::{RecordKind, Timeline, Topic, decided_offers, order_data};
use engine::turn::{Command, Reply};
use node_api::value::to_json;
use playbook::base::customer_id::CustomerId;
use playbook::base::origin::Origin;
use playbook::{Name, Timestamp, Value};
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};

/// Checks the tags or the journey's state that are expected at the simulator's current time.
pub(super) fn check_state(expectation: &Expectation, simulator: &Simulator) -> Option<Mismatch> {
    let ExpectationKind::State { customer, state, .. } = &expectation.kind else { return None };
    let actual = match state {
        ExpectedState::Tags(tags) => differing_tags(tags, customer, simulator),
        ExpectedState::Journey(journey) => differing_journey(journey, customer, simulator),
    }?;
    let message = format!("expected {{{}}}, but {actual}", expectation.description);
    Some(Mismatch { line: expectation.line, message })
}

impl Scenario {
    /// Gives each expectation records of its own. Reports those that lack some, and the messages and orders that are left over.
    pub(super) fn check_records(&self, timeline: &Timeline) -> Vec<Mismatch> {
        let mut matching = Matching {
            expectations: &self.expectations,
            timeline,
            owners: vec![None; timeline.records().len()],
            free_records: BTreeMap::new(),
        };
        let mut mismatches = Vec::new();
        for (index, expectation) in self.expectations.iter().enumerate() {
            let ExpectationKind::Records { count, .. } = expectation.kind else { continue };
            let found =
                (0..count).take_while(|_| matching.assign_record(index, &mut BTreeSet::new())).count();
            if found < count {
                let share = if count > 1 { format!(" {} of", count - found) } else { String::new() };
                mismatches.push(Mismatch {
                    line: expectation.line,
                    message: format!("missing{share} {{{}}}", expectation.description),
                });
            }
        }
        for (record, owner) in timeline.records().iter().zip(matching.owners) {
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

/// A bipartite matching of expectations and records.
struct Matching<'a> {
    expectations: &'a [Expectation],
    timeline: &'a Timeline,
    /// By record: the expectation that has it. A record may change its owner, but never becomes free again.
    owners: Vec<Option<usize>>,
    /// The records of a customer and topic, without those that a search has found to be taken.
    free_records: BTreeMap<(Option<&'a CustomerId>, Topic), BTreeSet<usize>>,
}

impl Matching<'_> {
    /// Finds an augmenting path, so that a vague expectation does not take the only record of a precise one.
    fn assign_record(&mut self, expectation: usize, visited: &mut BTreeSet<usize>) -> bool {
        let Matching { expectations, timeline, .. } = *self;
        let ExpectationKind::Records { at, customer, pattern, .. } = &expectations[expectation].kind else {
            return false;
        };
        if !visited.insert(expectation) {
            return false;
        }

        let records = timeline.records();
        let positions = timeline.positions(customer.as_ref(), pattern.topic());
        let in_time = at.as_ref().map_or(positions, |range| {
            let from_start = &positions[positions.partition_point(|ix| records[*ix].at < *range.start())..];
            &from_start[..from_start.partition_point(|ix| records[*ix].at <= *range.end())]
        });
        let (Some(&first), Some(&last)) = (in_time.first(), in_time.last()) else { return false };
        let is_match = |position: usize| pattern.matches(&records[position].kind, timeline);

        let free_records = self
            .free_records
            .entry((customer.as_ref(), pattern.topic()))
            .or_insert_with(|| positions.iter().copied().collect());
        let free = free_records
            .extract_if(first..=last, |position| self.owners[*position].is_some() || is_match(*position))
            .find(|position| self.owners[*position].is_none());

        let record = free.or_else(|| {
            in_time.iter().copied().find(|position| {
                let owner = self.owners[*position].filter(|owner| !visited.contains(owner));
                owner.is_some_and(|owner| is_match(*position) && self.assign_record(owner, visited))
            })
        });
        let Some(record) = record else { return false };
        self.owners[record] = Some(expectation);
        true
    }
}

impl RecordPattern {
    fn topic(&self) -> Topic {
        match self {
            RecordPattern::Message { channel, .. } => Topic::Message(Name::clone(channel)),
            RecordPattern::Order { order, .. } => Topic::Order(Some(Name::clone(order))),
            RecordPattern::Decision { channel, .. } => Topic::Decision(Name::clone(channel)),
            RecordPattern::Withheld { code } => Topic::Code(code.as_str().into()),
        }
    }

    fn matches(&self, record: &RecordKind, timeline: &Timeline) -> bool {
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
                        .is_none_or(|state| state == timeline.latest_state(order).state.as_str())
            }
            (RecordPattern::Decision { channel, offers }, RecordKind::Decision(logged)) => {
                *channel == logged.decision.channel && *offers == decided_offers(logged)
            }
            (RecordPattern::Withheld { code }, record) => record.code() == Some(code.as_str()),
            _ => false,
        }
    }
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
    let details = |event: &str| {
        let topic = Topic::Journey { journey: Name::clone(&expected.journey), event: event.into() };
        simulator.timeline.about(customer.customer_id(), topic).filter_map(|record| match record {
            RecordKind::Journey { detail, .. } => Some(Name::clone(detail)),
            _ => None,
        })
    };
    let running = customer.journeys.running().filter(|instance| instance.journey == expected.journey);
    let steps = Vec::from_iter(running.map(|instance| Name::clone(&instance.step)));
    let reason = details("ended").next_back();
    let (state, description) = match &reason {
        _ if !steps.is_empty() => ("running", format!("it is running at step {}", steps.join(", "))),
        Some(reason) => ("ended", format!("it has ended with reason {reason}")),
        None => ("not_entered", "it was not entered".to_owned()),
    };
    let is_met = expected.state.as_deref().is_none_or(|expected| expected == state)
        && expected.step.as_ref().is_none_or(|step| steps.contains(step))
        && expected.goal.as_ref().is_none_or(|goal| details("goal").rev().any(|reached| reached == *goal))
        && allows(&expected.reason, reason.as_ref());
    (!is_met).then(|| format!("{description}; goals: [{}]", Vec::from_iter(details("goal")).join(", ")))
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
