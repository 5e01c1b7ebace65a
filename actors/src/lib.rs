//! Serves customers: shards, per-customer queues, turns and timers.
//!
//! Business logic is in the pure crates `playbook`, `learning` and `engine`. This crate runs it on actix and tokio, and connects
//! it to `cluster` and `storage`.
//!
//! * Timers run a customer's scheduled work (ADR 11): `serving/timers.rs`, `serving/region/timers.rs`.
//! * Scans of a list read its index (ADR 38): `serving/shard/list_index.rs`, `node/web/src/scan/lists.rs`.
//! * Each node counts its recent load per shard, and logs slow calls: `serving/load.rs`,
//!   `serving/slow_calls.rs`.

pub mod serving;
