//! Compares the responses that a customer's channels received with the node's final state.

use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};

/// Events of one customer at most: digits of base 16 that a number keeps exactly.
pub const EVENTS_MAX: u32 = 8;

/// The requests and responses for one customer.
#[derive(Clone, Debug, Default)]
pub struct Ledger {
    /// By the event's place: whether it was acknowledged.
    pub events: BTreeMap<u32, bool>,
    /// By request id: the answer, if there was one.
    pub decisions: BTreeMap<String, Option<Vec<u8>>>,
}

/// What the node knows of a customer.
#[derive(Clone, Debug, Default)]
pub struct Found {
    /// How many events were applied.
    pub received: u64,
    /// Digit k of base 16: how often event k was applied.
    pub applied: u64,
    /// The id of every contact.
    pub contacts: Vec<String>,
    /// Answers to acknowledged requests, asked again.
    pub repeated: BTreeMap<String, Vec<u8>>,
}

impl Ledger {
    /// Adds what another channel of the same customer knows.
    pub fn merge(&mut self, other: Ledger) {
        self.events.extend(other.events);
        self.decisions.extend(other.decisions);
    }

    /// Calls that were answered.
    pub fn acknowledged(&self) -> usize {
        self.events.values().filter(|acknowledged| **acknowledged).count()
            + self.decisions.values().flatten().count()
    }

    /// Calls that may or may not have had an effect.
    pub fn unanswered(&self) -> usize {
        self.events.len() + self.decisions.len() - self.acknowledged()
    }
}

/// What is lost, doubled or too much; nothing, if all is well.
pub fn violations(customer: &str, ledger: &Ledger, found: &Found) -> Vec<String> {
    let mut complaints = event_violations(ledger, found);
    complaints.extend(decision_violations(ledger, found));
    complaints.extend(cap_violations(found));
    complaints.into_iter().map(|complaint| format!("{customer}: {complaint}")).collect()
}

fn event_violations(ledger: &Ledger, found: &Found) -> Vec<String> {
    let times = |event: u32| (found.applied >> (4 * event)) & 0xf;
    let mut complaints = Vec::new();
    for (event, acknowledged) in &ledger.events {
        match (times(*event), acknowledged) {
            (1, _) | (0, false) => {}
            (0, true) => complaints.push(format!("event {event} was acknowledged and is lost")),
            (n, _) => complaints.push(format!("event {event} was applied {n} times")),
        }
    }
    let applied: u64 = (0..16).map(times).sum();
    if applied != found.received {
        complaints.push(format!("{} events are counted and {applied} applied", found.received));
    }
    complaints
}

fn decision_violations(ledger: &Ledger, found: &Found) -> Vec<String> {
    let mut complaints = Vec::new();
    let mut promised = BTreeSet::new();
    let mut open = 0;
    for (request, answer) in &ledger.decisions {
        let Some(answer) = answer else {
            open += 1;
            continue;
        };
        if found.repeated.get(request) != Some(answer) {
            complaints.push(format!("request {request} gets another answer than before"));
        }
        if let Some(contact) = contact_of(answer)
            && !promised.insert(contact.clone())
        {
            complaints.push(format!("contact {contact} was promised twice"));
        }
    }
    let mut there = BTreeSet::new();
    for contact in &found.contacts {
        if !there.insert(contact.clone()) {
            complaints.push(format!("contact {contact} is there twice"));
        }
    }
    complaints.extend(
        promised.difference(&there).map(|contact| format!("contact {contact} was promised and is lost")),
    );
    let unpromised = there.difference(&promised).count();
    if unpromised > open {
        complaints.push(format!("{unpromised} contacts nobody was told of, with {open} requests unanswered"));
    }
    complaints
}

/// The tests' playbook allows four contacts in 30 days.
fn cap_violations(found: &Found) -> Vec<String> {
    let count = found.contacts.len();
    (count > 4).then(|| format!("{count} marketing contacts")).into_iter().collect()
}

/// The contact that an answer reserved.
fn contact_of(response: &[u8]) -> Option<String> {
    let decision: Json = serde_json::from_slice(response).expect("an answer is JSON");
    decision["items"][0]["contact_id"].as_str().map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn answer(contact: &str) -> Vec<u8> {
        format!("{{\"items\":[{{\"contact_id\":\"{contact}\"}}]}}").into_bytes()
    }

    /// Events 0 and 1 and request r1 acknowledged, event 2 and request r2 not.
    fn ledger() -> Ledger {
        Ledger {
            events: BTreeMap::from([(0, true), (1, true), (2, false)]),
            decisions: BTreeMap::from([("r1".into(), Some(answer("k1"))), ("r2".into(), None)]),
        }
    }

    fn found() -> Found {
        Found {
            received: 2,
            applied: 0x11,
            contacts: vec!["k1".into()],
            repeated: BTreeMap::from([("r1".into(), answer("k1"))]),
        }
    }

    #[test]
    fn detects_losses_duplicates_and_exceeded_caps() {
        let check = |change: &dyn Fn(&mut Found), expected: &[&str]| {
            let mut found = found();
            change(&mut found);
            assert_eq!(violations("c", &ledger(), &found), expected);
        };
        let contact = |id: &str| id.to_owned();
        check(&|_| {}, &[]);
        check(&|it| (it.received, it.applied) = (3, 0x111), &[]);
        check(&|it| (it.received, it.applied) = (1, 0x10), &["c: event 0 was acknowledged and is lost"]);
        check(&|it| (it.received, it.applied) = (3, 0x12), &["c: event 0 was applied 2 times"]);
        check(&|it| it.received = 5, &["c: 5 events are counted and 2 applied"]);
        check(&|it| it.contacts.clear(), &["c: contact k1 was promised and is lost"]);
        check(&|it| it.contacts.push(contact("k1")), &["c: contact k1 is there twice"]);
        check(&|it| it.contacts.push(contact("k2")), &[]);
        check(
            &|it| it.contacts.extend([contact("k2"), contact("k3")]),
            &["c: 2 contacts nobody was told of, with 1 requests unanswered"],
        );
        check(
            &|it| drop(it.repeated.insert("r1".into(), answer("k9"))),
            &["c: request r1 gets another answer than before"],
        );
        let unexpected = "c: 4 contacts nobody was told of, with 1 requests unanswered";
        let four_more = |it: &mut Found| it.contacts.extend(["k2", "k3", "k4", "k5"].map(contact));
        check(&four_more, &[unexpected, "c: 5 marketing contacts"]);
    }
}
