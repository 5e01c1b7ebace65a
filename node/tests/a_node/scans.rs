//! Partitioned scans on one node and on several, and the indexes that spare a scan.

use crate::fixture::{self, Setup};
use crate::opt_outs::site::{OptOutFixture, ok};
use crate::{Json, PLAYBOOK, RawClient, json};
use actors::serving::shard::unsent_index;
use node::harness::TestCluster;
use playbook::base::customer_id::CustomerId;
use std::collections::BTreeSet;
use std::time::Duration;
use storage::faulty::{Fault, Gate, Operation};
use storage::{
    CustomerKey, CustomerStore, Fence, KeyValueStore, Memory, RowRange, RowStore, Save, StoreError,
};
use tests::harness::{until, wait_until};

const SHARDS: u64 = 16;
/// On one node that is several pages for each part.
pub const CUSTOMERS: usize = 12_000;

/// Nodes on which no scan runs but those of the test.
pub struct Cluster {
    pub nodes: Setup,
}

impl Cluster {
    pub fn start(count: usize, store: Memory) -> Cluster {
        let mut site = fixture::site(PLAYBOOK).with_store(store).with_failover();
        // The size of a page follows the threads.
        site.options.thread_count = 2;

        let nodes = Setup::start(site, count);
        until("the index is filled", || wait(nodes.site.store.value("unsent index")).unwrap());
        nodes.cluster.catch_up().unwrap();
        Cluster { nodes }
    }

    fn client(&self, number: usize) -> &RawClient {
        &self.nodes.clients[number]
    }

    /// A third of the customers are young, a third old, and a third young without consent to profiling.
    pub fn fill(&self, count: usize) {
        for (id, age, state) in [("c0", 20, "granted"), ("c1", 50, "granted"), ("c2", 20, "denied")] {
            let consents = json!([{"purpose": "profiling", "channel": "any", "state": state}]);
            ok(&self.client(0).json("PUT", &format!("/v1/customers/{id}/consents"), &consents));
            let tags = json!({"source": "crm", "set": {"age": age}});
            ok(&self.client(0).json("PATCH", &format!("/v1/customers/{id}/tags"), &tags));
        }
        wait(async {
            for n in 3..count {
                copy(
                    &*self.nodes.site.store,
                    &format!("c{}", n % 3),
                    &*self.nodes.site.store,
                    &format!("c{n}"),
                )
                .await;
            }
        });
    }

    /// Has a node's scans wait at a gate before each page.
    pub fn hold_pages(&self, number: usize, gate: &Gate) {
        let gate = gate.clone();
        self.nodes.store_of(number).set_fault_policy(move |call| match call.operation {
            Operation::Scan => Fault::HoldBefore(gate.clone()),
            _ => Fault::Pass,
        });
    }

    pub fn begin_count(&self, segment: &str) -> String {
        let begun = self.client(0).json("POST", "/v1/counts", &json!({"segment": segment}));
        ok(&begun).json()["job"]["id"].as_str().unwrap().to_owned()
    }

    pub fn completed(&self, id: &str) -> Json {
        let count = || self.client(0).get(&format!("/v1/counts/{id}")).json();
        wait_until("the count is complete", || count()["job"]["state"] == "complete");
        count()
    }

    fn rows_scanned(&self) -> Vec<usize> {
        self.nodes.cluster.handles.iter().flatten().map(|store| store.rows_scanned()).collect()
    }

    pub fn stop(self) {
        self.nodes.cluster.stop().unwrap();
    }
}

pub fn wait<T>(work: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(work)
}

/// Stores a customer's state under an id, without a turn.
pub async fn copy(from: &dyn CustomerStore, id: &str, to: &dyn CustomerStore, new_id: &str) {
    let key = |id: &str| CustomerKey { hash: CustomerId::hash_of(id), id: id.into() };
    let snapshot = from.load(&key(id)).await.unwrap().unwrap().snapshot;
    let contacts = Vec::new();
    let decisions = Vec::new();
    let plans = Vec::new();
    let customer = key(new_id);
    let fence = Fence(0);
    let save = Save {
        customer,
        fence,
        revision: 1,
        snapshot,
        before: None,
        contacts,
        decisions,
        plans,
        facts: None,
    };
    to.save(save).await.unwrap();
}

/// The items of all pages, and the customers that were read for them.
fn all_pages(client: &RawClient, path: &str, field: &str) -> (Vec<Json>, u64) {
    let mut items = Vec::new();
    let mut scanned = 0;
    let mut cursor = String::new();
    for _ in 0..1_000 {
        let page = ok(&client.get(&format!("{path}{cursor}"))).json();
        items.extend(page[field].as_array().unwrap().iter().cloned());
        scanned += page["walked"].as_u64().unwrap();
        let Some(next) = page["next_cursor"].as_str() else { return (items, scanned) };
        cursor = format!("&cursor={next}");
    }
    panic!("{path} has no last page");
}

