//! A campaign run over a cluster whose nodes are killed in the middle of it: the one that carries the run out, and the leader.
//!
//! Each round has customers of its own and kills nodes at moments that a seed names. RAPPORT_CAMPAIGN_ROUNDS says how many there are.

use super::fleet::Fleet;
use crate::harness::{Client, Gateway, rapport, until};
use crate::playbooks::active;
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use tests::rng::Rng;

/// Customers of a round: some seconds at the run's pace.
const CUSTOMERS: usize = 200;
/// Asked in a second.
const RATE: u64 = 25;

#[test]
#[ignore = "long"]
fn campaign_evaluates_contacts_and_counts_everybody_once_despite_node_kills() {
    tests::needs!("cql");
    let mut fleet = Fleet::with_failover(&["n1", "n2", "n3"]);
    let gateway = Gateway::new();
    publish(&fleet, &gateway);
    let mut chance = Rng::for_test("campaign_evaluates_contacts");
    let rounds =
        std::env::var("RAPPORT_CAMPAIGN_ROUNDS").ok().and_then(|text| text.parse().ok()).unwrap_or(1);
    for round in 0..rounds {
        play(&mut fleet, &gateway, &mut chance, round);
    }
}

/// A playbook with the tag `round`, and one offer for the channel `sms`.
pub fn publish(fleet: &Fleet, gateway: &Gateway) {
    let dir = fleet.home(0).path().join("campaign");
    fs::create_dir_all(&dir).unwrap();
    fs::write(dir.join("all.yaml"), playbook(&gateway.url("sms"))).unwrap();
    let server = fleet.node(0).server().to_owned();
    rapport(&["playbook", "apply", dir.to_str().unwrap(), "--no-preflight", "--server", &server])
        .assert_success();
    let applied = active(fleet.node(0).client());
    until("every node to have the playbook", || {
        fleet.running().all(|node| active(node.client()) == applied).then_some(())
    });
}

fn playbook(sms: &str) -> String {
    format!(
        "tenant: {{zone: UTC}}\ntags: [{{id: round, type: int}}]\n\
         offers: [{{id: a, purpose: marketing, value: {{clv: 1}}, content: {{sms: {{text: Hi}}}}}}]\n\
         channels: {{sms: {{kind: webhook, url: \"{sms}\", timeout: 2s, retry_first: 4s, retry_most: 4s}}}}\n\
         explore: {{start: 0, steady: 0, ramp: 1d}}\n"
    )
}

fn play(fleet: &mut Fleet, gateway: &Gateway, rng: &mut Rng, round: u64) {
    let customers: BTreeSet<String> = (0..CUSTOMERS).map(|number| format!("r{round}-{number}")).collect();
    for customer in &customers {
        fleet.node(0).client().grant(customer);
        fleet.node(0).client().tag(customer, &json!({"round": round})).ok();
    }
    let run = format!("round{round}");
    let body = json!({"run": run, "channel": "sms", "segment": format!("t.round == {round}"), "rate": RATE});
    fleet.node(0).client().json("POST", "/v1/campaigns", &body).ok();
    for kill in 0..2 {
        // Somewhere in the middle of a batch, and of the run.
        let reached = CUSTOMERS as u64 * (1 + 2 * kill) / 5 + rng.below(CUSTOMERS as u64 / 5);
        until("the run to come so far", || (keys(gateway, &customers).len() as u64 >= reached).then_some(()));
        let victim = match kill {
            0 => fleet.index_of(show(fleet, &run)["node"].as_str().expect("a node")),
            _ => fleet.leader(),
        };
        println!("round {round}: {} is killed when {reached} were reached", fleet.name(victim));
        fleet.take(victim).kill();
        until("the run to go on without it", || {
            (keys(gateway, &customers).len() as u64 > reached + RATE).then_some(())
        });
        change(fleet, &run, "pause");
        fleet.start(victim);
        fleet.settle();
        change(fleet, &run, "resume");
    }
    let run = until("the run to end", || Some(show(fleet, &run)).filter(|run| run["state"] == "ended"));
    let counts = &run["counts"];
    let count_of = |key: &str| counts[key].as_u64().expect("a count");
    assert_eq!((count_of("asked"), count_of("delivered"), count_of("parts")), (200, 200, 200), "{run}");
    assert_eq!(run["ended_by"], "done");
    until("every message to arrive", || (keys(gateway, &customers).len() == CUSTOMERS).then_some(()));
    let node = fleet.running().next().expect("it runs");
    audit(node.client(), &customers, &keys(gateway, &customers));
}

/// The idempotency keys that the gateway received for these customers: one per message, however often it was delivered.
pub fn keys(gateway: &Gateway, customers: &BTreeSet<String>) -> BTreeMap<String, String> {
    let mut keys = BTreeMap::new();
    for posted in gateway.received() {
        let customer = posted.body["customer"].as_str().unwrap_or_default().to_owned();
        if customers.contains(&customer) {
            let before = keys.insert(customer.clone(), posted.key.clone());
            assert!(before.is_none_or(|key| key == posted.key), "{customer} got two messages");
        }
    }
    keys
}

/// Asks whichever node answers.
pub fn show(fleet: &Fleet, run: &str) -> Json {
    until("a node to tell of the run", || {
        let mut replies = fleet.running().map(|node| node.client().try_get(&format!("/v1/campaigns/{run}")));
        replies.find_map(|reply| reply.ok().filter(|reply| reply.status == 200)).map(|reply| reply.json())
    })
}

/// Pauses or resumes the run, if it is not over by then.
fn change(fleet: &Fleet, run: &str, verb: &str) {
    let path = format!("/v1/campaigns/{run}/{verb}");
    until("a node to take the word", || {
        let mut replies = fleet.running().map(|node| node.client().try_json("POST", &path, &json!({})));
        replies.find_map(|reply| reply.ok().filter(|reply| matches!(reply.status, 200 | 409)))
    });
}

pub fn audit(node: &Client, customers: &BTreeSet<String>, keys: &BTreeMap<String, String>) {
    for customer in customers {
        let contacts = node.contacts(customer);
        assert_eq!(contacts.len(), 1, "{customer}: {contacts:?}");
        assert_eq!(contacts[0]["contact_id"], json!(keys[customer]), "{customer}");
        let decisions = node.get(&format!("/v1/customers/{customer}/decisions")).ok();
        assert_eq!(decisions["decisions"].as_array().expect("a list").len(), 1, "{customer}: {decisions}");
    }
}
