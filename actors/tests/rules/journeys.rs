//! Journeys, step by step, on a simulated clock.

use crate::fixture::{Subject, map, playbook_of, request, response};
use engine::state::journey::INSTANCES_PER_JOURNEY_MAX;
use engine::state::snapshot::Snapshot;
use engine::turn::{Command, Reply};
use playbook::base::decision_request::Direction;
use playbook::base::response::{ResponseBy, ResponseKind};
use playbook::base::timestamp::{DAY_MS, HOUR_MS};
use playbook::base::value::Value;
use std::sync::Arc;

pub const JOURNEYS: &str = include_str!("journeys.yaml");

/// A customer who consents to everything.
pub fn consenting(text: &str) -> Subject {
    let mut ann = Subject::new(playbook_of(text));
    ann.consent_all();
    ann
}

/// Advances the clock, firing each timer at its due time.
pub fn advance_time(ann: &mut Subject, ms: i64) {
    let until = ann.now.plus_ms(ms);
    let mut wakes = 0;
    while let Some(at) = ann.customer().next_due().filter(|at| *at <= until) {
        ann.now = at.max(ann.now);
        ann.apply(&Command::Timer(at));
        wakes += 1;
        assert!(wakes < 1_000, "the customer is woken for ever");
    }
    ann.now = until;
}

/// The journeys under way and where they stand.
pub fn positions(ann: &Subject) -> Vec<(String, String)> {
    let customer = ann.customer();
    customer
        .journeys
        .running()
        .map(|instance| (instance.journey.to_string(), instance.step.to_string()))
        .collect()
}

/// How the ways that have ended, ended.
pub fn ended(ann: &Subject) -> Vec<(String, String)> {
    ann.customer().journeys.past().map(|past| (past.journey.to_string(), past.reason.to_string())).collect()
}

pub fn tag(ann: &Subject, id: &str) -> Option<Value> {
    let mut copy = Subject::new(Arc::clone(&ann.active.playbook));
    (copy.now, copy.snapshot) = (ann.now, ann.snapshot.clone());
    match copy.apply(&Command::View).reply {
        Reply::View(view) => view.tags.iter().find(|tag| &*tag.id == id).map(|tag| tag.value.clone()),
        other => panic!("{other:?}"),
    }
}

pub fn assert_at_step(ann: &Subject, journey: &str, step: &str) {
    assert!(
        positions(ann).contains(&(journey.into(), step.into())),
        "{journey}: {:?} {:?}",
        positions(ann),
        ended(ann)
    );
}

fn watched(ann: &mut Subject) {
    for _ in 0..3 {
        ann.event("clip", &[]);
    }
}

/// What the customer says of an offer that a decision in the app showed.
pub fn respond_to(ann: &mut Subject, offer: &str, kind: ResponseKind) {
    let decision = ann.decide("app", Direction::Inbound);
    let shown = decision.items.iter().any(|item| &*item.offer == offer);
    assert!(shown, "{offer} is not offered: {:?}", decision.items);
    ann.respond(engine::inputs::response::Response {
        decision_id: Some(decision.decision_id),
        offer: Some(offer.into()),
        by: ResponseBy::Customer,
        ..response(kind)
    });
}

fn offered(ann: &mut Subject, offer: &str) -> bool {
    ann.decide("app", Direction::Inbound).items.iter().any(|item| &*item.offer == offer)
}

#[test]
fn journey_continues_after_an_acceptance() {
    let mut ann = consenting(JOURNEYS);
    ann.event("clip", &[]);
    assert!(!offered(&mut ann, "sports-info"), "for journeys only");
    watched(&mut ann);
    assert_at_step(&ann, "sports-4g", "s1");
    respond_to(&mut ann, "sports-info", ResponseKind::Accepted);
    assert_at_step(&ann, "sports-4g", "s2");
    assert!(!offered(&mut ann, "sports-info"), "no step offers it any more");
    ann.event("first_use", &[]);
    assert_eq!(ended(&ann), [("sports-4g".into(), "end".into())]);
    assert_eq!(tag(&ann, "sports_user"), Some(Value::Bool(true)));
    let customer = ann.customer();
    let goals: Vec<_> = customer.journeys.past().flat_map(|past| past.goals.clone()).collect();
    assert_eq!(goals, ["user".into()]);
    watched(&mut ann);
    assert_eq!(positions(&ann), [], "never again");
}

