//! Queued messages are cleared against the playbook that is active at send time.

use crate::answers::playbook_with;
use crate::delivery::to_deliver;
use crate::fixture::Subject;
use crate::journeys::advance_time;
use engine::effects::outbound::OutboundMessage;
use engine::sending::dispatch_report::DispatchResult;
use engine::turn::Command;
use engine::turn::outcome::Outcome;
use playbook::Playbook;
use playbook::base::timestamp::DAY_MS;
use playbook::base::value::Value;
use std::sync::Arc;

const ROLLED_OUT: (&str, &str) = ("  - id: data-s\n", "  - id: data-s\n    use_case: plans\n");
const JOURNEY: &str = "journeys:\n  - {id: hello, use_case: plans, entry: {on: usage, reentry: 1d}, \
    steps: [{id: s1, message: {channel: sms, purpose: marketing, content: {text: hi}}, then: end}]}\n";

/// The fixture with a use case at this stage.
fn at_stage(stage: &str, changes: &[(&str, &str)]) -> Arc<Playbook> {
    let use_cases = format!("family_max: 3\nuse_cases: [{{id: plans, stage: {stage}}}]");
    let mut all = vec![("family_max: 3", &*use_cases), ROLLED_OUT, ("journeys:\n", JOURNEY)];
    all.extend(changes);
    playbook_with(&all)
}

fn ann() -> Subject {
    let mut ann = Subject::consenting(at_stage("scale", &[]));
    ann.tag("age", Value::Int(34));
    ann
}

/// The gateway is down: the message waits.
fn waits(ann: &mut Subject, outcome: &Outcome) -> OutboundMessage {
    let [message] = &outcome.effects.dispatches[..] else { panic!("{outcome:?}") };
    let result = DispatchResult::NotSent { reason: "connection refused".into(), not_before: None };
    ann.report_result(message, result);
    message.clone()
}

fn fire_timer(ann: &mut Subject) -> Outcome {
    let due = ann.customer().next_due().expect("something waits");
    ann.now = due;
    ann.apply(&Command::Timer(due))
}

/// The message is cancelled, gives its slot back, and its record says why.
#[track_caller]
fn check_cancelled(ann: &mut Subject, message: &OutboundMessage, code: &str) {
    assert_eq!(fire_timer(ann).effects.dispatches, [], "{code}");
    let customer = ann.customer();
    let contact = customer.contacts.get(&message.contact_id).expect("known");
    assert_eq!((contact.state(ann.now).as_str(), contact.holds_slot()), ("cancelled", false), "{code}");
    let [unsent] = customer.outbox.unsent() else { panic!("{code}: {:?}", customer.outbox) };
    assert_eq!((&*unsent.code, unsent.detail.contains(&*message.offer)), (code, true), "{}", unsent.detail);
}

#[test]
fn offer_withdrawn_by_a_new_playbook_is_not_sent() {
    let check = |playbook: Arc<Playbook>, code: &str| {
        let mut ann = ann();
        let outcome = ann.apply(&Command::Decide(Box::new(to_deliver("sms"))));
        let message = waits(&mut ann, &outcome);
        assert_eq!(&*message.offer, "data-s");
        ann.active.playbook = playbook;
        check_cancelled(&mut ann, &message, code);
    };
    check(at_stage("draft", &[]), "not_rolled_out");
    check(at_stage("scale", &[("id: data-s\n", "id: data-t\n")]), "offer_gone");
    let offer = |line: &str| format!("    use_case: plans\n    {line}\n");
    let changed = |line: &str| at_stage("scale", &[("    use_case: plans\n", &offer(line))]);
    check(changed("valid: {from: 2027-01-01}"), "not_yet_valid");
    check(changed("valid: {to: 2026-11-09}"), "no_longer_valid");
    check(changed("channels: [push]"), "channel");
    check(
        at_stage("scale", &[("rules: {eligible: \"t.age >= 18\"}", "rules: {eligible: \"t.age >= 60\"}")]),
        "not_eligible",
    );
    check(
        at_stage("scale", &[("rules: {eligible: \"t.age >= 18\"}", "rules: {applicable: \"t.age >= 60\"}")]),
        "not_applicable",
    );
}

#[test]
fn input_unavailable_at_dispatch_blocks_nothing() {
    let rule = "rules: {eligible: \"has(c.place) || t.age >= 60\"}";
    let mut ann = ann();
    let outcome = ann.apply(&Command::Decide(Box::new(to_deliver("sms"))));
    waits(&mut ann, &outcome);
    ann.active.playbook = at_stage("scale", &[("rules: {eligible: \"t.age >= 18\"}", rule)]);
    assert_eq!(fire_timer(&mut ann).effects.dispatches.len(), 1);
}

#[test]
fn a_journey_that_is_gone_or_back_in_draft_stops_sending() {
    let usage = |ann: &mut Subject, n: i64| {
        let event = engine::inputs::event::Event {
            id: format!("usage {n}").into(),
            source: "/test".into(),
            kind: "usage".into(),
            at: Some(ann.now),
            data: crate::fixture::map(&[("mb", Value::Int(n))]),
        };
        ann.apply(&Command::Events(vec![event]))
    };
    let check = |playbook: Arc<Playbook>, code: &str| {
        let mut ann = ann();
        let outcome = usage(&mut ann, 1);
        let message = waits(&mut ann, &outcome);
        ann.active.playbook = playbook;
        check_cancelled(&mut ann, &message, code);
        ann.wait(DAY_MS);
        assert_eq!(usage(&mut ann, 2).effects.dispatches, [], "{code}: nobody enters");
    };
    check(at_stage("draft", &[]), "not_rolled_out");
    check(
        at_stage("scale", &[("id: hello", "id: goodbye"), ("on: usage, reentry", "on: purchase, reentry")]),
        "journey_gone",
    );
}

/// The customer keeps the steps of the version it entered; the active playbook decides whether they send.
#[test]
fn an_offer_of_a_journey_is_sent_again_once_the_journey_is_back() {
    let journey = "journeys:\n  - {id: ask, use_case: plans, entry: {on: usage}, steps: [{id: s1, offer: coupon, send: email}]}\n";
    let stage = |stage: &str| {
        let use_cases = format!("family_max: 3\nuse_cases: [{{id: plans, stage: {stage}}}]");
        playbook_with(&[("family_max: 3", &use_cases), ("journeys:\n", journey)])
    };
    let mut ann = Subject::consenting(stage("scale"));
    ann.event("usage", &[("mb", Value::Int(1))]);
    ann.active.playbook = stage("draft");
    advance_time(&mut ann, 3 * DAY_MS);
    assert_eq!(ann.customer().contacts.iter().count(), 0);
    ann.active.playbook = stage("scale");
    advance_time(&mut ann, DAY_MS);
    assert_eq!(ann.customer().contacts.iter().count(), 1);
}
