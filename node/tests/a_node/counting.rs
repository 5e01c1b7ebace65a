//! Reports, outcome counts and the learner's sample on whole nodes.

use crate::{Json, RawClient, json};
use node::harness::{Site, TestCluster, test_options};
use playbook::Timestamp;
use playbook::base::timestamp::HOUR_MS;
use std::cell::RefCell;
use std::time::Duration;
use storage::faulty::Operation;
use storage::{RowRange, RowStore};
use tests::harness::wait_until;

const PLAYBOOK: &str = "
tenant: {zone: UTC, currency: EUR}
kpi: {active: clv}
tags: [{id: age, type: int}]
events: [{type: shop.bought}]
outcomes: [{id: purchase, on: shop.bought, worth: '1', within: 20d}]
offers: [{id: pack, value: {clv: '1'}, prior: {default: 0.3}, answer_within: 1h}]
channels: {app: {kind: inbound}}
";

fn new_site(more: &str) -> Site {
    let options = test_options();
    let now = Timestamp::parse("2031-03-10T12:00:00Z").unwrap();
    Site::new(now, options).with_playbook(&format!("{PLAYBOOK}{more}"))
}

fn start_nodes(site: &Site, count: usize) -> (TestCluster, Vec<RawClient>) {
    let cluster = site.start(count);
    let clients: Vec<RawClient> = cluster.nodes.iter().map(|node| RawClient(node.address())).collect();
    wait_until("all nodes are ready", || clients.iter().all(|client| client.get("/readyz").status == 200));
    (cluster, clients)
}

/// Repeats a call until a node applies it.
fn call(client: &RawClient, method: &str, path: &str, body: &Json) -> Json {
    let answer = RefCell::new(Json::Null);
    wait_until(path, || {
        let reply = client.json(method, path, body);
        assert!(reply.status == 200 || reply.status >= 429, "{}", reply.json());
        answer.replace(reply.json());
        reply.status == 200
    });
    answer.into_inner()
}

/// A new customer gets a decision, and accepts the offer if its number is even. Returns the decision.
fn visit(client: &RawClient, number: usize) -> Json {
    let path = |rest: &str| format!("/v1/customers/visitor-{number}/{rest}");
    let consents = ["marketing", "profiling"]
        .map(|purpose| json!({"purpose": purpose, "channel": "any", "state": "granted"}));
    call(client, "PUT", &path("consents"), &json!(consents));
    let decision =
        call(client, "POST", &path("decisions"), &json!({"channel": "app", "request_id": "first"}));
    if number.is_multiple_of(2) && decision["items"][0].is_object() {
        let response =
            json!({"decision_id": decision["decision_id"], "offer": "pack", "response": "accepted"});
        call(client, "POST", &path("responses"), &response);
    }
    decision
}

#[test]
fn counts_are_exact_on_all_nodes_through_a_failover_and_a_handover() {
    let site = new_site("").with_failover();
    let (mut cluster, clients) = start_nodes(&site, 3);
    let visit_all = |client: &RawClient, numbers: std::ops::Range<usize>| {
        numbers.for_each(|number| drop(visit(client, number)));
    };
    let merger = |client: &RawClient| {
        let jobs = client.get("/v1/jobs").json();
        let job = jobs["jobs"].as_array().unwrap().iter().find(|job| job["name"] == "counts").unwrap();
        job["owner"].as_str().unwrap()[1..].parse::<usize>().unwrap()
    };
    wait_until("all three vote and own shards", || {
        clients.iter().all(|client| client.get("/v1/cluster").json()["owned_shards"].as_u64() >= Some(5))
    });
    visit_all(&clients[0], 0..10);

    let lost = merger(&clients[0]);
    cluster.network.isolate(&TestCluster::peer_address(lost));
    visit_all(&clients[(lost + 1) % 3], 10..20);
    cluster.network.reconnect(&TestCluster::peer_address(lost));
    wait_until("the node is back", || clients[lost].get("/readyz").status == 200);
    visit_all(&clients[lost], 20..30);

    let stopped = merger(&clients[lost]);
    cluster.nodes.remove(stopped).stop().unwrap();
    let others = [1, 2].map(|after| &clients[(stopped + after) % 3]);
    visit_all(others[0], 30..40);
    for client in others {
        wait_until("the node's table has all outcomes", || {
            let learned = client.get("/v1/learning").json();
            cluster.catch_up().is_ok()
                && learned["items"][0]["shown"] == 40
                && learned["items"][0]["accepted"] == 20
        });
        assert_eq!(client.get("/v1/learning").json()["counted"], 60);
        let total = &client.get("/v1/kpis").json()["total"];
        assert_eq!((&total["decisions"], &total["accepted"]), (&json!(40), &json!(20)));
    }
    let path = format!(
        "/v1/customers/visitor-41/decisions/{}",
        visit(others[0], 41)["decision_id"].as_str().unwrap()
    );
    assert_eq!(others[1].get(&path).json()["replay_matches"], true);
    cluster.stop().unwrap();
}

