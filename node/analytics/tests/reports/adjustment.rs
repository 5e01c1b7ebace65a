//! `adjust_by` and a period's final test, from the customers' turns to the report.

use crate::known_answers::PLAYBOOK;
use crate::tenant::{Person, Tenant, active, day, group};
use engine::profile::tags::TagPatch;
use engine::state::measurement::results::ReportKind::{Experiment, Offer};
use engine::turn::export::ExportPayload;
use engine::turn::{Command, Reply};
use node_analytics::results::report::{Filter, Span, sum_groups};
use node_analytics::results::rows::read_groups;
use node_api::report::{MoneyAnswer, ResultWord, ResultsAnswer, ResultsQuery};
use playbook::Value;
use playbook::arms::is_in_holdout;
use playbook::base::consent::ConsentState;
use playbook::phases::Phases;
use serde_json::json;
use std::sync::Arc;

const TAGS: &str = "tags: [{id: age, type: int}, {id: spend, type: number}, {id: city, type: string}, \
    {id: risk, type: number, private: true}, {id: income, type: number, learn: false}]";
const UNIVERSAL: &str = "holdouts: [{id: control, share: 0.4, salt: u, adjust_by: spend}]";
const CUSTOMERS: usize = 160;
/// What marketing adds to a customer's purchase.
const EFFECT: f64 = 5.0;

fn playbook(more: &str) -> String {
    PLAYBOOK.replace("tags: [{id: age, type: int}]", TAGS) + more
}

fn publish(tenant: &mut Tenant, more: &str) {
    let mut phases = Phases::clone(&tenant.active.phases);
    tenant.active = active(&playbook(more));
    phases.holdouts.start_tracking();
    phases.activate("p", &tenant.active.playbook, tenant.now);
    tenant.active.phases = Arc::new(phases);
}

/// A tenant whose customers have been imported with their usual spend.
fn start(more: &str) -> (Tenant, Vec<Person>) {
    let mut tenant = Tenant::new(&playbook(""));
    publish(&mut tenant, more);
    let person = |number| {
        let mut person = tenant.person(&format!("c{number}"), 40);
        set_spend(&mut tenant, &mut person, usual_spend(number));
        person
    };
    let people = (0..CUSTOMERS).map(person).collect();
    (tenant, people)
}

fn usual_spend(number: usize) -> f64 {
    (10 + number * 37 % 100) as f64
}

fn set_spend(tenant: &mut Tenant, person: &mut Person, spend: f64) {
    tenant.now = tenant.now.plus_ms(1);
    let set = vec![("spend".into(), Value::Number(spend))];
    tenant.apply(
        person,
        &Command::PatchTags(TagPatch { source: "crm".into(), as_of: None, set, unset: vec![] }),
    );
}

/// Everybody visits and buys. The treated spend more, and their attribute then says so.
fn play(tenant: &mut Tenant, people: &mut [Person], at: f64) {
    tenant.now = day(at);
    for (number, person) in people.iter_mut().enumerate() {
        let decision = tenant.visit(person, "app").decision;
        let is_treated = match &decision.experiment {
            Some(treatment) => *treatment.arm == *"b",
            None => decision.items.iter().any(|item| *item.offer == *"alpha"),
        };
        let usual = usual_spend(number) + if is_treated { EFFECT } else { 0.0 };
        set_spend(tenant, person, usual);
        tenant.event(person, "purchase", usual + (number % 5) as f64);
    }
}

fn month(number: u32, phase: u32) -> ResultsQuery {
    let day = Some(format!("2026-{number:02}-01"));
    ResultsQuery { from: day.clone(), to: day, phase: Some(phase), ..ResultsQuery::default() }
}

fn revenue<'a>(report: &'a ResultsAnswer, id: &str) -> &'a MoneyAnswer {
    group(report, id).outcomes["purchase"].money.as_ref().expect("amounts")
}

/// Only the adjusted figure finds the effect. One adjusted by the current value would find none.
#[track_caller]
fn assert_finds_the_effect(report: &ResultsAnswer, id: &str) {
    let money = revenue(report, id);
    let [low, high] = money.interval().expect("an interval");
    assert!(EFFECT - 3.0 < low && low < EFFECT && EFFECT < high && high < EFFECT + 3.0, "{money:?}");
    assert_eq!((money.verdict, report.adjusted_by.as_deref()), (Some(ResultWord::Better), Some("spend")));

    let plain = money.plain.expect("a plain figure");
    let against = report.against.as_deref().expect("a control group");
    assert!((plain.estimate - (money.mean - revenue(report, against).mean)).abs() < 1e-9, "{money:?}");
    assert!(plain.verdict_interval[0] < 0.0, "{money:?}");
    assert!(report.told.iter().any(|sentence| sentence.contains("; unadjusted ")), "{:?}", report.told);
}

