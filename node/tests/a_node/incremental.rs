//! The incremental objective through the API: from decisions, a control group and outcomes to silence for those whom a message harms.

use super::jobs::wait_until;
use super::{Client, Json, json};
use node::harness::TestCluster;
use node::{NodeOptions, TestClock};
use playbook::Timestamp;
use std::sync::Arc;
use std::time::Duration;
use storage::{Memory, Store};

const PLAYBOOK: &str = "
tenant: {zone: UTC, currency: EUR}
kpi: {active: clv}
tags: [{id: dormant, type: bool}, {id: secret, type: bool, private: true}]
events: [{type: bought, data: {eur: number}}, {type: left}]
outcomes:
  - {id: purchase, on: bought, amount: data.eur, worth: data.eur, within: 2d}
  - {id: leaving, on: left, better: less, worth: '-300', within: 2d}
offers: [{id: discount, value: {clv: '80'}, prior: {default: 0.3}}]
channels: {sms: {kind: file, path: sms.ndjson, cost: 0.5}}
holdouts: [{id: control, share: 0.5, salt: s}]
learning: {objective: incremental}
";
const CUSTOMERS: usize = 480;
const DAY: Duration = Duration::from_secs(86_400);

fn call(client: &Client, method: &str, path: &str, body: &Json) -> Json {
    let reply = client.json(method, path, body);
    assert_eq!(reply.status, 200, "{path}: {}", reply.json());
    reply.json()
}

/// A new customer's decision. Those with an even number are dormant.
fn visit(client: &Client, number: usize) -> Json {
    let (path, is_dormant) =
        (|rest: &str| format!("/v1/customers/c{number}/{rest}"), number.is_multiple_of(2));
    let consents = ["marketing", "profiling"]
        .map(|purpose| json!({"purpose": purpose, "channel": "any", "state": "granted"}));
    call(client, "PUT", &path("consents"), &json!(consents));
    call(
        client,
        "PATCH",
        &path("tags"),
        &json!({"source": "crm", "set": {"dormant": is_dormant, "secret": is_dormant}}),
    );
    call(client, "POST", &path("decisions"), &json!({"channel": "sms", "direction": "outbound"}))
}

fn explain(client: &Client, decision: &Json) -> Json {
    let [customer, id] = ["customer", "decision_id"].map(|field| decision[field].as_str().unwrap());
    let explained = client.get(&format!("/v1/customers/{customer}/decisions/{id}")).json();
    assert_eq!(explained["replay_matches"], true, "{explained}");
    explained
}

fn report(client: &Client, kind: &str, numbers: impl Iterator<Item = usize>) {
    let event = |number| {
        let data = if kind == "bought" { json!({"eur": 80}) } else { json!({}) };
        json!({"specversion": "1.0", "id": kind, "source": "/shop", "type": kind, "subject": format!("c{number}"), "data": data})
    };
    let lines: String = numbers.map(|number| format!("{}\n", event(number))).collect();
    assert_eq!(client.lines("/v1/events", &lines).json()["rejected_count"], 0);
}

#[test]
fn customers_whom_a_message_makes_leave_are_left_alone_once_the_outcomes_have_matured() {
    let dir = tempfile::tempdir().unwrap();
    let playbook = dir.path().join("playbook");
    std::fs::create_dir(&playbook).unwrap();
    std::fs::write(playbook.join("all.yaml"), PLAYBOOK).unwrap();
    let clock = TestClock::at(Timestamp::parse("2031-03-10T12:00:00Z").unwrap());
    let store: Arc<dyn Store> = Arc::new(Memory::default());
    let options = NodeOptions {
        playbook_dir: Some(playbook),
        shard_count: 16,
        log: "warn".into(),
        deadline_ms: 30_000,
        ..NodeOptions::default()
    };
    let start = || {
        let cluster = TestCluster::start(1, dir.path(), &options, &store, &clock).unwrap();
        let client = Client(cluster.nodes[0].address());
        wait_until("the node is ready", || client.get("/readyz").status == 200);
        (cluster, client)
    };
    let card = |client: &Client| client.get("/v1/learning/models/incremental").json();
    let (cluster, client) = start();

    let early: Vec<Json> = (0..CUSTOMERS).map(|number| visit(&client, number)).collect();
    let is_treated = |number: &usize| early[*number]["items"][0].is_object();
    let treated: Vec<usize> = (0..CUSTOMERS).filter(is_treated).collect();
    assert!(early[treated[0]]["items"][0].get("effect").is_none());
    assert_eq!(explain(&client, &early[treated[0]])["fallback"], "incremental is missing");

    // A message makes half of the dormant customers leave, and half of the others buy.
    clock.advance(DAY);
    report(&client, "left", treated.iter().copied().filter(|number| number % 4 == 0));
    report(&client, "bought", treated.iter().copied().filter(|number| number % 4 == 1));
    cluster.catch_up().unwrap();
    assert_eq!((&card(&client)["decides"], &card(&client)["learned_from"]), (&json!(false), &json!(0)));

    // Were these counted, a message would seem to keep everybody from buying.
    clock.advance(DAY + Duration::from_secs(1));
    report(&client, "bought", (0..CUSTOMERS).filter(|number| !is_treated(number)));
    wait_until("the model decides", || cluster.catch_up().is_ok() && card(&client)["decides"] == true);
    let learned = card(&client);
    assert_eq!(
        (&learned["learned_from"], &learned["reads"]),
        (&json!(CUSTOMERS), &json!(["dormant"])),
        "{learned}"
    );
    assert!(learned["qini"].as_f64() > Some(10.0) && learned["gate"]["verdict"] == "better", "{learned}");

    let late: Vec<Json> = (CUSTOMERS..CUSTOMERS + 60).map(|number| visit(&client, number)).collect();
    let of_kind =
        |kind: usize| late.iter().skip(kind).step_by(2).filter(|decision| decision["arm"] != "control");
    for decision in of_kind(1) {
        let item = &decision["items"][0];
        assert!(
            (25.0..55.0).contains(&item["effect"].as_f64().unwrap()) && item["priority"] == item["effect"],
            "{decision}"
        );
    }
    let silent: Vec<&Json> =
        of_kind(0).filter(|decision| decision["withheld"][0]["code"] == "negative_effect").collect();
    assert!(silent.len() * 4 >= of_kind(0).count() * 3 && silent[0]["items"] == json!([]), "{late:?}");
    let candidate = explain(&client, silent[0])["candidates"][0].clone();
    assert!(
        candidate["code"] == "negative_effect" && candidate["score"]["effect"].as_f64().unwrap() < -100.0,
        "{candidate}"
    );

    let showings = |query: &str| {
        client.get(&format!("/v1/learning/showings{query}")).json()["showings"].as_array().unwrap().clone()
    };
    assert!(showings("").iter().all(|row| row["control"] == false));
    for (row, decision) in showings("?with_control=true")[..50].iter().zip(&early) {
        assert_eq!(
            (&row["control"], &row["treatment_probability"]),
            (&json!(decision["arm"] == "control"), &json!(0.5))
        );
    }

    assert_eq!(client.send("DELETE", "/v1/customers/c0", &[], b"").status, 200);
    cluster.stop().unwrap();
    let (cluster, client) = start();
    wait_until("the next learner publishes, without the erased customer", || {
        card(&client)["learned_from"] == CUSTOMERS - 1
    });
    for decision in [&early[1], silent[0], of_kind(1).next().unwrap()] {
        explain(&client, decision);
    }
    cluster.stop().unwrap();
}
