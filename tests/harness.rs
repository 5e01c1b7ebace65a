//! The integration test harness: node processes, an HTTP client and bounded waits. Assertions about behaviour belong in the
//! tests.

pub mod node;
pub mod binary;
pub mod client;
pub mod cql_proxy;
pub mod gateway;
pub mod manual;
pub mod raw;
mod reply;
pub mod signal;
pub mod site;
pub mod relay;
pub mod smsc;
pub mod tools;
pub mod wait;
pub mod workbook;

pub use binary::{CommandOutput, command, rapport};
pub use client::{Client, Counts, Reply, event};
pub use gateway::{Gateway, GatewayResponse, Posted};
pub use node::{DEADLINE_MS, FAILOVER, Home, Node, playbook_dir};
pub use signal::send_signal;
pub use wait::{until, wait_until};
