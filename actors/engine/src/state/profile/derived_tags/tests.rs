//! Derived values equal a recomputation from the event list, in any event order.

use super::*;
use jiff::tz::TimeZone;
use playbook::MonthSelector;
use playbook::base::limits::LATE_MAX_MS;
use playbook::base::timestamp::{DAY_MS, HOUR_MS, MINUTE_MS};
use playbook::contact_rules::CalendarUnit;
use proptest::prelude::*;

const TAG: TagNumber = TagNumber(1);
const MONTH_MS: i64 = 30 * DAY_MS;
const SUM: Derived = Derived::Window { window_ms: MONTH_MS, fold: WindowFold::Sum };
/// Somewhere in 2026, so that months and years change among the events.
const START_MS: i64 = 1_770_000_000_000;

fn at(ms: i64) -> Timestamp {
    Timestamp::from_ms(START_MS + ms)
}

fn local_now(ms: i64) -> LocalNow {
    let zone = TimeZone::get("Europe/Berlin").expect("a zone");
    LocalNow { now: at(ms), calendar: Calendar { zone, bill_day: 5 }, arithmetic: Arithmetic::Decimal }
}

fn number(value: Option<(DerivedValue, Timestamp)>) -> Option<f64> {
    match value?.0 {
        DerivedValue::Number(number) => Some(number),
        other => panic!("{other:?}"),
    }
}

/// An event as its list has it.
type Listed = (i64, f64);

/// The value after recording the events in this order, each mapped by `said`. Time advances between them without reads.
fn derived_of(
    events: &[Listed],
    derived: &Derived,
    to_input: impl Fn(f64) -> TagInput,
    now_ms: i64,
) -> Option<f64> {
    let mut derivations = Derivations::default();
    for (ms, amount) in events {
        derivations.record(TAG, derived, to_input(*amount), at(*ms), || None, &local_now(now_ms));
        derivations.remove_expired(|_| Some(Some(derived)), &local_now(now_ms));
    }
    number(derivations.value(TAG, derived, &local_now(now_ms)))
}

/// Checks a recount against several orders: as listed, in time, and backwards.
fn check(
    events: &[Listed],
    derived: &Derived,
    to_input: impl Fn(f64) -> TagInput,
    now_ms: i64,
    recount: impl Fn(&[Listed]) -> Option<f64>,
) {
    let mut orders = vec![events.to_vec(); 3];
    orders[1].sort_by_key(|(ms, _)| *ms);
    orders[2].reverse();
    for order in orders {
        let found = derived_of(&order, derived, &to_input, now_ms);
        let expected = recount(events);
        let same = match (found, expected) {
            (Some(found), Some(expected)) => (found - expected).abs() <= 1e-9 * expected.abs().max(1.0),
            (found, expected) => found == expected,
        };
        assert!(same, "{derived:?}: {found:?} instead of {expected:?} of {order:?} at {now_ms}");
    }
}

fn inside(window_ms: i64, now_ms: i64) -> impl Fn(&&Listed) -> bool {
    let bucket_ms = window::bucket_ms(window_ms);
    let first = window::first_bucket(window_ms, bucket_ms, at(now_ms));
    move |(ms, _)| at(*ms).ms().div_euclid(bucket_ms) >= first
}

fn events() -> impl Strategy<Value = Vec<Listed>> {
    let event = (0..120 * DAY_MS, -1000..100_000i32).prop_map(|(ms, amount)| (ms, f64::from(amount) / 8.0));
    proptest::collection::vec(event, 0..60)
}

