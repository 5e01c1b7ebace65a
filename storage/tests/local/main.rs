//! Tests of the stores that need no server.
#![allow(clippy::unwrap_used, reason = "a test")]

mod contract;
mod histories;
mod embedded;
mod changes;
