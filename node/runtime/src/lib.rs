//! The base of every feature of a node: options, clocks, the store, the peer network, the routing of calls, and background jobs.
//!
//! It is independent of HTTP and of the features.
//!
//! Expired rows are purged (ADR 23): `store/retention.rs`.

pub mod options;
pub mod error;
pub mod call_error;
pub mod effects;
pub mod blocking;
pub mod clock;
pub mod descriptors;
pub mod random;
pub mod time_zones;
pub mod metrics;
pub mod telemetry;
pub mod start_wait;
pub mod embedding;
pub mod environment;
pub mod store;
pub mod version;
pub mod peer;
pub mod routing;
pub mod jobs;
pub mod consumer;
pub mod timer_progress;
