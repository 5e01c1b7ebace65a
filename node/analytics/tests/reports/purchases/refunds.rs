//! Refunds as an outcome of their own.

use super::*;

fn playbook() -> String {
    let refund = "worth: data.amount, within: 7d}\n  - {id: refund, from: refunds, amount: data.amount, worth: \"-data.amount\"}";
    PLAYBOOK.replacen("within: 7d}", refund, 1)
}

fn undone(row: &ImportedPurchase) -> ImportedPurchase {
    ImportedPurchase { meaning: RowMeaning::Undone, amount: None, ..row.clone() }
}

/// The number and the amount of the run's purchases, and of its refunds.
async fn figures(tenant: &mut Tenant) -> [(u64, f64); 2] {
    let report = tenant.report(Campaign, "weekly").await;
    let outcomes = &group(&report, "optimised").outcomes;
    ["purchase", "refund"].map(|id| (outcomes[id].events, outcomes[id].amount.unwrap_or(0.0)))
}

#[tokio::test]
async fn alternating_an_old_and_a_new_file_changes_no_figure() {
    let (mut tenant, mut ann, _) = recipient(&playbook());
    tenant.now = day(110.0);
    let old =
        Vec::from_iter((0..100).map(|n| row("credit", 101.01 + 0.05 * f64::from(n), Some(f64::from(n)))));
    // The holdings keep only the latest of them.
    let new = Vec::from_iter(
        old.iter().zip(0..).map(|(row, n)| if n % 10 == 9 { undone(row) } else { row.clone() }),
    );

    let emitted = [&old, &new, &old, &new, &old].map(|rows| import(&mut tenant, &mut ann, rows));
    assert_eq!(emitted, [100, 10, 0, 0, 0]);
    assert_eq!(figures(&mut tenant).await, [(100, 4_950.0), (10, 540.0)]);

    let report = tenant.report(Campaign, "weekly").await;
    assert_eq!(
        report.refunds_until,
        report.last_exposure.as_deref().map(|last| days_after(last, 7 + 7 + 35))
    );
    assert!(report.told.concat().contains("deducted from the net value. They may arrive until"));
}

fn days_after(day: &str, days: i32) -> String {
    playbook::base::day::Day::parse(day).expect("a day").plus(days).to_string()
}

#[tokio::test]
async fn a_refund_counts_only_where_its_purchase_did() {
    let (mut tenant, mut ann, _) = recipient(&playbook());
    tenant.now = day(112.0);
    let [before, inside, removed, late, after] =
        [99.3, 101.3, 102.3, 103.3, 111.3].map(|at| row("pass", at, Some(at.floor())));
    assert_eq!(
        import(&mut tenant, &mut ann, &[&before, &inside, &removed, &late, &after].map(Clone::clone)),
        5
    );

    let removal = Correction { rows: vec![removed], is_replacement: false, is_dry_run: false };
    assert_eq!(apply(&mut tenant, &mut ann, &Command::CorrectPurchases(removal)), 0);
    let never_paid = row("pass", 104.3, Some(1.0));
    assert_eq!(import(&mut tenant, &mut ann, &[undone(&never_paid), never_paid, inside.clone()]), 0);

    // The window has closed, and all three are emitted.
    tenant.now = day(140.0);
    assert_eq!(import(&mut tenant, &mut ann, &[&before, &inside, &after].map(undone)), 3);
    tenant.now = day(146.0);
    assert_eq!(import(&mut tenant, &mut ann, &[undone(&late)]), 0);
    assert_eq!(figures(&mut tenant).await, [(3, 306.0), (1, 101.0)]);
}

#[tokio::test]
async fn the_survivor_of_a_merge_gets_the_refund_only_with_the_purchase() {
    for (is_exposed, expected) in [(true, [(1, 5.0), (1, 5.0)]), (false, [(0, 0.0), (0, 0.0)])] {
        let (mut tenant, mut ann, _) = recipient(&playbook());
        let mut other = tenant.person("other", 30);
        if is_exposed {
            tenant.run(&mut other, 1).expect("a message");
        }

        tenant.now = day(102.0);
        let bought = row("pass", 101.3, Some(5.0));
        import(&mut tenant, &mut other, std::slice::from_ref(&bought));
        tenant.merge(&mut ann, &other);
        assert_eq!(import(&mut tenant, &mut ann, &[undone(&bought)]), 1);
        assert_eq!(figures(&mut tenant).await, expected);
    }
}

