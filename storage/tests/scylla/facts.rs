//! An interrupted turn's facts are published if and only if its save committed.

use crate::server::{connect, keyspace, server, session};
use std::cell::Cell;
use std::collections::BTreeSet;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;
use storage::shared_log::{LogCluster, SharedLog};
use storage::{CustomerKey, CustomerStore, FactLog, FactRow, Fence, OwnerCheck, Save, Scylla};
use storage_contract::{all_facts, customer, save};
use tokio::time::timeout;

const CUSTOMERS: u64 = 80;

fn turn(customer: &CustomerKey, fence: u64, revision: u64) -> Save {
    let body = Arc::from(format!("{fence} {revision}").as_bytes());
    let facts = FactRow { at_ms: 1, personal: Arc::from(*b"p"), body, owner: OwnerCheck::always() };
    Save { facts: Some(facts), ..save(customer, fence, revision) }
}

/// A node that owns all shards under fence 2, and counts the customers that it has made certain.
struct Node<'a> {
    name: &'a str,
    store: &'a Scylla,
    certain_count: Cell<usize>,
}

impl<'a> Node<'a> {
    fn new(name: &'a str, store: &'a Scylla) -> Node<'a> {
        log(store).set_node(name);
        Node { name, store, certain_count: Cell::new(0) }
    }
}

impl LogCluster for Node<'_> {
    fn node(&self) -> &str {
        self.name
    }

    fn is_serving(&self, node: &str) -> bool {
        node == self.name
    }

    fn owner(&self, _: &str) -> String {
        self.name.to_owned()
    }

    fn finalize_state<'a>(&'a self, customer: &'a str) -> Pin<Box<dyn Future<Output = bool> + 'a>> {
        Box::pin(async move {
            let key = CustomerKey { hash: 0, id: customer.into() };
            let stored = self.store.load(&key).await.unwrap();
            self.store.finalize_state(&key, Fence(2), stored.as_ref()).await.unwrap();
            self.certain_count.set(self.certain_count.get() + 1);
            true
        })
    }
}

