//! Turns templates into message content, and prepares that content for sending.
//!
//! This module depends on neither customers nor decisions. `decision::renderer` resolves a template's placeholders for a customer.
//!
//! Outboxes and the log refer to large contents in the playbook: `large_content.rs`,
//! `node/delivery/src/content.rs`.

pub(crate) mod template;
pub mod links;
pub mod large_content;
pub mod plain_text;
mod html;
pub(crate) mod localiser;
pub(crate) mod filters;
pub(crate) mod renderer;
