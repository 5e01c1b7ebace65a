//! What CPU does the driver by itself take to write as many bytes as an event does?
//!
//! Size: 100,000 writes of 391 bytes by 32 callers, to the server that RAPPORT_TEST_CQL names. This is the baseline of `benches/events`.

use scylla::client::session_builder::SessionBuilder;
use std::sync::Arc;
use tokio::task::JoinSet;

const CALLERS: u32 = 32;

async fn micros_a_write(server: &str, rounds: u32) -> f64 {
    let session = Arc::new(SessionBuilder::new().known_node(server).build().await.expect("connected"));
    for text in [
        "CREATE KEYSPACE IF NOT EXISTS bench_bare WITH replication = {'class': 'NetworkTopologyStrategy', 'replication_factor': 1}",
        "CREATE TABLE IF NOT EXISTS bench_bare.plain (id text PRIMARY KEY, body blob)",
    ] {
        session.query_unpaged(text, ()).await.expect("made");
    }
    let insert =
        session.prepare("INSERT INTO bench_bare.plain (id, body) VALUES (?, ?)").await.expect("prepared");
    let (before, mut callers) = (benches::cpu_seconds(), JoinSet::new());
    for caller in 0..CALLERS {
        let (session, insert) = (Arc::clone(&session), insert.clone());
        callers.spawn(async move {
            for round in 0..rounds {
                let row = (format!("customer-{caller}-{}", round % 300), vec![round as u8; 391]);
                session.execute_unpaged(&insert, row).await.expect("written");
            }
        });
    }
    callers.join_all().await;
    (benches::cpu_seconds() - before) * 1e6 / f64::from(CALLERS * rounds)
}

fn main() {
    let Ok(server) = std::env::var("RAPPORT_TEST_CQL") else {
        return eprintln!("skipped: RAPPORT_TEST_CQL names no CQL server");
    };
    let rounds = if std::env::args().any(|arg| arg == "--test") { 1 } else { 100_000 / CALLERS };
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build();
    println!("{:.1} us a write", runtime.expect("threads").block_on(micros_a_write(&server, rounds)));
}