#[test]
fn refusal_suppresses_the_offer_and_changes_the_path() {
    let mut ann = consenting(JOURNEYS);
    ann.tag("age", Value::Int(20));
    watched(&mut ann);
    respond_to(&mut ann, "sports-info", ResponseKind::Rejected);
    assert_at_step(&ann, "sports-4g", "s4");
    advance_time(&mut ann, 29 * DAY_MS);
    assert_at_step(&ann, "sports-4g", "s4");
    advance_time(&mut ann, 2 * DAY_MS);
    assert_eq!(tag(&ann, "heavy"), Some(Value::Bool(true)), "the other path, by its branch");
    assert!(!offered(&mut ann, "sports-info"));
}

#[test]
fn previously_refused_offer_is_skipped() {
    let again = JOURNEYS.replace("t.clips > 2\", reentry: never", "t.clips > 2\", reentry: 1d");
    let mut ann = consenting(&again);
    watched(&mut ann);
    respond_to(&mut ann, "sports-info", ResponseKind::Rejected);
    advance_time(&mut ann, 40 * DAY_MS);
    ann.event("clip", &[]);
    assert_at_step(&ann, "sports-4g", "s4");
    assert!(!offered(&mut ann, "sports-info"), "not even for a turn");
}

#[test]
fn no_response_branch_is_followed_a_limited_number_of_times() {
    let mut ann = consenting(JOURNEYS);
    watched(&mut ann);
    for _ in 0..2 {
        advance_time(&mut ann, 14 * DAY_MS);
        assert_at_step(&ann, "sports-4g", "s1");
    }
    advance_time(&mut ann, 14 * DAY_MS);
    assert_eq!(ended(&ann), [("sports-4g".into(), "ignored".into())]);
}

#[test]
fn wait_takes_its_timeout_branch() {
    let mut ann = consenting(JOURNEYS);
    watched(&mut ann);
    respond_to(&mut ann, "sports-info", ResponseKind::Accepted);
    advance_time(&mut ann, 7 * DAY_MS);
    assert_eq!(ended(&ann), [("sports-4g".into(), "end".into())]);
    assert_eq!(tag(&ann, "sports_user"), None);
}

#[test]
fn each_key_enters_once_and_each_waits_for_its_own() {
    let mut ann = consenting(JOURNEYS);
    let trip = |ann: &mut Subject, id: &str, days: i64| {
        let ends = Value::Text(ann.now.plus_ms(days * DAY_MS).to_string());
        ann.event("trip", &[("id", Value::Text(id.into())), ("ends", ends)]);
    };
    ann.tag("open_complaints", Value::Int(1));
    trip(&mut ann, "t1", 5);
    trip(&mut ann, "t1", 5);
    trip(&mut ann, "t2", 9);
    assert_eq!(positions(&ann).len(), 2);
    advance_time(&mut ann, 6 * DAY_MS);
    assert_eq!(positions(&ann), [("trip".into(), "abroad".into()), ("trip".into(), "calm".into())]);
    ann.tag("open_complaints", Value::Int(0));
    assert_eq!(ended(&ann), [("trip".into(), "end".into())], "the condition holds now");
    ann.tag("open_complaints", Value::Int(2));
    advance_time(&mut ann, 60 * DAY_MS);
    assert_eq!(ended(&ann)[1], ("trip".into(), "upset".into()), "its time ran out");
    trip(&mut ann, "t2", 1);
    assert_eq!(positions(&ann), [], "a trip is welcomed once");
}

/// An event that happened so long ago.
fn record_past_event(ann: &mut Subject, ago_ms: i64, kind: &str, data: &[(&str, Value)]) {
    let id = format!("{kind} of {ago_ms} ago");
    let at = Some(ann.now.plus_ms(-ago_ms));
    let event = engine::inputs::event::Event {
        id: id.into(),
        source: "/past".into(),
        kind: kind.into(),
        at,
        data: map(data),
    };
    assert_eq!(ann.record(event), engine::inputs::event::EventOutcome::Accepted);
}

