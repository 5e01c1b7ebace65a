//! Small cases whose figures can be worked out by hand.

use crate::tenant::{Person, Tenant, active, day, group};
use engine::decision::Revision;
use engine::forecast::backtest::Backtest;
use engine::inputs::response::{Presentation, Response};
use engine::state::fact::{Fact, FactFields, FactKind, encode};
use engine::state::measurement::results::ReportKind::{Campaign, Experiment, Journey, Offer};
use engine::turn::Command;
use node_analytics::results::kpis::{KpisBy, feedback};
use node_api::report::{ResultWord, ResultsAnswer, ResultsQuery};
use playbook::Value;
use playbook::arms::is_in_holdout;
use playbook::base::consent::{ConsentRecord, ConsentState};
use playbook::base::response::ResponseKind::{Accepted, Delivered, Failed, Rejected, Sent};
use storage::{FactOffset, StoredFacts};

pub const PLAYBOOK: &str = r#"
tenant: {zone: UTC, currency: EUR}
kpi: {active: clv}
tags: [{id: age, type: int}]
events:
  - {type: purchase, data: {x: number}}
  - {type: leaving, data: {x: number}}
  - {type: nps, data: {x: number}}
  - {type: recharge, data: {x: number}}
outcomes:
  - {id: purchase, on: purchase, amount: data.x, worth: data.x / 2.0}
  - {id: leaving, on: leaving, better: less, worth: "-100"}
  - {id: nps, on: nps, amount: data.x, score: nps}
segments: [{id: young, match: t.age < 30}]
channels: {app: {kind: inbound}, desk: {kind: inbound}, sms: {kind: file, path: sms, cost: 0.5}, crm: {kind: file, path: crm}}
offers:
  - {id: alpha, cost: 2, value: {clv: "100", contracts: "1"}, rules: {eligible: t.age >= 18}, content: {default: {text: Plain}}}
  - {id: beta, channels: [app], value: {clv: "50", contracts: "0.5"}}
  - {id: quiet, kind: nothing, value: {clv: "1", contracts: "0.01"}}
suppress: [{on: rejected, count: 1, scope: offer, then: forever}]
explore: {start: 0, steady: 0, ramp: 1d}
learning: {enabled: false}
"#;
const UNIVERSAL: &str = "holdouts: [{id: control, share: 0.5, salt: u}]\n";

fn tenant(more: &str) -> Tenant {
    Tenant::new(&format!("{PLAYBOOK}{more}"))
}

/// So many customers outside the first holdout, and as many in it. Every second one is young.
fn sides(tenant: &mut Tenant, each: usize) -> [Vec<Person>; 2] {
    let playbook = tenant.active.playbook.clone();
    [false, true].map(|is_held_out| {
        let ids = (0..1_000)
            .map(|n| format!("c{n}"))
            .filter(|id| is_in_holdout(&playbook.holdouts[0], id) == is_held_out);
        ids.take(each).enumerate().map(|(n, id)| tenant.person(&id, [20, 50][n % 2])).collect()
    })
}

fn customers(report: &ResultsAnswer) -> Vec<(&str, u64)> {
    report.groups.iter().map(|group| (&*group.id, group.customers)).collect()
}

#[track_caller]
fn assert_near(found: impl Into<Option<f64>>, expected: f64) {
    let found = found.into();
    assert!(found.is_some_and(|found| (found - expected).abs() < 1e-9), "{found:?} for {expected}");
}

#[tokio::test]
async fn a_control_group_that_keeps_coming_is_observed_no_longer() {
    let mut tenant = tenant(UNIVERSAL);
    for mut person in sides(&mut tenant, 4).into_iter().flatten() {
        for at in [1.0, 20.0, 40.0] {
            tenant.now = day(at);
            let logged = tenant.visit(&mut person, "app");
            if at == 1.0 && !logged.decision.items.is_empty() {
                tenant.respond(&mut person, &logged, Rejected, None);
            }
        }
        tenant.event(&mut person, "leaving", 0.0);
        tenant.event_at(&mut person, "purchase", Value::Number(8.0), day(30.0));
    }
    let report = tenant.report(Offer, "alpha").await;
    assert_eq!(customers(&report), [("optimised", 4), ("control", 4)]);
    for group in &report.groups {
        assert_eq!(
            (group.outcomes["leaving"].count, group.outcomes["purchase"].count),
            (0, 4),
            "{}",
            group.id
        );
    }
    assert_near(group(&report, "optimised").net_value.as_ref().map(|net| net.total), 0.0);
    assert_eq!(tenant.kpis(KpisBy::Day).await.0.outcomes["leaving"].events, 8);
    let after_rejection = tenant.report(Offer, "beta").await;
    assert_eq!((customers(&after_rejection), &after_rejection.against), (vec![("follow_up", 4)], &None));
}

