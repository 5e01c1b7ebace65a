//! Outcomes from imported purchases: which rows count, and whether a late file with dates only measures a campaign.

mod refunds;

use crate::tenant::{Person, Tenant, day, group, long_runs};
use engine::profile::products::correction::Correction;
use engine::profile::products::{ImportedPurchase, LineFields, RowMeaning};
use engine::state::fact::FactKind;
use engine::state::measurement::results::ReportKind::Campaign;
use engine::turn::Command;
use node_api::report::ResultWord;
use playbook::base::response::ResponseKind;
use playbook::base::splitmix::SplitMix64;

const PLAYBOOK: &str = r#"
tenant: {zone: UTC, currency: EUR}
tags: [{id: age, type: int}]
events: [{type: activated, data: {x: string}, updates: [{own: data.x}]}]
outcomes:
  - {id: purchase, from: purchases, amount: data.amount, within: 7d}
  - {id: tv, from: purchases, when: "data.product == 'tv'", within: 7d}
channels: {sms: {kind: file, path: sms}}
offers: [{id: pass, value: {clv: 1}, content: {sms: {text: Hello}}}]
holdouts: [{id: control, share: 0.3, salt: c, match: "c.offer == 'pass'"}]
learning: {enabled: false}
"#;
/// Noon.
const SENT_ON: f64 = 100.5;

fn row(product: &str, at: f64, amount: Option<f64>) -> ImportedPurchase {
    ImportedPurchase { amount, ..ImportedPurchase::new(product.into(), day(at), None) }
}

/// Returns the number of outcomes that it has emitted.
fn apply(tenant: &mut Tenant, person: &mut Person, command: &Command) -> usize {
    tenant.apply(person, command).effects.facts.iter().filter(|fact| fact.kind == FactKind::Outcome).count()
}

fn import(tenant: &mut Tenant, person: &mut Person, rows: &[ImportedPurchase]) -> usize {
    apply(tenant, person, &Command::ImportPurchases(rows.to_vec()))
}

/// A customer who has just got the run's message, and its contact.
fn recipient(playbook: &str) -> (Tenant, Person, String) {
    let mut tenant = Tenant::new(&playbook.replace("share: 0.3", "share: 0.0001"));
    tenant.now = day(SENT_ON);
    let mut ann = tenant.person("ann", 30);
    let contact = tenant.run(&mut ann, 1).expect("a message");
    (tenant, ann, contact)
}

/// The run's count of each outcome.
async fn counts(tenant: &mut Tenant) -> [u64; 2] {
    let report = tenant.report(Campaign, "weekly").await;
    ["purchase", "tv"].map(|id| group(&report, "optimised").outcomes[id].events)
}

#[tokio::test]
async fn a_row_counts_once_and_nothing_else_does() {
    let (mut tenant, mut ann, contact) = recipient(PLAYBOOK);
    tenant.receipt(&mut ann, &contact, ResponseKind::Accepted);
    tenant.event_at(&mut ann, "activated", playbook::Value::Text("tv".into()), tenant.now);
    assert_eq!(counts(&mut tenant).await, [0, 0]);

    tenant.now = day(103.1);
    let rows = [row("pass", 101.3, Some(5.0)), row("tv", 101.3, Some(20.5)), row("pass", 102.3, None)];
    assert_eq!(import(&mut tenant, &mut ann, &[&rows[..], &rows].concat()), 4);

    let ended = ImportedPurchase { ended_at: Some(day(103.0)), ..rows[0].clone() };
    let refunded = ImportedPurchase { meaning: RowMeaning::Undone, ..rows[1].clone() };
    let never_paid = ImportedPurchase { meaning: RowMeaning::Undone, ..row("tv", 102.4, None) };
    for repeated in [&rows[..], &[ended], &[refunded], &rows, &[row("tv", 102.4, None), never_paid]] {
        assert_eq!(import(&mut tenant, &mut ann, repeated), 0, "{repeated:?}");
    }
    let corrected = vec![row("pass", 101.4, Some(5.0))];
    let replacement = Correction { rows: corrected.clone(), is_replacement: true, is_dry_run: false };
    assert_eq!(apply(&mut tenant, &mut ann, &Command::CorrectPurchases(replacement)), 0);
    assert_eq!(import(&mut tenant, &mut ann, &corrected), 0);

    assert_eq!(counts(&mut tenant).await, [3, 1]);
    let report = tenant.report(Campaign, "weekly").await;
    assert_eq!(group(&report, "optimised").outcomes["purchase"].amount, Some(25.5));
}

#[tokio::test]
async fn a_date_counts_at_the_end_of_its_day_and_history_does_not_count() {
    // The zone, the row's start, the import's time, and whether it is emitted and credited to the run.
    for (zone, start, now, expected) in [
        ("UTC", 100.0, 100.6, (1, 1)),
        ("UTC", 100.0, 140.0, (1, 1)),
        ("UTC", 100.0, 144.0, (0, 0)),
        ("UTC", 100.4, 102.0, (1, 0)),
        ("UTC", 99.0, 102.0, (1, 0)),
        ("UTC", 106.0, 109.0, (1, 1)),
        ("UTC", 107.0, 109.0, (1, 0)),
        // The message left at 21:00 in Tokyo, and at 01:00 on the next day in Tonga.
        ("Asia/Tokyo", 99.625, 102.0, (1, 1)),
        ("Pacific/Tongatapu", 100.0, 102.0, (1, 0)),
    ] {
        let (mut tenant, mut ann, _) = recipient(&PLAYBOOK.replace("UTC", zone));
        tenant.now = day(now);
        let emitted = import(&mut tenant, &mut ann, &[row("pass", start, None)]);
        assert_eq!((emitted, counts(&mut tenant).await[0]), expected, "{zone}, {start}, {now}");
    }
}

