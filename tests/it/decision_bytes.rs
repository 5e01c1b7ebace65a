//! What a decision and its fact take in the store, in the world of `rapport bench`: 600 tags, 13 items, and 8 decisions for each
//! customer with an event between them. `--nocapture` prints the sizes.

use crate::harness::{Client, Home, rapport};
use playbook::base::customer_id::CustomerId;
use serde_json::{Value as Json, json};
use storage::{CustomerKey, CustomerStore, DecisionLog, Embedded, EmbeddedOptions, FactLog, Page};

const DECISIONS: usize = 8;
const ALL: Page = Page { from_ms: i64::MIN, to_ms: i64::MAX, after: None, rows_max: 100 };

/// Between two decisions: how many tags are imported, how many of them with a new value, and the bytes allowed for a decision.
const CASES: [(usize, usize, usize); 4] = [(0, 0, 700), (30, 30, 1_000), (600, 30, 1_000), (600, 600, 3_200)];
const RESULT_BYTES_MAX: usize = 1_000;
const FACT_BYTES_MAX: usize = 400;

#[test]
fn logged_decisions_and_their_facts_are_small_and_exact() {
    check(300, 2);
}

#[test]
#[ignore = "long"]
fn decisions_among_thousands_of_offers_stay_within_their_bytes() {
    // A debug build takes minutes to load all 20,000 on a busy machine.
    check(3_000, 6);
}

fn check(offers: usize, customers_per_case: usize) {
    let home = Home::new();
    let world = home.path().join("world");
    rapport(&["bench", "world", world.to_str().unwrap(), "--offers", &offers.to_string()]).assert_success();
    let home = home.with_playbook(world);
    let node = home.start();
    let count = CASES.len() * customers_per_case;
    rapport(&["bench", "fill", "--customers", &count.to_string(), "--server", node.server()])
        .assert_success();
    let customers: Vec<String> = (0..count).map(|number| format!("bench-{number:09}")).collect();
    for (number, customer) in customers.iter().enumerate() {
        let (imported, changed, _) = CASES[number / customers_per_case];
        take_decisions(node.client(), customer, imported, changed);
    }
    assert!(node.terminate().success());

    let store = Embedded::open(&home.path().join("data"), EmbeddedOptions::default()).unwrap();
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
        for (group, (imported, changed, bytes_max)) in customers.chunks(customers_per_case).zip(CASES) {
            let mut bytes = 0;
            let mut inputs = 0;
            let mut state_bytes = 0;
            for customer in group {
                let id = CustomerId::new(customer).unwrap();
                let key = CustomerKey { hash: id.hash64(), id: id.to_arc() };
                let rows = store.stored_decisions(&key, ALL).await.unwrap();
                assert_eq!(rows.len(), DECISIONS);
                bytes += rows.iter().map(|row| row.body.len()).sum::<usize>();
                inputs += rows.iter().map(|row| row.split_inputs().1.len()).sum::<usize>();
                state_bytes += store.load(&key).await.unwrap().unwrap().snapshot.len();
            }
            let bytes = bytes / (DECISIONS * group.len());
            let state_bytes = state_bytes / group.len();
            let inputs = inputs / (DECISIONS * group.len());
            println!("{imported} tags imported, {changed} changed: {bytes} B a decision, {inputs} B of them inputs, {state_bytes} B a customer");
            assert!(bytes - inputs <= RESULT_BYTES_MAX, "{inputs} of {bytes} B are inputs");
            assert!(bytes <= bytes_max, "{bytes} B with {changed} of {imported} imported tags changed");
        }
        let turns = store.facts(None, 10_000).await.unwrap().turns;
        let is_decision = |turn: &&storage::StoredFacts| {
            let facts = engine::state::fact::decode::<Json>(&turn.body, &turn.personal).unwrap();
            facts.iter().any(|fact| fact.kind == "decision")
        };
        let sizes: Vec<usize> =
            turns.iter().filter(is_decision).map(|turn| turn.body.len() + turn.personal.len()).collect();
        assert_eq!(sizes.len(), count * DECISIONS);
        let bytes = sizes.iter().sum::<usize>() / sizes.len();
        println!("{bytes} B a decision fact, at most {:?}", sizes.iter().max());
        assert!(bytes <= FACT_BYTES_MAX, "{bytes} B a decision fact");
    });
}

/// Takes the decisions, and checks that the log returns them as they were answered.
fn take_decisions(client: &Client, customer: &str, imported: usize, changed: usize) {
    let view = client.view(customer);
    let tags = view["tags"].as_object().unwrap().iter().filter(|(_, tag)| tag["source"] == "bench");
    let mut tags: Vec<(String, Json)> = tags.map(|(id, tag)| (id.clone(), tag["value"].clone())).collect();
    assert_eq!(tags.len(), 600);
    let mut answers = Vec::new();
    for round in 0..DECISIONS {
        let decision_request = json!({"channel": "app", "direction": "inbound", "limit": 13});
        answers.push(client.decide(customer, &decision_request).ok());
        assert_eq!(answers[round]["items"].as_array().unwrap().len(), 13);
        let hash = |text: &str| xxhash_rust::xxh3::xxh3_64(format!("{customer} {round} {text}").as_bytes());
        let amount = |name: &str| hash(name) as f64 / u64::MAX as f64;
        client.send_event(&json!({
            "specversion": "1.0", "id": format!("{customer}-{round}"), "source": "bench", "type": "bench.used",
            "subject": customer,
            "data": {"mb": 400.0 * amount("mb"), "cost": amount("cost"), "cell": format!("cell-{round}"), "roaming": round == 3},
        }));
        tags.sort_by_cached_key(|(id, _)| hash(id));
        for (id, value) in &mut tags[..changed] {
            *value = match value.as_bool() {
                Some(yes) => json!(!yes),
                None => json!((value.as_f64().unwrap() + (1 + hash(id) % 99) as f64) % 100.0),
            };
        }
        if imported > 0 {
            client.tag(customer, &Json::Object(tags[..imported].iter().cloned().collect())).ok();
        }
    }
    let mut logged = client.decisions(customer);
    logged.reverse();
    assert_eq!(logged, answers);
    let last = answers[DECISIONS - 1]["decision_id"].as_str().unwrap();
    let offer = answers[DECISIONS - 1]["items"][0]["offer"].as_str().unwrap();
    let explained = client.get(&format!("/v1/customers/{customer}/decisions/{last}?offer={offer}")).ok();
    assert_eq!(explained["replay_matches"], true, "{explained}");
}