#[test]
fn the_sample_has_impressions_acceptances_trials_and_outcomes_but_no_ids_and_outlives_the_learner() {
    let site =
        new_site("holdouts: [{id: control, share: 0.25, salt: s}]\nlearning: {objective: incremental}");
    let (cluster, clients) = start_nodes(&site, 1);
    let decisions: Vec<Json> = (0..40).map(|number| visit(&clients[0], number)).collect();
    let shown: Vec<usize> = (0..40).filter(|number| decisions[*number]["items"][0].is_object()).collect();
    let accepted = shown.iter().filter(|number| number.is_multiple_of(2)).count();
    let control = (0..40).find(|number| !shown.contains(number)).unwrap();
    for number in [shown[0], control] {
        let event = json!({"specversion": "1.0", "id": "e", "source": "/shop", "type": "shop.bought", "subject": format!("visitor-{number}")});
        call(&clients[0], "POST", "/v1/events", &event);
    }
    cluster.catch_up().unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    let hour = site.clock.clock()().ms() / HOUR_MS;
    let rows = [0, 1, 2, 4, 5].map(|stratum| {
        runtime.block_on(site.store.rows(RowRange::all(&format!("sample/{hour}/{stratum}")), 0)).unwrap()
    });
    assert_eq!(rows.each_ref().map(Vec::len), [shown.len(), accepted, 2, shown.len(), 40 - shown.len()]);
    for row in rows.iter().flatten() {
        assert!(
            row.key.split('/').all(|part| part.parse::<u64>().is_ok()) && row.value.len() <= 9,
            "{row:?}"
        );
    }

    let model = |client: &RawClient| client.get("/v1/learning").json()["model"].clone();
    assert_eq!(model(&clients[0])["table"], Json::Null, "nothing has matured");
    site.clock.advance(Duration::from_secs(3_601));
    cluster.catch_up().unwrap();
    assert_eq!(model(&clients[0])["learned_from"], shown.len());
    let card = clients[0].get("/v1/learning/models/interactions").json();
    let bands = card["calibration"].as_array().unwrap().iter();
    let seen: f64 =
        bands.map(|band| band["seen"].as_f64().unwrap() * band["outcomes"].as_f64().unwrap()).sum();
    assert_eq!(seen.round() as usize, accepted);

    assert_eq!(
        clients[0].send("DELETE", &format!("/v1/customers/visitor-{}", shown[0]), &[], b"").status,
        200
    );
    cluster.stop().unwrap();
    let (cluster, clients) = start_nodes(&site, 1);
    cluster.catch_up().unwrap();
    assert_eq!(model(&clients[0])["learned_from"], shown.len(), "a start alone trains nothing");

    let later = (40..50).filter(|number| visit(&clients[0], *number)["items"][0].is_object()).count();
    site.clock.advance(Duration::from_secs(3_601));
    wait_until("the next learner publishes, without the erased customer", || {
        cluster.catch_up().is_ok() && model(&clients[0])["learned_from"] == shown.len() - 1 + later
    });

    (0..3).for_each(|_| cluster.catch_up().unwrap());
    let requests = || {
        [Operation::Rows, Operation::WriteRows, Operation::Decision, Operation::LearnedTable]
            .map(|operation| site.store.calls(operation))
    };
    let before = requests();
    std::thread::sleep(Duration::from_secs(2));
    assert_eq!(requests(), before, "an idle node neither counts nor learns");
    cluster.stop().unwrap();
}

#[test]
fn the_predictions_of_messages_are_counted_without_reading_decisions() {
    let playbook = "tags: [{id: age, type: int}]
channels: {sms: {kind: file, path: sms.ndjson}}
offers: [{id: pack, purpose: service, value: {clv: '1'}, content: {sms: {text: Hi}}}]";
    let site = new_site("").with_playbook(playbook);
    let (cluster, clients) = start_nodes(&site, 1);
    let request = json!({"channel": "sms", "direction": "outbound", "deliver": true});
    // Each customer's second message repeats the first one's recommendation.
    for number in [0, 1, 2, 0, 1, 2] {
        call(&clients[0], "POST", &format!("/v1/customers/c{number}/decisions"), &request);
    }
    wait_until("the messages are counted", || {
        cluster.catch_up().is_ok() && clients[0].get("/v1/learning").json()["impressions"] == 6
    });

    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    let rows = runtime.block_on(site.store.rows(RowRange::all("learner/predictions"), 0)).unwrap();
    assert_eq!((rows.len(), site.store.calls(Operation::Decision)), (1, 0));
    cluster.stop().unwrap();
}

#[test]
fn a_model_ages_while_the_learner_is_stopped() {
    tests::isolate!();
    const DAY_S: f64 = 86_400.0;
    let site = new_site("");
    let (cluster, clients) = start_nodes(&site, 1);
    (0..10).for_each(|number| drop(visit(&clients[0], number)));
    cluster.catch_up().unwrap();
    site.clock.advance(Duration::from_secs(3_601));
    cluster.catch_up().unwrap();
    cluster.cancel_job("learner");
    site.clock.advance(Duration::from_secs_f64(9.0 * DAY_S));
    let age_days = |client: &RawClient| (client.metric("node_model_age_seconds").unwrap() / DAY_S).round();
    wait_until("the model is stale", || age_days(&clients[0]) == 9.0);

    // A model is as old as its data, so only new examples are sure to make it younger.
    (10..20).for_each(|number| drop(visit(&clients[0], number)));
    site.clock.advance(Duration::from_secs(3_601));
    cluster.stop().unwrap();
    let (cluster, clients) = start_nodes(&site, 1);
    cluster.catch_up().unwrap();
    assert!(clients[0].get("/v1/learning").json()["model"]["table"].is_string());
    wait_until("a new model is trained", || age_days(&clients[0]) == 0.0);
    cluster.stop().unwrap();
}
