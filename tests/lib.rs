//! Code that the tests of all crates share. docs/testing.md describes the tiers and their targets.

#![allow(clippy::unwrap_used, reason = "a test may stop at what it did not expect")]
#![allow(clippy::new_without_default, reason = "these constructors start servers and create directories")]

pub mod harness;
pub mod isolation;
pub mod prerequisites;
pub mod rng;

use std::path::Path;

/// The directory of the workspace.
pub fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the workspace")
}
