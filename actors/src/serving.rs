//! Routes each call to its shard, runs one turn at a time per customer, and saves the result.
//!
//! A call passes through [`identity`] (id resolution), [`region`] (shard lookup), [`shard`] (queueing) and `shard::turn`
//! (execution). For the business logic of a turn, see [`engine::turn`].

pub mod call;
pub mod error;
pub mod address_book;
pub mod options;
pub mod backlog;
pub mod creation;
pub mod metrics;
pub mod load;
pub mod slow_calls;
pub mod span;
pub mod identity;
pub mod region;
pub mod shard;
pub mod history;
pub(crate) mod shared;
mod refused_values;
pub mod future_dates;
pub(crate) mod in_flight;
pub(crate) mod bulk_turns;
pub mod timers;
pub mod rate_limiter;
pub(crate) mod leases;
pub mod tables;
pub mod outcome_counts;
