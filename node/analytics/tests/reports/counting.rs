//! Every fact counts once, whichever nodes count and merge, and whatever fails.

#![allow(clippy::unwrap_used, reason = "a test")]

use actors::serving::outcome_counts::load_initial_outcome_counts;
use compiler::compile::compile;
use engine::state::fact::{Fact, FactFields, FactKind, append_outcome_changes, encode};
use learning::impressions::Impression;
use learning::{OutcomeChange, OutcomeCounts, Outcomes};
use node_analytics::counting::delta::Submission;
use node_analytics::counting::merger::{MergeOutcome, Merger};
use node_analytics::counting::progress::Progress;
use node_analytics::results::report::{Filter, Span, sum_groups};
use node_analytics::results::rows::{read_activity, read_groups};
use node_runtime::consumer::{Checkpoint, Consumer};
use playbook::base::day::{Day, TimeZone};
use playbook::base::timestamp::DAY_MS;
use playbook::{Dictionary, Playbook, Timestamp};
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;
use storage::faulty::{Fault, Faulty, Gate, Operation};
use storage::learned_table_store::{legacy_counts, legacy_counts_partition};
use storage::{FactOffset, Memory, Row, Store, StoreError, StoredFacts};

const BEGIN_MS: i64 = 1_767_225_600_000;
const TURNS_A_DAY: i64 = 200;
const LOGS: u32 = 3;
const OFFERS: [&str; 2] = ["a", "b"];

/// A fixed stream of numbers.
struct TestRng(u64);

impl TestRng {
    fn below(&mut self, end: u64) -> u64 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % end
    }
}

fn time(n: i64) -> Timestamp {
    Timestamp::from_ms(BEGIN_MS + n * DAY_MS / TURNS_A_DAY)
}

fn day(n: i64) -> String {
    Day::from_timestamp(time(n), &TimeZone::UTC).to_string()
}

fn place(n: i64) -> FactOffset {
    FactOffset { at_us: time(n).ms() * 1_000, log: n as u32 % LOGS }
}

fn impression(n: i64) -> OutcomeChange {
    let impression = Impression {
        window_closes_at: Some(Impression::rounded_window_end(time(n), DAY_MS)),
        ..Impression::default()
    };
    OutcomeChange {
        offer: OFFERS[n as usize % 2].into(),
        channel: "app".into(),
        outcomes: Outcomes::new(1, 0, 0),
        impression,
        is_repeat: false,
    }
}

/// Turn `n` is a decision that exposes a customer who buys for 5. Every tenth retracts the customer before the last instead, who is
/// in another log.
fn turn(n: i64) -> StoredFacts {
    let count = |what: &str| {
        let fields = [
            ("kind", "offer"),
            ("id", OFFERS[n as usize % 2]),
            ("group", "optimised"),
            ("channel", "app"),
            ("what", what),
        ];
        let count = fields.into_iter().fold(FactFields::new(), |count, (name, text)| count.with(name, text));
        count.with("day", &day(n)).with("first", true).with("retracted", n % 10 == 9)
    };
    let bought = count("outcome:purchase").with("amount", 5.0).with("total", 5.0);
    let body = FactFields::new().with("channel", "app").with("counts", vec![count("customers"), bought]);
    let (mut body, personal) =
        encode(&[Fact { kind: FactKind::Decision, at: time(n), body, personal: FactFields::new() }]);
    append_outcome_changes(&mut body, &[impression(n)]);
    StoredFacts { offset: place(n), customer: None, personal: personal.into(), body: body.into() }
}

fn playbook() -> Playbook {
    let text =
        "tags: [{id: age, type: int}]\noffers: [{id: a, value: {clv: 10}, prior: {default: 0.3}}]".to_owned();
    compile(&[("playbook.yaml".to_owned(), text)], &Dictionary::default()).unwrap().playbook
}

async fn begin(store: &Arc<dyn Store>, now: Timestamp) -> Result<Option<Merger>, StoreError> {
    Merger::open(Arc::clone(store), 1_830, &TimeZone::UTC, now).await
}

