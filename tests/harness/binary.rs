//! Locates and runs the `rapport` binary.

use std::path::PathBuf;
use std::process::{Command, Stdio};

/// The output and exit code of a command.
#[derive(Debug)]
pub struct CommandOutput {
    /// 0 for success, 1 for failure, 2 for a usage error.
    pub exit_code: i32,
    pub stdout: String,
    pub stderr: String,
}

impl CommandOutput {
    /// Parses stdout as JSON.
    pub fn json(&self) -> serde_json::Value {
        serde_json::from_str(&self.stdout).unwrap_or_else(|error| panic!("no JSON ({error}): {self:?}"))
    }

    /// Asserts that the exit code is 0.
    pub fn assert_success(self) -> Self {
        assert_eq!(self.exit_code, 0, "{self:?}");
        self
    }
}

/// Runs `rapport` with these arguments and waits for it to exit.
pub fn rapport(args: &[&str]) -> CommandOutput {
    run(command().args(args))
}

/// Runs a command and waits for it to exit.
pub fn run(command: &mut Command) -> CommandOutput {
    let output = command.stdin(Stdio::null()).output().expect("rapport runs");
    CommandOutput {
        exit_code: output.status.code().unwrap_or_else(|| panic!("{command:?} ended by a signal")),
        stdout: String::from_utf8(output.stdout).expect("stdout is text"),
        stderr: String::from_utf8(output.stderr).expect("stderr is text"),
    }
}

/// `rapport`, without inherited `RAPPORT_` variables.
pub fn command() -> Command {
    command_for(path())
}

/// Like [`command`], for another build.
pub fn command_for(program: PathBuf) -> Command {
    let mut command = Command::new(program);
    for (name, _) in
        std::env::vars().filter(|(name, _)| name.starts_with("RAPPORT_") || name.starts_with("OTEL_"))
    {
        command.env_remove(name);
    }
    command
}

/// `RAPPORT_BIN`, else in the directory of this test's profile, where Cargo puts it.
pub fn path() -> PathBuf {
    let path = std::env::var_os("RAPPORT_BIN").map_or_else(in_profile_directory, PathBuf::from);
    assert!(
        path.is_file(),
        "no rapport binary at {}; build it with `./tests/run --build`, or name it \
         with RAPPORT_BIN",
        path.display()
    );
    path
}

fn in_profile_directory() -> PathBuf {
    let test = std::env::current_exe().expect("the test's own path");
    let profile_dir = test.ancestors().nth(5).expect("target/PROFILE/build/PACKAGE/HASH/out/TEST");
    profile_dir.join(format!("rapport{}", std::env::consts::EXE_SUFFIX))
}
