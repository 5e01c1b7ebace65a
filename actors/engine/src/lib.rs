//! A customer's state, the commands that change it, and the decisions made from it.
//!
//! The modules below are the engine's areas, from top to bottom; see "The engine" in ARCHITECTURE.md.
//!
//! Everything here is a pure function of its arguments: no clock, no IO and no random number generator.

pub mod forecast;
pub mod turn;
pub mod conversation;
pub mod journeys;
pub mod orders;
pub mod sending;
pub mod measurement;
pub mod offers;
pub mod decision;
pub mod rendering;
pub mod policy;
pub mod profile;
pub mod effects;
pub mod inputs;
pub mod state;
