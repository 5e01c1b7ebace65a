//! One customer's history as operations on a set of events, for a linearizability checker.
//!
//! An event is one operation, from its first attempt until a read returns it. Each reply includes such a read.

use crate::callers::Op;
use std::collections::BTreeMap;
use todc_utils::linearizability::WGLChecker;
use todc_utils::linearizability::history::{Action, History};
use todc_utils::specifications::Specification;

#[derive(Debug, Default)]
pub struct CustomerHistory {
    /// When each event was first sent, unless a read has returned it. Such an event need never take effect.
    unseen: BTreeMap<Op, u64>,
    /// With their start and end.
    operations: Vec<(u64, u64, Operation)>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Operation {
    Add(Op),
    Read(EventSet),
}

/// The number of events and the sum of their hashes, which keeps the checker's states small.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct EventSet(usize, u64);

impl EventSet {
    fn with(self, event: Op) -> EventSet {
        EventSet(self.0 + 1, self.1.wrapping_add(event))
    }
}

impl Specification for EventSet {
    type State = EventSet;
    type Operation = Operation;

    fn init() -> EventSet {
        EventSet::default()
    }

    fn apply(operation: &Operation, state: &EventSet) -> (bool, EventSet) {
        match operation {
            Operation::Add(event) => (true, state.with(*event)),
            Operation::Read(events) => (events == state, *state),
        }
    }
}

impl CustomerHistory {
    pub fn record_request(&mut self, event: Op, now: u64) {
        if !self.operations.iter().any(|(_, _, operation)| *operation == Operation::Add(event)) {
            self.unseen.entry(event).or_insert(now);
        }
    }

    pub fn record_read(&mut self, events: &[Op], start: u64, end: u64) {
        for event in events {
            if let Some(sent) = self.unseen.remove(event) {
                self.operations.push((sent, end, Operation::Add(*event)));
            }
        }

        let events = events.iter().copied().fold(EventSet::default(), EventSet::with);
        self.operations.push((start, end, Operation::Read(events)));
    }

    pub fn is_linearizable(&self) -> bool {
        let mut actions = Vec::new();
        for (process, (start, end, operation)) in self.operations.iter().enumerate() {
            actions.push((*start, process, Action::Call(*operation)));
            actions.push((*end, process, Action::Response(*operation)));
        }
        actions.sort_by_key(|(time, ..)| *time);

        let actions = actions.into_iter().map(|(_, process, action)| (process, action)).collect();
        WGLChecker::<EventSet>::is_linearizable(History::from_actions(actions))
    }
}

#[test]
fn a_read_may_miss_an_event_only_until_another_has_returned_it() {
    for (second_read_start, is_linearizable) in [(3, true), (5, false)] {
        let mut history = CustomerHistory::default();
        history.record_request(7, 1);
        history.record_read(&[7], 2, 4);
        history.record_read(&[], second_read_start, 6);
        assert_eq!(history.is_linearizable(), is_linearizable);
    }
}
