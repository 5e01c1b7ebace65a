//! After a publication, a node that has not activated it gives no result from the previous playbook.

use super::{DAY, Duration, Tenant, json};
use crate::Json;
use storage::faulty::{Fault, Gate, Operation};
use tests::harness::wait_until;

const CUSTOMERS: usize = 20;
const CHANGES: [(&str, &str); 2] = [("text: Hi", "text: Hello"), ("events: [", "events: [{type: moved}, ")];

#[test]
fn events_and_campaigns_wait_for_the_activation_and_opt_outs_do_not() {
    let tenant = start();
    let gate = publish_without_n1(&tenant);
    tenant.begin("after", &json!({}));

    std::thread::scope(|scope| {
        let clients = &tenant.nodes.clients;
        let send_event = |number: usize| {
            let event = json!({
                "specversion": "1.0", "id": "e1", "source": "/t", "type": "moved", "subject": format!("c{number}"),
            });
            scope.spawn(move || clients[number % 2].json("POST", "/v1/events", &event).json())
        };
        let events = Vec::from_iter((0..CUSTOMERS).map(send_event));

        let opt_out = json!([{"purpose": "marketing", "channel": "any", "state": "withdrawn"}]);
        for number in 0..6 {
            clients[1].json("PUT", &format!("/v1/customers/x{number}/consents"), &opt_out).ok();
            clients[1].send("DELETE", &format!("/v1/customers/x{number}"), &[], b"").ok();
        }
        gate.open();

        for event in events {
            let response = event.join().unwrap();
            assert_eq!(response["accepted"], 1, "{response}");
        }
    });
    assert_new_text_for_all(&tenant);
    tenant.stop();
}

#[test]
fn a_member_that_stays_behind_is_evicted() {
    let tenant = start();
    let gate = publish_without_n1(&tenant);
    tenant.begin("after", &json!({}));

    assert_new_text_for_all(&tenant);
    assert_eq!(tenant.nodes.owned_shards(1), 0);
    assert_eq!(tenant.nodes.clients[1].get("/readyz").status, 503);

    gate.open();
    wait_until("it is ready again", || tenant.nodes.clients[1].get("/readyz").status == 200);
    tenant.stop();
}

#[test]
fn without_an_eviction_it_serves_inbound_calls_while_scans_wait() {
    let tenant = start();
    tenant.post("/v1/cluster/freeze", &json!({}));
    let gate = publish_without_n1(&tenant);
    tenant.begin("after", &json!({}));

    for number in 0..CUSTOMERS {
        let patch = json!({"source": "crm", "set": {"score": 6}});
        tenant.nodes.clients[1].json("PATCH", &format!("/v1/customers/c{number}/tags"), &patch).ok();
    }
    std::thread::sleep(Duration::from_secs(3));
    assert_eq!(tenant.show("after")["state"], "running");

    gate.open();
    assert_new_text_for_all(&tenant);
    tenant.stop();
}

fn start() -> Tenant {
    let tenant = Tenant::start(2, DAY, "");
    tenant.populate([5.0; CUSTOMERS]);
    tenant
}

/// `n1` activates the playbook once the gate is open.
fn publish_without_n1(tenant: &Tenant) -> Gate {
    let gate = Gate::new();
    let hold = Fault::HoldBefore(gate.clone());
    tenant.nodes.store_of(1).set_fault_policy(move |call| match call.operation {
        Operation::Activations => hold.clone(),
        _ => Fault::Pass,
    });
    tenant.publish_with(&CHANGES);
    gate
}

fn assert_new_text_for_all(tenant: &Tenant) {
    tenant.ended("after");
    wait_until("all have arrived", || tenant.message_count() == CUSTOMERS);
    let is_old = |message: &&Json| message["content"]["text"] != "Hello";
    assert_eq!(tenant.gateway.lock().unwrap().taken.iter().filter(is_old).count(), 0);
}
