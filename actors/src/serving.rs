//! Serves customers: finds the shard of a call, gives each customer one turn at a time, and saves what it did.
//!
//! The only layer that knows actix, tokio, the cluster and the store. Reading order of one call: [`identity`] finds the
//! customer that an id stands for, [`region`] the shard, [`shard`] its place in the queue, and `shard::turn` takes the turn.
//! Leaves out what a turn does ([`engine::command`]).

pub mod call;
pub mod error;
pub mod address_book;
pub mod options;
pub mod metrics;
pub mod identity;
pub mod region;
pub mod shard;
pub(crate) mod shared;
mod refused_values;
pub(crate) mod calls_in_hand;
pub(crate) mod bulk_turns;
pub mod timers;
pub mod rate_limiter;
pub(crate) mod pace;
pub(crate) mod leases;
pub mod tables;
pub mod evidence;
