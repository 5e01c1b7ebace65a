//! Every store keeps the contract.

use crate::temp_store;
use std::sync::Arc;
use storage::{EmbeddedOptions, Faulty, Memory};
use storage_contract::run_all_checks;

#[tokio::test]
async fn the_memory_store_keeps_the_contract() {
    run_all_checks(|| Arc::new(Memory::new())).await;
}

#[tokio::test]
async fn a_faulty_store_without_faults_keeps_the_contract() {
    run_all_checks(|| Arc::new(Faulty::new(Arc::new(Memory::new())))).await;
}

#[tokio::test]
async fn the_embedded_store_keeps_the_contract() {
    let mut dirs = Vec::new();
    run_all_checks(|| {
        let (dir, store) = temp_store(EmbeddedOptions::default()).unwrap();
        dirs.push(dir);
        Arc::new(store)
    })
    .await;
}
