//! An experiment's counts, stop and budget belong to its definition.

use crate::RawClient;
use crate::fixture::{Setup, start};
use node::harness::{Site, test_options};
use playbook::Timestamp;
use playbook::arms::bucket;
use serde_json::{Value as Json, json};
use std::time::Duration;
use storage::faulty::{Fault, Gate, Operation};
use tests::harness::wait_until;

const BASE: &str = r#"
tenant: {zone: UTC, currency: EUR}
kpi: {active: clv}
tags: [{id: age, type: int}]
events: [{type: bought}]
outcomes: [{id: purchase, on: bought}]
offers: [{id: xl, purpose: service, value: {clv: "9"}, channels: [app], content: {app: {title: Old}}}]
"#;
const CUSTOMERS: u64 = 80;

fn experiment(baseline_percent: u32, more: &str) -> String {
    let [old, new] = [baseline_percent, 100 - baseline_percent].map(|percent| f64::from(percent) / 100.0);
    let arms = json!([{"id": "old", "share": old}, {"id": "new", "share": new, "content": {"xl": {"app": {"title": "New"}}}}]);
    format!("experiments: [{{id: wording, salt: w, kpi: purchase, {more} arms: {arms}}}]")
}

fn publish(setup: &Setup, experiments: &str) -> Json {
    setup.site.clock.advance(Duration::from_secs(60));
    let upload =
        json!({"files": [{"name": "all.yaml", "text": format!("{BASE}{experiments}")}], "activate": true});
    let answer = setup.clients[0].json("POST", "/v1/playbooks", &upload).json();
    assert_eq!(answer["active"], true, "{answer}");
    answer
}

/// Decides for everybody, lets the customers of these arms buy, and returns how many did.
fn play(setup: &Setup, round: &str, buying_arms: &[&str]) -> u64 {
    let client = &setup.clients[0];
    let mut purchases = 0;
    for customer in (0..CUSTOMERS).map(|n| format!("c{n}")) {
        let decision = client
            .json("POST", &format!("/v1/customers/{customer}/decisions"), &json!({"channel": "app"}))
            .json();
        if buying_arms.iter().any(|arm| decision["experiment"]["arm"] == *arm) {
            let event = json!({"specversion": "1.0", "id": round, "source": "shop", "type": "bought", "subject": customer});
            assert_eq!(client.json("POST", "/v1/events", &event).json()["accepted"], 1);
            purchases += 1;
        }
    }
    purchases
}

fn report(setup: &Setup, query: &str) -> Json {
    setup.cluster.catch_up().unwrap();
    setup.clients.last().unwrap().get(&format!("/v1/reports/experiment/wording{query}")).json()
}

/// Customers and purchases of each arm.
fn counts(report: &Json) -> Vec<[u64; 2]> {
    let of = |arm: &Json| {
        [&arm["customers"], &arm["outcomes"]["purchase"]["events"]].map(|count| count.as_u64().unwrap())
    };
    report["groups"].as_array().unwrap_or_else(|| panic!("{report}")).iter().map(of).collect()
}

#[test]
fn changed_shares_start_a_phase_and_leave_the_earlier_one_as_it_was() {
    let setup = start(2);
    let has_phase =
        |number: u32| wait_until("the other node follows", || report(&setup, "")["phase"] == number);
    assert_eq!(publish(&setup, &experiment(90, ""))["breaks"], Json::Null);
    has_phase(1);
    let few = play(&setup, "first", &["new"]);
    assert_eq!(publish(&setup, &experiment(50, ""))["breaks"][0]["code"], "new_phase");
    has_phase(2);
    let many = play(&setup, "second", &["new"]);
    assert!(0 < few && few < many, "{few} {many}");
    wait_until("all purchases are counted", || counts(&report(&setup, ""))[1] == [many, many]);
    wait_until("the baseline is counted", || counts(&report(&setup, ""))[0] == [CUSTOMERS - many, 0]);
    assert_eq!(counts(&report(&setup, "?phase=1")), [[CUSTOMERS - few, 0], [few, few]]);
    assert_eq!(report(&setup, "?phase=3")["code"], "unknown_report");
    setup.cluster.stop().unwrap();
}

