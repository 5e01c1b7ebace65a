//! What a clock that was ahead has stored does not block the present, and neither loses an opt-out nor lifts a cap.

use crate::fixture::{Subject, grant, playbook_of, request};
use engine::journeys::entry::RunEntry;
use engine::state::section::SectionFormat;
use engine::turn::{Command, Reply};
use playbook::base::consent::{ConsentRecord, ConsentState};
use playbook::base::decision_request::Direction;
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::{DAY_MS, HOUR_MS, MINUTE_MS};
use playbook::base::value::Value;
use playbook::base::version::ClusterVersion;

const PLAYBOOK: &str = r#"
tenant: {zone: UTC}
explore: {start: 0, steady: 0, ramp: 1d}
learning: {enabled: false}
tags:
  - {id: age, type: int}
  - {id: plan, type: string}
  - {id: cases, type: int}
  - {id: mb_30d, type: number}
  - {id: mb_recent, type: number}
  - {id: mb_month, type: number}
  - {id: stage, type: enum, values: [new, active, leaving]}
lifecycle:
  tag: stage
  stages: [new, active, leaving]
  moves: [{from: any, to: leaving, on: left}, {from: leaving, to: active, on: stayed}]
events:
  - {type: left}
  - {type: stayed}
  - {type: called}
  - {type: joined}
  - {type: counted, data: {value: int}, updates: [{tag: cases, set: data.value}]}
  - {type: opened, updates: [{tag: cases, add: "1"}]}
  - {type: chosen, data: {value: string}, updates: [{tag: plan, set: data.value}, {own: data.value}]}
  - {type: dropped, data: {value: string}, updates: [{tag: plan, unset: true}, {disown: data.value}]}
  - type: used
    data: {value: number}
    updates:
      - {tag: mb_30d, sum: data.value, window: 30d}
      - {tag: mb_recent, ewma: data.value, half_life: 7d}
      - {tag: mb_month, sum: data.value, month: 0}
offers: [{id: sale, purpose: marketing, value: {clv: 1}, content: {sms: {text: Hi}}}]
journeys:
  - {id: brief, entry: {on: called, reentry: 1h}, steps: [{id: done, exit: done}]}
  - {id: long, entry: {on: called, reentry: per day}, steps: [{id: hold, wait: {for: 2d}, then: end}]}
  - {id: once, entry: {on: joined}, steps: [{id: hold, wait: {for: 2d}, then: end}]}
"#;

const MONTH_MS: i64 = 30 * DAY_MS;
const SKEWS_MS: [i64; 3] = [HOUR_MS, MONTH_MS, 3_000 * DAY_MS];

fn customer(more: &str) -> Subject {
    Subject::consenting(playbook_of(&format!("{PLAYBOOK}{more}")))
}

/// Acts under a clock that is off by `skew_ms`, and then corrects it. A minute passes.
fn with_skew(subject: &mut Subject, skew_ms: i64, act: impl FnOnce(&mut Subject)) {
    subject.wait(skew_ms);
    act(subject);
    subject.wait(MINUTE_MS - skew_ms);
}

fn tag(subject: &mut Subject, id: &str) -> Option<Value> {
    let Reply::View(view) = subject.apply(&Command::View).reply else { panic!("a view") };
    view.tags.into_iter().find(|tag| &*tag.id == id).map(|tag| tag.value)
}

fn text(text: &str) -> Value {
    Value::Text(text.into())
}

/// Whether a message could be sent. The decision must replay.
fn send(subject: &mut Subject) -> bool {
    let decision = subject.decide_with(request("sms", Direction::Outbound));
    let logged = subject.logged.last().expect("logged");
    let replayed = logged.replay(&subject.id, &subject.active.playbook, &subject.active.priors);
    assert_eq!(replayed.expect("readable").items.len(), decision.items.len());

    let Some(item) = decision.items.first() else { return false };
    subject.receipt(item.contact_id.as_ref().expect("a contact"), ResponseKind::Sent);
    true
}

#[test]
fn attributes_take_newer_values() {
    for skew_ms in SKEWS_MS {
        let mut ann = customer("");
        with_skew(&mut ann, skew_ms, |ann| {
            ann.tag("age", Value::Int(30));
            ann.tag("mb_month", Value::Int(500));
            ann.tag("mb_30d", Value::Int(500));
            ann.event("counted", &[("value", Value::Int(5))]);
            ann.event("dropped", &[("value", text("gold"))]);
            ann.event("left", &[]);
        });
        assert_eq!(tag(&mut ann, "age"), Some(Value::Int(30)), "the value itself stays");

        ann.tag("age", Value::Int(31));
        ann.tag("mb_month", Value::Int(7));
        ann.tag("mb_30d", Value::Int(7));
        ann.wait(MINUTE_MS);
        ann.event("used", &[("value", Value::Int(1))]);
        ann.event("opened", &[]);
        ann.event("chosen", &[("value", text("gold"))]);
        ann.event("stayed", &[]);
        for (id, expected) in [
            ("age", Value::Int(31)),
            ("mb_month", Value::Number(8.0)),
            ("mb_30d", Value::Number(8.0)),
            ("cases", Value::Int(6)),
            ("plan", text("gold")),
            ("stage", text("active")),
        ] {
            assert_eq!(tag(&mut ann, id), Some(expected), "{id}, {skew_ms} ms ahead");
        }
        assert!(ann.owns("gold"), "{skew_ms} ms ahead");

        // Late data is ordered by its time again.
        with_skew(&mut ann, -5 * MINUTE_MS, |ann| drop(ann.tag("age", Value::Int(29))));
        assert_eq!(tag(&mut ann, "age"), Some(Value::Int(31)), "{skew_ms} ms ahead");
    }
}