async fn read(store: &dyn Store, log: u32, playbook: &Playbook) -> Option<Submission> {
    let mut consumer =
        Consumer::for_log("test", log, Progress::read_for_totals(store).await.unwrap().position(log));
    Submission::read(store, &mut consumer, log, playbook, time(0)).await.unwrap()
}

async fn submit_all(store: &dyn Store) {
    for log in 0..LOGS {
        if let Some(mut submission) = read(store, log, &playbook()).await {
            submission.submit(store, time(0)).await.unwrap();
        }
    }
}

async fn count_all(store: &Arc<dyn Store>, now: Timestamp) -> Merger {
    let mut merger = begin(store, now).await.unwrap().unwrap();
    for _ in 0..100 {
        submit_all(&**store).await;
        if merger.merge(Duration::ZERO, now).await.unwrap() == MergeOutcome::Idle {
            return merger;
        }
    }
    panic!("the rounds never end");
}

/// Compares the reports with what the first `turns` turns add up to.
async fn assert_reports(store: &dyn Store, turns: i64) {
    for (offer, expected) in OFFERS.into_iter().zip([turns / 2, turns / 2 - turns / 5]) {
        let days = read_groups(store, "offer", offer, &Span::default()).await.unwrap();
        let group = &sum_groups(&days, &Span::default(), Filter::default())["optimised"];
        let purchases = group.tally("outcome:purchase");
        assert_eq!(
            (group.customers, purchases.events, purchases.sum),
            (expected as u64, expected as u64, expected as f64 * 5.0)
        );
    }
    for first in (0..turns).step_by(TURNS_A_DAY as usize) {
        let decisions = read_activity(store, &day(first)).await.unwrap().unwrap().all.decisions;
        assert_eq!(decisions as i64, TURNS_A_DAY.min(turns - first), "on {}", day(first));
    }
}

fn shown(counts: &OutcomeCounts) -> [u64; 2] {
    OFFERS.map(|offer| counts.get(offer, "app").shown())
}

#[tokio::test]
async fn counts_equal_a_recount_with_two_counters_for_each_log_two_mergers_and_failing_writes() {
    const TURNS: i64 = 1_200;
    let inner: Arc<dyn Store> = Arc::new(Memory::default());
    let faulty = Arc::new(Faulty::new(Arc::clone(&inner)));
    let mut faults = TestRng(12);
    faulty.set_fault_policy(move |call| {
        let is_write = matches!(
            call.operation,
            Operation::WriteRecord | Operation::WriteRows | Operation::DeletePartition
        );
        match faults.below(20) {
            0 if is_write => Fault::ApplyThenUnknown,
            1 if is_write => Fault::SkipThenUnknown,
            _ => Fault::Pass,
        }
    });
    let store: Arc<dyn Store> = faulty;
    let playbook = playbook();
    let mut draws = TestRng(11);
    let mut mergers = [begin(&inner, time(0)).await.unwrap(), None];
    let mut submissions: [Option<Submission>; 2 * LOGS as usize] = Default::default();
    let mut failures = 0;
    let mut rounds = 0;
    for n in 0..TURNS {
        inner.restore_facts(vec![turn(n)]).await.unwrap();
        let counter = draws.below(submissions.len() as u64) as usize;
        submissions[counter] = match submissions[counter].take() {
            None => read(&*store, counter as u32 % LOGS, &playbook).await,
            Some(mut submission) => {
                matches!(submission.submit(&*store, time(n)).await, Ok(None)).then_some(submission)
            }
        };
        if draws.below(3) == 0 {
            let slot = &mut mergers[draws.below(2) as usize];
            let Some(mut merger) = slot.take() else {
                *slot = begin(&store, time(n)).await.ok().flatten();
                continue;
            };
            let merged = merger.merge(Duration::ZERO, time(n)).await;
            failures += usize::from(merged.is_err());
            rounds += usize::from(merged == Ok(MergeOutcome::Completed));
            *slot = matches!(merged, Ok(MergeOutcome::Completed | MergeOutcome::Idle)).then_some(merger);
        }
    }
    assert!(failures > 20 && rounds > 20, "{failures} rounds failed, {rounds} did not");
    let counts = count_all(&inner, time(TURNS)).await.outcome_counts();
    assert_reports(&*inner, TURNS).await;
    assert_eq!((shown(&counts), counts.changes()), ([600; 2], 1_200));
    assert!(counts.encode().len() < 600, "only the impressions of the last day are kept apart");
    let progress = Progress::read_for_totals(&*inner).await.unwrap();
    assert!(!progress.has_gap);
    assert_eq!(progress.counted_until(&*inner).await.unwrap().map(|until| until.0), Some(time(TURNS - 1)));
}