#[tokio::test]
async fn costs_before_the_first_outcome_are_no_verdict() {
    let mut tenant = tenant(UNIVERSAL);
    let mut people = Vec::from_iter(sides(&mut tenant, 40).into_iter().flatten());
    for person in &mut people {
        if let Some(contact) = tenant.run(person, 1) {
            tenant.receipt(person, &contact, Sent);
        }
    }
    let net = async |tenant: &mut Tenant| {
        let report = tenant.report(Offer, "alpha").await;
        let net = group(&report, "optimised").net_value.clone().expect("a net value");
        (net.total, net.per_customer.verdict)
    };
    assert_eq!(net(&mut tenant).await, (-20.0, Some(ResultWord::TooEarly)));
    for person in &mut people[..40] {
        tenant.event(person, "leaving", 0.0);
    }
    assert_eq!(net(&mut tenant).await, (-4_020.0, Some(ResultWord::Worse)));
}

#[tokio::test]
async fn a_cost_after_the_outcome_window_is_reported_but_not_set_against_the_gains() {
    let mut tenant = tenant(UNIVERSAL);
    for mut person in sides(&mut tenant, 4).into_iter().flatten() {
        for (round, at) in [(1, 1.0), (2, 40.0)] {
            tenant.now = day(at);
            tenant.run(&mut person, round);
        }
    }
    let report = tenant.report(Offer, "alpha").await;
    let treated = group(&report, "optimised");
    assert_eq!((treated.cost, treated.net_value.as_ref().map(|net| net.costs)), (4.0, Some(2.0)));
    assert_eq!(tenant.kpis(KpisBy::Origin).await.1[0].cost, Some(4.0));
}

#[tokio::test]
async fn net_value_is_gains_minus_churn_minus_costs() {
    let mut tenant = tenant(UNIVERSAL);
    tenant.has_receipts = false;
    let [treated, control] = sides(&mut tenant, 40);
    for (n, mut person) in treated.into_iter().enumerate() {
        let contact = tenant.run(&mut person, 1).expect("a message");
        // The young accept, with no receipt before. Half of the others get the message.
        let receipts: &[_] = [&[Accepted, Sent][..], &[Sent], &[Accepted], &[Delivered, Sent]][n % 4];
        receipts.iter().for_each(|kind| tenant.receipt(&mut person, &contact, *kind));
        if n % 2 == 0 {
            tenant.event(&mut person, "purchase", 60.0);
        } else if n < 4 {
            tenant.event(&mut person, "leaving", 0.0);
        }
    }
    for (n, mut person) in control.into_iter().enumerate() {
        assert_eq!(tenant.run(&mut person, 1), None);
        if n == 1 {
            tenant.event(&mut person, "leaving", 0.0);
        }
    }
    for (kind, id) in [(Offer, "alpha"), (Campaign, "weekly"), (Experiment, "control")] {
        let report = tenant.report(kind, id).await;
        let treated = group(&report, "optimised");
        let net = treated.net_value.as_ref().expect("a net value");
        assert_eq!([net.gains, net.losses, net.costs], [600.0, 100.0, 60.0], "{id}");
        assert_near(net.total, 440.0);
        // Each customer's own net value: 20 of 27.5, 2 of -100.5 and 18 of -0.5, against one of -100.
        // Their pooled variance exceeds that within the groups.
        let pooled_variance: f64 = (45_330.0 - 240.0 * 240.0 / 80.0) / 79.0;
        let error = (pooled_variance / 20.0).sqrt();
        assert_near(net.high - net.total, 40.0 * playbook::statistics::Z_95 * error);
        assert_eq!(
            (report.currency.as_deref(), net.per_customer.unit.as_deref()),
            (Some("EUR"), Some("EUR"))
        );
        assert_near(treated.cost_per_acquired_customer, 3.0);
        assert_near(treated.outcomes["purchase"].cost_per_incremental_customer, 3.0);
        assert_near(treated.delivery_rate.map(|it| it.rate), 0.75);
        assert_near(treated.open_rate.map(|it| it.rate), 20.0 / 30.0);
        let young = &report.segments["young"][0];
        assert_eq!((young.customers, young.outcomes["purchase"].lift), (20, Some(1.0)));
        assert_eq!(young.outcomes["leaving"].lift, Some(0.0));
    }
    let (total, _) = tenant.kpis(KpisBy::Channel).await;
    assert_eq!((total.sent, total.delivered, total.opened, total.cost), (40, 30, 20, Some(60.0)));
    assert!(!tenant.days().await.total.withheld.contains_key("silence"), "they were sent");
}

