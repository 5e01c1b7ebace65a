//! TLS and compression, against a server that requires a client certificate. `tests/tls` starts it.

use std::path::PathBuf;
use storage::scylla::migrate;
use storage::{CustomerStore, Scylla, ScyllaOptions, ScyllaTls};
use storage_contract::{customer, save};

#[tokio::test(flavor = "multi_thread")]
async fn a_store_is_reached_by_tls_only_where_both_sides_trust_each_other() {
    let variable = |name: &str| std::env::var(name).expect("set by tests/tls");
    let file = |name: &str| PathBuf::from(variable("RAPPORT_TEST_TLS")).join(name);
    let tls = |authority: &str, identity: Option<&str>| {
        let identity = identity.map(|name| (file(&format!("{name}.pem")), file(&format!("{name}.key"))));
        Some(ScyllaTls { authority: file(authority), identity })
    };
    let options = ScyllaOptions {
        hosts: vec![variable("RAPPORT_TEST_TLS_CQL")],
        tls: tls("authority.pem", Some("client")),
        is_compressed: true,
        request_timeout_ms: 20_000,
        connect_timeout_ms: 20_000,
        keepalive_ms: 20_000,
        ..ScyllaOptions::default()
    };
    migrate(&options, 1).await.expect("a keyspace");
    let store = Scylla::connect(options.clone()).await.expect("a connection");
    let ann = customer(1);
    let snapshot = vec![7; 100_000];
    store.save(storage::Save { snapshot: snapshot.clone().into(), ..save(&ann, 1, 1) }).await.expect("saved");
    assert_eq!(*store.load(&ann).await.expect("loaded").expect("ann").snapshot, snapshot);

    for (tls, expected) in [
        (tls("other/authority.pem", Some("client")), "certificate verify failed"),
        (tls("authority.pem", Some("other/client")), ""),
        (tls("authority.pem", None), ""),
        (tls("missing.pem", None), "scylla_tls_authority"),
        (None, ""),
    ] {
        let refused = Scylla::connect(ScyllaOptions { tls: tls.clone(), ..options.clone() }).await;
        let error = refused.err().unwrap_or_else(|| panic!("connected with {tls:?}")).to_string();
        println!("{error}");
        assert!(error.contains(expected), "{tls:?}: {error}");
    }
}
