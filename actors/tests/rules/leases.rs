//! A node's leases of global cap units: store failures, and which units are returned.

use crate::fixture::{at, id, playbook_of, request};
use actors::serving::call::{CallPriority, CustomerCall};
use actors::serving::creation::Creation;
use actors::serving::error::TurnError;
use actors::serving::options::{RegionOptions, Uptime};
use actors::serving::region::Region;
use cluster::{Epoch, Handle, Lease, NodeId, Placement, ShardCount};
use compiler::compile::compile;
use engine::turn::{Command, Reply};
use learning::active::{ActivePlaybook, PlaybookState};
use playbook::Dictionary;
use playbook::base::decision_request::Direction;
use std::sync::Arc;
use std::time::Duration;
use storage::faulty::{Fault, Faulty, Gate, Operation};
use storage::{Memory, QuotaStore, StoreError};
use tokio::time::{Instant, sleep};

fn playbook(cap: &str) -> String {
    format!(
        "tags: [{{id: age, type: int}}]
offers: [{{id: phone, title: A phone, purpose: service, value: {{clv: 1}}}}]
caps: [{{id: stock, {cap}}}]"
    )
}

/// A node in paused time.
fn start(limit: u32) -> (Arc<Faulty>, Region) {
    tokio::time::pause();
    let store = Arc::new(Faulty::new(Arc::new(Memory::new())));
    let node = NodeId::new("n1").expect("a name");
    let placement = Placement::single_owner(&node, Epoch(1), ShardCount::new(16).expect("a power of two"));
    let ownership = Handle::new(node, placement, Lease::until(u64::MAX, 0));
    let now = at("2026-11-10T12:00:00Z");
    let cap = format!("match: \"c.offer == 'phone'\", subject: offer_total, limit: {limit}, counts: shown");
    let active = ActivePlaybook::new(PlaybookState::new(playbook_of(&playbook(&cap)), now));
    let began = Instant::now();
    let uptime = Uptime::new(move || began.elapsed().as_millis() as u64);
    let options = RegionOptions { thread_count: 0, uptime, ..RegionOptions::default() };
    (Arc::clone(&store), Region::start(options, store, active, Arc::new(move || now), ownership))
}

/// Whether the customer gets a unit.
async fn decide(region: &Region, customer: u32) -> Result<bool, TurnError> {
    let call = CustomerCall {
        customer: id(&format!("c{customer}")),
        command: Arc::new(Command::Decide(Box::new(request("app", Direction::Inbound)))),
        via: None,
        traceparent: None,
        creation: Creation::Allowed,
        deadline: Instant::now() + Duration::from_secs(2),
        priority: CallPriority::Interactive,
    };
    match region.call(call).await?.reply {
        Reply::Decision(decision) => Ok(!decision.items.is_empty()),
        other => panic!("{other:?}"),
    }
}

#[actix::test]
async fn a_failed_lease_is_an_error_to_retry_and_never_used_up() {
    let (store, region) = start(4);
    let faults =
        [Fault::Busy, Fault::SkipThenUnknown, Fault::FailBefore(StoreError::Unavailable("off".into()))];
    for (customer, fault) in (0..).zip(faults) {
        store.set_fault_policy(move |call| {
            if call.operation == Operation::LeaseQuota { fault.clone() } else { Fault::Pass }
        });
        let failed = decide(&region, customer).await;
        assert!(
            matches!(&failed, Err(TurnError::Unavailable(reason)) if reason.contains("stock")),
            "{failed:?}"
        );
        store.heal();
        assert_eq!(decide(&region, customer).await, Ok(true));
    }
    // The last unit is granted after its caller has given up, and is not lost.
    let gate = Gate::new();
    store.queue(Operation::LeaseQuota, Fault::HoldAfter(gate.clone()));
    assert!(matches!(decide(&region, 3).await, Err(TurnError::Unavailable(_))));
    gate.open();
    assert_eq!((decide(&region, 3).await, decide(&region, 4).await), (Ok(true), Ok(false)));
}

#[actix::test]
async fn spare_units_follow_demand_and_an_idle_node_returns_them() {
    let (store, region) = start(3_000);
    assert_eq!((decide(&region, 0).await, store.granted_quota("stock@").await), (Ok(true), Ok(1)));
    for customer in 1..200 {
        assert_eq!(decide(&region, customer).await, Ok(true));
    }
    assert!((201..=500).contains(&store.granted_quota("stock@").await.expect("a total")));
    assert!(store.calls(Operation::LeaseQuota) <= 10);
    sleep(Duration::from_secs(12)).await;
    assert_eq!(store.granted_quota("stock@").await, Ok(200));
    let calls = || {
        [Operation::LeaseQuota, Operation::ReleaseQuota, Operation::GrantedQuota]
            .map(|kind| store.calls(kind))
    };
    let before = calls();
    sleep(Duration::from_secs(60)).await;
    assert_eq!(calls(), before);
}

#[test]
fn only_a_total_that_an_acceptance_can_match_counts_acceptances() {
    for (cap, expected) in [
        ("match: \"true\", window: {calendar: day}", "is not over several customers"),
        ("match: \"true\", subject: offer_total, reserve: 2", "has a reserve"),
        ("match: \"c.placement == 'top'\", subject: offer_total", "an acceptance has no c.placement"),
    ] {
        let files = [("a.yaml".to_owned(), playbook(&format!("{cap}, limit: 5, counts: accepted")))];
        let errors = compile(&files, &Dictionary::default()).err().unwrap_or_default();
        assert!(errors.iter().any(|error| error.to_string().contains(expected)), "{errors:?}");
    }
}
