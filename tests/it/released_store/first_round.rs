//! A store whose life cycle predates daily rounds: a reviewed publication starts them, and the first one is quiet.

use super::demo::embedded;
use super::released;
use super::resumed::start_node;
use crate::console::browser::Browser;
use crate::harness::{Client, Home, rapport, until};
use node::{BackgroundNode, NodeOptions, TestClock};
use playbook::Timestamp;
use playbook::base::timestamp::{DAY_MS, HOUR_MS};
use serde_json::json;
use std::fs;
use std::time::Duration;

struct Store {
    _home: Home,
    node: BackgroundNode,
    client: Client,
    clock: TestClock,
    /// The midnight before the release stopped.
    midnight: Timestamp,
}

impl Store {
    /// Starts at noon of day 2, when three customers have been silent for over 30 days.
    fn open() -> Store {
        let dir = released().join("life-cycle-0.7.0");
        let home = embedded(&dir);
        let stopped_at = Timestamp::parse(&fs::read_to_string(dir.join("stopped-at")).unwrap()).unwrap();
        let midnight = stopped_at.plus_ms(-stopped_at.ms().rem_euclid(DAY_MS));
        let clock = TestClock::at(midnight.plus_ms(2 * DAY_MS + 12 * HOUR_MS));
        let node =
            start_node(NodeOptions { data_dir: home.path().join("data"), ..NodeOptions::default() }, &clock);
        let client = Client::new(&format!("http://{}", node.address()));
        until("the node to be ready", || (client.get("/readyz").status == 200).then_some(()));
        Store { _home: home, node, client, clock, midnight }
    }

    fn catch_up(&self) {
        self.node.catch_up(Duration::from_secs(120)).unwrap();
    }

    /// Advances to noon of this day, and waits for its round.
    fn run_round(&self, day: i64) {
        self.catch_up();
        let noon = self.midnight.plus_ms(day * DAY_MS + 12 * HOUR_MS);
        self.clock.advance(Duration::from_millis(noon.since_ms(self.clock.clock()()).unsigned_abs()));
        let path = format!("/v1/jobs/daily:{}:0600", &noon.to_string()[..10]);
        until(&path, || (self.client.get(&path).json()["state"] == "complete").then_some(()));
        self.catch_up();
    }

    fn facts(&self, kinds: &str) -> String {
        let args = ["export", "facts", "--types", kinds, "--server", self.client.server()];
        rapport(&args).assert_success().stdout
    }
}

#[test]
fn a_stored_life_cycle_gets_rounds_by_a_review_and_its_first_round_is_quiet() {
    tests::isolate!();
    let store = Store::open();
    let client = &store.client;
    store.catch_up();
    assert_eq!(client.value("ann", "stage"), "active");

    let edits =
        json!([{"section": "outcomes", "id": "lapsed", "action": "create", "item": {"on_stage": "dormant"}}]);
    let publish = |accept_breaks| {
        client.json(
            "POST",
            "/v1/playbooks/edits",
            &json!({"edits": edits, "activate": true, "accept_breaks": accept_breaks}),
        )
    };
    let refusal = publish(false).to_string();
    assert!(
        ["loses_protection", "will move 3 to dormant", "journey win-back"]
            .iter()
            .all(|text| refusal.contains(text)),
        "{refusal}"
    );
    publish(true).ok();

    store.run_round(3);
    assert_eq!(
        ["ann", "bob", "cid", "dee"].map(|id| client.value(id, "stage")),
        ["dormant", "dormant", "dormant", "active"]
    );
    assert_eq!(store.facts("stage,outcome,journey"), "");

    store.run_round(5);
    assert_eq!(["stage", "outcome"].map(|kind| store.facts(kind).lines().count()), [1, 1]);
    assert!(store.facts("journey").contains("win-back"));
    let report = rapport(&["report", "stages", "--csv", "--server", client.server()]);
    assert!(
        report.stdout.contains(",active,dormant,1") && report.stdout.contains(",,dormant,4"),
        "{report:?}"
    );
    store.node.stop().unwrap();
}

#[test]
fn the_console_edits_the_life_cycle_and_shows_its_stages() {
    tests::needs!("browser");
    tests::isolate!();
    let store = Store::open();
    let browser = Browser::start(store.client.server());
    browser.open("/console/settings/lifecycle");
    browser.check_page("life-cycle");
    browser.press("Edit");
    browser.fill("Daily round at", "06:00");
    browser.check_page("life-cycle-editor");
    browser.press("Review");
    browser.see("will move 3 to dormant");
    browser.click("input[name=accept_breaks]");
    browser.press("Publish");
    browser.see("Published");
    let item = store.client.get("/v1/playbooks/active/items/lifecycle/lifecycle").ok()["item"].take();
    assert_eq!((&item["daily"], item["moves"].as_array().map(Vec::len)), (&json!("06:00"), Some(2)));

    browser.open("/console/settings/new/outcomes");
    browser.fill("Name", "Lapsed");
    browser.choose("Or reaching the stage", "Dormant");
    browser.press("Review");
    browser.press("Publish");
    browser.see("Reaching the stage dormant");

    store.run_round(3);
    store.run_round(5);
    for customer in ["ann", "bob"] {
        let event =
            json!({"specversion": "1.0", "id": "2", "source": "/t", "type": "recharge", "subject": customer});
        store.client.send_event(&event);
    }
    store.catch_up();
    browser.open("/console/reports/stages");
    browser.see("2 entered");
    browser.check_page("stages");
    store.node.stop().unwrap();
}
