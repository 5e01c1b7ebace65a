//! The life cycle's daily round on a node: daily files, missing and loading ones, and the report of stages.

use super::tenant::Tenant;
use crate::fixture::Setup;
use crate::{Json, RawClient, json};
use playbook::Timestamp;
use playbook::base::timestamp::{DAY_MS, HOUR_MS};
use std::collections::BTreeSet;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use tests::harness::until;

const SUBSCRIBERS: usize = 150;
const SILENT_DAYS: i64 = 10;
const HISTORY_DAYS: i64 = 30;
/// Day 0, in winter.
const MIDNIGHT: &str = "2031-01-10T00:00:00+01:00";

const LIFE_CYCLE: &str = "lifecycle:
  tag: stage
  stages: [active, dormant]
  moves:
    - {from: active, to: dormant, when: 'days_since(t.last_at) >= 10'}
    - {from: dormant, to: active, when: 'days_since(t.last_at) < 10'}
outcomes: [{id: lapsed, on_stage: dormant, better: less}]
journeys:
  - {id: win-back, entry: {when: \"t.stage == 'dormant'\", reentry: 1d}, steps: [{id: done, exit: done}]}
  - {id: nudge, entry: {when: 'days_since(t.last_at) >= 1', daily: '06:00'}, steps: [{id: done, exit: done}]}
  - {id: notice, purpose: service, entry: {when: 'days_since(t.last_at) >= 1', daily: '06:00', reentry: 1d}, steps: [{id: done, exit: done}]}";

fn time(day: i64, hour: i64) -> Timestamp {
    Timestamp::parse(MIDNIGHT).unwrap().plus_ms(day * DAY_MS + hour * HOUR_MS)
}

fn date(day: i64) -> String {
    time(day, 12).to_string()[..10].to_owned()
}

/// A third of the subscribers stop for good on some day. The others recharge on one day in three, or in eight.
fn recharges(subscriber: usize, day: i64) -> bool {
    let random = |key: String| BuildHasherDefault::<DefaultHasher>::new().hash_one(key);
    let stops_on = if subscriber.is_multiple_of(3) {
        (random(format!("{subscriber}")) % 55) as i64 - 28
    } else {
        i64::MAX
    };
    let gap = if subscriber.is_multiple_of(2) { 3 } else { 8 };
    day == -HISTORY_DAYS || day < stops_on && random(format!("{subscriber}/{day}")).is_multiple_of(gap)
}

/// The subscribers who are dormant at the start of a day.
fn recount(day: i64) -> BTreeSet<usize> {
    (0..SUBSCRIBERS)
        .filter(|subscriber| !(day - SILENT_DAYS..day).any(|day| recharges(*subscriber, day)))
        .collect()
}

/// Has loaded the history, and run the first round on day 0.
fn start() -> Tenant {
    let tenant = Tenant::start(1, &time(0, 1).to_string(), "");
    tenant.publish_with(&[
        ("journeys:", LIFE_CYCLE),
        ("tags: [", "tags: [{id: last_at, type: time}, {id: stage, type: enum, values: [active, dormant]}, "),
        ("events: [", "events: [{type: recharge, updates: [{tag: last_at, last: event.time}]}, "),
    ]);
    (-HISTORY_DAYS..0).for_each(|day| send_file(&tenant, day, SUBSCRIBERS));
    tenant.import(SUBSCRIBERS);
    run_round(&tenant, 0);
    tenant
}

/// Sends at most so many recharges of a day.
fn send_file(tenant: &Tenant, day: i64, rows_max: usize) {
    let line = |subscriber| {
        let event = json!({
            "specversion": "1.0", "id": format!("{subscriber}/{day}"), "source": "/files", "type": "recharge",
            "subject": format!("c{subscriber}"), "time": time(day, 12).to_string(),
        });
        event.to_string()
    };
    let lines = (0..SUBSCRIBERS).filter(|subscriber| recharges(*subscriber, day)).take(rows_max).map(line);
    assert_eq!(
        tenant.client().lines("/v1/events", &Vec::from_iter(lines).join("\n")).ok()["rejected"],
        json!([])
    );
}

fn run_round(tenant: &Tenant, day: i64) -> Json {
    tenant.advance_to(&time(day, 6).to_string());
    completed(tenant, day, "")
}

fn completed(tenant: &Tenant, day: i64, suffix: &str) -> Json {
    let path = format!("/v1/jobs/daily:{}:0600{suffix}", date(day));
    let scan = || {
        tenant.catch_up();
        Some(tenant.client().get(&path).json()).filter(|scan| scan["state"] == "complete")
    };
    until(&format!("{path} is complete"), scan)["outcomes"].take()
}

fn dormant(tenant: &Tenant) -> BTreeSet<usize> {
    let view = |number: &usize| tenant.client().get(&format!("/v1/customers/c{number}")).ok();
    (0..SUBSCRIBERS).filter(|number| view(number)["tags"]["stage"]["value"] == "dormant").collect()
}

fn entries(tenant: &Tenant, journey: &str) -> u64 {
    tenant.catch_up();
    tenant.client().get(&format!("/v1/journeys/{journey}/messages")).ok()["reached"]["done"]
        .as_u64()
        .unwrap_or(0)
}

fn late_events(tenant: &Tenant) -> Vec<Json> {
    let items = tenant.client().get("/v1/attention").ok()["items"].take();
    items
        .as_array()
        .unwrap()
        .iter()
        .filter(|item| item["reason"] == "late_events")
        .map(|item| item["id"].clone())
        .collect()
}

#[test]
fn over_28_days_exactly_the_subscribers_who_are_dormant_by_a_recount_become_so() {
    let tenant = start();
    assert!(recount(0).len() > 10);
    assert_eq!((dormant(&tenant), entries(&tenant, "win-back")), (recount(0), 0));

    let [mut lapses, mut returns] = [0; 2];
    for day in 1..=28 {
        tenant.advance_to(&time(day, 2).to_string());
        send_file(&tenant, day - 1, SUBSCRIBERS);
        let moved = run_round(&tenant, day)["moved"].as_u64().unwrap_or(0);
        assert_eq!(moved, recount(day).difference(&recount(day - 1)).count() as u64, "day {day}");
        if day % 7 == 0 {
            assert_eq!(dormant(&tenant), recount(day), "day {day}");
        }
        lapses += recount(day).difference(&recount(day - 1)).count();
        returns += recount(day - 1).difference(&recount(day)).count();
    }

    assert_eq!(entries(&tenant, "win-back"), lapses as u64);
    let report = tenant.client().get("/v1/stages").ok();
    let flows = json!([{"from": "active", "to": "dormant", "moves": lapses}, {"from": "dormant", "to": "active", "moves": returns}]);
    assert_eq!(report["flows"], flows);
    // Day 22 is the first of February.
    let stock = |day| json!([SUBSCRIBERS - recount(day).len(), recount(day).len()]);
    assert_eq!([0, 1].map(|month| report["months"][month]["customers"].clone()), [stock(22), stock(28)]);
    assert_eq!(report["months"][0]["counted_on"], "2031-01-31");

    let page = tenant.client().get("/console/reports/stages").to_string();
    assert!(page.contains(&format!("Active to Dormant: {lapses}")), "{page}");
    tenant.stop();
}

#[test]
fn missing_files_make_nobody_dormant_and_need_attention() {
    let tenant = start();
    for day in 1..=12 {
        tenant.advance_to(&time(day, 2).to_string());
        send_file(&tenant, day - 1, 2);
        run_round(&tenant, day);
    }
    assert!(dormant(&tenant).is_subset(&recount(0)));
    assert_eq!((entries(&tenant, "win-back"), late_events(&tenant)), (0, vec![json!("recharge")]));

    tenant.advance_to(&time(13, 2).to_string());
    (0..=12).for_each(|day| send_file(&tenant, day, SUBSCRIBERS));
    run_round(&tenant, 13);
    assert_eq!((dormant(&tenant), late_events(&tenant)), (recount(13), vec![]));
    tenant.stop();
}

#[test]
fn a_file_that_arrives_just_before_a_restart_is_not_missing() {
    let mut tenant = start();
    let day = (1..28).find(|day| !recount(*day).is_subset(&recount(day - 1))).unwrap();
    tenant.advance_to(&time(day, 2).to_string());
    (0..day).for_each(|day| send_file(&tenant, day, SUBSCRIBERS));

    let Setup { cluster, site, clients } = &mut tenant.nodes;
    site.restart(cluster, 0);
    clients[0] = RawClient(cluster.nodes[0].address());
    tenant.nodes.wait_for_shards();
    run_round(&tenant, day);
    assert_eq!(dormant(&tenant), recount(day));
    tenant.stop();
}

#[test]
fn the_round_and_marketing_wait_for_a_loading_file_and_service_does_not() {
    let tenant = start();
    let report = |finished| {
        let counts = node_api::import_history::ImportCounts::default();
        let import = json!({"kind": "events", "name": "day-0.csv", "started_at": time(1, 5).to_string(), "finished": finished, "counts": counts});
        tenant.client().json("POST", "/v1/imports", &import)
    };
    tenant.advance_to(&time(1, 5).to_string());
    assert!(report(false).status < 300);
    send_file(&tenant, 0, 15);

    let before = ["notice", "nudge"].map(|journey| entries(&tenant, journey));
    tenant.advance_to(&time(1, 9).to_string());
    completed(&tenant, 1, "-partial");
    assert_eq!(tenant.client().get(&format!("/v1/jobs/daily:{}:0600", date(1))).status, 404);
    assert!(entries(&tenant, "notice") > before[0]);
    assert_eq!((entries(&tenant, "nudge"), late_events(&tenant)), (before[1], vec![json!("lifecycle")]));

    send_file(&tenant, 0, SUBSCRIBERS);
    assert!(report(true).status < 300);
    completed(&tenant, 1, "");
    assert_eq!((dormant(&tenant), late_events(&tenant)), (recount(1), vec![]));
    assert!(entries(&tenant, "nudge") > before[1]);
    tenant.stop();
}
