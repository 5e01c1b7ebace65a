//! What a version uses, what it would break, how it would decide, and how it is undone.

pub(crate) mod uses;
pub mod breaks;
pub(crate) mod comparison;
pub(crate) mod model_warnings;
pub(crate) mod preflight;
pub(crate) mod activation_preflight;
pub mod undo;
pub mod not_evaluated;
