//! Every later version opens the stores of earlier releases, with all customers intact and usable.
//!
//! `tests/data/released/README.md` lists the stores and how to add one. This file checks those from the scenario in
//! `released_store/scenario.rs`, which covers every kind of state; [`demo`] checks those that `rapport demo` made, [`resumed`]
//! those with unfinished work, and [`clusters`] those with Raft state.
//!
//! The stores age, and a running node's clock can't be set. So the node retains rows for twenty years and is checked only for
//! date-independent results. Full customer state is compared without a node, on a frozen clock ([`frozen_clock`]).

mod scenario;
mod rows;
mod responses;
mod frozen_clock;
mod demo;
pub mod open_work;
mod resumed;
mod clusters;
mod first_edition;
mod first_round;

use crate::harness::node::free_port;
use crate::harness::{Client, Gateway, Home, event, rapport, until};
use crate::scylla::server::Cql;
use crate::scylla::{keyspace, no_keyspace_yet};
use frozen_clock::assert_same;
use playbook::base::version::ClusterVersion;
use responses::RecordedResponse;
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

/// The embedded store's files that hold something.
const FILES: [&str; 2] = ["store.db", "ownership.msgpack"];

/// The source of the active playbook.
const PLAYBOOK: &str = "playbook.yaml";

/// Rows older than this are not shown.
const ROWS_LAST: [(&str, &str); 3] = [
    ("RAPPORT_CONTACT_ROWS_DAYS", "7300"),
    ("RAPPORT_DECISION_ROWS_DAYS", "7300"),
    ("RAPPORT_PLAN_ROWS_DAYS", "7300"),
];

#[test]
fn embedded_store_of_every_release_still_works() {
    for version in versions() {
        let answers = responses::parse(&fs::read_to_string(version.join("embedded.ndjson")).unwrap());
        let home = embedded(&version);
        frozen_clock::compare_embedded(&home, &answers);
        check_node_resumes(&home, &answers);
        check_queued_messages_are_sent(&embedded(&version), &version);
    }
}

#[test]
fn keyspace_of_every_release_still_works() {
    tests::needs!("cql");
    for version in versions() {
        let answers = responses::parse(&fs::read_to_string(version.join("cql.ndjson")).unwrap());
        let (server, keyspace) = loaded(&version);
        let home = over_cql(&server, &keyspace).without_playbook();
        frozen_clock::compare_cql(&server, &keyspace, &answers);
        check_node_resumes(&home, &answers);
        let (server, keyspace) = loaded(&version);
        check_queued_messages_are_sent(&over_cql(&server, &keyspace).without_playbook(), &version);
    }
}

#[test]
#[ignore = "long"]
fn a_cluster_that_is_founded_on_a_keyspace_without_a_version_starts_finalised() {
    tests::needs!("cql");
    let (server, keyspace) = loaded(&released().join("0.1.0"));
    assert_cluster_starts_at(ClusterVersion::LATEST, &server, &keyspace);
}

#[test]
#[ignore = "long"]
fn offline_commands_copy_the_version_to_a_keyspace_and_raise_only_an_outdated_one() {
    tests::needs!("cql");
    for (release, expected) in [("0.7.0", ClusterVersion::V6), ("0.6.0", ClusterVersion::LATEST)] {
        let home = demo::embedded(&released().join(format!("open-work-{release}")));
        let data_dir = home.path().join("data");
        let (server, keyspace) = keyspace();
        let embedded = ["--data-dir", data_dir.to_str().unwrap()];
        let cql = ["--scylla", &server, "--keyspace", &keyspace];
        rapport(&[&["store", "compact"], &embedded[..]].concat()).assert_success();
        rapport(&[&["store", "export"], &embedded[..], &cql].concat()).assert_success();
        rapport(&[&["store", "recover", "--yes"], &cql[..]].concat()).assert_success();
        rapport(&[&["store", "migrate"], &cql[..]].concat()).assert_success();
        assert_cluster_starts_at(expected, &server, &keyspace);
    }
}

fn assert_cluster_starts_at(expected: ClusterVersion, server: &str, keyspace: &str) {
    let peer = format!("127.0.0.1:{}", free_port());
    let node =
        over_cql(server, keyspace).without_playbook().with_settings(&[("RAPPORT_PEER", &peer)]).start();
    let version = || node.client().get("/v1/cluster/version").ok()["version"].take();
    assert_eq!(version(), expected.0);
    rapport(&["cluster", "finalize", "--server", node.server()]).assert_success();
    assert_eq!(version(), ClusterVersion::LATEST.0);
}

