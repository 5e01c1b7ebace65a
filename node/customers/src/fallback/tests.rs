//! Fallbacks with a slow store, on a paused clock.

use super::*;
use actix_web::body::to_bytes;
use actors::serving::options::Clock;
use engine::turn::Reply;
use node_runtime::embedding::Embedding;
use node_runtime::jobs::Jobs;
use node_runtime::options::NodeOptions;
use node_runtime::routing::test_node;
use node_web::CoreDependencies;
use node_web::access::caller::Caller;
use node_web::feature::States;
use node_web::routes::RouteTable;
use playbook::Timestamp;
use playbook::base::consent::{ConsentRecord, ConsentState, Dating};
use playbook::base::decision_request::Direction;
use serde_json::Value as Json;
use std::sync::Arc;
use storage::faulty::{Fault, Faulty, Gate, Operation};
use storage::{Memory, Store};

const PLAYBOOK: &str = r#"
tags: [{id: age, type: int}]
offers:
  - {id: data-xl, family: data, group: growth, value: {clv: "240"}, prior: {default: 0.03}}
  - {id: bill-help, family: help, group: service, kind: service, purpose: service, value: {clv: "1"}, prior: {default: 0.1}}
kpi: {active: clv}
caps: [{id: month4, match: "c.purpose == 'marketing'", subject: customer, limit: 4, window: {calendar: month}, counts: reserved}]
"#;

fn core(store: &Arc<Faulty>) -> web::Data<Core> {
    let options = NodeOptions::default().with_machine_defaults();
    let now = Timestamp::parse("2026-11-10T12:00:00Z").expect("a time");
    let clock: Clock = Arc::new(move || now);
    let shared: Arc<dyn Store> = Arc::clone(store) as _;
    let node = test_node::with_playbook(&shared, &clock, PLAYBOOK);
    let jobs = Jobs::default();
    let routes = Arc::new(RouteTable::new(&[]));
    let states = States::default();
    let parts = CoreDependencies {
        options,
        node,
        store: shared,
        clock,
        jobs,
        routes,
        states,
        embedding: Embedding::default(),
        is_loopback: true,
    };
    web::Data::new(Core::new(parts).expect("default options").0)
}

async fn send_command(core: &Core, customer: &CustomerId, command: Command) -> Reply {
    core.router.call(customer, command, Priority::Event).await.expect("answered").reply
}

async fn contact_state(core: &Core, customer: &CustomerId) -> String {
    let Reply::View(view) = send_command(core, customer, Command::View).await else { panic!("a view") };
    view.contacts.first().map_or_else(String::new, |contact| contact.state.to_string())
}

/// Asks for a text message while the store holds the decision back, and lets it go once the caller has its answer.
async fn decided_too_late(core: &web::Data<Core>, store: &Faulty, request: DecisionRequest) -> CustomerId {
    let customer = CustomerId::new(request.request_id.as_deref().unwrap_or("ann")).expect("an id");
    let granted = ConsentRecord {
        purpose: "marketing".into(),
        channel: "any".into(),
        state: ConsentState::Granted,
        basis: None,
        source: None,
        text_version: None,
        at: (core.clock)(),
        expires_at: None,
        zone_shift_ms: 0,
        dating: Dating::Stated,
    };
    send_command(core, &customer, Command::PutConsents(vec![granted])).await;
    let gate = Gate::new();
    store.queue(Operation::Save, Fault::HoldBefore(gate.clone()));
    let answer = decide_or_fall_back(
        core,
        &TagMask::new(Caller::Anonymous, None),
        &customer,
        request,
        Duration::from_secs(5),
    )
    .await
    .expect("an answer");
    let body = to_bytes(answer.http.into_body()).await.unwrap_or_else(|_| panic!("a body"));
    let answer: Json = serde_json::from_slice(&body).expect("JSON");
    assert_eq!(answer["basis"], "fallback", "{answer}");
    assert_eq!(answer["items"][0]["offer"], "bill-help", "{answer}");
    assert!(answer["items"][0]["contact_id"].is_null());
    gate.open();
    customer
}

#[actix_web::test]
async fn late_reservation_is_released_unless_the_request_can_be_retried() {
    tokio::time::pause();
    let store = Arc::new(Faulty::new(Arc::new(Memory::default())));
    let core = core(&store);
    let request = DecisionRequest::new("sms", Direction::Outbound);
    let ann = decided_too_late(&core, &store, request.clone()).await;
    while contact_state(&core, &ann).await != "cancelled" {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }

    let again = DecisionRequest { request_id: Some("bob".into()), ..request };
    let bob = decided_too_late(&core, &store, again.clone()).await;
    let taken = request_decision(&core, &bob, again).await.expect("decided before");
    assert!(taken.decision.items[0].contact_id.is_some());
    assert_eq!(contact_state(&core, &bob).await, "reserved");
}

#[actix_web::test]
async fn invalid_request_is_still_rejected() {
    let store = Arc::new(Faulty::new(Arc::new(Memory::default())));
    let core = core(&store);
    let request = DecisionRequest {
        delivery: playbook::base::decision_request::Delivery::Outbox,
        ..DecisionRequest::new("sms", Direction::Inbound)
    };
    let ann = CustomerId::new("ann").expect("an id");
    let refused = decide_or_fall_back(
        &core,
        &TagMask::new(Caller::Anonymous, None),
        &ann,
        request,
        Duration::from_secs(5),
    )
    .await
    .expect_err("refused");
    assert_eq!(refused.code(), "not_outbound");
}
