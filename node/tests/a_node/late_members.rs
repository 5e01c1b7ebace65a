//! Members that are late for a publication.

use crate::fixture::{Setup, start};
use crate::{Json, PLAYBOOK, RawClient, Reply, json};
use node::harness::test_options;
use storage::faulty::{Fault, Operation};
use tests::harness::wait_until;

const CUSTOMERS: usize = 24;

#[test]
fn a_publication_waits_for_a_majority_and_names_the_member_that_is_still_late() {
    let setup = start(3);
    let first = active(setup.client());
    for number in [1, 2] {
        fail(&setup, number, Operation::Playbook);
    }

    let reads = || setup.store_of(1).calls(Operation::Playbook);
    let reads_before = reads();
    let published = std::thread::scope(|scope| {
        let publication = scope.spawn(|| publish(setup.client()));
        wait_until("a late member is asked again", || reads() >= reads_before + 3);
        assert_eq!(active(setup.client()), first);

        setup.store_of(1).heal();
        publication.join().unwrap()
    });
    assert_eq!((&published["active"], &published["late_members"]), (&json!(true), &json!(["n2"])));

    for number in 0..CUSTOMERS {
        let response = send_event(&setup.clients[number % 2], number).json();
        assert_eq!(response["accepted"], 1, "{response}");
    }
    setup.cluster.stop().unwrap();
}

#[test]
fn a_member_that_stays_behind_rejects_no_event_of_a_published_type_for_good() {
    let options = node::NodeOptions { deadline_ms: 3_000, ..test_options() };
    let setup = Setup::start(crate::fixture::empty_site(options).with_playbook(PLAYBOOK), 2);
    // Otherwise it would be evicted.
    setup.client().json("POST", "/v1/cluster/freeze", &json!({})).ok();
    fail(&setup, 1, Operation::Activations);
    publish(setup.client());

    let late = &setup.clients[1];
    wait_until("it serves with the previous playbook", || is_served(late));
    let statuses = std::thread::scope(|scope| {
        let send = |number: usize| {
            let client = &setup.clients[number % 2];
            scope.spawn(move || send_event(client, number).status)
        };
        Vec::from_iter(Vec::from_iter((0..CUSTOMERS).map(send)).into_iter().map(|sent| sent.join().unwrap()))
    });
    assert!(
        statuses.contains(&503) && statuses.iter().all(|status| [200, 503].contains(status)),
        "{statuses:?}"
    );
    let track = json!({"userId": "c0", "event": "moved", "messageId": "m1"});
    assert_eq!(late.json("POST", "/segment/v1/track", &track).status, 503);

    setup.store_of(1).heal();
    for number in 0..CUSTOMERS {
        wait_until("the event is accepted", || send_event(late, number).status == 200);
    }
    setup.cluster.stop().unwrap();
}

fn fail(setup: &Setup, number: usize, operation: Operation) {
    let store = setup.store_of(number);
    store.set_fault_policy(move |call| if call.operation == operation { Fault::Busy } else { Fault::Pass });
}

fn publish(client: &RawClient) -> Json {
    let text = PLAYBOOK.replace("events:\n", "events:\n  - {type: moved}\n");
    client
        .json(
            "POST",
            "/v1/playbooks",
            &json!({"files": [{"name": "all.yaml", "text": text}], "activate": true}),
        )
        .ok()
}

fn active(client: &RawClient) -> Json {
    client.get("/v1/cluster").json()["playbook"].take()
}

fn is_served(client: &RawClient) -> bool {
    client.json("PATCH", "/v1/customers/c0/tags", &json!({"source": "crm", "set": {"age": 30}})).status == 200
}

fn send_event(client: &RawClient, number: usize) -> Reply {
    let subject = format!("c{number}");
    let event =
        json!({"specversion": "1.0", "id": "e1", "source": "/t", "type": "moved", "subject": subject});
    client.json("POST", "/v1/events", &event)
}
