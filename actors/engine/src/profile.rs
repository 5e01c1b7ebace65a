//! What is known about a customer: attributes, events, products, consents and lists, and how rules read them.

pub(crate) mod context;
pub mod segment;
pub mod event;
pub mod tags;
pub mod tag_row;
pub mod audiences;
pub(crate) mod lifecycle;
pub(crate) mod month_import;
pub(crate) mod consents;
pub mod undated;
pub mod unsubscribes;
pub mod lawful_basis;
pub(crate) mod scores;
pub(crate) mod widened_tags;
pub mod tag_quality;
pub(crate) mod journey_inputs;
pub(crate) mod refresh;