#[tokio::test]
async fn without_the_outcome_a_report_says_that_refunds_are_not_deducted() {
    let (mut tenant, _, _) = recipient(PLAYBOOK);
    let report = tenant.report(Campaign, "weekly").await;
    assert!(report.told.concat().contains("Refunds are not deducted") && report.refunds_until.is_none());
}

const PRICE: f64 = 10.0;
const BASE_REFUND_RATE: f64 = 0.2;

/// Whether the run's net value is called an effect, and whether its interval covers the true one.
async fn measure_net(seed: u32, effect: f64, refund_rate: f64) -> [bool; 2] {
    let mut tenant = Tenant::new(&playbook());
    let mut rng = SplitMix64::new(seed.into());
    for number in 0..400 {
        tenant.now = day(SENT_ON);
        let mut person = tenant.person(&format!("{seed}-{number}"), 30);
        let is_sent = tenant.run(&mut person, 1).is_some();

        let causes =
            [(101.3, BASE_RATE, BASE_REFUND_RATE), (102.3, if is_sent { effect } else { 0.0 }, refund_rate)];
        let bought = Vec::from_iter(causes.into_iter().filter(|(_, rate, _)| rng.random_bool(*rate)));
        let rows = Vec::from_iter(bought.iter().map(|(at, ..)| row("pass", *at, Some(PRICE))));
        tenant.now = day(103.0);
        import(&mut tenant, &mut person, &rows);

        let refunded = rows.iter().zip(&bought).filter(|(_, (.., rate))| rng.random_bool(*rate));
        tenant.now = day(120.0);
        import(&mut tenant, &mut person, &Vec::from_iter(refunded.map(|(row, _)| undone(row))));
    }

    let report = tenant.report(Campaign, "weekly").await;
    let optimised = group(&report, "optimised");
    let net = optimised.net_value.as_ref().expect("outcomes have a worth");
    let truth = optimised.customers as f64 * PRICE * effect * (1.0 - refund_rate);
    let [low, high] = net.verdict_interval.expect("compared");
    [!(low..=high).contains(&0.0), (net.low..=net.high).contains(&truth)]
}

/// A placebo, a campaign whose sales are all refunded, and one that keeps half of them.
async fn check_net(runs: u32) {
    let [mut wrong, mut covered] = [0; 2];
    for seed in 0..runs {
        wrong += u32::from(measure_net(3 * seed, 0.0, 0.0).await[0]);
        wrong += u32::from(measure_net(3 * seed + 1, 0.4, 1.0).await[0]);
        covered += u32::from(measure_net(3 * seed + 2, 0.8, 0.5).await[1]);
    }
    println!("refunds: of {} without an effect wrong {wrong}; of {runs} covered {covered}", 2 * runs);
    // At most 5 % may be wrong. The intervals miss 5 % on average.
    assert!(wrong <= runs / 10 && covered >= runs - runs / 10);
}

#[tokio::test]
async fn the_net_value_is_the_effect_net_of_refunds() {
    check_net(1).await;
}

#[tokio::test]
#[ignore = "long"]
async fn refunds_in_many_runs() {
    check_net(long_runs()).await;
}

#[tokio::test]
async fn a_corrected_line_and_its_returns_change_the_report_by_the_difference() {
    let (mut tenant, mut ann, _) = recipient(&playbook());
    tenant.now = day(110.0);
    let line = |id: &str, product: &str, at: f64, quantity: f64, amount: f64| ImportedPurchase {
        line: LineFields { id: Some(id.into()), quantity: Some(quantity), ..LineFields::default() },
        ..row(product, at, Some(amount))
    };

    // The row, and then the figures and the events of the outcome for one product.
    for (row, expected, tv_count) in [
        (line("1", "pass", 101.3, 3.0, 30.0), [(1, 30.0), (0, 0.0)], 0),
        (line("1", "tv", 101.3, 3.0, 36.0), [(1, 36.0), (0, 0.0)], 1),
        (line("2", "tv", 109.3, -1.0, -12.0), [(1, 36.0), (1, 12.0)], 1),
        (line("3", "tv", 109.3, -1.0, -12.0), [(1, 36.0), (1, 24.0)], 1),
        (line("1", "pass", 101.3, 3.0, 30.0), [(1, 30.0), (0, 0.0)], 0),
        // It was bought before the message.
        (line("1", "pass", 99.3, 3.0, 30.0), [(0, 0.0), (0, 0.0)], 0),
    ] {
        import(&mut tenant, &mut ann, std::slice::from_ref(&row));
        assert_eq!(
            (figures(&mut tenant).await, counts(&mut tenant).await[1]),
            (expected, tv_count),
            "{row:?}"
        );
    }
}