/// The customers with a value and the sum of their values, and the sum of the products with the amounts of purchases.
async fn counted_values(tenant: &mut Tenant, id: &str, to: Option<&str>) -> [f64; 3] {
    tenant.count().await;
    let span = Span { from: None, to: to.map(str::to_owned) };
    let days = read_groups(&*tenant.store, "experiment", id, &span).await.expect("a store");
    let groups = sum_groups(&days, &span, Filter::default());
    groups.values().filter_map(|counts| counts.covariates.get("control")).fold([0.0; 3], |total, sums| {
        let products = sums.results.get("outcome:purchase").map_or(0.0, |joint| joint.amount[1]);
        [total[0] + sums.values[0], total[1] + sums.values[1], total[2] + products]
    })
}

#[tokio::test]
async fn a_holdout_is_adjusted_by_the_value_before_the_first_decision() {
    let (mut tenant, mut people) = start(UNIVERSAL);
    for at in [2.0, 40.0] {
        play(&mut tenant, &mut people, at);
    }

    for number in [1, 2] {
        assert_finds_the_effect(
            &tenant.report_for(Experiment, "control", &month(number, 1)).await,
            "optimised",
        );
    }
    assert_finds_the_effect(&tenant.report(Offer, "alpha").await, "optimised");

    let programme = tenant.overview("2026-02").await.expect("a month").current.programme.expect("two groups");
    let net = programme.net_value.expect("a net value");
    let [low, high] = net.interval();
    let truth = EFFECT / 2.0 * programme.customers as f64;
    assert!(0.0 < low && low < truth && truth < high, "{net:?}");
    assert!((net.gains - net.losses - net.costs - net.total).abs() < 1e-6, "{net:?}");
    assert_eq!((programme.adjusted_by.as_deref(), net.plain.is_some()), (Some("spend"), true));
}

#[tokio::test]
async fn a_value_is_frozen_with_a_new_salt_and_kept_through_later_phases() {
    let (mut tenant, mut people) = start("holdouts: [{id: control, share: 0.1, salt: old}]");
    play(&mut tenant, &mut people, 2.0);
    let before = tenant.report_for(Experiment, "control", &month(1, 1)).await;
    assert_eq!((revenue(&before, "optimised").plain, &before.adjusted_by), (None, &None));

    for (phase, at, share) in [(2, 40.0, "0.4"), (3, 70.0, "0.5")] {
        tenant.now = day(at);
        publish(&mut tenant, &UNIVERSAL.replace("0.4", share));
        for person in &mut people {
            tenant.apply(person, &Command::Timer(day(at)));
        }
        play(&mut tenant, &mut people, at + 1.0);
        assert_finds_the_effect(
            &tenant.report_for(Experiment, "control", &month(phase, phase)).await,
            "optimised",
        );
    }
}

#[tokio::test]
async fn experiments_and_partial_holdouts_are_adjusted_in_every_phase() {
    let experiment = |[first, second]: [f64; 2]| {
        let arms = json!([{"id": "a", "share": first}, {"id": "b", "share": second}]);
        format!("experiments: [{{id: trial, salt: e, adjust_by: spend, arms: {arms}}}]")
    };
    let partial = |[share, _]: [f64; 2]| {
        format!(
            "holdouts: [{{id: trial, share: {share}, salt: p, match: \"c.offer == 'alpha'\", adjust_by: spend}}]"
        )
    };
    let shares = [[0.5, 0.5], [0.45, 0.55]];
    for (playbooks, treated) in [(shares.map(experiment), "b"), (shares.map(partial), "optimised")] {
        let (mut tenant, mut people) = start(&playbooks[0]);
        for (phase, playbook) in (1..).zip(&playbooks) {
            publish(&mut tenant, playbook);
            play(&mut tenant, &mut people, f64::from(phase));
            let query = ResultsQuery { phase: Some(phase), ..ResultsQuery::default() };
            assert_finds_the_effect(&tenant.report_for(Experiment, "trial", &query).await, treated);
        }
    }
}

