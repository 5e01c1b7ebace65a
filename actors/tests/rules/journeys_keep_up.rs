//! Waiting journeys pick up changes to dates, texts, versions and the customer's choices.

use crate::fixture::{Subject, at, playbook_of};
use crate::journeys::{JOURNEYS, advance_time, assert_at_step, consenting, ended, positions, tag};
use engine::journeys::change_version::JourneyMigration;
use engine::turn::outcome::Outcome;
use engine::turn::{Command, Reply};
use learning::active::PlaybookState;
use playbook::Timestamp;
use playbook::base::decision_request::{DecisionRequest, Delivery, Direction};
use playbook::base::hold::{Hold, HoldScope, Holds};
use playbook::base::timestamp::{DAY_MS, HOUR_MS};
use playbook::base::value::Value;
use std::sync::Arc;

fn text(text: &str) -> Value {
    Value::Text(text.into())
}

/// Another playbook comes into force, beside the journeys of the one before.
fn switch(ann: &mut Subject, next: &str) {
    let former = ann.active.clone();
    let next =
        PlaybookState::new(playbook_of(next), ann.now).with_former_journeys(former.playbook.journeys.iter());
    ann.active = PlaybookState { holds: Arc::clone(&former.holds), ..next };
}

fn changed(from: &str, to: &str) -> String {
    assert!(JOURNEYS.contains(from), "{from}");
    JOURNEYS.replace(from, to)
}

#[test]
fn wait_for_a_date_follows_changes_of_the_date() {
    let waits_until = |playbook: &str| {
        let mut ann = consenting(playbook);
        let ends = text(&ann.now.plus_ms(5 * DAY_MS).to_string());
        ann.event("trip", &[("id", text("t1")), ("ends", ends)]);
        ann.tag("open_complaints", Value::Int(1));
        assert_at_step(&ann, "trip", "abroad");
        ann.wait(1);
        ann
    };
    let date = |at: Timestamp| text(&at.to_string());

    let mut later = waits_until(JOURNEYS);
    let ends = later.now.plus_ms(300 * DAY_MS);
    later.tag("trip_ends_at", date(ends));
    advance_time(&mut later, 299 * DAY_MS);
    assert_at_step(&later, "trip", "abroad");
    advance_time(&mut later, DAY_MS);
    assert_at_step(&later, "trip", "calm");

    let mut sooner = waits_until(JOURNEYS);
    let ends = sooner.now.plus_ms(DAY_MS);
    sooner.tag("trip_ends_at", date(ends));
    assert_eq!(sooner.customer().next_due(), Some(ends));
    let yesterday = sooner.now.plus_ms(-DAY_MS);
    sooner.wait(1);
    sooner.tag("trip_ends_at", date(yesterday));
    assert_at_step(&sooner, "trip", "calm");

    let unset = |ann: &mut Subject| {
        let unset = vec!["trip_ends_at".to_owned()];
        let as_of = Some(ann.now);
        let patch = engine::profile::tags::TagPatch { source: "crm".into(), as_of, set: vec![], unset };
        ann.apply(&Command::PatchTags(patch));
    };
    let mut gone = waits_until(JOURNEYS);
    unset(&mut gone);
    assert_at_step(&gone, "trip", "calm");
    let mut elsewhere = waits_until(&changed(
        "until: t.trip_ends_at}, then: calm",
        "until: t.trip_ends_at}, then: calm, else: end",
    ));
    unset(&mut elsewhere);
    assert_eq!(ended(&elsewhere), [("trip".into(), "end".into())]);
}

#[test]
fn a_date_that_is_too_old_to_be_used_is_still_waited_for() {
    let mut ann =
        consenting(&changed("{id: trip_ends_at, type: time}", "{id: trip_ends_at, type: time, max_age: 3d}"));
    let ends = text(&ann.now.plus_ms(9 * DAY_MS).to_string());
    ann.event("trip", &[("id", text("t1")), ("ends", ends)]);
    advance_time(&mut ann, 5 * DAY_MS);
    ann.tag("open_complaints", Value::Int(1));
    assert_at_step(&ann, "trip", "abroad");
    advance_time(&mut ann, 4 * DAY_MS);
    assert_at_step(&ann, "trip", "calm");
}

