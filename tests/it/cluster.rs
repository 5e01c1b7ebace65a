//! Real nodes over one CQL server. Ownership changes under load through handovers, SIGKILL, SIGSTOP and partitions. No
//! acknowledged write is lost, duplicated or reordered, no cap is exceeded, and no shard has two owners.
//!
//! Clients call any ready node, as behind a load balancer, and record the responses. They retry an unanswered call under the same
//! id at any node; planned restarts must cause none. Finally every node's state is verified.
//!
//! Nothing depends on machine speed: tests wait for conditions, and print durations without asserting on them.

mod fleet;
mod proxies;
mod traffic;
mod owners;
mod timeline;
mod together;
mod threads;
mod outage;
mod eviction;
mod health_check;
mod wrong_clock;
mod stops;
mod frozen_imports;
mod five;
mod operators;
mod hot_shard;
mod scaling;
mod refusals;
mod copies;
mod recovery;
mod playbooks;
mod holds;
mod feeds;
mod erasures;
mod staging;
mod consumers;
mod campaigns;
mod upgrade;

pub use fleet::Fleet;