/// On any date, a node returns the full history, applies events, decides and fires timers.
fn check_node_resumes(home: &Home, responses: &[RecordedResponse]) {
    let node = home.start();
    let client = node.client();
    // The counts of all shards are read beside the first calls.
    let counted = |body: &Json| body["counted"].as_u64();
    let learned = responses.iter().find(|answer| answer.path == "/v1/learning").expect("was asked");
    until("what was learned to be there", || {
        (counted(&client.get("/v1/learning").ok()) == counted(&learned.body)).then_some(())
    });
    let mut replayed = 0;
    for expected in responses {
        let found = RecordedResponse { path: expected.path.clone(), body: client.get(&expected.path).ok() };
        assert_same(&expected.path, &found.stable_fields(), &expected.stable_fields());
        replayed += usize::from(found.body["replay_matches"] == true);
    }
    let decisions = responses.iter().filter(|answer| answer.path.contains("/decisions/")).count();
    assert!(
        replayed == decisions && decisions > 20,
        "{replayed} of {decisions} decisions are taken again as they were"
    );
    until("the timer to fire", || (client.value("timer", "told") == true).then_some(()));
    for customer in responses.iter().filter_map(RecordedResponse::exported) {
        let received =
            [client.send_event(&event("new", customer, 1)), client.send_event(&event("new", customer, 1))];
        assert_eq!((received[0].accepted, received[1].duplicate), (1, 1), "{customer}");
        client.decide(customer, &json!({"channel": "app"})).ok();
    }
}

/// The playbook stays but for its addresses: somebody listens there now.
fn check_queued_messages_are_sent(home: &Home, version: &Path) {
    let gateway = Gateway::new();
    let text = fs::read_to_string(version.join(PLAYBOOK)).unwrap();
    let playbook = home.path().join("playbook");
    fs::create_dir(&playbook).unwrap();
    fs::write(playbook.join(PLAYBOOK), text.replace("http://127.0.0.1:9/", &gateway.url(""))).unwrap();
    // Before the customers are woken whose messages wait.
    let node = home.with_settings(&[("RAPPORT_WAKES_PER_SECOND_MAX", "1")]).start();
    // The files are those of the release, so they take the current defaults.
    let apply = ["playbook", "apply", playbook.to_str().unwrap(), "--no-preflight", "--accept-breaks"];
    rapport(&[&apply[..], &["--server", node.server()]].concat()).assert_success();
    node.kill();
    let node = home.start();
    let client = node.client();

    // Billing events are sent however late: two plans and one cancellation.
    let heard_of = |what: &str| {
        gateway.received().into_iter().filter(|post| post.body[what].is_object()).collect::<Vec<_>>()
    };
    until("billing to be told of all plans", || {
        let instructions = heard_of("instruction");
        let keys: BTreeSet<&str> = instructions.iter().map(|post| post.key.as_str()).collect();
        (keys.len() == 3).then_some(())
    });
    // A message is abandoned a day after its decision, and then needs a manual retry. After months its contact expires, and the
    // message with it.
    let customer = "waits-to-be-sent";
    let is_sent = || gateway.received().iter().any(|post| post.body["customer"] == customer);
    let view = until("the message to wait no longer", || {
        let view = client.view(customer);
        (view["outbox"]["waiting"] == json!([])).then_some(view)
    });
    let given_up = view["outbox"]["unsent"][0]["contact_id"].as_str();
    assert!(is_sent() || given_up.is_some() || view["contacts"] == json!([]), "{view}");
    if let Some(contact) = given_up {
        rapport(&["message", "retry", customer, contact, "--server", node.server()]).assert_success();
        until("the message to leave", || is_sent().then_some(()));
    }
}

