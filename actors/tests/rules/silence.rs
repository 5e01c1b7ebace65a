//! The daily round of a life cycle: what it moves, what it reports, and the late events that take a move back.

use crate::fixture::{Subject, at, map, playbook_of, stored_playbook};
use engine::inputs::event::Event;
use engine::profile::stage_rounds::{RoundEffect, StageRound};
use engine::state::fact::{Fact, FactKind};
use engine::turn::outcome::Outcome;
use engine::turn::{Command, Reply};
use playbook::Timestamp;
use playbook::base::timestamp::DAY_MS;
use playbook::base::value::Value;

const PLAYBOOK: &str = r#"
tags:
  - {id: stage, type: enum, values: [active, dormant]}
  - {id: last_at, type: time}
  - {id: count_30d, type: int}
  - {id: balance, type: number}
  - {id: recency, type: number, formula: "days_since(t.last_at)"}
events:
  - {type: recharge, updates: [{tag: last_at, last: event.time}, {tag: count_30d, sum: "1", window: 30d}]}
  - {type: visit}
lifecycle:
  tag: stage
  stages: [active, dormant]
  moves:
    - {from: active, to: dormant, when: "SILENT"}
    - {from: dormant, to: active, when: "t.recency < 30"}
outcomes: [{id: lapsed, on_stage: dormant, better: less}]
offers: [{id: tips, value: {clv: 1}}]
journeys:
  - id: win-back
    entry: {when: "t.stage == 'dormant'"}
    steps: [{id: wait, wait: {event: visit, timeout: 60d}, then: end, else: end}]
"#;
const BY_RECENCY: &str = "t.recency >= 30";
const BY_WINDOW: &str = "!has(t.count_30d) || t.count_30d == 0";
const LAPSE: [&str; 3] = ["stage active dormant", "outcome lapsed", "journey entered"];

fn day(day: f64) -> Timestamp {
    at("2026-11-11T00:00:00Z").plus_ms((day * DAY_MS as f64) as i64)
}

/// A customer whose last recharge is on day 0.
fn subscriber(silent: &str) -> Subject {
    let mut ann = Subject::consenting(playbook_of(&PLAYBOOK.replace("SILENT", silent)));
    send(&mut ann, "recharge", 0.5, 0.5);
    ann
}

fn send(ann: &mut Subject, kind: &str, dated: f64, arrives: f64) -> Vec<String> {
    ann.now = day(arrives);
    let id = format!("{kind}-{dated}").into();
    let event = Event { id, source: "/test".into(), kind: kind.into(), at: Some(day(dated)), data: map(&[]) };
    reported(&ann.apply(&Command::Events(vec![event])))
}

/// The round of a day whose data ends at `as_of`.
fn round(ann: &mut Subject, today: f64, as_of: f64, previous: Option<f64>) -> (RoundEffect, Vec<String>) {
    ann.now = day(today + 0.25);
    let round = StageRound { since: ann.now, as_of: day(as_of), previous: previous.map(day) };
    let outcome = ann.apply(&Command::MoveStage(round));
    let Reply::StageMoved(effect) = outcome.reply else { panic!("{:?}", outcome.reply) };
    (effect, reported(&outcome))
}

fn usual_round(ann: &mut Subject, today: f64) -> Vec<String> {
    round(ann, today, today, Some(today - 1.0)).1
}

fn reported(outcome: &Outcome) -> Vec<String> {
    let kinds = [FactKind::Stage, FactKind::Outcome, FactKind::Journey];
    let facts = outcome.effects.facts.iter().filter(|fact| kinds.contains(&fact.kind));
    let describe = |fact: &Fact| {
        let texts =
            ["from", "to", "outcome", "event", "reason"].into_iter().filter_map(|name| fact.body.text(name));
        let sign =
            if fact.body.flag("retracted") || fact.body.text("correction").is_some() { "-" } else { "" };
        texts.fold(format!("{sign}{}", fact.kind.as_str()), |line, text| format!("{line} {text}"))
    };
    facts.map(describe).collect()
}

fn stage(ann: &Subject) -> String {
    ann.customer().lifecycle.stage().expect("a stage").name.to_string()
}

#[test]
fn only_the_round_moves_by_time_and_an_event_moves_back_at_once() {
    let mut ann = subscriber(BY_RECENCY);
    assert_eq!(round(&mut ann, 30.0, 30.0, Some(29.0)).0, RoundEffect::Unchanged);
    assert!(send(&mut ann, "visit", 30.9, 30.9).is_empty());
    ann.tag("balance", Value::Number(1.0));
    assert_eq!(stage(&ann), "active");

    assert_eq!(usual_round(&mut ann, 31.0), LAPSE);
    assert_eq!(round(&mut ann, 31.0, 31.0, Some(30.0)), (RoundEffect::Unchanged, vec![]), "a retry");
    assert_eq!(send(&mut ann, "recharge", 33.0, 34.0), ["stage dormant active"]);
}

#[test]
fn the_data_that_first_places_a_customer_is_no_move() {
    let text = PLAYBOOK.replace("SILENT", BY_RECENCY).replace("[active, dormant]", "[dormant, active]");
    let text = &text[..text.find("journeys:").expect("a journey")];
    let known_since = |since: f64| {
        let mut ann = Subject::new(playbook_of(text));
        send(&mut ann, "visit", since, since);
        ann
    };

    let mut created_by_history = Subject::new(playbook_of(text));
    assert_eq!(send(&mut created_by_history, "recharge", 1.0, 10.0), [""; 0]);
    assert_eq!(stage(&created_by_history), "active");
    let mut loaded_before_history = known_since(10.0);
    assert_eq!(send(&mut loaded_before_history, "recharge", 1.0, 10.0), [""; 0]);
    assert_eq!(stage(&loaded_before_history), "active");

    assert_eq!(send(&mut known_since(10.0), "recharge", 11.0, 11.0), ["stage dormant active"]);
}