#[tokio::test]
async fn an_upcoming_row_counts_at_its_start() {
    let (mut tenant, mut ann, _) = recipient(PLAYBOOK);
    let rows = [102.25, 104.25]
        .map(|at| ImportedPurchase { meaning: RowMeaning::Complete, ..row("pass", at, None) });
    assert_eq!(import(&mut tenant, &mut ann, &rows), 0);

    tenant.now = day(102.3);
    assert_eq!([(); 2].map(|()| apply(&mut tenant, &mut ann, &Command::Timer(day(102.3)))), [1, 0]);
    // The second timer is late.
    tenant.now = day(105.0);
    assert_eq!([(); 2].map(|()| import(&mut tenant, &mut ann, &rows)), [1, 0]);
    assert_eq!(counts(&mut tenant).await, [2, 0]);
}

#[test]
fn rows_that_were_evicted_or_merged_do_not_count_again() {
    let (mut tenant, mut ann, _) = recipient(PLAYBOOK);
    tenant.now = day(110.0);
    let top_ups = Vec::from_iter((0..100).map(|n| row("credit", 101.01 + 0.07 * f64::from(n), None)));
    assert_eq!([90, 90, 100].map(|count| import(&mut tenant, &mut ann, &top_ups[..count])), [90, 0, 10]);

    let mut other = tenant.person("other", 30);
    let rows = [row("pass", 101.3, None)];
    assert_eq!(import(&mut tenant, &mut other, &rows), 1);
    tenant.merge(&mut ann, &other);
    assert_eq!(import(&mut tenant, &mut ann, &rows), 0);
}

/// The share of customers who buy anyway: on one of the ten days around the message, also on the morning before it.
const BASE_RATE: f64 = 0.2;
/// Of those days, the window has seven.
const COUNTED_BASE_RATE: f64 = 0.7 * BASE_RATE;

/// Whether the report of a run calls an effect, and whether its interval covers the true one. The file has dates, and is a day late.
async fn measure(seed: u32, effect: f64) -> [bool; 2] {
    let mut tenant = Tenant::new(PLAYBOOK);
    let mut rng = SplitMix64::new(seed.into());
    // Of the control group, and of the recipients.
    let mut buyers = [0; 2];
    for number in 0..400 {
        tenant.now = day(97.0);
        let mut person = tenant.person(&format!("{seed}-{number}"), 30);
        let mut dates = Vec::from_iter(rng.random_bool(BASE_RATE).then(|| 98.0 + rng.below(10) as f64));
        for early in dates.extract_if(.., |date| *date + 2.0 < SENT_ON) {
            tenant.now = day(early + 2.0);
            import(&mut tenant, &mut person, &[row("pass", early, None)]);
        }

        tenant.now = day(SENT_ON);
        let is_sent = tenant.run(&mut person, 1).is_some();
        // Most who respond do so on the same day.
        dates
            .extend((is_sent && rng.random_bool(effect)).then(|| 100.0 + (3.0 * rng.unit().powi(3)).floor()));
        buyers[usize::from(is_sent)] += u64::from(dates.iter().any(|date| (100.0..107.0).contains(date)));
        dates.sort_by(f64::total_cmp);
        for date in dates {
            tenant.now = day(date + 2.0);
            import(&mut tenant, &mut person, &[row("pass", date, None)]);
        }
    }

    tenant.now = day(110.0);
    let report = tenant.report(Campaign, "weekly").await;
    assert_eq!(
        ["control", "optimised"].map(|id| group(&report, id).outcomes["purchase"].count),
        buyers,
        "seed {seed}"
    );

    let found = &group(&report, "optimised").outcomes["purchase"];
    let interval = found.low.expect("compared")..=found.high.expect("compared");
    let is_called = matches!(found.verdict, Some(ResultWord::Better | ResultWord::Worse));
    [is_called, interval.contains(&(effect * (1.0 - COUNTED_BASE_RATE)))]
}

/// At most 5 % of the runs may be wrong, 10 % fail to cover, and 20 % miss the effect. The intervals miss 5 % on average.
async fn check(runs: u32) {
    let [mut wrong, mut found, mut covered] = [0; 3];
    for seed in 0..runs {
        wrong += u32::from(measure(2 * seed, 0.0).await[0]);
        let [is_found, is_covered] = measure(2 * seed + 1, 0.35).await;
        found += u32::from(is_found);
        covered += u32::from(is_covered);
    }
    println!("imported purchases: of {runs} wrong {wrong}, covered {covered}, found {found}");
    assert!(wrong <= runs / 20 && covered >= runs - runs / 10 && found >= runs - runs / 5);
}

#[tokio::test]
async fn a_late_file_with_dates_shows_a_planted_effect_and_no_other() {
    check(1).await;
}

#[tokio::test]
#[ignore = "long"]
async fn late_files_with_dates_in_many_runs() {
    check(long_runs()).await;
}