#[test]
fn removals_and_decaying_sums_follow_the_present() {
    let mut ann = customer("");
    with_skew(&mut ann, MONTH_MS, |ann| {
        ann.event("chosen", &[("value", text("gold"))]);
        ann.event("used", &[("value", Value::Int(0))]);
    });

    ann.event("dropped", &[("value", text("gold"))]);
    ann.event("used", &[("value", Value::Int(64))]);
    assert_eq!(tag(&mut ann, "plan"), None);
    assert!(!ann.owns("gold"));
    assert_eq!(tag(&mut ann, "mb_recent"), Some(Value::Number(64.0)));
}

#[test]
fn a_journey_is_entered_again_unless_it_allows_only_one_entry() {
    for skew_ms in SKEWS_MS {
        let mut ann = customer("");
        let trigger = |ann: &mut Subject| {
            ann.event("called", &[]);
            ann.event("joined", &[]);
        };
        let wrong_at = ann.now.plus_ms(skew_ms);
        with_skew(&mut ann, skew_ms, trigger);

        let corrected_at = ann.now;
        trigger(&mut ann);
        ann.wait(MINUTE_MS);
        trigger(&mut ann);

        let journeys = ann.customer().journeys;
        let running = journeys.running().map(|instance| (&*instance.journey, instance.entered_at));
        let past = journeys.past().map(|instance| (&*instance.journey, instance.entered_at));
        let mut entries = Vec::from_iter(running.chain(past));
        entries.sort_unstable();
        assert_eq!(entries, [("brief", corrected_at), ("long", corrected_at), ("once", wrong_at)]);
    }
}

#[test]
fn a_round_that_a_correction_interrupts_enters_nobody_twice() {
    let mut ann = customer("");
    let enter = |ann: &mut Subject, since| {
        let entry = RunEntry { journey: "brief".into(), since, run: None, control_buckets: 0 };
        ann.apply(&Command::EnterJourney(Box::new(entry))).effects.changed
    };
    let round_at = ann.now.plus_ms(MONTH_MS);
    with_skew(&mut ann, MONTH_MS, |ann| assert!(enter(ann, round_at)));

    assert!(!enter(&mut ann, round_at));
    let next_round_at = ann.now;
    assert!(enter(&mut ann, next_round_at));
}

#[test]
fn an_opt_out_is_not_undone_when_a_future_dated_grant_begins() {
    let mut ann = customer("");
    with_skew(&mut ann, MONTH_MS, |ann| ann.consent("marketing", "sms", ConsentState::Granted));

    ann.wait(DAY_MS);
    let opt_out =
        ConsentRecord { state: ConsentState::Withdrawn, ..grant("marketing", ann.now.plus_ms(-HOUR_MS)) };
    ann.apply(&Command::PutConsents(vec![opt_out]));
    assert!(!send(&mut ann));
    ann.wait(MONTH_MS);
    assert!(!send(&mut ann));
}

fn capped(window: &str) -> Subject {
    customer(&format!("caps: [{{id: one, match: \"c.purpose == 'marketing'\", limit: 1, window: {window}}}]"))
}

#[test]
fn a_future_dated_contact_counts_in_caps_from_when_it_is_noticed() {
    for window in ["{rolling: 1d}", "{calendar: day}"] {
        let mut ann = capped(window);
        with_skew(&mut ann, MONTH_MS, |ann| assert!(send(ann)));

        assert!(!send(&mut ann), "{window}: it was sent a minute ago");
        for day in 1..28 {
            ann.wait(DAY_MS);
            assert_eq!([send(&mut ann), send(&mut ann)], [true, false], "{window}, day {day}");
        }
    }
}

#[test]
fn a_clock_that_is_behind_lifts_no_cap() {
    for window in ["{rolling: 1d}", "{calendar: day}"] {
        let mut ann = capped(window);
        assert!(send(&mut ann));
        ann.wait(-2 * MONTH_MS);
        ann.consent_all();
        assert!(!send(&mut ann), "{window}");
        ann.wait(2 * MONTH_MS + MINUTE_MS);
        assert!(!send(&mut ann), "{window}");
    }
}

#[test]
fn future_dated_contacts_are_noticed_from_cluster_version_3_on() {
    let mut ann = capped("{rolling: 1d}");
    let section = |ann: &Subject| {
        let mut bytes = Vec::new();
        (*ann.customer().future_contacts).encode_section(&mut bytes);
        bytes
    };
    ann.version = Some(ClusterVersion::V2);
    let reserved_at = ann.now.plus_ms(MONTH_MS);
    with_skew(&mut ann, MONTH_MS, |ann| assert!(send(ann)));
    for _ in 0..2 {
        assert!(!send(&mut ann));
        assert_eq!(section(&ann), [0x80]);
        ann.wait(DAY_MS);
    }

    ann.version = Some(ClusterVersion::V3);
    assert!(!send(&mut ann));
    let map_of_one =
        [&[0x81, 0xcf][..], &reserved_at.ms().to_be_bytes(), &[0xcf], &ann.now.ms().to_be_bytes()];
    assert_eq!(section(&ann), map_of_one.concat());

    ann.wait(MONTH_MS);
    assert!(send(&mut ann));
    assert_eq!(section(&ann), [0x80]);
}
