//! Stop rules end losers and keep winners.

use crate::known_answers::PLAYBOOK;
use crate::tenant::{Tenant, active, group, long_runs};
use engine::state::measurement::results::ReportKind;
use node_analytics::results::counts::{GroupCounts, ResultCount};
use node_analytics::results::report::{Groups, ReportSubject};
use node_analytics::results::watch::evaluate_stop_rule;
use playbook::base::splitmix::SplitMix64;
use playbook::statistics::difference::Analysis;

fn playbook(keys: &str) -> String {
    format!(
        "{PLAYBOOK}experiments: [{{id: e, salt: e, kpi: purchase, {keys}, arms: [{{id: a, share: 0.5}}, {{id: b, share: 0.5}}]}}]"
    )
}

/// Lets customers come, a hundred between two checks, until the experiment stops. `spent` is what each spends in arm b, beside 20 in a.
async fn run_until_stopped(tenant: &mut Tenant, seed: u64, spent: f64, churn: f64) -> Option<String> {
    let mut random = SplitMix64::new(seed.wrapping_mul(0x2545_f491_4f6c_dd1d));
    for batch in 0..8 {
        for n in 0..100 {
            let mut person = tenant.person(&format!("{seed}-{batch}-{n}"), 30);
            let is_b =
                &*tenant.visit(&mut person, "app").decision.experiment.as_ref().expect("an arm").arm == "b";
            tenant.event(
                &mut person,
                "purchase",
                if is_b { spent } else { 20.0 } + 5.0 * (random.unit() - 0.5),
            );
            if random.random_bool(if is_b { 3.0 * churn } else { churn }) {
                tenant.event(&mut person, "leaving", 0.0);
            }
        }
        if let Some(reason) = tenant.reason_to_stop().await {
            return Some(reason);
        }
    }
    None
}

async fn check_margin(runs: u64) {
    let playbook = playbook("measure: amount, margin: 0.05, stop: decided");
    let mut same = [0; 2];
    for seed in 0..runs {
        for (spent, same) in [20.0, 22.0].into_iter().zip(&mut same) {
            let reason = run_until_stopped(&mut Tenant::new(&playbook), seed, spent, 0.0).await;
            *same += u64::from(reason.expect("it ends").contains("the same"));
        }
    }
    println!("of {runs} runs ended as the same: equal arms {}, a difference of 10 % {}", same[0], same[1]);
    assert!(same[0] * 10 >= runs * 9 && same[1] * 20 <= runs, "{same:?}");
}

#[tokio::test]
async fn equal_amounts_end_as_the_same_and_different_ones_do_not() {
    check_margin(2).await;
}

#[tokio::test]
#[ignore = "long"]
async fn margins_in_many_runs() {
    check_margin(long_runs().into()).await;
}

/// Rates need some 100,000 customers for a margin of 5 %, so their counts are drawn directly.
#[test]
fn equal_rates_end_as_the_same_and_different_ones_do_not() {
    const RUNS: u32 = 200;
    let mut random = SplitMix64::new(1);
    let mut ended_the_same = |keys: &str, rate: f64, runs: u32| {
        let playbook = active(&playbook(keys)).playbook;
        let reported = ReportSubject {
            kind: ReportKind::Experiment,
            id: "e",
            playbook: Some(&playbook),
            days: None,
            analysis: Analysis::Sequential,
        };
        let mut run = || {
            let mut groups = Groups::new();
            (0..100).find_map(|_| {
                for (arm, rate) in [("a", 0.4), ("b", rate)] {
                    let bought = (0..1_000).filter(|_| random.random_bool(rate)).count() as u64;
                    let count = ResultCount { customers: bought, events: bought, ..ResultCount::default() };
                    let tallies = [("outcome:purchase".to_owned(), count)].into();
                    let more = GroupCounts { customers: 1_000, tallies, ..GroupCounts::default() };
                    groups.entry(arm.to_owned()).or_default().merge(&more);
                }
                evaluate_stop_rule(&playbook.experiments[0], &reported.compare(&groups, Some("a")))
            })
        };
        (0..runs).filter(|_| run().is_some_and(|reason| reason.contains("the same"))).count() as u32
    };
    let [equal, more, less] =
        [0.4, 0.44, 0.36].map(|rate| ended_the_same("margin: 0.05, stop: decided", rate, RUNS));
    println!("of {RUNS} runs ended as the same: equal rates {equal}, 10 % more {more}, 10 % less {less}");
    assert!(equal >= RUNS * 9 / 10 && more <= RUNS / 20 && less <= RUNS / 20);
    assert_eq!(ended_the_same("stop: decided", 0.4, 5), 0, "without a margin");
}

#[tokio::test]
async fn an_arm_that_halves_revenue_or_triples_churn_is_stopped_and_named() {
    let mut tenant = Tenant::new(&playbook("measure: amount, stop: harmful"));
    let reason = run_until_stopped(&mut tenant, 1, 10.0, 0.3).await;
    assert_eq!(reason.as_deref(), Some("the amount of purchase is worse in b than in a"));
    let report = tenant.report(ReportKind::Experiment, "e").await;
    assert_eq!(report.told[0], "Worse in b than in a: leaving, purchase (amount).");
    assert!(group(&report, "b").net_value.as_ref().is_some_and(|net| net.high < 0.0));

    let mut tenant = Tenant::new(&playbook("guardrails: [leaving], stop: harmful"));
    let reason = run_until_stopped(&mut tenant, 1, 20.0, 0.3).await;
    assert_eq!(reason.as_deref(), Some("the guardrail leaving is worse in b than in a"));
}

#[test]
fn days_needed_make_the_difference_detectable() {
    let playbook = active(&playbook("stop: never")).playbook;
    let compared = |days: u64| {
        let arm = |bought: u64| {
            let count =
                ResultCount { customers: bought * days, events: bought * days, ..ResultCount::default() };
            let tallies = [("outcome:purchase".to_owned(), count)].into();
            GroupCounts { customers: 100 * days, tallies, ..GroupCounts::default() }
        };
        let reported = ReportSubject {
            kind: ReportKind::Experiment,
            id: "e",
            playbook: Some(&playbook),
            days: Some(days as f64),
            analysis: Analysis::Sequential,
        };
        reported.compare(&[("a".to_owned(), arm(10)), ("b".to_owned(), arm(12))].into(), Some("a")).remove(1)
    };
    let early = compared(10);
    let needed = early.outcomes["purchase"].days_needed.expect("too early");
    let summary = node_analytics::results::summary::summarize(&[early], Some("a"), None).join("\n");
    assert!(summary.contains(&format!("about {needed} days are still needed")), "{summary}");
    let visible = |days| compared(10 + u64::from(days)).outcomes["purchase"].visible.expect("compared");
    assert!(visible(needed) <= 0.02 && visible(needed - 2) > 0.02, "{needed}");
}