#[tokio::test]
async fn scores_are_of_respondents_and_kpis_are_never_added() {
    let mut tenant = tenant("");
    for (n, answers) in [&[10.0][..], &[], &[]].into_iter().enumerate() {
        let mut person = tenant.person(&format!("c{n}"), 30);
        let logged = tenant.visit(&mut person, "app");
        assert!(tenant.respond(&mut person, &logged, Accepted, None));
        answers.iter().for_each(|answer| drop(tenant.event(&mut person, "nps", *answer)));
    }
    let nps = |report: &ResultsAnswer| report.groups[0].outcomes["nps"].money.clone().expect("a score");
    let score = nps(&tenant.report(Offer, "alpha").await);
    assert_eq!((score.mean, score.unit.as_deref()), (100.0, Some("nps")));
    tenant.active = active(&PLAYBOOK.replace("active: clv", "active: contracts"));
    let mut person = tenant.person("twice", 30);
    let logged = tenant.visit(&mut person, "app");
    tenant.respond(&mut person, &logged, Accepted, None);
    tenant.event(&mut person, "nps", 0.0);
    tenant.event(&mut person, "nps", 8.0);
    let report = tenant.report(Offer, "alpha").await;
    assert_near(nps(&report).mean, (100.0 - 50.0) / 2.0);
    let shown = &report.groups[0];
    assert_eq!((shown.value, shown.values["clv"], shown.values["contracts"]), (1.0, 300.0, 1.0));
    let (_, channels) = tenant.kpis(KpisBy::Channel).await;
    assert_eq!((&*channels[0].id, channels[0].accepted), ("app", 4));
}

#[tokio::test]
async fn each_round_is_an_exposure_and_an_outcome_counts_in_one() {
    let mut tenant = tenant(UNIVERSAL);
    let mut child = tenant.person("child", 10);
    tenant.run(&mut child, 1);
    for mut person in sides(&mut tenant, 2).into_iter().flatten() {
        tenant.now = day(1.0);
        tenant.run(&mut person, 1).iter().for_each(|contact| tenant.receipt(&mut person, contact, Rejected));
        tenant.now = day(8.0);
        assert_eq!(tenant.run(&mut person, 2), None);
        tenant.event(&mut person, "purchase", 1.0);
        tenant.event_at(&mut person, "purchase", Value::Number(10.0), day(7.0));
    }
    let report = tenant.report(Campaign, "weekly").await;
    assert_eq!(customers(&report), [("optimised", 4), ("control", 4)]);
    assert!(report.groups.iter().all(|group| group.outcomes["purchase"].amount == Some(22.0)), "{report:#?}");
    let second = ResultsQuery { from: Some("2026-01-09".into()), ..ResultsQuery::default() };
    assert_eq!(
        tenant.report_for(Campaign, "weekly", &second).await.groups[0].outcomes["purchase"].amount,
        Some(2.0)
    );
}

