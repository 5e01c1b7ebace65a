//! Compiles the files of a playbook into a [`playbook::Playbook`].
//!
//! [`text`] parses YAML and JSON into nodes, and [`table`] the CSV of catalogues. [`source`] reads both into sections, and
//! [`compile`] validates and lowers them.
//! This crate is not on the hot path, so release builds compile it with little optimisation.

// Doc comments of this crate become user documentation.
#![warn(missing_docs)]

mod parallel;
pub mod text;
pub mod table;
pub mod source;
pub mod edition;
pub mod compile;
