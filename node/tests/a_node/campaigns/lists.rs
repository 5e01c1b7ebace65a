//! Work on a list reads only its members, and misses none of them.

use super::DAY;
use super::tenant::Tenant;
use crate::opt_outs::site::ok;
use crate::scans::{copy, wait};
use crate::{Json, RawClient, json};
use node::harness::{Site, TestCluster, test_options};
use playbook::Timestamp;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use storage::faulty::{Fault, Operation};
use storage::{KeyValueStore, Row, RowRange, RowStore, Store, StoreError};
use tests::harness::until;

const LISTS: &str = "audiences: [{id: vip, list: true}, {id: staff, list: true}]\n";
const VIP: &str = "in_audience('vip')";

fn post(client: &RawClient, path: &str, body: &Json) -> Json {
    ok(&client.json("POST", &format!("/v1/{path}"), body)).json()
}

/// The customers who match a rule, and those who were read to count them.
fn count(client: &RawClient, rule: &str) -> [u64; 2] {
    let id = post(client, "counts", &json!({"segment": rule}))["job"]["id"].take();
    let path = format!("/v1/counts/{}", id.as_str().unwrap());
    let count =
        until(rule, || Some(client.get(&path).json()).filter(|count| count["job"]["state"] == "complete"));
    [&count["count"], &count["job"]["walked"]].map(|number| number.as_u64().unwrap())
}

/// Reads the members of `vip` in pages of two.
fn members(client: &RawClient) -> Vec<String> {
    let mut members = Vec::new();
    let mut cursor = String::new();
    for _ in 0..100 {
        let page = client.get(&format!("/v1/audiences/vip/members?limit=2{cursor}")).ok();
        members
            .extend(page["customers"].as_array().unwrap().iter().map(|id| id.as_str().unwrap().to_owned()));
        let Some(next) = page["next_cursor"].as_str() else { break };
        cursor = format!("&cursor={next}");
    }
    members.sort();
    members
}

fn all_rows(store: &dyn Store) -> Vec<Row> {
    let partitions = wait(store.scan_partitions(None, usize::MAX)).unwrap();
    partitions.iter().flat_map(|partition| wait(store.rows(RowRange::all(partition), 0)).unwrap()).collect()
}

