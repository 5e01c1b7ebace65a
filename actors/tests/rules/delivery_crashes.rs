//! Randomised delivery with decisions, timers, consent changes, crashes at every point, and gateways that are slow, fail, or
//! answer late or twice. Invariants: a message is sent at least once under one key or ends with a reason, it is counted once, no
//! cap is exceeded, and nothing is sent without consent.

use crate::delivery::{to_deliver, with_channels};
use crate::fixture::{Subject, gateway_report, grant};
use engine::effects::outbound::OutboundMessage;
use engine::inputs::response::Response;
use engine::policy::windows::calendar_window;
use engine::sending::dispatch_report::{DispatchReport, DispatchResult};
use engine::turn::Command;
use engine::turn::outcome::Outcome;
use playbook::Timestamp;
use playbook::base::consent::{ConsentRecord, ConsentState};
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::MINUTE_MS;
use playbook::base::value::Value;
use playbook::contact_rules::CalendarUnit;
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet};

/// The fixture's cap.
const MONTH_MAX: usize = 4;

struct World {
    ann: Subject,
    consented: bool,
    /// Handed out and not yet looked at by the gateway.
    on_the_way: Vec<OutboundMessage>,
    /// Gateway reports in flight.
    reports: Vec<DispatchReport>,
    /// What the gateway has taken: the moments, by key.
    taken: BTreeMap<String, Vec<Timestamp>>,
    /// Keys that were given up.
    ended: BTreeSet<String>,
    asked: u32,
}

impl World {
    fn new() -> Self {
        let mut ann = Subject::consenting(with_channels(&[]));
        ann.tag("age", Value::Int(34));
        World {
            ann,
            consented: true,
            on_the_way: Vec::new(),
            reports: Vec::new(),
            taken: BTreeMap::new(),
            ended: BTreeSet::new(),
            asked: 0,
        }
    }

    fn apply(&mut self, command: &Command) {
        let outcome = self.ann.apply(command);
        self.record_outcome(outcome);
    }

    fn record_outcome(&mut self, outcome: Outcome) {
        for dispatch in &outcome.effects.dispatches {
            assert!(self.consented, "{} left without consent", dispatch.contact_id);
        }
        self.on_the_way.extend(outcome.effects.dispatches);
        let unsent = self.ann.customer().outbox.unsent().to_vec();
        self.ended.extend(unsent.into_iter().filter_map(|message| message.contact_id));
    }

    fn step(&mut self, action: u8, draw: usize) {
        match action {
            0 => {
                self.asked += 1;
                let request = playbook::base::decision_request::DecisionRequest {
                    request_id: Some(format!("r{}", self.asked)),
                    ..to_deliver(["sms", "push"][draw % 2])
                };
                self.apply(&Command::Decide(Box::new(request)));
            }
            1 => self.fire_timer(),
            2 | 3 => self.gateway(draw),
            4 if !self.reports.is_empty() => {
                // The report stays in the list, so it may arrive again.
                let report = self.reports[draw % self.reports.len()].clone();
                self.apply(&Command::Dispatched(report));
            }
            5 => self.ann.wait((draw as i64 % 400 + 1) * MINUTE_MS),
            6 => {
                self.consented = !self.consented;
                self.ann.wait(1);
                let state = if self.consented { ConsentState::Granted } else { ConsentState::Withdrawn };
                let record = ConsentRecord { state, ..grant("marketing", self.ann.now) };
                self.apply(&Command::PutConsents(vec![record]));
            }
            // A crash after a save loses in-flight messages and reports.
            7 => {
                self.on_the_way.clear();
                self.reports.clear();
            }
            // It dies before a save: nothing has happened.
            8 => {
                let before = self.ann.snapshot.clone();
                let _ = self.ann.apply(&Command::Decide(Box::new(to_deliver("sms"))));
                self.ann.snapshot = before;
            }
            9 if !self.taken.is_empty() => {
                let key = self.taken.keys().nth(draw % self.taken.len()).cloned().unwrap_or_default();
                let receipt = Response::to_contact(&key, ResponseKind::Delivered, self.ann.now);
                self.apply(&Command::Respond(receipt));
            }
            _ => {}
        }
    }

    fn fire_timer(&mut self) {
        if let Some(due) = self.ann.customer().next_due().filter(|due| *due <= self.ann.now) {
            self.apply(&Command::Timer(due));
            let next = self.ann.customer().next_due();
            assert!(next.is_none_or(|next| next > self.ann.now), "a wake leaves nothing due");
        }
    }