#[test]
fn old_event_starts_no_journey_and_ends_no_later_wait() {
    let check = |text: &str, ago_ms: i64, enters: bool| {
        let mut ann = consenting(text);
        record_past_event(&mut ann, ago_ms, "trip", &[("id", Value::Text("t1".into()))]);
        assert_eq!(!ended(&ann).is_empty() || !positions(&ann).is_empty(), enters, "{ago_ms} ms ago");
    };
    check(JOURNEYS, DAY_MS, true);
    check(JOURNEYS, DAY_MS + 1, false);
    check(JOURNEYS, 300 * DAY_MS, false);
    let longer = JOURNEYS.replace("key: data.id}", "key: data.id, within: 30d}");
    check(&longer, 30 * DAY_MS, true);
    check(&longer, 31 * DAY_MS, false);

    let mut ann = consenting(JOURNEYS);
    watched(&mut ann);
    respond_to(&mut ann, "sports-info", ResponseKind::Accepted);
    record_past_event(&mut ann, 60 * DAY_MS, "first_use", &[]);
    assert_at_step(&ann, "sports-4g", "s2");
    advance_time(&mut ann, 4 * DAY_MS);
    record_past_event(&mut ann, 3 * DAY_MS, "first_use", &[]);
    assert_eq!(
        ended(&ann),
        [("sports-4g".into(), "end".into())],
        "late, but it happened while it was waited for"
    );
}

#[test]
fn a_rule_that_time_alone_makes_true_is_waited_for() {
    let waits = |rule: &str, timeout: &str| {
        let from = "{until: \"t.open_complaints == 0\", timeout: 30d}";
        assert!(JOURNEYS.contains(from));
        let to = format!("{{until: \"{rule}\", timeout: {timeout}}}");
        consenting(&JOURNEYS.replace(from, &to))
    };
    let check = |rule: &str, timeout: &str, days: i64, expected: &str| {
        let mut ann = waits(rule, timeout);
        let now = Value::Text(ann.now.to_string());
        ann.event("trip", &[("id", Value::Text("t1".into())), ("ends", now)]);
        assert_at_step(&ann, "trip", "calm");
        advance_time(&mut ann, days * DAY_MS - 1);
        assert_at_step(&ann, "trip", "calm");
        advance_time(&mut ann, DAY_MS);
        assert_eq!(ended(&ann), [("trip".into(), expected.into())], "{rule}");
    };
    // Seen within a day; at the timeout at the latest; and else its time runs out.
    check("days_since(t.trip_ends_at) >= 10", "30d", 10, "end");
    check("days_since(t.trip_ends_at) >= 10", "10d", 10, "end");
    check("days_since(t.trip_ends_at) >= 10", "9d", 9, "upset");
}

#[test]
fn a_journey_missed_at_the_instance_limit_is_reported() {
    let mut ann = consenting(JOURNEYS);
    let trip = |ann: &mut Subject, n: usize| {
        let outcome = ann.apply(&Command::Events(vec![engine::inputs::event::Event {
            id: format!("trip {n}").into(),
            source: "/test".into(),
            kind: "trip".into(),
            at: Some(ann.now),
            data: map(&[("id", Value::Text(format!("t{n}")))]),
        }]));
        (
            outcome.effects.metrics.missed_entries.len(),
            ann.customer().journeys.missed().map(|instance| instance.journey.to_string()),
        )
    };
    for n in 0..INSTANCES_PER_JOURNEY_MAX {
        assert_eq!(trip(&mut ann, n), (0, None));
    }
    assert_eq!(trip(&mut ann, INSTANCES_PER_JOURNEY_MAX), (1, Some("trip".to_owned())));
    assert_eq!(positions(&ann).len(), INSTANCES_PER_JOURNEY_MAX);
}

#[test]
fn most_valuable_journey_of_a_group_is_entered() {
    let check = |age: i64, expected: &str| {
        let mut ann = consenting(JOURNEYS);
        ann.tag("age", Value::Int(age));
        ann.event("leaving", &[]);
        let stands: Vec<String> = positions(&ann).into_iter().map(|(journey, _)| journey).collect();
        assert_eq!(stands, [expected], "worth {} against 10", 2 * age);
        ann.event("leaving", &[]);
        assert_eq!(super::journeys::positions(&ann).len(), 1, "one of a group at a time");
        advance_time(&mut ann, 91 * DAY_MS);
        ann.event("leaving", &[]);
        assert_eq!(super::journeys::positions(&ann).len(), 1, "again after its time");
    };
    check(4, "leave-cheap");
    check(6, "leave-dear");
}