pub fn totals(count: &Json) -> Json {
    json!([count["count"], count["not_looked_at"], count["job"]["walked"], count["job"]["progress"]])
}

fn count_while_nodes_come_and_go(round: usize) {
    let mut cluster = Cluster::start(3, Memory::default());
    cluster.fill(CUSTOMERS);
    let before = cluster.rows_scanned();
    let undisturbed = cluster.completed(&cluster.begin_count("t.age < 30"));
    assert_eq!(totals(&undisturbed), json!([CUSTOMERS / 3, CUSTOMERS / 3, CUSTOMERS, 1.0]));
    let read: Vec<usize> =
        cluster.rows_scanned().iter().zip(before).map(|(now, before)| now - before).collect();
    assert!(read.iter().sum::<usize>() * 100 <= CUSTOMERS * 102, "{read:?}");
    assert!(read.iter().all(|rows| rows * 100 <= CUSTOMERS * 45), "{read:?}");

    let gate = Gate::new();
    (0..3).for_each(|number| cluster.hold_pages(number, &gate));
    let id = cluster.begin_count("t.age < 30");
    for step in 0..3 {
        // Long enough for a part to store the checkpoint behind its next page.
        std::thread::sleep(Duration::from_millis(1_100));
        (0..5 + (round * 7 + step * 3) % 16).for_each(|_| gate.release());
        match (round + step) % 3 {
            0 => {
                // Simulate a kill: cut the node off from its peers and the store.
                cluster.nodes.cluster.network.isolate(&TestCluster::peer_address(2));
                cluster
                    .nodes
                    .store_of(2)
                    .set_fault_policy(|_| Fault::FailBefore(StoreError::Unavailable("killed".into())));
                wait_until("the others have its shards", || {
                    (0..cluster.nodes.clients.len())
                        .filter(|n| *n != 2)
                        .map(|n| cluster.nodes.owned_shards(n))
                        .sum::<u64>()
                        == SHARDS
                });
            }
            1 => {
                cluster.nodes.add_node();
                cluster.hold_pages(3, &gate);
                wait_until("the new node has shards", || cluster.nodes.owned_shards(3) > 0);
            }
            _ => {
                let drain = || cluster.client(0).send("POST", "/v1/cluster/nodes/n1/drain", &[], b"").status;
                wait_until("the drain is accepted", || drain() == 200);
                wait_until("the node is drained", || cluster.nodes.owned_shards(1) == 0);
            }
        }
    }
    assert_eq!(cluster.client(0).get(&format!("/v1/jobs/{id}")).json()["state"], "running");
    gate.open();
    let disturbed = cluster.completed(&id);
    assert_eq!(totals(&disturbed), totals(&undisturbed), "round {round}");
    cluster.nodes.store_of(2).heal();
    cluster.nodes.cluster.network.reconnect(&TestCluster::peer_address(2));
    wait_until("the node is back", || cluster.client(2).get("/readyz").status == 200);
    cluster.stop();
}

#[test]
fn a_count_is_shared_by_all_nodes_and_stays_exact_when_they_are_killed_added_and_drained() {
    count_while_nodes_come_and_go(0);
}

#[test]
#[ignore = "long"]
fn twenty_counts_stay_exact_when_nodes_come_and_go() {
    (0..20).for_each(count_while_nodes_come_and_go);
}

#[test]
fn a_count_is_joined_listed_and_cancelled_and_leaves_no_checkpoints() {
    let cluster = Cluster::start(1, Memory::default());
    let gate = Gate::new();
    let client = cluster.client(0);
    cluster.fill(30);
    cluster.hold_pages(0, &gate);
    let ids: Vec<String> = (0..8).map(|age| cluster.begin_count(&format!("t.age > {age}"))).collect();
    assert_eq!(cluster.begin_count("t.age > 0"), ids[0]);
    assert_eq!(client.json("POST", "/v1/counts", &json!({})).json()["code"], "too_many_counts");
    assert_eq!(client.get("/v1/jobs").json()["scans"][0]["id"], ids[0]);

    let cancel = |id: &str| client.send("POST", &format!("/v1/jobs/{id}/cancel"), &[], b"").json();
    assert_eq!([cancel(&ids[0])["state"].take(), cancel(&ids[0])["state"].take()], ["cancelled"; 2]);
    assert_eq!(cancel("nothing")["code"], "unknown_job");
    cluster.nodes.store_of(0).heal();
    // One page fails, and its part is resumed.
    cluster.nodes.store_of(0).queue(Operation::Scan, Fault::Busy);
    gate.open();
    ids[1..].iter().for_each(|id| assert_eq!(totals(&cluster.completed(id)), json!([20, 10, 30, 1.0])));
    assert_eq!(cancel(&ids[1])["state"], "complete");
    assert_eq!(client.get(&format!("/v1/jobs/{}", ids[0])).json()["state"], "cancelled");
    wait_until("the checkpoints are gone", || {
        let partitions = wait(cluster.nodes.site.store.scan_partitions(None, 1_000)).unwrap();
        !partitions.iter().any(|partition| partition.starts_with("scan/"))
    });
    cluster.stop();
}

