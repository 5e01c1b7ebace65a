//! What a playbook or a campaign would do, found on copies of customers. Nothing is stored.
//!
//! A dry run applies the run's own command and timers to a copy of each customer: `run.rs`,
//! `node/campaigns/src/dry_run.rs`.

pub mod run;
pub mod run_hours;
pub mod reach;
mod offer_screen;
pub mod preflight;
pub mod calendar;
pub mod coverage;
pub mod best_propensity;
pub mod first_places;
pub mod impact;
pub mod lost_offers;
pub mod comparison;
pub mod backtest;
pub mod placing;
pub mod sample;
pub mod daily_work;
pub mod entry_conditions;
