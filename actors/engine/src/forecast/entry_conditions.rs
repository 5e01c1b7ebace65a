//! Counts how often each part of a journey's entry rule holds, which shows why nobody enters.

use crate::inputs::{Event, Turn};
use crate::journeys::entry::{ENTRY_CONDITION, RunEntry};
use crate::profile::journey_inputs::{CurrentEvent, JourneyInputs};
use crate::state::Customer;
use playbook::rules::{Condition, Verdict};
use playbook::{Journey, Name, Playbook};
use std::collections::BTreeMap;

#[derive(Debug, Default)]
pub struct EntryConditions {
    /// How often the rule was evaluated for a customer whose tags it may read.
    pub evaluations: u64,
    /// How often it held.
    pub held: u64,
    pub conditions: Vec<ConditionCount>,
    /// The reason codes of the entries that were refused for another reason than the rule.
    pub refusals: BTreeMap<&'static str, u64>,
}

#[derive(Debug)]
pub struct ConditionCount {
    pub condition: Condition,
    pub met: u64,
    /// The first failure; one for a missing tag only if there is no other.
    pub example: Option<Verdict>,
}

impl EntryConditions {
    pub fn new(journey: &Journey, playbook: &Playbook) -> Self {
        let conditions = journey.entry.when.iter().flat_map(|when| when.conditions(&playbook.dictionary));
        let conditions = conditions.map(|condition| ConditionCount { condition, met: 0, example: None });
        EntryConditions { conditions: conditions.collect(), ..EntryConditions::default() }
    }

    /// The customer's tags must be refreshed to the turn's time.
    pub fn add(&mut self, customer: &Customer, journey: &Journey, event: Option<&Event>, turn: Turn<'_>) {
        let event = event.map(|event| CurrentEvent {
            kind: &event.kind,
            data: &event.data,
            at: event.at.unwrap_or(turn.now),
        });
        if event.is_none() {
            let entry = RunEntry {
                journey: Name::clone(&journey.id),
                since: turn.now,
                run: None,
                control_buckets: 0,
            };
            if let Some(code) =
                customer.entry_refusal_code(&entry, turn).filter(|code| *code != ENTRY_CONDITION)
            {
                *self.refusals.entry(code).or_default() += 1;
            }
        }

        let inputs = JourneyInputs::new(customer, journey, event.as_ref(), turn);
        if !inputs.may_read_tags && journey.entry.when.as_ref().is_some_and(|when| when.is_profiling()) {
            return;
        }
        let mut holds = true;
        for count in &mut self.conditions {
            let result = count.condition.holds(&inputs);
            holds &= result == Some(true);
            match (result, &count.example) {
                (Some(true), _) => count.met += 1,
                (_, None) | (Some(false), Some(Verdict::Missing { .. })) => {
                    count.example = Some(count.condition.explain(&inputs, &turn.active.playbook.dictionary));
                }
                _ => {}
            }
        }
        self.evaluations += 1;
        self.held += u64::from(holds);
    }
}
