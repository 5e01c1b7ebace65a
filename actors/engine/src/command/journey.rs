//! Journey execution: entry, steps and transitions.
//!
//! A step's effect and the customer's new position are saved in the same turn. For the stored state, see
//! [`crate::customer::journey`].

pub mod entry;
mod daily;
pub(crate) mod steps;
mod waits;
pub(crate) mod message;
mod text;
mod order;
mod offer;
mod queued;
mod exits;
pub mod change_version;