fn log(store: &Scylla) -> SharedLog<'_> {
    store.shared_log().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_interrupted_turn_is_published_if_it_committed() {
    tests::needs!("cql");
    let server = server();
    let options = keyspace(&server).await;
    let first = connect(&options).await;
    log(&first).set_node("n1");
    first.save(turn(&customer(CUSTOMERS), 1, 1)).await.unwrap();
    let mut answered = BTreeSet::new();
    for n in 0..CUSTOMERS {
        // Some end before anything was sent, some after everything was.
        let save_timeout = Duration::from_micros(25 * n);
        if let Ok(saved) = timeout(save_timeout, first.save(turn(&customer(n), 1, 1))).await {
            saved.unwrap();
            answered.insert(customer(n).id);
        }
    }
    // The node restarts under the same name.
    drop(first);
    let second = connect(&options).await;
    let node = Node::new("n1", &second);
    log(&second).recover(&node).await.unwrap();
    let doubtful = node.certain_count.get();

    let mut there = BTreeSet::new();
    for n in 0..=CUSTOMERS {
        if second.load(&customer(n)).await.unwrap().is_some() {
            there.insert(customer(n).id);
        }
    }
    let facts = all_facts(&second, None, 7).await;
    let published: Vec<_> = facts.iter().filter_map(|turn| turn.customer.clone()).collect();
    println!("{} answered, {} there, {doubtful} in doubt", answered.len(), there.len());
    assert_eq!(published.len(), facts.len());
    assert_eq!(published.iter().cloned().collect::<BTreeSet<_>>(), there);
    assert_eq!(published.len(), there.len(), "none was told twice");
    assert!(answered.is_subset(&there));

    // Every reader sees the next owner's facts after these.
    for id in there.iter().take(3) {
        let key = CustomerKey { hash: 0, id: Arc::clone(id) };
        let before = second.load(&key).await.unwrap();
        second.save(Save { before, ..turn(&key, 3, 2) }).await.unwrap();
    }
    log(&second).release().await.unwrap();
    let later = all_facts(&connect(&options).await, facts.last().map(|last| last.offset), 2).await;
    assert_eq!(second.fact_logs().await.unwrap().len(), 1, "the recovered log was used again");
    assert!(later.len() == there.len().min(3) && later.iter().all(|turn| *turn.body == *b"3 2"), "{later:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_turn_that_arrives_after_the_next_owners_read_is_not_published() {
    tests::needs!("cql");
    let server = server();
    let options = keyspace(&server).await;
    let first = connect(&options).await;
    let second = connect(&options).await;
    let node = Node::new("n1", &first);
    log(&second).set_node("n2");
    let whose = customer(1);
    first.save(turn(&whose, 1, 1)).await.unwrap();
    let before = first.load(&whose).await.unwrap();
    let read = second.load(&whose).await.unwrap();

    // The servers take it, for nobody has written under a later epoch.
    let mut late = Save { before, ..turn(&whose, 1, 2) };
    late.facts.as_mut().unwrap().owner = OwnerCheck::new(|| false);
    first.save(late).await.unwrap();
    let published = async || {
        log(&second).release().await.unwrap();
        log(&first).publish(true).await.unwrap();
        log(&second).invalidate();
        let facts = all_facts(&second, None, 7).await;
        facts.iter().map(|turn| String::from_utf8_lossy(&turn.body).into_owned()).collect::<Vec<_>>()
    };
    assert_eq!(published().await, ["1 1"]);
    second.save(Save { before: read, ..turn(&whose, 2, 2) }).await.unwrap();
    log(&first).resolve_local_in_doubt(&node).await.unwrap();
    assert_eq!(node.certain_count.get(), 1);
    log(&first).release().await.unwrap();
    assert_eq!(published().await, ["1 1", "2 2"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn logs_of_the_first_releases_are_read_recovered_erased_and_written_on() {
    tests::needs!("cql");
    const HOUR_US: i64 = 3_600_000_000;
    let options = keyspace(&server()).await;
    let cql = session(&options).await;
    let ks = &options.keyspace;
    let mut statements =
        vec![format!("DELETE FROM {ks}.schema_versions WHERE one = 'all' AND version >= 11")];
    // Log 1 has ended. The node of log 2 was killed after the turn of "bob", and before that of "cat".
    for (log, readable_us, state) in [(1, 9 * HOUR_US, 2), (2, 6 * HOUR_US, 0)] {
        statements.push(format!("INSERT INTO {ks}.fact_logs (log, node, readable, state) VALUES ({log}, 'n', {readable_us}, {state})"));
    }
    for (log, hour, id) in [(1, 3, "ann"), (2, 4, "dan"), (1, 5, "ann"), (2, 7, "bob"), (2, 8, "cat")] {
        let place = hour * HOUR_US + 17;
        statements.push(format!("INSERT INTO {ks}.fact_hours (log, hour) VALUES ({log}, {hour})"));
        statements.push(format!(
            "INSERT INTO {ks}.facts (log, hour, place, customer, personal, body) VALUES ({log}, {hour}, {place}, '{id}', 0x01, 0x02) \
             USING TIMESTAMP {place}"
        ));
        if id != "cat" {
            statements.push(format!(
                "INSERT INTO {ks}.customers (id, kind, at, key, body) VALUES ('{id}', 5, {place}, '{log}', 0x) USING TIMESTAMP 1"
            ));
        }
    }
    let key = |id: &str| CustomerKey { hash: 0, id: id.into() };
    let first = connect(&options).await;
    first.restore(save(&key("bob"), 1, 1)).await.unwrap();
    for statement in statements {
        cql.query_unpaged(statement, ()).await.unwrap();
    }
    storage::scylla::migrate(&options, 1).await.unwrap();

    let store = connect(&options).await;
    let whose = async |after| {
        let facts = all_facts(&store, after, 2).await;
        facts.iter().map(|turn| turn.customer.as_deref().unwrap_or("nobody").to_owned()).collect::<Vec<_>>()
    };
    assert_eq!(whose(None).await, ["ann", "dan", "ann"]);
    let node = Node::new("n1", &store);
    let recovered = async {
        while store.fact_logs().await.unwrap().iter().any(|log| log.watermark_us.is_some()) {
            log(&store).recover(&node).await.unwrap();
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    };
    timeout(Duration::from_secs(120), recovered).await.unwrap();
    store.erase(&key("ann"), Fence(3), 0).await.unwrap();
    store.save(turn(&key("eve"), 3, 1)).await.unwrap();
    assert_eq!(whose(None).await, ["nobody", "dan", "nobody", "bob", "eve"]);
    let released_position = storage::FactOffset { at_us: 4 * HOUR_US + 17, log: 2 };
    assert_eq!(whose(Some(released_position)).await, ["nobody", "bob", "eve"]);
}