const TALKS: &str = "
tenant: {zone: UTC}
tags: [{id: first_name, type: string}, {id: stage, type: enum, values: [active, leaving]}, {id: asked_at, type: time}]
events: [{type: began, data: {order: string}}, {type: wants_to_leave}]
lifecycle: {tag: stage, stages: [active, leaving], moves: [{from: active, to: leaving, on: wants_to_leave}]}
offers:
  - {id: more, channels: [sms, app], value: {clv: 9}, content: {sms: {text: old}}}
  - {id: stay, journey_only: true, channels: [sms, desk], value: {clv: 90}, content: {sms: {text: stay}}}
  - {id: discount, channels: [desk], value: {clv: 50}, rules: {applicable: \"t.stage == 'leaving'\"}}
channels: {sms: {kind: webhook, url: \"http://127.0.0.1:9/sms\"}, app: {kind: inbound}, desk: {kind: inbound}}
explore: {start: 0, steady: 0, ramp: 1d}
learning: {enabled: false}
quiet_hours: [{match: \"true\", local: [\"21:00-08:00\"]}]
journeys:
  - id: talk
    purpose: service
    entry: {on: began}
    steps:
      - {id: rest, wait: {for: 30d}, then: tell}
      - {id: tell, message: {channel: sms, purpose: service, content: \"old words\"}, then: end}
  - id: leave
    entry: {on: wants_to_leave}
    steps:
      - {id: keep, offer: stay, send: sms, on_accept: stays, on_ignore: {after: 9d, then: end}}
      - {id: stays, set_tag: {stage: active, asked_at: null}, then: thanks}
      - {id: thanks, message: {channel: sms, purpose: service, content: thanks}, then: end}
";

fn talks() -> Subject {
    let mut ann = consenting(TALKS);
    ann.now = at("2026-11-10T12:00:00Z");
    ann
}

fn edited(from: &str, to: &str) -> String {
    assert!(TALKS.contains(from), "{from}");
    TALKS.replace(from, to)
}

fn fire_timer(ann: &mut Subject) -> Outcome {
    let due = ann.customer().next_due().expect("something is due");
    ann.now = ann.now.max(due);
    ann.apply(&Command::Timer(due))
}

fn contents(outcome: &Outcome) -> Vec<String> {
    outcome.effects.dispatches.iter().map(|sent| format!("{:?}", sent.content)).collect()
}

#[test]
fn a_corrected_text_reaches_waiting_customers() {
    let mut ann = talks();
    ann.event("began", &[("order", text("A-1"))]);
    switch(&mut ann, &edited("old words", "new words"));
    ann.now = ann.now.plus_ms(30 * DAY_MS);
    let fired = fire_timer(&mut ann);
    assert_eq!(contents(&fired), [format!("{:?}", text("new words"))]);
}

#[test]
fn a_text_corrected_overnight_is_sent_in_the_morning() {
    let mut ann = talks();
    ann.event("began", &[("order", text("A-1"))]);
    ann.now = at("2026-12-10T22:00:00Z");
    assert!(fire_timer(&mut ann).effects.dispatches.is_empty(), "it is night");
    switch(&mut ann, &edited("old words", "Hello {{ t.first_name | 'there' }}"));
    ann.tag("first_name", text("Ann"));
    assert_eq!(contents(&fire_timer(&mut ann)), [format!("{:?}", text("Hello Ann"))]);

    let mut bob = talks();
    bob.event("began", &[("order", text("A-1"))]);
    bob.now = at("2026-12-10T22:00:00Z");
    fire_timer(&mut bob);
    switch(&mut bob, &edited("old words", "Order {{ event.order }}"));
    assert!(fire_timer(&mut bob).effects.dispatches.is_empty(), "nothing leaves half");
    assert_eq!(&*bob.customer().outbox.unsent()[0].code, "no_text");
}

#[test]
fn an_offer_held_for_its_text_is_sent_with_the_corrected_one() {
    let mut ann = talks();
    let decision_request = DecisionRequest {
        delivery: Delivery::Outbox,
        purpose: Some("marketing".into()),
        ..crate::fixture::request("sms", Direction::Outbound)
    };
    let sent = ann.apply(&Command::Decide(Box::new(decision_request))).effects.dispatches.remove(0);
    let hold = Hold::new(HoldScope::Channel, "sms", "ops", "wrong price", ann.now);
    ann.active.holds = Arc::new(Holds::new(vec![hold]));
    let result =
        engine::sending::dispatch_report::DispatchResult::NotSent { reason: "held".into(), not_before: None };
    let contact_id = sent.contact_id.clone();
    let attempt = sent.attempt;
    let at = ann.now;
    let report =
        engine::sending::dispatch_report::DispatchReport { contact_id, attempt, result, at, returned: None };
    ann.apply(&Command::Dispatched(report));
    assert!(fire_timer(&mut ann).effects.dispatches.is_empty());
    switch(&mut ann, &edited("text: old}", "text: new}"));
    ann.active.holds = Arc::default();
    let left = fire_timer(&mut ann);
    assert_eq!(contents(&left), [format!("{:?}", crate::fixture::map(&[("text", text("new"))]))]);
    let customer = ann.customer();
    assert_eq!(customer.contacts.iter().filter(|contact| contact.holds_slot()).count(), 1, "counted once");
}

#[test]
fn migrated_wait_keeps_its_start_time() {
    let shorter = edited("wait: {for: 30d}", "wait: {for: 14d}");
    let migrated = |ann: &mut Subject| {
        let steps = [("rest".into(), "rest".into())].into_iter().collect();
        let wanted = JourneyMigration { journey: "talk".into(), steps };
        assert_eq!(
            ann.apply(&Command::MoveJourney(Box::new(wanted))).reply,
            Reply::JourneyMoved { moved: 1 }
        );
    };
    let check = |days: i64, left: i64| {
        let mut ann = talks();
        let began = ann.now;
        ann.event("began", &[("order", text("A-1"))]);
        advance_time(&mut ann, days * DAY_MS);
        switch(&mut ann, &shorter);
        migrated(&mut ann);
        match left {
            0 => assert_eq!(positions(&ann), [], "it is over"),
            _ => assert_eq!(ann.customer().next_due(), Some(began.plus_ms((days + left) * DAY_MS))),
        }
    };
    check(3, 11);
    check(13, 1);
    check(14, 0);
    check(20, 0);

    let mut led = talks();
    led.event("began", &[("order", text("A-1"))]);
    advance_time(&mut led, 20 * DAY_MS);
    switch(
        &mut led,
        &shorter.replace("    entry: {on: began}", "    entry: {on: began}\n    migrate: {rest: rest}"),
    );
    led.event("began", &[("order", text("A-2"))]);
    assert_eq!(positions(&led), [], "a playbook that leads out of a version does the same");
}

#[test]
fn migration_does_not_resend_an_offer() {
    let mut ann = talks();
    ann.event("wants_to_leave", &[]);
    assert_eq!(fire_timer(&mut ann).effects.dispatches.len(), 1);
    advance_time(&mut ann, 2 * DAY_MS);
    switch(&mut ann, &edited("after: 9d", "after: 8d"));
    let steps = [("keep".into(), "keep".into())].into_iter().collect();
    let moved =
        ann.apply(&Command::MoveJourney(Box::new(JourneyMigration { journey: "leave".into(), steps })));
    assert_eq!((moved.reply, moved.effects.dispatches.len()), (Reply::JourneyMoved { moved: 1 }, 0));
    let contacts = ann.customer().contacts.iter().count();
    advance_time(&mut ann, 6 * DAY_MS - HOUR_MS);
    assert_at_step(&ann, "leave", "keep");
    assert_eq!(ann.customer().contacts.iter().count(), contacts);
    advance_time(&mut ann, HOUR_MS);
    assert_eq!(positions(&ann), []);
}

#[test]
fn retained_customer_is_no_longer_leaving_and_gets_no_second_discount() {
    let offered = |ann: &mut Subject| {
        let decision = ann.decide("desk", Direction::Inbound);
        decision.items.iter().any(|item| &*item.offer == "discount")
    };
    let mut ann = talks();
    ann.event("wants_to_leave", &[]);
    ann.tag("asked_at", text("2026-11-10T12:00:00Z"));
    assert!(offered(&mut ann));
    let sent = fire_timer(&mut ann).effects.dispatches.remove(0);
    ann.wait(HOUR_MS);
    ann.receipt(&sent.contact_id, playbook::base::response::ResponseKind::Accepted);
    assert_eq!((tag(&ann, "stage"), tag(&ann, "asked_at")), (Some(text("active")), None));
    assert!(!offered(&mut ann));
}
