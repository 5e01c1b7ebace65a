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
    let reads = stall_compilations(&setup);

    let published = std::thread::scope(|scope| {
        let publication = scope.spawn(|| publish(setup.client()));
        wait_until("a late member is asked again", || reads() >= 3);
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

#[test]
fn a_rollback_cancels_the_publication_that_still_waits() {
    let setup = start(3);
    let first = active(setup.client());
    let reads = stall_compilations(&setup);

    let refusal = std::thread::scope(|scope| {
        let publication = scope.spawn(|| upload(setup.client(), &Json::Null));
        wait_until("a late member is asked again", || reads() >= 3);
        roll_back_and_heal(&setup, &first);
        publication.join().unwrap()
    });
    assert_eq!((refusal.status, &refusal.json()["code"]), (409, &json!("rolled_back")));
    assert_eq!(active(setup.client()), first);

    assert_eq!(publish(setup.client())["active"], true, "it can be published again");
    setup.cluster.stop().unwrap();
}

#[test]
fn no_schedule_retries_a_publication_that_a_rollback_has_cancelled() {
    let setup = start(3);
    let first = active(setup.client());
    // Members compile five minutes ahead, and one that had done so would not be late.
    upload(setup.client(), &json!("2031-03-10T12:10:00Z")).ok();
    let reads = stall_compilations(&setup);
    setup.site.clock.advance(std::time::Duration::from_secs(660));
    wait_until("a late member is asked again", || reads() >= 5);

    roll_back_and_heal(&setup, &first);
    let schedule = setup.client().get("/v1/playbooks/scheduled").ok();
    assert!(
        schedule["scheduled"][0]["error"].as_str().is_some_and(|error| error.contains("rollback")),
        "{schedule}"
    );
    setup.cluster.catch_up().unwrap();
    assert_eq!(active(setup.client()), first);
    setup.cluster.stop().unwrap();
}

/// Keeps n1 and n2 from reading playbooks. The result counts the attempts from now on, of the one that has made more: either
/// may own the schedule's job, and then asks nobody else.
fn stall_compilations(setup: &Setup) -> impl Fn() -> u64 + use<> {
    let stores = [1, 2].map(|number| setup.cluster.handles[number].clone().expect("the node runs"));
    let reads = move || stores.each_ref().map(|store| store.calls(Operation::Playbook));
    for number in [1, 2] {
        fail(setup, number, Operation::Playbook);
    }

    let before = reads();
    move || {
        let now = reads();
        (now[0] - before[0]).max(now[1] - before[1])
    }
}

/// Rolls back through the only node that can read playbooks, and then lets the others read too.
fn roll_back_and_heal(setup: &Setup, id: &Json) {
    let path = format!("/v1/playbooks/{}/activate", id.as_str().unwrap());
    setup.client().json("POST", &path, &json!({})).ok();
    (1..3).for_each(|number| setup.store_of(number).heal());
}

fn fail(setup: &Setup, number: usize, operation: Operation) {
    let store = setup.store_of(number);
    store.set_fault_policy(move |call| if call.operation == operation { Fault::Busy } else { Fault::Pass });
}

fn publish(client: &RawClient) -> Json {
    upload(client, &Json::Null).ok()
}

fn upload(client: &RawClient, at: &Json) -> Reply {
    let text = PLAYBOOK.replace("events:\n", "events:\n  - {type: moved}\n");
    let files = json!([{"name": "all.yaml", "text": text}]);
    client.json("POST", "/v1/playbooks", &json!({"files": files, "activate": true, "at": at}))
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
