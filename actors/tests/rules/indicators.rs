//! Indicators equal a recount of generated recharges, in any order of arrival.

use crate::fixture::{Subject, at, map, playbook_of};
use engine::inputs::event::{Event, EventOutcome};
use jiff::civil::Date;
use jiff::tz::TimeZone;
use playbook::base::timestamp::{DAY_MS, HOUR_MS, MINUTE_MS};
use playbook::{Playbook, TagValue, Timestamp, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub const PLAYBOOK: &str = r#"
tenant: {zone: Europe/Berlin}
tags:
  - {id: stretch, type: number, formula: "has(t.usual) ? t.usual * 2 + t.count_7 : 0"}
  - {id: recency, type: int, formula: "floor(days_since(t.last_at))"}
  - {id: first_at, type: time}
  - {id: last_at, type: time}
  - {id: usual, type: number}
  - {id: favourite, type: string}
  - {id: usual_hour, type: int}
  - {id: usual_gap, type: number}
  - {id: sum_30, type: number}
  - {id: count_7, type: int}
events:
  - type: recharge
    data: {amount: number, bundle: string}
    updates:
      - {tag: first_at, min: event.time}
      - {tag: last_at, set: event.time}
      - {tag: usual, median: data.amount, window: 60d}
      - {tag: favourite, most: data.bundle, window: 60d}
      - {tag: usual_hour, most: hour(event.time), window: 60d}
      - {tag: usual_gap, gap: true, window: 60d}
      - {tag: sum_30, sum: data.amount, days: 30}
      - {tag: count_7, count: true, days: 7}
offers: [{id: bare}]
"#;

/// Its first days have the change to summer time.
pub const START: &str = "2027-03-01T00:00:00+01:00";

#[derive(Clone, Debug)]
pub struct Recharge {
    pub at: Timestamp,
    pub amount: i64,
    bundle: &'static str,
}

impl Recharge {
    pub fn new(at: Timestamp, amount: i64) -> Self {
        Recharge { at, amount, bundle: "day" }
    }

    pub fn event(&self) -> Event {
        let data = map(&[("amount", Value::Int(self.amount)), ("bundle", Value::Text(self.bundle.into()))]);
        let id = self.at.ms().to_string();
        Event {
            id: id.as_str().into(),
            source: "/ocs".into(),
            kind: "recharge".into(),
            at: Some(self.at),
            data,
        }
    }

    pub fn date(&self) -> Date {
        self.at.local_date(&berlin())
    }
}

/// A seeded sequence of numbers.
pub struct Dice(pub u64);

impl Dice {
    pub fn below(&mut self, end: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) as usize % end
    }

    pub fn shuffle<T>(&mut self, items: &mut [T]) {
        (1..items.len()).for_each(|ix| items.swap(ix, self.below(ix + 1)));
    }

    /// One subscriber's recharges, oldest first. Some have several on a day, and some fall silent.
    pub fn recharges(&mut self, days: i64) -> Vec<Recharge> {
        let gap_minutes_max = [1_800, 6_000, 20_000, 60_000][self.below(4)];
        let end = at(START).plus_ms(days * DAY_MS / [1, 1, 4][self.below(3)]);
        let mut recharges = Vec::new();
        let mut time = at(START).plus_ms(self.below(7_000) as i64 * MINUTE_MS);
        while time < end {
            let amount = [5, 10, 10, 20, 50][self.below(5)];
            recharges.push(Recharge { at: time, amount, bundle: ["day", "week", "night"][self.below(3)] });
            time = time.plus_ms((1 + self.below(gap_minutes_max)) as i64 * MINUTE_MS);
        }
        recharges
    }
}

pub fn berlin() -> TimeZone {
    TimeZone::get("Europe/Berlin").expect("a zone")
}

/// The tags that rules would read now.
pub fn tags(subject: &Subject) -> BTreeMap<String, TagValue> {
    let playbook = &subject.active.playbook;
    let mut customer = subject.customer();
    customer.refresh(playbook, subject.now);
    let value = |tag: &playbook::Tag| {
        Some((tag.id.to_string(), customer.fresh_tag(tag.number, playbook, subject.now)?.clone()))
    };
    playbook.tags.values().filter_map(value).collect()
}

