//! The common contract, on the server.

use crate::server::{connect, drop_keyspace, keyspace, server, session};
use std::sync::Arc;
use storage::contract::common;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs cql"]
async fn the_store_over_cql_keeps_the_contract() {
    // One keyspace for all checks: creating its tables takes a server longer than any check.
    let options = keyspace(&server()).await;
    let session = session(&options).await;
    let keyspace = &options.keyspace;
    let listing = format!("SELECT table_name FROM system_schema.tables WHERE keyspace_name = '{keyspace}'");
    let tables = session.query_unpaged(listing, ()).await.unwrap().into_rows_result().unwrap();
    let tables: Vec<String> = tables.rows::<(String,)>().unwrap().map(|row| row.unwrap().0).collect();
    for check in common() {
        println!("contract: {}", check.name);
        (check.run)(Arc::new(connect(&options).await)).await;
        for table in tables.iter().filter(|table| *table != "schema_versions") {
            session.query_unpaged(format!("TRUNCATE {keyspace}.{table}"), ()).await.unwrap();
        }
    }
    drop_keyspace(&options).await;
}
