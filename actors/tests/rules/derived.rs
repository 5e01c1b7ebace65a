//! Derived tags declared in a playbook: late events give the same state as timely ones.

use crate::fixture::{Subject, at, map};
use compiler::compile::compile;
use engine::inputs::event::{Event, EventOutcome};
use engine::profile::tags::TagPatch;
use engine::state::section::SectionFormat;
use engine::turn::{Command, Reply};
use playbook::base::command_error::CommandError;
use playbook::base::limits::LATE_MAX_MS;
use playbook::base::timestamp::{DAY_MS, HOUR_MS, MINUTE_MS};
use playbook::base::value::Value;
use playbook::{Dictionary, Playbook, Timestamp};
use proptest::prelude::*;
use std::collections::BTreeMap;
use std::sync::Arc;

const PLAYBOOK: &str = "tenant: {zone: Europe/Berlin, bill_day_tag: bill_day}
tags:
  - {id: bill_day, type: int}
  - {id: plan, type: string}
  - {id: mb_30d, type: number}
  - {id: mb_mean_30d, type: number}
  - {id: mb_least_30d, type: number}
  - {id: mb_largest_30d, type: number}
  - {id: mb_recent, type: number}
  - {id: mb_ever, type: number}
  - {id: mb_month, type: number}
  - {id: mb_month_1, type: number}
  - {id: mb_mean_3m, type: number}
  - {id: mb_level, type: int}
  - {id: cells_30d, type: int}
  - {id: drops_near_fault_30d, type: int}
  - {id: cases, type: int}
  - {id: allowance, type: number}