#[tokio::test]
async fn a_round_takes_one_compare_and_set_and_the_same_writes_for_fifty_logs_as_for_five() {
    let writes_of_round = async |logs: u32| {
        let faulty = Arc::new(Faulty::new(Arc::new(Memory::default())));
        let store = Arc::clone(&faulty) as Arc<dyn Store>;
        let playbook = playbook();
        let in_log =
            |n: i64| StoredFacts { offset: FactOffset { log: n as u32 % logs, ..place(n) }, ..turn(n) };
        store.restore_facts((0..200).map(in_log).collect()).await.unwrap();
        let mut merger = begin(&store, time(0)).await.unwrap().unwrap();
        for log in 0..logs {
            read(&*store, log, &playbook).await.unwrap().submit(&*store, time(0)).await.unwrap();
        }
        let calls =
            || [Operation::WriteRecord, Operation::WriteRows].map(|operation| faulty.calls(operation));
        let before = calls();
        assert_eq!(merger.merge(Duration::ZERO, time(0)).await, Ok(MergeOutcome::Completed));
        assert_reports(&*store, 200).await;
        [calls()[0] - before[0], calls()[1] - before[1]]
    };
    // The offers' reports, the day's two rows, the outcome counts and the progress.
    assert_eq!([writes_of_round(5).await, writes_of_round(50).await], [[1, 5]; 2]);
}

/// A purchase that counts for an offer on each of 24 days.
fn purchase(n: i64, offer_count: i64) -> StoredFacts {
    let count = |days: i64| {
        let offer = format!("o{}", (n + days) % offer_count);
        let count = FactFields::new().with("kind", "offer").with("id", &offer).with("group", "optimised");
        count.with("channel", "app").with("day", &day(days * TURNS_A_DAY)).with("what", "outcome:purchase")
    };
    let body = FactFields::new().with("counts", Vec::from_iter((0..24).map(count)));
    let (body, personal) =
        encode(&[Fact { kind: FactKind::Outcome, at: time(n), body, personal: FactFields::new() }]);
    let offset = FactOffset { log: 0, ..place(n) };
    StoredFacts { offset, customer: None, personal: personal.into(), body: body.into() }
}

#[tokio::test]
async fn a_merger_that_was_paused_in_a_round_changes_nothing_afterwards() {
    let inner: Arc<dyn Store> = Arc::new(Memory::default());
    let faulty = Arc::new(Faulty::new(Arc::clone(&inner)));
    let gate = Gate::new();
    let mut paused = begin(&(Arc::clone(&faulty) as Arc<dyn Store>), time(0)).await.unwrap().unwrap();
    inner.restore_facts((0..50).map(turn).collect()).await.unwrap();
    submit_all(&*inner).await;
    faulty.queue(Operation::WriteRows, Fault::HoldBefore(gate.clone()));
    let successor = async {
        gate.wait_for_arrival().await;
        inner.restore_facts((50..100).map(turn).collect()).await.unwrap();
        count_all(&inner, time(0)).await;
        gate.open();
    };
    let (merged, ()) = tokio::join!(paused.merge(Duration::ZERO, time(0)), successor);
    assert_eq!(merged, Ok(MergeOutcome::Completed));
    assert_eq!(paused.merge(Duration::ZERO, time(0)).await, Ok(MergeOutcome::Superseded));
    assert_eq!(shown(&count_all(&inner, time(0)).await.outcome_counts()), [50; 2]);
    assert_reports(&*inner, 100).await;
}

