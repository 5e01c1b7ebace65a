//! The way from a draft or a proposal to the active playbook.

pub mod named_drafts;
pub(crate) mod proposals;
pub(crate) mod partner_view;
pub mod approvals;
mod publications;
pub(crate) mod schedule;
pub(crate) mod succession;
pub mod trained_models;
pub mod activation;
pub(crate) mod rollback;
pub(crate) mod members;
pub(crate) mod phases;
pub(crate) mod normalized_aliases;
