//! The incremental objective through the API: from decisions, a control group and outcomes to silence for those whom a message harms.

use crate::{Json, RawClient, json};
use learning::TrainingExample;
use learning::binary_features::active_features_of;
use node::NodeOptions;
use node::harness::{Site, TestCluster, test_options};
use playbook::affinity::logit;
use playbook::{TagNumber, TagValue, Timestamp};
use std::time::Duration;
use storage::{RowRange, RowStore};
use tests::harness::wait_until;
use training::interactions::accumulate;
use training::regression::OnlineRegression;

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

fn new_site(text: &str, decision_inputs_days: u32) -> Site {
    let options = NodeOptions { decision_inputs_days, ..test_options() };
    let now = Timestamp::parse("2031-03-10T12:00:00Z").unwrap();
    Site::new(now, options).with_playbook(text)
}

fn start_node(site: &Site) -> (TestCluster, RawClient) {
    let cluster = site.start(1);
    let client = RawClient(cluster.nodes[0].address());
    wait_until("the node is ready", || client.get("/readyz").status == 200);
    (cluster, client)
}

fn call(client: &RawClient, method: &str, path: &str, body: &Json) -> Json {
    let reply = client.json(method, path, body);
    assert_eq!(reply.status, 200, "{path}: {}", reply.json());
    reply.json()
}

/// A new customer's decision. Those with an even number are dormant.
fn visit(client: &RawClient, number: usize) -> Json {
    visit_in(client, number, &json!({"channel": "sms", "direction": "outbound"}))
}

fn visit_in(client: &RawClient, number: usize, request: &Json) -> Json {
    let path = |rest: &str| format!("/v1/customers/c{number}/{rest}");
    let is_dormant = number.is_multiple_of(2);
    let consents = ["marketing", "profiling"]
        .map(|purpose| json!({"purpose": purpose, "channel": "any", "state": "granted"}));
    call(client, "PUT", &path("consents"), &json!(consents));
    call(
        client,
        "PATCH",
        &path("tags"),
        &json!({"source": "crm", "set": {"dormant": is_dormant, "secret": is_dormant}}),
    );
    call(client, "POST", &path("decisions"), request)
}

fn explain(client: &RawClient, decision: &Json) -> Json {
    let [customer, id] = ["customer", "decision_id"].map(|field| decision[field].as_str().unwrap());
    let explained = client.get(&format!("/v1/customers/{customer}/decisions/{id}")).json();
    assert_eq!(explained["replay_matches"], true, "{explained}");
    explained
}

fn report(client: &RawClient, kind: &str, numbers: impl Iterator<Item = usize>) {
    let event = |number| {
        let data = if kind == "bought" { json!({"eur": 80}) } else { json!({}) };
        json!({"specversion": "1.0", "id": kind, "source": "/shop", "type": kind, "subject": format!("c{number}"), "data": data})
    };
    let lines: String = numbers.map(|number| format!("{}\n", event(number))).collect();
    assert_eq!(client.lines("/v1/events", &lines).json()["rejected_count"], 0);
}

