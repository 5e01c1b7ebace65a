//! Journey execution: entry, steps and transitions.
//!
//! A step's effect and the customer's new position are saved in the same turn. For the stored state, see
//! [`crate::state::journey`].

pub mod entry;
pub(crate) mod daily;
pub(crate) mod steps;
pub(crate) mod waits;
pub(crate) mod message;
pub(crate) mod order;
pub(crate) mod offer;
pub(crate) mod queued;
pub(crate) mod exits;
pub mod change_version;
