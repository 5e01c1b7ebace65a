//! Learned models and their scoring, as a fallback chain of tiers. The crate `training` fits them.
//!
//! In the base tier, outcomes are counted by offer and channel (`counts`, [`impressions`]) and frozen into tables (`table`), which
//! update the playbook's priors (`smoothing`, [`priors`]). [`active`] holds the active playbook with its priors.
//!
//! [`history`] adds weights from imported purchases and responses to it.
//!
//! Higher tiers train on individual examples (`example`). Regression ([`drift`], [`interactions`]) and boosted
//! trees ([`boosting`], [`forest`]) predict acceptance ([`offer_model`]) from customer features ([`binary_features`]), and [`platt`]
//! calibrates given scores. [`tiers`] selects the highest tier that is accurate ([`challenger`]) and fast ([`scoring_time`]) enough.
//! One policy weighs long-term effects ([`fitted_q`], [`central`]). [`prediction_counts`] checks the tiers independently.
//! [`calibration`] serves reports. For storage and publication, see `actors::serving::outcome_counts`.
//!
//! * Learned weights rank all offers: `ranking.rs`, `actors/engine/src/decision/ranking/kernel/learned.rs`.
//! * Model tier selection (ADR 29): `tiers.rs`.

pub mod impressions;
mod counts;
mod table;
pub mod delta;
mod example;
pub mod binary_features;
pub mod drift;
pub mod challenger;
pub mod interactions;
pub mod offer_model;
pub mod offer_weights;
pub mod linear;
mod sparse_weights;
pub mod platt;
pub mod history;
pub mod boosting;
pub mod forest;
pub mod fitted_q;
pub mod central;
pub mod calibration;
pub mod prediction_counts;
pub mod uplift;
pub mod supplement;
pub mod tiers;
pub mod scoring_time;
mod smoothing;
pub mod ranking;
pub mod priors;
pub mod pinned_priors;
pub mod active;
pub mod definitions;

pub use counts::{OutcomeChange, OutcomeCounts, Outcomes, PairCounts};
pub use example::TrainingExample;
pub use interactions::InteractionTable;
pub use offer_model::OfferModel;
pub use priors::PriorTable;
pub use table::{OutcomeCountsTable, content_id};
