//! Stores in which a release left [open work](super::open_work) and accumulated models: this build continues both.
//!
//! The node runs in this process, with a clock that resumes where the release stopped, so that nothing has expired. Each test is
//! isolated, so that its node starts under the store's cluster version.

use super::demo::{STATEMENTS, embedded, text};
use super::open_work::{LINKS_URL, OpenWork, SENT_FILE};
use super::{assert_playbook_ids_unchanged, load, released, responses};
use crate::harness::{Client, Home, until};
use node::harness::test_options;
use node::{BackgroundNode, Environment, NodeOptions, StoreKind, TestClock};
use playbook::base::timestamp::Timestamp;
use playbook::base::version::ClusterVersion;
use serde_json::json;
use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// A few examples are added to the sums a day after they have matured.
const ACCUMULATION_DELAY: Duration = Duration::from_hours(30);
const CATCH_UP_MAX: Duration = Duration::from_secs(120);

#[test]
fn open_work_in_the_store_of_0_2_0_continues() {
    tests::isolate!();
    check_embedded("0.2.0");
}

#[test]
#[ignore = "long"]
fn open_work_in_the_keyspace_of_0_2_0_continues() {
    tests::needs!("cql");
    tests::isolate!();
    check_keyspace("0.2.0");
}

#[test]
fn open_work_in_the_store_of_0_3_0_continues() {
    tests::isolate!();
    check_embedded("0.3.0");
}

#[test]
#[ignore = "long"]
fn open_work_in_the_keyspace_of_0_3_0_continues() {
    tests::needs!("cql");
    tests::isolate!();
    check_keyspace("0.3.0");
}

#[test]
fn open_work_in_the_store_of_0_4_0_continues() {
    tests::isolate!();
    check_embedded("0.4.0");
}

#[test]
#[ignore = "long"]
fn open_work_in_the_keyspace_of_0_4_0_continues() {
    tests::needs!("cql");
    tests::isolate!();
    check_keyspace("0.4.0");
}

#[test]
fn open_work_in_the_store_of_0_5_0_continues() {
    tests::isolate!();
    check_embedded("0.5.0");
}

#[test]
#[ignore = "long"]
fn open_work_in_the_keyspace_of_0_5_0_continues() {
    tests::needs!("cql");
    tests::isolate!();
    check_keyspace("0.5.0");
}

#[test]
fn open_work_in_the_store_of_0_6_0_continues() {
    tests::isolate!();
    check_embedded("0.6.0");
}

#[test]
#[ignore = "long"]
fn open_work_in_the_keyspace_of_0_6_0_continues() {
    tests::needs!("cql");
    tests::isolate!();
    check_keyspace("0.6.0");
}

#[test]
fn open_work_in_the_store_of_0_7_0_continues() {
    tests::isolate!();
    check_embedded("0.7.0");
}

#[test]
#[ignore = "long"]
fn open_work_in_the_keyspace_of_0_7_0_continues() {
    tests::needs!("cql");
    tests::isolate!();
    check_keyspace("0.7.0");
}

#[test]
fn open_work_in_the_store_of_0_8_0_continues() {
    tests::isolate!();
    check_embedded("0.8.0");
}

#[test]
#[ignore = "long"]
fn open_work_in_the_keyspace_of_0_8_0_continues() {
    tests::needs!("cql");
    tests::isolate!();
    check_keyspace("0.8.0");
}

fn check_embedded(release: &str) {
    let dir = released().join(format!("open-work-{release}"));
    check(&dir, "embedded", &embedded(&dir), NodeOptions::default());
}

fn check_keyspace(release: &str) {
    let dir = released().join(format!("open-work-{release}"));
    let (scylla, keyspace) = load(&text(&dir, STATEMENTS));
    let options = NodeOptions {
        store: StoreKind::Scylla,
        scylla,
        keyspace,
        scylla_timeout_ms: 15_000,
        ..NodeOptions::default()
    };
    check(&dir, "cql", &Home::new(), options);
}

fn check(dir: &Path, store: &str, home: &Home, options: NodeOptions) {
    let data_dir = home.path().join("data");
    fs::create_dir_all(&data_dir).unwrap();
    fs::write(data_dir.join(SENT_FILE), text(dir, &format!("{store}-{SENT_FILE}"))).unwrap();
    let responses = responses::parse(&text(dir, &format!("{store}.ndjson")));
    let work = OpenWork { id: "work", responses, data_dirs: vec![data_dir.clone()] };

    let stopped_at = fs::read_to_string(dir.join("stopped-at")).unwrap();
    let origin = TestClock::at(Timestamp::parse(&stopped_at).expect("a time"));
    let is_on_cql = matches!(options.store, StoreKind::Scylla);
    let node = start_node(NodeOptions { data_dir, ..options }, &origin);
    let client = Client::new(&format!("http://{}", node.address()));
    until("the node to be ready", || (client.get("/readyz").status == 200).then_some(()));
    assert_eq!(client.get("/v1/cluster/version").ok()["version"], ClusterVersion::LATEST.0);

    work.assert_read_by_newer_release(&client);
    assert_playbook_ids_unchanged(&client);
    let run = client.get("/v1/campaigns/work-run").ok();
    assert!(run["state"] == "paused" && run["counts"]["delivered"] != 0, "{run}");
    work.finish(&client);
    if is_on_cql {
        synchronise_with_server(&origin);
    }
    assert_model_accumulates(&node, &client, &origin);
    node.stop().unwrap();
}

/// The node's clock shows `origin` plus its uptime.
pub(super) fn start_node(options: NodeOptions, origin: &TestClock) -> BackgroundNode {
    let origin = origin.clock();
    let uptime = node_runtime::clock::uptime();
    let clock = Arc::new(move || Timestamp::from_ms(origin().ms() + uptime.ms() as i64));
    let options = NodeOptions {
        http: "127.0.0.1:0".to_owned(),
        links_url: Some(LINKS_URL.to_owned()),
        deadline_ms: test_options().deadline_ms,
        log: "warn".to_owned(),
        ..options
    };
    BackgroundNode::start_in(options, Environment { clock, ..Environment::system() }).unwrap()
}

/// A CQL store dates facts by its server's clock, which the test can't set. To the learner, an example of a node that is behind
/// that clock has arrived late.
fn synchronise_with_server(origin: &TestClock) {
    let behind_ms = node_runtime::clock::wall()().since_ms(origin.clock()());
    origin.advance(Duration::from_millis(u64::try_from(behind_ms).unwrap_or(0)));
}

/// The release erased the customers that it trained on, so a new model can only have their examples from the stored sums.
fn assert_model_accumulates(node: &BackgroundNode, client: &Client, origin: &TestClock) {
    let model = || client.get("/v1/learning").ok()["model"].take();
    let examples = || model()["learned_from"].as_u64().expect("a count");
    let stored = until("the stored model", || Some(examples()).filter(|count| *count >= 1_000));
    client.tag("trainee", &json!({"age": 25})).ok();
    client.decide("trainee", &json!({"channel": "app"})).ok();
    node.catch_up(CATCH_UP_MAX).unwrap();
    origin.advance(ACCUMULATION_DELAY);
    node.catch_up(CATCH_UP_MAX).unwrap();
    until("a model with more examples", || (examples() > stored).then_some(()));
    assert_eq!(model()["reads"], json!(["age"]));
}
