//! Data leaves only to places that the operator allows, and the audit says where.

use crate::access::{ADMIN, call_with_token, code, start_with_auth, token};
use crate::client::{RawClient, Reply};
use crate::{PLAYBOOK, start};
use node::harness::test_options;
use node::{AccessMode, Environment, NodeOptions};
use node_outbound::allowlist::{Allowlist, OutboundTarget};
use playbook::Dictionary;
use serde_json::{Value as Json, json};
use std::path::Path;
use std::sync::Arc;
use storage::{Memory, Store};
use tests::harness::wait_until;

const HUB: &str = "/tmf-api/customerManagement/v4/hub";

fn with_feed(feed: &str) -> String {
    format!("{PLAYBOOK}feeds: [{{id: dwh, {feed}}}]\n")
}

fn publish(client: &RawClient, token: &str, text: &str) -> Reply {
    let upload = json!({"files": [{"name": "all.yaml", "text": text}], "activate": true});
    call_with_token(client, token, "POST", "/v1/playbooks", &upload)
}

fn audit(client: &RawClient) -> String {
    String::from_utf8(call_with_token(client, ADMIN, "GET", "/v1/audit", &Json::Null).body).unwrap()
}

#[test]
fn a_source_needs_the_right_to_import_its_rows_and_allowed_hosts() {
    let dir = tempfile::tempdir().unwrap();
    let (_node, client) =
        start_with_auth(dir.path(), PLAYBOOK, |options| options.allowed_hosts = "127.0.0.1".into());
    let (_, publisher) = token(&client, &json!({"name": "pub", "role": "publisher"}));
    let folder =
        |rows: &str| format!("{PLAYBOOK}sources: [{{id: crm, kind: folder, path: in, rows: {rows}}}]\n");
    assert_eq!(publish(&client, &publisher, &folder("consents")).status, 200);
    assert_eq!(publish(&client, &publisher, &folder("tags")).status, 403);
    assert_eq!(publish(&client, ADMIN, &folder("tags")).status, 200);
    assert_eq!(publish(&client, &publisher, &folder("tags").replace("240", "250")).status, 200);

    if node_outbound::kafka::BUILT {
        for hosts in
            ["brokers: '127.0.0.2:9'", "brokers: '127.0.0.1:9', schema_registry: 'http://127.0.0.2:9'"]
        {
            let source =
                format!("{{id: a, kind: kafka, topic: a, group: a, {hosts}, mapping: {{type: kind}}}}");
            let refused = publish(&client, ADMIN, &format!("{PLAYBOOK}sources: [{source}]\n")).json();
            assert!(refused["mistakes"][0].to_string().contains("allowed_hosts"), "{refused}");
        }
    }
}

#[test]
fn a_login_to_kafka_by_oauth_needs_a_build_with_tls_and_an_allowed_token_url() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) =
        start_with_auth(dir.path(), PLAYBOOK, |options| options.allowed_hosts = "127.0.0.1".into());
    let auth = "auth: {kind: oauth2, token_url: 'http://127.0.0.2:9/token', client_id: a}";
    let keys = format!("kind: kafka, brokers: '127.0.0.1:9', topic: a, {auth}");
    let expected = if node_outbound::kafka::TLS_BUILT { "allowed_hosts" } else { "--features kafka" };
    for section in [
        format!("channels: {{app: {{kind: inbound}}, desk: {{{keys}}}}}"),
        format!("billing: {{{keys}}}"),
        format!("feeds: [{{id: dwh, {keys}}}]"),
        format!("sources: [{{id: crm, group: a, {keys}}}]"),
    ] {
        let refused = publish(&client, ADMIN, &format!("{PLAYBOOK}{section}\n")).json();
        assert!(refused.to_string().contains(expected), "{section}: {refused}");
    }
    node.stop().unwrap();
}

