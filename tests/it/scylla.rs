//! A node that keeps its customers in ScyllaDB, or Cassandra: RAPPORT_TEST_CQL says where one runs, as host:port.

pub mod server;
mod refusals;
mod own_server;
mod late_writes;
mod copies;
mod check;
mod first_use;
mod replicas;
mod slow_server;
mod restored;
mod drills;

use crate::durability::kills_lose_nothing;
use crate::harness::binary::{command, rapport};
use crate::harness::client::counts;
use crate::harness::cql_proxy::CqlProxy;
use crate::harness::node::{free_port, playbook_dir};
use crate::harness::wait::until;
use crate::harness::{Home, event};
use serde_json::json;
use server::{Cql, workspace};
use std::hash::{BuildHasher, RandomState};

/// Where the server is, and the name of a keyspace that nobody has made yet.
///
/// A test that calls this begins with `needs!("cql")`.
pub fn no_keyspace_yet() -> (String, String) {
    let server = tests::prerequisites::cql_server();
    // Random, because a long run reuses process ids.
    (server, format!("it{:x}", RandomState::new().hash_one(())))
}

/// Where the server is, and a keyspace of its own with tables.
pub fn keyspace() -> (String, String) {
    let (server, name) = no_keyspace_yet();
    let migrate = ["store", "migrate", "--scylla", &server, "--keyspace", &name, "--replicas", "1", "--json"];
    let first = rapport(&migrate);
    if first.exit_code == 0 {
        assert_eq!(first.json()["from"], 0, "{first:?}");
    } else {
        // A busy server may time out creating tables; retry, as the command advises.
        until("the keyspace to be made", || (rapport(&migrate).exit_code == 0).then_some(()));
    }
    assert_eq!(rapport(&migrate).assert_success().json()["applied"], json!([]), "again changes nothing");
    (server, name)
}

/// The settings of a node on a keyspace. It waits long, because the shared server stalls for seconds on a busy machine.
pub fn on_keyspace<'a>(server: &'a str, keyspace: &'a str) -> [(&'static str, &'a str); 4] {
    [
        ("RAPPORT_STORE", "scylla"),
        ("RAPPORT_SCYLLA", server),
        ("RAPPORT_KEYSPACE", keyspace),
        ("RAPPORT_SCYLLA_TIMEOUT_MS", "15000"),
    ]
}

fn home(server: &str, keyspace: &str) -> Home {
    Home::with(&on_keyspace(server, keyspace))
}

/// With the default timeouts, for tests that cut the connection.
fn home_behind(proxy: &CqlProxy, keyspace: &str) -> Home {
    Home::with(&on_keyspace(&proxy.address, keyspace)[..3])
}

/// Leaves the name where `./tests/run` finds it: tests that passed with Cassandra say nothing of ScyllaDB.
#[test]
fn the_server_reports_its_name_and_version() {
    tests::needs!("cql");
    let (server, _) = no_keyspace_yet();
    let product = Cql::connect(&server).product();
    println!("the CQL server at {server} is {product}");
    assert!(product.chars().any(|c| c.is_ascii_digit()), "{product}");
    std::fs::write(workspace().join("target/cql-server"), product).unwrap();
}

#[test]
#[ignore = "long"]
fn the_result_of_a_console_form_is_stored_in_the_keyspace_and_survives_a_restart() {
    tests::needs!("cql");
    let (server, keyspace) = keyspace();
    let home = home(&server, &keyspace);
    let headers = [("content-type", "application/x-www-form-urlencoded"), ("cookie", "rapport_form=f")];
    let results = [(); 2].map(|()| {
        let node = home.start();
        let reply = node.client().send(
            "POST",
            "/console/offers/new",
            &headers,
            b"form=f&once=1&do=preview&title=Night+Owl",
        );
        assert_eq!(reply.status, 303, "{reply}");
        let page = node.client().send("GET", reply.header("location"), &headers, b"");
        assert!(page.status == 200 && String::from_utf8_lossy(&page.body).contains("Night Owl"), "{page}");
        assert_eq!(node.terminate().code(), Some(0));
        (reply.header("location").to_owned(), page.body)
    });
    assert_eq!(results[0], results[1]);
}

#[test]
#[ignore = "long"]
fn kills_lose_nothing_that_was_acknowledged_in_scylla() {
    tests::needs!("cql");
    let (server, keyspace) = keyspace();
    kills_lose_nothing(&home(&server, &keyspace));
}