/// The indicators of [`PLAYBOOK`], from recharges in the order of time.
pub fn recount(recharges: &[Recharge], now: Timestamp) -> BTreeMap<String, TagValue> {
    let days_between = |first: Date, second: Date| i64::from((second - first).get_days());
    let today = now.local_date(&berlin());
    let of_days =
        |count| recharges.iter().filter(move |row| (1..=count).contains(&days_between(row.date(), today)));
    let recent = Vec::from_iter(recharges.iter().filter(|row| now.since_ms(row.at) < 60 * DAY_MS));
    let dates = Vec::from_iter(BTreeSet::from_iter(recent.iter().map(|row| row.date())));

    let usual = median(recent.iter().map(|row| row.amount).collect());
    let count = of_days(7).count() as i64;
    let hours = Vec::from_iter(recent.iter().map(|row| berlin().to_datetime(row.at.to_jiff()).hour()));
    let values = [
        ("stretch", Some(TagValue::Number(usual.map_or(0.0, |usual| usual * 2.0 + count as f64)))),
        ("recency", recharges.last().map(|row| TagValue::Int(now.since_ms(row.at) / DAY_MS))),
        ("first_at", recharges.first().map(|row| TagValue::Time(row.at))),
        ("last_at", recharges.last().map(|row| TagValue::Time(row.at))),
        ("usual", usual.map(TagValue::Number)),
        (
            "favourite",
            most(&Vec::from_iter(recent.iter().map(|row| row.bundle)))
                .map(|text| TagValue::Text(text.into())),
        ),
        ("usual_hour", most(&hours).map(|hour| TagValue::Int(hour.into()))),
        (
            "usual_gap",
            median(dates.windows(2).map(|pair| days_between(pair[0], pair[1])).collect())
                .map(TagValue::Number),
        ),
        (
            "sum_30",
            recharges
                .first()
                .map(|_| TagValue::Number(of_days(30).map(|row| row.amount).sum::<i64>() as f64)),
        ),
        ("count_7", recharges.first().map(|_| TagValue::Int(count))),
    ];
    values.into_iter().filter_map(|(id, value)| Some((id.to_owned(), value?))).collect()
}

fn median(mut numbers: Vec<i64>) -> Option<f64> {
    numbers.sort_unstable();
    Some((numbers.get(numbers.len() / 2)? + numbers[(numbers.len() - 1) / 2]) as f64 / 2.0)
}

fn most<T: Copy + PartialEq>(values: &[T]) -> Option<T> {
    values.iter().copied().max_by_key(|value| values.iter().filter(|other| *other == value).count())
}

fn subscriber(name: &str, playbook: &Arc<Playbook>, now: Timestamp, recharges: &[Recharge]) -> Subject {
    let mut subject = Subject::named(name, Arc::clone(playbook));
    subject.now = now;
    for recharge in recharges {
        assert_eq!(subject.record(recharge.event()), EventOutcome::Accepted);
    }
    subject
}

fn day(number: i64) -> Timestamp {
    at(START).plus_ms(number * DAY_MS + 5 * HOUR_MS)
}

#[test]
fn every_indicator_equals_a_recount_in_any_order_of_rows() {
    let playbook = playbook_of(PLAYBOOK);
    for seed in 0..40 {
        let mut dice = Dice(seed);
        let recharges = dice.recharges(118);
        let before = |time: Timestamp| &recharges[..recharges.partition_point(|row| row.at < time)];

        let mut history = before(day(90)).to_vec();
        dice.shuffle(&mut history);
        let mut subject = subscriber("ann", &playbook, day(90), &history);
        for number in 90..125 {
            subject.now = day(number);
            let mut file = before(day(number))[before(day((number - 1).max(90))).len()..].to_vec();
            dice.shuffle(&mut file);
            for row in file.iter().chain(&file) {
                subject.record(row.event());
            }
            assert_eq!(
                tags(&subject),
                recount(before(subject.now), subject.now),
                "seed {seed}, day {number}"
            );
        }
    }
}

#[test]
fn a_merge_counts_the_events_of_both_and_an_unmerge_restores_the_own() {
    let playbook = playbook_of(PLAYBOOK);
    for seed in 0..20 {
        let mut dice = Dice(seed);
        let recharges = dice.recharges(90);
        let (own, others): (Vec<_>, Vec<_>) = recharges.iter().cloned().partition(|_| dice.below(2) == 0);
        let mut ann = subscriber("ann", &playbook, day(90), &own);
        ann.consent_all();

        let proof = ann.absorb(&subscriber("bob", &playbook, day(90), &others));
        assert_eq!(tags(&ann), recount(&recharges, ann.now), "seed {seed}");
        ann.release(proof);
        assert_eq!(tags(&ann), recount(&own, ann.now), "seed {seed}");
    }
}

#[test]
fn an_imported_sum_is_exact_at_its_time_and_then_leaves_its_window_evenly() {
    for period in ["days: 30", "window: 30d"] {
        let mut ann = subscriber("ann", &playbook_of(&PLAYBOOK.replace("days: 30", period)), day(60), &[]);
        ann.tag("sum_30", Value::Number(100.01));
        assert_eq!(tags(&ann)["sum_30"], TagValue::Number(100.01), "{period}");

        ann.wait(MINUTE_MS);
        ann.tag("sum_30", Value::Number(900.0));
        for _ in 0..40 {
            ann.wait(DAY_MS);
            let yesterday = ann.now.plus_ms(if period == "days: 30" { -DAY_MS } else { 0 });
            ann.record(Recharge::new(yesterday, 30).event());
            assert_eq!(tags(&ann)["sum_30"], TagValue::Number(900.0), "{period} at {}", ann.now);
        }
    }
}
