//! What a node reports about its configuration, and while it starts.

use crate::client::RawClient;
use crate::fixture::{Setup, start};
use crate::{PLAYBOOK, json};
use node::harness::test_options;
use node::{Environment, NodeOptions};
use std::net::TcpListener;
use std::sync::Arc;
use storage::Store;
use storage::faulty::{Fault, Faulty, Gate, Operation};
use tests::harness::wait_until;

#[test]
fn a_cluster_reports_a_missing_journal_and_nodes_with_other_endpoints() {
    let Setup { mut cluster, clients, site } = start(2);
    let warns = |text: &str| {
        clients[0].get("/v1/cluster").json()["configuration_warnings"].to_string().contains(text)
    };
    assert!(warns("has no journal") && !warns("differ"));
    let text = format!("{PLAYBOOK}feeds: [{{id: journal, kind: file, path: j, types: [consent, erasure]}}]");
    let upload = json!({"files": [{"name": "all.yaml", "text": text}], "activate": true});
    assert_eq!(clients[0].json("POST", "/v1/playbooks", &upload).status, 200);
    assert!(!warns("has no journal") && warns("journal_key_file"));
    for (more, differs) in [("endpoints: {feeds: {journal: {path: k}}}", true), ("", false)] {
        let options = options().with_yaml(more, "r.yaml").unwrap();
        site.restart_with(&mut cluster, 1, &options, &site.clock);
        wait_until("the nodes have compared their options", || warns("differ between n0 and n1") == differs);
    }
    cluster.stop().unwrap();
}

#[test]
fn a_node_that_is_loading_its_playbook_returns_503() {
    let Setup { cluster, site, .. } = start(1);
    cluster.stop().unwrap();
    let store = Arc::new(Faulty::new(site.shared_store()));
    let gate = Gate::new();
    // The first read comes before the routes open.
    store.queue(Operation::Activations, Fault::Pass);
    store.queue(Operation::Activations, Fault::HoldBefore(gate.clone()));
    let client = RawClient(TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap());
    let options = NodeOptions {
        node_id: "n0".into(),
        data_dir: site.dir.path().join("n0"),
        http: client.0.to_string(),
        ..options()
    };
    let environment = Environment {
        store: Some(Arc::clone(&store) as Arc<dyn Store>),
        clock: site.clock.clock(),
        ..Environment::system()
    };
    let starting = std::thread::spawn(move || node::harness::start_node(options, environment).unwrap());
    wait_until("the node reads its playbook", || store.calls(Operation::Activations) >= 2);
    let paths = ["/v1/playbooks/active", "/v1/playbooks", "/v1/learning", "/console/offers", "/console/home"];
    assert_eq!(paths.map(|path| client.get(path).status), [503; 5]);
    assert!(client.get(paths[0]).headers.contains_key("retry-after"));
    assert_eq!(
        ["/v1/cluster", "/metrics", "/console/operations"].map(|path| client.get(path).status),
        [200; 3]
    );
    gate.open();
    let node = starting.join().unwrap();
    assert_eq!(paths.map(|path| client.get(path).status), [200; 5]);
    node.stop().unwrap();
}

fn options() -> NodeOptions {
    test_options()
}
