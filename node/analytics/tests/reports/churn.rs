//! Churn against a control group: a planted effect is found, and more events and turns alone are none.

use crate::tenant::{Person, Tenant, day, long_runs};
use engine::inputs::Turn;
use engine::profile::stage_rounds::StageRound;
use engine::state::Customer;
use engine::state::measurement::results::ReportKind;
use engine::turn::Command;
use node_api::report::{ResultWord, ResultsAnswer};
use playbook::Value;
use playbook::arms::is_in_holdout;
use playbook::base::version::ClusterVersion;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

const PLAYBOOK: &str = r#"
tags: [{id: age, type: int}, {id: last_at, type: time}, {id: stage, type: enum, values: [active, dormant]}]
events: [{type: recharge, updates: [{tag: last_at, last: event.time}]}, {type: opened}]
lifecycle:
  tag: stage
  stages: [active, dormant]
  moves:
    - {from: active, to: dormant, when: "days_since(t.last_at) >= 5"}
    - {from: dormant, to: active, when: "days_since(t.last_at) < 5"}
outcomes: [{id: lapsed, on_stage: dormant, better: less}]
holdouts: [{id: control, share: 0.5, salt: SALT}]
offers: [{id: tips, value: {clv: 1}}]
"#;
const CHURN: f64 = 0.3;

/// Uniform in `[0, 1)`.
fn chance(seed: u32, customer: usize, purpose: &str) -> f64 {
    (BuildHasherDefault::<DefaultHasher>::new().hash_one((seed, customer, purpose)) >> 11) as f64
        / (1_u64 << 53) as f64
}

/// Everybody recharges on day 0, and those who stay do so again on day 4. Treated customers churn `reduction` less. They also open
/// messages, and their recharges arrive at once, whereas half of the others' arrive after the round that misses them.
///
/// Returns the report, and the lapses by a recount.
async fn run(seed: u32, customers: usize, reduction: f64) -> (ResultsAnswer, u64) {
    let mut tenant = Tenant::new(&PLAYBOOK.replace("SALT", &format!("s{seed}")));
    let mut people = Vec::new();
    for number in 0..customers {
        let mut person = tenant.person(&format!("c{number}"), 40);
        tenant.event(&mut person, "recharge", 0.0);
        let is_treated = !is_in_holdout(&tenant.active.playbook.holdouts[0], person.id.as_str());
        let stays = chance(seed, number, "stays") >= CHURN - if is_treated { reduction } else { 0.0 };
        let arrival = if is_treated || chance(seed, number, "late") < 0.5 { 4 } else { 6 };
        people.push((person, is_treated, stays.then_some(arrival)));
    }

    for today in 4..=7 {
        for (person, is_treated, arrival) in &mut people {
            tenant.now = day(f64::from(today) + 0.25);
            scan(&mut tenant, person, f64::from(today));
            tenant.now = day(f64::from(today) + 0.75);
            if *arrival == Some(today) {
                tenant.event_at(person, "recharge", Value::Null, day(4.5));
            }
            if *is_treated {
                tenant.event(person, "opened", 0.0);
            }
        }
    }
    let lapses = people.iter().filter(|(.., arrival)| arrival.is_none()).count() as u64;
    (tenant.report(ReportKind::Experiment, "control").await, lapses)
}

fn scan(tenant: &mut Tenant, person: &mut Person, today: f64) {
    let round = StageRound { since: tenant.now, as_of: day(today), previous: Some(day(today - 1.0)) };
    let mut customer = Customer::decode(&person.id, &person.snapshot).expect("a snapshot");
    let turn = Turn::new(&tenant.active, tenant.now, ClusterVersion::active());
    if customer.plan_daily_work(360, round.since, Some(&round), turn).has_stage_turn {
        tenant.apply(person, &Command::MoveStage(round));
    }
}

/// Whether the interval covers the truth, and the verdict.
async fn judge(seed: u32, customers: usize, reduction: f64) -> (bool, Option<ResultWord>) {
    let (report, lapses) = run(seed, customers, reduction).await;
    let counted =
        report.groups.iter().filter_map(|group| group.outcomes.get("lapsed")).map(|lapsed| lapsed.events);
    assert_eq!(counted.sum::<u64>(), lapses, "seed {seed}");

    let treated = report
        .groups
        .iter()
        .find(|group| Some(&group.id) != report.against.as_ref())
        .expect("a treated group");
    let lapsed = &treated.outcomes["lapsed"];
    let [low, high] = lapsed.interval().expect("an interval");
    ((low..=high).contains(&-reduction), lapsed.verdict)
}

#[tokio::test]
async fn a_planted_reduction_of_churn_is_covered_by_its_interval() {
    assert_eq!(judge(1, 1_200, 0.15).await, (true, Some(ResultWord::Better)));
}

async fn check_placebos(runs: u32) {
    let mut wins = 0;
    for seed in 0..runs {
        wins += u32::from(judge(seed, 200, 0.0).await.1 == Some(ResultWord::Better));
    }
    println!("{wins} of {runs} placebos won");
    assert!(wins * 20 <= runs, "{wins} of {runs}");
}

#[tokio::test]
async fn a_placebo_that_causes_turns_wins_at_most_one_time_in_twenty() {
    check_placebos(20).await;
}

#[tokio::test]
#[ignore = "long"]
async fn many_placebos_of_churn_win_at_most_one_time_in_twenty() {
    check_placebos(long_runs()).await;
}