#[test]
fn parts_of_a_paged_route_partition_all_customers() {
    let cluster = Cluster::start(1, Memory::default());
    let client = cluster.client(0);
    cluster.fill(90);
    let of_part =
        |part| all_pages(client, &format!("/v1/customers?limit=7&parts=5&part={part}"), "customers").0;
    let joined: Vec<Json> = (0..5).flat_map(of_part).collect();
    assert_eq!((joined, 90), all_pages(client, "/v1/customers?limit=1000", "customers"));
    for (query, code) in [
        ("part=0", "bad_query"),
        ("parts=2", "bad_query"),
        ("part=2&parts=2", "bad_query"),
        ("part=-1&parts=2", "bad_query"),
        ("part=0&parts=5000", "bad_query"),
        ("part=0&parts=2&cursor=5", "bad_cursor"),
    ] {
        assert_eq!(client.get(&format!("/v1/customers?{query}")).json()["code"], code, "{query}");
    }
    cluster.stop();
}

#[test]
fn waiting_and_unsent_messages_are_found_without_a_scan() {
    let site = OptOutFixture::start("marketing", "");
    let listed = |client: &RawClient, path: &str, field: &str| {
        let (items, scanned) = all_pages(client, path, field);
        let mut customers: Vec<String> =
            items.iter().map(|message| message["customer"].as_str().unwrap().into()).collect();
        customers.sort();
        (customers, scanned)
    };
    until("the index is ready", || wait(site.store.value("unsent index")).unwrap());
    (0..20).for_each(|n| site.add(&format!("c{n:02}"), &format!("+4917012345{n:02}")));
    let (waiting, unsent): (Vec<_>, Vec<_>) = (0..6).map(|n| (format!("c0{n}"), format!("c1{n}"))).unzip();
    // In turns with successes, which keep the circuit breaker closed.
    for (number, (waits, is_refused)) in waiting.iter().zip(&unsent).enumerate() {
        site.failing(503, || drop(site.deliver(waits, "sms")));
        site.failing(422, || drop(site.deliver(is_refused, "sms")));
        site.settle(is_refused);
        site.add(&format!("sent{number}"), &format!("+49170999999{number}"));
        site.send(&format!("sent{number}"), "sms");
    }
    site.catch_up();
    let scanned = site.store.rows_scanned();
    for limit in [1, 4, 1_000] {
        let (found, scanned) =
            listed(&site.client, &format!("/v1/messages/waiting?limit={limit}"), "waiting");
        assert!(found == waiting && scanned <= 18, "{found:?} of {scanned}");
        assert_eq!(listed(&site.client, &format!("/v1/unsent?limit={limit}"), "unsent"), (unsent.clone(), 6));
    }
    assert_eq!(site.store.rows_scanned(), scanned);

    // The same customers as an earlier release has left them: without the index.
    let released = Memory::default();
    for n in 0..20 {
        wait(copy(&*site.store, &format!("c{n:02}"), &released, &format!("c{n:02}")));
    }
    let upgraded = Cluster::start(1, released);
    wait_until("the index is filled", || {
        let (found, scanned) = listed(upgraded.client(0), "/v1/unsent?limit=4", "unsent");
        assert_eq!(found, unsent);
        scanned == 6
    });
    upgraded.stop();

    ok(&site.client.send("DELETE", "/v1/customers/c10", &[], b""));
    let rows = |bucket| wait(site.store.rows(RowRange::all(&unsent_index::partition(bucket)), 0)).unwrap();
    let indexed: BTreeSet<Vec<u8>> =
        (0..unsent_index::BUCKET_COUNT).flat_map(rows).map(|row| row.value).collect();
    assert_eq!(indexed, unsent[1..].iter().map(|id| id.clone().into_bytes()).collect());
}