#[tokio::test]
async fn a_value_follows_the_attribute_until_a_decision_but_an_ended_month_keeps_its_own() {
    let mut tenant = Tenant::new(&playbook(UNIVERSAL));
    let [mut buyer, mut late_buyer] = ["ann", "bob"].map(|id| tenant.person(id, 40));
    set_spend(&mut tenant, &mut buyer, 1.0);
    tenant.event(&mut buyer, "purchase", 100.0);
    set_spend(&mut tenant, &mut buyer, 2.0);
    set_spend(&mut tenant, &mut late_buyer, 3.0);

    tenant.now = day(40.0);
    set_spend(&mut tenant, &mut buyer, 20.0);
    set_spend(&mut tenant, &mut late_buyer, 30.0);
    tenant.event_at(&mut late_buyer, "purchase", Value::Number(1_000.0), day(20.0));

    assert_eq!(counted_values(&mut tenant, "control", Some("2026-01-31")).await[..2], [2.0, 5.0]);
    assert_eq!(counted_values(&mut tenant, "control@2026-01", None).await[2], 3_200.0);
    assert_eq!(counted_values(&mut tenant, "control", None).await, [2.0, 50.0, 32_000.0]);
    assert_eq!(counted_values(&mut tenant, "control@2026-Q1", None).await[2], 32_000.0);
}

#[tokio::test]
async fn a_value_needs_consent_stays_missing_is_exported_and_counts_once_after_a_merge() {
    let mut tenant = Tenant::new(&playbook(UNIVERSAL));
    let [mut ann, mut duplicate, mut unknown, mut unprofiled] =
        ["ann", "duplicate", "unknown", "unprofiled"].map(|id| tenant.person(id, 40));
    for (person, spend) in [(&mut ann, 7.0), (&mut duplicate, 20.0), (&mut unprofiled, 300.0)] {
        set_spend(&mut tenant, person, spend);
    }
    tenant.consent(&mut unprofiled, &["profiling"], ConsentState::Withdrawn);
    for person in [&mut ann, &mut duplicate, &mut unknown, &mut unprofiled] {
        tenant.visit(person, "app");
        set_spend(&mut tenant, person, 4_000.0);
    }
    tenant.event(&mut duplicate, "purchase", 10.0);
    assert_eq!(counted_values(&mut tenant, "control", None).await, [2.0, 27.0, 200.0]);

    tenant.merge(&mut ann, &duplicate);
    assert_eq!(counted_values(&mut tenant, "control", None).await, [1.0, 7.0, 70.0]);

    let Reply::Export(export) = tenant.apply(&mut ann, &Command::Export).reply else { panic!("no export") };
    let ExportPayload::Local(state) = export.state else { panic!("a serialised export") };
    assert_eq!(json!(state.results)["a"], json!([{"i": "control", "t": "spend", "v": 7.0}]));
}

#[tokio::test]
async fn a_month_gets_its_final_test_when_it_accepts_no_more_events() {
    let (mut tenant, mut people) = start("holdouts: [{id: control, share: 0.5, salt: u}]");
    let playbook = Arc::clone(&tenant.active.playbook);
    // A difference of about three standard errors.
    for (number, person) in people.iter_mut().enumerate() {
        let effect = if is_in_holdout(&playbook.holdouts[0], person.id.as_str()) { 0.0 } else { 5.0 };
        tenant.event(person, "purchase", 50.0 + effect + (number % 2) as f64 * 20.0);
    }

    // 7 March is the 35th day after January.
    for (at, is_final, verdict) in [(65.5, false, ResultWord::TooEarly), (66.5, true, ResultWord::Better)] {
        tenant.now = day(at);
        let programme =
            tenant.overview("2026-01").await.expect("a month").current.programme.expect("two groups");
        let net = programme.net_value.expect("a net value");
        assert_eq!((programme.is_final, net.per_customer.verdict), (is_final, Some(verdict)), "{net:?}");
        assert_eq!((net.low > 0.0, net.interval()[0] > 0.0), (true, is_final), "{net:?}");

        let report = tenant.report_for(Experiment, "control", &month(1, 1)).await;
        assert_eq!(
            (report.groups[0].window_closed, revenue(&report, "optimised").verdict),
            (is_final, Some(verdict))
        );
        assert_eq!(report.final_test_on.as_deref(), Some("2026-03-08"));
    }

    tenant.event_at(&mut people[0], "purchase", Value::Number(1.0), day(20.0));
    let report = tenant.report_for(Experiment, "control", &month(1, 1)).await;
    let events: u64 = report.groups.iter().map(|group| group.outcomes["purchase"].events).sum();
    assert_eq!(events, CUSTOMERS as u64);
}

#[test]
fn adjust_by_takes_only_a_number_that_models_may_read() {
    for (tag, expected) in [
        ("spent", "did you mean spend?"),
        ("city", "neither a number nor a bool"),
        ("risk", "models may not read it"),
        ("income", "models may not read it"),
    ] {
        let files = [("p.yaml".to_owned(), playbook(&UNIVERSAL.replace("spend", tag)))];
        let errors = compiler::compile::compile(&files, &playbook::Dictionary::default()).err();
        let errors = String::from_iter(errors.iter().flatten().map(ToString::to_string));
        assert!(errors.contains(expected), "{tag}: {errors}");
    }
}
