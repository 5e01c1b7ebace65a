//! The Rapport process: it assembles the [`FEATURES`], starts them in order and stops them.
//!
//! Each feature is a crate in this folder, with its own routes, state, jobs and metrics. ARCHITECTURE.md lists them.

pub mod process;
pub mod harness;
mod test_clock;
mod admin;
mod bundle;
mod configuration;
mod future_dates;
mod health_check;
mod journal_check;
mod playbook_failure;
mod reference;
mod routes;

use node_web::feature::Feature;
use node_web::routes::RouteTable;
use std::sync::{Arc, LazyLock};

pub use node_recovery::backup::back_up_store;
pub use node_recovery::keyspace::{Keyspace, KeyspaceReport, RecoveryOptions, RecoveryOutcome};
pub use node_recovery::offline::{
    Recovery, RecoveryMode, clear_staging, compact_store, export_store, finalized_release, find_serving_node,
    import_store, inspect_store, migrate_store, recover_cluster, run_store_contract,
};
pub use node_runtime::descriptors;
pub use node_runtime::embedding::{self, Embedding};
pub use node_runtime::environment::Environment;
pub use node_runtime::error::NodeError;
pub use node_runtime::options::{AccessMode, LogFormat, NodeOptions, StoreKind, WebhookFormat};
pub use node_runtime::version::COMMIT;
pub use node_web::journal::JournalKey;
pub use process::background::BackgroundNode;
pub use process::{Node, run};
pub use storage::EmbeddedOptions;
pub use storage::transfer::CopyStats;
pub use storage::{ScyllaOptions, Tablets};
pub use test_clock::TestClock;

/// The features of a node. Routes are matched in this order, after the `hot` ones.
pub const FEATURES: &[Feature] = &[
    node_ingest::FEATURE,
    node_customers::FEATURE,
    Feature {
        routes: routes::ROUTES,
        erase: Some(|core, ids| {
            core.embedding.report_erasure(ids);
            Box::pin(async { Ok(()) })
        }),
        ..Feature::NONE
    },
    node_web::FEATURE,
    node_delivery::FEATURE,
    node_delivery::LINKS,
    node_delivery::TEST_RECIPIENTS,
    node_protocols::FEATURE,
    node_playbooks::FEATURE,
    node_campaigns::FEATURE,
    node_simulator::FEATURE,
    node_facts::FEATURE,
    node_analytics::FEATURE,
    node_recovery::FEATURE,
    node_tmf::FEATURE,
    node_console::FEATURE,
    reference::FEATURE,
];

pub static ROUTES: LazyLock<Arc<RouteTable>> = LazyLock::new(|| Arc::new(RouteTable::new(FEATURES)));
