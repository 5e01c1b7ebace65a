//! Opt-outs and blocklists, on a node under a test clock with a gateway of its own.

pub mod site;
mod table;
mod consents;
mod slow_clocks;
mod dated;
mod addresses;
mod replies;
mod erasure_requests;
mod files;
mod lifts;
mod phone_numbers;