#[test]
fn capped_step_takes_its_capped_branch() {
    let mut ann = consenting(JOURNEYS);
    ann.tag("age", Value::Int(40));
    let first = ann.decide("sms", Direction::Outbound);
    assert_eq!(&*first.items[0].offer, "other", "the week's only contact");
    ann.event("leaving", &[]);
    let due = ann.customer().next_due().expect("it waits");
    assert_eq!(due.since_ms(ann.now), DAY_MS, "capped: looked at again in a day");
    advance_time(&mut ann, 8 * DAY_MS);
    let due = ann.customer().next_due().expect("it waits");
    assert!(due.since_ms(ann.now) > DAY_MS, "there is room: it waits for an answer");
    assert_at_step(&ann, "leave-dear", "give");
}

#[test]
fn a_message_takes_a_slot_waits_for_room_and_needs_consent() {
    let mut ann = consenting(JOURNEYS);
    ann.event("complaint", &[]);
    let customer = ann.customer();
    let contacts: Vec<_> =
        customer.contacts.iter().map(|contact| (&*contact.offer, &*contact.channel)).collect();
    assert_eq!(contacts, [("hello", "sms")]);
    assert_eq!(customer.outbox.waiting().count(), 1);
    ann.wait(2 * DAY_MS);
    ann.event("complaint", &[]);
    assert_at_step(&ann, "hello", "tell");
    assert_eq!(ann.customer().contacts.iter().count(), 1, "the week's only contact is taken");
    let mut silent = Subject::new(playbook_of(JOURNEYS));
    silent.event("complaint", &[]);
    assert_eq!(ended(&silent), [("hello".into(), "not-told".into())]);
}

#[test]
fn without_consent_to_profiling_only_service_reads_tags() {
    let mut ann = Subject::new(playbook_of(JOURNEYS));
    watched(&mut ann);
    ann.event("trip", &[("id", Value::Text("t1".into()))]);
    assert_eq!(positions(&ann), [("trip".into(), "calm".into())]);
}

#[test]
fn customer_keeps_the_entered_version_until_migrated() {
    let mut ann = consenting(JOURNEYS);
    watched(&mut ann);
    let before = ann.active.clone();
    let changed =
        JOURNEYS.replace("on_ignore: {after: 14d, then: s1, max: 2}", "on_ignore: {after: 1d, then: end}");
    let switch = |ann: &mut Subject, text: &str| {
        let next = learning::active::PlaybookState::new(playbook_of(text), ann.now);
        let all = before.playbook.journeys.iter();
        ann.active = next.with_former_journeys(all);
    };
    switch(&mut ann, &changed);
    advance_time(&mut ann, 2 * DAY_MS);
    assert_at_step(&ann, "sports-4g", "s1");
    let led_out = changed.replace(
        "    entry: {when: \"t.clips > 2\"",
        "    migrate: {s1: s4, s2: end}\n    entry: {when: \"t.clips > 2\"",
    );
    switch(&mut ann, &led_out);
    ann.event("clip", &[]);
    assert_at_step(&ann, "sports-4g", "s4");
    let version = ann.customer().journeys.running().next().map(|instance| instance.version.clone());
    assert_eq!(version, ann.active.playbook.journeys.get("sports-4g").map(|journey| journey.version.clone()));
}

