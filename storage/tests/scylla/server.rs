//! The server of the tests, and keyspaces of their own on it.

use scylla::client::session::Session;
use scylla::client::session_builder::SessionBuilder;
use std::hash::{BuildHasher, RandomState};
use storage::scylla::migrate;
use storage::{Scylla, ScyllaOptions};
pub use tests::prerequisites::cql_server as server;

/// Servers under test share two cores with the tests.
const PATIENCE_MS: u64 = 20_000;

/// Options with a keyspace of its own, not made yet.
pub fn options(server: &str) -> ScyllaOptions {
    // Random, because a long run reuses process ids.
    let keyspace = format!("t{:x}", RandomState::new().hash_one(()));
    ScyllaOptions {
        hosts: vec![server.into()],
        keyspace,
        request_timeout_ms: PATIENCE_MS,
        connect_timeout_ms: PATIENCE_MS,
        keepalive_ms: PATIENCE_MS,
        ..ScyllaOptions::default()
    }
}

/// An empty keyspace with tables. It is never dropped: Cassandra answers a `DROP` by flushing every table of every
/// keyspace, which stalls the other tests.
pub async fn keyspace(server: &str) -> ScyllaOptions {
    let options = options(server);
    migrate(&options, 1).await.unwrap_or_else(|error| panic!("{error}"));
    options
}

/// The server as somebody at cqlsh has it.
pub async fn session(options: &ScyllaOptions) -> Session {
    SessionBuilder::new().known_nodes(&options.hosts).fetch_schema_metadata(false).build().await.unwrap()
}

/// A store as one process has it.
pub async fn connect(options: &ScyllaOptions) -> Scylla {
    Scylla::connect(options.clone()).await.unwrap_or_else(|error| panic!("{error}"))
}
