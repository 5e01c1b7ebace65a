//! `rapport`: one program that runs a node, shows a whole demo, and is the operator's tool.
//!
//! Reads the command line, runs the command and turns its outcome into an exit code: 0 done, 1 failed, 2 wrong usage.
//! Data goes to stdout, talk to stderr. Leaves out all rules about customers: those are the node's, behind HTTP.

// Doc comments of this crate become user documentation.
#![warn(missing_docs)]

mod cmd;
mod client;
mod clock;
mod rng;
mod interrupt;
mod output;
mod error;
mod text_file;
#[cfg(test)]
mod fixture;

use error::Failure;
use output::say;
use std::process::ExitCode;

/// The system's own allocator keeps the gaps that a large playbook leaves: a node takes three times the memory with it, and more
/// time for each decision.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    if let Some(commit) = option_env!("BUILD_COMMIT") {
        node::COMMIT.get_or_init(|| commit);
    }
    match cmd::run(cmd::parse()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            if !matches!(failure, Failure::AlreadyPrinted) {
                say(&format_args!("rapport: {failure}"));
            }
            ExitCode::from(failure.exit_code())
        }
    }
}