#[test]
fn a_change_that_completes_a_timed_rule_moves_at_once() {
    let mut ann = subscriber("days_since(t.last_at) >= 30 && t.balance < 1");
    ann.tag("balance", Value::Number(5.0));
    assert!(usual_round(&mut ann, 40.0).is_empty());
    ann.tag("balance", Value::Number(0.0));
    assert_eq!(stage(&ann), "dormant");

    // This rule has become true by time, whatever else changes.
    let mut bob = subscriber("days_since(t.last_at) >= 30 && t.balance < 1");
    bob.tag("balance", Value::Number(0.5));
    bob.now = day(40.0);
    bob.tag("balance", Value::Number(0.0));
    assert_eq!(stage(&bob), "active");
}

#[test]
fn silence_that_is_older_than_the_previous_round_is_not_reported() {
    for previous in [None, Some(49.0)] {
        let mut ann = subscriber(BY_RECENCY);
        assert_eq!(round(&mut ann, 50.0, 50.0, previous), (RoundEffect::Quiet, vec![]));
        assert_eq!(stage(&ann), "dormant");
        assert!(send(&mut ann, "recharge", 45.0, 51.0).is_empty(), "nothing is retracted");
        assert_eq!(stage(&ann), "active");
    }
}

#[test]
fn a_window_is_evaluated_where_the_data_ends() {
    let mut ann = subscriber(BY_WINDOW);
    // This turn removes expired data.
    send(&mut ann, "visit", 34.0, 34.0);
    assert_eq!(round(&mut ann, 35.0, 28.0, Some(27.0)).0, RoundEffect::Unchanged);
    assert_eq!(round(&mut ann, 36.0, 36.0, Some(28.0)).1, LAPSE);
}

#[test]
fn a_late_event_takes_back_the_move_its_outcome_and_its_journey() {
    for rule in [BY_RECENCY, BY_WINDOW] {
        let mut ann = subscriber(rule);
        assert_eq!(round(&mut ann, 32.0, 32.0, Some(29.0)).1, LAPSE);
        assert!(send(&mut ann, "recharge", -1.0, 33.0).is_empty(), "the rule still holds: {rule}");
        assert_eq!(stage(&ann), "dormant");

        let undone = ["-stage active dormant", "-outcome lapsed", "journey ended move_taken_back"];
        assert_eq!(send(&mut ann, "recharge", 29.0, 34.0), undone, "{rule}");
        assert_eq!(stage(&ann), "active");
        assert!(send(&mut ann, "recharge", 28.0, 35.0).is_empty());
    }
}

#[test]
fn events_after_a_move_do_not_affect_its_review() {
    let mut ann = subscriber(BY_RECENCY);
    usual_round(&mut ann, 31.0);
    send(&mut ann, "recharge", 32.0, 32.0);
    assert!(send(&mut ann, "recharge", -1.0, 33.0).is_empty());

    let undone = send(&mut ann, "recharge", 20.0, 34.0);
    assert_eq!(undone[..3], ["-stage active dormant", "-outcome lapsed", "-stage dormant active"]);
}

#[test]
fn a_move_that_was_only_too_early_is_reported_again() {
    let mut ann = subscriber(BY_RECENCY);
    usual_round(&mut ann, 31.0);
    assert_eq!(send(&mut ann, "recharge", 1.5, 35.0)[0], "-stage active dormant");
    assert_eq!(usual_round(&mut ann, 36.0)[..2], LAPSE[..2]);
}

#[test]
fn a_move_is_final_after_35_days() {
    let mut ann = subscriber(BY_RECENCY);
    usual_round(&mut ann, 31.0);
    assert!(send(&mut ann, "recharge", 0.9, 67.0).is_empty());
    assert!(ann.customer().round_moves.is_empty());
}

#[test]
fn a_round_neither_restores_an_erased_customer_nor_runs_under_an_earlier_playbook() {
    let mut erased = subscriber(BY_RECENCY);
    erased.snapshot.clear();
    assert_eq!(round(&mut erased, 40.0, 40.0, None).0, RoundEffect::Unchanged);
    assert!(erased.snapshot.is_empty());

    let text = PLAYBOOK
        .replace("SILENT", BY_RECENCY)
        .replace("outcomes: [{id: lapsed, on_stage: dormant, better: less}]", "");
    let mut ann = Subject::consenting(stored_playbook(&text, 3));
    send(&mut ann, "recharge", 0.5, 0.5);
    assert_eq!(round(&mut ann, 40.0, 40.0, None).0, RoundEffect::Unchanged);
    send(&mut ann, "visit", 41.0, 41.0);
    assert_eq!(stage(&ann), "dormant");
}

#[test]
fn a_private_stage_is_in_no_fact() {
    let text = PLAYBOOK
        .replace("SILENT", BY_RECENCY)
        .replace("values: [active, dormant]}", "values: [active, dormant], private: true}");
    let mut ann = Subject::consenting(playbook_of(&text));
    send(&mut ann, "recharge", 0.5, 0.5);
    assert_eq!(usual_round(&mut ann, 31.0)[0], "stage");
}

#[test]
fn history_moves_no_customer_who_was_imported_before_it() {
    let mut ann = Subject::consenting(playbook_of(&PLAYBOOK.replace("SILENT", BY_RECENCY)));
    ann.now = day(0.0);
    ann.tag("balance", Value::Number(1.0));
    for dated in [-33.0, -31.0, -2.0] {
        assert!(send(&mut ann, "recharge", dated, 0.1).is_empty(), "{dated}");
    }
    assert_eq!(stage(&ann), "active");
}
