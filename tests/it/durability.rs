//! The node is killed repeatedly under load. No acknowledged write is lost (I2) or duplicated (I9), and no cap is exceeded (I4).
//!
//! Clients record their responses ([`ledger`]) and retry unanswered calls under the same id. Finally their records are compared
//! with the node's state.

mod ledger;
mod channel;
mod facts;
#[cfg(target_os = "linux")]
mod disk;
#[cfg(target_os = "linux")]
mod power;
#[cfg(target_os = "linux")]
mod failed_flush;

pub use channel::decision_body;

use crate::harness::wait::Deadline;
use crate::harness::{Client, Home, Node, event};
use channel::{TrafficTarget, decisions_of, events_of};
pub use facts::{all_facts, assert_facts_equal_views};
use ledger::{Found, Ledger, violations};
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use tests::rng::Rng;

/// SIGKILLs per test, unless `RAPPORT_TEST_KILLS` sets another number.
const KILLS: usize = 6;
/// Pairs of connections; a pair talks about the same customers, one of events, the other of decisions.
const PAIRS: usize = 3;
/// At most so many answers between two kills: on average half of them are out while others are under way.
const ANSWERS_PER_LIFE_MAX: u64 = 90;

#[test]
fn kills_lose_nothing_that_was_acknowledged() {
    kills_lose_nothing(&Home::new());
}

/// Kills the nodes of a home repeatedly while channels talk to them, and compares.
pub fn kills_lose_nothing(home: &Home) {
    crashes_lose_nothing(home, || ());
}

fn crashes_lose_nothing(home: &Home, after_kill: impl Fn()) {
    let kills = std::env::var("RAPPORT_TEST_KILLS").map_or(KILLS, |count| count.parse().expect("a number"));
    let mut chance = Rng::for_test("durability");
    let desk = TrafficTarget::new();
    let ledgers = with_traffic(&desk, || {
        for _ in 0..kills {
            let node = home.start();
            desk.move_to(node.client());
            wait_for_responses(&desk, 1 + chance.below(ANSWERS_PER_LIFE_MAX));
            node.kill();
            after_kill();
        }
    });
    let node = home.start();
    let report = audit(&node, &ledgers);
    println!("durability: {report}");
    assert!(report.unanswered > 0, "some calls were under way when the node was killed");
}

#[test]
fn a_stop_by_sigterm_ends_with_0_and_loses_nothing() {
    let home = Home::new();
    let desk = TrafficTarget::new();
    let ledgers = with_traffic(&desk, || {
        for _ in 0..2 {
            let node = home.start();
            desk.move_to(node.client());
            wait_for_responses(&desk, 100);
            let log = home.path().join("stopped.log");
            std::fs::write(&log, node.log()).expect("a copy of the log");
            let status = node.terminate();
            assert_eq!(status.code(), Some(0), "{}", std::fs::read_to_string(&log).unwrap_or_default());
        }
    });
    audit(&home.start(), &ledgers);
}

#[test]
fn an_erasure_that_was_acknowledged_outlives_a_kill() {
    let home = Home::new();
    let node = home.start();
    let client = node.client();
    client.grant("ann");
    assert_eq!(client.send_event(&event("e1", "ann", 1)).accepted, 1);
    client.decide("ann", &channel::decision_body("r1")).ok();
    client.send("DELETE", "/v1/customers/ann", &[], b"").ok();
    node.kill();
    let node = home.start();
    let view = node.client().view("ann");
    assert_eq!((&view["tags"], &view["consents"], &view["contacts"]), (&json!({}), &json!([]), &json!([])));
    assert_eq!(node.client().contacts("ann"), Vec::<Json>::new());
    assert_eq!(node.client().get("/v1/customers/ann/decisions").ok()["decisions"], json!([]));
}

/// Runs the channels on their own threads until `story` ends. Returns each customer's ledger.
fn with_traffic(target: &TrafficTarget, scenario: impl FnOnce()) -> BTreeMap<String, Ledger> {
    std::thread::scope(|scope| {
        let talks: Vec<_> = (0..PAIRS)
            .flat_map(|pair| {
                [
                    scope.spawn(move || events_of(pair, target)),
                    scope.spawn(move || decisions_of(pair, target)),
                ]
            })
            .collect();
        // A story that fails must not leave the channels talking for ever.
        let closing = target.closing();
        scenario();
        drop(closing);
        let mut ledgers: BTreeMap<String, Ledger> = BTreeMap::new();
        for talk in talks {
            for (customer, ledger) in talk.join().expect("a channel") {
                ledgers.entry(customer).or_default().merge(ledger);
            }
        }
        ledgers
    })
}

/// Waits for so many more answers.
fn wait_for_responses(target: &TrafficTarget, count: u64) {
    let begin = target.answers.load(Ordering::Acquire);
    let deadline = Deadline::after_s(60);
    while target.answers.load(Ordering::Acquire) - begin < count {
        deadline.pause("answers");
    }
}

/// What was compared.
struct Report {
    customers: usize,
    acknowledged: usize,
    unanswered: usize,
    contacts: usize,
}

impl std::fmt::Display for Report {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Report { customers, acknowledged, unanswered, contacts } = self;
        write!(
            f,
            "{customers} customers, {acknowledged} acknowledged, {unanswered} without an answer, {contacts} contacts"
        )
    }
}

/// Compares before and after everything without an answer is said once more.
fn audit(node: &Node, ledgers: &BTreeMap<String, Ledger>) -> Report {
    let client = node.client();
    let mut all = Vec::new();
    let mut report = Report { customers: ledgers.len(), acknowledged: 0, unanswered: 0, contacts: 0 };
    for (customer, ledger) in ledgers {
        report.acknowledged += ledger.acknowledged();
        report.unanswered += ledger.unanswered();
        let before = violations(customer, ledger, &find(client, customer, ledger));
        if !before.is_empty() {
            // A retry would mask a lost write, so this customer is not used again.
            all.extend(before);
            continue;
        }
        let said_again = channel::resend_events(client, customer, ledger);
        let found = find(client, customer, &said_again);
        report.contacts += found.contacts.len();
        all.extend(violations(customer, &said_again, &found));
        assert_replayed(client, customer);
    }
    assert!(all.is_empty(), "{} complaints:\n{}", all.len(), all.join("\n"));
    assert!(report.acknowledged > 0 && report.contacts > 0, "{report}");
    assert_facts_equal_views(client, ledgers.keys());
    report
}

/// The newest decision of a customer replays to the same bytes (I11), whatever was killed since.
fn assert_replayed(client: &Client, customer: &str) {
    let newest = client.get(&format!("/v1/customers/{customer}/decisions?limit=1")).ok();
    if let Some(id) = newest["decisions"][0]["decision_id"].as_str() {
        let explained = client.get(&format!("/v1/customers/{customer}/decisions/{id}")).ok();
        assert_eq!(explained["replay_matches"], true, "{customer}: {explained}");
    }
}

/// What the node knows of a customer.
fn find(client: &Client, customer: &str, ledger: &Ledger) -> Found {
    let number = |tag: &str| client.value(customer, tag).as_u64().unwrap_or(0);
    let contact = |contact: Json| contact["contact_id"].as_str().expect("an id").to_owned();
    Found {
        received: number("heard"),
        applied: number("ledger"),
        contacts: client.contacts(customer).into_iter().map(contact).collect(),
        repeated: channel::repeat_requests(client, customer, ledger),
    }
}
