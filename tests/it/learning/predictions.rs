//! `rapport learning predict`, on the files of a small prepaid operator.

use crate::harness::binary::run;
use crate::harness::{CommandOutput, command};
use playbook::Timestamp;
use playbook::base::timestamp::{DAY_MS, HOUR_MS};
use serde_json::{Value as Json, json};
use std::fs;
use tempfile::TempDir;
use tests::rng::Rng;

const CUSTOMERS: u64 = 500;
const DAYS: i64 = 30;

const PLAYBOOK: &str = r#"
tenant: {zone: Europe/Berlin}
tags:
  - {id: stage, type: enum, values: [active, dormant]}
  - {id: last_at, type: time}
  - {id: recency, type: number, formula: "days_since(t.last_at)"}
  - {id: count_7d, type: int}
  - {id: usual, type: number}
  - {id: sum_20d, type: number}
  - {id: total, type: number}
  - {id: crm_status, type: enum, values: [open, closed]}
  - {id: is_closed, type: bool, formula: "has(t.crm_status) && t.crm_status == 'closed'"}
  - {id: risk, type: number}
  - {id: spend, type: number}
events:
  - type: recharge
    data: {amount: number}
    updates:
      - {tag: last_at, last: event.time}
      - {tag: count_7d, sum: 1, days: 7}
      - {tag: usual, median: data.amount, window: 10d}
      - {tag: sum_20d, sum: data.amount, window: 20d}
      - {tag: total, add: data.amount}
lifecycle:
  tag: stage
  stages: [active, dormant]
  moves:
    - {from: active, to: dormant, when: "t.recency >= 10"}
    - {from: dormant, to: active, when: "t.recency < 10"}
outcomes:
  - {id: lapsed, on_stage: dormant, within: 10d}
  - {id: recharged, on: recharge, amount: data.amount, within: 10d}
models: [{id: risk, predicts: lapsed}, {id: spend, predicts: recharged, measure: amount}]
offers: [{id: tips, value: {clv: 1}}]
"#;

struct Operator {
    dir: TempDir,
    /// The days of each customer's recharges.
    days: Vec<Vec<i64>>,
}

/// Summer time ends on day 25.
fn noon(day: i64) -> Timestamp {
    Timestamp::parse("2025-10-01T00:00:00+02:00").expect("a time").plus_ms(day * DAY_MS + 12 * HOUR_MS)
}

impl Operator {
    /// Customers recharge in a rhythm of their own, and half of them stop on some day.
    fn new(day_count: i64) -> Operator {
        let mut rng = Rng::from_seed(1);
        let mut table = "id,subject,time,amount,type\n".to_owned();
        let mut days = Vec::new();
        for number in 0..CUSTOMERS {
            let (gap, amount) = ([2, 4, 9][number as usize % 3], 50 * rng.within(1, 8));
            let stops_on = (rng.below(2 * DAYS as u64) as i64).min(day_count);
            let own = Vec::from_iter((rng.below(gap) as i64..stops_on).step_by(gap as usize));
            table.extend(
                own.iter().map(|day| format!("{number}-{day},c{number},{},{amount},recharge\n", noon(*day))),
            );
            days.push(own);
        }

        let operator = Operator { dir: tempfile::tempdir().expect("a directory"), days };
        fs::create_dir(operator.dir.path().join("playbook")).expect("a folder");
        operator.write("playbook/playbook.yaml", PLAYBOOK);
        operator.write("recharges.csv", &table);
        operator
    }

    fn write(&self, name: &str, text: &str) {
        fs::write(self.dir.path().join(name), text).expect("written");
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.dir.path().join(name)).expect("readable")
    }

    fn predict(&self, args: &str) -> CommandOutput {
        let line = format!("learning predict playbook --events recharges.csv {args}");
        run(command().current_dir(&self.dir).args(line.split_whitespace()))
    }

    /// By a recount: the customers who are active at the start of this day, and those of them who lapse within ten days.
    fn lapses(&self, cut_off: i64, is_counted: impl Fn(usize) -> bool) -> [usize; 2] {
        let lapses = |(_, days): (usize, &Vec<i64>)| {
            let last = days.iter().rfind(|day| **day < cut_off).filter(|last| **last + 10 >= cut_off)?;
            Some(!days.iter().any(|day| (cut_off..=last + 10).contains(day)))
        };
        let active =
            Vec::from_iter(self.days.iter().enumerate().filter(|(ix, _)| is_counted(*ix)).filter_map(lapses));
        [active.len(), active.into_iter().filter(|lapses| *lapses).count()]
    }
}

fn ids(list: &Json) -> Vec<&str> {
    let mut ids =
        Vec::from_iter(list.as_array().into_iter().flatten().filter_map(|entry| entry["tag"].as_str()));
    ids.sort_unstable();
    ids
}

#[test]
fn history_files_give_trees_that_know_nothing_of_the_future() {
    let operator = Operator::new(DAYS);
    // These were given after the files' end, and one in ten has been withdrawn since.
    let mut consents = "customer,purpose,channel,state,at\n".to_owned();
    for number in 0..CUSTOMERS {
        let state = if number % 10 == 0 { "withdrawn" } else { "granted" };
        consents += &format!("c{number},profiling,any,{state},{}\n", noon(DAYS + 5));
    }
    operator.write("consents.csv", &consents);

    let args = "--consents consents.csv --scores scores.csv --json";
    let answer = operator.predict(args).assert_success().json();
    for prediction in answer["predictions"].as_array().unwrap() {
        assert_eq!(prediction["training"]["result"], "written", "{prediction}");
        assert_eq!(ids(&prediction["trees"]["importance"]), ["count_7d", "recency", "usual"]);
        assert_eq!(ids(&prediction["training"]["left_out"]), ["crm_status", "is_closed", "sum_20d", "total"]);
    }

    let check = &answer["predictions"][0]["trees"]["check"];
    let [active, lapsed] = operator.lapses(DAYS - 10, |number| number % 10 != 0);
    let rate: f64 = check["deciles"]
        .as_array()
        .unwrap()
        .iter()
        .map(|decile| decile["observed"].as_f64().unwrap() / 10.0)
        .sum();
    assert_eq!(check["customers"], json!(active));
    assert!(
        (rate - lapsed as f64 / active as f64).abs() < 0.005 && check["accuracy"].as_f64() > Some(0.75),
        "{check}"
    );

    let scores = operator.read("scores.csv");
    let with_risk = scores.lines().skip(1).filter(|line| !line.contains(",,")).count();
    assert_eq!(
        (scores.lines().next(), with_risk),
        (Some("customer,risk,spend"), operator.lapses(DAYS, |number| number % 10 != 0)[0])
    );

    let trees = operator.read("playbook/model-risk.yaml");
    let again = operator.predict(&format!("{args} --model risk")).assert_success().json();
    assert_eq!(again["predictions"][0]["training"]["result"], "active");
    assert_eq!(operator.read("playbook/model-risk.yaml"), trees);
}

#[test]
fn files_that_are_too_short_change_nothing_and_say_what_is_needed() {
    let operator = Operator::new(15);
    let output = operator.predict("--sample 200");
    assert_eq!(output.exit_code, 1);
    assert!(output.stdout.contains("needs two periods of 10 days"), "{}", output.stdout);
    assert!(output.stderr.contains("taken to consent to profiling"), "{}", output.stderr);
    assert_eq!(fs::read_dir(operator.dir.path().join("playbook")).unwrap().count(), 1);

    assert_eq!(operator.predict("--model unknown").exit_code, 2);
}