    /// The gateway looks at a message, once or twice.
    fn gateway(&mut self, draw: usize) {
        if self.on_the_way.is_empty() {
            return;
        }
        let dispatch = self.on_the_way.remove(draw % self.on_the_way.len());
        let reason = || "so".to_owned();
        let known = self.taken.contains_key(&dispatch.contact_id);
        let result = match (draw / 8) % 6 {
            _ if self.ann.now >= dispatch.begin_by => {
                Some(DispatchResult::NotSent { reason: reason(), not_before: None })
            }
            0 | 1 => {
                self.take(&dispatch);
                Some(DispatchResult::Sent)
            }
            2 => {
                self.take(&dispatch);
                None
            }
            3 => {
                self.take(&dispatch);
                Some(DispatchResult::Doubtful { reason: reason() })
            }
            4 => Some(DispatchResult::NotSent {
                reason: reason(),
                not_before: Some(self.ann.now.plus_ms(MINUTE_MS)),
            }),
            // A gateway that has it says so.
            _ if known => Some(DispatchResult::Sent),
            _ => Some(DispatchResult::Refused { reason: reason() }),
        };
        let at = self.ann.now;
        self.reports.extend(result.map(|result| gateway_report(&dispatch, result, at)));
    }

    fn take(&mut self, dispatch: &OutboundMessage) {
        self.taken.entry(dispatch.contact_id.clone()).or_default().push(self.ann.now);
    }

    /// The gateway and the node are well from here on.
    fn run_until_idle(&mut self) {
        for _ in 0..500 {
            while let Some(dispatch) = self.on_the_way.pop() {
                if self.ann.now < dispatch.begin_by {
                    self.take(&dispatch);
                    let at = self.ann.now;
                    let result = DispatchResult::Sent;
                    self.apply(&Command::Dispatched(gateway_report(&dispatch, result, at)));
                }
            }
            let Some(due) = self.ann.customer().next_due() else { return };
            self.ann.now = self.ann.now.max(due);
            self.fire_timer();
        }
        panic!("the outbox never comes to rest");
    }

    fn check(&self) {
        let customer = self.ann.customer();
        for (key, moments) in &self.taken {
            let contact = customer.contacts.get(key).expect("what was taken is a contact of ours");
            assert!(contact.holds_slot(), "{key} was taken at {moments:?} and does not count");
        }
        for contact in customer.contacts.iter() {
            let known = self.taken.contains_key(&contact.id) || self.ended.contains(&contact.id);
            assert!(known || !contact.holds_slot(), "{} was neither sent nor ended", contact.id);
        }
        let ids: BTreeSet<&String> = customer.contacts.iter().map(|contact| &contact.id).collect();
        assert_eq!(ids.len(), customer.contacts.iter().count(), "one contact, counted once");
        let zone = &self.ann.active.playbook.tenant.zone;
        let mut months: BTreeMap<Timestamp, BTreeSet<&String>> = BTreeMap::new();
        for (key, moments) in &self.taken {
            for at in moments {
                let (month, _) = calendar_window(CalendarUnit::Month, *at, zone);
                months.entry(month).or_default().insert(key);
            }
        }
        for (month, keys) in months {
            assert!(keys.len() <= MONTH_MAX, "{} messages in the month of {month}", keys.len());
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 96, ..ProptestConfig::default() })]
    #[test]
    fn every_message_is_sent_under_one_key_or_ends_with_a_reason_and_counts_once(
        steps in prop::collection::vec((0u8..10, 0usize..4_800), 1..60)
    ) {
        let mut world = World::new();
        for (action, draw) in steps {
            world.step(action, draw);
        }
        world.run_until_idle();
        world.check();
    }
}

/// A gateway that says no and sends all the same.
#[test]
#[should_panic(expected = "does not count")]
fn check_detects_a_false_gateway_result() {
    let mut world = World::new();
    world.step(0, 0);
    let dispatch = world.on_the_way.remove(0);
    world.take(&dispatch);
    let result = DispatchResult::Refused { reason: "no".into() };
    let at = world.ann.now;
    world.apply(&Command::Dispatched(gateway_report(&dispatch, result, at)));
    world.run_until_idle();
    world.check();
}

/// A shard that hands a message out under a new key each time.
#[test]
#[should_panic(expected = "a contact of ours")]
fn check_detects_a_changed_key() {
    let mut world = World::new();
    world.step(0, 0);
    world.on_the_way[0].contact_id = "c-other".into();
    world.run_until_idle();
    world.check();
}

/// A shard that lets a message go after its outbox forgot it.
#[test]
#[should_panic(expected = "neither sent nor ended")]
fn check_detects_a_lost_message() {
    let mut world = World::new();
    world.step(0, 0);
    let mut customer = world.ann.customer();
    customer.outbox.clear_pending();
    world.ann.snapshot = customer.encode();
    world.on_the_way.clear();
    world.run_until_idle();
    world.check();
}
