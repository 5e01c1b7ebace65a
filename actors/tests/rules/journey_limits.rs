//! The bounds of a journey that a scenario can't reach quickly, and the diagnostics for its timing keys.

use crate::fixture::{Subject, playbook_of};
use crate::journeys::{advance_time, assert_at_step, consenting, ended};
use compiler::compile::compile;
use engine::state::journey::SENDING_DELAY_MS_MAX;
use engine::state::sending::wait::WaitReason;
use engine::turn::Command;
use playbook::Dictionary;
use playbook::base::hold::{Hold, HoldScope, Holds};
use playbook::base::timestamp::MINUTE_MS;
use playbook::journeys::{Action, JourneyCatalogue, JourneyStep};
use std::sync::Arc;

const PLAYBOOK: &str = "
kpi: {active: clv}
tags: [{id: balance, type: number}]
events: [{type: joined}]
channels: {sms: {kind: file, path: sms.ndjson}}
offers: [{id: bundle, value: {clv: 1}, content: {default: {text: Buy}}}]
journeys:
  - id: welcome
    entry: {on: joined}
    steps:
      - {id: greet, message: {channel: sms, purpose: service, content: {text: Hello}}, then: end, else: rest}
      - {id: rest, wait: {for: 1d}, then: sell}
      - {id: sell, offer: bundle, on_ignore: {after: 1d, then: end}}
";

/// The compiler allows too few steps for this, so the test adds them.
#[test]
fn a_journey_resumes_after_the_limit_of_steps_per_turn() {
    let mut playbook = Arc::into_inner(playbook_of(PLAYBOOK)).unwrap();
    let journey = std::mem::take(&mut playbook.journeys).get("welcome").cloned().unwrap();
    let mut journey = Arc::into_inner(journey).unwrap();
    journey.steps = Vec::from_iter((0..200_usize).map(|ix| JourneyStep {
        id: format!("s{ix}").into(),
        action: Action::Goal { name: format!("g{ix}").into(), then: (ix < 199).then_some(ix + 1) },
    }));
    playbook.journeys = JourneyCatalogue::new(vec![journey]);
    let mut ann = Subject::consenting(Arc::new(playbook));
    ann.event("joined", &[]);
    assert!(ended(&ann).is_empty());
    advance_time(&mut ann, MINUTE_MS);
    assert_eq!(ann.customer().journeys.past().next().map(|past| past.goals.len()), Some(200));
}

fn pause_all(ann: &mut Subject) {
    let pause = Hold::new(HoldScope::All, "", "ops", "test", ann.now);
    ann.active.holds = Arc::new(Holds::new(vec![pause]));
}

#[test]
fn a_paused_step_is_listed_as_waiting_and_gives_up_after_a_week() {
    let mut ann = consenting(PLAYBOOK);
    pause_all(&mut ann);
    ann.event("joined", &[]);
    ann.wait(SENDING_DELAY_MS_MAX - 1);
    ann.apply(&Command::Timer(ann.now));
    assert_at_step(&ann, "welcome", "greet");
    assert_eq!(ann.customer().pending_dispatches(&ann.active.playbook, ann.now)[0].reason, WaitReason::Held);
    advance_time(&mut ann, 1);
    assert_at_step(&ann, "welcome", "rest");
    let unsent = ann.customer().outbox.unsent()[0].clone();
    assert!(&*unsent.code == "expired" && unsent.needs_attention(), "{unsent:?}");
}

#[test]
fn a_step_whose_trigger_had_closed_has_a_code_of_its_own_unless_it_closed_during_a_pause() {
    const TRIGGERED: &str = "
kpi: {active: clv}
tags: [{id: landed_at, type: time}]
events: [{type: joined}, {type: landed, updates: [{tag: landed_at, set: event.time}]}]
channels: {sms: {kind: file, path: sms.ndjson}}
offers: [{id: pass, value: {clv: 1}, trigger: {at: t.landed_at, lives: 30m}, content: {default: {text: Buy}}}]
journeys: [{id: trip, entry: {on: joined}, steps: [{id: sell, offer: pass, send: sms, on_ignore: {after: 9d, then: end}}]}]
";
    for (landed_minutes_ago, is_paused, expected) in
        [(60, false, "trigger_closed"), (60, true, "trigger_closed"), (10, true, "expired")]
    {
        let mut ann = consenting(TRIGGERED);
        ann.event("landed", &[]);
        ann.wait(landed_minutes_ago * MINUTE_MS);
        if is_paused {
            pause_all(&mut ann);
        }
        ann.event("joined", &[]);
        advance_time(&mut ann, 30 * MINUTE_MS);
        ann.active.holds = Arc::default();

        // The step tries again every day.
        advance_time(&mut ann, 3 * 24 * 60 * MINUTE_MS);
        let customer = ann.customer();
        let listed =
            customer.outbox.unsent().iter().map(|unsent| (unsent.code.to_string(), unsent.needs_attention()));
        assert_eq!(Vec::from_iter(listed), [(expected.to_owned(), expected == "expired")]);
    }
}

#[test]
fn a_key_that_would_have_no_effect_is_an_error() {
    for (from, to, expected) in [
        ("on: joined", "on: joined, restart: true, reentry: never", "restart contradicts"),
        ("    steps:", "    exit_on: [{goal: paid}]\n    steps:", "has no condition"),
        ("    steps:", "    exit_on: [{on: left}]\n    steps:", "unknown event left"),
        ("for: 1d", "for: 1d, before: 1h", "before needs a date"),
        ("for: 1d", "for: 1d, after: 1h", "after needs a date"),
        ("for: 1d", "until: 2030-01-01, before: 1h, after: 1h", "both before and after"),
        ("for: 1d", "until: data.due_at", "has a field due_at of type time"),
        ("on: joined", "on: joined, key: '1'", "key needs reentry"),
        ("offer: bundle", "offer: bundle, arbitrate: false", "arbitrate is for a step that sends"),
        ("after: 1d", "after: 1d, from: sent", "the step sends nothing"),
        ("after: 1d", "after: 1d, from: dawn", "dawn"),
    ] {
        let files = [("playbook.yaml".to_owned(), PLAYBOOK.replace(from, to))];
        let Err(diagnostics) = compile(&files, &Dictionary::default()) else { panic!("{to} compiles") };
        assert!(diagnostics.iter().any(|diagnostic| diagnostic.to_string().contains(expected)), "{to}");
    }
}
