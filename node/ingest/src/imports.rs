//! The one way in for files: [`read`], [`guard`], [`hold`], [`apply`], [`record`].
//!
//! [`pipeline`] runs these steps. Its doors are [`http`], which also serves the console and the command, and the folders of
//! [`crate::sources`]. A topic has no end to judge, so it shares only `apply`.

pub(crate) mod http;
pub(crate) mod pipeline;
pub(crate) mod guard;
pub(crate) mod apply;
pub(crate) mod record;
pub(crate) mod hold;
mod event_history;
pub mod read;

pub use apply::read_profile_line;