#[tokio::test]
async fn the_programme_counts_all_assigned_customers_by_calendar_period() {
    let mut tenant = tenant(UNIVERSAL);
    let [mut treated, _] = sides(&mut tenant, 4);
    for (at, amount) in [(5.0, 1.0), (40.0, 10.0), (41.0, 100.0)] {
        tenant.now = day(at);
        tenant.event(&mut treated[0], "purchase", amount);
    }
    for (from, to, period, events, amount) in [
        ("2026-01-03", "2026-01-04", "2026-01-01 2026-01-31", 1, 1.0),
        ("2026-02-01", "2026-02-28", "2026-02-01 2026-02-28", 2, 110.0),
        ("2026-01-01", "2026-02-28", "2026-01-01 2026-03-31", 3, 111.0),
    ] {
        let query = ResultsQuery { from: Some(from.into()), to: Some(to.into()), ..ResultsQuery::default() };
        let report = tenant.report_for(Experiment, "control", &query).await;
        assert_eq!(customers(&report), [("optimised", 4), ("control", 4)]);
        assert_eq!([report.from.clone(), report.to.clone()].map(Option::unwrap_or_default).join(" "), period);
        let purchase = &report.groups[0].outcomes["purchase"];
        assert_eq!(
            (purchase.count, purchase.events, purchase.amount, purchase.lift),
            (1, events, Some(amount), Some(0.25))
        );
    }
}

#[tokio::test]
async fn the_overview_finds_a_known_effect_in_one_month_and_none_in_the_next() {
    let mut tenant = tenant(UNIVERSAL);
    let [mut treated, mut control] = sides(&mut tenant, 40);
    // January: 30 treated customers buy, 2 of them leave, and 12 of the control group.
    tenant.now = day(20.0);
    for (n, person) in treated.iter_mut().enumerate() {
        let contact = tenant.run(person, 1).expect("a message");
        if n < 30 {
            tenant.receipt(person, &contact, Accepted);
            tenant.event(person, "purchase", 60.0);
        }
    }
    for person in treated[..2].iter_mut().chain(&mut control[..12]) {
        tenant.event(person, "leaving", 0.0);
    }
    tenant.consent(&mut treated[39], &["marketing", "profiling"], ConsentState::Withdrawn);
    // February: both sides do the same, and a withdrawal of January is imported.
    tenant.now = day(35.0);
    for person in treated[10..20].iter_mut().chain(&mut control[20..30]) {
        tenant.event(person, "purchase", 60.0);
    }
    let late = ConsentRecord { at: day(10.0), ..tenant.record("marketing", ConsentState::Withdrawn) };
    tenant.apply(&mut treated[38], &Command::PutConsents(vec![late]));
    // The repeat of a withdrawal is no opt-out either, although the grant after it emits its fact.
    tenant.consent(&mut treated[39], &["marketing"], ConsentState::Withdrawn);
    tenant.now = tenant.now.plus_ms(1_000);
    tenant.consent(&mut treated[39], &["marketing"], ConsentState::Granted);

    let january = tenant.overview("2026-01").await.expect("a month");
    let effect = january.current.programme.as_ref().expect("two sides");
    let net = effect.net_value.as_ref().expect("a net value");
    assert_eq!([net.gains, net.losses, net.costs], [900.0, -1_000.0, 80.0]);
    assert_near(net.total, 1_820.0);
    assert_eq!((net.per_customer.verdict, net.low > 0.0), (Some(ResultWord::Better), true));
    let churn = effect.churn_avoided.expect("a churn outcome");
    assert_near(churn.total, 10.0);
    assert!(0.0 < churn.low && churn.low < 10.0 && 10.0 < churn.high, "{churn:?}");
    assert_eq!(january.churn_outcome.as_deref(), Some("leaving"));
    let activity = &january.current.activity;
    assert_eq!((activity.acceptance_rate.rate, activity.cost, activity.opt_outs), (0.75, Some(80.0), 1));
    assert_eq!(["purchase", "leaving"].map(|id| activity.outcomes[id].worth), [Some(900.0), Some(-1_400.0)]);
    assert!(!january.is_running && january.previous.programme.is_none());

    let february = tenant.overview("2026-02").await.expect("a month");
    let net = february.current.programme.and_then(|effect| effect.net_value).expect("a net value");
    assert_near(net.total, 0.0);
    assert!(net.low < 0.0 && 0.0 < net.high && net.per_customer.verdict == Some(ResultWord::TooEarly));
    assert_eq!(february.current.activity.opt_outs, 0);
    assert_eq!((&*february.current.to, &*february.previous.to), ("2026-02-05", "2026-01-05"));
    assert_eq!(february.previous.activity.accepted, 0, "as many days of the month before");
    assert_near(february.previous.programme.and_then(|effect| Some(effect.net_value?.total)), 1_820.0);
    assert_eq!(Vec::from_iter(february.months.iter().map(|month| &*month.period)), ["2026-01", "2026-02"]);

    for (period, before) in [("2026-Q1", "2025-Q4"), ("2026", "2025"), ("0000", "-001")] {
        assert_eq!(tenant.overview(period).await.expect("a period").previous.period, before);
    }
    for (period, error) in [("2026-03", "has not begun"), ("2026-13", "must be"), ("20é6", "must be")] {
        assert!(tenant.overview(period).await.is_err_and(|problem| problem.contains(error)), "{period}");
    }
}

