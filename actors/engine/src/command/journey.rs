//! Journeys: who enters, what each step does, and what moves a customer on.
//!
//! A step is a turn: its effect and the customer's new place are saved together. Leaves out where a customer stands
//! ([`crate::customer::journey`]).

pub mod entry;
pub mod steps;
pub mod waits;
pub mod message;
mod order;
pub mod reach;
pub mod change_version;
