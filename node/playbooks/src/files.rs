//! Reads, compares and edits the files of a playbook, without a node or a store.

pub mod directory;
pub mod yaml_edit;
pub(crate) mod shortened_file;
pub(crate) mod merge;
pub mod edits;
pub(crate) mod edition;
pub mod product_tables;
pub(crate) mod difference;
pub mod patch;
pub mod price_check;