#[tokio::test]
async fn released_counts_are_moved_once_even_if_a_row_was_ahead_and_the_move_is_interrupted() {
    for failing_write in 0..12 {
        let inner: Arc<dyn Store> = Arc::new(Memory::default());
        inner.restore_facts((0..30).map(turn).collect()).await.unwrap();
        // The released counter had counted ten turns, and offer `a` twenty.
        let until = |turns: i64| Checkpoint::at(Some(place(turns - 1)));
        let month = |n: u64| json!({day(0): {"optimised": {"app": {"n": n, "t": {"outcome:purchase": {"n": n, "e": n, "s": n * 5}}}}}});
        let records = [
            ("results".to_owned(), json!({"until": until(10), "first_day": day(0), "last_day": day(0)})),
            ("results:offer:2026-01:a".to_owned(), json!({"until": until(20), "counts": month(10)})),
            ("results:offer:2026-01:b".to_owned(), json!({"until": until(10), "counts": month(3)})),
            (format!("results:day:{}", day(0)), json!({"until": until(10), "counts": {"all": {"d": 10}}})),
        ];
        for (key, value) in &records {
            assert!(inner.compare_and_set(key, None, &value.to_string()).await.unwrap());
        }
        let mut shard = OutcomeCounts::default();
        shard.add(&OutcomeChange { offer: "released".into(), ..impression(0) });
        let row = |part| Row {
            partition: legacy_counts_partition(part),
            key: "0".into(),
            version: 1,
            value: shard.encode(),
            expires_at_ms: None,
        };
        inner.write_rows(vec![row(0), row(63)], 0).await.unwrap();
        let first_table = load_initial_outcome_counts(&*inner, time(0)).await.unwrap();
        assert!(Progress::read_for_totals(&*inner).await.is_err(), "no empty report before the move");

        let faulty = Faulty::new(Arc::clone(&inner));
        let mut writes = 0;
        faulty.set_fault_policy(move |call| {
            let is_write = matches!(call.operation, Operation::WriteRows | Operation::WriteRecord);
            writes += usize::from(is_write);
            if is_write && writes > 2 * failing_write { Fault::SkipThenUnknown } else { Fault::Pass }
        });
        drop(begin(&(Arc::new(faulty) as Arc<dyn Store>), time(0)).await);
        let counts = count_all(&inner, time(0)).await.outcome_counts();
        assert_reports(&*inner, 30).await;
        assert_eq!(counts.get("released", "app").shown(), 2);
        assert_eq!(load_initial_outcome_counts(&*inner, time(0)).await.unwrap(), first_table);
        assert_eq!(legacy_counts(&*inner, 63).await, Ok(Vec::new()));
        for (key, _) in &records {
            assert_eq!(inner.value(key).await, Ok(None), "{key}");
        }
    }
}

mod slow {
    use super::*;

    #[tokio::test]
    async fn many_offers_and_days_fit_one_round_and_only_a_full_delta_skips_the_pause() {
        const PAUSE: Duration = Duration::from_secs(4);
        for (offer_count, purchases, expected_pauses) in
            [(500, 120, vec![PAUSE]), (2_400, 24, vec![Duration::ZERO, PAUSE])]
        {
            let faulty = Arc::new(Faulty::new(Arc::new(Memory::default())));
            let store = Arc::clone(&faulty) as Arc<dyn Store>;
            store.restore_facts((0..2_400).map(|n| purchase(n, offer_count)).collect()).await.unwrap();
            let mut merger = begin(&store, time(0)).await.unwrap().unwrap();
            let mut pauses = Vec::new();
            while pauses.len() < 10
                && let Some(mut submission) = read(&*store, 0, &playbook()).await
            {
                submission.submit(&*store, time(0)).await.unwrap();
                assert_eq!(merger.merge(PAUSE, time(0)).await, Ok(MergeOutcome::Completed));
                pauses.push(merger.pause());
            }
            assert_eq!(pauses, expected_pauses);
            assert!(faulty.calls(Operation::WriteRows) < 50, "rows are written in batches");
            let days = read_groups(&*store, "offer", "o100", &Span::default()).await.unwrap();
            let events = days.values().map(|day| day["optimised"]["app"].tally("outcome:purchase").events);
            assert_eq!(events.sum::<u64>(), purchases);
        }
    }
}