#[test]
fn a_second_node_is_refused_while_the_first_lives_and_takes_over_when_it_has_stopped() {
    tests::needs!("cql");
    let (server, keyspace) = keyspace();
    let first = home(&server, &keyspace);
    let second = home(&server, &keyspace);
    let node = first.start();
    node.client().grant("ann");
    assert_eq!(node.client().send_event(&event("e1", "ann", 1)).accepted, 1);
    let dir = second.path().join("refused");
    let refused = command()
        .args(["node", "--node-id", "n2", "--http", "127.0.0.1:0", "--store", "scylla", "--scylla", &server])
        .args(["--keyspace", &keyspace, "--data-dir", dir.to_str().unwrap()])
        .output()
        .unwrap();
    let stderr = String::from_utf8_lossy(&refused.stderr);
    assert_eq!(refused.status.code(), Some(1), "{stderr}");
    assert!(stderr.contains("node n1 owns the shards and is running"), "{stderr}");

    assert_eq!(node.terminate().code(), Some(0));
    let node = second.start();
    assert_eq!(
        node.client().send_event(&event("e1", "ann", 1)).duplicate,
        1,
        "it remembers what the first heard"
    );
    let cluster = node.client().get("/v1/cluster").ok();
    assert_eq!(cluster["epoch"], 2, "{cluster}");
}

#[test]
fn a_node_without_its_server_or_tables_says_what_to_do() {
    tests::needs!("cql");
    let (server, _) = keyspace();
    let said_of = |server: &str, keyspace: &str| {
        let dir = tempfile::tempdir().unwrap();
        let started = command()
            .args(["node", "--http", "127.0.0.1:0", "--store", "scylla", "--scylla", server])
            .args(["--keyspace", keyspace, "--playbook"])
            .arg(playbook_dir())
            .arg("--data-dir")
            .arg(dir.path())
            .env("RAPPORT_START_WAIT_S", "0")
            .output()
            .unwrap();
        assert_eq!(started.status.code(), Some(1));
        String::from_utf8_lossy(&started.stderr).into_owned()
    };
    let output = said_of(&server, "nobody_made_this");
    assert!(output.contains("rapport store migrate --keyspace nobody_made_this"), "{output}");
    let nobody = format!("127.0.0.1:{}", free_port());
    let output = said_of(&nobody, "rapport");
    assert!(output.contains(&nobody) && output.contains("check that the server runs"), "{output}");
}

#[test]
fn a_node_waits_for_its_server_and_serves_when_it_is_there() {
    tests::needs!("cql");
    let (server, keyspace) = keyspace();
    let wire = CqlProxy::start(&server);
    wire.cut();
    let home = home_behind(&wire, &keyspace);
    let node = home.spawn().until_listening();
    node.until_not_ready(&[
        "the servers of the scylla store do not answer",
        &wire.address,
        "check that the server runs",
    ]);
    assert_eq!(node.client().get("/healthz").status, 200);
    wire.heal();
    until("the node to be ready", || {
        node.client().try_get("/readyz").ok().filter(|reply| reply.status == 200)
    });
    assert_eq!(node.client().send_event(&event("e1", "ann", 1)).accepted, 1);
    assert!(node.log().contains("startup is waiting"), "{}", node.log());

    // A waiting node still honours a stop request.
    wire.cut();
    let waiting = Home::with(&[("RAPPORT_STORE", "scylla"), ("RAPPORT_SCYLLA", &wire.address)])
        .spawn()
        .until_listening();
    waiting.until_not_ready(&["the servers of the scylla store do not answer"]);
    assert_eq!(waiting.terminate().code(), Some(0));
}

/// Between the node and its server stands a wire that can be cut.
#[test]
fn readiness_goes_when_the_server_goes_and_comes_back_by_itself() {
    tests::needs!("cql");
    let (server, keyspace) = keyspace();
    let wire = CqlProxy::start(&server);
    let home = home_behind(&wire, &keyspace);
    let node = home.start();
    let client = node.client();
    client.grant("ann");
    assert_eq!(client.send_event(&event("e1", "ann", 1)).accepted, 1);
    wire.cut();
    let ready =
        |status| until("readiness to change", || (client.get("/readyz").status == status).then_some(()));
    ready(503);
    let refused = client.json("POST", "/v1/events", &event("e2", "ann", 1));
    assert_eq!(refused.status, 503, "{refused}");
    wire.heal();
    ready(200);
    let taken = until("events to be taken again", || {
        let reply = client.json("POST", "/v1/events", &event("e2", "ann", 1));
        (reply.status == 200).then(|| counts(&reply.json()))
    });
    assert_eq!(taken.accepted + taken.duplicate, 1);
    assert_eq!(client.send_event(&event("e1", "ann", 1)).duplicate, 1);
}

