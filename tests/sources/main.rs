//! Checks of the repository's own files: released formats, rules for the code, and the manual's links.

#![allow(clippy::unwrap_used, reason = "a test may stop at what it did not expect")]

mod formats;
mod lints;
mod docs;
