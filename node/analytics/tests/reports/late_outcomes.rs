//! Outcomes and goals that arrive late count as if they had been on time.

use crate::known_answers::PLAYBOOK;
use crate::tenant::{Tenant, day, group};
use engine::journeys::entry::RunEntry;
use engine::state::measurement::results::ReportKind::{Campaign, Journey};
use engine::turn::Command;
use node_api::report::{OutcomeAnswer, ResultsQuery};
use playbook::Value;
use playbook::base::origin::RunRound;

const ROUNDS: u32 = 42;

/// The purchases of a daily run, in all and from its fifteenth day on, if they arrive after so many rounds.
async fn purchases_with_delay(delay: u32) -> [OutcomeAnswer; 2] {
    let mut tenant = Tenant::new(&format!("{PLAYBOOK}holdouts: [{{id: control, share: 0.5, salt: u}}]"));
    let mut people = Vec::from_iter((0..12).map(|number| tenant.person(&format!("c{number}"), 30)));
    for round in 1..=ROUNDS + delay {
        tenant.now = day(round.into());
        for person in &mut people {
            tenant.run(person, round);
        }

        tenant.now = day(f64::from(round) + 0.6);
        let Some(bought_in) = round.checked_sub(delay).filter(|bought_in| *bought_in > 0) else { continue };
        for (person, every) in people.iter_mut().zip((1..=4).cycle()) {
            if bought_in.is_multiple_of(every) {
                tenant.event_at(
                    person,
                    "purchase",
                    Value::Number(every.into()),
                    day(f64::from(bought_in) + 0.5),
                );
            }
        }
    }
    // Every delay has the same rounds.
    for round in ROUNDS + delay + 1..=ROUNDS + 35 {
        tenant.now = day(round.into());
        for person in &mut people {
            tenant.run(person, round);
        }
    }

    let later = ResultsQuery { from: Some("2026-01-16".into()), ..ResultsQuery::default() };
    let reports =
        [tenant.report(Campaign, "weekly").await, tenant.report_for(Campaign, "weekly", &later).await];
    reports.map(|report| group(&report, "optimised").outcomes["purchase"].clone())
}

#[tokio::test]
async fn a_daily_run_counts_late_purchases_in_their_rounds() {
    let figures = |outcome: &OutcomeAnswer| (outcome.count, outcome.events, outcome.amount);
    let on_time = purchases_with_delay(0).await;
    assert!(on_time[0].events > on_time[1].events && on_time[1].events > 0, "{on_time:?}");

    for delay in [7, 35] {
        let late = purchases_with_delay(delay).await;
        assert_eq!(late.each_ref().map(figures), on_time.each_ref().map(figures), "{delay} days late");
        let [late_low, low] = [&late[0], &on_time[0]].map(|outcome| outcome.low.unwrap());
        assert!((late_low - low).abs() < 1e-6, "{late_low} for {low}, {delay} days late");
    }
}

const JOURNEYS: &str = r#"
tenant: {zone: UTC, currency: EUR}
tags: [{id: age, type: int}]
events: [{type: start, data: {x: number}}, {type: recharge, data: {x: number}}, {type: paid, data: {x: number}}]
outcomes: [{id: recharged, on: recharge}]
channels: {sms: {kind: file, path: sms}}
offers:
  - {id: bonus, value: {clv: 1}, content: {default: {text: Recharge}}, accepted_by: {event: recharge, within: 3d}}
journeys:
  - id: win-back
    entry: {on: start}
    exit_on: [{on: paid, goal: paid}]
    steps:
      - {id: offer, offer: bonus, send: sms, on_accept: won, on_ignore: {after: 3d, then: end}}
      - {id: won, goal: won, then: end}
explore: {start: 0, steady: 0, ramp: 1d}
"#;

#[tokio::test]
async fn a_goal_counts_once_if_its_event_happened_before_the_journey_ended() {
    for (kind, goal, latest) in [("recharge", "won", 9.0), ("paid", "paid", 39.0)] {
        for (happened, arrived, expected) in [(3.9, 4.5, 1), (3.9, latest, 1), (4.2, 4.5, 0), (0.5, 4.5, 0)] {
            let mut tenant = Tenant::new(JOURNEYS);
            let mut person = tenant.person("ann", 30);
            tenant.now = day(1.0);
            tenant.event(&mut person, "start", 0.0);
            let sent = tenant.apply(&mut person, &Command::Timer(tenant.now)).effects.dispatches;
            assert_eq!(sent.len(), 1);
            tenant.now = day(4.1);
            tenant.apply(&mut person, &Command::Timer(tenant.now));

            tenant.now = day(arrived);
            for _ in 0..2 {
                tenant.event_at(&mut person, kind, Value::Number(5.0), day(happened));
            }
            let report = tenant.report(Journey, "win-back").await;
            let events = report.groups[0].goals.get(goal).map_or(0, |goal| goal.events);
            assert_eq!(events, expected, "{kind} of day {happened} on day {arrived}");
        }
    }
}

#[tokio::test]
async fn a_late_goal_counts_in_the_round_that_entered_the_customer() {
    let mut tenant = Tenant::new(JOURNEYS);
    let mut person = tenant.person("ann", 30);
    // The journey has one entry for each customer, so the later rounds only count them.
    for round in 1..=9 {
        tenant.now = day(round.into());
        let run = Some(RunRound { run: "weekly".into(), round });
        let entry = RunEntry { journey: "win-back".into(), since: tenant.now, run, control_buckets: 0 };
        tenant.apply(&mut person, &Command::EnterJourney(Box::new(entry)));
        tenant.apply(&mut person, &Command::Timer(tenant.now));
    }
    tenant.event_at(&mut person, "paid", Value::Number(5.0), day(2.5));

    let first_day =
        ResultsQuery { to: Some(day(1.0).to_string()[..10].to_owned()), ..ResultsQuery::default() };
    let report = tenant.report_for(Campaign, "weekly", &first_day).await;
    assert_eq!(report.groups[0].goals.get("paid").map(|goal| goal.events), Some(1));
}