#[test]
#[ignore = "long"]
fn a_starting_node_waits_out_requests_that_time_out() {
    tests::needs!("cql");
    let (server, keyspace) = keyspace();
    let killed = home(&server, &keyspace);
    let node = killed.start();
    node.client().grant("ann");
    node.kill();

    // The next node watches the dead one's lease for ten seconds. For half of them, no answer arrives within the request timeout.
    let wire = CqlProxy::start(&server);
    let next = home_behind(&wire, &keyspace);
    let node = std::thread::scope(|scope| {
        scope.spawn(|| {
            for (after_s, delay_ms) in [(3, 1_100), (5, 0)] {
                std::thread::sleep(std::time::Duration::from_secs(after_s));
                wire.slow(delay_ms);
            }
        });
        next.start()
    });
    until("the customer to be served", || {
        (node.client().get("/v1/customers/ann").status == 200).then_some(())
    });
}

/// A pilot on the embedded store moves to a cluster, and back: everybody is the same in both, and goes on.
#[test]
#[ignore = "long"]
fn a_pilot_moves_to_a_cluster_and_back_without_loss() {
    tests::needs!("cql");
    let (server, keyspace) = keyspace();
    let pilot = Home::new();
    let node = pilot.start();
    for n in 0..40 {
        let customer = format!("c{n}");
        node.client().grant(&customer);
        assert_eq!(node.client().send_event(&event("e1", &customer, n)).accepted, 1);
        node.client().decide(&customer, &crate::durability::decision_body("r1")).ok();
    }
    let before = customer_history(node.client());
    assert!(node.terminate().success());

    let pilot_dir = pilot.path().join("data");
    let target = ["--scylla", &server, "--keyspace", &keyspace, "--json"];
    let moving = |verb: &str, dir: &std::path::Path| {
        let words = [&["store", verb, "--data-dir", dir.to_str().unwrap()], &target[..]].concat();
        rapport(&words)
    };
    let moved = moving("export", &pilot_dir).assert_success().json();
    assert_eq!(moved["customers"], 40, "{moved}");
    assert!(moved["decisions"].as_u64() >= Some(40), "{moved}");
    assert_eq!(moving("export", &pilot_dir).assert_success().json(), moved, "again changes nothing");

    let cluster = home(&server, &keyspace);
    let node = cluster.start();
    assert_eq!(customer_history(node.client()), before);
    assert_eq!(node.client().send_event(&event("e1", "c3", 3)).duplicate, 1);
    assert_eq!(node.client().send_event(&event("e2", "c3", 4)).accepted, 1);
    let before = customer_history(node.client());
    let refused = moving("import", &cluster.path().join("too-early"));
    assert!(
        refused.exit_code == 1 && refused.stderr.contains("owns the shards and is running"),
        "{refused:?}"
    );
    assert!(node.terminate().success());
    let refused = moving("export", &pilot_dir);
    assert!(refused.exit_code == 1 && refused.stderr.contains("new keyspace"), "{refused:?}");

    let home = Home::new();
    assert_eq!(moving("import", &home.path().join("data")).assert_success().json()["customers"], 40);
    let node = home.start();
    assert_eq!(customer_history(node.client()), before);
    assert_eq!(node.client().send_event(&event("e2", "c3", 4)).duplicate, 1);
}

/// What a node knows of the forty, but for how long ago things were.
fn customer_history(client: &crate::harness::Client) -> Vec<serde_json::Value> {
    let of = |n: u32| {
        let path = format!("/v1/customers/c{n}");
        let view = client.view(&format!("c{n}"));
        let decisions = client.get(&format!("{path}/decisions")).ok()["decisions"].clone();
        json!([
            view["revision"],
            view["tags"],
            view["consents"],
            client.contacts(&format!("c{n}")),
            decisions
        ])
    };
    (0..40).map(of).collect()
}