const BONUS: &str = "orders: [{id: bonus, to: crm, done_when: taken}]
use_cases: [{id: loyalty, stage: scale}]
journeys:
  - id: thanks
    use_case: loyalty
    entry: {on: recharge}
    steps:
      - {id: confirm, message: {channel: sms, purpose: service, content: {text: Recharged}}, then: tell}
      - {id: tell, message: {channel: sms, purpose: marketing, content: {text: A bonus}}, then: pause, else: pause}
      - {id: pause, wait: {for: 1d}, then: give}
      - {id: give, order: bonus, then: end, else: none}
      - {id: none, exit: no-bonus}
";

#[tokio::test]
async fn control_group_gets_a_journeys_promises_but_not_its_marketing() {
    // The purposes of its messages, and how many orders there are.
    let walk = |tenant: &mut Tenant, person: &mut Person, then: &str| {
        tenant.now = day(1.0);
        let sent = tenant.event(person, "recharge", 0.0).effects.dispatches;
        (tenant.now, tenant.active) = (day(3.0), active(&format!("{PLAYBOOK}{BONUS}{then}")));
        let orders = tenant.apply(person, &Command::Timer(tenant.now)).effects.orders.len().min(1);
        (Vec::from_iter(sent.iter().map(|message| message.purpose.to_string())).join(" "), orders)
    };
    for scope in ["", ", match: \"c.purpose == 'marketing'\"", ", use_case: loyalty"] {
        let holdout = format!("holdouts: [{{id: control, share: 0.5, salt: u{scope}}}]");
        let mut tenant = tenant(&format!("{BONUS}{holdout}"));
        let [mut treated, mut control] = sides(&mut tenant, 2);
        assert_eq!(walk(&mut tenant, &mut treated[0], &holdout), ("service marketing".into(), 1), "{scope}");
        assert_eq!(walk(&mut tenant, &mut control[0], &holdout), ("service".into(), 0), "{scope}");
        assert_eq!(customers(&tenant.report(Journey, "thanks").await), [("optimised", 1), ("control", 1)]);
        tenant.active = active(&format!("{PLAYBOOK}{BONUS}"));
        assert_eq!(walk(&mut tenant, &mut control[1], &holdout), ("service marketing".into(), 1), "{scope}");
    }
}

