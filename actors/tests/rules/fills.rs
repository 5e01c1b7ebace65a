//! A new indicator is complete or missing, and history starts nothing.

use crate::fixture::{Subject, at, playbook_after, playbook_of};
use crate::indicators::{Dice, PLAYBOOK, Recharge, START, recount, tags};
use compiler::compile::compile;
use engine::inputs::event::EventHistory;
use engine::turn::{Command, Reply};
use playbook::base::timestamp::{DAY_MS, HOUR_MS};
use playbook::{Dictionary, TagValue, Timestamp};

const NEW_TAGS: [&str; 7] =
    ["first_at", "usual", "favourite", "usual_hour", "usual_gap", "sum_30", "count_7"];

const JOURNEYS: &str = r#"
channels: {sms: {kind: webhook, url: "http://gateway/"}}
journeys:
  - {id: silent, entry: {when: "t.recency >= 30"}, exit_on: [{on: recharge}], steps: [STEPS]}
  - {id: idle, entry: {when: "t.sum_30 == 0"}, steps: [STEPS]}
  - {id: big, entry: {when: "t.usual >= 50"}, steps: [STEPS]}
  - {id: thanks, entry: {on: recharge, when: "data.amount == 7", within: 60d}, steps: [STEPS]}
"#;
const STEPS: &str = "{id: text, message: {channel: sms, purpose: marketing, content: {text: Hi}}, then: rest}, {id: rest, wait: {for: 90d}, then: end}";

fn day(number: i64) -> Timestamp {
    at(START).plus_ms(number * DAY_MS + 5 * HOUR_MS)
}

fn history(rows: &[Recharge], only: &[&str]) -> Command {
    let only = only.iter().map(|id| (*id).into()).collect();
    Command::ImportHistory(rows.iter().map(Recharge::event).collect(), EventHistory { only })
}

fn publish(subject: &mut Subject, text: &str) {
    subject.active = Subject::new(playbook_after(&subject.active.playbook.dictionary, text)).active;
}

fn with_keys(keys: &str) -> String {
    NEW_TAGS.iter().fold(PLAYBOOK.to_owned(), |text, id| {
        text.replace(&format!("id: {id},"), &format!("id: {id}, {keys},"))
    })
}

fn refusal(subject: &mut Subject, command: &Command) -> &'static str {
    match subject.apply(command).reply {
        Reply::Refused(error) => error.code,
        _ => "",
    }
}

#[test]
fn an_indicator_of_day_20_is_missing_until_it_is_filled_beside_live_events() {
    let is_old = |line: &&str| !NEW_TAGS.iter().any(|id| line.contains(&format!("tag: {id},")));
    let before = playbook_of(&Vec::from_iter(PLAYBOOK.lines().filter(is_old)).join("\n"));
    // The midnight after day 110, which is day 20 of the daily files.
    let since = "since: 2027-06-20";
    for seed in 0..25 {
        let mut dice = Dice(seed);
        let recharges = dice.recharges(118);
        let until = |time: Timestamp| &recharges[..recharges.partition_point(|row| row.at < time)];
        let mut ann = Subject::consenting(before.clone());
        ann.now = day(90);
        ann.apply(&history(until(day(90)), &[]));

        // The files overlap `since`.
        let mut files = until(day(112)).to_vec();
        dice.shuffle(&mut files);
        let mut parts = files.chunks(files.len().div_ceil(3).max(1));
        for number in 91..=118 {
            ann.now = day(number);
            for row in &until(ann.now)[until(day(number - 1)).len()..] {
                ann.record(row.event());
            }
            match number {
                110 => publish(&mut ann, &with_keys(since)),
                112..=114 => {
                    let part = parts.next().unwrap_or_default();
                    for only in [&NEW_TAGS[..3], &NEW_TAGS, &NEW_TAGS] {
                        assert_eq!(ann.apply(&history(part, only)).effects.facts.len(), 0);
                    }
                }
                115 => publish(&mut ann, &with_keys(&format!("{since}, filled_from: 2027-03-01"))),
                _ => {}
            }

            let mut expected = recount(until(ann.now), ann.now);
            if number < 115 {
                expected.retain(|id, _| !NEW_TAGS.contains(&id.as_str()));
                expected.insert("stretch".into(), TagValue::Number(0.0));
            }
            assert_eq!(tags(&ann), expected, "seed {seed}, day {number}");
        }
        assert_eq!(refusal(&mut ann, &history(&files, &["usual"])), "not_fillable");
    }
}