#[test]
fn a_reused_name_inherits_neither_counts_nor_a_stop() {
    let setup = start(1);
    let test = experiment(50, "stop: decided,");
    publish(&setup, &test);
    let bought = play(&setup, "first", &["new"]);
    wait_until("its rule stops it", || report(&setup, "")["stopped"].is_string());
    publish(&setup, "");
    assert_eq!(publish(&setup, &test)["breaks"][0]["id"], "wording");
    let again = report(&setup, "");
    assert_eq!((counts(&again), &again["stopped"]), (vec![[0, 0]; 2], &Json::Null), "{again}");
    assert_eq!(again["phases"][1]["reason"], "the name was used before");
    assert_eq!(play(&setup, "second", &["old", "new"]), CUSTOMERS);
    assert_eq!(counts(&report(&setup, "?phase=1"))[1], [bought, bought]);
    wait_until("the old stop is released", || {
        setup.cluster.catch_up().unwrap();
        setup.clients[0].get("/v1/holds").json()["holds"] == json!([])
    });
    setup.cluster.stop().unwrap();
}

#[test]
fn the_overview_adds_the_phases_of_the_universal_holdout() {
    let setup = start(1);
    let client = &setup.clients[0];
    let now = || setup.site.clock.clock()();
    let publish_holdout = |(id, salt, buckets): (&str, &str, u64)| {
        setup.site.clock.advance(Duration::from_secs(60));
        let base = BASE.replace("on: bought", "on: bought, worth: '10'");
        let text = format!("{base}holdouts: [{{id: {id}, salt: {salt}, share: {}}}]", buckets as f64 / 1e4);
        client
            .json(
                "POST",
                "/v1/playbooks",
                &json!({"files": [{"name": "all.yaml", "text": text}], "activate": true}),
            )
            .json()
    };
    let holdouts = [("control", "a", 5_000), ("control", "a", 2_000), ("renamed", "b", 3_000)];
    let customers = Vec::from_iter((0..CUSTOMERS).map(|n| format!("c{n}")));
    let mut expected = 0.0;
    let mut purchases = Vec::new();
    for (index, holdout) in holdouts.into_iter().enumerate() {
        let published = publish_holdout(holdout);
        assert_eq!(published["breaks"][0]["code"] == "new_phase", index > 0, "{published}");
        if index == 0 {
            play(&setup, "", &[]);
        }
        // Most customers stay idle, and all purchases are reported in the last phase.
        let buyers = &customers[10 * index..][..15];
        let held_out =
            |ids: &[String]| ids.iter().filter(|id| bucket(holdout.1, id) < holdout.2).count() as f64;
        expected += 10.0 * (15.0 - held_out(buyers) * CUSTOMERS as f64 / held_out(&customers));
        purchases.extend(buyers.iter().map(|buyer| (buyer, now().plus_ms(1_000).to_string())));
    }
    setup.site.clock.advance(Duration::from_secs(60));
    for (buyer, time) in purchases {
        let event = json!({"specversion": "1.0", "id": time, "time": time, "source": "shop", "type": "bought", "subject": buyer});
        assert_eq!(client.json("POST", "/v1/events", &event).json()["accepted"], 1);
    }
    wait_until("everybody has entered", || client.get("/v1/overview").json()["is_enrolling"] == false);
    setup.cluster.catch_up().unwrap();
    let programme = client.get("/v1/overview").json()["current"]["programme"].take();
    assert!(
        (programme["net_value"]["total"].as_f64().unwrap() - expected).abs() < 1e-6,
        "{expected}: {programme}"
    );
    let mut low = 0.0;
    for path in ["control?phase=1", "control", "renamed"] {
        let report = client.get(&format!("/v1/reports/experiment/{path}")).json();
        let groups = counts(&report);
        assert_eq!([groups[0][0] + groups[1][0], groups[0][1] + groups[1][1]], [CUSTOMERS, 15], "{report}");
        low += report["groups"][0]["net_value"]["low"].as_f64().unwrap();
    }
    assert!((programme["net_value"]["low"].as_f64().unwrap() - low).abs() < 1e-6, "{low}: {programme}");
    setup.cluster.stop().unwrap();
}