#[tokio::test]
async fn a_journeys_holdout_has_the_net_value_of_the_journeys_report() {
    let mut tenant = tenant(
        "journeys: [{id: push, entry: {on: recharge}, steps: [{id: offer, offer: alpha, send: sms}]}]
holdouts: [{id: own, share: 0.5, salt: u, match: \"c.journey == 'push'\"}]",
    );
    for mut person in sides(&mut tenant, 4).into_iter().flatten() {
        tenant.now = day(1.0);
        tenant.event(&mut person, "recharge", 0.0);
        let sent = tenant.apply(&mut person, &Command::Timer(tenant.now)).effects.dispatches;
        tenant.now = day(2.0);
        for message in &sent {
            tenant.receipt(&mut person, &message.contact_id, Accepted);
            tenant.event(&mut person, "purchase", 20.0);
        }
    }
    for (kind, id) in [(Journey, "push"), (Experiment, "own")] {
        let report = tenant.report(kind, id).await;
        let net = group(&report, "optimised").net_value.as_ref().expect("a net value");
        assert_near(net.costs, 4.0 * 2.5);
        assert_near(net.total, 4.0 * (10.0 - 2.5));
    }
}

const WORDING: &str = "experiments: [{id: e, salt: e, arms: [{id: a, share: 0.5}, {id: b, share: 0.5, content: {alpha: {app: {text: 'At {{ t.age }}'}}}}]}]";

#[tokio::test]
async fn a_test_of_texts_counts_who_reaches_the_offer_and_a_merged_customer_once() {
    let mut tenant = tenant(WORDING);
    for n in 0..10 {
        let [mut child, mut visitor, mut adult] = [("child", 10), ("visitor", 30), ("adult", 30)]
            .map(|(id, age)| tenant.person(&format!("{id}{n}"), age));
        tenant.visit(&mut child, "app");
        for person in [&mut visitor, &mut adult] {
            let decision = tenant.visit(person, "app").decision;
            let expected =
                if &*decision.experiment.as_ref().expect("an arm").arm == "b" { "At 30" } else { "Plain" };
            assert_eq!(decision.items[0].content.at("text").and_then(Value::as_text), Some(expected));
            tenant.event(person, "purchase", 5.0);
        }
        tenant.merge(&mut adult, &visitor);
    }
    let report = tenant.report(Experiment, "e").await;
    assert_eq!(report.groups.iter().map(|group| group.customers).sum::<u64>(), 10);
    for purchase in report.groups.iter().map(|group| &group.outcomes["purchase"]) {
        let money = purchase.money.as_ref().expect("an amount");
        assert_eq!((purchase.rate, money.mean, money.error), (1.0, 10.0, 0.0));
    }
}

#[test]
fn faulty_keys_of_an_experiment_are_refused_with_their_fix() {
    for (from, to, expected) in [
        ("salt: e", "salt: e, guardrails: [leavin]", "did you mean leaving?"),
        ("salt: e", "salt: e, margin: 5", "margin"),
        ("salt: e", "salt: e, kpi: leaving, measure: amount", "its kpi has none"),
        ("{alpha:", "{alpa:", "did you mean alpha?"),
        ("{app:", "{ap:", "did you mean app?"),
        ("t.age", "t.aeg", "aeg"),
        ("{app: {text: 'At {{ t.age }}'}}", "Hello", "a map by channel"),
    ] {
        let files = [("p.yaml".to_owned(), format!("{PLAYBOOK}{}", WORDING.replace(from, to)))];
        let errors = compiler::compile::compile(&files, &playbook::Dictionary::default()).err();
        let errors = String::from_iter(errors.iter().flatten().map(ToString::to_string));
        assert!(errors.contains(expected), "{to}: {errors}");
    }
}

#[tokio::test]
async fn agents_feedback_is_reported_by_offer_and_reason() {
    let mut tenant = tenant("");
    let feedback_cases = [
        (Accepted, None),
        (Rejected, None),
        (Rejected, Some("not_relevant")),
        (Rejected, Some("not_relevant")),
        (Rejected, Some("Call 555 0100")),
    ];
    for (n, (kind, reason)) in feedback_cases.into_iter().enumerate() {
        let mut person = tenant.person(&format!("c{n}"), 30);
        let logged = tenant.visit(&mut person, "desk");
        tenant.respond(&mut person, &logged, kind, reason);
    }
    let alpha = &feedback(&tenant.days().await.total)["alpha"];
    assert_eq!((alpha.followed, alpha.dismissed, alpha.follow_rate.rate), (2, 3, 0.4));
    assert_eq!(alpha.reasons, [("not_relevant".to_owned(), 2), ("other".to_owned(), 1)].into());
}

#[tokio::test]
async fn counts_of_the_earlier_rule_stay_readable_and_are_marked() {
    let mut tenant = tenant("");
    let fields = [
        ("kind", "offer"),
        ("id", "alpha"),
        ("group", "optimised"),
        ("channel", "app"),
        ("day", "2025-12-01"),
        ("what", "customers"),
    ];
    let count = fields.into_iter().fold(FactFields::new(), |count, (name, text)| count.with(name, text));
    let fact = Fact {
        kind: FactKind::Decision,
        at: day(-31.0),
        body: FactFields::new(),
        personal: FactFields::new(),
    };
    let (body, personal) = encode(&[fact.with_counts(vec![count])]);
    let place = FactOffset { at_us: day(-31.0).ms() * 1_000, log: 0 };
    let earlier = StoredFacts { offset: place, customer: None, personal: personal.into(), body: body.into() };
    tenant.store.restore_facts(vec![earlier]).await.expect("a store");
    let mut person = tenant.person("new", 30);
    tenant.visit(&mut person, "app");
    for (legacy, expected) in [(None, (2, true)), (Some(true), (1, true)), (Some(false), (1, false))] {
        let report =
            tenant.report_for(Offer, "alpha", &ResultsQuery { legacy, ..ResultsQuery::default() }).await;
        assert_eq!((report.groups[0].customers, report.legacy), expected);
        assert_eq!(report.told[0].contains("earlier exposure rule"), report.legacy);
    }
}

#[test]
fn a_backtest_shows_the_edit_alone() {
    let playbook = PLAYBOOK.replace("start: 0, steady: 0", "start: 0.5, steady: 0.5");
    let mut tenant = Tenant::new(&playbook);
    let mut log = Vec::new();
    for n in 0..40 {
        let mut person = tenant.person(&format!("c{n}"), 30);
        log.extend([(); 2].map(|()| (person.id.clone(), tenant.visit(&mut person, "app"))));
    }
    let backtest = |candidate: &str| {
        let mut backtest = Backtest::new(active(&playbook), active(candidate), Revision::R3);
        for (n, (id, logged)) in log.iter().enumerate() {
            backtest.add(id, logged, n % 3 == 0).expect("readable");
        }
        backtest.result()
    };
    // Another id, and the same rules.
    let unchanged = backtest(&playbook.replace("t.age < 30", "t.age < 31"));
    assert_eq!((unchanged.decisions, unchanged.changed), (80, 0));
    assert_eq!([unchanged.acceptance, unchanged.value].map(|it| it.map(|it| it.gain.value)), [Some(0.0); 2]);
    assert!(backtest(&playbook.replace("id: beta,", "id: beta, lever: 300,")).changed > 0);
    assert_eq!(backtest(&playbook.replace("active: clv", "active: contracts")).value, None, "another unit");
}

#[tokio::test]
async fn the_interval_of_a_score_stays_within_what_is_possible() {
    let mut tenant = tenant(UNIVERSAL);
    for (people, usual) in sides(&mut tenant, 40).into_iter().zip([10.0, 0.0]) {
        for (n, mut person) in people.into_iter().enumerate() {
            tenant.visit(&mut person, "app");
            tenant.event(&mut person, "nps", if n == 0 { 7.0 } else { usual });
        }
    }
    let report = tenant.report(Offer, "alpha").await;
    let score = group(&report, "optimised").outcomes["nps"].money.as_ref().expect("a score");
    assert_near(score.lift, 195.0);
    assert_eq!(score.high, Some(200.0));
}

#[tokio::test]
async fn a_recurring_run_has_the_variance_of_its_customers_totals() {
    const ROUNDS: usize = 6;
    let mut tenant = tenant(UNIVERSAL);
    let [mut treated, _] = sides(&mut tenant, 12);
    let amount = |customer: usize, round: usize| ((customer * 7 + round * round) % 5 + customer % 3) as f64;
    for round in 0..ROUNDS {
        tenant.now = day(1.0 + 7.0 * round as f64);
        for (customer, person) in treated.iter_mut().enumerate() {
            tenant.run(person, round as u32 + 1);
            tenant.event(person, "purchase", amount(customer, round));
        }
    }
    let report = tenant.report(Campaign, "weekly").await;
    let money = report.groups[0].outcomes["purchase"].money.clone().expect("amounts");
    let residual = |customer| (0..ROUNDS).map(|round| amount(customer, round) - money.mean).sum::<f64>();
    let clustered_error = (0..12).map(|customer| residual(customer).powi(2)).sum::<f64>().sqrt() / 72.0;
    assert_eq!(report.groups[0].customers, 72);
    assert!((money.error / clustered_error - 1.0).abs() < 0.01, "{} for {clustered_error}", money.error);
}

#[tokio::test]
#[ignore = "long"]
async fn a_weekly_lift_from_5_to_9_percent_is_decided_within_twelve_weeks() {
    let mut tenant = tenant(UNIVERSAL);
    let mut groups = sides(&mut tenant, 300);
    let mut rng = playbook::base::splitmix::SplitMix64::new(1);
    for round in 1..=12 {
        tenant.now = day(7.0 * f64::from(round));
        for (people, rate) in groups.iter_mut().zip([0.09, 0.05]) {
            for person in people {
                tenant.run(person, round);
                if rng.random_bool(rate) {
                    tenant.event(person, "purchase", 10.0);
                }
            }
        }
    }
    let report = tenant.report(Campaign, "weekly").await;
    assert_eq!(report.groups[0].outcomes["purchase"].verdict, Some(ResultWord::Better), "{:#?}", report.told);
}

#[tokio::test]
async fn a_finished_run_without_a_verdict_shows_its_detectable_effect() {
    let mut tenant = tenant(UNIVERSAL);
    for (n, mut person) in sides(&mut tenant, 10).into_iter().flatten().enumerate() {
        tenant.run(&mut person, 1);
        tenant.event(&mut person, "purchase", 1_000.0 + (n % 10) as f64);
    }
    for (at, is_closed) in [(30.5, false), (31.5, true)] {
        tenant.now = day(at);
        let summary = tenant.report(Campaign, "weekly").await.told.join("\n");
        let net_value = summary.lines().find(|line| line.contains("net incremental")).expect("a net value");
        assert_eq!(
            net_value.contains("inconclusive; the minimum detectable effect is"),
            is_closed,
            "{summary}"
        );
        assert_eq!(summary.contains("too early"), !is_closed, "{summary}");
    }
}

#[tokio::test]
async fn rates_compare_the_same_contacts_and_daily_counts_stay() {
    let mut tenant = tenant("");
    let [mut ann, mut bob, mut cem] = ["ann", "bob", "cem"].map(|id| tenant.person(id, 30));
    let logged = tenant.visit(&mut cem, "app");
    let second_offer = Response {
        contact_id: None,
        decision_id: Some(logged.decision.decision_id.clone()),
        offer: Some("beta".into()),
        shown: Some(vec!["alpha".into(), "beta".into()]),
        presentation: Some(Presentation::from(&logged)),
        ..Response::to_contact("", Accepted, tenant.now)
    };
    tenant.apply(&mut cem, &Command::Respond(second_offer));
    let sent = tenant.run(&mut ann, 1).expect("a message");
    tenant.has_receipts = false;
    let unsent = tenant.run(&mut bob, 1).expect("a message");
    tenant.receipt(&mut bob, &unsent, Failed);
    tenant.now = day(1.5);
    tenant.receipt(&mut ann, &sent, Accepted);

    let (total, days) = tenant.kpis(KpisBy::Day).await;
    let daily = days.iter().map(|day| [day.offered, day.sent, day.delivered, day.accepted]);
    assert_eq!(Vec::from_iter(daily), [[3, 1, 0, 1], [0, 0, 1, 1]]);
    let funnels =
        days.iter().map(|day| day.funnel).map(|day| [day.impressions, day.sent, day.delivered, day.accepted]);
    assert_eq!(Vec::from_iter(funnels), [[2, 1, 1, 1], [0; 4]]);
    assert_near(total.acceptance_rate.rate, 0.5);
    let beta = tenant.kpis(KpisBy::Offer).await.1.remove(1);
    assert_eq!((beta.accepted, beta.acceptance_rate.rate), (1, 0.0));
}
