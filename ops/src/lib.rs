//! The `rapport` program: the node, the demo and the operator's CLI.
//!
//! Parses the command line, runs the command and exits with 0 (success), 1 (failure) or 2 (usage error). Data goes to stdout, status
//! messages to stderr. All customer logic is in the node, behind its HTTP API.

// Doc comments of this crate become user documentation.
#![warn(missing_docs)]

mod cmd;
mod client;
mod clock;
mod rng;
mod zipf;
mod interrupt;
mod output;
mod error;
mod text_file;
#[cfg(test)]
mod fixture;

use error::Failure;
use output::print_status;
use std::process::ExitCode;

/// Runs the command line, and returns the exit code.
pub fn run() -> ExitCode {
    if let Some(commit) = option_env!("BUILD_COMMIT") {
        node::COMMIT.get_or_init(|| commit);
    }
    node::descriptors::raise_limit();

    match cmd::run(cmd::parse()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            if !matches!(failure, Failure::AlreadyPrinted) {
                print_status(&format_args!("rapport: {failure}"));
            }
            ExitCode::from(failure.exit_code())
        }
    }
}