events:
  - type: used
    data: {mb: number, cell: int}
    updates:
      - {tag: mb_30d, sum: data.mb, window: 30d}
      - {tag: mb_mean_30d, avg: data.mb, window: 30d}
      - {tag: mb_least_30d, min: data.mb, window: 30d}
      - {tag: mb_largest_30d, max: data.mb, window: 30d}
      - {tag: mb_recent, ewma: data.mb, half_life: 7d}
      - {tag: mb_ever, add: data.mb}
      - {tag: mb_month, sum: data.mb, month: 0}
      - {tag: mb_month_1, sum: data.mb, month: 1}
      - {tag: mb_mean_3m, sum: data.mb, months: 3}
      - {tag: mb_level, crosses: data.mb, at: [50, 80, 100], per: month, of: \"20000\"}
      - {tag: cells_30d, distinct: data.cell, window: 30d}
  - type: dropped
    data: {cell: int}
    updates:
      - {tag: drops_near_fault_30d, near: fault, within: 6h, on: data.cell, window: 30d}
  - type: fault
    data: {cell: int}
  - type: case.opened
    updates: [{tag: cases, add: \"1\"}]
  - type: case.closed
    updates: [{tag: cases, take: \"1\"}]
  - type: cases.counted
    data: {cases: int}
    updates: [{tag: cases, set: data.cases}]
  - type: plan.chosen
    data: {plan: string}
    updates:
      - {tag: plan, last: data.plan}
      - {own: data.plan}
  - type: plan.left
    data: {plan: string}
    updates:
      - {tag: plan, unset: true}
      - {disown: data.plan}
offers: [{id: bare}]
";

fn playbook() -> Arc<Playbook> {
    match compile(&[("playbook.yaml".to_owned(), PLAYBOOK.to_owned())], &Dictionary::default()) {
        Ok(compiled) => Arc::new(compiled.playbook),
        Err(diagnostics) => panic!("{}", diagnostics.iter().map(|m| format!("{m}\n")).collect::<String>()),
    }
}

/// Something that happens to a customer.
#[derive(Clone, Debug)]
enum Activity {
    Used(u16, u8),
    Dropped(u8),
    Fault(u8),
    Opened,
    Closed,
    Counted(u8),
    Chosen(u8),
    Left(u8),
}

fn happening() -> impl Strategy<Value = Activity> {
    prop_oneof![
        4 => (0..5000u16, 0..9u8).prop_map(|(mb, cell)| Activity::Used(mb, cell)),
        2 => (0..3u8).prop_map(Activity::Dropped),
        1 => (0..3u8).prop_map(Activity::Fault),
        1 => Just(Activity::Opened),
        1 => Just(Activity::Closed),
        1 => (0..4u8).prop_map(Activity::Counted),
        2 => (0..3u8).prop_map(Activity::Chosen),
        2 => (0..3u8).prop_map(Activity::Left),
    ]
}

/// Without products and the last of texts, of which the newer word counts.
fn additive_activity() -> impl Strategy<Value = Activity> {
    happening()
        .prop_filter("adds up", |activity| !matches!(activity, Activity::Chosen(_) | Activity::Left(_)))
}

fn event(n: usize, activity: &Activity, at: Timestamp) -> Event {
    let int = |value: u8| Value::Int(i64::from(value));
    let plan = |plan: u8| Value::Text(format!("plan-{plan}"));
    let (kind, data) = match activity {
        Activity::Used(mb, cell) => {
            ("used", vec![("mb", Value::Number(f64::from(*mb) / 8.0)), ("cell", int(*cell))])
        }
        Activity::Dropped(cell) => ("dropped", vec![("cell", int(*cell))]),
        Activity::Fault(cell) => ("fault", vec![("cell", int(*cell))]),
        Activity::Opened => ("case.opened", vec![]),
        Activity::Closed => ("case.closed", vec![]),
        Activity::Counted(cases) => ("cases.counted", vec![("cases", int(*cases))]),
        Activity::Chosen(n) => ("plan.chosen", vec![("plan", plan(*n))]),
        Activity::Left(n) => ("plan.left", vec![("plan", plan(*n))]),
    };
    Event {
        id: format!("e{n}").into(),
        source: "/test".into(),
        kind: kind.into(),
        at: Some(at),
        data: map(&data),
    }
}

/// The state after the events arrive in this order, all within the lateness bound.
fn state_after(events: &[Event], now: Timestamp) -> (BTreeMap<String, Value>, Vec<String>) {
    let mut ann = Subject::new(playbook());
    ann.now = now.plus_ms(-HOUR_MS);
    ann.tag("bill_day", Value::Int(12));
    for (n, event) in events.iter().enumerate() {
        // Time goes by between events, and some come twice.
        ann.now = now.plus_ms((n as i64 - events.len() as i64) * 1000);
        assert_eq!(ann.record(event.clone()), EventOutcome::Accepted);
        if n % 3 == 0 {
            assert_eq!(ann.record(event.clone()), EventOutcome::Duplicate);
        }
    }
    ann.now = now;
    let Reply::View(view) = ann.apply(&Command::View).reply else { panic!("a view") };
    let tags = view.tags.into_iter().map(|tag| (tag.id.to_string(), tag.value)).collect();
    (tags, view.products.iter().map(ToString::to_string).collect())
}

fn same(left: &Value, right: &Value) -> bool {
    match (left, right) {
        (Value::Number(left), Value::Number(other)) => (left - other).abs() <= 1e-9 * left.abs().max(1.0),
        (left, other) => left == other,
    }
}

/// A customer with the common billing day who receives these events in order.
fn with_events(name: &str, events: &[Event], now: Timestamp) -> Subject {
    let mut subject = Subject::named(name, playbook());
    subject.now = now.plus_ms(-HOUR_MS);
    subject.tag("bill_day", Value::Int(12));
    for event in events {
        assert_eq!(subject.record(event.clone()), EventOutcome::Accepted);
    }
    subject.now = now;
    subject
}

fn values(subject: &mut Subject) -> BTreeMap<String, Value> {
    let Reply::View(view) = subject.apply(&Command::View).reply else { panic!("a view") };
    view.tags.into_iter().map(|tag| (tag.id.to_string(), tag.value)).collect()
}

fn differences(found: &BTreeMap<String, Value>, expected: &BTreeMap<String, Value>) -> Vec<String> {
    let tags: std::collections::BTreeSet<&String> = found.keys().chain(expected.keys()).collect();
    let alike = |tag: &str| match (found.get(tag), expected.get(tag)) {
        (Some(left), Some(other)) => same(left, other),
        (left, other) => left.is_none() && other.is_none(),
    };
    let differing = tags.into_iter().filter(|tag| !alike(tag));
    differing.map(|tag| format!("{tag}: {:?}, not {:?}", found.get(tag), expected.get(tag))).collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]
    /// However the events are split between two customers, merging equals one customer receiving them all, and unmerging restores
    /// the survivor.
    #[test]
    fn derived_tags_add_up_in_a_merge(
        happenings in proptest::collection::vec((additive_activity(), any::<bool>()), 2..40)
    ) {
        let now = at("2026-11-20T12:00:00Z");
        let step_ms = (LATE_MAX_MS - DAY_MS) / happenings.len() as i64;
        let begin = now.plus_ms(-LATE_MAX_MS + HOUR_MS);
        let events: Vec<(Event, bool)> = happenings
            .iter()
            .enumerate()
            .map(|(n, (happening, anns))| (event(n, happening, begin.plus_ms(n as i64 * step_ms)), *anns))
            .collect();
        let heard_by = |who: bool| -> Vec<Event> {
            events.iter().filter(|(_, anns)| *anns == who).map(|(event, _)| event.clone()).collect()
        };
        let all: Vec<Event> = events.iter().map(|(event, _)| event.clone()).collect();
        let (mut combined, mut ann) = (with_events("all", &all, now), with_events("ann", &heard_by(true), now));
        let (mut alone, bob) = (with_events("ann", &heard_by(true), now), with_events("bob", &heard_by(false), now));
        let proof = ann.absorb(&bob);
        let together = ann.snapshot.clone();
        // Thresholds that only both together reach are crossed with the next event.
        for subject in [&mut combined, &mut ann] {
            subject.record(event(999, &Activity::Used(8, 1), now));
        }
        prop_assert_eq!(differences(&values(&mut ann), &values(&mut combined)), Vec::<String>::new());
        ann.snapshot = together;
        ann.release(proof);
        prop_assert_eq!(differences(&values(&mut ann), &values(&mut alone)), Vec::<String>::new());
    }
}

/// What the check above would say of a merge in which the newer one counts alone.
#[test]
fn check_detects_a_merge_that_does_not_add_up() {
    let now = at("2026-11-20T12:00:00Z");
    let used = |n: usize| event(n, &Activity::Used(80, n as u8), now.plus_ms(n as i64 * MINUTE_MS - HOUR_MS));
    let mut both = with_events("all", &[used(1), used(2)], now);
    let mut newer = with_events("bob", &[used(2)], now);
    let seen = differences(&values(&mut newer), &values(&mut both));
    for tag in ["mb_30d", "mb_ever", "mb_month", "mb_recent", "cells_30d"] {
        assert!(seen.iter().any(|difference| difference.starts_with(tag)), "{tag}: {seen:?}");
    }
}

/// One customer's removal is not undone by the other's earlier events.
#[test]
fn removal_applies_to_merged_values() {
    let now = at("2026-11-20T12:00:00Z");
    let used = |n: usize, ago_ms: i64| event(n, &Activity::Used(80, 1), now.plus_ms(-ago_ms));
    let mut ann = with_events("ann", &[used(1, 9 * DAY_MS)], now);
    let unset = TagPatch {
        source: "crm".into(),
        as_of: Some(now.plus_ms(-5 * DAY_MS)),
        set: vec![],
        unset: vec!["mb_30d".into()],
    };
    ann.apply(&Command::PatchTags(unset));
    ann.record(used(2, DAY_MS));
    let bob = with_events("bob", &[used(3, 8 * DAY_MS), used(4, 2 * DAY_MS)], now);
    ann.absorb(&bob);
    assert_eq!(tag(&mut ann, "mb_30d"), Some(Value::Number(20.0)), "two of ten since the removal");
}

fn tag(subject: &mut Subject, id: &str) -> Option<Value> {
    let Reply::View(view) = subject.apply(&Command::View).reply else { panic!("a view") };
    view.tags.into_iter().find(|tag| &*tag.id == id).map(|tag| tag.value)
}

#[test]
fn late_event_does_not_restore_a_removed_value() {
    let mut ann = Subject::new(playbook());
    let now = ann.now;
    let mut n = 0;
    let mut record = |ann: &mut Subject, happening: Activity, ago_ms: i64| {
        n += 1;
        ann.record(event(n, &happening, now.plus_ms(-ago_ms)));
    };
    record(&mut ann, Activity::Left(1), MINUTE_MS);
    record(&mut ann, Activity::Chosen(1), HOUR_MS);
    assert_eq!(
        (tag(&mut ann, "plan"), ann.customer().owned_products(&ann.active.playbook, ann.now).count()),
        (None, 0)
    );
    record(&mut ann, Activity::Chosen(2), 0);
    record(&mut ann, Activity::Left(2), DAY_MS);
    assert_eq!(tag(&mut ann, "plan"), Some(Value::Text("plan-2".into())));
    assert_eq!(ann.customer().owned_products(&ann.active.playbook, ann.now).count(), 1);
    let patch = |set: Vec<(String, Value)>, unset: Vec<String>, ago_ms: i64| {
        Command::PatchTags(TagPatch { source: "crm".into(), as_of: Some(now.plus_ms(-ago_ms)), set, unset })
    };
    ann.apply(&patch(vec![], vec!["allowance".into()], MINUTE_MS));
    ann.apply(&patch(vec![("allowance".into(), Value::Int(5))], vec![], HOUR_MS));
    assert_eq!(tag(&mut ann, "allowance"), None);
    ann.apply(&patch(vec![("allowance".into(), Value::Int(6))], vec![], 0));
    assert_eq!(tag(&mut ann, "allowance"), Some(Value::Number(6.0)));
}

#[test]
fn a_batch_repeated_changes_nothing_and_is_counted_so() {
    let mut ann = Subject::new(playbook());
    let now = ann.now;
    let patch = Command::PatchTags(TagPatch {
        source: "dwh".into(),
        as_of: Some(now.plus_ms(-DAY_MS)),
        set: ["mb_30d", "mb_recent", "mb_ever", "mb_month", "mb_mean_30d", "allowance", "cases"]
            .map(|id| (id.to_owned(), Value::Int(3)))
            .to_vec(),
        unset: vec!["plan".into(), "mb_least_30d".into()],
    });
    let first = ann.apply(&patch);
    assert!(first.effects.changed);
    let snapshot = ann.snapshot.clone();
    let again = ann.apply(&patch);
    let Reply::Tags(outcome) = again.reply else { panic!("{:?}", again.reply) };
    assert_eq!((outcome.changed, again.effects.changed), (0, false));
    assert_eq!(ann.snapshot, snapshot);
}

/// What was used last month is not used this month.
#[test]
fn imported_monthly_value_belongs_to_the_tags_month() {
    let mut ann = Subject::new(playbook());
    ann.now = at("2026-11-20T12:00:00Z");
    for (id, mb) in [("mb_month", 100), ("mb_month_1", 4000), ("mb_mean_3m", 3000)] {
        ann.tag(id, Value::Int(mb));
    }
    let months = |ann: &mut Subject| ["mb_month", "mb_month_1", "mb_mean_3m"].map(|id| tag(ann, id));
    let as_values = |values: [f64; 3]| values.map(|value| Some(Value::Number(value)));
    assert_eq!(months(&mut ann), as_values([100.0, 4000.0, 3000.0]));
    ann.wait(DAY_MS);
    let now = ann.now;
    ann.record(event(1, &Activity::Used(80, 1), now));
    let used = 10.0;
    assert_eq!(months(&mut ann), as_values([100.0 + used, 4000.0, 3000.0]));
    ann.wait(20 * DAY_MS);
    assert_eq!(months(&mut ann), as_values([0.0, 100.0 + used, (2.0 * 3000.0 + 100.0 + used) / 3.0]));
}

#[test]
fn batch_value_covers_all_earlier_events() {
    let mut ann = Subject::new(playbook());
    let now = ann.now;
    ann.tag("mb_ever", Value::Int(1000));
    ann.tag("cases", Value::Int(2));
    for (n, happening) in [Activity::Used(800, 1), Activity::Opened].iter().enumerate() {
        ann.record(event(n, happening, now.plus_ms(-HOUR_MS)));
    }
    assert_eq!(tag(&mut ann, "mb_ever"), Some(Value::Number(1000.0)));
    assert_eq!(tag(&mut ann, "cases"), Some(Value::Int(2)));
    ann.record(event(9, &Activity::Used(800, 1), now.plus_ms(1)));
    assert_eq!(tag(&mut ann, "mb_ever"), Some(Value::Number(1100.0)));
}

#[test]
fn derived_tag_cannot_be_set_directly() {
    let mut ann = Subject::new(playbook());
    for id in ["mb_level", "cells_30d", "drops_near_fault_30d"] {
        let Reply::Refused(CommandError { code, .. }) = ann.tag(id, Value::Int(3)) else {
            panic!("{id} was set")
        };
        assert_eq!(code, "derived_tag");
    }
    assert!(ann.snapshot.is_empty());
}

#[test]
fn a_state_does_not_grow_with_the_history() {
    let mut ann = Subject::new(playbook());
    let mut sizes = Vec::new();
    for round in 0..6 {
        for n in 0..300usize {
            ann.wait(HOUR_MS);
            let happening = match n % 6 {
                0 => Activity::Dropped((n % 3) as u8),
                1 => Activity::Fault((n % 5) as u8),
                2 => Activity::Opened,
                3 => Activity::Closed,
                4 => Activity::Chosen((n % 3) as u8),
                _ => Activity::Used(100, (n % 200) as u8),
            };
            ann.record(event(round * 1000 + n, &happening, ann.now));
        }
        let mut bytes = Vec::new();
        ann.customer().derivations.encode_section(&mut bytes);
        sizes.push(bytes.len());
    }
    let early = sizes[3];
    let late = sizes[5];
    assert!(late < early + early / 10, "{sizes:?}");
}

mod slow {
    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]

        #[test]
        fn late_events_give_the_same_state_as_timely_ones(
            happenings in proptest::collection::vec(happening(), 1..40), seed in any::<u64>()
        ) {
            let now = at("2026-11-20T12:00:00Z");
            let step_ms = (LATE_MAX_MS - DAY_MS) / happenings.len() as i64;
            let begin = now.plus_ms(-LATE_MAX_MS + HOUR_MS);
            let in_time: Vec<Event> = happenings
                .iter()
                .enumerate()
                .map(|(n, happening)| event(n, happening, begin.plus_ms(n as i64 * step_ms)))
                .collect();
            let mut shuffled: Vec<(u64, Event)> = in_time
                .iter()
                .map(|event| (seed.rotate_left(7).wrapping_mul(event.at.map_or(1, |at| at.ms() as u64 | 1)), event.clone()))
                .collect();
            shuffled.sort_by_key(|(place, _)| *place);
            let shuffled: Vec<Event> = shuffled.into_iter().map(|(_, event)| event).collect();
            let (expected, products) = state_after(&in_time, now);
            let (found, found_products) = state_after(&shuffled, now);
            prop_assert_eq!(products, found_products);
            prop_assert_eq!(expected.keys().collect::<Vec<_>>(), found.keys().collect::<Vec<_>>());
            for (tag, value) in &expected {
                prop_assert!(same(value, &found[tag]), "{}: {:?} in time, {:?} late", tag, value, found[tag]);
            }
        }
    }
}