#[test]
fn a_playbook_names_only_allowed_paths_and_hosts() {
    let dir = tempfile::tempdir().unwrap();
    let lake = dir.path().join("lake");
    let (node, client) = start_with_auth(dir.path(), PLAYBOOK, |options| {
        options.allowed_hosts = "127.0.0.1".into();
        options.allowed_paths = lake.to_str().unwrap().into();
    });
    let (_, publisher) = token(&client, &json!({"name": "pub", "role": "publisher"}));
    let outside = format!("kind: file, path: {}", dir.path().join("outside").display());
    for (destination, fix) in [
        ("kind: file, path: store.db", "own files"),
        ("kind: file, path: x/../store.db-wal", "own files"),
        ("kind: file, path: ../admin-token", "own files"),
        ("kind: file, path: ../outside", "allowed_paths"),
        (&outside, "allowed_paths"),
        ("kind: webhook, url: \"http://127.0.0.2:9/facts\"", "allowed_hosts"),
    ] {
        let channel = format!("{PLAYBOOK}channels: {{app: {{kind: inbound}}, desk: {{{destination}}}}}\n");
        for text in [with_feed(destination), channel] {
            let refused = publish(&client, &publisher, &text).json();
            let diagnostic = &refused["mistakes"][0];
            assert!(
                refused["code"] == "invalid_playbook" && diagnostic.to_string().contains(fix),
                "{destination}: {refused}"
            );
            assert_eq!(
                (&diagnostic["file"], &diagnostic["line"]),
                (&json!("all.yaml"), &json!(text.lines().count()))
            );
        }
    }
    assert!(!dir.path().join("outside").exists());
    for destination in
        ["kind: file, path: ../lake/facts", "kind: webhook, url: \"http://127.0.0.1:9/facts?key=s3cret\""]
    {
        assert_eq!(publish(&client, &publisher, &with_feed(destination)).status, 200, "{destination}");
    }
    let audit = audit(&client);
    assert!(audit.contains("feed dwh to http://127.0.0.1:9/facts") && !audit.contains("s3cret"), "{audit}");
    node.stop().unwrap();
}

#[test]
fn the_allowlist_covers_the_token_url_of_brokers() {
    let auth = "auth: {kind: oauth2, token_url: 'https://login.example/token', client_id: a}";
    let text = with_feed(&format!("kind: kafka, brokers: 'kafka.example:9093', topic: a, {auth}"));
    let compiled =
        compiler::compile::compile(&[("all.yaml".to_owned(), text)], &Dictionary::default()).unwrap();

    let allowlist = Allowlist::new(Path::new("data"), "", "kafka.example");
    let mut refused = allowlist.targets(&compiled.playbook.feeds[0].destination);
    refused.retain(|target| allowlist.check(target).is_err());
    assert_eq!(refused, [OutboundTarget::Host("login.example".to_owned(), 443)]);
}

#[test]
fn destination_in_the_active_playbook_or_directory_stays_allowed_with_a_warning() {
    let dir = tempfile::tempdir().unwrap();
    let of_directory = with_feed("kind: file, path: ../first");
    let (node, client) = start_with_auth(dir.path(), &of_directory, |_| {});
    let hook = |host: &str| with_feed(&format!("kind: webhook, url: \"http://{host}:9/facts\""));
    let earlier = publish(&client, ADMIN, &hook("127.0.0.3")).json();
    assert_eq!(publish(&client, ADMIN, &hook("127.0.0.2")).status, 200);
    node.stop().unwrap();

    let (node, client) =
        start_with_auth(dir.path(), &of_directory, |options| options.allowed_hosts = "127.0.0.1".into());
    let activate = format!("/v1/playbooks/{}/activate", earlier["id"].as_str().unwrap());
    assert_eq!(
        code(&call_with_token(&client, ADMIN, "POST", &activate, &Json::Null)),
        "invalid_playbook",
        "stored before the option"
    );
    for (text, option) in [(hook("127.0.0.2"), "allowed_hosts"), (of_directory, "allowed_paths")] {
        let answer = publish(&client, ADMIN, &text.replace("240", "250")).json();
        assert!(answer["active"] == true && answer["warnings"].to_string().contains(option), "{answer}");
    }
    assert_eq!(code(&publish(&client, ADMIN, &with_feed("kind: file, path: ../second"))), "invalid_playbook");
    node.stop().unwrap();

    std::fs::write(dir.path().join("playbook/all.yaml"), with_feed("kind: file, path: store.db")).unwrap();
    let (node, client) =
        start(dir.path(), |options| options.playbook_dir = Some(dir.path().join("playbook")));
    assert_eq!(code(&publish(&client, ADMIN, &with_feed("kind: file, path: store.db"))), "invalid_playbook");
    node.stop().unwrap();
}