proptest! {
    #[test]
    fn a_window_equals_a_recount_in_any_order(events in events(), now_ms in 0..130 * DAY_MS) {
        let kept = |events: &[Listed]| -> Vec<f64> {
            events.iter().filter(inside(MONTH_MS, now_ms)).map(|(_, amount)| *amount).collect()
        };
        let window = |fold| Derived::Window { window_ms: MONTH_MS, fold };
        check(&events, &SUM, TagInput::Amount, now_ms, |list| {
            (!list.is_empty()).then(|| kept(list).iter().fold(0.0, |sum, amount| sum + amount))
        });
        check(&events, &window(WindowFold::Min), TagInput::Amount, now_ms, |list| {
            kept(list).into_iter().reduce(f64::min)
        });
        check(&events, &window(WindowFold::Max), TagInput::Amount, now_ms, |list| {
            kept(list).into_iter().reduce(f64::max)
        });
        check(&events, &Derived::Mean { window_ms: MONTH_MS }, TagInput::Amount, now_ms, |list| {
            let kept = kept(list);
            (!kept.is_empty()).then(|| kept.iter().sum::<f64>() / kept.len() as f64)
        });
    }

    #[test]
    fn decaying_sum_equals_a_recount_in_any_order(events in events(), later_ms in 0..90 * DAY_MS) {
        let now_ms = 120 * DAY_MS + later_ms;
        let half_life_ms = 7 * DAY_MS;
        check(&events, &Derived::Ewma { half_life_ms }, TagInput::Amount, now_ms, |list| {
            let left = |ms: i64| (-((now_ms - ms) as f64) / half_life_ms as f64).exp2();
            (!list.is_empty()).then(|| list.iter().map(|(ms, amount)| amount * left(*ms)).sum())
        });
    }

    #[test]
    fn months_equal_a_recount_in_any_order(events in events(), now_ms in 0..200 * DAY_MS, reach in 0..6u8) {
        let calendar = local_now(0).calendar;
        let month = |ms: i64| calendar.month(at(ms));
        let current = month(now_ms);
        let sum_of = |list: &[Listed], wanted: i64| -> f64 {
            list.iter().filter(|(ms, _)| month(*ms) == wanted).map(|(_, amount)| amount).sum()
        };
        let first = |list: &[Listed]| list.iter().map(|(ms, _)| month(*ms)).min();
        check(&events, &Derived::Months(MonthSelector::Back(reach)), TagInput::Amount, now_ms, |list| {
            let wanted = current - i64::from(reach);
            (first(list)? <= wanted).then(|| sum_of(list, wanted))
        });
        check(&events, &Derived::Months(MonthSelector::MeanOf(reach + 1)), TagInput::Amount, now_ms, |list| {
            let from = first(list)?.max(current - i64::from(reach) - 1);
            let complete: Vec<f64> = (from..current).map(|month| sum_of(list, month)).collect();
            (!complete.is_empty()).then(|| complete.iter().sum::<f64>() / complete.len() as f64)
        });
    }

    #[test]
    fn a_threshold_is_crossed_once_a_period_in_any_order(events in events(), now_ms in 0..130 * DAY_MS) {
        let calendar = local_now(0).calendar;
        for per in [CalendarUnit::Day, CalendarUnit::Week, CalendarUnit::Month, CalendarUnit::Quarter] {
            let crosses = Derived::Crosses { thresholds: Box::new([50.0, 80.0, 100.0]), per };
            let to_input = |amount| TagInput::ThresholdAmount(amount, ThresholdUnit::PercentOf(Some(40_000.0)));
            check(&events, &crosses, to_input, now_ms, |list| {
                let current = calendar.period(per, at(now_ms));
                let sum: f64 = list
                    .iter()
                    .filter(|(ms, _)| calendar.period(per, at(*ms)) == current)
                    .map(|(_, amount)| amount.max(0.0))
                    .sum();
                let reached = [100.0, 80.0, 50.0].into_iter().find(|percent| sum / 40_000.0 * 100.0 >= *percent);
                (!list.is_empty()).then(|| reached.unwrap_or(0.0))
            });
        }
    }

    /// Counted events and causes come mixed, each later than it happened, but not too late.
    #[test]
    fn proximity_equals_a_recount_in_any_order(
        all in proptest::collection::vec((0..LATE_MAX_MS, 0..3u64, any::<bool>()), 0..interval_join::BUFFERED_MAX)
    ) {
        let (window_ms, within_ms) = (MONTH_MS, 6 * HOUR_MS);
        let derived = Derived::Near { window_ms, within_ms };
        let now_ms = LATE_MAX_MS;
        // The amount carries the key and, in its sign, the side.
        let listed: Vec<Listed> =
            all.iter().map(|(ms, key, counted)| (*ms, if *counted { 1.0 } else { -1.0 } * (*key as f64 + 1.0))).collect();
        let to_input = |code: f64| {
            TagInput::Near(if code > 0.0 { JoinSide::Counted } else { JoinSide::Cause }, code.abs() as u64)
        };
        check(&listed, &derived, to_input, now_ms, |list| {
            let near = |event: &&Listed| {
                list.iter().any(|cause| cause.1 == -event.1 && (cause.0 - event.0).abs() <= within_ms)
            };
            let counted = list.iter().filter(|event| event.1 > 0.0).filter(near);
            (!list.is_empty()).then(|| counted.filter(inside(window_ms, now_ms)).count() as f64)
        });
    }
}