pub(super) fn until_indexed(store: &dyn KeyValueStore) {
    until("the index is complete", || {
        wait(store.value("list index")).unwrap().filter(|state| state.contains(r#""is_complete":true"#))
    });
}

fn run_campaign_to_list(member_count: usize, customer_count: usize) {
    let tenant = Tenant::start(3, DAY, LISTS);
    until_indexed(&*tenant.nodes.site.store);
    until("no other scan runs", || wait(tenant.nodes.site.store.value("unsent index")).unwrap());
    tenant.populate([1.0]);
    wait(async {
        for number in 1..customer_count {
            copy(&*tenant.nodes.site.store, "c0", &*tenant.nodes.site.store, &format!("c{number}")).await;
        }
    });
    let ids = BTreeSet::from_iter((0..member_count).map(|number| format!("c{}", number * 7)));
    assert_eq!(post(tenant.client(), "audiences/vip", &json!({"add": ids}))["changed"], member_count);
    let reads = || {
        let stores = tenant.nodes.cluster.handles.iter().flatten();
        stores.map(|store| store.rows_scanned() + store.calls(Operation::Load) as usize).sum::<usize>()
    };
    let check_reads = |name: &str, work: &dyn Fn()| {
        let before = reads();
        work();
        let read_count = reads() - before;
        assert!(
            (member_count..=3 * member_count).contains(&read_count),
            "{name} read {read_count} customers"
        );
    };
    check_reads("the count", &|| assert_eq!(count(tenant.client(), VIP), [member_count as u64; 2]));
    check_reads("the size", &|| {
        let size = || Some(tenant.client().get("/v1/audiences/vip/size").ok());
        assert_eq!(
            until("the size", || size().filter(|size| size["counting"] == false))["size"],
            member_count
        );
    });
    check_reads("the dry run", &|| {
        let started = post(tenant.client(), "reach/counts", &json!({"channel": "sms", "audience": "vip"}));
        let path = format!("/v1/reach/counts/{}", started["job"]["id"].as_str().unwrap());
        let current = || Some(tenant.client().get(&path).ok());
        let counted = until("the dry run", || current().filter(|count| count["job"]["state"] == "complete"));
        assert_eq!(counted["reach"]["customers"], member_count);
    });
    check_reads("the campaign", &|| {
        tenant.begin("listed", &json!({"audience": "vip", "segment": "t.score > 0"}));
        assert_eq!(tenant.ended("listed")["counts"]["delivered"], member_count);
    });
    until("all messages arrive", || (tenant.message_count() == member_count).then_some(()));
    assert_eq!(BTreeSet::from_iter(tenant.received().into_keys()), ids);
    tenant.stop();
}

#[test]
fn a_campaign_to_a_list_reads_at_most_three_customers_per_member() {
    run_campaign_to_list(100, 5_000);
}

#[test]
#[ignore = "long"]
fn a_campaign_to_a_list_of_a_thousand_among_a_million_reads_at_most_three_thousand() {
    run_campaign_to_list(1_000, 1_000_000);
}

#[test]
fn a_run_counts_those_who_left_its_list_after_it_evaluated_them() {
    let tenant = Tenant::start(1, DAY, LISTS);
    until_indexed(&*tenant.nodes.site.store);
    tenant.populate([1.0; 40]);
    let ids = Vec::from_iter((0..40).map(|number| format!("c{number}")));
    post(tenant.client(), "audiences/vip", &json!({"add": ids}));
    tenant.begin("slow", &json!({"audience": "vip", "rate": 4}));
    until("the first messages arrive", || (tenant.message_count() >= 2).then_some(()));
    tenant.change("slow", "pause");
    tenant.catch_up();
    tenant.clock.advance(Duration::from_secs(60));
    post(tenant.client(), "audiences/vip", &json!({"remove": ids}));
    tenant.change("slow", "resume");
    let run = tenant.ended("slow");
    tenant.settle(40);
    assert!(tenant.message_count() < 40);
    assert_eq!(run["counts"]["delivered"], tenant.message_count());
    tenant.stop();
}

/// One node with the customers `c0` to `c19`, who consent to profiling.
fn start_site() -> (Site, TestCluster, RawClient) {
    let options = test_options();
    let playbook = format!("{LISTS}tags: [{{id: age, type: int}}]\noffers: [{{id: a}}]\n");
    let site = Site::new(Timestamp::parse(DAY).unwrap(), options).with_playbook(&playbook);
    let cluster = site.start(1);
    let client = ready_client(&cluster);
    until_indexed(&*site.store);
    (0..20).for_each(|number| create(&client, &format!("c{number}")));
    (site, cluster, client)
}

fn ready_client(cluster: &TestCluster) -> RawClient {
    let client = RawClient(cluster.nodes[0].address());
    until("the node is ready", || (client.get("/readyz").status == 200).then_some(()));
    client
}

fn create(client: &RawClient, id: &str) {
    let grant = json!([{"purpose": "profiling", "channel": "any", "state": "granted"}]);
    ok(&client.json("PUT", &format!("/v1/customers/{id}/consents"), &grant));
}

#[test]
fn the_index_follows_aliases_merges_replacements_and_erasures() {
    let (site, cluster, client) = start_site();
    let check = |expected: &[&str]| {
        assert_eq!(members(&client), expected);
        assert_eq!(count(&client, VIP), [expected.len() as u64; 2], "{expected:?}");
    };
    let change = |body: Json| post(&client, "audiences/vip", &body);
    check(&[]);
    ok(&client.send("PUT", "/v1/customers/c2/aliases/card", &[], b""));
    change(json!({"add": ["c1", "card", "c3", "nobody"]}));
    check(&["c1", "c2", "c3"]);
    post(&client, "customers/c4/merge", &json!({"from": "c3", "merge_id": "m"}));
    check(&["c1", "c2", "c4"]);
    post(&client, "customers/c4/unmerge", &json!({"merge_id": "m"}));
    check(&["c1", "c2", "c3"]);
    // The clock stands still, so only the references order these writes.
    change(json!({"remove": ["c1"]}));
    check(&["c2", "c3"]);
    change(json!({"add": ["c1"]}));
    check(&["c1", "c2", "c3"]);

    post(&client, "audiences/staff", &json!({"add": ["c3", "c9"]}));
    assert_eq!(count(&client, "in_audience('vip') || in_audience('staff')"), [4, 4]);
    assert_eq!(count(&client, "in_audience('vip') && !in_audience('staff')"), [2, 3]);
    assert_eq!(count(&client, "!in_audience('vip')"), [17, 20]);
    assert_eq!(count(&client, "in_audience('vip') || !has(t.age)"), [20, 20]);

    create(&client, "leaver");
    let load = post(&client, "audiences/vip/loads", &json!({}))["load"].take();
    change(json!({"add": ["c2", "c5", "leaver"], "load": load, "staged": true}));
    assert_eq!(members(&client), ["c1", "c2", "c3"]);
    post(&client, &format!("audiences/vip/loads/{load}/commit"), &json!({}));
    until("the load is applied", || {
        (client.get(&format!("/v1/audiences/vip/loads/{load}")).ok()["state"] == "complete").then_some(())
    });
    check(&["c2", "c5", "leaver"]);

    post(&client, "audiences/staff", &json!({"add": ["leaver"]}));
    post(&client, "audiences/staff", &json!({"remove": ["leaver"]}));
    let row_count = || all_rows(&*site.store).iter().filter(|row| row.value == b"leaver").count();
    assert_eq!(row_count(), 2);
    ok(&client.send("DELETE", "/v1/customers/leaver", &[], b""));
    assert_eq!(row_count(), 0);
    check(&["c2", "c5"]);
    cluster.stop().unwrap();
}

#[test]
fn nobody_joins_a_list_without_being_indexed() {
    let (site, cluster, client) = start_site();
    site.store.set_fault_policy(|call| match call.operation {
        Operation::WriteRows => Fault::FailBefore(StoreError::Unavailable("a test".into())),
        _ => Fault::Pass,
    });
    assert_eq!(client.json("POST", "/v1/audiences/vip", &json!({"add": ["c1"]})).status, 503);
    site.store.heal();
    assert_eq!(post(&client, "audiences/vip", &json!({"add": ["c1"]}))["changed"], 1);
    assert_eq!(members(&client), ["c1"]);
    cluster.stop().unwrap();
}

#[test]
fn the_next_owner_of_an_alias_stays_on_a_list_when_its_removal_is_completed_late() {
    let (site, cluster, client) = start_site();
    let send = |method: &str| client.send(method, "/v1/customers/c1/aliases/card", &[], b"");
    ok(&send("PUT"));
    let mut is_alias_erased = false;
    site.store.set_fault_policy(move |call| {
        is_alias_erased |= call.operation == Operation::Erase;
        if is_alias_erased && call.operation == Operation::Save {
            Fault::FailBefore(StoreError::Unavailable("a test".into()))
        } else {
            Fault::Pass
        }
    });
    assert_eq!(send("DELETE").status, 503);
    site.store.heal();
    create(&client, "card");
    post(&client, "audiences/vip", &json!({"add": ["card"]}));
    assert_eq!(send("DELETE").ok()["applied"], true);
    assert_eq!(members(&client), ["card"]);
    cluster.stop().unwrap();
}

#[test]
fn after_a_restore_all_customers_are_read_until_the_index_is_backfilled() {
    let (site, mut cluster, client) = start_site();
    post(&client, "audiences/vip", &json!({"add": ["c1", "c2", "c3"]}));
    for row in all_rows(&*site.store).iter().filter(|row| row.partition.starts_with("list/")) {
        wait(site.store.delete_partition(&row.partition, row.version)).unwrap();
    }
    let store = Arc::clone(&site.store) as Arc<dyn Store>;
    wait(node_ingest::FEATURE.reconcile.unwrap()(&store, &site.clock.clock())).unwrap();
    assert_eq!(count(&client, VIP), [3, 20]);
    site.restart(&mut cluster, 0);
    let client = ready_client(&cluster);
    until_indexed(&*site.store);
    assert_eq!(count(&client, VIP), [3, 3]);

    // A copy from a store with other tokens.
    cluster.kill(0);
    let state = wait(store.value("list index")).unwrap().unwrap();
    let foreign = r#"{"store":1,"backfill":1,"is_complete":true}"#;
    assert!(wait(store.compare_and_set("list index", Some(&state), foreign)).unwrap());
    let stale_row = Row {
        key: "0".repeat(20),
        partition: all_rows(&*store).iter().find_map(first_partition_of_list).unwrap(),
        version: 1,
        value: "c1".into(),
        expires_at_ms: None,
    };
    wait(store.write_rows(vec![stale_row], 0)).unwrap();
    site.restart(&mut cluster, 0);
    let client = ready_client(&cluster);
    until("a backfill starts", || wait(store.value("list index")).unwrap().filter(|state| state != foreign));
    until_indexed(&*site.store);
    assert_eq!(count(&client, VIP), [3, 3]);
    cluster.stop().unwrap();
}

fn first_partition_of_list(row: &Row) -> Option<String> {
    let (list, _) = row.partition.rsplit_once('/').filter(|(list, _)| list.starts_with("list/"))?;
    Some(format!("{list}/0"))
}