#[test]
fn hubs_are_confined_listed_removed_and_audited() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_auth(dir.path(), PLAYBOOK, |_| {});
    let (_, operator) = token(&client, &json!({"name": "otto", "role": "operator"}));
    let register = |client: &RawClient, url: &str| {
        call_with_token(client, &operator, "POST", HUB, &json!({"callback": url}))
    };
    let earlier = json!({"callback": "http://127.0.0.2:9/earlier"});
    let earlier = call_with_token(&client, ADMIN, "POST", HUB, &earlier).json();
    node.stop().unwrap();

    let (node, client) =
        start_with_auth(dir.path(), PLAYBOOK, |options| options.allowed_hosts = "127.0.0.1".into());
    assert_eq!(register(&client, "http://127.0.0.1@127.0.0.2:9/refused").status, 403);
    let job = json!({"url": "http://127.0.0.2:9/catalogue"});
    assert_eq!(
        call_with_token(&client, ADMIN, "POST", "/tmf-api/productCatalogManagement/v4/importJob", &job)
            .status,
        403
    );
    assert_eq!(register(&client, "http://127.0.0.1:9/allowed").status, 201);
    let get = |path: &str| call_with_token(&client, ADMIN, "GET", path, &Json::Null).json();
    let hubs = get("/v1/hubs");
    let listed: Vec<_> =
        hubs["hubs"].as_array().unwrap().iter().map(|hub| json!([hub["callback"], hub["allowed"]])).collect();
    assert_eq!(
        listed,
        [json!(["http://127.0.0.2:9/earlier", false]), json!(["http://127.0.0.1:9/allowed", true])]
    );
    wait_until("the allowed hub is served", || get("/v1/jobs").to_string().contains("tmf-hub-1"));
    assert!(!get("/v1/jobs").to_string().contains("tmf-hub-0"));

    let remove = || {
        call_with_token(
            &client,
            &operator,
            "DELETE",
            &format!("/v1/hubs/{}", earlier["id"].as_str().unwrap()),
            &Json::Null,
        )
    };
    assert_eq!((remove().status, code(&remove())), (200, "unknown_hub".to_owned()));
    assert_eq!(get(HUB).as_array().map(Vec::len), Some(1));
    let audit = audit(&client);
    for (address, times) in
        [("127.0.0.2:9/earlier", 2), ("127.0.0.2:9/refused", 1), ("127.0.0.1:9/allowed", 1)]
    {
        assert_eq!(audit.matches(address).count(), times, "{address}: {audit}");
    }
    node.stop().unwrap();
}

#[test]
fn a_hold_and_an_override_name_the_token_that_made_them() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_auth(dir.path(), PLAYBOOK, |_| {});
    let (_, agent) = token(&client, &json!({"name": "desk-7", "role": "agent"}));
    call_with_token(
        &client,
        &agent,
        "POST",
        "/v1/holds",
        &json!({"scope": "all", "reason": "a test", "by": "the director"}),
    );
    assert_eq!(
        call_with_token(&client, ADMIN, "GET", "/v1/holds", &Json::Null).json()["holds"][0]["by"],
        "desk-7"
    );
    let until = node_api::time::Time((Environment::system().clock)().plus_ms(3_600_000));
    let block =
        json!({"offer": "data-xl", "action": "block", "reason": "a test", "by": "ann", "expires_at": until});
    assert_eq!(call_with_token(&client, &agent, "PUT", "/v1/customers/c/overrides", &block).status, 200);
    let view = call_with_token(&client, ADMIN, "GET", "/v1/customers/c", &Json::Null).json();
    assert_eq!(view["overrides"][0]["by"], "desk-7 for ann");
    node.stop().unwrap();
}

#[test]
fn new_cluster_with_authentication_needs_peer_tls() {
    // Listens on loopback alone, and has no other member that would use the address.
    let start = |change: &dyn Fn(&mut NodeOptions)| {
        let dir = tempfile::tempdir().unwrap();
        let mut options = NodeOptions {
            data_dir: dir.path().to_owned(),
            peer: Some("127.0.0.1:0".into()),
            peer_address: Some("n1.invalid:7080".into()),
            ..test_options()
        };
        change(&mut options);
        let store: Arc<dyn Store> = Arc::new(Memory::default());
        let node =
            node::harness::start_node(options, Environment { store: Some(store), ..Environment::system() });
        node.map(|node| RawClient(node.address()).get("/v1/cluster").json()["access_warning"].take())
            .map_err(|error| error.to_string())
    };
    let refused = start(&|_| {}).unwrap_err();
    assert!(refused.contains("peer_tls_authority") && refused.contains("allow_plaintext_peers"), "{refused}");
    let opt_out = [("RAPPORT_ALLOW_PLAINTEXT_PEERS".to_owned(), "true".to_owned())];
    assert_eq!(
        start(&|options| *options = options.clone().with_environment(opt_out.clone()).unwrap()),
        Ok(Json::Null)
    );
    assert_eq!(start(&|options| options.peer_address = None), Ok(Json::Null));
    assert!(start(&|options| options.access = AccessMode::Open).is_ok());

    // These run already, as a cluster from an earlier release does.
    let site = crate::fixture::empty_site(test_options());
    let cluster = site.start(2);
    let status = RawClient(cluster.nodes[0].address()).get("/v1/cluster").json();
    assert!(
        status["access_warning"].as_str().is_some_and(|warning| warning.contains("has no TLS")),
        "{status}"
    );
    cluster.stop().unwrap();
}
