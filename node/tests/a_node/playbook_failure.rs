//! Nodes that can't compile the active playbook.

use crate::fixture::{Setup, start};
use crate::{Json, PLAYBOOK, RawClient, Reply, json};
use compiler::source::Source;
use futures_util::FutureExt;
use node::harness::test_options;
use playbook::Dictionary;
use playbook::base::msgpack;
use std::time::Duration;
use storage::{Activation, PlaybookRow, PlaybookStore};
use tests::harness::wait_until;

#[test]
fn a_member_that_cannot_compile_a_playbook_prevents_its_publication() {
    let setup = start(2);
    let first = status(setup.client())["playbook"].take();
    let refusal = publish(setup.client(), &store_unreadable(&setup).1).json();
    let detail = refusal["detail"].as_str().unwrap();
    assert!(detail.contains("n1 can't compile") && detail.contains("is_minor()"), "{refusal}");
    assert_eq!(status(setup.client())["agreed"]["agreed_playbook"], first);
    setup.cluster.stop().unwrap();
}

#[test]
fn a_running_node_reports_the_failure_and_accepts_a_rollback() {
    tests::isolate!();
    let setup = start(2);
    // Otherwise it would be evicted.
    assert_ok(&setup.client().json("POST", "/v1/cluster/freeze", &json!({})));
    let first = activate_unreadable(&setup);
    let [publisher, other] = &setup.clients[..] else { panic!("two nodes") };
    wait_until("both nodes report it", || {
        [publisher, other].iter().all(|client| reports_failure(client, "n1"))
    });
    assert!(!reports_failure(other, "n0"));
    assert_eq!(other.get("/readyz").status, 200);
    crate::health_check::wait_for_problem(publisher, "playbook", "n1", "is_minor()");

    roll_back(other, &first);
    wait_until("the report expires", || {
        setup.site.clock.advance(Duration::from_secs(20));
        !reports_failure(publisher, "n1")
    });
    setup.cluster.stop().unwrap();
}

#[test]
fn a_restarted_member_owns_no_shards_until_the_rollback() {
    tests::isolate!();
    let mut setup = start(3);
    let first = activate_unreadable(&setup);
    let client = restart(&mut setup, 2);
    wait_until("it waits without shards", || {
        let status = status(&client);
        status["agreed"]["members"][2]["phase"] == "joining" && status["owned_shards"] == 0
    });
    assert!(reports_failure(&client, "n2"));
    assert_eq!(client.get("/readyz").status, 503);

    roll_back(&client, &first);
    wait_until("it owns shards again", || status(&client)["owned_shards"] != 0);
    setup.cluster.stop().unwrap();
}

#[test]
fn a_standalone_node_starts_and_accepts_a_rollback_or_a_corrected_playbook() {
    tests::isolate!();
    for is_rollback in [true, false] {
        let mut setup = start(1);
        let first = activate_unreadable(&setup);
        let client = restart(&mut setup, 0);
        assert!(reports_failure(&client, "n0"));
        assert!(client.get("/readyz").json()["detail"].as_str().unwrap().contains("can't compile"));
        if is_rollback {
            roll_back(&client, &first);
        } else {
            assert_ok(&publish(&client, &PLAYBOOK.replace("18", "25")));
        }
        assert_ok(&client.get("/readyz"));
        assert!(!reports_failure(&client, "n0"));
        setup.cluster.stop().unwrap();
    }
}

/// Activates a playbook that only `n0` has compiled, as a rollback, which asks nobody. Returns the id of the one before.
fn activate_unreadable(setup: &Setup) -> String {
    let first = status(&setup.clients[0])["playbook"].as_str().unwrap().to_owned();
    let (id, text) = store_unreadable(setup);
    if setup.clients.len() > 1 {
        let store = &setup.site.store;
        for playbook_id in [id.clone(), first.clone()] {
            let history = store.activations().now_or_never().unwrap().unwrap();
            let activation = Activation { playbook_id, at_ms: history[0].at_ms };
            store.activate(activation, history.len() as u64).now_or_never().unwrap().unwrap();
        }
    }
    let upload = json!({"files": [{"name": "all.yaml", "text": text}]});
    assert_ok(&setup.clients[0].json("POST", "/v1/playbooks", &upload));
    assert_ok(&setup.clients[0].send("POST", &format!("/v1/playbooks/{id}/activate"), &[], b""));
    first
}

/// Returns the id and the text of a playbook whose stored form calls an unknown function.
fn store_unreadable(setup: &Setup) -> (String, String) {
    let text = format!("{PLAYBOOK}pauses: [{{id: minors, when: 't.age < 18'}}]\n");
    let compiled =
        compiler::compile::compile(&[("all.yaml".into(), text.clone())], &Dictionary::default()).unwrap();
    let mut source = Source::from_canonical(&compiled.canonical).unwrap();
    source.pauses[0].when.value = "is_minor()".into();
    let row = PlaybookRow {
        id: compiled.playbook.id.to_string(),
        stored_at_ms: 0,
        body: msgpack::to_vec_named(&source).into(),
    };
    setup.site.store.put_playbook(row).now_or_never().unwrap().unwrap();
    (compiled.playbook.id.to_string(), text)
}

fn restart(setup: &mut Setup, number: usize) -> RawClient {
    setup.site.restart_with(&mut setup.cluster, number, &test_options(), &setup.site.clock);
    RawClient(setup.cluster.nodes[number].address())
}

/// Makes the calls of `rapport playbook rollback`.
fn roll_back(client: &RawClient, id: &str) {
    wait_until("the metric reports it", || client.metric("node_playbook_failing") == Some(1.0));
    assert_ok(&client.get("/v1/playbooks"));
    assert_ok(&client.send("POST", &format!("/v1/playbooks/{id}/activate"), &[], b""));
    wait_until("the failure ends", || client.metric("node_playbook_failing") == Some(0.0));
    assert_eq!(status(client)["playbook"], id);
    assert_ok(&client.get("/v1/playbooks"));
}

fn publish(client: &RawClient, text: &str) -> Reply {
    client.json(
        "POST",
        "/v1/playbooks",
        &json!({"files": [{"name": "all.yaml", "text": text}], "activate": true}),
    )
}

fn reports_failure(client: &RawClient, node: &str) -> bool {
    let warnings = status(client)["configuration_warnings"].to_string();
    warnings.contains(&format!("{node} can't compile")) && warnings.contains("is_minor()")
}

fn status(client: &RawClient) -> Json {
    client.get("/v1/cluster").json()
}

#[track_caller]
fn assert_ok(reply: &Reply) {
    assert_eq!(reply.status, 200, "{}", reply.json());
}
