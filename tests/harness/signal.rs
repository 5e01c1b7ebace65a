//! Signals to the processes that a test has started.

use std::fmt::Display;
use std::process::Command;

/// Sends a signal such as `-TERM`. Returns false if the process has ended.
pub fn send_signal(signal: &str, pid: impl Display) -> bool {
    // The shell's own `kill`, since a minimal system has no program of that name.
    let words = ["-c", r#"kill "$@""#, "sh", signal, &pid.to_string()];
    Command::new("sh").args(words).status().is_ok_and(|status| status.success())
}
