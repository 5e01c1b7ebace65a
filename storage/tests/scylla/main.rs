//! The store over CQL, against a real server.
#![allow(clippy::unwrap_used, reason = "a test stops at the first surprise")]

mod server;
mod fencing;
mod failures;
mod paging;
mod ownership;
mod schema;
mod decisions;
mod expiry;
mod facts;
mod transfer;