/// Whether so many events may lie in a window, by their ages alone: older ones than its length don't, those younger by a
/// thirtieth do.
fn may_hold(found: f64, ages_ms: &[i64], window_ms: i64) -> bool {
    let younger_than = |age_ms: i64| ages_ms.iter().filter(|age| **age < age_ms).count() as f64;
    (younger_than(window_ms - window_ms / 30)..=younger_than(window_ms)).contains(&found)
}

proptest! {
    #[test]
    fn a_window_reaches_back_by_its_length_however_short_it_is(
        permilles in proptest::collection::vec(0..2000i64, 1..40), now_ms in 0..DAY_MS
    ) {
        for window_ms in [1_000, MINUTE_MS, 10 * MINUTE_MS, HOUR_MS, 7 * DAY_MS, 90 * DAY_MS] {
            let ages_ms: Vec<i64> = permilles.iter().map(|permille| window_ms * permille / 1000).collect();
            let events: Vec<Listed> =
                ages_ms.iter().enumerate().map(|(n, age_ms)| (now_ms - age_ms, n as f64)).collect();
            let count = Derived::Window { window_ms, fold: WindowFold::Sum };
            let distinct = Derived::Distinct { window_ms: Some(window_ms) };
            let counted = derived_of(&events, &count, |_| TagInput::Amount(1.0), now_ms).unwrap_or(0.0);
            let distinct_count = derived_of(&events, &distinct, |n| TagInput::DistinctValue(n as u64), now_ms).unwrap_or(0.0);
            for found in [counted, distinct_count] {
                prop_assert!(may_hold(found, &ages_ms, window_ms), "{found} of {ages_ms:?} in {window_ms} ms");
            }
        }
    }
}

#[test]
fn check_detects_a_window_that_expires_early_or_late() {
    let ages_ms = [10_000, 50_000, 70_000];
    assert!(may_hold(2.0, &ages_ms, MINUTE_MS));
    assert!(!may_hold(1.0, &ages_ms, MINUTE_MS), "as with buckets of a minute");
    assert!(!may_hold(3.0, &ages_ms, MINUTE_MS));
}

#[test]
#[should_panic(expected = "instead of")]
fn check_detects_a_sum_that_misses_a_late_event() {
    check(&[(DAY_MS, 1.0), (0, 2.0)], &SUM, TagInput::Amount, 2 * DAY_MS, |_| Some(1.0));
}

#[test]
fn percentage_waits_for_its_denominator() {
    let crosses = Derived::Crosses { thresholds: Box::new([80.0, 100.0]), per: CalendarUnit::Month };
    let mut derivations = Derivations::default();
    let mut check = |amount: f64, full: Option<f64>, ms: i64, expected: f64| {
        let input = TagInput::ThresholdAmount(amount, ThresholdUnit::PercentOf(full));
        derivations.record(TAG, &crosses, input, at(ms), || None, &local_now(ms));
        let value = number(derivations.value(TAG, &crosses, &local_now(ms)));
        assert_eq!(value, Some(expected), "at {ms}");
    };
    check(9_000.0, None, 0, 0.0);
    check(0.0, Some(10_000.0), MINUTE_MS, 80.0);
    check(0.0, Some(20_000.0), 2 * MINUTE_MS, 80.0);
    check(11_000.0, Some(20_000.0), 3 * MINUTE_MS, 100.0);
    check(1.0, Some(20_000.0), 40 * DAY_MS, 0.0);
}

#[test]
fn removal_drops_earlier_inputs_and_keeps_later_ones() {
    let mut derivations = Derivations::default();
    let mut say = |amount: f64, day: i64| {
        derivations.record(
            TAG,
            &SUM,
            TagInput::Amount(amount),
            at(day * DAY_MS),
            || None,
            &local_now(20 * DAY_MS),
        );
    };
    say(5.0, 1);
    say(7.0, 9);
    derivations.discard_before(TAG, &SUM, at(5 * DAY_MS), &local_now(20 * DAY_MS));
    derivations.record(TAG, &SUM, TagInput::Amount(100.0), at(2 * DAY_MS), || None, &local_now(20 * DAY_MS));
    let value = derivations.value(TAG, &SUM, &local_now(20 * DAY_MS));
    assert_eq!(number(value), Some(7.0));
}

