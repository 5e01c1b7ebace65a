//! The versions of a large playbook share their storage.

use crate::scans::wait;
use crate::{Json, RawClient, json};
use node::harness::{Site, TestCluster, test_options};
use node_runtime::store::kv::{Document, Format};
use playbook::Timestamp;
use std::collections::BTreeSet;
use std::sync::Arc;
use storage::key_value::all_keys;
use storage::{RowRange, Store};
use tests::harness::wait_until;

fn start(offer_count: usize) -> (Site, TestCluster) {
    let offer = |number| {
        format!(
            "  - {{id: offer-{number}, title: Offer {number}, price: {}, value: {{clv: 5}}}}\n",
            10 + number % 90
        )
    };
    let playbook = format!(
        "tags: [{{id: age, type: int}}]\noffers:\n{}",
        String::from_iter((0..offer_count).map(offer))
    );
    let options = test_options();
    let site = Site::new(Timestamp::parse("2031-03-10T12:00:00Z").unwrap(), options).with_playbook(&playbook);
    let cluster = site.start(1);
    (site, cluster)
}

fn ready_client(cluster: &TestCluster) -> RawClient {
    let client = RawClient(cluster.nodes[0].address());
    wait_until("the node is ready", || client.get("/readyz").status == 200);
    client
}

fn read_offer(cluster: &TestCluster) -> Json {
    ready_client(cluster).get("/v1/playbooks/active/items/offers/offer-700").ok()["item"].take()
}

fn change_price(cluster: &TestCluster) {
    let mut item = read_offer(cluster);
    item["price"] = json!(79);
    let edit = json!({"section": "offers", "id": "offer-700", "action": "replace", "item": item});
    ready_client(cluster)
        .json("POST", "/v1/playbooks/edits", &json!({"edits": [edit], "activate": true}))
        .ok();
    cluster.catch_up().unwrap();
}

/// The size of all playbooks, records and rows.
async fn stored_bytes(store: &dyn Store) -> usize {
    let mut bytes = 0;
    for (id, _) in store.playbooks().await.unwrap() {
        bytes += store.playbook(&id).await.unwrap().unwrap().body.len();
    }
    for key in all_keys(store, "").await.unwrap() {
        bytes += key.len() + store.value(&key).await.unwrap().map_or(0, |value| value.len());
    }
    for partition in store.scan_partitions(None, usize::MAX).await.unwrap() {
        let rows = store.rows(RowRange::all(&partition), 0).await.unwrap();
        bytes += rows.iter().map(|row| row.key.len() + row.value.len()).sum::<usize>();
    }
    bytes
}

#[test]
fn a_price_change_among_twenty_thousand_offers_stores_under_a_megabyte() {
    let (site, mut cluster) = start(20_000);
    ready_client(&cluster);
    cluster.catch_up().unwrap();
    let before = wait(stored_bytes(&*site.store));
    change_price(&cluster);
    let added = wait(stored_bytes(&*site.store)) - before;
    println!("{added} bytes added to {before}");
    assert!(added < 1_000_000, "{added} bytes");
    site.restart(&mut cluster, 0);
    assert_eq!(read_offer(&cluster)["price"], 79);
    cluster.stop().unwrap();
}

#[test]
fn a_restore_that_loses_chunks_of_the_active_playbook_returns_to_the_previous_one() {
    let (site, mut cluster) = start(3_000);
    let store = Arc::clone(&site.store) as Arc<dyn Store>;
    let price = read_offer(&cluster)["price"].take();
    let chunks = || {
        let keys = wait(all_keys(&*store, "")).unwrap().into_iter();
        BTreeSet::from_iter(keys.filter(|key| key.starts_with("playbook-chunk/")))
    };
    let backed_up = chunks();
    change_price(&cluster);
    cluster.kill(0);
    for key in chunks().difference(&backed_up) {
        wait(Document::with_format(&*store, key, Format::TEXT).delete()).unwrap();
    }
    wait(node_playbooks::FEATURE.reconcile.unwrap()(&store, &site.clock.clock())).unwrap();
    site.restart(&mut cluster, 0);
    assert_eq!(read_offer(&cluster)["price"], price);
    change_price(&cluster);
    site.restart(&mut cluster, 0);
    assert_eq!(read_offer(&cluster)["price"], 79);
    cluster.stop().unwrap();
}