#[test]
fn a_migrated_customer_continues_in_the_active_version_once() {
    let mut ann = consenting(JOURNEYS);
    watched(&mut ann);
    let changed =
        JOURNEYS.replace("on_ignore: {after: 14d, then: s1, max: 2}", "on_ignore: {after: 1d, then: end}");
    let former = ann.active.clone();
    let next = learning::active::PlaybookState::new(playbook_of(&changed), ann.now);
    ann.active = next.with_former_journeys(former.playbook.journeys.iter());
    let moves = |ann: &mut Subject, journey: &str, from: &str, to: &str| {
        let steps = [(from.into(), to.into())].into_iter().collect();
        let wanted = engine::journeys::change_version::JourneyMigration { journey: journey.into(), steps };
        ann.apply(&Command::MoveJourney(Box::new(wanted))).reply
    };
    let refused = |reply: Reply| match reply {
        Reply::Refused(refusal) => refusal.code,
        other => panic!("{other:?}"),
    };
    assert_eq!(refused(moves(&mut ann, "sports-6g", "s1", "s1")), "unknown_journey");
    assert_eq!(refused(moves(&mut ann, "sports-4g", "s1", "s99")), "unknown_step");
    assert_eq!(
        moves(&mut ann, "sports-4g", "s2", "s4"),
        Reply::JourneyMoved { moved: 0 },
        "it stands elsewhere"
    );
    assert_eq!(moves(&mut ann, "sports-4g", "s1", "s1"), Reply::JourneyMoved { moved: 1 });
    assert_eq!(moves(&mut ann, "sports-4g", "s1", "s1"), Reply::JourneyMoved { moved: 0 }, "once");
    advance_time(&mut ann, 2 * DAY_MS);
    assert_eq!(ended(&ann), [("sports-4g".into(), "end".into())], "by the new version's silence");
}

#[test]
fn migration_to_the_end_is_recorded_as_migrated() {
    let mut ann = consenting(JOURNEYS);
    watched(&mut ann);
    let changed = JOURNEYS.replace("max: 2}", "max: 3}");
    let former = ann.active.clone();
    let next = learning::active::PlaybookState::new(playbook_of(&changed), ann.now);
    ann.active = next.with_former_journeys(former.playbook.journeys.iter());
    let steps = [("s1".into(), "end".into())].into_iter().collect();
    let wanted = engine::journeys::change_version::JourneyMigration { journey: "sports-4g".into(), steps };
    ann.apply(&Command::MoveJourney(Box::new(wanted)));
    assert_eq!(ended(&ann), [("sports-4g".into(), "migrated".into())]);
    assert!(!offered(&mut ann, "sports-info"));
}

#[test]
fn a_customer_stays_in_a_version_that_is_not_loaded_and_continues_once_it_is() {
    let mut ann = consenting(JOURNEYS);
    watched(&mut ann);
    let original = ann.active.clone();
    let without = JOURNEYS.replace("id: sports-4g", "id: sports-5g");
    ann.active = learning::active::PlaybookState::new(playbook_of(&without), ann.now);
    advance_time(&mut ann, 15 * DAY_MS);
    let step_counts =
        |ann: &Subject| Vec::from_iter(ann.customer().journeys.running().map(|instance| instance.step_count));
    assert_eq!(step_counts(&ann), [1]);
    assert!(ann.customer().next_due() > Some(ann.now), "its timer must not spin");
    assert_eq!(ann.active.definitions.take_misses().len(), 1);

    ann.active = ann.active.clone().with_former_journeys(original.playbook.journeys.iter());
    advance_time(&mut ann, DAY_MS);
    assert_ne!(step_counts(&ann), [1]);
}

#[test]
fn a_repeated_timer_changes_nothing() {
    let mut ann = consenting(JOURNEYS);
    watched(&mut ann);
    advance_time(&mut ann, 14 * DAY_MS);
    let before = ann.snapshot.clone();
    for _ in 0..3 {
        let outcome = ann.apply(&Command::Timer(ann.now));
        assert!(!outcome.effects.changed);
    }
    assert_eq!(ann.snapshot, before);
}

#[test]
fn a_decision_within_a_journey_replays_from_its_snapshot() {
    let mut ann = consenting(JOURNEYS);
    watched(&mut ann);
    let decision = ann.decide_with(request("app", Direction::Inbound));
    assert_eq!(&*decision.items[0].offer, "sports-info");
    let logged = ann.logged.last().expect("logged").clone();
    let customer = Snapshot::check(logged.snapshot.into()).expect("whole").open(&ann.id);
    assert!(customer.journeys.offers("sports-info"));
    ann.wait(HOUR_MS);
}