#[test]
fn resized_window_keeps_its_contents() {
    let mut derivations = Derivations::default();
    let quarter = Derived::Window { window_ms: 90 * DAY_MS, fold: WindowFold::Sum };
    derivations.record(TAG, &SUM, TagInput::Amount(5.0), at(0), || None, &local_now(0));
    derivations.record(TAG, &quarter, TagInput::Amount(2.0), at(DAY_MS), || None, &local_now(DAY_MS));
    let value = derivations.value(TAG, &quarter, &local_now(40 * DAY_MS));
    assert_eq!(number(value), Some(7.0));
}

#[test]
fn changing_a_derivation_resets_the_tag() {
    let mut derivations = Derivations::default();
    derivations.record(TAG, &SUM, TagInput::Amount(5.0), at(0), || None, &local_now(0));
    let mean = Derived::Mean { window_ms: MONTH_MS };
    assert_eq!(derivations.value(TAG, &mean, &local_now(0)), None);
    derivations.remove_expired(|_| Some(Some(&mean)), &local_now(0));
    assert_eq!(derivations.time_dependent_tags(), []);
}

#[test]
fn derivations_round_trip_and_legacy_snapshots_load() {
    let mut derivations = Derivations::default();
    let all = [
        (SUM, TagInput::Amount(2.5)),
        (Derived::Window { window_ms: MONTH_MS, fold: WindowFold::Min }, TagInput::Amount(2.5)),
        (Derived::Mean { window_ms: MONTH_MS }, TagInput::Amount(2.5)),
        (Derived::Ewma { half_life_ms: DAY_MS }, TagInput::Amount(2.5)),
        (Derived::Distinct { window_ms: None }, TagInput::DistinctValue(7)),
        (Derived::Months(MonthSelector::Back(1)), TagInput::Amount(2.5)),
        (
            Derived::Crosses { thresholds: Box::new([1.0]), per: CalendarUnit::Day },
            TagInput::ThresholdAmount(2.5, ThresholdUnit::Amount),
        ),
        (Derived::Near { window_ms: MONTH_MS, within_ms: DAY_MS }, TagInput::Near(JoinSide::Cause, 7)),
        (Derived::Ledger, TagInput::LedgerEntry(LedgerStep::Add(2.5))),
        (Derived::Dwell { stay_ms: 0, group: None }, TagInput::Location(LocationSample::default())),
    ];
    for (n, (derived, input)) in all.iter().enumerate() {
        derivations.record(TagNumber(n as u32), derived, input.clone(), at(0), || None, &local_now(0));
    }
    derivations.tombstones.record_reset(TagNumber(99), at(0));
    let mut bytes = Vec::new();
    derivations.encode_section(&mut bytes);
    let snapshot = std::sync::Arc::<[u8]>::from(bytes);
    for end in 0..snapshot.len() {
        let cut = SectionBytes::new(&snapshot, 0..end);
        let read = Derivations::decode_section(&cut).and_then(|read| read.validate_section().map(|()| read));
        assert_ne!(read, Ok(derivations.clone()), "cut at {end}");
    }
    let mut read =
        Derivations::decode_section(&SectionBytes::new(&snapshot, 0..snapshot.len())).expect("readable");
    read.validate_section().expect("whole");
    assert_eq!(read, derivations);
    read.states.remove(TagNumber(3));
    assert_ne!(read, derivations);

    let mut window = SlidingWindow::new(MONTH_MS, at(0));
    window.record(2.5, at(0), WindowEnd { window_ms: MONTH_MS, now: at(0) }, WindowFold::Sum);
    let old = (BTreeMap::from([(TAG, window)]), BTreeMap::<TagNumber, DecayingSum>::new());
    let read: DerivationsV1 =
        rmp_serde::from_slice(&rmp_serde::to_vec(&old).expect("plain")).expect("readable");
    let read = Derivations::from(read);
    assert_eq!(number(read.value(TAG, &SUM, &local_now(0))), Some(2.5));
}