#[test]
fn customers_of_a_node_that_activates_late_enter_the_new_phase() {
    let with_salt = |salt: &str| format!("{BASE}holdouts: [{{id: control, salt: {salt}, share: 0.5}}]");
    let options = test_options();
    let now = Timestamp::parse("2031-03-10T12:00:00Z").unwrap();
    let site = Site::new(now, options).with_playbook(&with_salt("a"));
    let cluster = site.start(2);
    let [client, late] = [0, 1].map(|number| RawClient(cluster.nodes[number].address()));
    let status = |client: &RawClient| client.get("/v1/cluster").json();
    wait_until("both nodes serve", || {
        status(&late)["owned_shards"] == 8 && late.get("/readyz").status == 200
    });
    for customer in 0..CUSTOMERS {
        let path = format!("/v1/customers/c{customer}/decisions");
        client.json("POST", &path, &json!({"channel": "app"})).ok();
    }

    let gate = Gate::new();
    let hold = Fault::HoldBefore(gate.clone());
    let store = cluster.handles[1].clone().unwrap();
    store.set_fault_policy(move |call| match call.operation {
        Operation::Activations => hold.clone(),
        _ => Fault::Pass,
    });
    site.clock.advance(Duration::from_secs(60));
    let files = json!([{"name": "all.yaml", "text": with_salt("b")}]);
    client.json("POST", "/v1/playbooks", &json!({"files": files, "activate": true})).ok();

    let entered = || {
        let report = client.get("/v1/reports/experiment/control?phase=2").json();
        let groups = report["groups"].as_array().into_iter().flatten();
        groups.filter_map(|group| group["customers"].as_u64()).sum::<u64>()
    };
    wait_until("the scan has entered somebody", || entered() > 0);
    assert_ne!(status(&late)["playbook"], status(&client)["playbook"]);

    gate.open();
    wait_until("the scan has ended", || client.get("/v1/overview").json()["is_enrolling"] == false);
    cluster.catch_up().unwrap();
    assert_eq!(entered(), CUSTOMERS);
    cluster.stop().unwrap();
}

#[test]
fn adjust_by_is_added_only_with_a_new_salt_and_a_rollback_is_not_adjusted() {
    let setup = start(1);
    let client = &setup.clients[0];
    let refusal = |more: &str| {
        let files = json!([{"name": "all.yaml", "text": format!("{BASE}{more}")}]);
        client.json("POST", "/v1/playbooks", &json!({"files": files, "activate": true})).json()["code"].take()
    };

    for section in [
        "holdouts: [{id: control, share: 0.1, KEYS}]",
        "experiments: [{id: wording, KEYS, arms: [{id: old, share: 0.5}, {id: new, share: 0.5}]}]",
    ] {
        let with = |keys: &str| section.replace("KEYS", keys);
        publish(&setup, &with("salt: a"));
        assert_eq!(refusal(&with("salt: a, adjust_by: age")), "salt_used", "{section}");

        let adjusted = publish(&setup, &with("salt: b, adjust_by: age"));
        publish(
            &setup,
            &with("salt: b, adjust_by: age")
                .replace("share: 0.1", "share: 0.2")
                .replace("id: old", "id: first"),
        );
        assert_eq!(refusal(&with("salt: a, adjust_by: age")), "salt_used", "a salt of an earlier phase");

        // Customers who arrive now are treated without a frozen value.
        publish(&setup, &with("salt: b"));
        let id = adjusted["id"].as_str().unwrap();
        let rollback = client.json("POST", &format!("/v1/playbooks/{id}/activate"), &json!({})).json();
        assert!(rollback["breaks"].to_string().contains("adjust_by needs a new one"), "{rollback}");
    }
    setup.cluster.stop().unwrap();
}
