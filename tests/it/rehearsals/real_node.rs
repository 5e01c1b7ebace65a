//! A node under the test clock lives through the days of a rehearsal, and its reports must have the same counts.

use super::{LAST_DAY, LIVE_DAYS, Operator, PLAYBOOK, figure, number, time};
use crate::harness::{Client, until};
use crate::scenarios::real_node::finish_scans;
use node::NodeOptions;
use node::harness::{Site, test_options};
use playbook::base::timestamp::HOUR_MS;
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const JOURNEYS: [&str; 3] = ["stretch", "thanks", "win-back"];
/// The hours of rounds.
const SCAN_HOURS: [i64; 2] = [6, 10];
/// Those of recharges, and the end of quiet hours. Every timer is due at one of these, or of the rounds'.
const OTHER_HOURS: [i64; 4] = [7, 8, 12, 22];

#[test]
fn a_rehearsal_of_everybody_counts_what_a_node_does() {
    compare(0);
}

#[test]
fn a_rehearsal_with_late_files_counts_what_a_node_does() {
    compare(48);
}

fn compare(delay_hours: i64) {
    let operator = Operator::new(80);
    let report = operator
        .rehearse(&format!("--customers customers.csv --consents consents.csv --delay {delay_hours}h"));
    assert_eq!(report["until"], LAST_DAY);

    let options = NodeOptions { shard_count: 1, thread_count: 1, ..test_options() };
    let site = Site::new(time(0, 0), options).with_playbook(PLAYBOOK);
    let cluster = site.start(1);
    let client = Client::new(&format!("http://{}", cluster.nodes[0].address()));
    until("the node to be ready", || (client.get("/readyz").status == 200).then_some(()));
    let as_of = format!("tags customers.csv --as-of {}", time(0, 0));
    for file in ["consents consents.csv", &as_of, "events history.csv --history"] {
        operator.run(&format!("import {file} --server {}", client.server())).assert_success();
    }

    let hours = BTreeSet::from_iter(SCAN_HOURS.into_iter().chain(OTHER_HOURS));
    let mut now = time(0, 0);
    for (day, hour) in (0..LIVE_DAYS).flat_map(|day| hours.iter().map(move |hour| (day, *hour))) {
        site.clock.advance(Duration::from_millis(time(day, hour).since_ms(now).unsigned_abs()));
        now = time(day, hour);
        cluster.settle().expect("timers fire");
        if SCAN_HOURS.contains(&hour) {
            finish_scans(&cluster, &client);
        }

        let happened_at = now.plus_ms(-delay_hours * HOUR_MS);
        let table = operator.table(|at| at == happened_at && at >= time(0, 0));
        if table.lines().count() > 1 {
            client.send("POST", "/v1/imports/events", &[("content-type", "text/csv")], table.as_bytes()).ok();
            cluster.settle().expect("messages leave");
        }
    }
    cluster.catch_up().expect("facts are counted");

    let real = JOURNEYS.map(|journey| counts_of_node(&client, journey));
    assert_eq!(JOURNEYS.map(|journey| counts_of_rehearsal(&report, journey)), real);
    let kinds = BTreeSet::from_iter(real.iter().flat_map(BTreeMap::keys).map(String::as_str));
    let expected = [
        "missed_entries/entered_before",
        "withheld_texts/holdout",
        "withheld_texts/no_address",
        "targets_met",
    ];
    assert!(
        expected.iter().all(|kind| kinds.contains(kind)),
        "the playbook must exercise more than {kinds:?}"
    );

    // A node does not report an order step's refusals, but its equal rewards show that the budget has ended there too.
    assert!(
        number(&figure(&report, "journey:thanks", "refused_rewards")["by"]["order_budget"]["value"]) > 0.0
    );

    let month = client.get("/v1/stages").ok()["months"].as_array().and_then(|months| months.last().cloned());
    let last = report["stages"].as_array().and_then(|days| days.last()).expect("stages are counted");
    let stages = ["active", "dormant"].map(|stage| number(&last["customers"][stage]) as u64);
    assert_eq!(
        month.map(|month| json!([month["counted_on"], month["customers"]])),
        Some(json!([last["day"], stages]))
    );
    drop(client);
    cluster.stop().expect("the node stops");
}

/// Those that are not zero, by measure and reason.
fn counts_of_rehearsal(report: &Json, journey: &str) -> BTreeMap<String, f64> {
    let figure = |measure| figure(report, &format!("journey:{journey}"), measure);
    let mut counts = BTreeMap::new();
    for measure in ["entries", "texts", "targets_met", "rewards", "text_cost", "cost"] {
        counts.insert(measure.to_owned(), number(&figure(measure)["value"]));
    }
    for measure in ["missed_entries", "withheld_texts", "abandoned_texts"] {
        let reasons = figure(measure)["by"].as_object().into_iter().flatten();
        counts.extend(reasons.map(|(code, part)| (format!("{measure}/{code}"), number(&part["value"]))));
    }
    counts.retain(|_, count| *count != 0.0);
    counts
}

fn counts_of_node(client: &Client, journey: &str) -> BTreeMap<String, f64> {
    let report = client.get(&format!("/v1/journeys/{journey}/messages")).ok();
    let mut counts = BTreeMap::<String, f64>::new();
    let mut add = |measure: &str, json: &Json| match json.as_object() {
        Some(codes) => {
            counts.extend(codes.iter().map(|(code, count)| (format!("{measure}/{code}"), number(count))));
        }
        None => *counts.entry(measure.to_owned()).or_default() += json.as_f64().unwrap_or(0.0),
    };

    // Each journey has one step. One that orders has no messages, so its counts come from the figures by origin.
    let origins = client.get("/v1/kpis?by=origin").ok();
    let mut rows = origins["items"].as_array().into_iter().flatten();
    let ordered = rows.find(|row| row["id"] == format!("journey:{journey}/gift"));
    let messages = ordered.unwrap_or(&report["steps"][0]["messages"]);
    report["reached"].as_object().into_iter().flatten().for_each(|(_, count)| add("entries", count));
    add("missed_entries", &report["missed"]);
    let names = [
        ("texts", "sent"),
        ("withheld_texts", "withheld"),
        ("abandoned_texts", "not_sent"),
        ("targets_met", "accepted"),
        ("rewards", "orders"),
        ("text_cost", "message_cost"),
        ("cost", "cost"),
    ];
    for (measure, field) in names {
        add(measure, &messages[field]);
    }
    counts.retain(|_, count| *count != 0.0);
    counts
}