/// The files of every playbook that was ever active still compile to its id, unless its life cycle gets the time of its daily round.
pub fn assert_playbook_ids_unchanged(client: &Client) {
    let activations = client.get("/v1/playbooks").ok()["activations"].take();
    assert_ne!(activations, json!([]));
    for activation in activations.as_array().expect("a list") {
        let id = activation["id"].as_str().expect("an id");
        let files = client.get(&format!("/v1/playbooks/{id}/files")).ok()["files"].take();
        let upload = client.json("POST", "/v1/playbooks", &json!({"files": files}));
        // An upgrade step: only the operator knows whether such a gateway sends text messages.
        let needs_operator = |mistake: &Json| mistake["code"] == "unshared_opt_outs";
        if upload.json()["mistakes"].as_array().is_some_and(|mistakes| mistakes.iter().all(needs_operator)) {
            continue;
        }
        let uploaded = upload.ok()["id"].take();
        let uploaded = uploaded.as_str().expect("an id");
        let [mut stored, compiled] =
            [id, uploaded].map(|id| client.get(&format!("/v1/playbooks/{id}")).ok()["document"].take());
        let gets_rounds = stored["lifecycle"]["daily"].is_null() && !compiled["lifecycle"]["daily"].is_null();
        if gets_rounds {
            stored["lifecycle"]["daily"] = json!("06:00");
            assert_eq!(compiled["lifecycle"], stored["lifecycle"], "the life cycle of {id}");
        }

        if stored["edition"] == 3 {
            assert!(compiled == stored && (gets_rounds || uploaded == id), "the files of {id}");
        } else {
            let changes = client.get(&format!("/v1/playbooks/{uploaded}/changes?from={id}"));
            let expected = json!(Vec::from_iter(gets_rounds.then_some("lifecycle")));
            assert_eq!(changes.ok()["changed"], expected, "the converted files of {id}");
        }
    }
}

/// Checks that the customer has decisions and that they replay. Returns their number.
pub fn replay_all(client: &Client, customer: &str) -> usize {
    let decisions = client.decisions(customer);
    assert!(!decisions.is_empty(), "{customer}");
    for id in decisions.iter().map(|decision| decision["decision_id"].as_str().unwrap()) {
        assert_replays(client, customer, id);
    }
    decisions.len()
}

pub fn assert_replays(client: &Client, customer: &str, decision_id: &str) {
    let explained = client.get(&format!("/v1/customers/{customer}/decisions/{decision_id}")).ok();
    assert_eq!(explained["replay_matches"], true, "{customer}: {explained}");
}

fn released() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("data/released")
}

/// The directory of each version that has a store of the story.
pub fn versions() -> Vec<PathBuf> {
    let dirs = released().read_dir().unwrap().map(|entry| entry.unwrap().path());
    let mut versions: Vec<_> = dirs.filter(|dir| dir.join("embedded.ndjson").exists()).collect();
    versions.sort();
    assert!(!versions.is_empty());
    versions
}

/// A copy of a version's embedded store.
pub fn embedded(version: &Path) -> Home {
    let home = Home::with(&ROWS_LAST).without_playbook();
    let data_dir = home.path().join("data");
    fs::create_dir(&data_dir).unwrap();
    for file in FILES {
        fs::copy(version.join(file), data_dir.join(file)).unwrap();
    }
    home
}

/// A keyspace with what a version's had, brought to this program's schema: the server, and its name.
fn loaded(version: &Path) -> (String, String) {
    load(&fs::read_to_string(version.join("store.cql")).unwrap())
}

fn load(statements: &str) -> (String, String) {
    let (server, name) = no_keyspace_yet();
    rows::load(&Cql::connect(&server), &name, statements);
    rapport(&["store", "migrate", "--scylla", &server, "--keyspace", &name]).assert_success();
    (server, name)
}

fn over_cql(server: &str, keyspace: &str) -> Home {
    let store = crate::scylla::on_keyspace(server, keyspace);
    Home::with(&[&store[..], &ROWS_LAST].concat())
}

#[test]
fn make_the_store_of_this_version() {
    tests::needs!("cql", "RAPPORT_RELEASE");
    let dir = released().join(std::env::var("RAPPORT_RELEASE").expect("the name of the release"));
    fs::create_dir_all(&dir).unwrap();
    let now = node_runtime::clock::wall();
    let playbook = scenario::playbook(now());
    fs::write(dir.join(PLAYBOOK), &playbook).unwrap();
    let home = scenario::play(Home::with(&ROWS_LAST), &playbook, now());
    let data_dir = home.path().join("data");
    rapport(&["store", "compact", "--data-dir", data_dir.to_str().unwrap()]).assert_success();
    for file in FILES {
        fs::copy(data_dir.join(file), dir.join(file)).unwrap();
    }
    fs::write(
        dir.join("embedded.ndjson"),
        responses::to_lines(&responses::fetch_all(embedded(&dir).start().client())),
    )
    .unwrap();

    let (server, keyspace) = keyspace();
    scenario::play(over_cql(&server, &keyspace), &playbook, now());
    fs::write(dir.join("store.cql"), rows::dump(&Cql::connect(&server), &keyspace)).unwrap();
    let (server, keyspace) = loaded(&dir);
    let home = over_cql(&server, &keyspace).without_playbook();
    fs::write(dir.join("cql.ndjson"), responses::to_lines(&responses::fetch_all(home.start().client())))
        .unwrap();
}
