//! Fits the models of the crate `learning`. Decisions don't depend on this crate, so a change to a solver does not rebuild the engine.
//!
//! A [`round`] trains the tiers that learn from live outcomes, with two solvers: [`regression`] and [`boosting`]. [`history`] learns from
//! imported purchases and responses, [`uplift`] from randomised trials, and [`central`] from sequences of contacts. [`lookalike`] finds
//! audiences, and [`prediction`] learns any outcome.
//!
//! Lookalikes and audience discovery share one search: `lookalike.rs`.

pub mod schedule;
pub mod sampling;
pub mod regression;
mod drift;
pub mod boosting;
pub mod fitted_q;
mod platt;
mod challenger;
pub mod interactions;
pub mod forest;
pub mod round;
pub mod history;
pub mod uplift;
pub mod central;
pub mod lookalike;
pub mod prediction;
