//! Finds the commit for `--version`, from `RAPPORT_COMMIT` or else from Git. No crate depends on `ops`, so a new commit rebuilds only this
//! crate.

use std::path::Path;
use std::process::Command;

fn main() {
    println!("cargo::rerun-if-env-changed=RAPPORT_COMMIT");
    let mut version = env!("CARGO_PKG_VERSION").to_owned();
    let env_commit = std::env::var("RAPPORT_COMMIT").ok().filter(|commit| !commit.is_empty());
    if let Some(commit) = env_commit.or_else(checked_out_commit) {
        println!("cargo::rustc-env=BUILD_COMMIT={commit:.8}");
        version += &format!(" ({commit:.8})");
    }
    println!("cargo::rustc-env=BUILD_VERSION={version}");
}

fn checked_out_commit() -> Option<String> {
    for name in ["HEAD", "logs/HEAD", "refs/heads"] {
        let path = git(&["rev-parse", "--git-path", name])?;
        // Cargo treats a missing file as always changed.
        if Path::new(&path).exists() {
            println!("cargo::rerun-if-changed={path}");
        }
    }
    git(&["rev-parse", "HEAD"])
}

/// Passes the repository explicitly, because a source archive may be unpacked inside another repository.
fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").arg("--git-dir=../.git").args(arguments).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