#[test]
fn errors_are_reported_with_location_and_fix() {
    let check = |from: &str, to: &str, expected: &str| {
        assert!(JOURNEYS.contains(from), "{from}");
        let text = JOURNEYS.replace(from, to);
        let files = [("j.yaml".to_owned(), text)];
        let compiled = compiler::compile::compile(&files, &playbook::Dictionary::default());
        let found: Vec<String> = match compiled {
            Ok(compiled) => compiled.warnings.iter().map(ToString::to_string).collect(),
            Err(diagnostics) => diagnostics.iter().map(ToString::to_string).collect(),
        };
        assert!(
            found.iter().any(|diagnostic| diagnostic.contains(expected) && diagnostic.contains("j.yaml:")),
            "{expected}: {found:#?}"
        );
    };
    check("on_accept: s2", "on_accept: s9", "unknown step s9");
    check("offer: stay", "offer: sty", "did you mean stay?");
    check("event: first_use", "event: frist_use", "did you mean first_use?");
    check("then: g}", "}", "has no next step");
    check(
        "{id: s4, wait: {for: 30d}, then: s5}",
        "{id: s4, set_tag: {heavy: true}, then: s5}\n      - {id: s9, exit: gone}",
        "step s9 is unreachable",
    );
    check(
        "[{when: \"t.age < 26\", then: s6}, {then: end}]",
        "[{when: \"t.age < 26\", then: s5}, {then: end}]",
        "in a loop that never waits",
    );
    check(
        "[{when: \"t.age < 26\", then: s6}, {then: end}]",
        "[{when: \"t.age < 26\", then: s6}]",
        "no default branch",
    );
    check(
        "wait: {event: first_use, timeout: 7d}, then: s3, else: s5",
        "wait: {event: first_use}, then: s3",
        "may wait for ever",
    );
    check(", else: s5", "", "after its timeout");
    check("reentry: per key, key: data.id", "reentry: per key", "key is missing");
    check("set_tag: {sports_user: true}", "set_tag: {clips: 1}", "derived from events");
    check("set_tag: {sports_user: true}", "set_tag: {sports_user: 7}", "give true or false");
    check("goal: user, ", "goal: user, exit: x, ", "does 2 things");
    check(", on_ignore: {after: 10d, then: end}", "", "customers who do not respond");
    check("entry: {when: \"t.clips > 2\", reentry: never}", "entry: {reentry: never}", "no entry condition");
    check("offer: stay, on", "offer: other, on", "for journeys only, and none offers it");
}

#[test]
fn an_event_ends_the_wait_of_its_own_key_and_one_without_a_key_ends_all() {
    let mut ann = consenting(
        "tags: [{id: age, type: int}]
offers: [{id: a, value: {clv: 1}}]
events: [{type: filled, data: {cart: string}}, {type: paid, data: {cart: string?}}]
journeys:
  - id: cart
    entry: {on: filled, reentry: per key, key: data.cart}
    steps: [{id: unpaid, wait: {event: paid, timeout: 1d}, then: end, else: end}]",
    );
    let mut check = |kind: &str, cart: Option<&str>, waiting: &[&str]| {
        let data: Vec<_> = cart.into_iter().map(|cart| ("cart", Value::Text(cart.into()))).collect();
        ann.event(kind, &data);
        let customer = ann.customer();
        let keys: Vec<&str> =
            customer.journeys.running().filter_map(|instance| instance.key.as_deref()).collect();
        assert_eq!(keys, waiting, "{kind} {cart:?}");
    };
    check("filled", Some("a"), &["a"]);
    check("filled", Some("b"), &["a", "b"]);
    check("filled", Some("c"), &["a", "b", "c"]);
    check("paid", Some("a"), &["b", "c"]);
    check("paid", Some("z"), &["b", "c"]);
    check("paid", None, &[]);
}

#[test]
fn a_merge_keeps_a_journey_that_the_absorbed_customer_has_entered_again() {
    const REPEATED: &str = "
tags: [{id: age, type: int}]
events: [{type: begin}]
offers: [{id: pass, purpose: service, value: {clv: '1'}}]
journeys:
  - {id: remind, purpose: service, entry: {on: begin, reentry: 2d}, steps: [{id: pause, wait: {for: 1d}, then: end}]}
";

    let mut bob = Subject::named("bob", playbook_of(REPEATED));
    bob.consent_all();
    bob.event("begin", &[]);
    advance_time(&mut bob, 3 * DAY_MS);
    bob.event("begin", &[]);
    assert_eq!((positions(&bob).len(), ended(&bob).len()), (1, 1));

    let mut ann = consenting(REPEATED);
    ann.now = bob.now;
    ann.absorb(&bob);
    assert_eq!(positions(&ann), positions(&bob));
}
