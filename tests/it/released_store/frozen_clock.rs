//! The actors on a released store, by a clock that stands where it stood when the store was asked.
//!
//! Nothing has expired by it and no timer is due, so what they keep of a customer is the same to the last field.

use super::responses::RecordedResponse;
use crate::harness::Home;
use actors::serving::call::{CallPriority, CustomerCall};
use actors::serving::creation::Creation;
use actors::serving::options::{Clock, RegionOptions};
use actors::serving::region::Region;
use cluster::{ClusterOptions, Epoch, Handle, Lease, NodeId, Placement, ShardCount};
use engine::inputs::event::{Event, EventOutcome};
use engine::turn::export::ExportPayload;
use engine::turn::{Command, Reply};
use learning::active::ActivePlaybook;
use node_api::customer::CustomerAnswer;
use node_playbooks::Playbooks;
use playbook::base::customer_id::CustomerId;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Value;
use serde_json::{Value as Json, json};
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;
use storage::scylla::Claimant;
use storage::{Embedded, EmbeddedOptions, Scylla, ScyllaOptions, Store};
use tokio::time::Instant;

const SHARD_COUNT: u32 = 16_384;
/// The story's customer whose event is sent again.
const HAS_EVENTS: &str = "events";

/// Compares every customer of a stopped node's embedded store with the answers.
pub fn compare_embedded(home: &Home, responses: &[RecordedResponse]) {
    let data_dir = home.path().join("data");
    actix::System::new().block_on(async {
        let store = Arc::new(Embedded::open(&data_dir, EmbeddedOptions::default()).unwrap());
        let node = NodeId::new("n1").unwrap();
        let shard_count = ShardCount::new(SHARD_COUNT).unwrap();
        let owned = cluster::solo::claim(&data_dir, &ClusterOptions { node, shard_count }).unwrap();
        compare(Arc::clone(&store) as _, owned, responses).await;
        store.close().unwrap();
    });
}

/// Compares every customer of a keyspace that no node serves with the answers.
pub fn compare_cql(server: &str, keyspace: &str, responses: &[RecordedResponse]) {
    actix::System::new().block_on(async {
        let options = ScyllaOptions {
            hosts: vec![server.into()],
            keyspace: keyspace.into(),
            ..ScyllaOptions::default()
        };
        let store = Arc::new(Scylla::connect(options).await.unwrap());
        let claimant = Claimant {
            node: "n1".to_owned(),
            holder: "the test".to_owned(),
            shard_count: SHARD_COUNT,
            lease_ms: 1_000,
            drift_margin_ms: 0,
            at_ms: 0,
        };
        let claim = store.claim(&claimant).await.unwrap();
        let node = NodeId::new("n1").unwrap();
        let shard_count = ShardCount::new(claim.shard_count).unwrap();
        let placement = Placement::single_owner(&node, Epoch(claim.epoch), shard_count);
        compare(Arc::clone(&store) as _, Handle::new(node, placement, Lease::never_expiring()), responses)
            .await;
        store.release(&claim).await.unwrap();
    });
}

async fn compare(store: Arc<dyn Store>, owned: Handle, responses: &[RecordedResponse]) {
    let now_ms = Arc::new(AtomicI64::new(0));
    let clock_ms = Arc::clone(&now_ms);
    let clock: Clock = Arc::new(move || Timestamp::from_ms(clock_ms.load(Ordering::Relaxed)));
    let playbooks = Playbooks::new(Arc::clone(&store), Arc::clone(&clock));
    let active = ActivePlaybook::new(playbooks.last_activated().await.unwrap().expect("a playbook in force"));
    let region = Region::start(RegionOptions::default(), store, active, clock, owned);
    let mut count = 0;
    for answer in responses {
        let Some(customer) = answer.exported() else { continue };
        now_ms.store(viewed_at(&answer.body).ms(), Ordering::Relaxed);
        let found = export(&region, customer).await;
        for part in ["view", "state"] {
            assert_same(&format!("{part} of {customer}"), &found[part], &answer.body[part]);
        }
        count += 1;
    }
    assert!(count > 0);
    if responses.iter().any(|answer| answer.exported() == Some(HAS_EVENTS)) {
        detects_duplicates(&region).await;
    }
    assert_eq!(region.drain(5_000).await, 0);
}

/// A formula tag has the time of the view, which is a moment before that of the export.
fn viewed_at(export: &Json) -> Timestamp {
    let time = |text: &Json| text.as_str().and_then(Timestamp::parse);
    let exported_at = time(&export["exported_at"]).expect("a time");
    let tags = export["view"]["tags"].as_object().expect("tags").values();
    let newest = tags.filter_map(|tag| time(&tag["as_of"])).max();
    newest.filter(|at| (0..1_000).contains(&exported_at.since_ms(*at))).unwrap_or(exported_at)
}

async fn export(region: &Region, customer: &str) -> Json {
    let (reply, revision) = call(region, customer, Command::Export).await;
    let Reply::Export(export) = reply else { panic!("{reply:?}") };
    let ExportPayload::Local(state) = &export.state else { panic!("it is kept here") };
    json!({"view": CustomerAnswer::from_view(&export.view, revision), "state": state})
}

/// The story's own event, see `scenario.rs`.
async fn detects_duplicates(region: &Region) {
    let event = Event {
        id: "u1".into(),
        source: "/story".into(),
        kind: "test.usage".into(),
        at: None,
        data: Value::Null,
    };
    let (reply, _) = call(region, HAS_EVENTS, Command::Events(vec![event])).await;
    assert_eq!(reply, Reply::Events(vec![EventOutcome::Duplicate]));
}

async fn call(region: &Region, customer: &str, command: Command) -> (Reply, u64) {
    let call = CustomerCall {
        customer: CustomerId::new(customer).unwrap(),
        via: None,
        traceparent: None,
        creation: Creation::Allowed,
        command: Arc::new(command),
        deadline: Instant::now() + Duration::from_secs(60),
        priority: CallPriority::Interactive,
    };
    let answer = region.call(call).await.unwrap_or_else(|error| panic!("{customer}: {error}"));
    (answer.reply, answer.revision)
}

/// An answer says when it was written, which is a moment after the customer was looked at: so much less is left of a fading sum.
const FADED_MAX: f64 = 1e-5;

/// Says where two answers differ: they are long. A newer program may say more, and nothing less.
pub fn assert_same(description: &str, found: &Json, expected: &Json) {
    match (found, expected) {
        (Json::Object(found), Json::Object(expected)) => {
            for (key, expected) in expected {
                let found =
                    found.get(key).unwrap_or_else(|| panic!("{description}: {key} is not said any more"));
                assert_same(&format!("{description}, {key}"), found, expected);
            }
        }
        (Json::Array(found), Json::Array(expected)) if found.len() == expected.len() => {
            let pairs = found.iter().zip(expected).enumerate();
            pairs.for_each(|(place, (found, expected))| {
                assert_same(&format!("{description}, {place}"), found, expected);
            });
        }
        (Json::Number(number), Json::Number(other)) if number.is_f64() && other.is_f64() => {
            let number = number.as_f64().unwrap_or_default();
            let other = other.as_f64().unwrap_or_default();
            assert!(
                (number - other).abs() <= FADED_MAX * other.abs(),
                "{description}: {number}, not {other}"
            );
        }
        _ => assert_eq!(found, expected, "{description}"),
    }
}