#[test]
fn an_indicator_without_a_fill_appears_when_its_window_is_covered() {
    let mut ann = Subject::new(playbook_of(&with_keys("since: 2027-03-02")));
    for number in 0..70 {
        ann.now = day(number);
        ann.record(Recharge::new(ann.now, 10).event());
        let tags = tags(&ann);
        let present = ["count_7", "sum_30", "usual", "first_at"].map(|id| tags.contains_key(id));
        assert_eq!(present, [number >= 8, number >= 31, number >= 61, false], "day {number}");
    }
}

#[test]
fn a_fill_creates_nobody_and_counts_nothing_twice() {
    let rows = [Recharge::new(at("2026-11-01T00:00:00Z"), 10)];
    let mut ann = Subject::new(playbook_of(PLAYBOOK));
    assert_eq!(refusal(&mut ann, &history(&rows, &["last_at"])), "unknown_subject");
    assert!(ann.snapshot.is_empty());

    ann.consent_all();
    for (id, expected) in [("sum_30", "not_fillable"), ("recency", "not_fillable"), ("last_at", "")] {
        assert_eq!(refusal(&mut ann, &history(&rows, &[id])), expected, "{id}");
    }
    assert_eq!(Vec::from_iter(tags(&ann).into_keys()), ["last_at", "recency", "stretch"]);
}

#[test]
fn since_needs_a_tag_that_can_be_filled() {
    let valid = with_keys("since: 2027-03-02");
    for (from, to, expected) in [
        ("median: data.amount", "median: t.sum_30", "read only their event"),
        ("days: 30", "per: day", "since needs a window"),
        ("id: last_at,", "id: last_at, since: 2027-03-02,", "since needs a window"),
        ("since: 2027-03-02", "since: soon", "is not a date"),
        ("since: 2027-03-02", "filled_from: 2027-03-02", "no since"),
        ("since: 2027-03-02", "since: 2027-03-02, filled_from: 2027-03-03", "after since"),
    ] {
        let errors =
            compile(&[("p.yaml".to_owned(), valid.replace(from, to))], &Dictionary::default()).unwrap_err();
        assert!(errors[0].message.contains(expected), "{to}: {errors:?}");
    }
}

fn customer_of_journeys() -> Subject {
    let mut ann =
        Subject::consenting(playbook_of(&format!("{PLAYBOOK}{}", JOURNEYS.replace("STEPS", STEPS))));
    ann.now = day(90);
    ann
}

fn journeys(subject: &Subject) -> String {
    Vec::from_iter(subject.customer().journeys.running().map(|instance| &*instance.journey)).join(" ")
}

#[test]
fn loading_90_days_sends_nothing() {
    for seed in 0..25 {
        let mut dice = Dice(seed);
        let mut rows = dice.recharges(90);
        rows.push(Recharge::new(day(89), 7));
        dice.shuffle(&mut rows);

        let mut ann = customer_of_journeys();
        for row in rows.chunks(1) {
            assert_eq!(ann.apply(&history(row, &[])).effects.dispatches.len(), 0, "seed {seed}");
        }
        assert_eq!(journeys(&ann), "", "seed {seed}");
    }
}

#[test]
fn a_late_event_enters_a_journey_only_if_the_rule_held_at_its_time_too() {
    for (days_late, amount, expected) in
        [(32, 10, ""), (32, 50, "big"), (36, 50, ""), (50, 7, "thanks"), (1, 50, "big")]
    {
        let mut ann = customer_of_journeys();
        let sent = ann
            .apply(&Command::Events(vec![Recharge::new(day(90 - days_late), amount).event()]))
            .effects
            .dispatches;
        assert_eq!(
            (&*journeys(&ann), sent.is_empty()),
            (expected, expected.is_empty()),
            "{days_late} days late"
        );
    }
}

#[test]
fn history_ends_a_journey_and_a_fill_does_not() {
    let text =
        format!("{PLAYBOOK}{}", JOURNEYS.replace("STEPS", STEPS).replace("t.recency >= 30", "t.usual == 20"));
    let mut ann = customer_of_journeys();
    publish(&mut ann, &text);
    ann.record(Recharge::new(ann.now, 20).event());
    ann.wait(2 * DAY_MS);

    let rows = [Recharge::new(day(91), 5)];
    ann.apply(&history(&rows, &["last_at"]));
    assert!(journeys(&ann).contains("silent"));
    ann.apply(&history(&rows, &[]));
    assert!(!journeys(&ann).contains("silent"));
}
