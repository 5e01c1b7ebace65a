//! Serves customers: shards, per-customer queues, turns and timers.
//!
//! Business logic is in the pure crates `playbook`, `learning` and `engine`. This crate runs it on actix and tokio, and connects
//! it to `cluster` and `storage`.

pub mod serving;
