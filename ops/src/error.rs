//! Command errors, classified by what the operator should do next.

use crate::client::CallError;
use std::io::ErrorKind;

/// The error of a failed command.
#[derive(Debug, thiserror::Error)]
pub enum Failure {
    /// The command line or an input file is invalid.
    #[error("{0}")]
    Usage(String),
    /// The command was valid but failed at run time. The message says what to check.
    #[error("{0}")]
    Failed(String),
    /// A call to the node did not succeed.
    #[error(transparent)]
    Call(#[from] CallError),
    /// The command has already printed its error messages.
    #[error("failed")]
    AlreadyPrinted,
}

impl Failure {
    /// 1 for a failure, 2 for a usage error.
    pub fn exit_code(&self) -> u8 {
        match self {
            Failure::Usage(_) => 2,
            Failure::Failed(_) | Failure::Call(_) | Failure::AlreadyPrinted => 1,
        }
    }
}

/// Wraps an I/O error with the attempted action and the path.
pub fn file_failure(action: &str, path: &std::path::Path, error: &std::io::Error) -> Failure {
    let path = path.display();
    match error.kind() {
        ErrorKind::InvalidData => {
            Failure::Usage(format!("can't {action} {path}: it is not text in UTF-8; save it as UTF-8"))
        }
        _ => Failure::Failed(format!("can't {action} {path}: {error}")),
    }
}
