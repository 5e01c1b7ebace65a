//! One process of Rapport: it speaks HTTP and JSON, talks to the other nodes of its cluster, and takes every
//! call to its customer.
//!
//! The rooms, each importing only those before it:
//!
//! 1. [`base`]: options, errors, clock, metrics, logs.
//! 2. [`wire`]: the JSON of requests and answers.
//! 3. [`tables`]: tables and lines as people bring them.
//! 4. `store`: the store that the options name, who owns its shards, what is purged from it.
//! 5. [`peer`]: connections between nodes.
//! 6. [`routing`]: one call from its caller to the owner of its customer; the state of this node.
//! 7. [`vouchers`]: pools of codes, each given once.
//! 8. [`gateway`]: outbound messages to the gateways of their channels.
//! 9. [`catalogue`]: offers that another system owns.
//! 10. [`playbooks`]: stored, put in force, tried with the stored customers.
//! 11. [`sources`]: events from Kafka.
//! 12. [`facts`]: what happened, read from a position on and sent to the playbook's feeds.
//! 13. [`access`]: who may do what, and who did what.
//! 14. [`campaigns`]: who is asked by itself, how fast and when.
//! 15. [`results`]: what decisions brought, counted from facts.
//! 16. [`learner`]: learns from outcomes who likes what.
//! 17. [`http`]: the table of routes and a file for each group of them.
//! 18. [`console`]: pages for people, made of what the routes answer.
//! 19. [`process`]: starts all of this in order, and stops it.
//!
//! Leaves out what a customer does with a call (the crate `actors`), who owns a shard (`cluster`) and how
//! rows are stored (`storage`).

pub mod base;
pub mod wire;
pub mod tables;
mod store;
pub mod peer;
pub mod routing;
pub mod vouchers;
pub mod gateway;
pub mod catalogue;
pub mod playbooks;
pub mod sources;
pub mod facts;
pub mod access;
pub mod campaigns;
pub mod results;
pub mod learner;
pub mod http;
pub mod console;
pub mod process;

pub use base::error::NodeError;
pub use base::options::{AccessMode, LogFormat, NodeOptions, StoreKind};
pub use process::background::Background;
pub use process::{Node, run};
pub use storage::transfer::Copied;
pub use store::offline::{
    Recovery, Schema, Sure, compact_store, export_store, import_store, migrate_store, recover_cluster,
};
