//! Compiles, checks and stores versions, and loads them again.

pub(crate) mod candidates;
pub(crate) mod build_features;
pub(crate) mod destinations;
pub mod new_destinations;
pub mod endpoints;
pub(crate) mod text_limit;
pub(crate) mod learning_windows;
pub mod uploaded_files;
pub(crate) mod chunks;
pub(crate) mod stored;
pub(crate) mod recent;
pub(crate) mod compiled;
pub mod catalogue_versions;
pub(crate) mod lineage;
pub(crate) mod offer_terms;
pub mod active_files;
pub(crate) mod archive;
pub(crate) mod reconcile;