#[test]
fn customers_with_negative_uplift_are_not_contacted_once_outcomes_mature() {
    let site = new_site(PLAYBOOK, 400);
    let clock = &site.clock;
    let start = || start_node(&site);
    let card = |client: &RawClient| client.get("/v1/learning/models/incremental").json();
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
    for decision in of_kind(1).filter(|decision| decision["withheld"][0]["code"] != "silence_tried") {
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
            (&json!(decision["items"][0].is_null()), &json!(0.475))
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

/// `benches/models/withholding` does this with weekly campaigns and realistic effects.
#[test]
fn a_harmful_offer_is_not_credited_with_the_gain_of_another_in_its_family() {
    let offers = "offers: [{id: good, family: f, value: {clv: 9}}, {id: bad, family: f, value: {clv: 9}}, ";
    let playbook =
        PLAYBOOK.replace("offers: [", offers).replace("share: 0.5", "share: 0.1").replace("-300", "-50");
    let site = new_site(&format!("{playbook}explore: {{start: 1, steady: 1, ramp: 1d}}"), 400);
    let (cluster, client) = start_node(&site);
    for number in 0..280 {
        let consent = json!([{"purpose": "marketing", "channel": "any", "state": "granted"}]);
        call(&client, "PUT", &format!("/v1/customers/c{number}/consents"), &consent);
    }
    let send = |number: &usize, offer: &str| {
        let request = json!({"channel": "sms", "direction": "outbound", "offers": [offer]});
        call(&client, "POST", &format!("/v1/customers/c{number}/decisions"), &request)["items"][0].clone()
    };
    let [good, bad] = ["good", "bad"]
        .map(|offer| (0..280).filter(|number| send(number, offer).is_object()).collect::<Vec<_>>());
    site.clock.advance(DAY);
    report(&client, "bought", good.into_iter());
    report(&client, "left", bad.into_iter());
    site.clock.advance(2 * DAY);
    wait_until("the model decides", || {
        cluster.catch_up().is_ok() && client.get("/v1/learning/models/incremental").json()["decides"] == true
    });
    for (offer, expected) in [("good", 80.0), ("bad", -50.0)] {
        let effect = (0..280).find_map(|number| send(&number, offer)["effect"].as_f64()).unwrap();
        assert!((effect - expected).abs() < 15.0, "{offer}: {effect}");
    }
    cluster.stop().unwrap();
}

#[test]
fn a_decision_whose_inputs_have_expired_is_shown_but_neither_replayed_nor_learned_from() {
    let playbook = PLAYBOOK.replace("within: 2d", "within: 40d");
    let site = new_site(&playbook, 35);
    let (cluster, client) = start_node(&site);
    let files = json!([{"name": "all.yaml", "text": format!("{playbook}explore: {{start: 0, steady: 0, ramp: 1d}}")}]);
    let checked = client.json("POST", "/v1/playbooks", &json!({"files": files})).json();
    assert!(checked["warnings"].to_string().contains("decision_inputs_days to 44"), "{checked}");
    let decisions: Vec<Json> = (0..10).map(|number| visit(&client, number)).collect();
    let before =
        explain(&client, decisions.iter().find(|decision| decision["items"][0].is_object()).unwrap());
    cluster.stop().unwrap();

    site.clock.advance(41 * DAY);
    let (cluster, client) = start_node(&site);
    let [customer, id] = ["customer", "decision_id"].map(|field| before[field].as_str().unwrap());
    let after = client.get(&format!("/v1/customers/{customer}/decisions/{id}")).json();
    let found = ["items", "inputs_expired", "replay_matches", "candidates"].map(|field| &after[field]);
    assert_eq!(json!(found), json!([before["items"], true, null, []]));
    cluster.catch_up().unwrap();
    assert_eq!(client.get("/v1/learning/models/incremental").json()["learned_from"], 0);
    explain(&client, &visit(&client, 0));
    site.clock.advance(DAY);
    let begun =
        client.json("POST", "/v1/backtests", &json!({"files": files, "from": "2031-03-01T00:00:00Z"})).json();
    let report = || {
        client.get(&format!("/v1/backtests/{}", begun["backtest"].as_str().unwrap())).json()["report"].take()
    };
    wait_until("the backtest ends", || report().is_object());
    assert_eq!(json!([report()["decisions"], report()["inputs_expired"]]), json!([1, 10]));
    cluster.stop().unwrap();
}

/// With 4,000 declared tags a batch has 1,000 examples.
#[test]
fn the_sums_take_each_example_of_the_log_once_and_survive_a_restart() {
    let unused: String = (0..4_000).map(|number| format!("{{id: t{number}, type: int}}, ")).collect();
    let playbook = PLAYBOOK
        .replace("tags: [", &format!("tags: [{unused}"))
        .replace("holdouts: [{id: control, share: 0.5, salt: s}]\n", "")
        .replace("channels: {", "channels: {app: {kind: inbound}, ");
    let site = new_site(&playbook, 400);
    let (cluster, client) = start_node(&site);
    let play = |client: &RawClient, number: usize| {
        let decision = visit_in(client, number, &json!({"channel": "app"}));
        let accepted = [1, 2, 3].contains(&(number % 10));
        let propensity = decision["items"][0]["propensity"].as_f64()?;
        if accepted {
            let response =
                json!({"decision_id": decision["decision_id"], "offer": "discount", "response": "accepted"});
            call(client, "POST", &format!("/v1/customers/c{number}/responses"), &response);
        }
        let tags = vec![(TagNumber(0), TagValue::Bool(number.is_multiple_of(2)))];
        Some(TrainingExample {
            customer: number as u64,
            tags,
            accepted,
            prior_logit: logit(0.3),
            predicted: propensity,
            ..TrainingExample::default()
        })
    };
    let wait_for = |cluster: &TestCluster, client: &RawClient, expected: [usize; 2]| {
        let found = || {
            ["interactions", "incremental"].map(|model| {
                client.get(&format!("/v1/learning/models/{model}")).json()["learned_from"].take()
            })
        };
        (0..2).for_each(|_| cluster.catch_up().unwrap());
        assert_eq!(json!(found()), json!(expected));
    };
    let first: Vec<TrainingExample> = (0..1_100).filter_map(|number| play(&client, number)).collect();
    report(&client, "bought", (0..1_100).step_by(7));
    site.clock.advance(6 * DAY);
    wait_for(&cluster, &client, [first.len(), 1_100]);

    let second: Vec<TrainingExample> = (1_100..1_120).filter_map(|number| play(&client, number)).collect();
    let mut sums = OnlineRegression::default();
    accumulate(&mut sums, &first);
    let model = sums.model();
    for example in &second {
        let learned = model.sum([None, None, Some(&example.offer)]).value(&active_features_of(
            &model.features,
            "",
            &example.tags,
        ));
        assert!(
            learned.abs() > 0.3 && (logit(example.predicted) - logit(0.3) - learned).abs() < 0.01,
            "{learned}: {example:?}"
        );
    }

    // The sample would lose an erased customer.
    assert_eq!(client.send("DELETE", "/v1/customers/c1", &[], b"").status, 200);
    cluster.stop().unwrap();
    site.clock.advance(7 * DAY);
    let (cluster, client) = start_node(&site);
    wait_for(&cluster, &client, [first.len() + second.len(), 1_120]);
    explain(&client, &visit_in(&client, 2_000, &json!({"channel": "app"})));

    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    let has_tag = || {
        let rows = runtime.block_on(site.store.rows(RowRange::all("learner/sums"), 0)).unwrap();
        rows.iter().map(|row| String::from_utf8_lossy(&row.value).contains("Bool")).collect::<Vec<_>>()
    };
    assert_eq!(has_tag(), [true]);
    let text = playbook
        .replace("id: dormant,", "id: dormant, learn: false,")
        .replace("objective: incremental", "enabled: false");
    call(
        &client,
        "POST",
        "/v1/playbooks",
        &json!({"files": [{"name": "all.yaml", "text": text}], "activate": true}),
    );
    wait_until("the tag has lost its sums", || has_tag() == [false]);
    cluster.stop().unwrap();
}
